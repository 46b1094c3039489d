// core: the API for writing sources and sinks. A connector is the default export of a module:
//
//     export default source({ options: { url: text("The events") }, async *read({ options }) { ... } });
import type { Data, Schema } from "./data/schema.ts";
import type { Flags } from "./flags.ts";
import type { OptionsOf, OptionTable } from "./options.ts";
import type { SinkRecord } from "./record.ts";

/** Identifies a unit of the source that has its own offset, such as a table or a file. Stored as JSON. */
export type SourcePartition = Readonly<Record<string, unknown>>;

/** The position in a source partition. Stored as JSON. */
export type SourceOffset = Readonly<Record<string, unknown>>;

/** A record that a source yields. Without `key` and `value`, it only advances the offset. */
export interface SourceRecord<Offset = SourceOffset> {
  /** @default the connector's setting `topic` */
  readonly topic?: string;
  /** @default chosen by the key */
  readonly partition?: number;
  readonly key?: unknown;
  readonly value?: unknown;
  readonly keySchema?: Schema | null;
  readonly valueSchema?: Schema | null;
  readonly headers?: Readonly<Record<string, unknown>>;
  /** A Date, or milliseconds since 1970. */
  readonly timestamp?: number | Date | null;
  /**
   * Where to resume after this record. A record without one is covered by the next offset. Do not change
   * nested objects of an offset after yielding it.
   */
  readonly offset?: Offset;
  /** The record gets this key and its partition after the transforms. Leave out `key` and `partition`. */
  readonly rawKey?: RawKey;
  /** Called if Kafka would refuse the record, as when it is too large. Returns one to write instead. */
  readonly fallback?: (reason: string) => SourceRecord<Offset>;
}

/** A key as a topic has it. */
export interface RawKey {
  readonly partition: number;
  readonly bytes: Uint8Array;
  /** The headers that describe the bytes. */
  readonly headers: readonly { readonly key: string; readonly value: Uint8Array | null }[];
}

export interface WrittenKey extends RawKey {
  /** As the key converter reads it, or the bytes if it cannot. */
  readonly data: Data;
  readonly offset: number;
  readonly isTombstone: boolean;
}

export interface WrittenTopic {
  /** The offsets of the first and the next record, by partition. */
  readonly starts: readonly number[];
  readonly ends: readonly number[];
  /** True if the topic keeps the last record of each key indefinitely. */
  readonly isOnlyCompacted: boolean;
  /** The other sources of this worker group that have written to it. */
  readonly otherWriters: readonly string[];
}

/** The topics of a source, in which it can look for keys that it should delete. */
export interface WrittenTopics {
  /** Whether a schema registry has to accept each change of the values' schema. */
  readonly hasRegistry: boolean;
  /** The topic that the transforms send a record to, or null if they drop or refuse it. */
  topicOf(record: SourceRecord): string | null;
  /** Resolves when the yielded records are written. */
  drain(): Promise<void>;
  /**
   * The groups that read the topics of these repeated rows, and may take them for new events. Rejects if it
   * cannot see all groups.
   */
  unawareGroups(rows: readonly SourceRecord[]): Promise<readonly string[]>;
  /** Drains first. Resolves with null if the topic does not exist. */
  describe(topic: string): Promise<WrittenTopic | null>;
  /** Yields the keys between two offsets of each partition, in batches. */
  keys(topic: string, from: readonly number[], to: readonly number[]): AsyncGenerator<readonly WrittenKey[]>;
}

/** What a running source or sink gets from its task. */
export interface ConnectorContext<Options = unknown> {
  readonly options: Options;
  /** Aborted when the task ends. */
  readonly signal: AbortSignal;
  /** Writes a line to the worker's log. */
  readonly log: (message: string) => void;
  /** Shows a warning in the task's status until it restarts, and logs it. Repeats of a text are omitted. */
  readonly warn: (message: string) => void;
  /** For problems with the data that outlast a restart, and that the task continues past. */
  readonly flags: Flags;
  /** Reports in the task's status why it is stalled. Call it with null to clear the reason. */
  readonly stalled: (reason: string | null) => void;
  /**
   * Throws ConfigError if the path, with symbolic links resolved, is outside the worker's `files.allowed`.
   * Call it before you open a file that you found in a folder.
   */
  readonly checkPath: (path: string) => void;
}

export interface SourceContext<Options = unknown, Offset = SourceOffset> extends ConnectorContext<Options> {
  /** Where to resume: the last offset that was yielded or stored, or else `start`. */
  readonly offset: Offset;
  readonly partition: SourcePartition;
  /** The name of the connector. A preview and `tryOut` have none. */
  readonly connector?: string;
  /**
   * Sets the function that is called when an offset has been stored, so that the source system can discard
   * what came before it. On a graceful stop it is called and awaited before `signal` is aborted.
   */
  readonly onStored: (listener: (offset: Offset) => unknown) => void;
  /**
   * Reports input that can never become a record, such as a line that is not JSON. Throws unless
   * `errors.tolerance` is `all`. Yield an offset afterwards to move past it.
   */
  readonly reject: (reason: string) => void;
  /**
   * Sets the function that is called for a record that cannot be converted or written. If it returns true,
   * the record is skipped and the task continues, so it should raise a flag and be able to read it again.
   */
  readonly onRefused?: (listener: (record: SourceRecord<Offset>, reason: string) => boolean) => void;
  /**
   * Sets the function that is called with the first record for a missing topic. If the topic will hold a copy
   * of a table, it returns the records that would delete this row, and the topic is created compacted.
   */
  readonly onNewTopic?: (deletesOf: (record: SourceRecord, topic: string) => readonly SourceRecord[]) => void;
  /** A preview and `tryOut` have none. */
  readonly written?: WrittenTopics;
}

