// shell: compares a checkpoint with a cluster, and decides what a restore would do. It changes nothing.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { type GroupMember, tryDescribeGroups } from "../../../client/admin/group-calls.ts";
import { describeTopics } from "../../../client/admin/topic-calls.ts";
import { hasBrokerCode } from "../../../client/errors.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import { isCopy, isReadOnly, isRestore, restorePrefix } from "../../../proto/mirror.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { aclsOf } from "../mirror/acl-facts.ts";
import { partOf } from "../mirror/acl-patterns.ts";
import { coversTopic } from "../mirror/acl-sync.ts";
import { CopyTiering } from "../mirror/copy-tiering.ts";
import { clusterTopics, offsetSums, someOf } from "../mirror/ends.ts";
import { groupsOfTopics } from "../mirror/group-sync.ts";
import { schemasAt, schemasIn } from "../mirror/live-registry.ts";
import { describeMirrors } from "../mirror/mirror-calls.ts";
import { groupFilter, matcher, type Selection, schemasTopic } from "../mirror/selection.ts";
import { takesProgress } from "../mirror/share-sync.ts";
import type { SurveyedTopic } from "../mirror/survey.ts";
import { type CopiedSettings, copiedSettings, readSettings } from "../mirror/topic-settings.ts";
import { type Archive, Damage, placeOf } from "./archive.ts";
import {
  type Checkpoint,
  checkpointText,
  numberOf,
  type StoredGroup,
  type StoredTopic,
  settingsOf,
} from "./checkpoint.ts";
import {
  type CheckpointChoice,
  chosenId,
  deletedTopics,
  newestWith,
  requireCheckpoint,
} from "./choose-checkpoint.ts";

export interface RestoreEnds {
  readonly archive: Archive;
  readonly target: AdminCalls;
  /** Returns why the target cannot use this topic setting, or null. */
  whyNotSetting(name: string, value: string): string | null;
}

export interface RestoreRequest extends CheckpointChoice {
  /** ACLs are restored only if `acls` is set. A replication factor of -1 keeps the topic's own. */
  readonly selection: Selection;
  /** Another name for the one selected topic. */
  readonly newName?: string | undefined;
}

/**
 * create: the cluster lacks it. adopt: it has an empty topic of that name. resume: a restore of it has
 * stopped. restart: so has one from another checkpoint, which is discarded. done: it has been restored.
 */
export type RestoreAction = "create" | "adopt" | "resume" | "restart" | "done" | "conflict";

export interface PlannedTopic {
  /** Its name in the cluster. */
  readonly name: string;
  readonly action: RestoreAction;
  readonly stored: StoredTopic;
  readonly present: SurveyedTopic["target"];
  readonly replicationFactor: number;
  readonly settings: CopiedSettings;
}

export interface RestorePlan {
  readonly checkpoint: Checkpoint;
  readonly topics: readonly PlannedTopic[];
  /** With only their offsets in the topics that remain to be restored, under the new names. */
  readonly groups: readonly StoredGroup[];
  /** Those that the cluster lacks. */
  readonly acls: readonly Acl[];
  /** How the checkpoint is incomplete or inconsistent. */
  readonly problems: readonly string[];
  readonly notes: readonly string[];
  /** Nothing is restored while there are any. */
  readonly conflicts: readonly string[];
}

type Present = ReadonlyMap<string, NonNullable<SurveyedTopic["target"]>>;

const replicationSettings = ["min.insync.replicas", "unclean.leader.election.enable"];

