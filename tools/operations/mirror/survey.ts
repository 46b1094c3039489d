// shell: compares the topics of both clusters, and decides what a mirror does with each. It changes nothing.
import { compareText } from "../../../base/text.ts";
import {
  deletedNoteKey,
  deletedNotePrefix,
  isCopy,
  isReadOnly,
  mirrorSettings,
  type TopicMirror,
} from "../../../proto/mirror.ts";
import { isRedriveTopic, sharedRedriveTopic } from "../../../proto/security/redrive-names.ts";
import { canaryTopic } from "../tool-topics.ts";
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
 * topic is a copy of the target's. own: the target keeps its registry (live-registry.ts). failed and conflict
 * need an operator.
 */
export type TopicAction =
  | "create"
  | "adopt"
  | "return"
  | "copy"
  | "moved"
  | "deleted"
  | "reverse"
  | "own"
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
  requireTwoClusters(source, target);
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
    const note = topic.source && deleted.get(deletedNoteKey(name, source.clusterId, topic.source.topicId));
    // The source may since have become a standby of the deleted topic, from which it can be restored.
    const isBackup = note && topic.settings && originsIn(topic.settings).length > Number(note);
    if (note !== undefined && !isBackup && !mirrored.has(name))
      return { ...topic, action: "deleted", reason: "" };
    const unread = settings instanceof Error ? settings.message : "";
    const [action, reason = ""] = decide(topic, { source, target }, unread);
    return { ...topic, action, reason };
  });
  const unrelated = topics.filter(({ action }) => action === "adopt").map(({ target }) => target!);
  const sums = await offsetSums(ends.target, unrelated, "end");
  // A topic that once moved here is outdated if the source has taken over since, and has created it again.
  const isStandby =
    topics.some((one) => hasTakenOver(one, { source, target })) ||
    copies.some(({ mirror }) => mirror.origins.at(-2)?.startsWith(`${target.clusterId}:`));
  const isOutdated = (one: SurveyedTopic): boolean =>
    isStandby && one.action === "moved" && !areRelated(one, { source, target });
  const checked = (one: SurveyedTopic): SurveyedTopic =>
    sums.get(one.name) || isOutdated(one) ? { ...one, action: "conflict", reason: takenText(one.name) } : one;
  return { source, target, mirrors, topics: topics.map(checked) };
}

/** Container images give every cluster the same id, so that alone proves nothing. */
function requireTwoClusters(source: ClusterTopics, target: ClusterTopics): void {
  if (source.clusterId !== target.clusterId) return;
  const address = source.addresses.find((one) => target.addresses.includes(one));
  if (address !== undefined)
    throw new Error(
      `both ends have the cluster.id ${source.clusterId} and a broker at ${address}. Check --from and ` +
        "--bootstrap. Two clusters need different advertised.listeners (OTTLA_HOST in the Compose file)",
    );
  if (source.topics.values().some(({ name, topicId }) => target.topics.get(name)?.topicId === topicId))
    throw new Error(
      `both addresses lead to the cluster ${source.clusterId}, or to a copy of its directories. Check ` +
        "--from and --bootstrap",
    );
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
  if (areRelated(topic, clusters)) return ["conflict", divergedText(name, isReadOnly(mirror))];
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

function divergedText(name: string, isIdle: boolean): string {
  const recovery = `\`ottla mirror recover ${name}\`, which empties it if the two have diverged`;
  if (isIdle) return `it has not followed this source. To make it do so, run ${recovery}`;
  return (
    "both clusters accept records for it. To restore other topics, name only those in --topics. Only if " +
    `this cluster is out of use and should become the standby, run ${recovery}`
  );
}

function takenText(name: string): string {
  return name === schemasTopic
    ? "this cluster has schemas of its own, so copied records could be decoded with the wrong ones. Merge " +
        `them with \`ottla schemas export\` and \`import\`, and add --exclude-topics ${schemasTopic}`
    : "this cluster has another topic of that name, which may be in use. To keep it, add the name to " +
        "--exclude-topics. To replace it, stop its clients, save its records with " +
        `\`ottla consume ${name} --from-beginning --to-end --json\`, and delete it`;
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
  const isProgressLeft =
    !isExcluded(sharedRedriveTopic) &&
    names.some((name) => isRedriveTopic(name) && !isSelected(name) && !isExcluded(name));
  const unused = selection.topics.filter(
    (pattern) => pattern !== sharedRedriveTopic && !names.some(matcher([pattern])),
  );
  const having = (wanted: TopicAction): SurveyedTopic[] =>
    survey.topics.filter(({ action }) => action === wanted);
  const deleted = having("deleted").map(({ name }) => name);
  const unfinished = having("reverse").flatMap(({ name, target }) => (target === undefined ? [name] : []));
  return [
    ...unnamed.map((name) => `topic ${name} is copied only if --topics names it: ${whyOnlyByName(name)}`),
    ...(isProgressLeft
      ? [`add ${sharedRedriveTopic} to --topics, or dead letters that were sent back count as unsent here`]
      : []),
    ...unused.map((pattern) => `--topics ${pattern} matches no topic that this user may see`),
    ...(names.length === 0 ? ["the source has no topic that this user may see"] : []),
    ...deleted
      .slice(0, 1)
      .map(
        (first) =>
          `deleted here after moving: ${someOf(deleted)}. To copy one again, name it as in ` +
          `\`ottla mirror recover ${first}\``,
      ),
    ...(unfinished.length > 0
      ? [`not copied while they are read-only mirrors at the source: ${someOf(unfinished)}`]
      : []),
    ...having("own").map(
      () => `${schemasTopic} stays as it is: this cluster has all of the source's schemas`,
    ),
  ];
}
