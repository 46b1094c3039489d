// shell: an application's topic of positions: what a commit writes there, and where a task starts in view of
// it. The topic is not read for a partition whose committed offset is known to match the state.
import { zeroUuid } from "../../../base/uuid.ts";
import {
  asError,
  ClientError,
  hasClientCode,
  isRetriable,
  type OffsetCommit,
  type TopicPartition,
  topicPartitionKey,
} from "../../../client/core.ts";
import { type AdminClient, type GroupOffset, readTable } from "../../../client/shells.ts";
import { isCopy } from "../../../proto/mirror.ts";
import type { ResetStart } from "../../plan/manifest.ts";
import { changelogName, type Plan, type PlannedSubTopology } from "../../plan/plan.ts";
import {
  decodePosition,
  emittedKey,
  encodePosition,
  feedsOnlyTables,
  type Position,
  positionsName,
  shortId,
  storesReachedBy,
  timesKey,
} from "../../plan/positions.ts";
import type { SourceSpec } from "../../topology/operator.ts";
import { decideStart, type InputFacts, type InputStart, startInRestored } from "../restore/input-start.ts";
import { lineageFrom, movedError } from "../topics/moved-topics.ts";
import { type ClusterAccess, isRefusal, openReader, type TopicListings } from "../topics/topic-owners.ts";
import {
  decodeChangelogEnd,
  isOwnOffset,
  mentionsChangelog,
  type OffsetWithMetadata,
} from "./commit-metadata.ts";
import { withoutNote } from "./task-note.ts";
import { dependsOnTime, type StoreHistory } from "./task-times.ts";
import type { TopicOutput } from "./writes.ts";

/** By `topicPartitionKey`. */
export type Positions = ReadonlyMap<string, Position>;

/** A search reads this many offsets at the end of the topic first, and then ever more before them. */
const firstSearchOffsets = 256;
/** How many internal topics the position of an input without stores is tied to. */
const otherStateMax = 4;

/** The committed positions whose state still exists. None if the topic is missing or denied. */
export async function readPositions(
  { env, admin, connection, signal }: ClusterAccess,
  application: string,
  topics: TopicListings,
): Promise<Positions> {
  const topic = positionsName(application);
  const positions = new Map<string, Position>();
  if (!topics.has(topic)) return positions;
  try {
    if ((await endOf(admin, topic)) === 0) return positions;
    const consumer = { isolation: "readCommitted", offsetReset: "earliest" } as const;
    const existing = new Set([...topics.values()].map(({ topicId }) => shortId(topicId)));
    for (const [key, value] of await readTable({ env, connection, topic, consumer }, signal)) {
      const position = decodePosition(key, value);
      if (position?.state.some((id) => existing.has(id))) positions.set(key, position);
    }
  } catch (error) {
    if (!isUnusable(error)) throw error;
    warnUnusable(env.log, application, "read", error);
  }
  return positions;
}

/** A lookup of offsets alone would wait for a topic that has been deleted. */
async function endOf(admin: AdminClient, topic: string): Promise<number> {
  const [[end]] = await Promise.all([
    admin.listOffsets({ topic, at: "latest" }),
    admin.describeTopics([topic]),
  ]);
  return end!.offset;
}

function isUnusable(error: unknown): boolean {
  return isRefusal(error) || hasClientCode(error, "UNKNOWN_TOPIC");
}

export function warnUnusable(
  log: ClusterAccess["env"]["log"],
  application: string,
  how: "read" | "written",
  error: unknown,
): void {
  const effect =
    "so the application cannot continue after its offsets expire, or notice that they were moved";
  const text = `${positionsName(application)} cannot be ${how}, ${effect}`;
  log.warn({ application, reason: asError(error).message }, text);
}

interface Input extends Pick<InputFacts, "stores"> {
  readonly source: SourceSpec;
  readonly state: Position["state"];
}

export interface PositionSettings {
  readonly plan: Plan;
  readonly topics: TopicListings;
  /** See `InputFacts.isOutdated`. */
  readonly isOutdated: boolean;
  readonly start?: ResetStart | null;
  /** The changelogs with `ManifestEntry.isBackfilled`. */
  readonly backfilled?: readonly string[];
}

