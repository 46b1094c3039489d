// core: what a source or sink is made of. A connector is the default export of a module:
//
//     export default source({ options: { url: text("The events") }, async *read({ options }) { ... } });
import type { Schema } from "./data/schema.ts";
import type { OptionsOf, OptionTable } from "./options.ts";
import type { SinkRecord } from "./record.ts";

/** A part of a source with an offset of its own, such as a table or a file. In JSON. */
export type SourcePartition = Readonly<Record<string, unknown>>;

/** How far a source has been read, in JSON. */
export type SourceOffset = Readonly<Record<string, unknown>>;

/** A record that a source yields. Without `key` and `value` it only says how far the source was read. */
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
  /** Where to go on after this record. Without it, the record is read again after a restart. */
  readonly offset?: Offset;
}

/** What a running source or sink gets from its task. */
export interface ConnectorContext<Options = unknown> {
  readonly options: Options;
  /** Aborted when the task ends. */
  readonly signal: AbortSignal;
  /** Writes a line to the worker's log. */
  readonly log: (message: string) => void;
  /** Writes a warning to the worker's log. The same text is written only once per task. */
  readonly warn: (message: string) => void;
  /** Shows in the task's status why it makes no progress, until this is called with null. */
  readonly stalled: (reason: string | null) => void;
  /**
   * Throws ConfigError if the path, with symbolic links resolved, is outside the worker's `files.allowed`.
   * Call it before you open a file that you found in a folder.
   */
  readonly checkPath: (path: string) => void;
}

export interface SourceContext<Options = unknown, Offset = SourceOffset> extends ConnectorContext<Options> {
  /** Where to go on: the last offset that was stored, or `start`. */
  readonly offset: Offset;
  readonly partition: SourcePartition;
  /** Calls `listener` when an offset is stored. The other side may forget what came before it. */
  readonly onStored: (listener: (offset: Offset) => void) => void;
}

/** Problems by the name of the option that is at fault. */
export type Problems = Readonly<Record<string, string>>;

export interface SourceDefinition<T extends OptionTable, Offset> {
  /** What `connector.class` says; by default the name of the module's export. */
  readonly name?: string;
  readonly help?: string;
  readonly version?: string;
  readonly options?: T;
  /** Where a new connector begins. */
  readonly start?: Offset;
  /** Looks at the outside before the connector starts: a server, a table, a file. */
  readonly check?: (context: {
    readonly options: OptionsOf<T>;
    readonly signal: AbortSignal;
  }) => Problems | Promise<Problems>;
  /**
   * Parts that are read independently. They are spread over up to `tasks.max` tasks, and asked for again
   * every minute.
   * @default one part, which is read by one task
   */
  readonly partitions?: (context: {
    readonly options: OptionsOf<T>;
    readonly signal: AbortSignal;
  }) => readonly SourcePartition[] | Promise<readonly SourcePartition[]>;
  /**
   * Yields records, or lists of them. When it ends, it is called again after `poll.interval.ms`, with the
   * last offset that it gave. It need not end.
   */
  readonly read: (
    context: SourceContext<OptionsOf<T>, Offset>,
  ) => AsyncIterable<SourceRecord<Offset> | readonly SourceRecord<Offset>[]>;
  /** For `ottla connect preview`, if `read` leaves something behind on the other side. */
  readonly sample?: (
    context: SourceContext<OptionsOf<T>, Offset>,
  ) => AsyncIterable<SourceRecord<Offset> | readonly SourceRecord<Offset>[]>;
}

export interface SinkContext<Options = unknown> extends ConnectorContext<Options> {
  /**
   * The record does not fit, and the others go on: it becomes a dead letter. Throws if `errors.tolerance` is
   * not `all`.
   */
  readonly reject: (record: SinkRecord, reason: string) => Promise<void>;
  /** Name of the connector, and number of the task. */
  readonly connector: string;
  readonly task: number;
  /** Stored with the committed offset of a partition: what the sink noted there, or an empty text. */
  readonly noteOf: (topic: string, partition: number) => string;
}

/** A sink that keeps a connection, or collects records. */
export interface SinkWriter {
  /** Resolves when the records are stored, unless there is `safe`. A retriable error repeats the call. */
  write(records: readonly SinkRecord[]): void | Promise<void>;
  /** For sinks that collect: the offset before which everything of the partition is stored; null: nothing. */
  safe?(topic: string, partition: number): number | null;
  /** Kept with the committed offset, and given back by `noteOf` to whoever continues. */
  note?(topic: string, partition: number): string;
  /** Called about every second, also when no records arrive. */
  tick?(): void | Promise<void>;
  /** For targets that store offsets themselves: where to begin. Null: at the committed offset. */
  startOf?(topic: string, partition: number): number | null | Promise<number | null>;
  /** The partition is another task's from now on. Records that are not stored yet can be forgotten. */
  release?(topic: string, partition: number): void | Promise<void>;
  [Symbol.asyncDispose]?(): PromiseLike<void>;
}

export interface SinkDefinition<T extends OptionTable> {
  readonly name?: string;
  readonly help?: string;
  readonly version?: string;
  readonly options?: T;
  readonly check?: (context: {
    readonly options: OptionsOf<T>;
    readonly signal: AbortSignal;
  }) => Problems | Promise<Problems>;
  /** Resolves when the records are stored. */
  readonly write?: (
    records: readonly SinkRecord[],
    context: SinkContext<OptionsOf<T>>,
  ) => void | Promise<void>;
  /** In place of `write`, for sinks that keep something open. */
  readonly open?: (context: SinkContext<OptionsOf<T>>) => SinkWriter | Promise<SinkWriter>;
  /** For `ottla connect preview`: what `write` would do, without doing it. */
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
 * Defines a source: it reads something outside, and its records go to topics.
 *
 * @example
 * export default source({
 *   options: { url: text("Where the events are") },
 *   start: { after: 0 },
 *   async *read({ options, offset, signal }) {
 *     const answer = await fetch(`${options.url}?after=${offset.after}`, { signal });
 *     for (const event of await answer.json()) yield { value: event, offset: { after: event.id } };
 *   },
 * });
 */
export function source<const T extends OptionTable = Record<never, never>, Offset = SourceOffset>(
  definition: SourceDefinition<T, Offset>,
): Source {
  return { kind: "source", options: definition.options ?? {}, definition };
}

/**
 * Defines a sink: it gets the records of topics, and stores them outside.
 *
 * @example
 * export default sink({
 *   options: { url: text("Who gets the records") },
 *   async write(records, { options, signal }) {
 *     const answer = await fetch(options.url, { method: "POST", body: JSON.stringify(records), signal });
 *     if (!answer.ok) throw retriable(`${options.url} answered ${answer.status}`);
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
