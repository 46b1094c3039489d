// core: an operator of a topology: what it reads, what it stores, and what it can use once it runs in a task.

import type { Log } from "../../base/ports/log.ts";
import type { AnyTopic, Codec } from "../../client/core.ts";
import type { RecordPart } from "../../proto/batch/byte-span.ts";
import type { EntryStore } from "../state/entry-store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { TableStore } from "../state/table-store.ts";
import type { RecordHeader, RecordView } from "../task/record-view.ts";
import type { StreamTime } from "../task/stream-time.ts";

export type AnyCodec = Codec<unknown, unknown>;

/**
 * Passes a record to an operator. For a table it is an update: a null `value` deletes the key, and `old` is
 * the previous value, or null. `old` is undefined if the table is not stored, and `outOfOrder` for an update
 * of a versioned table that is not the key's latest. Without `times`, both values have `timestamp`.
 */
export type Receive = (
  key: unknown,
  value: unknown,
  timestamp: number,
  old?: unknown,
  times?: EntryTimes,
) => void;

/**
 * The timestamps of a table entry after and before an update, as a lookup returns them. They can differ from
 * that of the update: deleting one side of an outer join leaves an entry that is as old as the other side.
 */
export interface EntryTimes {
  readonly value: number;
  readonly old: number;
  /**
   * True if it is uncertain what was emitted for the key before a crash. An entry may have been sent even if
   * `old` is null, so a deletion must emit a tombstone. `suppress` stores this field under its name.
   */
  readonly isDoubted?: boolean;
}

export const outOfOrder: unique symbol = Symbol("out of order");

/** Why a record has no effect. */
export type DropReason =
  | "no key"
  | "no value"
  | "no match"
  | "late"
  | "partly late"
  | "expired"
  | "repeated"
  | "timestamp"
  | "cannot be decoded"
  | "failed";

/** Binds codecs to the schema registry. Those that need none are returned as they are. */
export interface TaskCodecs {
  /** For stores, internal topics and queries. The `spec` of an open store already has such codecs. */
  internal(codec: AnyCodec, part: "key" | "value"): AnyCodec;
  /** For one of the program's topics. */
  external(codec: AnyCodec, topic: string, part: "key" | "value"): AnyCodec;
}

