// shell: compares the topics of both clusters, and decides what a mirror does with each. It changes nothing.
import { compareText } from "../../../base/text.ts";
import {
  deletedNoteKey,
  deletedNotePrefix,
  isCopy,
  mirrorSettings,
  type TopicMirror,
} from "../../../proto/mirror.ts";
import { canaryTopic, redriveTopic } from "../tool-topics.ts";
import {
  type ClusterTopics,
  clusterTopics,
  type ListedTopic,
  type MirrorEnds,
  offsetSums,
  someOf,
} from "./ends.ts";
import { describeMirrors, type Mirrors } from "./mirror-calls.ts";
import { matcher, type Selection, schemasTopic, topicFilter, whyOnlyByName } from "./selection.ts";
import { originsIn, readSettings, type TopicSettings } from "./topic-settings.ts";

/**
 * create: the target lacks it. adopt: the target has an empty topic of that name. return: it has moved from
 * the target to the source, and the old topic becomes the copy. copy: it is being mirrored. moved: it was
 * promoted or failed over. deleted: it has moved, and was then deleted at the target. reverse: the source's
 * topic is a copy of the target's. failed and conflict need an operator.
 */
export type TopicAction =
  | "create"
  | "adopt"
  | "return"
  | "copy"
  | "moved"
  | "deleted"
  | "reverse"
  | "failed"
  | "conflict";

export interface SurveyedTopic {
  readonly name: string;
  readonly action: TopicAction;
  /** For a conflict or failure, with its remedy. */
  readonly reason: string;
  readonly source: ListedTopic | undefined;
  readonly settings: TopicSettings | undefined;
  readonly target: (ListedTopic & { readonly mirror?: TopicMirror | undefined }) | undefined;
}

export interface Survey {
  readonly source: ClusterTopics;
  readonly target: ClusterTopics;
  readonly mirrors: Mirrors;
  /** The schemas come first. */
  readonly topics: readonly SurveyedTopic[];
}

/** Reuses the settings that `earlier` has of mirrored topics, since they are most of the work. */
export async function surveyTopics(
  ends: MirrorEnds,
  isSelected: (name: string) => boolean,
  earlier?: Survey,
): Promise<Survey> {
  const [source, target] = await Promise.all([clusterTopics(ends.source), clusterTopics(ends.target)]);
  if (source.clusterId === target.clusterId)
    throw new Error(
      `both addresses lead to a cluster with the id ${source.clusterId}; a mirror needs two ids`,
    );
  const mirrors = await describeMirrors(ends.target);
  const deleted = (await describeMirrors(ends.target, deletedNotePrefix)).notes;
  const mirrored = new Map(mirrors.topics.map((one) => [one.name, one]));
  const copies = mirrors.topics.filter(
    ({ mirror }) => isCopy(mirror) && mirror.sourceClusterId === source.clusterId,
  );
  const names = [...new Set([...source.topics.keys(), ...copies.map(({ name }) => name)])]
    .filter(isSelected)
    .sort(
      (one, other) =>
        Number(other === schemasTopic) - Number(one === schemasTopic) || compareText(one, other),
    );
  const known = new Map<string, TopicSettings>();
  for (const { name, settings, target } of earlier?.topics ?? [])
    if (settings && target?.mirror && mirrored.get(name)?.mirror.sinceMs === target.mirror.sinceMs)
      known.set(name, settings);
  const read = await readSettings(
    ends.source,
    names.filter((name) => source.topics.has(name) && !known.has(name)),
  );
  const topics = names.map((name): SurveyedTopic => {
    const settings = known.get(name) ?? read.get(name);
    const topic = {
      name,
      source: source.topics.get(name),
      settings: settings instanceof Error ? undefined : settings,
      target: mirrored.get(name) ?? target.topics.get(name),
    };
    if (
      topic.source &&
      !mirrored.has(name) &&
      deleted.has(deletedNoteKey(name, source.clusterId, topic.source.topicId))
    )
      return { ...topic, action: "deleted", reason: "" };
    const unread = settings instanceof Error ? settings.message : "";
    const [action, reason = ""] = decide(topic, { source, target }, unread);
    return { ...topic, action, reason };
  });
  const unrelated = topics.filter(({ action }) => action === "adopt").map(({ target }) => target!);
  const sums = await offsetSums(ends.target, unrelated, "end");
  const checked = (one: SurveyedTopic): SurveyedTopic =>
    sums.get(one.name) ? { ...one, action: "conflict", reason: takenText(one.name) } : one;
  return { source, target, mirrors, topics: topics.map(checked) };
}

