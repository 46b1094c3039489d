// shell: what a checkpoint holds besides records, and whether it may follow the previous one.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { zeroUuid } from "../../../base/uuid.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { rightToListGroups } from "../access/visibility.ts";
import { aclsOf } from "../mirror/acl-facts.ts";
import { someOf } from "../mirror/ends.ts";
import { groupFilter, matcher, type Selection, schemasTopic, whyOnlyByName } from "../mirror/selection.ts";
import { readSettings } from "../mirror/topic-settings.ts";
import type { Archive } from "./archive.ts";
import {
  type Checkpoint,
  checkpointsPrefix,
  checkpointText,
  type FormerTopic,
  isTimedId,
  logFolder,
  numberOf,
  offsetsIn,
  type StoredGroup,
  type StoredTopic,
} from "./checkpoint.ts";
import type { Cut } from "./cut.ts";
import { fittedGroups } from "./source-groups.ts";
import { deniedNames, type SourceTopics } from "./source-topics.ts";
import { newLog, type StoredLog } from "./stored-log.ts";

export interface CutTopic extends Omit<StoredTopic, "partitions"> {
  readonly partitions: number;
}

const isSameTopic =
  (one: Pick<StoredTopic, "name" | "topicId">) =>
  (other: typeof one): boolean =>
    one.name === other.name && one.topicId === other.topicId;
const identityOf = ({ name, topicId }: Pick<StoredTopic, "name" | "topicId">): string => `${topicId} ${name}`;

/**
 * Container images give every cluster the same id, also one that has returned with empty disks. Its
 * checkpoints would hide the real ones from a restore, and then make them expire.
 */
export function requireSameSource(url: string, parent: Checkpoint, source: SourceTopics): void {
  const present = new Set(source.topics.map(({ topicId }) => topicId));
  const known = [...parent.internalIds, ...parent.topics.map(({ topicId }) => topicId)];
  const hasSameId = source.clusterId === parent.clusterId;
  if (hasSameId && (known.length === 0 || known.some((id) => present.has(id)))) return;
  const sign = hasSameId ? "has none of its topics" : `has the id ${source.clusterId}`;
  throw new Error(
    `${checkpointText(parent.id)} in ${url} is of cluster ${parent.clusterId}, and this cluster ${sign}. ` +
      "If it has lost its data, restore it first. Then, as for any other cluster, use a new URL, or add " +
      `--after ${numberOf(parent.id)}; the old checkpoints then expire as usual`,
  );
}

/** A topic whose settings cannot be read keeps those of the previous checkpoint. */
export async function describeTopics(
  { hashes }: ClientEnv,
  calls: AdminCalls,
  cut: Cut,
  parent: Checkpoint | null,
): Promise<{ topics: CutTopic[]; problems: string[] }> {
  const read = await readSettings(
    calls,
    cut.topics.map(({ name }) => name),
  );
  const topics = cut.topics.map((topic): CutTopic => {
    const { name, topicId, replicationFactor, epochs } = topic;
    const found = read.get(name)!;
    const settings =
      found instanceof Error
        ? (parent?.topics.find(isSameTopic(topic))?.settings ?? { values: {}, own: [] })
        : { values: Object.fromEntries(found.values), own: [...found.own] };
    // The hash keeps topics apart whose names differ only in case, or at their end.
    const hash = Buffer.from(hashes.hash("sha256", Buffer.from(identityOf(topic)))).toString("hex");
    const folder = `${name.slice(0, 100)}.${hash.slice(0, 12)}`;
    return { name, topicId, folder, replicationFactor, settings, partitions: epochs.length };
  });
  const failed = [...read].flatMap(([name, found]) => (found instanceof Error ? [{ name, found }] : []));
  const problems = [...Map.groupBy(failed, ({ found }) => found.message)].map(
    ([text, all]) => `the settings of ${someOf(all.map(({ name }) => name))} are old or missing (${text})`,
  );
  return { topics, problems };
}

interface Found {
  readonly id: string;
  readonly parentId: string | null;
  readonly cut: Cut;
  readonly topics: readonly CutTopic[];
  /** By `logFolder`. */
  readonly logs: ReadonlyMap<string, StoredLog>;
  readonly problems: readonly string[];
}

export async function assemble(
  archive: Archive,
  calls: AdminCalls,
  selection: Selection,
  parent: Checkpoint | null,
  { id, parentId, cut, logs, ...found }: Found,
): Promise<Checkpoint> {
  const { held, problems: ofHeld } = await heldTopics(calls, cut, parent, selection);
  const topics = [...found.topics, ...held].map((topic) => ({
    ...topic,
    partitions: Array.from({ length: topic.partitions }, (_, partition) => ({
      ...(logs.get(logFolder(topic, partition)) ?? newLog(0, 0, cut.takenMs)),
      undone: cut.partitions.get(topicPartitionKey({ topic: topic.name, partition }))?.undone ?? [],
    })),
  }));
  const byName = new Map(topics.map((topic) => [topic.name, topic]));
  const endOf = ({ topic, partition }: TopicPartition): number | undefined =>
    byName.get(topic)?.partitions[partition]?.end;
  const groups = fittedGroups([...cut.groups, ...unreadGroups(cut, parent, selection, held)], endOf);
  const acls = selection.acls ? await aclsOf(calls) : "disabled";
  const problems = [...found.problems, ...ofHeld, ...cut.problems];
  if (acls === "denied")
    problems.push("it has no ACLs. Allow this login to describe the cluster, or add --no-acls");
  const hidden = selection.groups.length === 0 ? await rightToListGroups(calls) : null;
  if (hidden !== null)
    problems.push(`it may lack groups. Allow this login to ${hidden.join(" ")}, or name them in --groups`);
  const isEmpty = cut.topics.every(({ name }) => name === schemasTopic && !selection.topics.includes(name));
  if (isEmpty && (selection.topics.length > 0 || acls === "denied"))
    problems.push("it has no topics. Check --topics, and which topics this login may see");
  return {
    id,
    parentId,
    takenMs: cut.takenMs,
    clusterId: cut.source.clusterId,
    internalIds: cut.source.topics.flatMap((one) =>
      one.isInternal && one.topicId !== zeroUuid ? one.topicId : [],
    ),
    topics,
    groups,
    acls: Array.isArray(acls) ? acls : [],
    formerTopics: await formerTopics(archive, parent, topics),
    problems,
    notes: notesOn(cut, selection),
    lastClean: problems.length === 0 ? numberOf(id) : (parent?.lastClean ?? 0),
  };
}

