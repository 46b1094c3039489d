// core: an operator of a topology: what it reads, what it stores, and how it starts in a task.
import type { Codec } from "../../client/topics/codecs.ts";
import type { EntryStore } from "../state/entry-store.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { TableStore } from "../state/table-store.ts";
import type { RecordHeader, RecordView } from "../task/record-view.ts";
import type { StreamTime } from "../task/stream-time.ts";

export type AnyCodec = Codec<unknown, unknown>;

/**
 * Gives a record to an operator. For a table it is a change of an entry: `value` null deletes it, and `old`
 * is the value before, null if there was none; undefined: it is not known, because the table is not stored.
 */
export type Receive = (key: unknown, value: unknown, timestamp: number, old?: unknown) => void;

/** Why a record has no effect. */
export type DropReason = "no key" | "no value" | "late" | "timestamp" | "cannot be decoded" | "failed";

/** What an operator can use in its task. */
export interface TaskContext {
  readonly partition: number;
  /** The record in work, as functions of the program see it. */
  readonly record: RecordView;
  /** Results of tables leave at the next commit, only the last of each entry. */
  readonly holdsResults: boolean;
  wallMs(): number;
  tableStore(spec: StoreSpec): TableStore;
  entryStore(spec: StoreSpec): EntryStore;
  /** The entries of a global table. */
  globalStore(spec: StoreSpec): TableStore;
  /** Something that several operators of the task have together. */
  shared<T>(owner: object, make: () => T): T;
  /**
   * The stream time of an operator. It is kept over restarts. `onAdvance`: also when it goes on by itself.
   */
  time(name: string, onAdvance?: () => void): StreamTime;
  /** If the record in work fails, `revert` is called. */
  onFailure(revert: () => void): void;
  /** Called before each commit, for results that are held back. Operators before others come first. */
  onFlush(held: HeldResults): void;
  /** Calls `run` for the passing of stream time or of the clock, until it is stopped. */
  every(schedule: Schedule, run: (nowMs: number) => void): () => void;
  drop(operator: NamedOperator, reason: DropReason): void;
  /** Returns what writes records to a topic. They are gone if the record in work fails. */
  writer(to: OutputTopic): (record: OutputRecord) => void;
  /** Starts work that the next commit waits for. */
  later(operator: NamedOperator, work: AsyncCall): void;
}

/** Each result goes on by itself, so that one that fails does not take the others with it. */
export interface HeldResults {
  /** Returns how many there are. */
  begin(): number;
  emit(index: number): void;
}

export interface Schedule {
  readonly everyMs: number;
  readonly clock: "stream" | "wall";
}

export interface AsyncCall {
  /** Of the operator. Beyond it, the task takes no further records. */
  readonly concurrency: number;
  /** `done` is called in the order of the calls, or only among those with the same key. */
  readonly order: "partition" | "key";
  readonly key: unknown;
  /** Work that takes longer has failed. */
  readonly timeoutMs: number;
  start(): Promise<unknown>;
  done(result: unknown): void;
}

/** A topic that an operator writes to; internal ones get the name of the application before theirs. */
export interface OutputTopic {
  readonly name: string;
  readonly isInternal: boolean;
}

export interface OutputRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly timestamp: number;
  readonly headers?: readonly RecordHeader[];
  /** By default the key decides. */
  readonly partition?: number;
}

/** How a source reads a topic. */
export interface SourceSpec {
  readonly topics: readonly string[];
  readonly isInternal: boolean;
  readonly key: AnyCodec;
  readonly value: AnyCodec;
  /** A table: null deletes an entry, and is not decoded. */
  readonly isTable: boolean;
  readonly time: RecordTime;
}

/**
 * The time of a record: its timestamp ("record"), the moment when it is processed ("clock"), or what a
 * function returns, in ms since 1970. Null: the record has no valid time.
 */
export type RecordTime =
  | "record"
  | "clock"
  | ((value: never, key: never, record: RecordView) => number | null);

/** An internal topic between two operators. */
export interface RepartitionSpec {
  readonly name: string;
  /** Null: as many as the widest topic that leads into it. */
  readonly partitions: number | null;
}

export interface NamedOperator {
  /** For messages and pictures. */
  readonly label: string;
}

export interface Operator extends NamedOperator {
  readonly number: number;
  readonly kind: string;
  /**
   * The label of the last operator before it, or of itself, that has a name. Labels of others are made of it.
   */
  readonly origin: string;
  readonly inputs: readonly Operator[];
  readonly stores: readonly StoreSpec[];
  readonly source: SourceSpec | null;
  /** It writes to this topic, or chooses one for each record (`name` null). */
  readonly sink: { readonly name: string | null; readonly repartition: RepartitionSpec | null } | null;
  /** Its inputs must have as many partitions as each other, and the same keys in them. */
  readonly needsSamePartitions: boolean;
  /** It looks at values only to see whether there is one. */
  readonly ignoresValues: boolean;
  /** Returns what gets the records of its inputs. `next` is what follows the operator. */
  start(task: TaskContext, next: Receive): Receive;
}