type Facts = Omit<SurveyedTopic, "action" | "reason">;
type Clusters = Pick<Survey, "source" | "target">;

function decide(topic: Facts, clusters: Clusters, unread: string): [TopicAction, string?] {
  const { name, source, settings, target } = topic;
  const mirror = target?.mirror;
  const isOfSource = mirror?.sourceClusterId === clusters.source.clusterId;
  if (isOfSource && isCopy(mirror)) return mirror.state === "FAILED" ? ["failed", mirror.problem] : ["copy"];
  if (source === undefined || settings === undefined) return ["conflict", unread];
  const origins = originsIn(settings);
  const state = settings.values.get(mirrorSettings.state) ?? "";
  if (isCopy({ state }) && origins.at(-1)?.startsWith(`${clusters.target.clusterId}:`)) return ["reverse"];
  if (target === undefined) return ["create"];
  const isBehind = hasTakenOver(topic, clusters);
  if (isBehind && mirror?.state === "READ_ONLY") return ["return"];
  if (isOfSource && !isBehind && mirror.state !== "READ_ONLY") return ["moved"];
  if (areRelated(topic, clusters))
    return [
      "conflict",
      `it may have records here that the source lacks. Run \`ottla mirror recover ${name}\``,
    ];
  const isFree = mirror === undefined || isOfSource;
  return isFree && target.partitions <= source.partitions ? ["adopt"] : ["conflict", takenText(name)];
}

/** True if the source's topic is the later one. Each move adds an origin, so it has the longer list. */
export function hasTakenOver(topic: Facts, clusters: Clusters): boolean {
  const { settings, target } = topic;
  return areRelated(topic, clusters) && originsIn(settings!).length > (target!.mirror?.origins.length ?? 0);
}

/** True if one topic is a copy of the other, or both are copies of a third. */
export function areRelated({ source, settings, target }: Facts, clusters: Clusters): boolean {
  if (source === undefined || settings === undefined || target === undefined) return false;
  const here = [...(target.mirror?.origins ?? []), `${clusters.target.clusterId}:${target.topicId}`];
  const there = [...originsIn(settings), `${clusters.source.clusterId}:${source.topicId}`];
  return here.some((origin) => there.includes(origin));
}

function takenText(name: string): string {
  return name === schemasTopic
    ? "this cluster has schemas of its own, so copied records could be decoded with the wrong ones. Merge " +
        `them with \`ottla schemas export\` and \`import\`, and add --exclude-topics ${schemasTopic}`
    : "this cluster has another topic of that name. Delete that one, or add the name to --exclude-topics";
}

/** The entry of a topic that starts to be mirrored. */
export function newMirror({ source, settings }: SurveyedTopic, survey: Survey): TopicMirror {
  const { clusterId } = survey.source;
  const { nowMs } = survey.mirrors;
  const origins = [...originsIn(settings!), `${clusterId}:${source!.topicId}`];
  const progress = { reportedMs: nowMs, caughtUpMs: 0, lag: -1, missed: 0, problem: "", sourceEnd: -1 };
  const from = { sourceClusterId: clusterId, sourceTopicId: source!.topicId, origins };
  return { state: "MIRRORING", sinceMs: nowMs, ...from, ...progress };
}

/** Why topics that the user may expect are not copied, unless that is a conflict. */
export function topicsLeft(survey: Survey, selection: Selection): string[] {
  const names = [...survey.source.topics.keys()];
  const isSelected = topicFilter(selection);
  const isExcluded = matcher(selection.excludeTopics);
  const isWanted = matcher(selection.topics.length === 0 ? [".*"] : selection.topics);
  const unnamed = names.filter(
    (name) => isWanted(name) && !isExcluded(name) && !isSelected(name) && name !== canaryTopic,
  );
  const unused = selection.topics.filter((pattern) => !names.some(matcher([pattern])));
  const deleted = someOf(survey.topics.filter(({ action }) => action === "deleted").map(({ name }) => name));
  return [
    ...unnamed.map((name) => `topic ${name} is copied only if --topics names it: ${whyOnlyByName(name)}`),
    ...(names.includes(redriveTopic) && !isSelected(redriveTopic) && !isExcluded(redriveTopic)
      ? [`add ${redriveTopic} to --topics, or dead letters that were sent back count as unsent here`]
      : []),
    ...unused.map((pattern) => `--topics ${pattern} matches no topic that this user may see`),
    ...(names.length === 0 ? ["the source has no topic that this user may see"] : []),
    ...(deleted ? [`deleted here after moving: ${deleted}. \`ottla mirror recover\` copies them again`] : []),
  ];
}
