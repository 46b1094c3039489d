// What the pages poll about groups: their names, the lag of those in view, and one index from topics
// to the groups that read them.
import {
  type GroupFacts,
  hasBrokerCode,
  type LagRow,
  lagRows,
  type TotalLag,
  topicsOf,
  totalDelivery,
  totalLag,
} from "../../../../client/core.ts";
import type { GroupListing, GroupMember, ShareDelivery } from "../../../../client/index.ts";
import type { Survey, SurveyedGroup } from "../../../operations/survey/survey.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import type { ConsoleContext } from "../context.ts";
import { type Problem, ProblemError, problemOf } from "../problem.ts";
import { Source, Sources } from "../source.ts";
import { GlobalReaders } from "../streams/global-readers.ts";
import { Recent, type Sample, withGaps } from "../topics/recent.ts";
import { SharedClients } from "../topics/shared-clients.ts";

export interface GroupList {
  readonly groups: readonly GroupListing[];
  /** Why groups may be missing. */
  readonly problem: Problem | null;
}

export interface GroupSummary extends TotalLag {
  readonly groupId: string;
  readonly state: GroupListing["state"];
  readonly members: number | null;
  readonly topics: readonly string[];
  readonly isStreams: boolean;
  /** Among the readers of a topic: a Streams application that reads it as a global table. */
  readonly isGlobal?: boolean;
  /** Only for a share group. */
  readonly delivery?: ShareDelivery;
  /** The part of `lag` that is not due yet. It does not make a queue count as behind. */
  readonly delayed: number;
  /** The last minutes of known lag, for a sparkline. */
  readonly trend: readonly number[];
  readonly problem: Problem | null;
}

export interface GroupDetail extends GroupSummary, Pick<GroupListing, "type" | "protocolType"> {
  readonly coordinatorId: number | null;
  readonly assignor: string;
  readonly memberList: readonly GroupMember[];
  readonly partitions: readonly LagRow[];
  readonly history: readonly Sample[];
}

export interface TopicReaders {
  readonly topic: string;
  /** With their lag in this topic alone, largest first. */
  readonly groups: readonly GroupSummary[];
  /** False if a group whose topics are unknown may read it too. */
  readonly isComplete: boolean;
}

interface Measured {
  readonly facts: SurveyedGroup;
  readonly rows: readonly LagRow[];
  readonly samples: readonly Sample[];
  readonly summary: GroupSummary;
}

const historyLimits = { stepMs: 5_000, samplesMax: 180, ageMaxMs: 900_000, keysMax: 2_000 };
const gapMs = 25_000;
/** With more groups, only those that a page shows get a history. */
const recordedMax = 1_000;
const trendSamples = 24;
/** For the two sources that ask about every group. */
const allGroupsFreshMs = 4_000;
const worstMax = 5;
const streamsAssignor = "ottla-streams";

const delayedIn = (rows: readonly LagRow[]): number =>
  rows.reduce((sum, { lag, delivery }) => sum + Math.min(lag ?? 0, delivery?.delayed ?? 0), 0);
const dueLag = ({ lag, delayed }: GroupSummary): number => (lag ?? -1) - delayed;
const byLag = (one: GroupSummary, other: GroupSummary): number => dueLag(other) - dueLag(one);
/** Streams groups, and groups that only have offsets on older brokers, have no description. */
const isFailure = (found: unknown): found is Error =>
  found instanceof Error && !hasBrokerCode(found, "GROUP_ID_NOT_FOUND");

