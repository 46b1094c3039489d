// port: a small ordered key-value store that survives a crash (LevelDB in production). For metadata snapshots
// and checkpoints, never for records.
//
// Buffers: values passed to the store belong to it, and values returned belong to the caller.

export type KvEntry = { key: string; value: Uint8Array };
export type KvChange = KvEntry | { key: string; value: null };
export type KvRange = { from: string; to: string; limit: number };

export interface KeyValueStore {
  get(key: string): Promise<Uint8Array | null>;
  /**
   * Writes all changes or none. They are on stable storage once it resolves. A null value deletes the key.
   */
  write(changes: readonly KvChange[]): Promise<void>;
  /** The keys in [from, to) with their values, in order, at most `limit`. */
  range(options: KvRange): Promise<KvEntry[]>;
  close(): Promise<void>;
}

export interface KeyValueStores {
  /** Opens the store in folder `path`, or creates it. A folder can be opened once at a time. */
  open(path: string): Promise<KeyValueStore>;
}
