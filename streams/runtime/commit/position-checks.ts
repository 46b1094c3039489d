// shell: compares all offsets of an application with its state before an instance joins the group, and for
// `plan`. A single task cannot see that the position of another task's state is unknown.
import { hasBrokerCode, type TopicPartition, topicPartitionKey } from "../../../client/core.ts";
import type { GroupOffset } from "../../../client/shells.ts";
import { StreamsError } from "../../errors.ts";
import { changelogName, inputTopicsOf, type Plan } from "../../plan/plan.ts";
import type { StreamsSettings } from "../run-options.ts";
import type { TopicCheck } from "../topics/topic-checks.ts";
import { type ClusterAccess, openReader, readManifest, type TopicListings } from "../topics/topic-owners.ts";
import { committedOffsetOf, decodeChangelogEnd, isOwnOffset, mentionsChangelog } from "./commit-metadata.ts";
import { PositionLog, type Positions, readPositions } from "./position-log.ts";

export interface PositionCheck {
  readonly problems: readonly StreamsError[];
  /** What the tasks will log when they start. */
  readonly notices: readonly string[];
  /** What only this check can see. */
  readonly warnings: readonly string[];
  /** See `InputFacts.isOutdated`. */
  readonly isOutdated: boolean;
  /** The changelogs of the stores in `InputStart.backfilled`. */
  readonly backfilled: readonly string[];
}

type CheckSettings = Pick<StreamsSettings, "offsetReset" | "guarantee">;

interface Evidence {
  readonly access: ClusterAccess;
  readonly plan: Plan;
  readonly topics: TopicListings;
  readonly inputs: PositionLog["inputs"];
  /** The last stable offsets of the changelogs that must not get a record twice. */
  readonly ends: readonly (TopicPartition & { readonly offset: number })[];
  readonly positions: Positions;
  readonly offsets: ReadonlyMap<string, GroupOffset>;
}

interface UnknownStart extends TopicPartition {
  readonly text: string;
}

export const nothingFound: PositionCheck = {
  problems: [],
  notices: [],
  warnings: [],
  isOutdated: false,
  backfilled: [],
};

function inputPartitionsOf(plan: Plan): TopicPartition[] {
  return [...inputTopicsOf(plan)].flatMap(([topic, { partitions }]) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
  );
}

/** True if Streams has committed an offset for every input, and nobody has changed it since. */
export function hasAllOffsets(plan: Plan, offsets: readonly GroupOffset[]): boolean {
  const own = new Set(offsets.filter(isOwnOffset).map(topicPartitionKey));
  return inputPartitionsOf(plan).every((each) => own.has(topicPartitionKey(each)));
}

/** False if the tasks can decide by themselves: no offset was moved, and any missing one has a position. */
export function needsPositionCheck(plan: Plan, offsets: readonly GroupOffset[]): boolean {
  if (hasAllOffsets(plan, offsets)) return false;
  return !offsets.every(isOwnOffset) || offsets.every(({ metadata }) => committedOffsetOf(metadata) === null);
}

