// port: a replicated state machine, and the journal for its records. Requests are decided on a state and
// change nothing; only the replay of records changes a state. `MachineRuntime` runs the two together. Raft
// implements the journal for the controller, and a partition implements it for the shards of a coordinator.

/** The time at which a request is decided. */
export interface Moment {
  /** Unix time. */
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** Records to append as one atomic batch, and the reply that is sent once they are committed. */
export interface Decision<Rec, Reply> {
  readonly records: readonly Rec[];
  readonly reply: Reply;
  /**
   * Called in the same turn, once the records are in the journal or if there are none. Use it for things
   * outside the state, such as timers. Not called if the journal refuses the records.
   */
  readonly appended?: () => void;
}

export interface ReplayEntry<Rec> {
  readonly envelope: Envelope;
  readonly record: Rec;
}

/**
 * `State` must be immutable, because several generations of it are in use at once. `Change` is the difference
 * between two states. `Written` is a record as it is proposed, if that is less strict than the record that is
 * read.
 */
export interface StateMachine<State, Rec, Change, Written = Rec> {
  /** For logs and errors. */
  readonly name: string;
  readonly initial: State;
  /**
   * Returns the state after these records. The result depends on nothing else, not even on how the records
   * are split across calls.
   */
  replay(state: State, entries: readonly ReplayEntry<Rec>[]): { state: State; change: Change };
  encode(record: Written): Uint8Array;
  /** Throws on unknown types, newer versions and damaged bytes. The process must then stop. */
  decode(bytes: Uint8Array): Rec;
  /** Null if the journal is a compacted log: it keeps the last record of each key, and needs no snapshot. */
  readonly snapshots: SnapshotCodec<State, Change> | null;
}

export interface SnapshotCodec<State, Change> {
  encode(state: State): Uint8Array;
  decode(bytes: Uint8Array): State;
  /** The difference between two states, after a snapshot was loaded. */
  between(before: State, after: State): Change;
}

export interface MachineSnapshot {
  /** One past the last offset that the snapshot covers. */
  readonly end: number;
  readonly epoch: number;
  readonly bytes: Uint8Array;
}

interface Envelope {
  offset: number;
  /** The term or leader epoch in which the record was written. */
  epoch: number;
  /** When the leader appended the record, unix ms. */
  timestamp: number;
}

export interface JournalEntry {
  envelope: Envelope;
  /** The encoded record. */
  value: Uint8Array;
}

export interface AppendResult {
  /** The offset of the first record. The others follow consecutively. */
  baseOffset: number;
  /**
   * Resolves when all records are committed. Rejects if this node loses the leadership first, in which case
   * the records may or may not survive.
   */
  committed: Promise<void>;
}

export interface Journal {
  /**
   * Appends the records as one atomic batch. Throws BrokerError NOT_CONTROLLER or NOT_LEADER_OR_FOLLOWER if
   * this node does not lead in `epoch`. Synchronous, so that no other decision comes between a decision and
   * its records.
   */
  append(records: readonly Uint8Array[], options: { epoch: number; timestamp: number }): AppendResult;
}

export interface JournalEvents {
  /** Committed records can no longer be lost. Every node gets them in order, each once. */
  onCommitted(entries: readonly JournalEntry[]): void;
  /** The snapshot replaces the whole state. `end` is exclusive. */
  onSnapshot(snapshot: { end: number; epoch: number; bytes: Uint8Array }): void;
  /**
   * Called when this node leads in `epoch`, after `onCommitted` was called for all records of older epochs.
   */
  onLeading(epoch: number): void;
  onNotLeading(): void;
}