/** Error messages by option name. */
export type Problems = Readonly<Record<string, string>>;

/** A table that a source copies to a topic. `${schema}` and `${table}` stand for any name. */
export interface Feed {
  /** `host:port`, or the file of a SQLite database. */
  readonly server: string;
  /** With its database and schema, as far as the server has them. */
  readonly table: string;
  readonly topic: string;
}

/** For the methods that run outside a task. */
type CallContext<T extends OptionTable> = { readonly options: OptionsOf<T>; readonly signal: AbortSignal };

export interface SourceDefinition<T extends OptionTable, Offset> {
  /** The name to use in `connector.class`. Defaults to the name of the module's export. */
  readonly name?: string;
  readonly help?: string;
  readonly version?: string;
  readonly options?: T;
  /** The offset of a new connector. Declare it, even as `{}`, if the source yields offsets. */
  readonly start?: Offset;
  /** The polling interval if `poll.interval.ms` is not set, for a source that has its own interval option. */
  readonly pollIntervalMs?: (options: OptionsOf<T>) => number;
  /** Validates the options against the external system, such as a server, a table or a file. */
  readonly check?: (context: CallContext<T>) => Problems | Promise<Problems>;
  /**
   * Lists the source partitions, which are read concurrently by up to `tasks.max` tasks. Called every minute.
   * @default a single partition
   */
  readonly partitions?: (
    context: CallContext<T>,
  ) => readonly SourcePartition[] | Promise<readonly SourcePartition[]>;
  /**
   * Other names under which a source partition's offset may be stored, such as that of a Java connector. If
   * the partition has no offset, the task resumes from the first alias that has one, and keeps that name.
   */
  readonly aliases?: (partition: SourcePartition) => readonly SourcePartition[];
  /**
   * Yields records, or lists of them. When it ends, it is called again after `poll.interval.ms`, with the
   * last offset that it yielded. It may also run forever.
   */
  readonly read: (
    context: SourceContext<OptionsOf<T>, Offset>,
  ) => AsyncIterable<SourceRecord<Offset> | readonly SourceRecord<Offset>[]>;
  /**
   * For `ottla connect snapshot`, in a source with one partition: returns the offset from which `read` emits
   * the table again, as well as what follows `offset`. Offsets have a field `backfill` until it has done so.
   * With `deletesStale`, it also deletes the rows that consumers have and the table lacks.
   */
  readonly backfill?: (
    context: CallContext<T> & {
      readonly offset: Offset;
      readonly table: string;
      readonly deletesStale?: boolean;
    },
  ) => Promise<Offset>;
  /** Lets a sink notice that it is about to write into the table that it is fed from. */
  readonly feed?: (options: OptionsOf<T>, partition: SourcePartition) => Feed | null;
  /** Replaces `read` in `ottla connect preview`. Define it if `read` has side effects. */
  readonly sample?: SourceDefinition<T, Offset>["read"];
}

/** All tasks of the connector have received the records that its topics had `ageMs` ago. */
export interface CaughtUp {
  readonly ageMs: number;
  /** Topics with partitions that `ageMs` does not cover, because `isFull` has paused them. */
  readonly pausedTopics: readonly string[];
}

export interface SinkContext<Options = unknown> extends ConnectorContext<Options> {
  /**
   * Reports a record that can never be stored. It is skipped, and goes to the dead-letter topic if there is
   * one. Rejects unless `errors.tolerance` is `all`.
   */
  readonly reject: (record: SinkRecord, reason: string) => Promise<void>;
  /** Whether `topics` or `topics.regex` includes the topic. */
  readonly subscribes?: (topic: string) => boolean;
  /** True with `errors.tolerance=all`. */
  readonly skipsBadRecords?: boolean;
  /** The name of the connector. */
  readonly connector: string;
  readonly task: number;
  /** Returns the `note` that was last committed for a partition, or an empty string. */
  readonly noteOf: (topic: string, partition: number) => string;
  /**
   * Commits `safe` and `note` of all partitions now. Call it from `write` or `tick`. It also resolves if the
   * commit fails transiently or is fenced, so check `noteOf` afterwards.
   */
  readonly commit: () => Promise<void>;
  /** For a sink with `isFull`. Poll it: each call checks the end offsets that an earlier call recorded. */
  readonly caughtUp: () => Promise<CaughtUp>;
  /** The tables that the sources of this worker group read. */
  readonly feeds: () => Promise<readonly Feed[]>;
  /** For a sink with `isFull`: a record's value before the transforms, or null if that is unavailable. */
  readonly originalValue: (record: SinkRecord) => unknown;
}

