// shell: finds a consistent state of a running cluster, with nothing but read rights.
//
// Whatever refers to something else is read before it: the starts of the logs, then groups' offsets, then the
// ends of Connect's offsets, then those of the records, and last that of their schemas. Transactions are cut
// in between (transaction-cut.ts). If leaders or topics change meanwhile, it tries again.
import { messageOf } from "../../../base/message-of.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { describeProducers } from "../../../client/admin/open-transactions.ts";
import { describeTransactions, listTransactions } from "../../../client/admin/transaction-calls.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { type TopicPartition, topicPartitionKey } from "../../../client/topic-partition.ts";
import { offsetsOf, someOf } from "../mirror/ends.ts";
import { groupFilter, type Selection, schemasTopic, topicFilter } from "../mirror/selection.ts";
import { readLogs } from "./read-logs.ts";
import { groupProblems, readGroups, type SourceGroups, withCommits } from "./source-groups.ts";
import { type SourceTopic, type SourceTopics, sourceTopics } from "./source-topics.ts";
import {
  type Boundary,
  boundaryBetween,
  CutWindow,
  cutTransactions,
  offsetsTopic,
} from "./transaction-cut.ts";

export interface PartitionCut {
  readonly start: number;
  readonly end: number;
  readonly undone: readonly number[];
}

export interface Cut extends SourceGroups {
  readonly takenMs: number;
  readonly source: SourceTopics;
  /** The selected ones. */
  readonly topics: readonly SourceTopic[];
  /** By `topicPartitionKey`, without the partitions that have no leader. */
  readonly partitions: ReadonlyMap<string, PartitionCut>;
  /** False if some groups have no coordinator, and so are in no list. */
  readonly listsAllGroups: boolean;
  readonly problems: readonly string[];
}

type Partition = TopicPartition & { readonly topicId: string };
type Offsets = Map<string, number>;

const attemptsMax = 10;
const attemptsMs = 30_000;
/** How long one attempt looks for the boundaries of busy producers. */
const samplingMs = 2_000;
const samplesMax = 200;
const windowOptions = { fetchBytes: 1024 * 1024, patienceMs: 2_000 };

/** After a few attempts, returns the last one with its problems. */
export async function takeCut(env: ClientEnv, calls: AdminCalls, selection: Selection): Promise<Cut> {
  const endMs = env.clock.monotonicMs() + attemptsMs;
  for (let attempt = 1; ; attempt++) {
    const isLast = (): boolean => attempt === attemptsMax || env.clock.monotonicMs() > endMs;
    const source = await sourceTopics(calls);
    const taking = new CutAttempt(env, calls, selection, source);
    const cut = await taking.run().catch(async (error) => {
      // A topic was deleted, or a partition has lost its leader.
      if (attempt < attemptsMax && (await taking.hasChanged())) return null;
      throw error;
    });
    if (cut !== null && (cut.problems.length === 0 || isLast())) return cut;
    await calls.cluster.sleeper.sleep(50 * attempt);
  }
}

class CutAttempt {
  readonly #env: ClientEnv;
  readonly #calls: AdminCalls;
  readonly #selection: Selection;
  readonly #source: SourceTopics;
  readonly #topics: readonly SourceTopic[];
  /** Those with a leader, of the selected topics and of __consumer_offsets. */
  readonly #partitions: readonly Partition[];
  readonly #problems: string[] = [];

