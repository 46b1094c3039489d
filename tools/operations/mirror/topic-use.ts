// shell: finds out whether topics are in use at the target, before `recover` makes them read-only or empties
// them. The metadata cannot tell: a live cluster whose backup has failed over looks like a former primary.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { listGroups, tryDescribeGroups } from "../../../client/admin/group-calls.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { type ListedTopic, type MirrorEnds, offsetSums, offsetsOf, partitionsOf } from "./ends.ts";
import { LogCursor } from "./log-cursor.ts";
import type { SurveyedTopic } from "./survey.ts";

const quietMs = 2_000;
const partitionsAtOnce = 8;
const markersMax = 100;

/** The groups that have members, by the topics that these subscribe to. */
export async function readersByTopic(calls: AdminCalls): Promise<Map<string, string[]>> {
  const running = (await listGroups(calls, {})).filter(({ state }) => state !== "Empty" && state !== "Dead");
  const readers = new Map<string, string[]>();
  const ids = running.map(({ groupId }) => groupId);
  for (const [id, group] of await tryDescribeGroups(calls, ids)) {
    if (group instanceof Error) continue;
    const topics = group.members.flatMap(({ subscribedTopics, assignment }) => [
      ...subscribedTopics,
      ...(assignment ?? []).map(({ topic }) => topic),
    ]);
    for (const topic of new Set(topics)) readers.set(topic, [...(readers.get(topic) ?? []), id]);
  }
  return readers;
}

/** Watches the topics for a moment, and returns the names of those that grow. */
export async function topicsBeingWritten(
  { env, target }: MirrorEnds,
  topics: readonly ListedTopic[],
): Promise<string[]> {
  if (topics.length === 0) return [];
  const before = await offsetSums(target, topics, "end");
  await sleep(env.clock, quietMs);
  const after = await offsetSums(target, topics, "end");
  return topics.map(({ name }) => name).filter((name) => after.get(name) !== before.get(name));
}

/** True if, of the records that only one end has, the target's are the newest. */
export async function wasWrittenLast(
  { source, target }: MirrorEnds,
  topics: readonly SurveyedTopic[],
): Promise<boolean> {
  const partitions = partitionsOf(
    topics.map((one) => ({ ...one, partitions: Math.min(one.source!.partitions, one.target!.partitions) })),
  );
  const [there, here] = await Promise.all([lastBatches(source, partitions), lastBatches(target, partitions)]);
  const newestOf = (own: readonly LastBatch[], other: readonly LastBatch[]): number =>
    own
      .filter(({ end, timestamp }, at) => end > other[at]!.end || timestamp > other[at]!.timestamp)
      .reduce((newest, { timestamp }) => Math.max(newest, timestamp), -1);
  return newestOf(here, there) > newestOf(there, here);
}

interface LastBatch {
  readonly end: number;
  readonly timestamp: number;
}

/** Markers do not count, because a failover and a transaction's timeout write them too. */
async function lastBatches(calls: AdminCalls, partitions: readonly TopicPartition[]): Promise<LastBatch[]> {
  const starts = await offsetsOf(calls, partitions, "start");
  const ends = await offsetsOf(calls, partitions, "end");
  const found = partitions.map((): LastBatch => ({ end: -1, timestamp: -1 }));
  await forEachAtOnce([...partitions.keys()], partitionsAtOnce, async (at) => {
    const end = ends[at]!;
    for (let offset = end - 1; offset >= Math.max(starts[at]!, end - markersMax); offset--) {
      const one = await new LogCursor(calls, partitions[at]!, offset, end).next();
      if (one === null || batch.isControl(one.bytes, 0)) continue;
      found[at] = { end: one.end, timestamp: batch.maxTimestamp(one.bytes, 0) };
      return;
    }
  });
  return found;
}