/** What an operator can use in its task. If the current unit of work fails, all of it is rolled back. */
export interface TaskContext {
  readonly partition: number;
  readonly codecs: TaskCodecs;
  readonly log: Log | undefined;
  /** The current record, as user functions see it. */
  readonly record: RecordView;
  /** The value bytes of the input record, for an operator that directly follows a source. */
  readonly sourceBytes: Uint8Array | null;
  /** True if tables emit only the last update of each key, at a commit. */
  readonly cachesUpdates: boolean;
  /**
   * True while it processes records whose results were sent before a crash. Tables then emit every update, so
   * that each entry that was sent gets its tombstone. Where the order of inputs matters, they set
   * `EntryTimes.isDoubted`.
   */
  readonly isReplaying: boolean;
  /** True if results that the wall clock released may have been sent without a commit. */
  readonly mayHaveSentBuffered: boolean;
  /** True if derived results are put off: one has failed, or the unit has run for too long. */
  readonly hasBacklog: boolean;
  /** False between units of work. */
  readonly isInUnit: boolean;
  /** By store: a reset has skipped the input before this time, so windows there would be incomplete. */
  readonly fromMs: ReadonlyMap<string, number>;
  /** True if the timestamp is more than `aheadMaxMs` ahead of the clock. */
  isTooFarAhead(timestamp: number): boolean;
  tableStore(spec: StoreSpec): TableStore;
  entryStore(spec: StoreSpec): EntryStore;
  globalStore(spec: StoreSpec): TableStore;
  /** Returns a value that is created once per task and `owner`, and shared by its operators. */
  shared<T>(owner: object, make: () => T): T;
  /** An operator's stream time. `onAdvance` also runs when it advances without a record. */
  time(name: string, onAdvance?: () => void): StreamTime;
  /**
   * Commits a time that only advances, along with the stream times. Returns its value at the last commit, or
   * null.
   */
  checkpoint(name: string, read: () => number): number | null;
  /**
   * For an operator that delays results, while it starts. Stream times downstream wait for `oldest`, which
   * returns the lowest timestamp that a pending result can get, or infinity. `time` is what releases them.
   */
  hold(oldest: () => number, time?: StreamTime): ResultHold;
  readonly holds: {
    /** While its operator starts: the time of this name advances to `wanted`, as far as its input has got. */
    follow(name: string, time: StreamTime, wanted: () => number): void;
  };
  /** While an operator starts: true if lookups wait for its results. */
  readonly isAwaited: boolean;
  /** While a lookup starts: see `Flow.overtakenRead`. */
  readonly overtakenRead: "earlier" | "latest" | null;
  /** The lowest timestamp among the operator's async calls, or infinity. */
  oldestCall(operator: AsyncCall["operator"]): number;
  /** A processor has forwarded a record with a timestamp that is this much older than its own. */
  retimed(lagMs: number): void;
  /** Registers how to undo a change to the operator's own data structures. */
  onRollback(undo: () => void): void;
  /** The cache is emptied before each commit. */
  addCache(cache: UpdateCache): void;
  /** Starts a timer for the processor `name`. Returns a function that cancels it. */
  every(name: string, schedule: Schedule, run: (nowMs: number) => void): () => void;
  /** Counts the current record as dropped or, with a timestamp, an earlier one from a store. */
  drop(operator: NamedOperator, reason: DropReason, timestamp?: number): void;
  /** Reports that results may be wrong. An instance logs each text only once. */
  warn(text: string): void;
  writer(to: OutputTopic): (record: OutputRecord) => void;
  /** Runs a result as a unit of its own. It never throws: a failure goes to the error policy. */
  emit(result: DerivedResult): void;
  /** Rolls back what `run` has done if it throws, for callers that may catch the error and carry on. */
  atomically(run: () => void): void;
  /** Starts an async call, which the next commit waits for. */
  call(call: AsyncCall): void;
  /**
   * Runs part of a table update. Normally, a failure fails the whole update. Once the update has failed
   * permanently, only this part is rolled back and null is returned, so that its value counts as absent.
   * "earlier" marks a value from an earlier update, which may have failed back then.
   */
  tolerate<T>(age: "new" | "earlier", run: () => T): T | null;
}

/** A record that an operator produces from its state, rather than directly from an input record. */
export interface DerivedResult {
  /** The name of its store or operator, after which its dead-letter topic is named. */
  readonly name: string;
  readonly timestamp: number;
  readonly isTableUpdate: boolean;
  /** Forwards it. Runs once per attempt, and must pass on a fresh copy each time. */
  run(): void;
  /** For its dead letter. */
  encode(): { readonly key: Uint8Array | null; readonly value: Uint8Array | null };
}

export interface ResultHold {
  /** Call it when a result is kept back, with the lowest timestamp that it can get. */
  add(timestamp: number): void;
}

export interface UpdateCache {
  readonly size: number;
  takeUpdates(): readonly DerivedResult[];
}

export interface Schedule {
  readonly everyMs: number;
  readonly clock: "stream" | "wall";
}

export interface AsyncCall {
  readonly operator: Pick<Operator, "label" | "start">;
  /** The maximum number of calls in flight. The task takes no input while the operator is at this limit. */
  readonly concurrency: number;
  /** Calls with the same lane resume in the order in which they were made. */
  readonly orderKey: unknown;
  readonly timeoutMs: number;
  /** Of its result. */
  readonly timestamp: number;
  start(): Promise<unknown>;
  /** Forwards the result. */
  resume(result: unknown): void;
}

