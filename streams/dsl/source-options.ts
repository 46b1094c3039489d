// core: the options of sources: streams, tables and topic patterns.
import { bytes, type Codec, type OptionRule, readOptions, whole } from "../../client/core.ts";
import { topologyError } from "../errors.ts";
import type { AnyCodec, RecordTime } from "../topology/operator.ts";
import { nameOrNull } from "./operator-options.ts";

export interface SourceOptions<Key, Value> {
  /**
   * The event time of a record: its timestamp (`"record"`), the wall-clock time at which it is processed
   * (`"clock"`), or the result of a function, in ms since 1970. If the function returns null, the record
   * fails (see `onError`).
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
  /**
   * Where to start reading this source if the application has no valid committed offset for it.
   * @default the `offsetReset` option of `run`
   */
  readonly offsetReset?: "earliest" | "latest";
  /**
   * What to do with rows that change capture emits again, as after a migration. By default they reach only
   * `toTable` and `to`, so that nothing counts twice. `"keep"` treats them as new, and `"skip"` drops them.
   */
  readonly repeatedRows?: "keep" | "skip";
}

export interface TableOptions<Key, Value> extends Omit<SourceOptions<Key, Value>, "repeatedRows"> {
  /**
   * Materializes the table in a state store of this name, so that it can be queried. Without a name, the
   * table is materialized only if an operator needs it, and the store is named after the topic.
   */
  readonly name?: string;
  /**
   * How long to keep earlier versions of each entry, in ms. A record that is joined with such a versioned
   * table sees the value that was current at the record's time.
   * @default 0
   */
  readonly historyMs?: number;
}

/** All topics whose names match a regular expression, with the codecs that they have in common. */
export interface TopicPattern<Key, Value> {
  /** Matches anywhere in the name unless it is anchored with `^` and `$`. */
  readonly pattern: RegExp;
  /** @default bytes() */
  readonly key?: Codec<Key, never>;
  /** @default bytes() */
  readonly value?: Codec<Value, never>;
}

/** Null: use the application's setting. */
export type OffsetReset = "earliest" | "latest" | null;

export interface SourceSettings {
  readonly time: RecordTime;
  readonly offsetReset?: OffsetReset;
  readonly repeatedRows?: "keep" | "skip" | null;
}

interface TableSettings extends Omit<SourceSettings, "repeatedRows"> {
  readonly name: string | null;
  readonly historyMs: number;
}

const time: OptionRule<RecordTime> = {
  defaultValue: "record",
  problem: (value) =>
    value === "record" || value === "clock" || typeof value === "function"
      ? null
      : '"record", "clock" or a function',
};

const offsetReset: OptionRule<OffsetReset> = {
  defaultValue: null,
  problem: (value) => (value === "earliest" || value === "latest" ? null : '"earliest" or "latest"'),
};

const repeatedRows: OptionRule<"keep" | "skip" | null> = {
  defaultValue: null,
  problem: (value) => (value === "keep" || value === "skip" ? null : '"keep" or "skip"'),
};

export function readSourceOptions(call: string, given: object): SourceSettings {
  return readOptions<Required<SourceSettings>>(call, { time, offsetReset, repeatedRows }, given);
}

export function readTableOptions(given: object): TableSettings {
  const historyMs = whole(0, Number.MAX_SAFE_INTEGER, 0);
  return readOptions<Required<TableSettings>>(
    "table",
    { time, offsetReset, name: nameOrNull, historyMs },
    given,
  );
}

interface PatternSettings {
  readonly pattern: RegExp;
  readonly key: AnyCodec;
  readonly value: AnyCodec;
}

const codec: OptionRule<AnyCodec> = {
  defaultValue: bytes() as AnyCodec,
  problem: (value) =>
    typeof (value as Partial<AnyCodec> | null)?.decode === "function" ? null : "a codec, such as string()",
};

const pattern: OptionRule<RegExp> = {
  defaultValue: undefined,
  problem: (value) => (value instanceof RegExp ? null : "a RegExp"),
};

export function readTopicPattern(given: object): PatternSettings {
  if (given instanceof RegExp) {
    throw topologyError(`stream: pass the pattern with its codecs: { pattern: ${given}, key, value }`);
  }
  const read = readOptions<PatternSettings>("stream", { pattern, key: codec, value: codec }, given);
  // With the flag g or y, each match would start where the previous one ended.
  return { ...read, pattern: new RegExp(read.pattern.source, read.pattern.flags.replace(/[gy]/g, "")) };
}
