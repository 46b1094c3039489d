// `ottla consume`: prints records of a topic, or those that a consumer group assigns to this member.
// With a group, an offset is committed only after its record was printed or found not to match.

import { type Command, Option } from "commander";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { timeOf } from "../../../base/times.ts";
import { hasClientCode } from "../../../client/errors.ts";
import type { Consumer, ConsumerRecord, From, RangePlace } from "../../../client/index.ts";
import { connectionOf } from "../options/connection.ts";
import {
  type ConnectionFlags,
  reachAdvertised,
  reachCluster,
  wholeNumber,
  withCluster,
  withReader,
  withTopicHelp,
} from "../options/options.ts";
import { withRegistry } from "../options/registry-flags.ts";
import { printed, printNext, progress } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import {
  decodersOf,
  type FilterFlags,
  keyConditions,
  type PartitionChoice,
  type Printer,
  partitionChoice,
  printerOf,
  withFilter,
} from "./consume-filter.ts";
import type { RecordShape } from "./record-output.ts";

interface ConsumeOptions extends GroupConsumeOptions, FilterFlags {
  raw?: boolean;
  recordEnd?: string;
  fromOffset?: number;
  fromTime?: string;
  partition?: PartitionChoice;
  toEnd?: boolean;
  toOffset?: number;
  toTime?: string;
  exact?: boolean;
  inOrder?: boolean;
  stableOnly?: boolean;
}

export function addConsumeCommand(program: Command): void {
  withFilter(withRegistry(withCluster(program.command("consume <topic...>"))))
    .description("print the records of a topic (or several, with --group) as they arrive, until Ctrl-C")
    .option("--group <id>", "join this consumer group: resume from its offsets and commit new ones")
    .addOption(new Option("--protocol <name>", "group protocol (default: auto)").choices(groupProtocols))
    .option(
      "--from-beginning",
      "start at the oldest record (default: only new ones); a committed --group offset takes precedence",
    )
    .option("--from-offset <n>", "start at this offset (with --partition)", wholeNumber(0))
    .option("--from-time <time>", "start with the first record at or after this time (ISO 8601 or Unix ms)")
    .option(
      "--partition <n>",
      "read only these: 3, a list such as 0,2-4, all, or key (where the key of --where hashes to)",
      partitionChoice,
    )
    .option("--max <n>", "stop after printing this many records", wholeNumber(1))
    .option("--to-end", "stop at the current end of the topic")
    .option("--to-offset <n>", "stop before this offset, or at the end (with --partition)", wholeNumber(0))
    .option("--to-time <time>", "stop before this time (UTC unless it has a zone), or at the end")
    .option("--exact", "with --to-time: keep reading to the end, in case earlier timestamps follow")
    .option("--in-order", "merge partitions by timestamp (with --to-end, --to-offset or --to-time)")
    .option("--stable-only", "with read_committed and an end: stop at an open transaction instead of waiting")
    .option("--no-stable-only", "fail instead of warning if that transaction outlasts the wait")
    .option("--raw", "print only the values, byte for byte, each followed by a newline")
    .option(
      "--record-end <text>",
      "with --raw: text to print instead of the newline ('' for none, \\0 for a zero byte)",
    )
    .addOption(
      new Option(
        "--isolation-level <level>",
        "read_committed skips aborted records and stops at the first open transaction",
      )
        .choices(isolationLevels)
        .default("read_uncommitted"),
    )
    .option("--rack <name>", "read from a replica in this rack where the brokers allow it (KIP-392)")
    .action(consume);
}