/** A topic that an operator writes to. Internal topics are prefixed with the name of the application. */
export interface OutputTopic {
  readonly name: string;
  readonly isInternal: boolean;
}

export interface OutputRecord {
  readonly key: RecordPart;
  readonly value: RecordPart;
  readonly timestamp: number;
  readonly headers?: readonly RecordHeader[];
  /** By default, the partition is chosen by key. */
  readonly partition?: number;
}

/** How a source reads a topic. */
export interface SourceSpec {
  /** Empty if the source has a pattern. */
  readonly topics: readonly string[];
  /** Selects the topics by name. It has neither the `g` nor the `y` flag. */
  readonly pattern?: RegExp;
  /** Overrides the application's `offsetReset` for this source. */
  readonly offsetReset?: "earliest" | "latest";
  readonly isInternal: boolean;
  readonly key: AnyCodec;
  readonly value: AnyCodec;
  /** For a table a null value is a tombstone, and is not decoded. */
  readonly isTable: boolean;
  readonly time: RecordTime;
  /** True for an internal topic whose records are table updates: see `TaskContext.tolerate`. */
  readonly carriesUpdates?: boolean;
  /** See `SourceOptions`. */
  readonly repeatedRows?: "keep" | "skip";
  /** True if, by default, repeated rows reach an output topic, or are counted as a table's updates. */
  mayCountRepeats?: boolean;
}

/**
 * The time of a record: its timestamp ("record"), the moment when it is processed ("clock"), or what a
 * function returns, in ms since 1970. Null: the record has no valid time.
 */
export type RecordTime =
  | "record"
  | "clock"
  | ((value: never, key: never, record: RecordView) => number | null);

/** An internal topic between two sub-topologies. */
export interface RepartitionSpec {
  readonly name: string;
  /** Null: the highest partition count among the upstream topics. */
  readonly partitions: number | null;
}

export interface NamedOperator {
  /** For messages and diagrams. */
  readonly label: string;
}

export interface Operator extends NamedOperator {
  readonly number: number;
  readonly kind: string;
  /** The label of the nearest named operator upstream, or its own. Unnamed ones are labeled after it. */
  readonly origin: string;
  readonly inputs: readonly Operator[];
  readonly stores: readonly StoreSpec[];
  readonly source: SourceSpec | null;
  /** It writes to this topic, or chooses one for each record (`name` null). */
  readonly sink: { readonly name: string | null; readonly repartition: RepartitionSpec | null } | null;
  /** The topic to which it writes late records. */
  readonly lateTopic: string | null;
  /** The program's topic that it writes results or late records to, unless it is chosen per record. */
  readonly output: AnyTopic | null;
  /** Its inputs must be co-partitioned. */
  readonly needsSamePartitions: boolean;
  /** The stream times that it depends on, by name, each with how far a record may be behind without loss. */
  readonly times: Readonly<Record<string, number>>;
  /** Whether it emits results later than their records, apart from caching updates, and keeps their order. */
  readonly delays: "inOrder" | "reorders" | null;
  /** For a stream-table join, the operator of the table. */
  readonly table: Operator | null;
  /** True for a stream-table join whose records wait for the tasks that compute its table. */
  readonly waitsForTable?: boolean;
  /** The functions that it applies to the entries of a table, and again to retract them. */
  readonly tableFunctions?: readonly unknown[];
  /** True for an aggregation that emits no tombstones. */
  readonly neverDeletes?: boolean;
  /** The inputs whose repeated rows it passes over: see repeated-rows.ts. */
  readonly skipsRepeatsOf: Set<Operator>;
  /** It only checks whether a value is null. */
  readonly ignoresValues: boolean;
  /** False if it never mutates a record, and so can share it with the other operators that receive it. */
  readonly needsCopy: boolean;
  /** Returns the receiver of its inputs' records. `next` leads to the operators that follow it. */
  start(task: TaskContext, next: Receive): Receive;
}