export class GroupState {
  readonly list = new Source(() => this.#list());
  /** The key is a JSON list of group ids, or null for all. */
  readonly summaries = new Sources(async (key) => {
    const ids = JSON.parse(key) ?? (await this.list.read()).data.groups.map(({ groupId }) => groupId);
    return (await this.#measure(ids)).map(({ summary }) => summary);
  });
  readonly details = new Sources((id) => this.#detail(id));
  /** The key is a JSON list of topics, or null for all. */
  readonly readers = new Sources((topics) => this.#readers(JSON.parse(topics)));
  readonly worst = new Source(() => this.#worst(), allGroupsFreshMs);
  readonly #index = new Source(() => this.#buildIndex(), allGroupsFreshMs);
  readonly #history = new Recent(historyLimits);
  readonly #survey: Survey;
  readonly #cluster: ClusterState;
  readonly #globals: GlobalReaders;
  #allMeasuredMs = Number.NEGATIVE_INFINITY;
  #listed = new Map<string, GroupListing>();
  #topicsOfGroups = new Map<string, readonly string[]>();

  constructor(context: ConsoleContext) {
    this.#survey = context.shared(SharedClients).survey;
    this.#cluster = context.shared(ClusterState);
    this.#globals = new GlobalReaders(context.admin);
  }

  outdate(): void {
    for (const source of [this.list, this.summaries, this.details, this.readers, this.worst, this.#index])
      source.outdate();
  }

  /** Adds a sample to the history of each group, unless the overview does so. */
  async record(): Promise<void> {
    this.#history.expire(performance.timeOrigin + performance.now());
    if (performance.now() - this.#allMeasuredMs < allGroupsFreshMs) return;
    const { groups } = await this.#list();
    if (groups.length <= recordedMax) await this.#measure(groups.map(({ groupId }) => groupId));
  }

  async #list(): Promise<GroupList> {
    const [listings, topics] = await Promise.all([this.#survey.listGroups(), this.#cluster.topics.read()]);
    const offsetsTopic = topics.data.find(({ name }) => name === "__consumer_offsets");
    let problem: Problem | null = offsetsTopic?.partitions.some(({ leader }) => leader < 0)
      ? { kind: "unavailable", message: "Some partitions of __consumer_offsets have no leader." }
      : null;
    const listed = new Map<string, GroupListing>();
    const responded = new Set<number>();
    for (const { broker, groups } of listings) {
      if (groups instanceof Error) problem = problemOf(groups);
      else {
        responded.add(broker);
        for (const group of groups) listed.set(group.groupId, group);
      }
    }
    for (const [id, group] of this.#listed) {
      if (listed.has(id)) continue;
      // The groups of a silent coordinator have not been deleted.
      if (problem !== null && !responded.has(group.coordinatorId))
        listed.set(id, { ...group, state: "Unknown" });
      else this.#survey.forgetGroup(id);
    }
    this.#listed = listed;
    return { groups: [...listed.keys()].sort().map((id) => listed.get(id)!), problem };
  }

  /** Groups that are not listed are left out, so that a request cannot fill the caches with made-up ids. */
  async #measure(ids: readonly string[]): Promise<Measured[]> {
    if (!ids.every((id) => this.#listed.has(id))) await this.list.read();
    // Offsets are read before log ends. In the other order, a busy group would seem to have no lag.
    const groups = await this.#survey.groups(ids.filter((id) => this.#listed.has(id)));
    const logs = await this.#survey.logs(groups.flatMap(topicsOf));
    const atMs = Math.round(performance.timeOrigin + performance.now());
    return groups.map((facts) => {
      const { groupId, description, offsets } = facts;
      const rows = lagRows(facts, logs);
      const topics = topicsOf(facts);
      // Brokers silently omit the offsets of denied topics. Only the members reveal that there are some.
      const hasHiddenTopics =
        hasBrokerCode(description, "TOPIC_AUTHORIZATION_FAILED") ||
        topics.some((topic) => logs.get(topic) instanceof Error);
      const total = totalLag(facts, rows, hasHiddenTopics);
      const samples = this.#history.record(groupId, { atMs, value: total.isPartial ? null : total.lag });
      const described = description instanceof Error ? null : description;
      const failure = [offsets, description, ...topics.map((topic) => logs.get(topic))].find(isFailure);
      const recent = withGaps(samples.slice(-trendSamples), gapMs).map(({ value }) => value);
      const listedState = isFailure(description) ? undefined : this.#listed.get(groupId)?.state;
      const summary: GroupSummary = {
        groupId,
        ...total,
        delayed: delayedIn(rows),
        state: described?.state ?? listedState ?? "Unknown",
        members: described?.members.length ?? null,
        topics,
        isStreams: described?.assignor === streamsAssignor,
        ...(facts.shared && { delivery: totalDelivery(facts.shared) }),
        trend: recent.slice(recent.lastIndexOf(null) + 1) as number[],
        problem: failure === undefined ? null : problemOf(failure),
      };
      return { facts, rows, samples, summary };
    });
  }

  async #detail(id: string): Promise<GroupDetail> {
    const { data, problem } = await this.list.read();
    const listing = data.groups.find(({ groupId }) => groupId === id);
    const [found] = listing === undefined ? [] : await this.#measure([id]);
    if (listing === undefined || found === undefined) {
      const doubt = problem ?? data.problem;
      if (doubt !== null) throw new ProblemError("unavailable", doubt.message);
      throw new ProblemError("missing", "This group does not exist, or the console's login may not see it.");
    }
    const { description } = found.facts;
    const described = description instanceof Error ? null : description;
    return {
      ...found.summary,
      type: listing.type,
      protocolType: listing.protocolType,
      coordinatorId: described?.coordinator.id ?? null,
      assignor: described?.assignor ?? "",
      memberList: described?.members ?? [],
      partitions: found.rows,
      history: withGaps(found.samples, gapMs),
    };
  }

  async #buildIndex(): Promise<{ groups: Map<string, string[]>; isComplete: boolean }> {
    const { data, problem } = await this.list.read();
    const all = await this.#survey.groups(data.groups.map(({ groupId }) => groupId));
    const hasGlobals = await this.#globals.refresh(all);
    const before = this.#topicsOfGroups;
    const topicsNow = (facts: GroupFacts): readonly string[] =>
      (facts.offsets instanceof Error && before.get(facts.groupId)) || topicsOf(facts);
    this.#topicsOfGroups = new Map(all.map((facts) => [facts.groupId, topicsNow(facts)]));
    const groups = new Map<string, string[]>();
    for (const [id, topics] of this.#topicsOfGroups)
      for (const topic of new Set([...topics, ...this.#globals.topicsOf(id)]))
        (groups.get(topic) ?? groups.set(topic, []).get(topic)!).push(id);
    const isComplete = (problem ?? data.problem) === null && !all.some(({ offsets }) => isFailure(offsets));
    return { groups, isComplete: isComplete && hasGlobals };
  }

  async #readers(names: readonly string[] | null): Promise<TopicReaders[]> {
    const topics = names ?? (await this.#cluster.topics.read()).data.map(({ name }) => name);
    const { data: index, problem } = await this.#index.read();
    const ids = new Set(topics.flatMap((topic) => index.groups.get(topic) ?? []));
    const measured = new Map((await this.#measure([...ids])).map((one) => [one.facts.groupId, one]));
    return topics.map((topic) => {
      const found = (index.groups.get(topic) ?? []).flatMap((id) => measured.get(id) ?? []);
      const groups = found.map(({ facts, rows, summary }) => {
        const own = rows.filter((row) => row.topic === topic);
        const isGlobal = this.#globals.topicsOf(facts.groupId).includes(topic);
        return {
          ...summary,
          ...totalLag(facts, own),
          delayed: delayedIn(own),
          isGlobal,
          topics: [],
          trend: [],
        };
      });
      return { topic, groups: groups.sort(byLag), isComplete: index.isComplete && problem === null };
    });
  }

  async #worst(): Promise<{ groups: GroupSummary[]; total: number; unknown: number; isComplete: boolean }> {
    const { data, problem } = await this.list.read();
    // Holds the recorder off: it would send the same requests on the same connections, and delay the page.
    this.#allMeasuredMs = Number.POSITIVE_INFINITY;
    const measured = await this.#measure(data.groups.map(({ groupId }) => groupId)).finally(() => {
      this.#allMeasuredMs = performance.now();
    });
    const all = measured.map(({ summary }) => summary);
    const behind = all.filter((one) => dueLag(one) > 0);
    return {
      groups: behind.sort(byLag).slice(0, worstMax),
      total: all.length,
      unknown: all.filter(({ isPartial }) => isPartial).length,
      isComplete: (problem ?? data.problem) === null,
    };
  }

  /** A new group of the same name should not inherit the history. */
  forget(groupId: string): void {
    this.#history.forget(groupId);
  }
}