async function consume(topics: string[], options: ConsumeOptions): Promise<void> {
  checkGroupUse(topics, options);
  const [topic] = topics as [string];
  const bounds = boundsOf(options);
  const stop = new AbortController();
  const { signal } = stop;
  const shape = shapeOf(topics, options);
  const printer = await printerOf(options, { shape, connection: connectionOf(options), signal });
  if (options.partition === "key") keyConditions(options);
  process.once("SIGINT", () => stop.abort());
  process.once("SIGTERM", () => stop.abort());
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // The reader of the output has closed it, as `| head` does.
    if (error.code !== "EPIPE") throw error;
    stop.abort();
  });
  try {
    if (options.group === undefined) await consumeWithoutGroup(topic, options, { bounds, printer, signal });
    else await consumeGroup(topics, options, { printer, signal });
  } catch (error) {
    if (!signal.aborted || (error !== signal.reason && !hasClientCode(error, "CLOSED"))) throw error;
  } finally {
    stop.abort();
  }
}

async function consumeWithoutGroup(
  topic: string,
  options: ConsumeOptions,
  { bounds, printer, signal }: { bounds: Bounds; printer: Printer; signal: AbortSignal },
): Promise<void> {
  const { Consumer } = await import("../../../client/index.ts");
  await reachCluster(options);
  await reachAdvertised(options);
  const consumer = new Consumer(readingOptions(options));
  try {
    const records = await withTopicHelp(options, () => open(consumer, topic, { bounds, options, signal }));
    let seen = 0;
    for await (const record of records) {
      const pending = printer(record);
      const content = pending instanceof Promise ? await pending : pending;
      if (content === null) continue;
      const isBehind = printNext(content);
      if (isBehind !== undefined) await isBehind;
      if (++seen === options.max) break;
    }
  } finally {
    await consumer.close();
  }
}

function shapeOf(topics: readonly string[], { json, raw, recordEnd }: ConsumeOptions): RecordShape {
  if (json && raw) throw new UsageError("--json and --raw cannot be combined");
  if (recordEnd !== undefined && !raw) throw new UsageError("--record-end requires --raw");
  if (json) return { kind: "json" };
  if (raw) return { kind: "raw", end: recordEnd ?? "\n" };
  return { kind: "text", hasTopic: topics.length > 1 };
}

interface Bounds {
  /** Null for new records only. */
  readonly from: "earliest" | { readonly offset: number } | { readonly time: number } | null;
  /** Null to read indefinitely. */
  readonly to: "end" | { readonly offset: number } | { readonly time: number } | null;
}

function boundsOf(options: ConsumeOptions): Bounds {
  const { fromBeginning, fromOffset, fromTime, partition, toEnd, toOffset, toTime } = options;
  const begins = [fromBeginning, fromOffset, fromTime].filter((item) => item !== undefined);
  if (begins.length > 1)
    throw new UsageError("use only one of --from-beginning, --from-offset and --from-time");
  const ends = [toEnd, toOffset, toTime].filter((item) => item !== undefined);
  if (ends.length > 1) throw new UsageError("use only one of --to-end, --to-offset and --to-time");
  for (const [name, offset] of [["--from-offset", fromOffset] as const, ["--to-offset", toOffset] as const]) {
    if (offset !== undefined && partition === undefined)
      throw new UsageError(`${name} needs --partition: each partition has its own offsets`);
  }
  const isRange =
    toOffset !== undefined || (fromOffset !== undefined && (toTime !== undefined || options.inOrder));
  if (isRange && typeof partition !== "number")
    throw new UsageError(
      "--to-offset, and --from-offset with --to-time or --in-order, need a single --partition",
    );
  if (options.exact && toTime === undefined) throw new UsageError("--exact requires --to-time");
  if (options.inOrder && ends.length === 0)
    throw new UsageError("--in-order needs an end: --to-end, --to-offset or --to-time");
  if (options.stableOnly !== undefined && ends.length === 0)
    throw new UsageError("--stable-only needs an end: --to-end, --to-offset or --to-time");
  const hasFrom = begins.length > 0;
  const from = pick("--from-time", fromOffset, fromTime) ?? (fromBeginning ? "earliest" : null);
  const to = pick("--to-time", toOffset, toTime) ?? (toEnd ? "end" : null);
  const isBackward =
    typeof from === "object" &&
    typeof to === "object" &&
    from !== null &&
    to !== null &&
    (("offset" in from && "offset" in to && from.offset > to.offset) ||
      ("time" in from && "time" in to && from.time > to.time));
  if (isBackward) throw new UsageError("the range ends before it begins: --from-... is after --to-...");
  // A range with an end also needs a start.
  const isPiece = to !== null && (to !== "end" || options.inOrder === true);
  return { from: !hasFrom && isPiece ? "earliest" : from, to };
}

