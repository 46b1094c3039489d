// shell: finds out whether topics are in use at the target, before they are restored, made read-only or
// emptied. The metadata cannot tell: a live cluster whose backup has failed over looks like a former primary.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { listGroups, tryDescribeGroups } from "../../../client/admin/group-calls.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { type ListedTopic, type MirrorEnds, offsetSums, offsetsOf, partitionsOf, someOf } from "./ends.ts";
import { groupsOfTopics } from "./group-sync.ts";
import { LogCursor } from "./log-cursor.ts";
import { groupFilter, type Selection } from "./selection.ts";
import type { Survey, SurveyedTopic } from "./survey.ts";
import { originsIn } from "./topic-settings.ts";

const quietMs = 2_000;
const partitionsAtOnce = 8;
const markersMax = 100;

/** By topic: the groups whose members subscribe to it. Topics without any are left out. */
export async function readersByTopic(
  calls: AdminCalls,
  names: readonly string[],
): Promise<Map<string, string[]>> {
  const running = (await listGroups(calls, {})).filter(({ state }) => state !== "Empty" && state !== "Dead");
  const readers = new Map<string, string[]>();
  const ids = running.map(({ groupId }) => groupId);
  for (const [id, group] of await tryDescribeGroups(calls, ids)) {
    if (group instanceof Error) continue;
    const topics = new Set(
      group.members.flatMap(({ subscribedTopics, assignment }) => [
        ...subscribedTopics,
        ...(assignment ?? []).map(({ topic }) => topic),
      ]),
    );
    // A classic group does not reveal its topics during a rebalance.
    const isUnknown = group.protocolType === "consumer" && group.state.endsWith("Rebalance");
    for (const name of names.filter((one) => isUnknown || topics.has(one)))
      readers.set(name, [...(readers.get(name) ?? []), id]);
  }
  return readers;
}

/**
 * By topic: why it cannot be restored yet. The consumers of a deleted topic would read it from the beginning
 * as soon as it exists again, long before their offsets arrive.
 */
export async function awaitedRestores(
  ends: MirrorEnds,
  survey: Survey,
  selection: Selection,
): Promise<Map<string, string>> {
  const isFromHere = (origin: string): boolean => origin.startsWith(`${survey.target.clusterId}:`);
  const names = survey.topics
    .filter(
      ({ action, settings }) => ["create", "adopt"].includes(action) && originsIn(settings!).some(isFromHere),
    )
    .map(({ name }) => name);
  const texts = new Map<string, string>();
  const isSelected = groupFilter(selection);
  for (const [name, ids] of names.length === 0 ? [] : await readersByTopic(ends.target, names)) {
    const { all } = await groupsOfTopics(
      ends.source,
      new Set([name]),
      (id) => ids.includes(id) && isSelected(id),
    );
    if (all.length > 0)
      texts.set(
        name,
        `topic ${name} is not restored while these groups subscribe to it here: ${someOf(all, 20)}. Stop ` +
          "them until it is promoted. A group in --exclude-groups reads it from the beginning instead",
      );
  }
  return texts;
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
