// core: what a program can do with streams, tables and groups. These types lead to each other, so they are in
// one file. stream-methods.ts, table-methods.ts and group-methods.ts carry them out.
import type { Codec } from "../../client/topics/codecs.ts";
import type { Topic } from "../../client/topics/topic.ts";
import type { Windowed, Windows } from "../operators/windows.ts";
import type { RecordView } from "../task/record-view.ts";
import type { CodecArgument, KeyLack, KeyLacksCodec, ValueLack, ValueLacksCodec } from "./codec-types.ts";
import type {
  AsyncCallOptions,
  ForeignKeyOptions,
  GlobalJoinOptions,
  StreamJoinOptions,
  SuppressOptions,
  TableJoinOptions,
} from "./operator-options.ts";
import type { AnyStores, ProcessOptions } from "./processors.ts";

/** What a function learns about a record, beside its value and key. Valid during the call only. */
export type RecordInfo = Readonly<RecordView>;

type Over<Key, Value, Result> = (value: Value, key: Key, record: RecordInfo) => Result;

/** A topic that takes such keys and values. */
// biome-ignore lint/suspicious/noExplicitAny: what readers of the topic get does not matter.
export type TopicFor<Key, Value> = Topic<any, any, Key, Value>;

/** With other keys, other values, or both. */
type WithKeys<Key, Value, Lacks extends string> = Stream<
  Key,
  Value,
  Exclude<Lacks, KeyLacksCodec> | KeyLack<Key>
>;
type WithValues<Key, Value, Lacks extends string> = Stream<
  Key,
  Value,
  Exclude<Lacks, ValueLacksCodec> | ValueLack<Value>
>;
type Made<Key, Value> = Stream<Key, Value, KeyLack<Key> | ValueLack<Value>>;

/**
 * Records that pass one after the other. Each method adds an operator behind the stream and leaves the stream
 * as it is, so several operators can follow it. Functions get the value first, then the key, then the rest of
 * the record. Only those of `mapAsync`, `mapValuesAsync` and `forEachAsync` may be async.
 *
 * `Lacks` is for the compiler: which codecs are missing for operators that store the records.
 */
export interface Stream<Key, Value, Lacks extends string = never> {
  /** For types only. */
  readonly lacks?: Lacks;

  /** Records for which the function returns true. */
  filter<Kept extends Value>(
    accept: (value: Value, key: Key, record: RecordInfo) => value is Kept,
  ): Stream<Key, Kept, Lacks>;
  filter(accept: Over<Key, Value, boolean>): Stream<Key, Value, Lacks>;

  /** Records for which the function returns false. */
  filterNot(accept: Over<Key, Value, boolean>): Stream<Key, Value, Lacks>;

  /** Another key and value for each record: the function returns `[key, value]`. */
  map<K, V>(map: Over<Key, Value, readonly [K, V]>): Made<K, V>;

  /** Another value for each record. */
  mapValues<V>(map: Over<Key, Value, V>): WithValues<Key, V, Lacks>;

  /** Another key for each record. */
  selectKey<K>(select: Over<Key, Value, K>): WithKeys<K, Value, Lacks>;

  /** Any number of `[key, value]` for each record. */
  flatMap<K, V>(map: Over<Key, Value, Iterable<readonly [K, V]>>): Made<K, V>;

  /** Any number of values for each record. */
  flatMapValues<V>(map: Over<Key, Value, Iterable<V>>): WithValues<Key, V, Lacks>;

  /** Calls a function for each record and changes nothing: for logs and counters. */
  peek(look: Over<Key, Value, void>): Stream<Key, Value, Lacks>;

  /**
   * As `map`, with an async function: to ask a service or a database. Several calls run at the same time.
   * They end before their records are committed. If one fails, `onError` decides.
   */
  mapAsync<K, V>(map: Over<Key, Value, Promise<readonly [K, V]>>, options?: AsyncCallOptions): Made<K, V>;

  /** As `mapValues`, with an async function. */
  mapValuesAsync<V>(map: Over<Key, Value, Promise<V>>, options?: AsyncCallOptions): WithValues<Key, V, Lacks>;