function pick(
  name: string,
  offset: number | undefined,
  time: string | undefined,
): { readonly offset: number } | { readonly time: number } | null {
  if (offset !== undefined) return { offset };
  if (time === undefined) return null;
  const ms = timeOf(time);
  if (ms !== null) return { time: ms };
  throw new UsageError(`${name} ${time} is neither Unix milliseconds nor an ISO 8601 time`);
}

async function open(
  consumer: Consumer,
  topic: string,
  what: { bounds: Bounds; options: ConsumeOptions; signal: AbortSignal },
): Promise<AsyncIterable<ConsumerRecord>> {
  const { bounds, options, signal } = what;
  const { exact = false, inOrder = false, stableOnly } = options;
  const { from, to } = bounds;
  const starts = await startsOf(topic, options, from);
  if (to === null || (to === "end" && !inOrder)) {
    await consumer.assign(starts?.map((start) => ({ topic, ...start })) ?? [{ topic, from: startOf(from) }]);
    return to === null ? consumer.records({ signal }) : consumer.readToEnd({ signal, stableOnly });
  }
  const range = consumer.range({
    topic,
    ...(from === null || from === "earliest" ? {} : { from: rangePlace(from) }),
    ...(to === "end" ? {} : { to: rangePlace(to) }),
    ...(starts === null ? {} : { partitions: starts.map(({ partition }) => partition) }),
    order: inOrder ? "time" : "arrival",
    exact,
    stableOnly,
  });
  return range.records({ signal });
}

/** The chosen partitions. Null for all, including those that are added later. */
async function startsOf(
  topic: string,
  options: ConsumeOptions,
  from: Bounds["from"],
): Promise<{ partition: number; from: From }[] | null> {
  const { partition: choice, fromOffset, toEnd } = options;
  if (choice === undefined) return null;
  const startingAt = (partitions: number[]) =>
    partitions.map((partition) => ({ partition, from: startOf(from) }));
  const clamps = fromOffset !== undefined && (toEnd || typeof choice !== "number");
  if (!clamps && choice !== "key") return choice === "all" ? null : startingAt([choice].flat());
  const { readConsumerOptions } = await import("../../../client/core.ts");
  const { TopicLog } = await import("../../operations/records/topic-log.ts");
  const { keyPartitions } = await import("../../../registry/tools/key-partitions.ts");
  const settings = readConsumerOptions(readingOptions(options));
  const log = new TopicLog(realClientEnv(), settings, topic);
  try {
    await log.open();
    let chosen = typeof choice === "string" ? null : [choice].flat();
    if (choice === "key") {
      chosen = await keyPartitions(log, keyConditions(options), decodersOf(options).keyDecoder);
      if (chosen === null) progress("reading all partitions, because the keys may have a registered schema");
    }
    const partitions = chosen ?? Array.from({ length: log.partitionCount }, (_, at) => at);
    // The consumer reports a partition that does not exist.
    if (!clamps || partitions.some((one) => one >= log.partitionCount)) return startingAt(partitions);
    const lows = await log.offsets(partitions, "start", settings.apiTimeoutMs);
    const highs = await log.offsets(partitions, "end", settings.apiTimeoutMs);
    return partitions.map((partition) => {
      const low = lows.get(partition)!;
      const high = highs.get(partition)!;
      if (typeof low !== "number") throw low;
      if (typeof high !== "number") throw high;
      if (fromOffset < low) progress(`partition ${partition} begins at offset ${low}`);
      if (fromOffset > high) progress(`partition ${partition} ends at offset ${high}`);
      return { partition, from: { offset: Math.min(high, Math.max(low, fromOffset)) } };
    });
  } finally {
    log.close();
  }
}