  constructor(env: ClientEnv, calls: AdminCalls, selection: Selection, source: SourceTopics) {
    this.#env = env;
    this.#calls = calls;
    this.#selection = selection;
    this.#source = source;
    this.#topics = this.#watchedIn(source).filter(({ isInternal }) => !isInternal);
    this.#partitions = this.#watchedIn(source).flatMap(({ name: topic, topicId, epochs }) =>
      epochs.flatMap((epoch, partition) => (epoch === null ? [] : [{ topic, topicId, partition }])),
    );
  }

  #watchedIn({ topics }: SourceTopics): SourceTopic[] {
    const isSelected = topicFilter(this.#selection);
    return topics.filter(({ name, isInternal }) => (isInternal ? name === offsetsTopic : isSelected(name)));
  }

  async hasChanged(): Promise<boolean> {
    const now = this.#watchedIn(await sourceTopics(this.#calls));
    return JSON.stringify(now) !== JSON.stringify(this.#watchedIn(this.#source));
  }

  async #offsets(place: "start" | "stable" | "end", partitions = this.#partitions): Promise<Offsets> {
    const offsets = await offsetsOf(this.#calls, partitions, place);
    return new Map(partitions.map((one, at) => [topicPartitionKey(one), offsets[at]!]));
  }

  async run(): Promise<Cut> {
    const calls = this.#calls;
    const names = new Set(this.#topics.map(({ name }) => name));
    const isWanted = ({ topic }: TopicPartition): boolean => names.has(topic);
    const isSelected = groupFilter(this.#selection);
    for (const { topic } of this.#partitions) calls.cluster.track(topic);
    await calls.cluster.refreshedAtOnce();
    const takenMs = Math.floor(this.#env.clock.wallMs());
    const stable = await this.#offsets("stable");
    const starts = await this.#offsets("start");
    const before = await this.#offsets("end");
    const read = await readGroups(calls, isSelected, isWanted);
    const { boundaries, unbounded } = await this.#findBoundaries();
    const ends: Offsets = new Map();
    for (const stage of [0, 1, 2]) {
      const some = this.#partitions.filter(({ topic }) => stageOf(topic) === stage);
      for (const [key, end] of await this.#offsets("end", some)) ends.set(key, end);
    }
    const isBack = [...ends].some(([key, end]) => end < before.get(key)!);
    if (isBack || (await this.hasChanged()))
      this.#problems.push("leaders or topics kept changing, so its partitions may end at different times");

    const windows = this.#partitions.map((one) => {
      const key = topicPartitionKey(one);
      const range = { stable: stable.get(key)!, from: before.get(key)!, end: ends.get(key)! };
      return new CutWindow(one, range, this.#env.codecs);
    });
    const isUnsettled = (one: TopicPartition): boolean =>
      stable.get(topicPartitionKey(one))! < before.get(topicPartitionKey(one))!;
    await this.#readWindows(windows, isUnsettled);
    await this.#checkProducers(windows.filter(isWanted), boundaries, unbounded);
    const { undone, offsets, groupsAhead } = cutTransactions(windows, boundaries);
    if (groupsAhead.some(isSelected))
      this.#problems.push(`these groups may process some records twice: ${someOf(groupsAhead)}`);

    const listsAllGroups = this.#source.topics.every(
      ({ name, epochs }) => name !== offsetsTopic || !epochs.includes(null),
    );
    if (!listsAllGroups)
      this.#problems.push(
        "some groups had no coordinator, and are as in the previous checkpoint. See `ottla cluster status`",
      );
    const cutOf = (key: string): PartitionCut => ({
      start: Math.min(starts.get(key)!, ends.get(key)!),
      end: ends.get(key)!,
      undone: undone.get(key) ?? [],
    });
    const commits = offsets.filter((one) => isSelected(one.group) && !read.errors.has(one.group));
    return {
      takenMs,
      source: this.#source,
      topics: this.#topics,
      partitions: new Map([...ends.keys()].map((key) => [key, cutOf(key)])),
      groups: withCommits(read.groups, commits),
      errors: read.errors,
      listsAllGroups,
      problems: [...this.#problems, ...groupProblems(read)],
    };
  }

  /** By producer id. Kafka before 3.0 lists none. */
  async #transactionalIds(): Promise<Map<number, string>> {
    const listed = await listTransactions(this.#calls, {}).catch((error) => {
      if (hasClientCode(error, "UNSUPPORTED_BY_BROKER")) return [];
      throw error;
    });
    return new Map(listed.map(({ producerId, transactionalId }) => [producerId, transactionalId]));
  }

  /** `unbounded` has the transactional ids of the producers for which it has found none. */
  async #findBoundaries(): Promise<{ boundaries: Map<number, Boundary>; unbounded: Map<number, string> }> {
    const { clock } = this.#env;
    const describe = (ids: readonly string[]): ReturnType<typeof describeTransactions> =>
      describeTransactions(this.#calls, ids, { skipMissing: true });
    const boundaries = new Map<number, Boundary>();
    let left = await describe([...new Set((await this.#transactionalIds()).values())]);
    const endMs = clock.monotonicMs() + samplingMs;
    for (let count = 0; left.length > 0 && count < samplesMax; count++) {
      if (count > 1 && clock.monotonicMs() > endMs) break;
      const ends = await this.#offsets("end");
      const described = await describe(left.map(({ transactionalId }) => transactionalId));
      const now = new Map(described.map((one) => [one.transactionalId, one]));
      left = left.flatMap((before) => {
        const after = now.get(before.transactionalId);
        const boundary = boundaryBetween(before, after, ends);
        if (boundary !== null) boundaries.set(before.producerId, boundary);
        return boundary === null ? [after!] : [];
      });
    }
    return { boundaries, unbounded: new Map(left.map((one) => [one.producerId, one.transactionalId])) };
  }

  /** Also notes the producers whose transactions were open before, and have written nothing since. */
  async #readWindows(
    windows: CutWindow[],
    isUnsettled: (partition: TopicPartition) => boolean,
  ): Promise<void> {
    const errors = await readLogs(this.#env, this.#calls, windows, windowOptions);
    const data = windows.filter((one) => one.topic !== offsetsTopic && !errors.has(one));
    const unsettled = data.filter(isUnsettled);
    // A topic that this user may not read is reported when it is copied.
    const isDenied = (error: unknown): boolean => hasBrokerCode(error, "TOPIC_AUTHORIZATION_FAILED");
    for (const ofTopic of Map.groupBy(unsettled, ({ topic }) => topic).values()) {
      const described = await describeProducers(this.#calls, ofTopic).catch((error) =>
        isDenied(error) ? [] : Promise.reject(error),
      );
      for (const [at, { producers }] of described.entries())
        for (const one of producers) if (one.startOffset >= 0) ofTopic[at]!.producerIds.add(one.producerId);
    }
    const [window, error] = [...errors].find(([, one]) => !isDenied(one)) ?? [];
    if (window !== undefined)
      this.#problems.push(`transactions may be partial in ${topicPartitionKey(window)}: ${messageOf(error)}`);
    const readsOffsets =
      windows.some(({ topic }) => topic === offsetsTopic) &&
      !errors.keys().some(({ topic }) => topic === offsetsTopic);
    if (!readsOffsets && data.some(({ producerIds }) => producerIds.size > 0) && (await this.#hasGroups()))
      this.#problems.push(
        `exactly-once applications may process some records twice. Allow this login to read ${offsetsTopic}`,
      );
  }

  async #hasGroups(): Promise<boolean> {
    const { groups, errors } = await readGroups(this.#calls, groupFilter(this.#selection), () => true);
    return groups.some(({ isShare }) => !isShare) || errors.size > 0;
  }

  /** A producer that has appeared during the cut gets a boundary before its first transaction. */
  async #checkProducers(
    windows: readonly CutWindow[],
    boundaries: Map<number, Boundary>,
    unbounded: ReadonlyMap<number, string>,
  ): Promise<void> {
    const lacking = (): number[] =>
      [...new Set(windows.flatMap(({ producerIds }) => [...producerIds]))].filter(
        (id) => !boundaries.has(id),
      );
    if (lacking().length === 0) return;
    for (const id of (await this.#transactionalIds()).keys())
      if (!boundaries.has(id) && !unbounded.has(id)) boundaries.set(id, { epoch: -1 });
    const busy = lacking().flatMap((id) => unbounded.get(id) ?? []);
    if (busy.length > 0)
      this.#problems.push(
        `the last transactions of ${someOf(busy)} may be partial, because they commit without a pause. Use ` +
          "longer transactions, or a client with Kafka 4's transaction protocol",
      );
    const hidden = new Set(lacking().filter((id) => !unbounded.has(id)));
    const topics = windows.filter((one) => !one.producerIds.isDisjointFrom(hidden)).map(({ topic }) => topic);
    if (topics.length > 0)
      this.#problems.push(
        `transactions in ${someOf([...new Set(topics)])} may be partial, because no coordinator lists ` +
          "them. Allow this login to describe all transactional ids. If it may, they are mirrored or hanging",
      );
  }
}

/** Connect's topic of offsets can have any name, but usually says what it is. The order costs nothing. */
function stageOf(topic: string): number {
  if (topic === schemasTopic) return 2;
  return /offset|^_ottla_redrives/i.test(topic) ? 0 : 1;
}