  /** Ends the stream: calls a function for each record. */
  forEach(run: Over<Key, Value, void>): void;

  /**
   * Ends the stream in another system. A record is committed after its call has ended. So a crash may repeat
   * calls, but loses none.
   */
  forEachAsync(run: Over<Key, Value, Promise<unknown>>, options?: AsyncCallOptions): void;

  /** The records of all these streams. */
  merge<K, V, L extends string>(...others: readonly Stream<K, V, L>[]): Stream<Key | K, Value | V, Lacks | L>;

  /**
   * Divides the stream: each record goes to the stream of the first function that accepts it. The last stream
   * has the rest.
   *
   * @example
   * const [large, small, rest] = orders.branch((order) => order.sum > 1000, (order) => order.sum > 0);
   */
  branch<Accepts extends readonly Over<Key, Value, boolean>[]>(
    ...accepts: Accepts
  ): [...{ [Index in keyof Accepts]: Stream<Key, Value, Lacks> }, Stream<Key, Value, Lacks>];

  /**
   * Sets codecs for keys and values that the program has made, where JSON would change them or is too long.
   */
  codecs<K extends Codec<Key, Key> | undefined, V extends Codec<Value, Value> | undefined>(given: {
    readonly key?: K;
    readonly value?: V;
  }): Stream<
    Key,
    Value,
    Exclude<
      Lacks,
      | (K extends Codec<Key, Key> ? KeyLacksCodec : never)
      | (V extends Codec<Value, Value> ? ValueLacksCodec : never)
    >
  >;

  /** Writes the records to a topic, or to the one that a function returns for each of them. */
  to(topic: TopicFor<Key, Value> | Over<Key, Value, TopicFor<Key, Value>>): void;

  /**
   * Sends the records through an internal topic of this name: after it, records with the same key are in one
   * partition. Grouping and joining do that themselves where it is needed.
   */
  repartition(
    this: Stream<Key, Value>,
    name: string,
    options?: { readonly partitions?: number },
  ): Stream<Key, Value>;

  /**
   * Groups the records by their key. If the key has changed since the records were read, they first go
   * through an internal topic, which needs a name.
   */
  groupByKey(this: Stream<Key, Value>, name?: string): StreamGroup<Key, Value>;

  /**
   * Groups the records by what a function returns. They go through an internal topic of this name. Records
   * for which it returns null are left out.
   */
  groupBy<K>(
    this: Stream<Key, Value>,
    name: string,
    select: Over<Key, Value, K>,
    ...codec: CodecArgument<NonNullable<K>>
  ): StreamGroup<NonNullable<K>, Value>;

  /** The last value of each key, kept under this name. */
  toTable(this: Stream<Key, Value>, name: string): Table<Key, NonNullable<Value>>;

  /**
   * Joins records that have the same key.
   *
   * - With a stream: those whose times are near enough. Each pair gives a record, with the later time.
   * - With a table: each record meets the entry of its key. Changes of the table give no records.
   * - With a global table: the same, for a key that a function returns.
   *
   * Records that meet nothing are left out.
   */
  join<Right, Result>(
    this: Stream<Key, Value>,
    other: Stream<Key, Right>,
    options: StreamJoinOptions<Value, Right, Key, Result>,
  ): Stream<Key, Result, ValueLack<Result>>;
  join<Right, Result>(
    this: Stream<Key, Value>,
    other: Table<Key, Right>,
    join: JoinFunction<Value, Right, Key, Result> | TableJoinOptions<Value, Right, Key, Result>,
  ): Stream<Key, Result, ValueLack<Result>>;
  join<RightKey, Right, Result>(
    other: GlobalTable<RightKey, Right>,
    options: GlobalJoinOptions<Value, Right, Key, RightKey, Result>,
  ): Stream<Key, Result, ValueLack<Result>>;

