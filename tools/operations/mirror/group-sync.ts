// shell: copies the committed offsets of groups. It compares both clusters each time and remembers nothing;
// the target's coordinators protect the offsets of groups that have moved (copied-offsets.ts).
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { messageOf } from "../../../base/message-of.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { type GroupListing, listGroups, tryDescribeGroups } from "../../../client/admin/group-calls.ts";
import { alterGroupOffsets, type GroupOffset, tryListOffsets } from "../../../client/admin/group-offsets.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { metadataForCopy } from "../../../client/group/start-mark.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { copiedOffsetEpoch } from "../../../proto/mirror.ts";
import type { MirrorEnds } from "./ends.ts";
import type { GroupSyncOptions, GroupSyncResult } from "./group-sync-types.ts";
import { repeatsOf, shareStarts, syncShareGroups } from "./share-sync.ts";

/** What a group has at the target that protects its offsets. */
type Refusal = "members" | "commits";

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
  const result: GroupSyncResult = { groups: [], changed: [], problems: [], notes: [] };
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
  const commit = async (offsets: readonly GroupOffset[]): Promise<Refusal | null> => {
    try {
      await alterGroupOffsets(
        target,
        groupId,
        offsets.map((one) => ({ ...one, leaderEpoch })),
        topicIds,
      );
      return null;
    } catch (error) {
      if (hasBrokerCode(error, "POLICY_VIOLATION")) return "commits";
      if (hasBrokerCode(error, "NON_EMPTY_GROUP")) return "members";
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
  if (changed.length > 0) result.changed.push(groupId);
  // A refusal does not say which topics it is about.
  for (const [topic, offsets] of (await commit(changed)) ? Map.groupBy(changed, (one) => one.topic) : []) {
    const refusal = await commit(offsets);
    if (refusal !== null) result.problems.push(refusalText(groupId, topic, refusal));
  }
  if (scope !== "changes")
    await commit([
      ...(scope === "final" ? same : []),
      ...[...present.values()].map((one) => ({ ...one, offset: -1 })),
    ]);
}

/** No remedy touches the group's offsets in other topics, which may have moved here already. */
function refusalText(groupId: string, topic: string, refusal: Refusal): string {
  const start = `the offsets of group ${groupId} in ${topic} are not copied, because it has ${refusal} here`;
  if (refusal === "members") return `${start}. Stop its consumers here until ${topic} is promoted`;
  const group = typedCommand([groupId]);
  return (
    `${start}. To resume where it is at the source, run \`ottla group delete-offsets ${group} --topic ` +
    `${topic}\`. To resume where it is here, promote ${topic} alone with --exclude-groups ${group}`
  );
}

export interface GroupsOfTopics {
  /** The groups with offsets in these topics. */
  readonly all: string[];
  /** Those that are reading them now. */
  readonly active: string[];
  readonly shared: string[];
  /** Those that use Kafka's `streams` protocol (KIP-1071). */
  readonly streams: string[];
  /** By group: all the topics in which it has offsets. */
  topicsOf(): Promise<Map<string, string[]>>;
  /** What share groups would run again after a move. */
  repeats(target: AdminCalls): Promise<string[]>;
}

export function streamsProtocolTexts(ids: readonly string[]): string[] {
  return ids.map(
    (id) =>
      `group ${id} uses Kafka's streams protocol, which Ottla lacks. Start it here with ` +
      "group.protocol=classic; its offsets are copied",
  );
}

export async function groupsOfTopics(
  calls: AdminCalls,
  topics: ReadonlySet<string>,
  isSelected: (groupId: string) => boolean,
): Promise<GroupsOfTopics> {
  const listed = await selectedGroups(calls, isSelected);
  const offsets = await tryListOffsets(calls, committingIds(listed));
  const concerns = ({ topic }: TopicPartition): boolean => topics.has(topic);
  const all = [...offsets].flatMap(([id, found]) =>
    Array.isArray(found) && found.some(concerns) ? [id] : [],
  );
  const starts = await shareStarts(calls, listed, concerns);
  all.push(...starts.keys());
  const topicsOf = async (): Promise<Map<string, string[]>> => {
    const found = new Map<string, readonly TopicPartition[] | Error>([
      ...offsets,
      ...(await shareStarts(calls, listed, () => true)),
    ]);
    const namesIn = (rows: readonly TopicPartition[] | Error = []): string[] =>
      rows instanceof Error ? [] : [...new Set(rows.map(({ topic }) => topic))];
    return new Map(all.map((id) => [id, namesIn(found.get(id))]));
  };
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
    streams: listed
      .filter(({ type, groupId }) => type === "streams" && all.includes(groupId))
      .map(({ groupId }) => groupId),
    topicsOf,
    repeats: (target) => repeatsOf({ source: calls, target }, starts),
  };
}