export async function checkPositions(
  access: ClusterAccess,
  plan: Plan,
  { topics }: TopicCheck,
  settings: CheckSettings,
): Promise<PositionCheck> {
  if (!plan.internalTopics.some(({ name }) => topics.has(name))) return nothingFound;
  const evidence = await collect(access, plan, topics);
  const { positions, offsets } = evidence;
  const isOutdated = await hasOutdatedPositions(evidence);
  const log = new PositionLog(access, { plan, topics, isOutdated });
  const reads = {
    ...log.beginReads(),
    committed: async () => positions,
    lastWritten: async () => Number.POSITIVE_INFINITY,
  };
  const problems: StreamsError[] = [];
  const notices: string[] = [];
  const warnings: string[] = [];
  const partitions = inputPartitionsOf(plan).filter(({ topic }) => topics.has(topic));
  const starts = await Promise.allSettled(
    partitions.map((each) => log.startOf(each, offsets.get(topicPartitionKey(each)) ?? null, reads)),
  );
  for (const start of starts) {
    if (start.status === "fulfilled") notices.push(...(start.value?.warnings ?? []));
    else if (start.reason instanceof StreamsError) problems.push(start.reason);
    else throw start.reason;
  }
  const unknown = partitions.filter((each) => !offsets.has(topicPartitionKey(each)));
  const unknownStart = await findUnknownStart(evidence, unknown, isOutdated, settings);
  if (unknownStart !== null && !(await hasCommittedSince(evidence))) {
    const mayBeFirstRun = !isOutdated && settings.guarantee !== "exactlyOnce" && (await hasGroup(evidence));
    // Without transactions, a first run leaves such state until it commits. Its records may be repeated.
    if (mayBeFirstRun) warnings.push(`${unknownStart.text}; those records are processed again`);
    else problems.push(unknownStartError(plan.applicationId, unknownStart));
  }
  const backfilled = starts
    .flatMap((start) => (start.status === "fulfilled" ? (start.value?.backfilled ?? []) : []))
    .map((name) => changelogName(plan.applicationId, { name }));
  const leftover = backfilled.length === 0 ? null : await findLeftover(evidence, backfilled);
  if (leftover !== null) problems.push(leftover);
  return { problems, notices, warnings, isOutdated, backfilled };
}

/**
 * Other instances may be committing. The changelog ends are read first, so that the state never seems to be
 * ahead of the positions and offsets that describe it.
 */
async function collect(access: ClusterAccess, plan: Plan, topics: TopicListings): Promise<Evidence> {
  const { admin } = access;
  const { inputs } = new PositionLog(access, { plan, topics, isOutdated: false });
  const stores = new Set([...inputs.values()].flatMap((input) => input.stores.map(({ name }) => name)));
  const existing = [...stores]
    .map((name) => changelogName(plan.applicationId, { name }))
    .filter((name) => topics.has(name));
  const ends = await Promise.all(
    existing.map((topic) => admin.listOffsets({ topic, at: "latest", isolation: "readCommitted" })),
  );
  const positions = await readPositions(access, plan.applicationId, topics);
  const listed = await admin.listGroupOffsets(plan.applicationId);
  const offsets = new Map(listed.map((offset) => [topicPartitionKey(offset), offset]));
  return { access, plan, topics, inputs, ends: ends.flat(), positions, offsets };
}

/** True if something that writes no positions has committed since they were written. */
async function hasOutdatedPositions(evidence: Evidence): Promise<boolean> {
  const { access, topics, ends, positions, offsets } = evidence;
  const own = [...offsets.values()].filter(isOwnOffset);
  const isNewer = (offset: GroupOffset): boolean =>
    committedOffsetOf(offset.metadata) === null &&
    offset.offset > (positions.get(topicPartitionKey(offset))?.offset ?? Number.POSITIVE_INFINITY);
  if (own.some(isNewer)) return true;
  for (const { topic, partition, offset: end } of ends) {
    const endsIn = (commits: readonly (TopicPartition & { readonly metadata: string })[]): number[] =>
      commits
        .filter(
          (each) =>
            each.partition === partition && mentionsChangelog(each.metadata, topics.get(topic)!.topicId),
        )
        .map(({ metadata }) => decodeChangelogEnd(metadata, topics.get(topic)!.topicId));
    const known = endsIn([...positions.values()]);
    if (known.length === 0 || endsIn(own).length > 0) continue;
    if (await hasCommitted(access, { topic, partition }, Math.max(...known), end)) return true;
  }
  return false;
}

