// shell: copies the progress and settings of share groups. Between Ottla clusters, the progress lists the
// unfinished records with their attempts and delays. With Apache Kafka or release 0.5 it is only the start
// offset, so finished records after that run again. When in doubt, it repeats rather than skips.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { messageOf } from "../../../base/message-of.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { describeFeatures } from "../../../client/admin/cluster-calls.ts";
import { alterConfigs, describeConfigs, listConfigResources } from "../../../client/admin/config-calls.ts";
import { type GroupListing, listGroups } from "../../../client/admin/group-calls.ts";
import { topicsOf } from "../../../client/admin/lag-rows.ts";
import {
  alterShareOffsets,
  listShareOffsets,
  listShareProgress,
  type NewShareGroupOffset,
  type ShareProgress,
} from "../../../client/admin/share-offsets.ts";
import { asError, hasBrokerCode, hasClientCode, isRetriable } from "../../../client/errors.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { surveyGroups } from "../survey/survey.ts";
import { clusterTopics, type MirrorEnds, offsetsOf, partitionsOf, someOf } from "./ends.ts";
import type { GroupSyncOptions, GroupSyncResult } from "./group-sync-types.ts";
import { matcher } from "./selection.ts";

/** Where a share group is in one partition. */
export interface SharePlace extends NewShareGroupOffset {
  readonly progress?: ShareProgress | undefined;
}

interface Start extends SharePlace {
  /** The source has no start offset, so this is the start of the log. */
  readonly isAssumed: boolean;
  readonly lag: number | null;
}

/** By group. */
export type ShareStarts = ReadonlyMap<string, readonly Start[] | Error>;

const groupsAtOnce = 8;
const progressLevel = 8;
/** The coordinator writes a request as one batch. */
const rangesPerRequestMax = 50_000;

/** Covers every partition of the groups' topics: in a missing one, the target would skip to `latest`. */
export async function shareStarts(
  source: AdminCalls,
  listed: readonly GroupListing[],
  isWanted: (partition: TopicPartition) => boolean,
): Promise<ShareStarts> {
  const ids = listed.filter(({ type }) => type === "share").map(({ groupId }) => groupId);
  const found = new Map<string, Start[] | Error>();
  if (ids.length === 0) return found;
  const { topics } = await clusterTopics(source);
  await forEachAtOnce(await surveyGroups(source, ids), groupsAtOnce, async (group) => {
    try {
      for (const part of [group.description, group.offsets]) if (part instanceof Error) throw part;
      const rows = new Map(group.shared?.map((row) => [topicPartitionKey(row), row]));
      const wanted = partitionsOf(topicsOf(group).flatMap((name) => topics.get(name) ?? [])).filter(isWanted);
      const known = wanted.length === 0 ? undefined : await listShareProgress(source, group.groupId);
      const starts = wanted.map((one) => {
        const { offset = -1, lag = null, problem } = rows.get(topicPartitionKey(one)) ?? {};
        if (offset === null) throw new Error(`${one.topic}-${one.partition}: ${problem}`);
        return { ...one, offset, lag, isAssumed: offset < 0, progress: known?.get(topicPartitionKey(one)) };
      });
      // Apache Kafka stores no start offset before the first acknowledgement, even if jobs are running.
      const assumed = starts.filter(({ isAssumed }) => isAssumed);
      for (const [at, offset] of (await offsetsOf(source, assumed, "start")).entries())
        assumed[at]!.offset = offset;
      if (starts.length > 0) found.set(group.groupId, starts);
    } catch (error) {
      if (!hasBrokerCode(error, "GROUP_ID_NOT_FOUND")) found.set(group.groupId, asError(error));
    }
  });
  return found;
}

