// Reads whole records by partition and offset, and writes single records.
import type { RecordContent } from "../../../../base/formats/record-line.ts";
import { pause } from "../../../../base/real/pause.ts";
import { hasBrokerCode, hasClientCode } from "../../../../client/core.ts";
import { BrokerError, Producer } from "../../../../client/index.ts";
import type { LogRecord, TopicLog } from "../../../operations/records/topic-log.ts";
import { adminTimeouts, type ConsoleContext } from "../context.ts";
import { optional, refuse, type Shape, text, whole } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { withoutSecrets } from "./config-records.ts";
import { chosenPartitions } from "./reading.ts";

export const topic: Shape<string> = (value, place) =>
  text(249)(value, place) || refuse(place, "a topic's name");
export const topicId = text(64);
export const partition = whole(0, 2 ** 31 - 1);
export const wholeRecords = "reads and writes of whole records";

const attemptsMax = 8;

export const placeFields = { partition, offset: whole(), leaderEpoch: optional(whole(-1)) };

interface Place {
  readonly offset: number;
  /** Of the record that is meant. */
  readonly leaderEpoch?: number | undefined;
}

/** Yields the records in the order of their offsets. Throws if one of them is not in the log. */
export async function* recordsAt(
  log: TopicLog,
  partition: number,
  places: readonly Place[],
): AsyncGenerator<LogRecord> {
  chosenPartitions(log, [partition]);
  const epochs = new Map(places.map(({ offset, leaderEpoch }) => [offset, leaderEpoch]));
  const wanted = [...epochs.keys()].sort((a, b) => b - a);
  const missing = (): Error => {
    const place = `Partition ${partition} has no record at offset ${wanted.at(-1)}.`;
    return new ProblemError("missing", `${place} Retention or compaction may have removed it.`);
  };
  for (let failures = 0, sinceMs = 0; wanted.length > 0; ) {
    if (failures === 0) sinceMs = performance.now();
    const request = { partition, offset: wanted.at(-1)!, bytes: wanted.length > 1 ? 256 * 1024 : 1 };
    const result = (await log.fetch([request])).get(partition)!;
    if (result.kind === "failed") {
      if (++failures === attemptsMax || performance.now() - sinceMs > adminTimeouts.apiTimeoutMs)
        throw hasClientCode(result.error, "LOG_TRUNCATED") ? missing() : result.error;
      await pause(200);
      await log.refresh();
      continue;
    }
    if (result.kind !== "batches") throw missing();
    failures = 0;
    while (wanted.length > 0 && result.batches.bytes > 0) {
      const { records, nextOffset } = result.batches.take(wanted.at(-1)!, null)!;
      for (const record of records) {
        if (record.offset !== wanted.at(-1)) continue;
        if ((epochs.get(record.offset) ?? record.leaderEpoch) !== record.leaderEpoch) {
          const lost = `Partition ${partition} has lost the record listed at offset ${record.offset}`;
          throw new ProblemError("missing", `${lost}, and another has taken its place. Search again.`);
        }
        wanted.pop();
        yield withoutSecrets(record);
      }
      if (wanted.length > 0 && wanted.at(-1)! < nextOffset) throw missing();
    }
  }
}

export async function recordAt(log: TopicLog, place: Place & { partition: number }): Promise<LogRecord> {
  const [record] = await Array.fromAsync(recordsAt(log, place.partition, [place]));
  return record!;
}

/**
 * A few of the last records of a few partitions, newest first. It leaves out what cannot be read at present,
 * and everything if the login may only write.
 */
export async function latestRecords(log: TopicLog): Promise<LogRecord[]> {
  const all = chosenPartitions(log, undefined);
  const records: LogRecord[] = [];
  try {
    const [starts, ends] = await Promise.all([log.offsets(all, "start", 500), log.offsets(all, "end", 500)]);
    const requests = all.flatMap((partition) => {
      const start = starts.get(partition);
      const end = ends.get(partition);
      if (typeof start !== "number" || typeof end !== "number" || start >= end) return [];
      return { partition, offset: Math.max(start, end - 20), bytes: 256 * 1024 };
    });
    const some = requests.slice(0, 8);
    const results = await log.fetch(some);
    for (const { partition, offset } of some) {
      const result = results.get(partition)!;
      while (result.kind === "batches" && result.batches.bytes > 0)
        records.push(...result.batches.take(offset, offset + 20)!.records);
    }
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
  }
  return records.reverse().sort((a, b) => b.timestamp - a.timestamp);
}

/** The topic's `max.message.bytes` decides. */
const recordBytesMax = 100 * 1024 * 1024;

/** A producer never creates a topic. Without a partition, the key's hash chooses one. */
export async function writeRecord(
  { options }: ConsoleContext,
  { topic, partition }: { topic: string; partition?: number | undefined },
  { key, value, headers }: RecordContent,
): Promise<{ topic: string; partition: number; offset: number }> {
  const { apiTimeoutMs, ...timeouts } = adminTimeouts;
  const send = async (compression: "none" | "gzip") => {
    await using producer = new Producer({
      ...options.connection,
      ...timeouts,
      compression,
      maxBlockMs: apiTimeoutMs,
      deliveryTimeoutMs: apiTimeoutMs,
      unknownTopicMs: 500,
      maxRequestBytes: recordBytesMax,
      bufferBytes: recordBytesMax,
    });
    return await producer.send({ topic, partition, key, value, headers });
  };
  // The topic's limit applies to the compressed size, and every client can read gzip.
  const written = await send("none").catch((error) => {
    if (!hasBrokerCode(error, "MESSAGE_TOO_LARGE")) throw error;
    return send("gzip");
  });
  return { topic, partition: written.partition, offset: written.offset };
}