export async function planRestore(ends: RestoreEnds, request: RestoreRequest): Promise<RestorePlan> {
  const { archive, target } = ends;
  const { selection, newName } = request;
  const line = await archive.lineage();
  const cluster = await clusterTopics(target);
  const mirrors = await describeMirrors(target);
  const present: Present = new Map([
    ...cluster.topics,
    ...mirrors.topics.map((one) => [one.name, one] as const),
  ]);
  const ids = await withStarted(archive, line, present);
  const checkpoint = await findCheckpoint(archive, ids, request, present);
  const selected = selectedTopics(checkpoint, request);
  const nameOf = ({ name }: StoredTopic): string =>
    newName !== undefined && name === selected[0]!.name ? newName : name;
  const sums = await offsetSums(
    target,
    selected.flatMap((one) => present.get(nameOf(one)) ?? []),
    "end",
  );
  const notes = selection.topics.length === 0 ? [...checkpoint.notes] : [];
  const conflicts: string[] = [];
  const topics: PlannedTopic[] = [];
  const tiering = await CopyTiering.of(target, selected.map(settingsOf), selection);
  for (const stored of selected) {
    const name = nameOf(stored);
    const action = actionFor(checkpoint, stored, present.get(name), sums.get(name) === 0);
    if (name === schemasTopic && action === "conflict") {
      const problem = await registryProblem(ends, stored, sums.get(name)!);
      if (problem === null) notes.push("the registry stays as it is: it has all of the checkpoint's schemas");
      else conflicts.push(problem);
      continue;
    }
    const layout = layoutOf({ ...ends, tiering }, stored, selection, cluster.addresses.length);
    topics.push({ name, action, stored, present: present.get(name), ...layout });
  }
  const taken = topics.filter(({ action }) => action === "conflict");
  if (taken.length > 0) conflicts.push(await takenText(target, taken, { id: checkpoint.id, ids }, selection));
  const pending = topics.filter(({ action }) => action !== "done" && action !== "conflict");
  const groups = groupsOf(checkpoint, pending, selection);
  const renamed = pending.find(({ name, stored }) => name !== stored.name);
  conflicts.push(...(await readersOf(target, groups, renamed?.name)));
  const { acls, ...ofAcls } = await planAcls(target, checkpoint, topics, request);
  notes.push(...(await queueNotes(target, groups)));
  notes.push(...(await keptLayouts(target, topics)));
  if (topics.some(({ action }) => action === "resume") && checkpoint.id !== ids.at(-1))
    notes.push(`this continues an earlier restore, although the newest is ${checkpointText(ids.at(-1)!)}`);
  const deleted = selection.topics.length === 0 ? deletedTopics(checkpoint, ids) : [];
  if (deleted.length > 0)
    notes.push(
      "deleted topics are in older checkpoints, and can be restored by name: " +
        someOf(deleted.map(({ name, number }) => `${name} (${number})`)),
    );
  const left = pending
    .filter(({ name }) => name !== schemasTopic)
    .flatMap(({ name, settings }) => settings.left.map((text) => ({ name, text })));
  for (const [text, all] of Map.groupBy(left, (one) => one.text))
    notes.push(`not restored: ${text} (${someOf(all.map(({ name }) => name))})`);
  return {
    checkpoint,
    topics,
    groups,
    acls,
    problems: problemsOf(checkpoint, ids),
    notes: [...notes, ...ofAcls.notes],
    conflicts: [...conflicts, ...ofAcls.conflicts],
  };
}

/**
 * A restore may have begun with a checkpoint that a concurrent run has superseded since. It keeps that one.
 */
async function withStarted(
  archive: Archive,
  line: readonly string[],
  present: Present,
): Promise<readonly string[]> {
  const marks = [...present.values()].flatMap(({ mirror }) =>
    isRestore(mirror) && isReadOnly(mirror) ? mirror!.sourceClusterId : [],
  );
  const others = new Set(marks.map((mark) => mark.slice(restorePrefix.length))).difference(new Set(line));
  if (others.size === 0) return line;
  const stored = (await archive.ids()).filter((id) => others.has(id));
  return line.map((id) => stored.find((other) => numberOf(other) === numberOf(id)) ?? id);
}

async function takenText(
  target: AdminCalls,
  taken: readonly PlannedTopic[],
  { id, ids }: { readonly id: string; readonly ids: readonly string[] },
  { topics: patterns }: Selection,
): Promise<string> {
  const { name, stored, present } = taken[0]!;
  const remedy =
    patterns.length === 1 && taken.length === 1
      ? "Restore beside it with --as"
      : "Add them to --exclude-topics, or restore each under another name with --as";
  const text = `this cluster has other topics named ${someOf(
    taken.map((one) => one.name),
    10,
  )}. ${remedy}`;
  // A restore that was killed in its last steps has made its topics writable, and the backup has moved on.
  const earlier = ids.find((one) =>
    taken.every((topic) => topic.present!.mirror?.sourceClusterId === restorePrefix + one),
  );
  if (earlier !== undefined)
    return (
      `${text}. They were restored from ${checkpointText(earlier)}. If that was interrupted, finish it ` +
      `with --checkpoint ${numberOf(earlier)}`
    );
  const isRecreated = name === stored.name && present!.topicId !== stored.topicId && !present!.mirror;
  if (!isRecreated || patterns.length === 0) return text;
  // With the id, the file of a topic that was created yet again does not replace the first.
  const file = `${name}.${present!.topicId}.jsonl`;
  const save = `ottla consume ${name} --from-beginning --to-end --json --isolation-level read_committed`;
  const { all: readers } = await groupsOfTopics(target, new Set([name]), () => true);
  const afterwards =
    readers.length === 0
      ? `Then append them, with new timestamps: \`ottla produce ${name} --records < ${file}\``
      : "Let these groups catch up before you stop them, and do not append the saved records, or they " +
        `process them twice: ${someOf(readers, 10)}`;
  return (
    `${text}. If a client has created ${name} again by accident: stop its clients, save its records with ` +
    `\`${save} > ${file}\`, delete it, and restore with --checkpoint ${numberOf(id)}. ${afterwards}`
  );
}