  /** As `join`. Records of this stream that meet nothing give a result too, with null for the other side. */
  leftJoin<Right, Result>(
    this: Stream<Key, Value>,
    other: Stream<Key, Right>,
    options: StreamJoinOptions<Value, Right | null, Key, Result>,
  ): Stream<Key, Result, ValueLack<Result>>;
  leftJoin<Right, Result>(
    this: Stream<Key, Value>,
    other: Table<Key, Right>,
    join: JoinFunction<Value, Right | null, Key, Result> | TableJoinOptions<Value, Right | null, Key, Result>,
  ): Stream<Key, Result, ValueLack<Result>>;
  leftJoin<RightKey, Right, Result>(
    other: GlobalTable<RightKey, Right>,
    options: GlobalJoinOptions<Value, Right | null, Key, RightKey, Result>,
  ): Stream<Key, Result, ValueLack<Result>>;

  /** As `join` with a stream. Records of both sides that meet nothing give a result too. */
  outerJoin<Right, Result>(
    this: Stream<Key, Value>,
    other: Stream<Key, Right>,
    options: StreamJoinOptions<Value | null, Right | null, Key, Result>,
  ): Stream<Key, Result, ValueLack<Result>>;

  /**
   * Calls your own code for each record. It can keep entries in stores, give on any number of records, and be
   * called again after a time.
   *
   * @example
   * const seen = store("seen", { key: string(), value: int64() });
   * clicks.process("first-clicks", {
   *   stores: { seen },
   *   open: ({ stores, forward }) => (click, user, { timestamp }) => {
   *     if (stores.seen.get(user) === null) forward(user, click);
   *     stores.seen.set(user, timestamp);
   *   },
   * });
   */
  process<K = Key, V = Value, Stores extends AnyStores = Readonly<Record<never, never>>>(
    name: string,
    options: ProcessOptions<Key, Value, K, V, Stores>,
  ): Made<K, V>;
}

type JoinFunction<Left, Right, Key, Result> = (left: Left, right: Right, key: Key) => Result;

interface TotalFunctions<Key, Value, Total> {
  readonly initial: () => Total;
  /** Null deletes the total. */
  readonly add: (total: NoInfer<Total>, value: Value, key: Key) => NoInfer<Total> | null;
}

/** Makes one total of two, for sessions that become one. */
interface MergeFunction<Key, Total> {
  readonly merge?: (one: NoInfer<Total>, other: NoInfer<Total>, key: Key) => NoInfer<Total>;
}

/** Records with the same key. `Out` are the keys of the results: with windows, `{ key, start, end }`. */
export interface StreamGroup<Key, Value, Out = Key> {
  /** One result for each key and window: see `tumbling`, `hopping`, `sliding` and `session`. */
  window(windows: Windows): StreamGroup<Key, Value, Windowed<Key>>;

  /** How many records there are of each key. */
  count(name: string): Table<Out, number>;

  /** Sums up what a function returns for each record. */
  sum(name: string, number: (value: Value, key: Key) => number): Table<Out, number>;

  /** Makes one value out of two, beginning with the first record of a key. */
  reduce(name: string, reduce: (total: Value, value: Value, key: Key) => Value): Table<Out, Value>;

  /**
   * Adds each record to a total. Sessions need `merge`, too. For totals that JSON would change, a codec is
   * the last argument.
   *
   * @example
   * orders.groupByKey().aggregate("baskets", {
   *   initial: () => ({ items: 0, sum: 0 }),
   *   add: (total, order) => ({ items: total.items + 1, sum: total.sum + order.price }),
   * });
   */
  aggregate<Total>(
    name: string,
    functions: TotalFunctions<Key, Value, Total> & MergeFunction<Key, Total>,
    ...codec: CodecArgument<Total>
  ): Table<Out, NonNullable<Total>>;

  /** Begins a total to which records of several groups are added. */
  cogroup<Total>(add: (total: Total, value: Value, key: Key) => Total | null): Cogroup<Key, Total, Out>;
}

/** Groups whose records are added to the same totals. */
export interface Cogroup<Key, Total, Out = Key> {
  cogroup<Value>(
    group: StreamGroup<Key, Value, Out>,
    add: (total: Total, value: Value, key: Key) => Total | null,
  ): Cogroup<Key, Total, Out>;

  /** As `aggregate` of a group. */
  aggregate(
    name: string,
    functions: { readonly initial: () => Total } & MergeFunction<Key, Total>,
    ...codec: CodecArgument<Total>
  ): Table<Out, NonNullable<Total>>;
}

