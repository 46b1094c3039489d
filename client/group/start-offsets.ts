// shell: chooses the start offset of partitions without a committed offset, according to `offsetReset`. With
// "latest", partitions that existed when the group started are read from the end, and later ones from the
// beginning, so that the group misses none of their records.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { listOffsetsAt, type OffsetAnswer, type OffsetQuery } from "../cluster/list-offsets.ts";
import type { ConsumerSettings } from "../consumer/consumer-options.ts";
import { asError, isRefusal, isRetriable } from "../errors.ts";
import { type TopicPartition, topicPartitionKey } from "../topic-partition.ts";
import type { CommittedOffsets } from "./committed-offsets.ts";
import { matchTopics, type Subscription } from "./group-options.ts";
import type { CommittedOffset } from "./offset-commit.ts";
import type { TopicLookup, TopicShape } from "./topic-lookup.ts";

/**
 * A partition whose first record is younger than this counts as new to every group that has committed
 * something. Members may take that long to find new partitions: Kafka's clients refresh their metadata every
 * five minutes.
 */
const youngMs = 600_000;
/** How many of a topic's committed offsets are compared with record timestamps. */
const comparedOffsetsMax = 8;
const attemptMs = 30_000;

interface StartOffsetsDeps {
  readonly env: ClientEnv;
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  readonly offsets: CommittedOffsets;
  readonly topics: TopicLookup;
  /** Retry topics of a run are always read from the log start. */
  readonly isRetryTopic: (topic: string) => boolean;
  readonly offsetResetOf: (topic: string) => ConsumerSettings["offsetReset"];
  readonly lookUp: (queries: readonly OffsetQuery[]) => Promise<OffsetAnswer[]>;
}

export class StartOffsets {
  readonly #deps: StartOffsetsDeps;
  /** The topics that existed when this member subscribed to them, as they were then. */
  #subscribedShapes: ReadonlyMap<string, TopicShape> = new Map();
  #subscription: Subscription | null = null;
  #looking: Promise<void> = Promise.resolve();
  /** The group had committed offsets before this member first subscribed. */
  #isGroupOlder = false;
  /** Added partitions that this member has begun to read, by topic id and partition. */
  readonly #begun = new Set<string>();

  constructor(deps: StartOffsetsDeps) {
    this.#deps = deps;
  }

  /** The member subscribes or changes its subscription: what exists now was not added later. */
  subscribed(subscription: Subscription): void {
    const { settings, offsetResetOf } = this.#deps;
    const resets = subscription.kind === "names" ? subscription.topics.map(offsetResetOf) : [];
    if (![settings.offsetReset, ...resets].includes("latest")) return;
    this.#looking = this.#looking.then(() => this.#rememberShapes(subscription)).catch(() => {});
  }

