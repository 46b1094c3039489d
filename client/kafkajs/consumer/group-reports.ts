// Turns what the native consumer reports about its group into kafkajs' events and log lines.
import type { TopicPartitions } from "kafkajs";
import type { ClientEvent, ConsumerActivity } from "../../events.ts";
import type { TopicPartition } from "../../topic-partition.ts";
import type { ConsumerParts } from "./consumer-parts.ts";

export type Joined = Extract<ClientEvent, { kind: "groupJoined" }>;

/** A little less than kafkajs' default interval, so that no heartbeat at that pace is left out. */
const heartbeatEventMs = 2_750;

export class GroupReports {
  readonly #parts: ConsumerParts;
  #joinStartMs = Date.now();
  #lastHeartbeatMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ConsumerParts) {
    this.#parts = parts;
  }

  readonly activity = (activity: ConsumerActivity): void => {
    if (activity.kind !== "heartbeat") return;
    const { events, options, link } = this.#parts;
    const nowMs = link.env.clock.monotonicMs();
    if (options.heartbeatInterval === undefined && nowMs - this.#lastHeartbeatMs < heartbeatEventMs) return;
    this.#lastHeartbeatMs = nowMs;
    const { memberId, generationOrMemberEpoch: groupGenerationId } = activity;
    events.emit("HEARTBEAT", { groupId: options.groupId, memberId, groupGenerationId });
  };

  rejoining(memberId: string): void {
    const { events, logger, options } = this.#parts;
    const facts = { groupId: options.groupId, memberId };
    this.#joinStartMs = Date.now();
    this.#lastHeartbeatMs = Number.NEGATIVE_INFINITY;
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
