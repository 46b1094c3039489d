// shell: the retry topics that runs add to a group member's subscription. They stay subscribed after a run,
// so that another run with the same policy causes no rebalance.
import type { AssignedPartitions } from "../consumer/assigned-partitions.ts";
import type { PartitionReader } from "../consumer/partition-reader.ts";
import { ClientError } from "../errors.ts";
import type { AddedTopics, GroupSession } from "../group/group-session.ts";
import type { AnyTopic } from "../topics/topic.ts";
import type { RetryTopic } from "./run-source.ts";

interface RetrySubscriptionDeps {
  readonly assigned: AssignedPartitions;
  readonly topicOf: (name: string) => AnyTopic;
  /** Returns null if the consumer has no group. */
  readonly group: () => GroupSession | null;
}

/** A run recognizes the retry topics that a pattern matches, even before it has added them. */
interface Run {
  originalOf(topic: string): string | null;
  isRetryTopic(topic: RetryTopic): boolean;
}

export class RetrySubscription implements AddedTopics {
  readonly #deps: RetrySubscriptionDeps;
  /** For each retry topic, the topic whose definition decodes its records. */
  readonly #originals = new Map<string, string>();
  /** Partitions of dropped retry topics, which are paused until the group revokes them. */
  readonly #paused = new WeakSet<PartitionReader>();
  /** An assignment of a dropped topic may still be on its way, and must not start at the end. */
  readonly #dropped = new Set<string>();
  #run: Run | null = null;

  constructor(deps: RetrySubscriptionDeps) {
    this.#deps = deps;
  }

  names(): Iterable<string> {
    return this.#originals.keys();
  }

  has(name: string): boolean {
    return this.#originalOf(name) !== null || this.#dropped.has(name);
  }

  subscribed(): void {
    for (const { reader } of this.#deps.assigned.all)
      if (this.#isSubscribed(reader.topic) && this.#paused.delete(reader)) reader.resume();
  }

  /** The definition that decodes a topic's records. A retry topic uses that of its original. */
  topicOf(name: string): AnyTopic {
    const original = this.#originalOf(name);
    return original === null ? this.#deps.topicOf(name) : { ...this.#deps.topicOf(original), name };
  }

  /** Whether the topic is read only because a run has added it as a retry topic. */
  isAddedByRun(name: string): boolean {
    return (this.#originals.has(name) || this.#dropped.has(name)) && !this.#isSubscribed(name);
  }

  runStarted(run: Run): void {
    this.#run = run;
    this.#dropUnused();
  }

  runEnded(): void {
    this.#run = null;
  }

  iterationStarted(): void {
    if (this.#run === null) this.#dropUnused();
  }

  /** Throws ClientError NO_GROUP or NOTHING_ASSIGNED. */
  add(topics: readonly RetryTopic[]): void {
    const { assigned } = this.#deps;
    const group = this.#deps.group();
    if (group === null)
      throw new ClientError("NO_GROUP", "run: retryTopics: this consumer was created without a groupId");
    if (!assigned.isOfGroup)
      throw new ClientError("NOTHING_ASSIGNED", "run: this consumer has not subscribed");
    const isNew = topics.some(({ name }) => !this.#originals.has(name));
    for (const { name, original } of topics) this.#originals.set(name, original);
    // A pattern may have matched them before the run began.
    for (const item of assigned.all) {
      if (!topics.some(({ name }) => name === item.reader.topic)) continue;
      item.topic = this.topicOf(item.reader.topic);
      if (this.#paused.delete(item.reader)) item.reader.resume();
    }
    if (isNew) group.addedTopicsChanged();
  }

  /** Unsubscribes from an earlier run's retry topics, which the next reader would treat as ordinary ones. */
  #dropUnused(): void {
    const names = new Set<string>();
    for (const [name, original] of this.#originals)
      if (!this.#isSubscribed(original) || !this.#run?.isRetryTopic({ name, original })) names.add(name);
    if (names.size === 0) return;
    for (const { reader } of this.#deps.assigned.all) {
      if (!names.has(reader.topic) || this.#isSubscribed(reader.topic)) continue;
      reader.pause();
      this.#paused.add(reader);
    }
    for (const name of names) {
      this.#dropped.add(name);
      this.#originals.delete(name);
    }
    this.#deps.group()?.addedTopicsChanged();
  }

  #originalOf(name: string): string | null {
    return this.#originals.get(name) ?? this.#run?.originalOf(name) ?? null;
  }

  #isSubscribed(name: string): boolean {
    const group = this.#deps.group();
    return group !== null && (group.topicNames.includes(name) || group.pattern?.(name) === true);
  }
}
