// port: the ordered key-value store that holds the state of an instance. Writes take effect in the order of
// the calls, and each batch is atomic. A crash may lose the latest batches, but never leaves a gap.

export interface DiskChange {
  readonly key: Uint8Array;
  /** Null deletes the entry. */
  readonly value: Uint8Array | null;
}

export interface StateDisk {
  /** Synchronous, because operators read while they process a record. */
  get(key: Uint8Array): Uint8Array | null;
  write(changes: readonly DiskChange[]): Promise<void>;
  /** Iterates in key order over the entries in [from, to), in chunks. */
  entries(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly (readonly [Uint8Array, Uint8Array])[]>;
  /** Not atomic: a crash may leave part of the range. */
  deleteRange(from: Uint8Array, to: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

export interface StateDisks {
  /**
   * Opens and locks a folder, creating it if needed. Rejects with StreamsError STATE_UNUSABLE if it is in use
   * or damaged.
   */
  open(folder: string): Promise<StateDisk>;
}
