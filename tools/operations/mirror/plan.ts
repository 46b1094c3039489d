// shell: what a mirror would copy, what would stay behind, and what conflicts. It changes nothing.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { describeFeatures } from "../../../client/admin/cluster-calls.ts";
import { describeQuotas } from "../../../client/admin/quota-calls.ts";
import { describeLogDirs } from "../../../client/admin/replica-calls.ts";
import { describeUsers } from "../../../client/admin/user-calls.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { wholeBytes } from "../status/tier-totals.ts";
import { tiersOf } from "../status/tiers.ts";
import { planAcls } from "./acl-sync.ts";
import { brokerDifferences } from "./broker-differences.ts";
import { CopyTiering } from "./copy-tiering.ts";
import { type MirrorEnds, offsetSums, partitionsOf, someOf } from "./ends.ts";
import { groupsOfTopics, streamsProtocolTexts } from "./group-sync.ts";
import { LiveRegistry } from "./live-registry.ts";
import { groupFilter, type Selection, topicFilter } from "./selection.ts";
import { surveyTopics, type TopicAction, topicsLeft } from "./survey.ts";
import { copiedSettings } from "./topic-settings.ts";
import { isFollowed, isStarting } from "./topic-sync.ts";
import { awaitedRestores } from "./topic-use.ts";

export interface PlannedTopic {
  readonly name: string;
  readonly action: TopicAction;
  readonly partitions: number;
  /** An upper bound for the records, since markers and compacted records count. */
  readonly offsets: number;
  /** Of one replica, with remote records unless the source is Kafka; null if the source does not say. */
  readonly bytes: number | null;
}

export interface MirrorPlan {
  readonly sourceClusterId: string;
  readonly targetClusterId: string;
  readonly topics: readonly PlannedTopic[];
  /** The new topics that will be tiered here. */
  readonly tiered: readonly string[];
  readonly groups: readonly string[];
  /** What share groups would run again after a move now. */
  readonly repeats: readonly string[];
  /** What else would behave differently here. */
  readonly differences: readonly string[];
  readonly acls: number;
  /** On all the target's disks; null if unknown. */
  readonly freeBytes: number | null;
  readonly leftBehind: readonly string[];
  readonly conflicts: readonly string[];
}

/** For what needs more than read rights, or is missing from hosted services. */
const optional = <T>(request: Promise<T[]>): Promise<T[] | null> => request.catch(() => null);

export async function planMirror(ends: MirrorEnds, selection: Selection): Promise<MirrorPlan> {
  const { source, target } = ends;
  const survey = await new LiveRegistry().spare(
    ends,
    await surveyTopics(ends, topicFilter(selection)),
    selection,
  );
  const copied = survey.topics.filter((one) => isStarting(one) || isFollowed(one));
  const listed = copied.map((one) => one.source!);
  const starts = await offsetSums(source, listed, "start");
  const logEnds = await offsetSums(source, listed, "end");
  const led = partitionsOf(listed).map((one) => ({
    ...one,
    leader: source.cluster.cache.partition(one.topic, one.partition)?.leader ?? -1,
  }));
  const [sourceDirs, tiers, targetDirs, groups, acls, accounts] = await Promise.all([
    optional(describeLogDirs(source, undefined)),
    optional(tiersOf(ends.env, source, led)),
    optional(describeLogDirs(target, undefined)),
    groupsOfTopics(source, new Set(listed.map(({ name }) => name)), groupFilter(selection)),
    planAcls(ends, survey, selection),
    accountsLeft(ends),
  ]);
  const sizes = topicSizes([
    ...(sourceDirs ?? []).flatMap(({ replicas }) => replicas),
    ...(tiers ?? []).map((tier) => ({ ...tier, sizeBytes: wholeBytes(tier) })),
  ]);
  const sources = copied.map(({ settings }) => settings);
  const tiering = await CopyTiering.of(target, sources, selection);
  const settings = copied.flatMap(({ name, settings }) => {
    if (settings === undefined) return [];
    const { left } = copiedSettings(settings, selection, ends.whyNotSetting);
    return [...left, ...tiering.left(settings)].map((text) => ({ name, text }));
  });
  const principals = acls.clusterPrincipals;
  return {
    sourceClusterId: survey.source.clusterId,
    targetClusterId: survey.target.clusterId,
    topics: copied.map(({ name, action, source }) => {
      const offsets = logEnds.get(name)! - starts.get(name)!;
      return { name, action, partitions: source!.partitions, offsets, bytes: sizes.get(name) ?? null };
    }),
    tiered: copied
      .filter(
        ({ action, settings }) => action === "create" && settings && tiering.changes(settings).length > 0,
      )
      .map(({ name }) => name),
    groups: groups.all,
    repeats: await groups.repeats(ends.target),
    differences: [...streamsProtocolTexts(groups.streams), ...(await brokerDifferences(ends))],
    acls: acls.add.length,
    freeBytes: targetDirs?.reduce((sum, { usableBytes }) => sum + Math.max(0, usableBytes), 0) || null,
    leftBehind: [
      ...topicsLeft(survey, selection),
      ...[...Map.groupBy(settings, ({ text }) => text)].map(
        ([text, all]) =>
          `setting ${text} (${someOf(
            all.map(({ name }) => name),
            3,
          )})`,
      ),
      ...(await shareGroupsLeft(target, groups.shared)),
      ...accounts,
      ...acls.notes,
      ...(principals.length > 0
        ? [
            `the rights of ${someOf(principals)} on the cluster itself. Those would reach everything here, ` +
              "so grant only what is needed, with `ottla acl add`",
          ]
        : []),
    ],
    conflicts: survey.topics
      .filter(({ reason }) => reason !== "")
      .map(({ name, reason }) => `topic ${name}: ${reason}`)
      .concat(...(await awaitedRestores(ends, survey, selection)).values()),
  };
}

async function shareGroupsLeft(target: AdminCalls, ids: readonly string[]): Promise<string[]> {
  if (ids.length === 0) return [];
  const features = await describeFeatures(target, undefined);
  if (features.some(({ name, finalized }) => name === "share.version" && finalized)) return [];
  return [
    `share groups ${someOf(ids)}, until this cluster has metadata.version 7: run \`ottla cluster upgrade\``,
  ];
}

/** No API reveals passwords, and quotas depend on the cluster's size. */
async function accountsLeft({ source, target }: MirrorEnds): Promise<string[]> {
  const usersOf = async (calls: AdminCalls) =>
    (await optional(describeUsers(calls, undefined)))?.map(({ name }) => name);
  const [there, here, quotas] = await Promise.all([
    usersOf(source),
    usersOf(target),
    optional(describeQuotas(source, {})),
  ]);
  const missing = there?.filter((name) => !here?.includes(name)) ?? [];
  return [
    ...(there === undefined
      ? ["users: the source does not list them; create them with `ottla user add`"]
      : []),
    ...(missing.length > 0 ? [`users ${missing.join(", ")}: create them with \`ottla user add\``] : []),
    ...(quotas?.length ? [`quotas (${quotas.length}): set them with \`ottla quota set\``] : []),
  ];
}

function topicSizes(reported: readonly (TopicPartition & { sizeBytes: number })[]): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const replicas of Map.groupBy(reported, topicPartitionKey).values()) {
    const { topic } = replicas[0]!;
    sizes.set(topic, (sizes.get(topic) ?? 0) + Math.max(...replicas.map(({ sizeBytes }) => sizeBytes)));
  }
  return sizes;
}
