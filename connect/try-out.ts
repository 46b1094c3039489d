// shell: runs a connector in a test, without brokers.
import {
  type Connector,
  type ConnectorContext,
  isConnector,
  type Sink,
  type SinkWriter,
  type Source,
  type SourceOffset,
  type SourceRecord,
} from "./connector.ts";
import { ConfigError } from "./errors.ts";
import { unstoredFlags } from "./flags.ts";
import { configTexts, declaredName, readOptions, throwFirstProblem } from "./options.ts";
import type { SinkRecord } from "./record.ts";
import { copyOffset } from "./task/source-offsets.ts";

export interface TryOutOptions {
  /** The connector's options, as a user would set them. */
  readonly options?: Readonly<Record<string, unknown>>;
  /** The records to pass to a sink. `topic`, `partition` and `offset` have defaults. */
  readonly records?: readonly Partial<SinkRecord>[];
  /** Where a source resumes. */
  readonly offset?: SourceOffset;
  /**
   * The source partition to read.
   * @default the first one
   */
  readonly partition?: Readonly<Record<string, unknown>>;
  /**
   * How many records to take from a source.
   * @default all, until `read` ends
   */
  readonly max?: number;
}

export interface TryOutResult {
  /** The records that a source yielded. */
  readonly records: readonly SourceRecord[];
  /** The source's last offset. */
  readonly offset: SourceOffset | null;
  /** The records that a sink rejected. */
  readonly rejected: readonly { readonly record: SinkRecord; readonly reason: string }[];
  /** Options that have no effect, flags, and the messages passed to `warn` or to a source's `reject`. */
  readonly warnings: readonly string[];
}

type CommonContext = Omit<ConnectorContext, "signal">;

const topic = "tried-out";

function withDefaults(given: Partial<SinkRecord>, index: number): SinkRecord {
  const place = {
    topic: given.topic ?? topic,
    partition: given.partition ?? 0,
    offset: given.offset ?? index,
  };
  return {
    timestamp: null,
    key: null,
    keySchema: null,
    value: null,
    valueSchema: null,
    headers: [],
    id: `${place.topic}-${place.partition}-${place.offset}`,
    origin: place,
    ...given,
    ...place,
  };
}

/**
 * Runs a source or sink without brokers.
 *
 * @example
 * const { records } = await tryOut(events, { options: { url }, max: 10 });
 * const { rejected } = await tryOut(webhook, { options: { url }, records: [{ value: { id: 1 } }] });
 */
export async function tryOut(connector: Connector, given: TryOutOptions = {}): Promise<TryOutResult> {
  if (!isConnector(connector)) throw new ConfigError("tryOut needs what source(...) or sink(...) returns");
  const texts = configTexts(given.options ?? {});
  const unknown = Object.keys(texts).find((name) => declaredName(connector.options, name) === null);
  if (unknown !== undefined) {
    const known = Object.keys(connector.options).join(", ") || "none";
    throw new ConfigError(`the connector has no option ${unknown}; it has ${known}`, unknown);
  }
  const read = readOptions(connector.options, texts);
  throwFirstProblem(read.problems);
  const warnings = new Set(read.warnings.values());
  const common = {
    options: read.values,
    log: () => {},
    warn: (message: string) => void warnings.add(message),
    flags: unstoredFlags((problem) => void warnings.add(problem)),
    stalled: () => {},
    checkPath: () => {},
  };
  const result =
    connector.kind === "source"
      ? await trySource(connector.definition, common, given)
      : await trySink(connector.definition, common, given);
  return { ...result, warnings: [...warnings] };
}

async function trySource(
  definition: Source["definition"],
  common: CommonContext,
  { offset, partition, max = Number.POSITIVE_INFINITY }: TryOutOptions,
): Promise<Omit<TryOutResult, "warnings">> {
  const { options } = common;
  const stopping = new AbortController();
  const { signal } = stopping;
  const records: SourceRecord[] = [];
  let last: SourceOffset | null = offset ?? null;
  const first = partition ?? (await definition.partitions?.({ options, signal } as never))?.[0] ?? {};
  const start = copyOffset(offset ?? definition.start ?? {});
  const context = {
    ...common,
    offset: start,
    partition: first,
    signal,
    onStored: () => {},
    reject: common.warn,
  };
  try {
    for await (const item of definition.read(context as never)) {
      for (const record of (Array.isArray(item) ? item : [item]) as SourceRecord[]) {
        if (records.length >= max) break;
        if (record.offset !== undefined) last = record.offset;
        if (record.key !== undefined || record.value !== undefined) records.push(record);
      }
      if (records.length >= max) break;
    }
  } finally {
    stopping.abort();
  }
  return { records, offset: copyOffset(last), rejected: [] };
}

async function trySink(
  definition: Sink["definition"],
  common: CommonContext,
  { records = [] }: TryOutOptions,
): Promise<Omit<TryOutResult, "warnings">> {
  const stopping = new AbortController();
  const rejected: { record: SinkRecord; reason: string }[] = [];
  const notes = new Map<string, string>();
  const context = {
    ...common,
    signal: stopping.signal,
    connector: "tried-out",
    task: 0,
    noteOf: (topic: string, partition: number) => notes.get(`${topic}-${partition}`) ?? "",
    commit: async () => {
      for (const { origin } of records.map(withDefaults)) {
        notes.set(`${origin.topic}-${origin.partition}`, writer.note?.(origin.topic, origin.partition) ?? "");
      }
    },
    feeds: async () => [],
    caughtUp: async () => ({ ageMs: 0, pausedTopics: [] }),
    originalValue: ({ value }: SinkRecord) => value,
    reject: async (record: SinkRecord, reason: string) => void rejected.push({ record, reason }),
    skipsBadRecords: true,
  } as never;
  const writer: SinkWriter = (await definition.open?.(context)) ?? {
    write: (all) => definition.write!(all, context),
  };
  try {
    const given = records.map(withDefaults);
    const starts = new Map<string, number>();
    for (const { origin } of given) {
      const place = `${origin.topic}-${origin.partition}`;
      if (starts.has(place)) continue;
      starts.set(place, (await writer.startOf?.(origin.topic, origin.partition)) ?? 0);
    }
    // A destination that stores its own offsets receives no duplicates.
    const isNew = ({ origin }: SinkRecord): boolean =>
      origin.offset >= starts.get(`${origin.topic}-${origin.partition}`)!;
    await writer.write(given.filter(isNew));
    await writer.tick?.();
  } finally {
    stopping.abort();
    await writer[Symbol.asyncDispose]?.();
  }
  return { records: [], offset: null, rejected };
}