  /** The member leaves. The group may be deleted and start again before it returns. */
  unsubscribed(): void {
    this.#looking = this.#looking.then(() => {
      this.#subscription = null;
      this.#subscribedShapes = new Map();
      this.#begun.clear();
    });
  }

  /** Returns one result per partition, in the same order. Rejects like `lookUp`. */
  async find(partitions: readonly TopicPartition[]): Promise<OffsetAnswer[]> {
    const { offsetResetOf, isRetryTopic, lookUp } = this.#deps;
    const { earliest, latest } = listOffsetsAt;
    const found = await lookUp(
      partitions.map(({ topic, partition }) => {
        const isFromStart = offsetResetOf(topic) === "earliest" || isRetryTopic(topic);
        return { topic, partition, timestamp: isFromStart ? earliest : latest };
      }),
    );
    // If the end is offset 0, the partition is empty, and its first record will be read anyway.
    const ends = found.filter(({ timestamp, offset }) => timestamp === latest && offset > 0);
    if (ends.length === 0) return found;
    await this.#looking;
    const added = await this.#addedOf(ends);
    if (added.length === 0) return found;
    const starts = await lookUp(added.map((partition) => queryFor(partition, earliest)));
    for (const partition of added) this.#begun.add(this.#idOf(partition));
    const startByKey = new Map(starts.map((start) => [topicPartitionKey(start), start]));
    return found.map((answer) => startByKey.get(topicPartitionKey(answer)) ?? answer);
  }

  async #rememberShapes(subscription: Subscription): Promise<void> {
    const { topics, cluster, settings } = this.#deps;
    const before = this.#subscription;
    while (!cluster.isClosed) {
      try {
        const shapes = await topics.shapes(subscription.kind === "names" ? subscription.topics : null);
        if (before === null) this.#isGroupOlder = (await this.#allCommitted()).length > 0;
        const known = [...this.#subscribedShapes].filter(([name]) => before !== null && isIn(before, name));
        this.#subscribedShapes = new Map([...shapes, ...known]);
        this.#subscription = subscription;
        return;
      } catch (error) {
        // The member reports it.
        if (isRefusal(error)) return;
        await cluster.sleeper.sleep(settings.retryBackoffMaxMs);
      }
    }
  }

  #idOf({ topic, partition }: TopicPartition): string {
    return `${this.#deps.cluster.cache.topic(topic)?.topicId ?? topic} ${partition}`;
  }

  /** Which of these partitions, none of them empty, were added after the group began. */
  async #addedOf(partitions: readonly TopicPartition[]): Promise<readonly TopicPartition[]> {
    const { env, lookUp } = this.#deps;
    const added = partitions.filter((partition) => this.#isNewToMember(partition));
    const others = partitions.filter((partition) => !this.#isNewToMember(partition));
    // Only a member that is newer than its group may have missed that a partition was added.
    if (others.length === 0 || !this.#isGroupOlder) return added;
    const committed = await this.#allCommitted();
    const firstRecords = (await lookUp(others.map((partition) => queryFor(partition, 0))))
      // A partition that no longer has offset 0 is old or compacted.
      .filter((first) => first.offset === 0)
      .sort((one, other) => one.foundTimestamp - other.foundTimestamp);
    const youngFromMs = env.clock.wallMs() - youngMs;
    const young = firstRecords.filter((first) => first.foundTimestamp >= youngFromMs);
    const old = firstRecords.filter((first) => first.foundTimestamp < youngFromMs);
    const late: TopicPartition[] = [];
    for (const topic of new Set(old.map((first) => first.topic))) {
      const ofTopic = old.filter((first) => first.topic === topic);
      late.push(...(await this.#addedSinceCommits(ofTopic, committed)));
    }
    return [...added, ...young, ...late];
  }

  /** It did not exist when this member subscribed. */
  #isNewToMember(partition: TopicPartition): boolean {
    const { topic } = partition;
    if (this.#subscription === null || !isIn(this.#subscription, topic)) return false;
    if (this.#begun.has(this.#idOf(partition))) return false;
    const before = this.#subscribedShapes.get(topic);
    if (before === undefined || partition.partition >= before.partitions) return true;
    const now = this.#deps.cluster.cache.topic(topic);
    return now !== null && before.topicId !== now.topicId;
  }

  /** All offsets that the group has committed; empty when the brokers are too old to list them. */
  async #allCommitted(): Promise<readonly CommittedOffset[]> {
    const { offsets, cluster, env } = this.#deps;
    try {
      const shouldContinue = (): boolean => !cluster.isClosed;
      const found = await offsets.fetch(null, { timeoutMs: attemptMs, shouldContinue });
      return [...found.values()].filter((committed) => committed !== null);
    } catch (error) {
      if (isRetriable(error)) throw error;
      env.log.debug(
        { reason: asError(error).message },
        "the committed offsets of the group cannot be listed",
      );
      return [];
    }
  }

  /**
   * The partitions of one topic whose first record is newer than every record that the group has committed in
   * other partitions. `firstRecords` is sorted by time, so once one partition qualifies, all later ones do.
   */
  async #addedSinceCommits(
    firstRecords: readonly OffsetAnswer[],
    committed: readonly CommittedOffset[],
  ): Promise<readonly OffsetAnswer[]> {
    const { cluster, lookUp } = this.#deps;
    const compared = committed
      // With offset 0 no record was read, and a partition without a leader would delay the others.
      .filter(({ topic, offset }) => topic === firstRecords[0]!.topic && offset > 0)
      .filter(({ topic, partition }) => (cluster.cache.partition(topic, partition)?.leader ?? -1) >= 0)
      .slice(0, comparedOffsetsMax);
    if (compared.length === 0) return [];
    let from = 0;
    let to = firstRecords.length;
    while (from < to) {
      const middle = Math.floor((from + to) / 2);
      const timestamp = firstRecords[middle]!.foundTimestamp;
      const later = await lookUp(compared.map((partition) => queryFor(partition, timestamp)));
      if (later.every(({ offset }, index) => offset < 0 || offset >= compared[index]!.offset)) to = middle;
      else from = middle + 1;
    }
    return firstRecords.slice(from);
  }
}

function queryFor({ topic, partition }: TopicPartition, timestamp: number): OffsetQuery {
  return { topic, partition, timestamp };
}

/** Whether the subscription includes the topic. Always true for a pattern that only the broker evaluates. */
function isIn(subscription: Subscription, name: string): boolean {
  if (subscription.kind === "names") return subscription.topics.includes(name);
  if (subscription.kind === "brokerPattern") return true;
  return matchTopics(subscription.pattern, [{ name, isInternal: false }]).length > 0;
}