export function problemsOf({ problems, lastClean }: Checkpoint, ids: readonly string[]): string[] {
  const clean = ids.findLast((id) => numberOf(id) === lastClean);
  if (problems.length === 0 || clean === undefined) return [...problems];
  return [...problems, `the last one without problems is ${checkpointText(clean)}`];
}

/**
 * Unless the request names a checkpoint, a restore of these topics that has stopped continues with its own.
 */
async function findCheckpoint(
  archive: Archive,
  ids: readonly string[],
  request: RestoreRequest,
  present: Present,
): Promise<Checkpoint> {
  const { newName, selection } = request;
  if (request.number !== undefined || request.beforeMs !== undefined)
    return await requireCheckpoint(archive, chosenId(ids, request));
  const isNamed = matcher(newName === undefined ? selection.topics : [newName]);
  const isExcluded = matcher(selection.excludeTopics);
  const idOf = (name: string): string | undefined =>
    present.get(name)?.mirror?.sourceClusterId.slice(restorePrefix.length);
  const unfinished = [...present.values()]
    .filter(({ mirror }) => isRestore(mirror) && isReadOnly(mirror))
    .filter(({ name }) => !isExcluded(name) && (selection.topics.length === 0 || isNamed(name)));
  const startOver = `discard what it has so far with --checkpoint ${numberOf(ids.at(-1)!)}`;
  for (const [id, [first]] of Map.groupBy(unfinished, ({ name }) => idOf(name)!)) {
    const partly = `topic ${first!.name} is partly restored from ${checkpointText(id)}`;
    if (!ids.includes(id))
      throw new Error(`${partly}, which ${archive.store.url} does not have. Check the URL, or ${startOver}`);
    const checkpoint = await requireCheckpoint(archive, id);
    const stored = selectedTopics(checkpoint, request).filter(({ name }) => name !== schemasTopic);
    const started = stored.filter(({ name }) => idOf(newName ?? name) === id);
    // That restore was under another name.
    if (started.length === 0) continue;
    if (started.length === stored.length || id === ids.at(-1)) return checkpoint;
    throw new Error(
      `${partly}. To finish that restore, add --checkpoint ${numberOf(id)}. Otherwise ${startOver}`,
    );
  }
  return await newestWith(archive, ids, selection.topics);
}

/** The schemas come along, and last. */
function selectedTopics({ id, topics }: Checkpoint, { selection, newName }: RestoreRequest): StoredTopic[] {
  const patterns = selection.topics;
  const unused = patterns.find((pattern) => !topics.some(({ name }) => matcher([pattern])(name)));
  if (unused !== undefined)
    throw new Error(
      `${checkpointText(id)} has no topic "${unused}"; see \`ottla backup restore\` without names`,
    );
  const isNamed = matcher(patterns);
  const isExcluded = matcher(selection.excludeTopics);
  const included = topics.filter(({ name }) => !isExcluded(name));
  const named = included.filter(({ name }) => patterns.length === 0 || isNamed(name));
  if (named.length === 0 && topics.length > 0) throw new Error("--exclude-topics leaves nothing to restore");
  if (newName !== undefined && (named.length !== 1 || patterns.length === 0))
    throw new Error("--as needs the name of exactly one topic");
  const schemas = included.find(({ name, partitions }) => name === schemasTopic && partitions[0]!.end > 0);
  if (newName !== undefined && named[0] === schemas) return named;
  return [...named.filter(({ name }) => name !== schemasTopic), ...(schemas === undefined ? [] : [schemas])];
}

