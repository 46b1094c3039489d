// shell: chooses the start offset of partitions without a committed offset, according to `offsetReset`. With
// "latest", partitions that existed when the group subscribed are read from the end, and later ones from the
// beginning, so that the group misses none of their records. If the group's commits do not say which is
// which, as those of another client do not, a partition starts after the time of the last record consumed.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { listOffsetsAt, type OffsetQuery, type OffsetResult } from "../cluster/list-offsets.ts";
import { areDifferentTopics } from "../cluster/metadata-cache.ts";
import type { ConsumerSettings } from "../consumer/consumer-options.ts";
import { asError, isRefusal, isRetriable } from "../errors.ts";
import { emitEvent } from "../events.ts";
import type { TopicPartition } from "../topic-partition.ts";
import { Baseline } from "./baseline.ts";
import type { CommittedOffsets } from "./committed-offsets.ts";
import type { Subscription } from "./group-options.ts";
import { lastConsumedTimes } from "./last-consumed.ts";
import type { CommittedOffset } from "./offset-commit.ts";
import type { TopicLookup } from "./topic-lookup.ts";

const attemptMs = 30_000;
/** How many topics a warning names. */
const namedTopicsMax = 10;

export interface StartRole {
  /** The application did not set `offsetReset`. */
  readonly isResetDefaulted: boolean;
  /** False if the metadata of the commits belongs to another part of Ottla, even where it is empty. */
  readonly writesMarks: boolean;
  /**
   * Since when a partition counts as added. The group's commits say nothing about that if its members do not
   * commit their starts.
   */
  readonly addedSince: "groupStart" | "subscription" | "never";
}

interface StartOffsetsDeps extends StartRole {
  readonly env: ClientEnv;
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  readonly groupId: string;
  readonly offsets: CommittedOffsets;
  readonly topics: TopicLookup;
  /** Retry topics of a run are always read from the log start. */
  readonly isRetryTopic: (topic: string) => boolean;
  readonly offsetResetOf: (topic: string) => ConsumerSettings["offsetReset"];
  readonly lookUp: (queries: readonly OffsetQuery[]) => Promise<OffsetResult[]>;
}

interface PartitionOfTopic extends TopicPartition {
  readonly topicId: Uuid | null;
}

export interface Start extends TopicPartition {
  readonly offset: number;
  readonly leaderEpoch: number;
  /** How many offsets of the log lie before it. */
  readonly skipped: number;
}

export class StartOffsets {
  readonly #deps: StartOffsetsDeps;
  /** Null unless some topic starts at "latest". It outlasts the subscription, for the last commit. */
  #baseline: Baseline | null = null;
  /** See `Baseline.inheritAtStart`. */
  #unmarked: ReadonlyMap<string, readonly CommittedOffset[]> = new Map();
  #isSubscribed = false;
  #loadingBaseline: Promise<void> = Promise.resolve();
  /** The group had committed offsets when this member subscribed. */
  #hadOffsets = false;

  constructor(deps: StartOffsetsDeps) {
    this.#deps = deps;
  }

  /** Resolves once the baseline of the current subscription is known. Never rejects. */
  get ready(): Promise<void> {
    return this.#loadingBaseline;
  }

