// shell: gives the target the topics, partitions and settings of the source. Each function returns the
// problems of single topics, so that one topic does not hold up the others.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { messageOf } from "../../../base/message-of.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { alterConfigs } from "../../../client/admin/config-calls.ts";
import { createPartitions } from "../../../client/admin/topic-calls.ts";
import { areDifferentTopics } from "../../../client/cluster/metadata-cache.ts";
import type { TopicMirror } from "../../../proto/mirror.ts";
import { CopyTiering } from "./copy-tiering.ts";
import type { MirrorEnds } from "./ends.ts";
import { alterMirrors, changeOf, logsInState, tryAlterMirrors } from "./mirror-calls.ts";
import type { Selection } from "./selection.ts";
import { newMirror, type Survey, type SurveyedTopic } from "./survey.ts";
import { createCopies } from "./topic-creation.ts";
import { copiedSettings, readSettings, settingChanges } from "./topic-settings.ts";
import { awaitedRestores } from "./topic-use.ts";

const topicsAtOnce = 16;

export function isStarting({ action }: SurveyedTopic): boolean {
  return action === "create" || action === "adopt" || action === "return";
}

export async function startTopics(ends: MirrorEnds, survey: Survey, selection: Selection): Promise<string[]> {
  const awaited = await awaitedRestores(ends, survey, selection);
  const withAction = (action: string) =>
    survey.topics.filter((one) => one.action === action && !awaited.has(one.name));
  const uncreated = await createCopies(ends, withAction("create"), survey, selection);
  const errors = await tryAlterMirrors(
    ends.target,
    withAction("return").map((one) => {
      // The old topic was complete when it moved, and later commits are those of groups that have stayed.
      const { sinceMs } = one.target!.mirror!;
      return changeOf(one.target!, { ...newMirror(one, survey), sinceMs, caughtUpMs: sinceMs });
    }),
  );
  const problems = await forEachTopic(withAction("adopt"), async (one) => {
    await adopt(ends.target, one.target!, newMirror(one, survey));
  });
  return [...[...uncreated.values(), ...errors.values()].map(messageOf), ...problems, ...awaited.values()];
}

/**
 * Makes an empty topic a copy. A producer may write after it was seen empty, so it is made read-only and
 * checked again. Returns whether it was still empty.
 */
export async function adopt(
  target: AdminCalls,
  topic: NonNullable<SurveyedTopic["target"]>,
  mirror: TopicMirror,
): Promise<boolean> {
  const sealed = { ...topic, mirror: { ...mirror, state: "READ_ONLY", origins: [] } as const };
  await alterMirrors(target, [changeOf(topic, sealed.mirror)]);
  const isEmpty = (await logsInState(target, [sealed], "READ_ONLY")).every((log) => log.logEndOffset === 0);
  await alterMirrors(target, [changeOf(sealed, isEmpty ? mirror : { state: "" })]);
  return isEmpty;
}

/** True if the topic is mirrored, and the source still has the topic that it was copied from. */
export function isFollowed({ action, source, target }: SurveyedTopic): boolean {
  return (
    action === "copy" &&
    source !== undefined &&
    !areDifferentTopics(source.topicId, target!.mirror!.sourceTopicId)
  );
}

export function hasGrown(topic: SurveyedTopic): boolean {
  return isFollowed(topic) && topic.source!.partitions > topic.target!.partitions;
}

export function growTopics({ target }: MirrorEnds, topics: readonly SurveyedTopic[]): Promise<string[]> {
  return forEachTopic(topics.filter(hasGrown), ({ name, source }) =>
    createPartitions(target, [{ topic: name, partitions: source!.partitions }], {}),
  );
}

export async function syncSettings(
  ends: MirrorEnds,
  topics: readonly SurveyedTopic[],
  selection: Selection,
): Promise<string[]> {
  const followed = topics.filter(isFollowed);
  const read = await readSettings(
    ends.target,
    followed.map(({ name }) => name),
  );
  const sources = followed.map(({ settings }) => settings);
  const tiering = await CopyTiering.of(ends.target, sources, selection);
  const { clusterId } = ends.target.cluster.cache;
  return await forEachTopic(followed, async ({ name, settings, target }) => {
    const present = read.get(name);
    if (present instanceof Error) throw present;
    if (settings === undefined) throw new Error("reading its settings needs DESCRIBE_CONFIGS at the source");
    const { values, own } = copiedSettings(settings, selection, ends.whyNotSetting);
    // On the way back, the source's own settings include this cluster's defaults, which a mirror has pinned.
    const isBack = target!.mirror!.origins.slice(0, -1).some((one) => one.startsWith(`${clusterId}:`));
    const changes = settingChanges({ values, own: isBack ? new Set() : own }, present);
    changes.push(...tiering.changes(settings, present));
    const set = Object.fromEntries(changes);
    const alter = (all: Record<string, string>): Promise<void> =>
      alterConfigs(ends.target, [{ subject: { type: "topic", name }, set: all }], {});
    if (changes.length === 0) return;
    try {
      await alter(set);
    } catch (error) {
      if (!set["cleanup.policy"] || !messageOf(error).includes("cannot use tiered storage")) throw error;
      // Without a policy, the copy keeps at least what compaction would.
      await alter({ ...set, "cleanup.policy": set["cleanup.policy"].includes("delete") ? "delete" : "" });
      const remedy = "Delete the copy, and the mirror copies it again without tiering";
      throw new Error(`its source is now compacted, which a tiered copy cannot be. ${remedy}`);
    }
  });
}

async function forEachTopic(
  topics: readonly SurveyedTopic[],
  run: (topic: SurveyedTopic) => Promise<void>,
): Promise<string[]> {
  const problems: string[] = [];
  await forEachAtOnce(topics, topicsAtOnce, (topic) =>
    run(topic).catch((error) => void problems.push(`topic ${topic.name}: ${messageOf(error)}`)),
  );
  return problems.sort();
}
