// shell: reads the offsets of groups and the progress of queues, and fits them to a checkpoint's records.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { messageOf } from "../../../base/message-of.ts";
import { compareText } from "../../../base/text.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { listConfigResources } from "../../../client/admin/config-calls.ts";
import { listGroups } from "../../../client/admin/group-calls.ts";
import { tryListOffsets } from "../../../client/admin/group-offsets.ts";
import { asError, hasBrokerCode } from "../../../client/errors.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { someOf } from "../mirror/ends.ts";
import { limited, shareSettings, shareStarts } from "../mirror/share-sync.ts";
import type { StoredGroup, StoredOffset } from "./checkpoint.ts";
import type { CommittedOffset } from "./transaction-cut.ts";

export interface SourceGroups {
  readonly groups: readonly StoredGroup[];
  /** Those that could not be read, by id. */
  readonly errors: ReadonlyMap<string, Error>;
}

const groupsAtOnce = 8;

export async function readGroups(
  calls: AdminCalls,
  isSelected: (id: string) => boolean,
  isWanted: (partition: TopicPartition) => boolean,
): Promise<SourceGroups> {
  const listed = (await listGroups(calls, {})).filter(({ groupId }) => isSelected(groupId));
  const idsOf = (isShare: boolean): string[] =>
    listed.filter(({ type }) => (type === "share") === isShare).map(({ groupId }) => groupId);
  const groups: StoredGroup[] = [];
  const errors = new Map<string, Error>();
  // Jobs can be waiting for a group that so far has only its settings. Listing those takes cluster rights.
  const configured = await listConfigResources(calls, ["group"]).catch(() => []);
  const existing = new Set(listed.map(({ groupId }) => groupId));
  const future = configured.flatMap((one) =>
    one.type === "group" && isSelected(one.name) && !existing.has(one.name) ? [one.name] : [],
  );
  const starts = await shareStarts(calls, listed, isWanted);
  await forEachAtOnce([...idsOf(true), ...future], groupsAtOnce, async (id) => {
    try {
      const found = starts.get(id) ?? [];
      if (found instanceof Error) throw found;
      const offsets = found.map(({ topic, partition, offset, progress }) => ({
        topic,
        partition,
        offset,
        progress,
      }));
      groups.push({ id, isShare: true, offsets, settings: await shareSettings(calls, id) });
    } catch (error) {
      errors.set(id, asError(error));
    }
  });
  for (const [id, found] of await tryListOffsets(calls, idsOf(false), { keepsMarks: true })) {
    if (Array.isArray(found)) {
      const offsets = found.filter(isWanted).map(({ leaderEpoch: _, ...offset }) => offset);
      groups.push({ id, isShare: false, offsets, settings: {} });
    } else if (!hasBrokerCode(found, "GROUP_ID_NOT_FOUND")) errors.set(id, found);
  }
  return { groups, errors };
}

export function groupProblems({ errors }: SourceGroups): string[] {
  const [first] = errors.values();
  if (first === undefined) return [];
  return [
    `these groups are as in the previous checkpoint, or missing: ${someOf([...errors.keys()].sort())} ` +
      `(${messageOf(first)}). Fix that, or add them to --exclude-groups`,
  ];
}

/** The groups after these commits. */
export function withCommits(
  groups: readonly StoredGroup[],
  commits: readonly CommittedOffset[],
): StoredGroup[] {
  const byId = new Map(groups.map((group) => [group.id, group]));
  for (const [id, ofGroup] of Map.groupBy(commits, ({ group }) => group)) {
    const group = byId.get(id) ?? { id, isShare: false, offsets: [], settings: {} };
    const all = [...group.offsets, ...ofGroup.map(({ group: _, ...offset }) => offset)];
    byId.set(id, {
      ...group,
      offsets: [...new Map(all.map((one) => [topicPartitionKey(one), one])).values()],
    });
  }
  return [...byId.values()];
}

/**
 * After a restore, the offsets beyond a partition's end go to new records, which no group must skip. `endOf`
 * returns undefined for a partition that the checkpoint lacks. Groups with the same id are merged.
 */
export function fittedGroups(
  groups: readonly StoredGroup[],
  endOf: (partition: TopicPartition) => number | undefined,
): StoredGroup[] {
  const fitted = (one: StoredOffset): StoredOffset[] => {
    const end = endOf(one);
    return end === undefined || one.offset < 0 ? [] : [limited(one, end)];
  };
  return [...Map.groupBy(groups, ({ id }) => id).values()]
    .map((parts) => ({ ...parts[0]!, offsets: parts.flatMap(({ offsets }) => offsets).flatMap(fitted) }))
    .filter(({ offsets, settings }) => offsets.length + Object.keys(settings).length > 0)
    .sort((one, other) => compareText(one.id, other.id));
}
