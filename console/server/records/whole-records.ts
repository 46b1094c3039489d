// adapter: reads whole records by partition and offset, and writes single records.
import type { RecordContent } from "../../../base/formats/record-line.ts";
import { pause } from "../../../base/real/pause.ts";
import { hasClientCode } from "../../../client/core.ts";
import { Producer } from "../../../client/index.ts";
import type { TopicLog } from "../../../client/operations/records/topic-log.ts";
import type { ReadRecord } from "../../../proto/batch/read.ts";
import { type ConsoleContext, patience } from "../context.ts";
import { refuse, type Shape, text, whole } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { withoutSecrets } from "./config-records.ts";
import { chosenPartitions } from "./reading.ts";

export const topic: Shape<string> = (value, place) =>
  text(249)(value, place) || refuse(place, "a topic's name");
export const topicId = text(64);
export const partition = whole(0, 2 ** 31 - 1);
export const wholeRecords = "reads and writes of whole records";

const attemptsMax = 8;

/** Yields the records in the order of their offsets. Throws if one of them is not in the log. */
export async function* recordsAt(
  log: TopicLog,
  partition: number,
  offsets: readonly number[],
): AsyncGenerator<ReadRecord> {
  chosenPartitions(log, [partition]);
  const wanted = [...new Set(offsets)].sort((a, b) => b - a);
  const missing = (): Error => {
    const place = `Partition ${partition} has no record at offset ${wanted.at(-1)}.`;
    return new ProblemError("missing", `${place} Retention or compaction may have removed it.`);
  };
  for (let failures = 0, sinceMs = 0; wanted.length > 0; ) {
    if (failures === 0) sinceMs = performance.now();
    const ask = { partition, offset: wanted.at(-1)!, bytes: wanted.length > 1 ? 256 * 1024 : 1 };
    const answer = (await log.fetch([ask])).get(partition)!;
    if (answer.kind === "failed") {
      if (++failures === attemptsMax || performance.now() - sinceMs > patience.apiTimeoutMs)
        throw hasClientCode(answer.error, "LOG_TRUNCATED") ? missing() : answer.error;
      await pause(200);
      await log.refresh();
      continue;
    }
    if (answer.kind !== "batches") throw missing();
    failures = 0;
    while (wanted.length > 0 && answer.batches.bytes > 0) {
      const { records, nextOffset } = answer.batches.take(wanted.at(-1)!, null)!;
      for (const record of records) {
        if (record.offset !== wanted.at(-1)) continue;
        wanted.pop();
        yield withoutSecrets(record);
      }
      if (wanted.length > 0 && wanted.at(-1)! < nextOffset) throw missing();
    }
  }
}

export async function recordAt(log: TopicLog, partition: number, offset: number): Promise<ReadRecord> {
  const [record] = await Array.fromAsync(recordsAt(log, partition, [offset]));
  return record!;
}

/** The topic's `max.message.bytes` decides. */
const recordBytesMax = 100 * 1024 * 1024;

/** A producer never creates a topic. Without a partition, the key's hash chooses one. */
export async function writeRecord(
  { options }: ConsoleContext,
  { topic, partition }: { topic: string; partition?: number | undefined },
  { key, value, headers }: RecordContent,
): Promise<{ topic: string; partition: number; offset: number }> {
  const { apiTimeoutMs, ...timeouts } = patience;
  await using producer = new Producer({
    ...options.connection,
    ...timeouts,
    maxBlockMs: apiTimeoutMs,
    deliveryTimeoutMs: apiTimeoutMs,
    unknownTopicMs: 500,
    maxRequestBytes: recordBytesMax,
    bufferBytes: recordBytesMax,
  });
  const written = await producer.send({ topic, partition, key, value, headers });
  return { topic, partition: written.partition, offset: written.offset };
}