/**
 * The last value of each key. What follows it gets each change. A null deletes an entry; functions are not
 * called for it.
 */
export interface Table<Key, Value> {
  /** Entries for which the function returns true. */
  filter(accept: Over<Key, Value, boolean>): Table<Key, Value>;

  /** Entries for which the function returns false. */
  filterNot(accept: Over<Key, Value, boolean>): Table<Key, Value>;

  /** Another value for each entry. If it is null, the entry is left out. */
  mapValues<V>(map: Over<Key, Value, V>): Table<Key, NonNullable<V>>;

  /** The changes as records: a deletion has the value null. */
  toStream(): Stream<Key, Value | null>;

  /** Writes the changes to a topic. */
  to(topic: TopicFor<Key, Value>): void;

  /**
   * Groups the entries by what a function returns: for totals that follow each change of an entry. Changes go
   * through an internal topic of this name. Entries for which it returns null are left out.
   */
  groupBy<K>(
    name: string,
    select: (value: Value, key: Key) => K,
    ...codec: CodecArgument<NonNullable<K>>
  ): TableGroup<NonNullable<K>, Value>;

  /**
   * Joins entries that have the same key; or, with `foreignKey`, entries of which the left one has the key of
   * the right one in its value. The result changes with the entries of both tables.
   */
  join<Right, Result>(
    other: Table<Key, Right>,
    join: JoinFunction<Value, Right, Key, Result>,
  ): Table<Key, NonNullable<Result>>;
  join<RightKey, Right, Result>(
    other: Table<RightKey, Right>,
    options: ForeignKeyOptions<Value, Right, Key, RightKey, Result>,
    ...codec: CodecArgument<NonNullable<Result>>
  ): Table<Key, NonNullable<Result>>;

  /**
   * As `join`. Entries of this table without an entry on the other side have a result too, with null for it.
   */
  leftJoin<Right, Result>(
    other: Table<Key, Right>,
    join: JoinFunction<Value, Right | null, Key, Result>,
  ): Table<Key, NonNullable<Result>>;
  leftJoin<RightKey, Right, Result>(
    other: Table<RightKey, Right>,
    options: ForeignKeyOptions<Value, Right | null, Key, RightKey, Result>,
    ...codec: CodecArgument<NonNullable<Result>>
  ): Table<Key, NonNullable<Result>>;

  /** As `join` by key. Entries of both tables without a partner have a result too. */
  outerJoin<Right, Result>(
    other: Table<Key, Right>,
    join: JoinFunction<Value | null, Right | null, Key, Result>,
  ): Table<Key, NonNullable<Result>>;

  /**
   * Holds changes back for a while, and gives on only the last one of each entry. For one result of each
   * window, use the window's option `emit: "final"` instead.
   */
  suppress(name: string, options: SuppressOptions): Table<Key, Value>;
}

/** Entries of a table that belong together. */
export interface TableGroup<Key, Value> {
  /** How many entries there are in each group. */
  count(name: string): Table<Key, number>;

  /** Sums up what a function returns for each entry. */
  sum(name: string, number: (value: Value, key: Key) => number): Table<Key, number>;

  /** Makes one value out of two. `subtract` undoes `add`, for the value that an entry had before. */
  reduce(
    name: string,
    add: (total: Value, value: Value, key: Key) => Value,
    subtract: (total: Value, value: Value, key: Key) => Value,
  ): Table<Key, Value>;

  /** Adds each entry to a total. `subtract` undoes `add`, for the value that an entry had before. */
  aggregate<Total>(
    name: string,
    functions: TotalFunctions<Key, Value, Total> & {
      readonly subtract: (total: NoInfer<Total>, value: Value, key: Key) => NoInfer<Total> | null;
    },
    ...codec: CodecArgument<Total>
  ): Table<Key, NonNullable<Total>>;
}

/** A table that each instance has as a whole, so that any record can be joined with any of its entries. */
export interface GlobalTable<Key, Value> {
  /** For types only. */
  readonly entry?: readonly [Key, Value];
  /** The name of its topic. */
  readonly name: string;
}
