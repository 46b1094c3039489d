// port: an ordered store of bytes in a folder, for the entries of all tasks of an instance. A batch is
// written as a whole or not at all. After a crash, the last batches may be missing, but none in between.

export interface DiskChange {
  readonly key: Uint8Array;
  /** Null deletes the entry. */
  readonly value: Uint8Array | null;
}

export interface StateDisk {
  /** Synchronous: a task asks in the middle of its work. */
  get(key: Uint8Array): Uint8Array | null;
  write(changes: readonly DiskChange[]): Promise<void>;
  /** The entries with keys in [from, to), in order, some at a time. */
  entries(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly (readonly [Uint8Array, Uint8Array])[]>;
  deleteRange(from: Uint8Array, to: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

export interface StateDisks {
  /**
   * Opens a folder for this process alone, or makes it. Rejects with StreamsError STATE_UNUSABLE if another
   * process has it, or if it is damaged.
   */
  open(folder: string): Promise<StateDisk>;
}