/** What would run again if the groups moved now. The counts are exact once nobody writes. */
export async function repeatsOf(
  { source, target }: Pick<MirrorEnds, "source" | "target">,
  groups: ShareStarts,
): Promise<string[]> {
  const texts: string[] = [];
  const isExact = groups.size > 0 && (await takesProgress(target));
  for (const [id, starts] of groups) {
    if (starts instanceof Error) {
      texts.push(failureText(id, starts));
      continue;
    }
    const stored = starts.filter(({ isAssumed, progress }) => !isAssumed && !(isExact && progress));
    const firsts = await offsetsOf(source, stored, "start");
    const ends = await offsetsOf(source, stored, "end");
    const finished = stored.reduce(
      (sum, { offset, lag }, at) => sum + Math.max(0, ends[at]! - Math.max(offset, firsts[at]!) - (lag ?? 0)),
      0,
    );
    if (finished > 0)
      texts.push(`share group ${id} repeats finished records after an unfinished one: up to ${finished}`);
    texts.push(...assumedTexts(id, starts));
  }
  return texts.sort();
}

/** From this level on, every broker of the target accepts a partition's progress, and keeps its delays. */
export async function takesProgress(target: AdminCalls): Promise<boolean> {
  const features = await describeFeatures(target);
  return features.some(
    ({ name, finalized }) => name === "metadata.version" && (finalized ?? 0) >= progressLevel,
  );
}

function assumedTexts(id: string, starts: readonly Start[]): string[] {
  const names = starts
    .filter(({ isAssumed }) => isAssumed)
    .map(({ topic, partition }) => `${topic}-${partition}`);
  if (names.length === 0) return [];
  return [
    `share group ${id} has no start offset in ${someOf(names)} at the source, so here it gets all their ` +
      "records. To skip old ones, run `ottla group reset` at the source",
  ];
}

function failureText(id: string, error: unknown): string {
  const isOld = hasBrokerCode(error, "UNSUPPORTED_VERSION") || hasClientCode(error, "UNSUPPORTED_BY_BROKER");
  const remedy = isOld ? "Upgrade this cluster to metadata.version 7" : "Fix that";
  return `share group ${id} is not copied: ${messageOf(error)}. ${remedy}, or add it to --exclude-groups`;
}

/** `listed` has the source's selected groups of all types. One group's failure does not affect the others. */
export async function syncShareGroups(
  ends: MirrorEnds,
  listed: readonly GroupListing[],
  groups: ShareStarts,
  options: GroupSyncOptions,
  result: GroupSyncResult,
): Promise<void> {
  // Jobs can be waiting for a group that so far has only its settings. Listing those takes cluster rights.
  const configured =
    options.scope === "changes" ? [] : await listConfigResources(ends.source, ["group"]).catch(() => []);
  const existing = new Set(listed.map(({ groupId }) => groupId));
  const future = configured.flatMap((one) =>
    one.type === "group" && options.isSelected(one.name) && !existing.has(one.name) ? [one.name] : [],
  );
  if (groups.size + future.length === 0) return;
  const local = new Map((await listGroups(ends.target, {})).map((one) => [one.groupId, one]));
  for (const id of future) if (!local.has(id)) result.notes.push(...(await copySettings(ends, id, options)));
  const isExact = await takesProgress(ends.target);
  const repeating: string[] = [];
  await forEachAtOnce([...groups], groupsAtOnce, async ([id, starts]) => {
    try {
      if (starts instanceof Error) throw starts;
      const { type = "share", state = "Empty" } = local.get(id) ?? {};
      if (type !== "share") throw new Error("a group of another type has its id here");
      if (await copyStarts(ends.target, id, starts, options)) result.changed.push(id);
      if (state === "Empty") result.notes.push(...(await copySettings(ends, id, options)));
      result.groups.push(id);
      if (starts.some(({ progress }) => !(isExact && progress))) repeating.push(id);
      if (options.scope !== "final") result.notes.push(...assumedTexts(id, starts));
    } catch (error) {
      if (hasBrokerCode(error, "NON_EMPTY_GROUP"))
        result.problems.push(
          `the start offsets of share group ${id} are not copied while it has members here. Stop its ` +
            "workers until its topics are promoted; it keeps its place in the other topics",
        );
      else result.problems.push(failureText(id, error));
    }
  });
  const ids = someOf(repeating.sort());
  if (options.scope === "final") result.notes.push(...(await repeatsOf(ends, groups)));
  else if (ids)
    result.notes.push(
      `after a move, share groups repeat everything from their oldest unfinished record on: ${ids}`,
    );
}

