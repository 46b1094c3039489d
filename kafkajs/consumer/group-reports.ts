// Turns what the native consumer reports about its group and its fetches into kafkajs' events and log lines.
import type { TopicPartitions } from "kafkajs";
import { sleep } from "../../base/with-timeout.ts";
import type { ClientEvent, ConsumerActivity } from "../../client/events.ts";
import type { TopicPartition } from "../../client/topic-partition.ts";
import type { ConsumerParts } from "./consumer-parts.ts";

export type Joined = Extract<ClientEvent, { kind: "groupJoined" }>;

export class GroupReports {
  readonly #parts: ConsumerParts;
  #joinStartMs = Date.now();

  constructor(parts: ConsumerParts) {
    this.#parts = parts;
  }

  readonly activity = (activity: ConsumerActivity): void => {
    const { events, options } = this.#parts;
    if (activity.kind === "heartbeat") {
      const { memberId, generationOrMemberEpoch: groupGenerationId } = activity;
      events.emit("HEARTBEAT", { groupId: options.groupId, memberId, groupGenerationId });
    } else if (activity.kind === "fetchStarted") this.#fetchStarted(activity.broker);
    else this.#fetched(activity.broker, activity.durationMs);
  };

  /**
   * A member with no partition to fetch still reports an empty fetch from each broker, as kafkajs does, since
   * liveness checks rely on it. Runs until `stopped`.
   */
  async reportIdling(isIdle: () => boolean, stopped: AbortSignal): Promise<void> {
    const { link, options } = this.#parts;
    const intervalMs = Math.min(60_000, Math.max(50, Number(options.maxWaitTimeInMs ?? 5_000) || 0));
    while (!stopped.aborted) {
      const brokers = isIdle() && link.isConnected ? link.cluster.cache.brokers : [];
      for (const { id } of brokers) this.#fetchStarted(id);
      await sleep(link.env.clock, intervalMs, stopped);
      if (!stopped.aborted) for (const { id } of brokers) this.#fetched(id, intervalMs);
    }
  }

  /** The id is a string in kafkajs, although its types say otherwise. */
  #fetchStarted(broker: number): void {
    this.#parts.events.emit("FETCH_START", { nodeId: String(broker) });
  }

  #fetched(broker: number, durationMs: number): void {
    this.#parts.events.emit("FETCH", {
      numberOfBatches: 0,
      duration: Math.round(durationMs),
      nodeId: String(broker),
    });
  }

  rejoining(memberId: string): void {
    const { events, logger, options } = this.#parts;
    const facts = { groupId: options.groupId, memberId };
    this.#joinStartMs = Date.now();
    logger.warn("The group is rebalancing, re-joining", facts);
    events.emit("REBALANCING", facts);
  }

  /** The leader has assigned these partitions, perhaps of topics that this member does not read. */
  synced(joined: Joined, partitions: readonly TopicPartition[], topicsSubscribed: readonly string[]): void {
    const { events, logger } = this.#parts;
    const { groupId, memberId, generationOrMemberEpoch: generationId } = joined;
    const assignedTopics = [...new Set(partitions.map(({ topic }) => topic))];
    const topicsNotSubscribed = assignedTopics.filter((topic) => !topicsSubscribed.includes(topic));
    if (topicsNotSubscribed.length === 0) return;
    const facts = { groupId, generationId, memberId, assignedTopics, topicsSubscribed, topicsNotSubscribed };
    events.emit("RECEIVED_UNSUBSCRIBED_TOPICS", facts);
    logger.warn("Consumer group received unsubscribed topics", facts);
  }

  joined(
    { groupId, memberId, leaderId, isLeader, assignor }: Joined,
    owned: readonly TopicPartition[],
  ): void {
    const { events, logger } = this.#parts;
    const byTopic = inOrderOfTopics(owned).map(({ topic, partitions }) => [topic, partitions]);
    const facts = {
      groupId,
      memberId,
      leaderId,
      isLeader,
      memberAssignment: Object.fromEntries(byTopic),
      groupProtocol: assignor,
      duration: Date.now() - this.#joinStartMs,
    };
    events.emit("GROUP_JOIN", facts);
    logger.info("Consumer has joined the group", facts);
  }
}

/** Keeps the order in which the leader has listed the topics. */
export function inOrderOfTopics(partitions: readonly TopicPartition[]): TopicPartitions[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, ofTopic]) => ({
    topic,
    partitions: ofTopic.map(({ partition }) => partition).sort((one, other) => one - other),
  }));
}