/** Describes a partition without an offset whose records a store may already reflect. */
async function findUnknownStart(
  { access, plan, inputs, ends, positions, offsets }: Evidence,
  partitions: readonly TopicPartition[],
  isOutdated: boolean,
  { offsetReset }: CheckSettings,
): Promise<UnknownStart | null> {
  // While other commits are known, a partition without any is new, or its task has not committed yet.
  const areCommitsKnown = positions.size > 0 || [...offsets.values()].some(isOwnOffset);
  if (areCommitsKnown && !isOutdated) return null;
  const filled = new Set<string>();
  for (const end of ends)
    if (!filled.has(end.topic) && (await hasCommitted(access, end, 0, end.offset))) filled.add(end.topic);
  for (const place of partitions) {
    const { source, stores } = inputs.get(place.topic)!;
    const position = positions.get(topicPartitionKey(place));
    const store = stores.find((each) => filled.has(changelogName(plan.applicationId, each)));
    if (store === undefined || (areCommitsKnown && position === undefined && offsets.size > 0)) continue;
    if (position === undefined && !source.isInternal && (source.offsetReset ?? offsetReset) === "latest")
      continue;
    const [end] = await access.admin.listOffsets({ ...place, at: "latest", isolation: "readCommitted" });
    if (!(await hasCommitted(access, place, position?.offset ?? 0, end!.offset))) continue;
    const text = `${plan.applicationId} has no offset for ${place.topic}-${place.partition}`;
    const reason = `nothing shows which of its records the store ${store.name} already reflects`;
    return { ...place, text: `${text}, and ${reason}` };
  }
  return null;
}

/** A store that a rewind fills would get the unprocessed records of a repartition topic twice. */
async function findLeftover(
  { access, plan, topics, inputs, positions, offsets }: Evidence,
  backfilled: readonly string[],
): Promise<StreamsError | null> {
  const application = plan.applicationId;
  for (const place of inputPartitionsOf(plan).filter(({ topic }) => topics.has(topic))) {
    const { source, stores } = inputs.get(place.topic)!;
    const store = stores.find((each) => backfilled.includes(changelogName(application, each)));
    if (!source.isInternal || store === undefined) continue;
    const key = topicPartitionKey(place);
    const first = (positions.get(key) ?? offsets.get(key))?.offset ?? 0;
    const [end] = await access.admin.listOffsets({ ...place, at: "latest", isolation: "readCommitted" });
    if (!(await hasCommitted(access, place, first, end!.offset))) continue;
    // Another instance may have begun to fill the store.
    const manifest = await readManifest(access, application, topics);
    if (manifest.topics.get(changelogName(application, store))?.isBackfilled === true) continue;
    const text = `a rewind fills the store ${store.name}, but ${place.topic} has unprocessed records`;
    const reset = `reprocess the input from scratch with: ottla streams reset ${application} --execute`;
    const advice = `rename the repartition too, or ${reset}`;
    return new StreamsError("STATE_UNUSABLE", `${text}, which it would get twice; ${advice}`);
  }
  return null;
}

function unknownStartError(application: string, { topic, partition, text }: UnknownStart): StreamsError {
  const reset = `reprocess the input with: ottla streams reset ${application} --execute`;
  const seek = `ottla group seek ${application} ${topic}:${partition} OFFSET --execute`;
  const resume = `if you know where it stopped, set each missing offset with: ${seek}`;
  return new StreamsError("STATE_UNUSABLE", `${text}; ${reset}; or ${resume}`);
}

/** True if a committed record lies between the offsets. `end` must be stable. */
export async function hasCommitted(
  access: ClusterAccess,
  { topic, partition }: TopicPartition,
  first: number,
  end: number,
): Promise<boolean> {
  if (first >= end) return false;
  const { admin, signal } = access;
  const offset = Math.max(first, (await admin.listOffsets({ topic, partition, at: "earliest" }))[0]!.offset);
  if (offset >= end) return false;
  await using consumer = openReader(access, "readCommitted");
  await consumer.assign([{ topic, partition, from: { offset }, to: { offset: end } }]);
  for await (const _ of consumer) return true;
  signal?.throwIfAborted();
  return false;
}

/** The offsets of another instance's transaction can become visible a moment after its state. */
async function hasCommittedSince({ access, plan, offsets }: Evidence): Promise<boolean> {
  const stable = await access.admin.listGroupOffsets(plan.applicationId, { requireStable: true });
  return stable.length > offsets.size;
}

/** A group whose offsets have expired is gone. */
async function hasGroup({ access, plan, offsets }: Evidence): Promise<boolean> {
  if (offsets.size > 0) return false;
  try {
    return (await access.admin.describeGroups([plan.applicationId]))[0]!.state !== "Dead";
  } catch (error) {
    if (hasBrokerCode(error, "GROUP_ID_NOT_FOUND")) return false;
    throw error;
  }
}