function actionFor(
  { id }: Checkpoint,
  stored: StoredTopic,
  present: SurveyedTopic["target"],
  isEmpty: boolean,
): RestoreAction {
  if (present === undefined) return "create";
  const { mirror } = present;
  if (isRestore(mirror)) {
    const isSame = mirror!.sourceClusterId === restorePrefix + id && mirror!.sourceTopicId === stored.topicId;
    if (isCopy(mirror)) return isSame ? "resume" : "restart";
    if (isSame && !isReadOnly(mirror)) return "done";
  } else if (isReadOnly(mirror)) return "conflict";
  return isEmpty && present.partitions <= stored.partitions.length ? "adopt" : "conflict";
}

/** A topic keeps its replication settings only together with its number of replicas. */
function layoutOf(
  { whyNotSetting, tiering }: RestoreEnds & { tiering: CopyTiering },
  stored: StoredTopic,
  selection: Selection,
  brokers: number,
): Pick<PlannedTopic, "replicationFactor" | "settings"> {
  const wanted = selection.replicationFactor;
  const replicationFactor = wanted > 0 ? wanted : Math.min(stored.replicationFactor, brokers);
  const all = settingsOf(stored);
  const isExcluded = matcher(selection.excludeSettings);
  const kept = replicationSettings.filter(
    (name) => all.own.has(name) && !isExcluded(name) && replicationFactor >= stored.replicationFactor,
  );
  const excludeSettings = [...selection.excludeSettings, ...kept];
  const { values, own, left } = copiedSettings(all, { ...selection, excludeSettings }, whyNotSetting);
  const added = new Map([
    ...kept.map((name) => [name, all.values.get(name)!] as const),
    ...tiering.changes(all),
  ]);
  const settings = {
    values: new Map([...values, ...added]),
    own: own.union(added),
    left: [...left, ...tiering.left(all)],
  };
  return { replicationFactor, settings };
}

/** An empty topic that is filled keeps its replicas, and the settings that it was given here. */
async function keptLayouts(target: AdminCalls, topics: readonly PlannedTopic[]): Promise<string[]> {
  const adopted = topics.filter(({ action }) => action === "adopt");
  if (adopted.length === 0) return [];
  const names = adopted.map(({ name }) => name);
  const read = await readSettings(target, names);
  const described = new Map((await describeTopics(target, names)).map((one) => [one.name, one]));
  return adopted.flatMap(({ name, settings, replicationFactor }) => {
    const present = read.get(name)!;
    const kept =
      present instanceof Error
        ? []
        : [...present.values].filter(
            ([key, value]) => present.own.has(key) && (settings.values.get(key) ?? value) !== value,
          );
    const notes = kept.map(
      ([key, value]) => `${name} keeps its ${key}=${value}; the checkpoint has ${settings.values.get(key)}`,
    );
    if (described.get(name)!.partitions.every(({ replicas }) => replicas.length >= replicationFactor))
      return notes;
    const command = `ottla topic alter ${name} --replication ${replicationFactor}`;
    return [...notes, `${name} has fewer replicas than it should; afterwards, run \`${command}\``];
  });
}

/** Null if each schema id of the checkpoint means the same in the cluster's registry. */
async function registryProblem(
  { archive, target }: RestoreEnds,
  stored: StoredTopic,
  end: number,
): Promise<string | null> {
  const place = placeOf(stored, 0);
  const remedy = `add --exclude-topics ${schemasTopic}`;
  async function* batches(): AsyncGenerator<Uint8Array> {
    for await (const span of archive.walk(place, stored.partitions[0]!)) {
      if (!(span instanceof Damage) && span.level > 0) continue;
      const bytes = span instanceof Damage ? span : await archive.batches(place, span);
      if (bytes instanceof Damage)
        throw new Error(`${bytes.message}. To restore without comparing schemas, ${remedy}`);
      for (const { at, byteLength } of walkBatches(bytes)) yield bytes.subarray(at, at + byteLength);
    }
  }
  const there = await schemasIn(archive.env, batches());
  const here = await schemasAt(archive.env, target, end);
  const differing = [...there.keys()].filter((id) => here.get(id) !== there.get(id));
  if (differing.length === 0) return null;
  return (
    `this cluster's registry lacks the checkpoint's schemas with the ids ${someOf(differing)}, or has ` +
    `others under these ids. If the topics do not use them, ${remedy}. If they do, restore into an empty ` +
    "cluster, from which `ottla schemas export` and `import` can copy them"
  );
}