/**
 * A sink that keeps a connection or buffers records. Its asynchronous methods are called one at a time.
 * `write`, `tick` and `startOf` are retried after a transient error.
 */
export interface SinkWriter {
  /** Resolves when the records are stored. A sink with `safe` may buffer them instead. */
  write(records: readonly SinkRecord[]): void | Promise<void>;
  /**
   * Returns the offset below which all records of the partition are stored, or null to commit nothing. It is
   * also called after a failed `write`. An offset beyond the records passed to `write`, such as Infinity,
   * means the end of the last successful call.
   */
  safe?(topic: string, partition: number): number | null;
  /** Returns a string to commit with the offset. The partition's next owner reads it with `noteOf`. */
  note?(topic: string, partition: number): string;
  /**
   * For a sink that holds records back until others arrive, and may `reject` them later. While this returns
   * true, the partition is paused and the others continue. Such a sink has `safe`, and no `note`.
   */
  isFull?(topic: string, partition: number): boolean;
  /** Called after each `write`, and about once a second when no records arrive. */
  tick?(): void | Promise<void>;
  /** For destinations that store offsets themselves: where to resume. Null means the committed offset. */
  startOf?(topic: string, partition: number): number | null | Promise<number | null>;
  /** The partition has been revoked. Discard its buffered records: the next owner reads them again. */
  release?(topic: string, partition: number): void | Promise<void>;
  /**
   * Called as soon as the task begins to stop, even during `write`. A `write` that may take seconds should
   * then throw at the next point where `safe` covers everything it has stored.
   */
  stop?(): void;
  [Symbol.asyncDispose]?(): PromiseLike<void>;
}

export interface SinkDefinition<T extends OptionTable> {
  readonly name?: string;
  readonly help?: string;
  readonly version?: string;
  readonly options?: T;
  readonly check?: (context: CallContext<T>) => Problems | Promise<Problems>;
  /**
   * Whether the default converters restore the schemas and types that a source wrote: dates, decimals and
   * bytes. Otherwise the sink gets plain JSON values. @default false
   */
  readonly restoresTypes?: boolean | ((options: OptionsOf<T>) => boolean);
  /**
   * Whether the sink can safely write a row that change capture has emitted again, as one that upserts can.
   * If it returns undefined, only whole change events count as safe. `repeated.rows` overrides it.
   */
  readonly absorbsRepeat?: (record: SinkRecord, options: OptionsOf<T>) => boolean | undefined;
  /** Resolves when the records are stored. */
  readonly write?: (
    records: readonly SinkRecord[],
    context: SinkContext<OptionsOf<T>>,
  ) => void | Promise<void>;
  /** Replaces `write` for sinks that keep a connection or buffer records. */
  readonly open?: (context: SinkContext<OptionsOf<T>>) => SinkWriter | Promise<SinkWriter>;
  /** Describes what `write` would do, for `ottla connect preview`. */
  readonly explain?: (
    records: readonly SinkRecord[],
    context: { readonly options: OptionsOf<T> },
  ) => readonly string[] | Promise<readonly string[]>;
}

export interface Source {
  readonly kind: "source";
  readonly options: OptionTable;
  // biome-ignore lint/suspicious/noExplicitAny: each source has its own options and offsets.
  readonly definition: SourceDefinition<any, any>;
}

export interface Sink {
  readonly kind: "sink";
  readonly options: OptionTable;
  // biome-ignore lint/suspicious/noExplicitAny: each sink has its own options.
  readonly definition: SinkDefinition<any>;
}

export type Connector = Source | Sink;

/**
 * Defines a source, which reads from an external system and writes to topics.
 *
 * @example
 * export default source({
 *   options: { url: text("The URL of the event feed") },
 *   start: { after: 0 },
 *   async *read({ options, offset, signal }) {
 *     const response = await fetch(`${options.url}?after=${offset.after}`, { signal });
 *     for (const event of await response.json()) yield { value: event, offset: { after: event.id } };
 *   },
 * });
 */
export function source<const T extends OptionTable = Record<never, never>, Offset = SourceOffset>(
  definition: SourceDefinition<T, Offset>,
): Source {
  return { kind: "source", options: definition.options ?? {}, definition };
}

/**
 * Defines a sink, which stores the records of topics in an external system.
 *
 * @example
 * export default sink({
 *   options: { url: text("The URL to post records to") },
 *   async write(records, { options, signal }) {
 *     const body = jsonFormText(records.map(({ value }) => value));
 *     const response = await fetch(options.url, { method: "POST", body, signal });
 *     if (!response.ok) throw retriable(`${options.url} responded with ${response.status}`);
 *   },
 * });
 */
export function sink<const T extends OptionTable = Record<never, never>>(
  definition: SinkDefinition<T>,
): Sink {
  return { kind: "sink", options: definition.options ?? {}, definition };
}

export function isConnector(value: unknown): value is Connector {
  const kind = typeof value === "object" && value !== null && "kind" in value ? value.kind : null;
  return (kind === "source" || kind === "sink") && "definition" in (value as object);
}