/** Returns whether any differed. */
export async function copyStarts(
  target: AdminCalls,
  id: string,
  starts: readonly SharePlace[],
  { limitOf, topicIdOf }: Pick<GroupSyncOptions, "limitOf" | "topicIdOf">,
): Promise<boolean> {
  const here = new Map(
    (await listShareOffsets(target, id)).map((one) => [topicPartitionKey(one), one.offset]),
  );
  const known = await listShareProgress(target, id);
  // After a failover, the offsets beyond the copy go to new records, which the group must not skip.
  const changed = starts
    .filter((one) => topicIdOf(one.topic) !== undefined && limitOf(one) !== undefined)
    .map((one) => limited(one, limitOf(one)!))
    .filter((one) => {
      const key = topicPartitionKey(one);
      if (one.progress && known.has(key))
        return JSON.stringify(one.progress) !== JSON.stringify(known.get(key));
      return one.offset >= 0 && one.offset !== here.get(key);
    });
  const progress = new Map(changed.map((one) => [topicPartitionKey(one), one.progress]));
  for (const left = [...changed]; left.length > 0; ) {
    let count = 0;
    const end = left.findIndex((one) => (count += one.progress?.ranges.length ?? 0) > rangesPerRequestMax);
    const some = left.splice(0, end < 0 ? left.length : Math.max(1, end));
    await alterShareOffsets(target, id, some, topicIdOf, (one) => progress.get(topicPartitionKey(one)));
  }
  return changed.length > 0;
}

/** All unfinished records become available: locks do not move, and the source writes its own dead letters. */
export function limited<Place extends SharePlace>(start: Place, limit: number): Place {
  if (start.progress === undefined) return { ...start, offset: Math.min(start.offset, limit) };
  const end = Math.min(start.progress.end, limit);
  const ranges = start.progress.ranges
    .filter(({ first }) => first < end)
    .map((one) => ({ ...one, last: Math.min(one.last, end - 1), state: 0, isHeld: false }));
  return { ...start, offset: ranges[0]?.first ?? end, progress: { end, ranges } };
}

/** Those that are set on the group itself. */
export async function shareSettings(calls: AdminCalls, name: string): Promise<Record<string, string>> {
  const [found] = await describeConfigs(calls, [{ type: "group", name }], {});
  const own = found!.configs.filter((one) => one.source === "group" && /^(share|errors)\./.test(one.name));
  return Object.fromEntries(own.flatMap((one) => (one.value === null ? [] : [[one.name, one.value]])));
}

/** Returns notes about those that were refused. */
async function copySettings(
  { source, target }: MirrorEnds,
  name: string,
  { excludeSettings }: GroupSyncOptions,
): Promise<string[]> {
  const subject = { type: "group", name } as const;
  const isExcluded = matcher(excludeSettings);
  const notes: string[] = [];
  const noteFor =
    (what: string) =>
    (error: unknown): null => {
      if (isRetriable(error)) throw error;
      notes.push(`group ${name}: cannot copy ${what}; use \`ottla config set --group\`: ${messageOf(error)}`);
      return null;
    };
  const settingsAt = async (calls: AdminCalls): Promise<Map<string, string>> =>
    new Map(Object.entries(await shareSettings(calls, name)).filter(([key]) => !isExcluded(key)));
  const both = await Promise.all([settingsAt(source), settingsAt(target)]).catch(noteFor("its settings"));
  if (both === null) return notes;
  const [there, here] = both;
  for (const key of new Set([...there.keys(), ...here.keys()])) {
    const value = there.get(key) ?? null;
    if (value === here.get(key)) continue;
    const change = value === null ? { delete: [key] } : { set: { [key]: value } };
    await alterConfigs(target, [{ subject, ...change }], {}).catch(noteFor(key));
  }
  return notes;
}