/** The reads that tasks which start together share. */
export interface PositionReads {
  committed(): Promise<Positions>;
  /** The value of a `timesKey`, or "". */
  handedOver(key: string): Promise<string>;
  /** All offsets of the group. */
  offsets(requireStable: boolean): Promise<readonly GroupOffset[]>;
  /** Rejects with ClientError UNKNOWN_TOPIC. */
  topicIdOf(topic: string): Promise<string>;
  /** The last offset that was written for the partition, even by a transaction that did not commit. */
  lastWritten(partition: TopicPartition): Promise<number>;
  /** The offset up to which results may have been sent, or -1. */
  emittedUpTo(partition: TopicPartition): Promise<number>;
}

export class PositionLog {
  /** By topic. */
  readonly inputs: ReadonlyMap<string, Input>;
  readonly #access: ClusterAccess;
  readonly #settings: PositionSettings;
  readonly #topic: string;
  /** By `timesKey`: metadata that the next commit overwrites, although another task needs its times. */
  readonly #handovers = new Map<string, string>();
  #isWritable: boolean;

  constructor(access: ClusterAccess, settings: PositionSettings) {
    this.inputs = inputsOf(settings);
    this.#access = access;
    this.#settings = settings;
    this.#topic = positionsName(settings.plan.applicationId);
    this.#isWritable = this.#exists;
  }

  /** See `TaskContext.fromMs`. */
  get fromMs(): ReadonlyMap<string, number> {
    const { fromMs, stores = [] } = this.#settings.start ?? {};
    return new Map(stores.map((store) => [store, fromMs ?? 0]));
  }