function groupsOf(
  { groups }: Checkpoint,
  topics: readonly PlannedTopic[],
  selection: Selection,
): StoredGroup[] {
  const names = new Map(topics.map(({ name, stored }) => [stored.name, name]));
  const isSelected = groupFilter(selection);
  return groups.flatMap((group) => {
    const offsets = group.offsets.flatMap((one) =>
      names.has(one.topic) ? [{ ...one, topic: names.get(one.topic)! }] : [],
    );
    const hasOnlySettings = group.offsets.length === 0 && selection.topics.length === 0 && topics.length > 0;
    return isSelected(group.id) && (offsets.length > 0 || hasOnlySettings) ? [{ ...group, offsets }] : [];
  });
}

/**
 * A consumer that keeps running would read the topic from the beginning, before its offsets are back. Any
 * member may be one: a pattern does not show in its subscription, and a classic group hides all of them
 * during a rebalance. A topic with a new name concerns only the members that ask for that name.
 */
async function readersOf(
  target: AdminCalls,
  groups: readonly StoredGroup[],
  newName: string | undefined,
): Promise<string[]> {
  const ids = groups.filter(({ offsets }) => offsets.length > 0).map(({ id }) => id);
  const mayRead = ({ type, subscribedTopics }: GroupMember): boolean =>
    newName === undefined || type === "share" || subscribedTopics.includes(newName);
  const active: string[] = [];
  const denied: string[] = [];
  for (const [id, group] of await tryDescribeGroups(target, ids)) {
    if (hasBrokerCode(group, "GROUP_ID_NOT_FOUND")) continue;
    if (hasBrokerCode(group, "GROUP_AUTHORIZATION_FAILED")) denied.push(id);
    else if (group instanceof Error) throw group;
    else if (group.members.some(mayRead)) active.push(id);
  }
  const denial =
    `this login may not restore these groups: ${someOf(denied.sort(), 10)}. Allow it to read them. Only ` +
    "a group that will not read these topics belongs in --exclude-groups";
  return [
    ...(active.length > 0 ? [stopGroupsText(active.sort())] : []),
    ...(denied.length > 0 ? [denial] : []),
  ];
}

async function queueNotes(target: AdminCalls, groups: readonly StoredGroup[]): Promise<string[]> {
  const queues = groups.filter(({ isShare, offsets }) => isShare && offsets.length > 0);
  if (queues.length === 0) return [];
  const isExact = await takesProgress(target);
  const repeating = queues.filter(({ offsets }) => !isExact || offsets.some(({ progress }) => !progress));
  if (repeating.length === 0) return [];
  const ids = someOf(repeating.map(({ id }) => id));
  return [`these share groups will repeat everything from their oldest unfinished record on: ${ids}`];
}

export function stopGroupsText(ids: readonly string[]): string {
  return (
    `these groups have members, so their offsets cannot be restored: ${someOf(ids, 10)}. Stop their ` +
    "consumers until the restore is done. Only a group that will not read these topics belongs in " +
    "--exclude-groups"
  );
}

/** ACLs return only on request, because some may have been revoked since. */
async function planAcls(
  target: AdminCalls,
  checkpoint: Checkpoint,
  topics: readonly PlannedTopic[],
  { selection, newName }: RestoreRequest,
): Promise<{ acls: Acl[]; notes: string[]; conflicts: string[] }> {
  const names = topics.map(({ stored }) => stored.name).filter((name) => name !== schemasTopic);
  const stored = checkpoint.acls.filter((acl) => selection.topics.length === 0 || coversTopic(acl, names));
  const none = { acls: [], notes: [], conflicts: [] };
  if (stored.length === 0) return none;
  if (newName !== undefined) {
    const isSame = stored.every((acl) => coversTopic(acl, [newName]));
    return isSame
      ? none
      : { ...none, notes: [`ACLs on the old name, also denials, do not apply to ${newName}`] };
  }
  const here = await aclsOf(target);
  if (typeof here === "string") {
    const reason = here === "disabled" ? "this cluster has no authorizer" : "this login may not list ACLs";
    const text = `the checkpoint has ACLs, but ${reason}`;
    return selection.acls
      ? { ...none, conflicts: [`${text}. Fix that, or leave out --acls`] }
      : { ...none, notes: [text] };
  }
  const isHere = partOf(here);
  const acls = stored.filter((acl) => !isHere(acl));
  if (selection.acls || acls.length === 0) return { ...none, acls };
  const text = `ACLs that this cluster lacks: ${acls.length}. --acls restores them, even if revoked since`;
  return { ...none, notes: [text] };
}
