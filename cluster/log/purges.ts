// core: keeps replicas from missing tombstones and transaction markers that compaction has purged.
//
// A superseded value is harmless to miss, because a later record replaces it. A purged tombstone or marker
// has no successor: a replica that holds the records before it would keep a deleted value, or a transaction
// that never ends. So each log records the offset below which it may have purged any, and a follower whose
// log ends below its leader's purged end discards the log and copies it from scratch. Such a follower lacks
// committed records, so it cannot be elected.
//
// A copy from scratch is safe from earlier purges, because the records that they cancelled were removed
// first. To let it finish, the cleaner purges nothing that a connected follower has yet to read.

/** Where the purged end of a log is kept. */
export interface PurgedEndStore {
  /** Includes a value that is not on stable storage yet. */
  get(): number;
  stored(): number;
  /** Starts to write the value to stable storage. */
  set(end: number): void;
}

/**
 * Identifies a follower's process, because a power cut and restart may bring back a log that it had
 * discarded.
 */
export interface FollowerProcess {
  readonly nodeId: number;
  readonly brokerEpoch: number;
}

interface LogReader {
  readonly nextOffset: number;
}

export class Purges {
  readonly #store: PurgedEndStore;
  readonly #readers = new Set<LogReader>();
  /** By node id: followers that started with an empty log, and the end of what was purged since. */
  readonly #copies = new Map<number, { readonly brokerEpoch: number; purgedEnd: number }>();

  constructor(store: PurgedEndStore) {
    this.#store = store;
  }

  /** Tombstones and markers below this offset may be missing. */
  get end(): number {
    return this.#store.get();
  }

  /**
   * Raises `end`. Returns whether it is on stable storage: only then may the log lose a tombstone or marker
   * below it, or copy records from a leader that has.
   */
  raiseEnd(end: number): boolean {
    if (end > this.end) this.#store.set(end);
    return this.#store.stored() >= end;
  }

  // ---- For the cleaner ----

  /** Nothing may be purged at or above this offset. */
  get limit(): number {
    let limit = Number.MAX_SAFE_INTEGER;
    for (const { nextOffset } of this.#readers) limit = Math.min(limit, nextOffset);
    return limit;
  }

  /**
   * Called when a cleaned segment that lacks tombstones or markers below `end` has replaced the old segments.
   */
  purged(end: number): void {
    for (const copy of this.#copies.values()) copy.purgedEnd = Math.max(copy.purgedEnd, end);
  }

  // ---- For the leader ----

  hold(reader: LogReader): void {
    this.#readers.add(reader);
  }

  release(reader: LogReader): void {
    this.#readers.delete(reader);
  }

  startCopy({ nodeId, brokerEpoch }: FollowerProcess): void {
    this.#copies.set(nodeId, { brokerEpoch, purgedEnd: 0 });
  }

  /** Whether a follower whose log ends at `offset` might miss a tombstone or marker that it needs. */
  wouldMiss({ nodeId, brokerEpoch }: FollowerProcess, offset: number): boolean {
    const copy = this.#copies.get(nodeId);
    return offset < (copy?.brokerEpoch === brokerEpoch ? copy.purgedEnd : this.end);
  }

  /** From now on, followers may copy from another leader, whose log is compacted differently. */
  leadershipEnded(): void {
    this.#readers.clear();
    this.#copies.clear();
  }
}