  get #exists(): boolean {
    return this.#settings.plan.internalTopics.length > 0 && this.#settings.topics.has(this.#topic);
  }

  // ---- Writing ----

  recordsOf(offsets: readonly (OffsetCommit & Pick<Position, "topicId">)[]): TopicOutput[] {
    if (!this.#isWritable || offsets.length === 0) return [];
    const positions = offsets.map((offset): [string, string] => {
      const { state } = this.inputs.get(offset.topic)!;
      const metadata = withoutNote(offset.metadata ?? "");
      return [topicPartitionKey(offset), encodePosition({ ...offset, state, metadata })];
    });
    const output = this.#outputOf([...this.#handovers, ...positions]);
    // If the commit fails, the tasks restart and find them again.
    this.#handovers.clear();
    return [output];
  }

  #outputOf(entries: readonly (readonly [key: string, value: string])[]): TopicOutput {
    const shared = { timestamp: this.#access.env.clock.wallMs(), partition: 0 };
    const records = entries.map(([key, text]) => ({
      ...shared,
      key: Buffer.from(key),
      value: Buffer.from(text),
    }));
    return { topic: this.#topic, records };
  }

  /** Preserves the times in a task's last commits for its stores that now belong to other tasks. */
  handOver(from: PlannedSubTopology, partition: number, commits: readonly string[]): void {
    for (const other of this.#settings.plan.subTopologies) {
      for (const id of other.number === from.number ? [] : this.#timedChangelogs(other).values()) {
        const [latest] = commits
          .filter((commit) => mentionsChangelog(commit, id))
          .sort((one, another) => decodeChangelogEnd(another, id) - decodeChangelogEnd(one, id));
        if (latest !== undefined) this.#handovers.set(timesKey(id, partition), withoutNote(latest));
      }
    }
  }

  /** The changelog ids by store; none if the sub-topology does not depend on stream time. */
  #timedChangelogs({ operators, stores }: PlannedSubTopology): Map<string, string> {
    const { plan, topics } = this.#settings;
    const timed = operators.some(dependsOnTime) ? stores : [];
    return new Map(
      timed.map((store) => {
        const { name, topicId } = topics.get(changelogName(plan.applicationId, store))!;
        return [store.name, topicId === zeroUuid ? name : topicId];
      }),
    );
  }

  /** The records that `emittedUpTo` reads; null if there are none. */
  emittedRecordsOf(offsets: readonly OffsetCommit[]): TopicOutput | null {
    if (!this.#isWritable || offsets.length === 0) return null;
    return this.#outputOf(offsets.map((each) => [emittedKey(each), String(each.offset)]));
  }

  /** If a write has failed because the topic is unusable, writes no more, and returns a transient error. */
  restartIfRefused(error: unknown): Error | null {
    for (let cause = error; this.#isWritable && cause instanceof Error; cause = cause.cause) {
      if (!isUnusable(cause) || !cause.message.includes(this.#topic)) continue;
      this.#isWritable = false;
      warnUnusable(this.#access.env.log, this.#settings.plan.applicationId, "written", cause);
      const text = "the positions cannot be written, so they are left out of the commits";
      return new ClientError("TRANSACTION_ABORTED", text, { cause: error, retriable: true });
    }
    return null;
  }

  // ---- Starting ----

  /** To be called after the group's offsets were fetched, which waits for their transactions. */
  beginReads(): PositionReads {
    const { plan, topics } = this.#settings;
    const search = new PositionSearch(this.#access, this.#topic);
    let committed: Promise<Positions> | undefined;
    const last = (key: string): Promise<string> => (this.#exists ? search.find(key) : Promise.resolve(""));
    const ids = new Map<string, Promise<string>>();
    const describe = async (topic: string): Promise<string> =>
      (await this.#access.admin.describeTopics([topic]))[0]!.topicId;
    const listings = new Map<boolean, Promise<readonly GroupOffset[]>>();
    // A search of its own, because the other one may have begun before the handover was written.
    const handovers = new PositionSearch(this.#access, this.#topic);
    return {
      handedOver: (key) => handovers.find(key),
      offsets: (requireStable) => {
        if (!listings.has(requireStable))
          listings.set(
            requireStable,
            this.#access.admin.listGroupOffsets(plan.applicationId, { requireStable }),
          );
        return listings.get(requireStable)!;
      },
      topicIdOf: (topic) => {
        if (!ids.has(topic)) ids.set(topic, describe(topic));
        return ids.get(topic)!;
      },
      committed: () => {
        committed ??= this.#exists
          ? readPositions(this.#access, plan.applicationId, topics)
          : Promise.resolve(new Map());
        return committed;
      },
      lastWritten: async (partition) => {
        const key = topicPartitionKey(partition);
        return decodePosition(key, await last(key))?.offset ?? -1;
      },
      emittedUpTo: async (partition) => Number((await last(emittedKey(partition))) || -1),
    };
  }

  /** Null if the consumer decides. Throws StreamsError STATE_UNUSABLE. */
  async startOf(
    place: TopicPartition,
    committed: OffsetWithMetadata | null,
    reads: PositionReads,
  ): Promise<InputStart | null> {
    try {
      return (
        (await this.#reconcile(place, committed, reads)) ?? (await this.#startAfterReset(place, committed))
      );
    } catch (error) {
      // A source that was deleted must not hold up the others.
      if (hasClientCode(error, "UNKNOWN_TOPIC")) return null;
      throw error;
    }
  }

  /** `hasOffsets` is true if the group has one for each partition of the task. */
  async historyOf(
    subTopology: PlannedSubTopology,
    partition: number,
    hasOffsets: boolean,
    reads: PositionReads,
  ): Promise<StoreHistory> {
    const { plan, backfilled: names = [] } = this.#settings;
    const changelogIds = this.#timedChangelogs(subTopology);
    const backfilled = [...changelogIds].flatMap(([name, id]) =>
      names.includes(changelogName(plan.applicationId, { name })) ? [id] : [],
    );
    if (changelogIds.size === 0) return { changelogIds, backfilled, formerCommits: [] };
    const isFormer = (commit: TopicPartition & OffsetWithMetadata): boolean =>
      commit.partition === partition &&
      !subTopology.topics.has(commit.topic) &&
      [...changelogIds.values()].some((id) => mentionsChangelog(commit.metadata, id));
    const offsets = (await reads.offsets(false)).some(isFormer) ? await reads.offsets(true) : [];
    // The offsets of a former source may have expired, or been deleted with it.
    const positions = hasOffsets ? [] : [...(await reads.committed()).values()];
    const formerCommits = [...offsets, ...positions].filter(isFormer).map(({ metadata }) => metadata);
    // Last, because they are written before the commits that were just read are overwritten.
    for (const id of positions.length > 0 ? changelogIds.values() : [])
      formerCommits.push(await reads.handedOver(timesKey(id, partition)));
    return { changelogIds, backfilled, formerCommits };
  }

  async #reconcile(
    place: TopicPartition,
    committed: OffsetWithMetadata | null,
    reads: PositionReads,
  ): Promise<InputStart | null> {
    const { plan, isOutdated } = this.#settings;
    if (plan.internalTopics.length === 0) return null;
    await this.#checkNotMoved(reads);
    const { topic, partition } = place;
    const { source, stores } = this.inputs.get(topic)!;
    const isOwn = committed !== null && isOwnOffset(committed);
    const find = async (): Promise<Position | null> =>
      (await reads.committed()).get(topicPartitionKey(place)) ?? null;
    let position = isOwn ? null : await find();
    if (committed === null && position === null) return null;
    const topicId = await reads.topicIdOf(topic);
    const bounds = await this.#boundsOf(place).catch((error: unknown) => {
      // A partition without a leader must not make all tasks restart.
      if (isOwn && isRetriable(error)) return { logStart: 0, logEnd: Number.POSITIVE_INFINITY };
      throw error;
    });
    // Offsets that were restored from a backup look like Streams' own, but can be behind the state.
    const couldRepeat = isOwn && committed.offset < bounds.logEnd && (source.isInternal || stores.length > 0);
    if (couldRepeat && (await reads.lastWritten(place)) > committed.offset) position = await find();
    const isRecreated = position !== null && isOfEarlierTopic(position, topicId, bounds.logEnd);
    const input = {
      application: plan.applicationId,
      topic,
      partition,
      isInternal: source.isInternal,
      stores,
    };
    const facts = { ...input, ...bounds, committed, position, isRecreated, isOutdated };
    const lineage = isRecreated && (await lineageFrom(this.#access.admin, topic, position!.topicId ?? ""));
    if (!lineage) return decideStart(facts);
    return startInRestored(facts, isCopy(lineage) ? null : (lineage.copiedEnds[partition] ?? bounds.logEnd));
  }

  /** An instance that follows a failover gets its tasks before it has looked at its topics again. */
  async #checkNotMoved(reads: PositionReads): Promise<void> {
    const { plan, topics } = this.#settings;
    const known = topics.get(plan.internalTopics[0]!.name);
    if (known === undefined) return;
    const topicId = await reads.topicIdOf(known.name).catch((error: unknown) => {
      if (isUnusable(error)) return known.topicId;
      throw error;
    });
    if (topicId !== known.topicId && (await lineageFrom(this.#access.admin, known.name, known.topicId)))
      throw movedError(plan.applicationId);
  }

  async #boundsOf(place: TopicPartition): Promise<Pick<InputFacts, "logStart" | "logEnd">> {
    const [logStart, logEnd] = await Promise.all([
      this.#list(place, "earliest"),
      this.#list(place, "latest"),
    ]);
    return { logStart, logEnd };
  }

  async #list(
    { topic, partition }: TopicPartition,
    at: "earliest" | "latest" | { readonly timestamp: number },
  ): Promise<number> {
    const { admin } = this.#access;
    const list = async (): Promise<number> => (await admin.listOffsets({ topic, partition, at }))[0]!.offset;
    return await list().catch(async (error: unknown) => {
      if (!hasClientCode(error, "INVALID_OPTION")) throw error;
      // The partition is newer than the client's metadata.
      await admin.waitForTopic(topic);
      return await list();
    });
  }

  async #startAfterReset(
    place: TopicPartition,
    committed: OffsetWithMetadata | null,
  ): Promise<InputStart | null> {
    const { plan, start, topics } = this.#settings;
    const { source } = this.inputs.get(place.topic)!;
    if (!start || committed !== null || source.isInternal) return null;
    const { fromMs, sources = [], ends = [] } = start;
    const end = ends.find(({ topic }) => topic === place.topic);
    if (end !== undefined && !source.isTable) {
      const skipped = end.topicId === topics.get(place.topic)?.topicId ? end.offsets[place.partition] : 0;
      return {
        offset: Math.max(skipped ?? 0, await this.#list(place, "earliest")),
        metadata: "",
        warnings: [],
      };
    }
    if (fromMs === null || place.partition >= (new Map(sources).get(place.topic) ?? 0)) return null;
    const isTable = feedsOnlyTables(
      source,
      plan.subTopologies.flatMap(({ operators }) => operators),
    );
    // The end comes first, so that a record that arrives between the two requests is not passed over.
    const otherwise = await this.#list(place, isTable ? "earliest" : "latest");
    const found = isTable ? -1 : await this.#list(place, { timestamp: fromMs });
    return { offset: found < 0 ? otherwise : found, metadata: "", warnings: [] };
  }
}

function isOfEarlierTopic({ topicId, offset }: Position, currentId: string, logEnd: number): boolean {
  return topicId === undefined || currentId === zeroUuid ? offset > logEnd : topicId !== currentId;
}

function inputsOf({ plan, topics }: PositionSettings): Map<string, Input> {
  const operators = plan.subTopologies.flatMap((subTopology) => subTopology.operators);
  const idOf = (name: string): string | undefined =>
    topics.get(changelogName(plan.applicationId, { name }))?.topicId;
  const otherIds = plan.internalTopics.slice(0, otherStateMax).map(({ name }) => topics.get(name)?.topicId);
  const inputs = new Map<string, Input>();
  for (const subTopology of plan.subTopologies) {
    for (const [source, read] of Map.groupBy(subTopology.topics, ([, input]) => input.source)) {
      const { all, cumulative } = storesReachedBy(source, operators);
      const ids = all.size > 0 ? [...all].map(idOf) : otherIds;
      const state = ids.filter((id) => id !== undefined).map(shortId);
      const stores = [...cumulative].map((name) => ({ name, changelogId: idOf(name) }));
      for (const [topic] of read) inputs.set(topic, { source, state, stores });
    }
  }
  return inputs;
}

/** Reads the topic backward, only as far as needed. It does not wait for other instances' transactions. */
class PositionSearch {
  readonly #access: ClusterAccess;
  readonly #topic: string;
  readonly #values = new Map<string, Uint8Array | null>();
  /** The records from this offset on have been read. */
  #first: number | null = null;
  #offsets = firstSearchOffsets;
  #reading: Promise<void> | null = null;

  constructor(access: ClusterAccess, topic: string) {
    this.#access = access;
    this.#topic = topic;
  }

  /** The last value of the key, or "". */
  async find(key: string): Promise<string> {
    while (!this.#values.has(key) && this.#first !== 0) {
      this.#reading ??= this.#readMore()
        .catch((error: unknown) => {
          if (!isUnusable(error)) throw error;
          this.#first = 0;
        })
        .finally(() => {
          this.#reading = null;
        });
      await this.#reading;
    }
    return Buffer.from(this.#values.get(key) ?? []).toString();
  }

  async #readMore(): Promise<void> {
    const { admin, signal } = this.#access;
    const topic = this.#topic;
    const end = this.#first ?? (await endOf(admin, topic));
    const first = Math.max(0, end - this.#offsets);
    const found = new Map<string, Uint8Array | null>();
    if (first < end) {
      await using consumer = openReader(this.#access, "readUncommitted");
      await consumer.assign([{ topic, partition: 0, from: { offset: first }, to: { offset: end } }]);
      for await (const { records } of consumer.batches())
        for (const { key, value } of records) found.set(Buffer.from(key ?? []).toString(), value);
      signal?.throwIfAborted();
    }
    for (const [key, value] of found) if (!this.#values.has(key)) this.#values.set(key, value);
    this.#first = first;
    this.#offsets *= 32;
  }
}
