// Turns the options of a load into a load, and decides with which flush policy the systems of a
// comparison run. Conflicting options are a usage error.
import type { CompressionName } from "../../../base/ports/codecs.ts";
import { orderEvents } from "../../bench/everyday/jobs.ts";
import { batchBytesOf, recordsInBatch } from "../../bench/load/batches.ts";
import type { LoadShape } from "../../bench/run/run-types.ts";
import type { SystemName } from "../../bench/systems/bench-cluster.ts";
import { UsageError } from "../usage-error.ts";

export interface LoadOptions {
  events?: boolean;
  recordSize: number;
  batchSize: number;
  recordsPerBatch?: number;
  codec: CompressionName;
  content?: string;
  producers: number;
  depth: number;
  rate?: number;
  consumers: number;
  group?: boolean;
  replicas: number;
  acks: "all" | "1" | "0";
}

export const codecNames: readonly CompressionName[] = ["none", "gzip", "snappy", "lz4", "zstd"];

/** The default of socket.request.max.bytes, in Ottla and in Kafka. */
const requestBytesMax = 100 * 2 ** 20;
/** A request also has a header, and the names of its client and topic. */
const batchBytesMax = requestBytesMax - 1_024;
const units: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  kib: 2 ** 10,
  k: 2 ** 10,
  mib: 2 ** 20,
  m: 2 ** 20,
};

/** Parses `1000`, `16KiB` or `1 MiB`; null if the text is no size. */
export function byteSize(text: string): number | null {
  const [, digits, unit] = /^(\d+)\s*([a-z]*)$/i.exec(text.trim()) ?? [];
  const times = unit === undefined ? undefined : units[unit.toLowerCase()];
  if (digits === undefined || times === undefined) return null;
  const bytes = Number(digits) * times;
  return Number.isSafeInteger(bytes) && bytes >= 1 && bytes <= requestBytesMax ? bytes : null;
}

/** The values are cut from `contentFile` unless the options name another file. */
export function loadShapeOf(
  options: LoadOptions,
  times: { warmupMs: number; measureMs: number },
  contentFile: string,
): LoadShape {
  const { recordSize, batchSize, codec, producers, depth, consumers, replicas } = options;
  const { group: isGroup = false, rate = null } = options;
  if (isGroup && consumers === 0) {
    throw new UsageError("--group needs consumers; add --consumers N");
  }
  const recordsPerBatch =
    options.recordsPerBatch ?? recordsInBatch(Math.min(batchSize, batchBytesMax), recordSize);
  const batchBytes = batchBytesOf(recordsPerBatch, recordSize);
  if (batchBytes > batchBytesMax) {
    throw new UsageError(
      `a batch of ${recordsPerBatch} records of ${recordSize} bytes has ${batchBytes} bytes; ` +
        `at most ${batchBytesMax} fit into a request`,
    );
  }
  return {
    recordBytes: recordSize,
    recordsPerBatch,
    codec,
    producers,
    depth,
    consumers,
    isGroup,
    replicas,
    contentFile: options.content ?? contentFile,
    recordsPerSecond: rate,
    acks: options.acks === "all" ? -1 : options.acks === "1" ? 1 : 0,
    ...times,
    ...(options.events && { isEvents: true, recordBytes: meanEventBytes(), producers: 1 }),
  };
}

function meanEventBytes(): number {
  const events = orderEvents();
  return Math.round(events.reduce((sum, event) => sum + event.length, 0) / events.length);
}

/** A cluster that was not started for the measurement. */
export interface RunningSystem {
  system: SystemName;
  bootstrap: string;
  /** Ottla's policy; null if its brokers have different ones. */
  flushPolicy: string | null;
}

const remedy = "start it with --set ottla.flush.policy=...";

/**
 * A running Ottla cluster cannot change its policy, so the other system has to use the same one. Otherwise
 * the comparison would measure durability and not the systems. `requested` is null without --flush, and
 * `preset` then applies if no Ottla cluster is running.
 */
export function flushOfAll(
  running: readonly RunningSystem[],
  requested: readonly string[] | null,
  preset: readonly string[],
): readonly string[] {
  const [first, ...others] = running.filter(({ system }) => system === "ottla");
  if (first === undefined) return requested ?? preset;
  for (const { bootstrap, flushPolicy } of [first, ...others]) {
    if (flushPolicy === null) {
      throw new UsageError(
        `the brokers at ${bootstrap} have different flush policies; for each broker, ${remedy}`,
      );
    }
    if (flushPolicy !== first.flushPolicy) {
      throw new UsageError(
        `the cluster at ${first.bootstrap} flushes ${first.flushPolicy} and the one at ${bootstrap} ` +
          `${flushPolicy}: their figures are not comparable; to change one, ${remedy}`,
      );
    }
  }
  const policy = first.flushPolicy!;
  if (requested !== null && requested.join() !== policy) {
    throw new UsageError(
      `--flush ${requested.join()}: the cluster at ${first.bootstrap} runs with ${policy}; ` +
        `leave the option out, or ${remedy}`,
    );
  }
  return [policy];
}