/**
 * A topic leaves the backup only when it is deleted or excluded. One that is hidden, or merely not selected,
 * stays as it was: otherwise it would expire.
 */
async function heldTopics(
  calls: AdminCalls,
  cut: Cut,
  parent: Checkpoint | null,
  selection: Selection,
): Promise<{ held: CutTopic[]; problems: string[] }> {
  const copied = new Set(cut.topics.map(({ name }) => name));
  const isExcluded = matcher(selection.excludeTopics);
  const missing = parent?.topics.filter(({ name }) => !copied.has(name) && !isExcluded(name)) ?? [];
  const listed = new Set(cut.source.topics.map(identityOf));
  const unselected = missing.filter((one) => listed.has(identityOf(one)));
  const unlisted = missing.filter((one) => !listed.has(identityOf(one)));
  const denied = await deniedNames(
    calls,
    unlisted.map(({ name }) => name),
  );
  const hidden = unlisted.filter(({ name }) => denied.has(name));
  const problemOf = (topics: readonly StoredTopic[], text: string): string[] =>
    topics.length === 0
      ? []
      : [`it lacks newer records of ${someOf(topics.map(({ name }) => name))}, ${text}`];
  return {
    held: [...unselected, ...hidden].map((one) => ({ ...one, partitions: one.partitions.length })),
    problems: [
      ...problemOf(unselected, "which this run does not select. Add them to --topics or --exclude-topics"),
      ...problemOf(hidden, "which this login may no longer see. Allow that, or add them to --exclude-topics"),
    ],
  };
}

/** The offsets that could not be read, as the previous checkpoint has them. */
function unreadGroups(
  cut: Cut,
  parent: Checkpoint | null,
  selection: Selection,
  held: readonly CutTopic[],
): StoredGroup[] {
  if (parent === null) return [];
  const read = new Set(cut.groups.map(({ id }) => id));
  const present = new Set(cut.topics.map(identityOf));
  const same = new Set(parent.topics.filter((one) => present.has(identityOf(one))).map(({ name }) => name));
  const isSelected = groupFilter(selection);
  const unread = new Set(held.map(({ name }) => name));
  return parent.groups
    .filter(({ id }) => isSelected(id))
    .flatMap((group) => {
      const isUnread = !read.has(group.id) && (cut.errors.has(group.id) || !cut.listsAllGroups);
      const offsets = group.offsets.filter(({ topic }) => unread.has(topic) || (isUnread && same.has(topic)));
      return isUnread || offsets.length > 0 ? [{ ...group, offsets }] : [];
    });
}

/** Forgets those whose last checkpoint has been pruned. */
async function formerTopics(
  { store }: Archive,
  parent: Checkpoint | null,
  topics: readonly StoredTopic[],
): Promise<FormerTopic[]> {
  if (parent === null) return [];
  const present = new Set(topics.map(identityOf));
  const number = numberOf(parent.id);
  const former = [
    ...parent.formerTopics,
    ...parent.topics.map((one) => ({
      name: one.name,
      topicId: one.topicId,
      number,
      offsets: offsetsIn(one),
    })),
  ].filter((one) => !present.has(identityOf(one)));
  if (former.length === 0) return former;
  const { objects } = await store.list({ prefix: checkpointsPrefix });
  const oldest = objects.map(({ key }) => key.slice(checkpointsPrefix.length)).find(isTimedId);
  return former.filter((one) => oldest === undefined || one.number >= numberOf(oldest));
}

function notesOn({ source, topics }: Cut, selection: Selection): string[] {
  const names = source.topics.map(({ name }) => name);
  const selected = new Set(topics.map(({ name }) => name));
  const isWanted = matcher(selection.topics.length === 0 ? [".*"] : selection.topics);
  const isExcluded = matcher(selection.excludeTopics);
  const unnamed = names.filter(
    (name) => isWanted(name) && !isExcluded(name) && !selected.has(name) && !name.startsWith("__"),
  );
  return [
    ...(source.restoring.length > 0
      ? [`left out until their restore has finished: ${someOf(source.restoring)}`]
      : []),
    ...unnamed.map(
      (name) => `${name} is backed up only if \`run --topics\` names it: ${whyOnlyByName(name)}`,
    ),
    ...selection.topics
      .filter((pattern) => !names.some(matcher([pattern])))
      .map((pattern) => `--topics ${pattern} matches no topic that this login may see`),
  ];
}
