// core: the options of joins and of other operators.
import {
  type OptionRule,
  type OptionRules,
  oneOf,
  readOptions,
  whole,
} from "../../client/options/read-options.ts";
import type { AsyncOptions } from "../operators/async.ts";

const longest = Number.MAX_SAFE_INTEGER;

const anyFunction: OptionRule<never> = {
  defaultValue: undefined,
  problem: (value) => (typeof value === "function" ? null : "a function"),
};

const nameOrNull: OptionRule<string | null> = {
  defaultValue: null,
  problem: (value) => (value === null || typeof value === "string" ? null : "a text"),
};

const requiredName: OptionRule<string> = {
  defaultValue: undefined,
  problem: (value) => (typeof value === "string" ? null : "a text"),
};

/** How two streams are joined. */
export interface StreamJoinOptions<Left, Right, Key, Result> {
  /** Of the join: the topics that keep waiting records are named after it. */
  readonly name: string;
  /** Records meet if the one on the right is at most so much older, in ms. */
  readonly beforeMs: number;
  /** Records meet if the one on the right is at most so much younger, in ms. */
  readonly afterMs: number;
  /**
   * How much longer records wait for late ones, in ms.
   * @default 0
   */
  readonly graceMs?: number;
  readonly join: (left: Left, right: Right, key: Key) => Result;
}

const streamJoinRules: OptionRules<Required<StreamJoinOptions<never, never, never, unknown>>> = {
  name: requiredName,
  beforeMs: { ...whole(0, longest, 0), defaultValue: undefined },
  afterMs: { ...whole(0, longest, 0), defaultValue: undefined },
  graceMs: whole(0, longest, 0),
  join: anyFunction,
};

export function readStreamJoin(given: object) {
  const { join: combine, ...rest } = readOptions("join", streamJoinRules, given);
  return { ...rest, combine };
}

/** How a stream is joined with a table. */
export interface TableJoinOptions<Left, Right, Key, Result> {
  /** Needed if the key of the stream has changed: the records go through an internal topic of this name. */
  readonly name?: string;
  /**
   * Records wait so long for older changes of the table, in ms. The table needs a history.
   * @default 0
   */
  readonly graceMs?: number;
  readonly join: (left: Left, right: Right, key: Key) => Result;
}

const tableJoinRules: OptionRules<{
  name: string | null;
  graceMs: number;
  join: (left: never, right: never, key: never) => unknown;
}> = { name: nameOrNull, graceMs: whole(0, longest, 0), join: anyFunction };

export function readTableJoin(given: object | ((...values: never[]) => unknown)) {
  const options = typeof given === "function" ? { join: given } : given;
  const { join: combine, ...rest } = readOptions("join", tableJoinRules, options);
  return { ...rest, combine };
}

/** How a stream is joined with a global table. */
export interface GlobalJoinOptions<Left, Right, Key, TableKey, Result> {
  /** Returns the key of the entry; null: there is none. */
  readonly key: (value: Left, key: Key) => TableKey | null;
  readonly join: (left: Left, right: Right, key: Key) => Result;
}

/** How two tables are joined where the left one has keys of the right one in its values. */
export interface ForeignKeyOptions<Left, Right, Key, RightKey, Result> {
  /** Of the join: its topics and its store are named after it. */
  readonly name: string;
  /** Returns the key of the right entry; null: there is none. */
  readonly foreignKey: (value: Left, key: Key) => RightKey | null;
  readonly join: (left: Left, right: Right, key: Key) => Result;
}

const functionRules = { join: anyFunction, key: anyFunction, foreignKey: anyFunction, name: requiredName };

export function readGlobalJoin(given: object) {
  const { key, join } = functionRules;
  return readOptions<{ key: never; join: never }>("join", { key, join }, given);
}

export function readForeignKeyJoin(given: object) {
  const { name, foreignKey, join } = functionRules;
  type Read = { name: string; foreignKey: never; join: never };
  return readOptions<Read>("join", { name, foreignKey, join }, given);
}

export interface AsyncCallOptions {
  /**
   * How many calls may be under way in a partition.
   * @default 16
   */
  readonly concurrency?: number;
  /**
   * `"partition"`: results leave in the order of the records. `"key"`: only among records with the same key,
   * so that a slow call holds up no others.
   * @default "partition"
   */
  readonly order?: "partition" | "key";
  /**
   * A call that takes longer has failed, in ms.
   * @default 60_000
   */
  readonly timeoutMs?: number;
}

const asyncRules: OptionRules<AsyncOptions> = {
  concurrency: whole(1, 10_000, 16),
  order: oneOf(["partition", "key"], "partition"),
  timeoutMs: whole(1, 86_400_000, 60_000),
};

export function readAsyncOptions(call: string, given: AsyncCallOptions): AsyncOptions {
  return readOptions(call, asyncRules, given);
}

export interface RepartitionOptions {
  /**
   * Number of partitions of the repartition topic. If the stream is then joined or merged with a source
   * topic, it gets that topic's number instead.
   * @default the highest number among the topics upstream
   */
  readonly partitions?: number;
}

export function readRepartitionOptions(given: RepartitionOptions): RepartitionOptions {
  const { problem } = whole(1, 2 ** 31 - 1, 1);
  const rules = { partitions: { defaultValue: null, problem } };
  const { partitions } = readOptions<{ partitions: number | null }>("repartition", rules, given);
  return partitions === null ? {} : { partitions };
}

export interface SuppressOptions {
  /** A change waits so long for later ones of the same entry, in ms. Time is that of the records. */
  readonly waitMs: number;
  /**
   * With more entries that wait, the oldest one leaves early.
   * @default no limit
   */
  readonly rowsMax?: number;
}

const suppressRules: OptionRules<Required<SuppressOptions>> = {
  waitMs: { ...whole(0, longest, 0), defaultValue: undefined },
  rowsMax: whole(1, longest, longest),
};

export function readSuppressOptions(given: SuppressOptions): Required<SuppressOptions> {
  return readOptions("suppress", suppressRules, given);
}

export interface SourceOptions<Key, Value> {
  /**
   * The time of a record: its timestamp (`"record"`), the moment when it is processed (`"clock"`), or what a
   * function returns, in ms since 1970. If a function returns null, the record has failed (see `onError`).
   * @default "record"
   */
  readonly time?:
    | "record"
    | "clock"
    | ((
        value: Value,
        key: Key,
        record: { readonly timestamp: number; readonly partitionTime: number },
      ) => number | null);
}

export interface TableOptions<Key, Value> extends SourceOptions<Key, Value> {
  /**
   * Keeps the entries under this name, so that they can be queried. Without a name they are kept if an
   * operator needs them.
   */
  readonly name?: string;
  /**
   * Keeps former values of each entry for so long, in ms. Records that are joined with the table then meet
   * the entry that was valid at their time.
   * @default 0
   */
  readonly historyMs?: number;
}

const timeRule: OptionRule<"record"> = {
  defaultValue: "record",
  problem: (value) =>
    value === "record" || value === "clock" || typeof value === "function"
      ? null
      : '"record", "clock" or a function',
};

export function readSourceOptions(call: string, given: object) {
  return readOptions<{ time: "record" }>(call, { time: timeRule }, given);
}

export function readTableOptions(given: object) {
  return readOptions<{ time: "record"; name: string | null; historyMs: number }>(
    "table",
    { time: timeRule, name: nameOrNull, historyMs: whole(0, longest, 0) },
    given,
  );
}