  /** The member subscribes or changes its subscription. */
  subscribed(subscription: Subscription): void {
    const { settings, offsetResetOf, addedSince } = this.#deps;
    if (addedSince === "never") return;
    const resets =
      subscription.kind === "names"
        ? subscription.topics.map(offsetResetOf)
        : Object.values(settings.offsetResetByTopic);
    if (![settings.offsetReset, ...resets].includes("latest")) return;
    this.#loadingBaseline = this.#loadingBaseline
      .then(() => this.#findBaseline(subscription))
      .catch(() => {});
  }

  /** The member leaves. The group may be deleted and start again before it returns. */
  unsubscribed(): void {
    this.#loadingBaseline = this.#loadingBaseline.then(() => {
      this.#isSubscribed = false;
    });
  }

  /** The metadata for a commit that has none of its own; may be empty. */
  markFor(topic: string, topicId: Uuid | undefined): string {
    return this.#deps.writesMarks ? (this.#baseline?.markFor(topic, topicId) ?? "") : "";
  }

  /** Returns one result per partition, in the same order. Rejects like `lookUp`. */
  async find(partitions: readonly PartitionOfTopic[]): Promise<Start[]> {
    const { offsetResetOf, isRetryTopic, lookUp, cluster, offsets } = this.#deps;
    const { earliest, latest } = listOffsetsAt;
    const found = await lookUp(
      partitions.map(({ topic, partition }) => {
        const isFromStart =
          offsetResetOf(topic) === "earliest" ||
          isRetryTopic(topic) ||
          offsets.isResetToEarliest({ topic, partition });
        return { topic, partition, timestamp: isFromStart ? earliest : latest };
      }),
    );
    // If the end is offset 0, the partition is empty, and its first record will be read anyway.
    const ends = found.filter(({ timestamp, offset }) => timestamp === latest && offset > 0);
    if (ends.length > 0) {
      await this.#loadingBaseline;
      // Members that subscribed earlier may have committed since.
      this.#baseline?.inherit(await this.#allCommitted());
    }
    const logStarts = await lookUp(ends.map((end) => ({ ...end, timestamp: earliest })));
    const logStartOf = new Map(ends.map((end, index) => [end, logStarts[index]!]));
    const unmarkedStarts = await this.#unmarkedStarts(ends);
    return found.map((result, index) => {
      const { topic, partition, topicId } = partitions[index]!;
      // The topic has just been replaced, and the offset may belong to the other topic of this name.
      if (areDifferentTopics(topicId, cluster.cache.topic(topic)?.topicId))
        return { topic, partition, offset: 0, leaderEpoch: -1, skipped: 0 };
      const logStart = logStartOf.get(result) ?? result;
      const isAdded = this.#baseline?.isAdded(topic, partition, topicId ?? undefined) === true;
      const { offset, leaderEpoch } = isAdded ? logStart : (unmarkedStarts.get(result) ?? result);
      return { topic, partition, offset, leaderEpoch, skipped: Math.max(0, offset - logStart.offset) };
    });
  }

  /** For those of these partitions that start before their end although no mark says that they are new. */
  async #unmarkedStarts(ends: readonly OffsetResult[]): Promise<Map<OffsetResult, OffsetResult>> {
    const { env, cluster, lookUp, writesMarks } = this.#deps;
    const queries = new Map<OffsetResult, OffsetQuery>();
    for (const [committed, some] of Map.groupBy(ends, ({ topic }) => this.#unmarked.get(topic))) {
      if (committed === undefined) continue;
      // Streams, and programs with metadata of their own, never have marks. Their added partitions must not
      // depend on timestamps.
      const isForeign = writesMarks && committed.some(({ metadata }) => metadata === "");
      const times = isForeign ? await lastConsumedTimes(env, cluster, committed) : [];
      // The partitions of one topic lag together, whereas another topic may just be quiet.
      const time = committed[0]!.topic === some[0]!.topic ? Math.min(...times) : Math.max(...times);
      for (const end of some) {
        const { topic, partition } = end;
        const mayBeAdded = committed.every((one) => one.topic !== topic || one.partition < partition);
        if (times.length > 0) queries.set(end, { topic, partition, timestamp: time + 1 });
        else if (mayBeAdded) queries.set(end, { topic, partition, timestamp: listOffsetsAt.earliest });
      }
    }
    const found = await lookUp([...queries.values()]);
    const starts = [...queries.keys()].map((end, index) => [end, found[index]!] as const);
    return new Map(starts.filter(([end, { offset }]) => offset >= 0 && offset < end.offset));
  }

  /** Reports the records that lie before these starts. It is a warning if that may come as a surprise. */
  reportSkipped(starts: readonly Start[]): void {
    const { env, settings, groupId, isResetDefaulted } = this.#deps;
    const partitions = starts
      .filter(({ skipped }) => skipped > 0)
      .map(({ topic, partition, offset, skipped }) => ({ topic, partition, offset, skipped }));
    if (partitions.length === 0) return;
    emitEvent(settings.onEvent, { kind: "startedAtEnd", groupId, partitions });
    const facts = {
      group: groupId,
      topics: [...new Set(partitions.map(({ topic }) => topic))].slice(0, namedTopicsMax).join(", "),
      partitions: partitions.length,
      records: partitions.reduce((sum, { skipped }) => sum + skipped, 0),
    };
    const text =
      "skipping existing records, because the group has no offset for them and starts at the end; " +
      'to read them, stop it, run "ottla group reset GROUP --topic TOPIC --to-earliest", which ' +
      'shows its plan first, and set offsetReset: "earliest" for the future';
    if (isResetDefaulted || this.#hadOffsets) env.log.warn(facts, text);
    else env.log.info(facts, text);
  }

  async #findBaseline(subscription: Subscription): Promise<void> {
    const { topics, cluster, settings } = this.#deps;
    const before = this.#isSubscribed ? this.#baseline : null;
    while (!cluster.isClosed) {
      try {
        const shapes = await topics.shapes(subscription.kind === "names" ? subscription.topics : null);
        const baseline = new Baseline(subscription, { clusterId: topics.clusterId, shapes }, before);
        const committed = await this.#allCommitted();
        if (before === null) this.#unmarked = baseline.inheritAtStart(committed);
        else baseline.inherit(committed);
        this.#hadOffsets = committed.length > 0;
        this.#baseline = baseline;
        this.#isSubscribed = true;
        return;
      } catch (error) {
        // The membership reports a refused login.
        if (isRefusal(error)) return;
        await cluster.sleeper.sleep(settings.retryBackoffMaxMs);
      }
    }
  }

  /** All offsets that the group has committed; empty when the brokers are too old to list them. */
  async #allCommitted(): Promise<readonly CommittedOffset[]> {
    const { offsets, cluster, env, addedSince } = this.#deps;
    if (addedSince !== "groupStart") return [];
    try {
      return await offsets.fetchAll({ timeoutMs: attemptMs, shouldContinue: () => !cluster.isClosed });
    } catch (error) {
      if (isRetriable(error)) throw error;
      env.log.debug(
        { reason: asError(error).message },
        "the committed offsets of the group cannot be listed",
      );
      return [];
    }
  }
}
