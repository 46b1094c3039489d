// test: an in-memory group of the consumer protocol (KIP-848), in which the broker assigns the partitions:
// members with epochs, a round-robin target assignment, and partitions that move only after their old owner
// has reported that it revoked them.
import type { Timer } from "../../../base/ports/clock.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type * as messages from "../../../proto/kafka/generated/messages.ts";
import type { FakeCluster } from "./fake-cluster.ts";

interface ConsumerMember {
  readonly id: string;
  readonly instanceId: string | null;
  epoch: number;
  topics: string[];
  regex: string | null;
  /** Partitions assigned to the member, as "topicId partition". */
  assigned: Set<string>;
  /** Partitions that the member must revoke and has not yet. */
  pending: Set<string>;
  /** The assignment that the last response showed. */
  shown: string;
  expiry: Timer | null;
}

export class FakeConsumerGroup {
  readonly members = new Map<string, ConsumerMember>();
  epoch = 0;
  /** The number of members that were removed without leaving. */
  removals = 0;
  heartbeatIntervalMs = 500;
  sessionTimeoutMs = 5_000;
  /** The error code for heartbeats; null: none. */
  refuse: number | null = null;
  readonly #cluster: FakeCluster;
  #shape = "";

  constructor(cluster: FakeCluster) {
    this.#cluster = cluster;
  }

  refusal(memberId: string, epoch: number): number {
    const member = this.members.get(memberId);
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID;
    return member.epoch === epoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH;
  }

  /**
   * Removes a member as if its session had timed out. The epoch rises, so that requests of the former member
   * are refused, even if it joins again with its id.
   */
  expire(id: string): void {
    this.members.get(id)?.expiry?.cancel();
    if (this.members.delete(id)) this.epoch++;
  }

  heartbeat(body: messages.ConsumerGroupHeartbeatRequest): object {
    if (this.refuse !== null) return { errorCode: this.refuse, errorMessage: null };
    const { memberId: id, memberEpoch } = body;
    if (memberEpoch < 0) {
      if (memberEpoch === -1) this.expire(id);
      return { errorCode: 0, memberId: id, memberEpoch };
    }
    let member = this.members.get(id);
    if (memberEpoch === 0) {
      const twin = [...this.members.values()].find(
        (item) => item.instanceId !== null && item.instanceId === body.instanceId,
      );
      if (
        body.topicPartitions === null ||
        (body.subscribedTopicNames === null && body.subscribedTopicRegex === null)
      ) {
        return { errorCode: ErrorCode.INVALID_REQUEST };
      }
      // A join that was sent on a closed connection may arrive after later heartbeats of the member.
      if ((member?.epoch ?? 0) > 0) this.removals++;
      this.expire(id);
      if (twin !== undefined) this.expire(twin.id);
      const fresh = {
        epoch: 0,
        topics: [],
        regex: null,
        pending: new Set<string>(),
        shown: "-",
        expiry: null,
      };
      const assigned = twin?.assigned ?? new Set<string>();
      member = { id, instanceId: body.instanceId, ...fresh, assigned };
      this.members.set(id, member);
    }
    if (member === undefined) return { errorCode: ErrorCode.UNKNOWN_MEMBER_ID };
    if (memberEpoch > member.epoch) return { errorCode: ErrorCode.FENCED_MEMBER_EPOCH };
    member.expiry?.cancel();
    member.expiry = this.#cluster.client.clock.after(this.sessionTimeoutMs, () => {
      this.removals++;
      this.expire(id);
    });
    if (body.subscribedTopicNames !== null) member.topics = body.subscribedTopicNames;
    if (body.subscribedTopicRegex !== null) member.regex = body.subscribedTopicRegex || null;
    if (body.topicPartitions !== null) {
      const owned = new Set(
        body.topicPartitions.flatMap((t) => t.partitions.map((p) => `${t.topicId} ${p}`)),
      );
      for (const key of member.pending) if (!owned.has(key)) member.pending.delete(key);
    }
    // A member that sends all its fields may have missed a response, and gets a full one.
    const isFull = body.subscribedTopicNames !== null && body.topicPartitions !== null;
    return this.#answer(member, memberEpoch === 0 || isFull);
  }

  #answer(member: ConsumerMember, isFirst: boolean): object {
    const target = this.#target();
    const wanted = target.get(member.id)!;
    for (const key of member.assigned) {
      if (wanted.has(key)) continue;
      member.assigned.delete(key);
      member.pending.add(key);
    }
    const others = [...this.members.values()].filter((item) => item !== member);
    for (const key of wanted) {
      if (others.some((item) => item.assigned.has(key) || item.pending.has(key))) continue;
      if (member.pending.size === 0) member.assigned.add(key);
    }
    if (member.pending.size === 0) member.epoch = this.epoch;
    const current = [...member.assigned].sort().join();
    const hasChanged = isFirst || current !== member.shown;
    member.shown = current;
    const topics = new Map<string, number[]>();
    for (const key of member.assigned) {
      const [topicId, partition] = key.split(" ") as [string, string];
      topics.set(topicId, [...(topics.get(topicId) ?? []), Number(partition)]);
    }
    const topicPartitions = [...topics].map(([topicId, partitions]) => ({ topicId, partitions }));
    const { id: memberId, epoch: memberEpoch } = member;
    const { heartbeatIntervalMs } = this;
    return {
      errorCode: 0,
      memberId,
      memberEpoch,
      heartbeatIntervalMs,
      assignment: hasChanged ? { topicPartitions } : null,
    };
  }

  /** Assigns the partitions of each topic round-robin to the subscribed members. */
  #target(): Map<string, Set<string>> {
    const ids = [...this.members.keys()].sort();
    const target = new Map(ids.map((id) => [id, new Set<string>()]));
    const shape: string[] = [];
    let turn = 0;
    for (const { name, topicId, logs } of this.#cluster.topics.values()) {
      const takers = ids.filter((id) => {
        const { topics, regex } = this.members.get(id)!;
        return topics.includes(name) || (regex !== null && new RegExp(`^(${regex})$`).test(name));
      });
      shape.push(`${name} ${logs.length} ${takers.join()}`);
      for (let partition = 0; takers.length > 0 && partition < logs.length; partition++) {
        target.get(takers[turn++ % takers.length]!)!.add(`${topicId} ${partition}`);
      }
    }
    const now = [...ids, ...shape].join(";");
    if (now !== this.#shape) this.epoch++;
    this.#shape = now;
    return target;
  }
}