function startOf(from: Bounds["from"]): From {
  if (from === null) return "latest";
  if (from === "earliest" || "offset" in from) return from;
  return { timestamp: from.time };
}

function rangePlace(bound: { readonly offset: number } | { readonly time: number }): RangePlace {
  return "offset" in bound ? bound : bound.time;
}

export const groupProtocols = ["auto", "classic", "consumer"] as const;

/** As kafka-console-consumer.sh calls them. */
const isolationLevels = ["read_uncommitted", "read_committed"] as const;

interface GroupConsumeOptions extends ConnectionFlags {
  isolationLevel: (typeof isolationLevels)[number];
  group?: string;
  protocol?: (typeof groupProtocols)[number];
  fromBeginning?: boolean;
  max?: number;
  rack?: string;
}

function readingOptions(options: GroupConsumeOptions) {
  const { rack = "", isolationLevel } = options;
  const isolation = isolationLevel === "read_committed" ? "readCommitted" : "readUncommitted";
  return { ...connectionOf(options), rack, isolation } as const;
}

/** Options that choose offsets. A group continues at its committed offsets. */
const offsetOptions = {
  fromOffset: "--from-offset",
  fromTime: "--from-time",
  partition: "--partition",
  toEnd: "--to-end",
  toOffset: "--to-offset",
  toTime: "--to-time",
  exact: "--exact",
  inOrder: "--in-order",
  stableOnly: "--stable-only",
} as const;

/** Throws UsageError for options that do not fit with or without a group. */
function checkGroupUse(
  topics: readonly string[],
  options: GroupConsumeOptions & { readonly [K in keyof typeof offsetOptions]?: unknown },
): void {
  if (options.group === undefined) {
    if (options.protocol !== undefined) throw new UsageError("--protocol requires --group");
    if (topics.length > 1) throw new UsageError("reading several topics requires --group");
    return;
  }
  if (options.group === "") throw new UsageError("--group: the group id is empty");
  for (const [name, flag] of Object.entries(offsetOptions)) {
    if (options[name as keyof typeof offsetOptions] === undefined) continue;
    const text = "a group resumes from its committed offsets (change them with ottla group reset)";
    throw new UsageError(`${flag} cannot be combined with --group: ${text}`);
  }
}

/** Prints records until `max` is reached or the signal is aborted, then commits and leaves the group. */
async function consumeGroup(
  topics: readonly string[],
  options: GroupConsumeOptions,
  to: { readonly printer: Printer; readonly signal: AbortSignal },
): Promise<void> {
  const { Consumer } = await import("../../../client/index.ts");
  // A consumer would wait for a topic that does not exist. Here a mistyped name is an error.
  await withReader(options, (admin) => admin.describeTopics(topics));
  await reachAdvertised(options);
  const consumer = new Consumer({
    ...readingOptions(options),
    groupId: options.group!,
    groupProtocol: options.protocol ?? "auto",
    offsetReset: options.fromBeginning ? "earliest" : "latest",
    autoCommitIntervalMs: 1_000,
  });
  try {
    await consumer.subscribe([...topics]);
    let seen = 0;
    for await (const record of consumer.records({ signal: to.signal })) {
      const content = await to.printer(record);
      if (content === null) continue;
      // The record was not printed, so its offset is not committed.
      if (!(await printed(content))) break;
      if (++seen !== options.max) continue;
      // The consumer commits a record when the next one is requested, so the last one needs a commit here.
      await consumer.commit();
      break;
    }
  } finally {
    await consumer.close();
  }
}
