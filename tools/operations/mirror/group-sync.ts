// shell: copies the committed offsets of groups. It compares both clusters each time and remembers nothing;
// the target's coordinators protect the offsets of groups that have moved (copied-offsets.ts).
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { messageOf } from "../../../base/message-of.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { type GroupListing, listGroups, tryDescribeGroups } from "../../../client/admin/group-calls.ts";
import { alterGroupOffsets, type GroupOffset, tryListOffsets } from "../../../client/admin/group-offsets.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { metadataForCopy } from "../../../client/group/start-mark.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { copiedOffsetEpoch } from "../../../proto/mirror.ts";
import { type MirrorEnds, someOf } from "./ends.ts";
import type { GroupSyncOptions, GroupSyncResult } from "./group-sync-types.ts";
import { repeatsOf, shareStarts, syncShareGroups } from "./share-sync.ts";

const groupsPerStep = 200;
const commitsAtOnce = 32;

async function selectedGroups(
  calls: AdminCalls,
  isSelected: (id: string) => boolean,
): Promise<GroupListing[]> {
  return (await listGroups(calls, {})).filter(({ groupId }) => isSelected(groupId));
}

/** Share groups have start offsets instead. */
function committingIds(groups: readonly GroupListing[]): string[] {
  return groups.filter(({ type }) => type !== "share").map(({ groupId }) => groupId);
}

export async function syncGroups(ends: MirrorEnds, options: GroupSyncOptions): Promise<GroupSyncResult> {
  const { isSelected, scope } = options;
  const selected = await selectedGroups(ends.source, isSelected);
  const listed = new Set(committingIds(selected));
  const local = scope === "changes" ? [] : await selectedGroups(ends.target, isSelected);
  const ids = [...new Set([...listed, ...committingIds(local)])];
  const result: GroupSyncResult = { groups: [], changed: [], kept: [], problems: [], notes: [] };
  const there = await tryListOffsets(ends.source, ids, {
    keepsMarks: true,
    requireStable: scope === "final",
  });
  const starts = await shareStarts(ends.source, selected, (one) => options.limitOf(one) !== undefined);
  await options.beforeWriting?.();
  while (ids.length > 0) {
    const some = ids.splice(0, groupsPerStep);
    const here = await tryListOffsets(ends.target, some, { keepsMarks: true });
    await forEachAtOnce(some, commitsAtOnce, async (id) => {
      try {
        await syncGroup(
          ends,
          id,
          { there: offsetsIn(there, id), here: offsetsIn(here, id) },
          options,
          result,
        );
      } catch (error) {
        if (hasClientCode(error, "TIMED_OUT", "CLOSED")) throw error;
        if (listed.has(id)) result.problems.push(messageOf(error));
      }
    });
  }
  await syncShareGroups(ends, selected, starts, options, result);
  for (const names of Object.values(result)) names.sort();
  return result;
}

function offsetsIn(results: ReadonlyMap<string, GroupOffset[] | Error>, groupId: string): GroupOffset[] {
  const offsets = results.get(groupId)!;
  if (!(offsets instanceof Error)) return offsets;
  if (hasBrokerCode(offsets, "GROUP_ID_NOT_FOUND")) return [];
  throw offsets;
}

async function syncGroup(
  { target }: MirrorEnds,
  groupId: string,
  { there, here }: Record<"there" | "here", readonly GroupOffset[]>,
  { limitOf, topicIdOf, scope }: GroupSyncOptions,
  result: GroupSyncResult,
): Promise<void> {
  const leaderEpoch = scope === "final" ? copiedOffsetEpoch.final : copiedOffsetEpoch.running;
  const topicIds = new Map([...there, ...here].map(({ topic }) => [topic, topicIdOf(topic)]));
  const commit = async (offsets: readonly GroupOffset[]): Promise<boolean> => {
    try {
      await alterGroupOffsets(
        target,
        groupId,
        offsets.map((one) => ({ ...one, leaderEpoch })),
        topicIds,
      );
      return true;
    } catch (error) {
      if (hasBrokerCode(error, "POLICY_VIOLATION") || hasBrokerCode(error, "NON_EMPTY_GROUP")) return false;
      throw error;
    }
  };
  const isCopied = (one: GroupOffset): boolean => limitOf(one) !== undefined;
  const present = new Map(here.filter(isCopied).map((one) => [topicPartitionKey(one), one]));
  const changed: GroupOffset[] = [];
  const same: GroupOffset[] = [];
  for (const one of there.filter(isCopied)) {
    // After a failover, the offsets beyond the copy go to new records, which the group must not skip.
    const offset = Math.min(one.offset, limitOf(one)!);
    const metadata = metadataForCopy(one.metadata, target.cluster.cache.clusterId ?? "");
    const stored = present.get(topicPartitionKey(one));
    present.delete(topicPartitionKey(one));
    (stored?.offset === offset && stored.metadata === metadata ? same : changed).push({
      ...one,
      offset,
      metadata,
    });
  }
  if (changed.length + same.length > 0) result.groups.push(groupId);
  if (changed.length > 0) ((await commit(changed)) ? result.changed : result.kept).push(groupId);
  if (scope !== "changes")
    await commit([
      ...(scope === "final" ? same : []),
      ...[...present.values()].map((one) => ({ ...one, offset: -1 })),
    ]);
}

export function keptText(kept: readonly string[]): string {
  return (
    `the offsets of ${someOf(kept)} are not copied, because they have members or commits here. If a group ` +
    "is meant to run here, add it to --exclude-groups; otherwise stop and delete it here"
  );
}

/** The groups with offsets in these topics, those that are reading them now, and what a move would repeat. */
export async function groupsOfTopics(
  calls: AdminCalls,
  topics: ReadonlySet<string>,
  isSelected: (groupId: string) => boolean,
): Promise<{ all: string[]; active: string[]; shared: string[]; repeats(): Promise<string[]> }> {
  const listed = await selectedGroups(calls, isSelected);
  const offsets = await tryListOffsets(calls, committingIds(listed));
  const concerns = ({ topic }: TopicPartition): boolean => topics.has(topic);
  const all = [...offsets].flatMap(([id, found]) =>
    Array.isArray(found) && found.some(concerns) ? [id] : [],
  );
  const starts = await shareStarts(calls, listed, concerns);
  all.push(...starts.keys());
  const running = listed.filter(({ state }) => state !== "Empty" && state !== "Dead");
  const described = await tryDescribeGroups(
    calls,
    running.map(({ groupId }) => groupId),
  );
  const active = [...described].filter(([id, group]) => {
    if (group instanceof Error) return all.includes(id);
    // Members have no assignment during a rebalance, and a share group is stable before they have one.
    if ((group.state !== "Stable" || group.type === "share") && group.members.length > 0 && all.includes(id))
      return true;
    return group.members.some(({ assignment }) => assignment?.some(concerns));
  });
  return {
    all: all.sort(),
    active: active.map(([id]) => id).sort(),
    shared: [...starts.keys()].sort(),
    repeats: () => repeatsOf(calls, starts),
  };
}
