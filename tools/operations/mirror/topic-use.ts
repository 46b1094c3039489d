// shell: finds out whether topics are in use at the target, before they are restored, made read-only or
// emptied. The metadata cannot tell: a live cluster whose backup has failed over looks like a former primary.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { type GroupListing, listGroups, tryDescribeGroups } from "../../../client/admin/group-calls.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { fingerprintOf, maybeSameBatch } from "../../../proto/batch/fingerprint.ts";
import { batch } from "../../../proto/batch/header.ts";
import { topicsOfGroups } from "../survey/group-topics.ts";
import { type ListedTopic, type MirrorEnds, offsetsOf, onlineTopics, partitionsOf, someOf } from "./ends.ts";
import { groupsOfTopics } from "./group-sync.ts";
import { type CursorBatch, LogCursor } from "./log-cursor.ts";
import { groupFilter, type Selection } from "./selection.ts";
import type { Survey, SurveyedTopic } from "./survey.ts";
import { failoverEndsIn, originsIn } from "./topic-settings.ts";

const quietMs = 2_000;
const partitionsAtOnce = 8;
const markersMax = 100;

async function runningGroups(calls: AdminCalls): Promise<GroupListing[]> {
  return (await listGroups(calls, {})).filter(({ state }) => state !== "Empty" && state !== "Dead");
}

/** By topic: the groups whose members subscribe to it, or may. Topics without any are left out. */
export async function readersByTopic(
  calls: AdminCalls,
  names: readonly string[],
): Promise<Map<string, string[]>> {
  const readers = new Map<string, string[]>();
  const add = (reader: string, isRead: (name: string) => boolean): void => {
    for (const name of names.filter(isRead)) readers.set(name, [...(readers.get(name) ?? []), reader]);
  };
  // ALTER on the cluster, which a mirror needs, lists even the groups that the login may not describe.
  const running = await runningGroups(calls);
  const described = await tryDescribeGroups(
    calls,
    running.map(({ groupId }) => groupId),
  );
  const undescribed = running.filter(({ groupId }) => described.get(groupId) instanceof Error);
  for (const { groupId, isDenied, topics } of await topicsOfGroups(calls, undescribed))
    add(
      isDenied ? `perhaps ${groupId}: allow this login describe on group:${groupId} to check` : groupId,
      (name) => isDenied || topics.includes(name),
    );
  for (const [id, group] of described) {
    if (group instanceof Error) continue;
    const topics = new Set(
      group.members.flatMap(({ subscribedTopics, assignment }) => [
        ...subscribedTopics,
        ...(assignment ?? []).map(({ topic }) => topic),
      ]),
    );
    // A classic group does not reveal its topics during a rebalance.
    const isUnknown = group.protocolType === "consumer" && group.state.endsWith("Rebalance");
    add(id, (name) => isUnknown || topics.has(name));
  }
  return readers;
}

/**
 * By topic: why it cannot be restored yet. The consumers of a deleted topic would read it from the beginning
 * as soon as it exists again, long before their offsets arrive. Any member may be one, because a pattern
 * does not show in its subscription.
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
  if (names.length === 0) return texts;
  const running = (await runningGroups(ends.target))
    .map(({ groupId }) => groupId)
    .filter(groupFilter(selection));
  const groups = await groupsOfTopics(ends.source, new Set(names), (id) => running.includes(id));
  const topicsOf = await groups.topicsOf();
  for (const name of names) {
    const ids = someOf(
      groups.all.filter((id) => topicsOf.get(id)!.includes(name)),
      20,
    );
    if (ids)
      texts.set(
        name,
        `topic ${name} is not restored while these groups run here: ${ids}. Stop them, or they may read ` +
          "it from the beginning. Their consumers of other topics can return once the copy has begun",
      );
  }
  return texts;
}

/** Watches the topics for a moment, and returns the names of those that get records. */
export async function topicsBeingWritten(
  { env, target }: MirrorEnds,
  topics: readonly ListedTopic[],
): Promise<string[]> {
  if (topics.length === 0) return [];
  const partitions = partitionsOf(topics);
  const before = await offsetsOf(target, partitions, "end");
  await sleep(env.clock, quietMs);
  const after = await offsetsOf(target, partitions, "end");
  const written = new Set<string>();
  for (const [at, one] of partitions.entries()) {
    if (after[at] === before[at] || written.has(one.topic)) continue;
    // A marker is no sign of a producer: the transactions from before an outage time out.
    if (((await lastBatch(target, one, after[at]!))?.end ?? 0) > before[at]!) written.add(one.topic);
  }
  return [...written];
}

/**
 * True if, at this end, the last record of some partition is not at the other end. Markers do not count,
 * because a failover and a transaction's timeout write them too. Nor do topics with an offline partition.
 */
export async function hasOwnRecords(
  ends: MirrorEnds,
  end: "source" | "target",
  topics: readonly SurveyedTopic[],
): Promise<boolean> {
  const own = ends[end];
  const other = end === "source" ? ends.target : ends.source;
  const shared = topics.map(({ source, target }) => ({
    ...source!,
    partitions: Math.min(source!.partitions, target!.partitions),
  }));
  const partitions = partitionsOf(await onlineTopics(other, await onlineTopics(own, shared)));
  const ownEnds = await offsetsOf(own, partitions, "end");
  const otherEnds = await offsetsOf(other, partitions, "end");
  const copiedEnds = new Map(
    topics.filter(({ action }) => action === "copy").map((one) => [one.name, failoverEndsIn(one.settings)]),
  );
  const isOwn = async (at: number): Promise<boolean> => {
    const { topic, partition } = partitions[at]!;
    const last = await lastBatch(own, { topic, partition }, ownEnds[at]!);
    // A copy lacks records until it has caught up, so only those since the source's failover count.
    if (copiedEnds.has(topic)) return (last?.end ?? 0) > (copiedEnds.get(topic)![partition] ?? Infinity);
    if (last === null || last.end > otherEnds[at]!) return last !== null;
    const twin = await new LogCursor(other, partitions[at]!, last.end - 1, otherEnds[at]!).next();
    // Retention or compaction may have removed it there.
    if (twin === null || twin.base >= last.end || batch.recordCount(twin.bytes, 0) === 0) return false;
    const { codecs } = ends.env;
    return !maybeSameBatch(fingerprintOf(last.bytes, 0, codecs), fingerprintOf(twin.bytes, 0, codecs));
  };
  let isFound = false;
  await forEachAtOnce([...partitions.keys()], partitionsAtOnce, async (at) => {
    if (!isFound && (await isOwn(at))) isFound = true;
  });
  return isFound;
}

async function lastBatch(calls: AdminCalls, at: TopicPartition, end: number): Promise<CursorBatch | null> {
  for (let offset = end - 1; offset >= Math.max(0, end - markersMax); offset--) {
    const cursor = new LogCursor(calls, at, offset, end);
    const one = await cursor.next();
    if (one === null || offset < cursor.start) break;
    if (!batch.isControl(one.bytes, 0) && batch.recordCount(one.bytes, 0) > 0) return one;
  }
  return null;
}
