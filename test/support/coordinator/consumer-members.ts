// test: clients in a group of the consumer protocol, one for each protocol. They own partitions, let go of
// them only when their program gets to it, and may lose responses.
import {
  type ConsumerGroup,
  decideClassicHeartbeat,
  decideClassicJoin,
  decideClassicLeave,
  decideClassicSync,
} from "../../../cluster/coordinator/consumer/classic-members.ts";
import type { ConsumerDecision } from "../../../cluster/coordinator/consumer/consumer-draft.ts";
import { decideHeartbeat } from "../../../cluster/coordinator/consumer/heartbeat.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import {
  type HeartbeatReply,
  type HeartbeatRequest,
  heartbeatOf,
  joinGroupOf,
  partitionsIn,
  subscriptionOf,
  type TestGroup,
} from "./consumer-group.ts";

/** Topic id and partition number. */
export type OwnedPartition = `${string}/${number}`;

interface PartitionList {
  topicId: string;
  partitions: number[];
}

function toKeys(list: readonly PartitionList[]): Set<OwnedPartition> {
  return new Set(
    list.flatMap(({ topicId, partitions }) =>
      partitions.map((number): OwnedPartition => `${topicId}/${number}`),
    ),
  );
}

function toList(keys: Iterable<OwnedPartition>): PartitionList[] {
  const byTopic = new Map<string, number[]>();
  for (const key of keys) {
    const [topicId = "", number] = key.split("/");
    byTopic.set(topicId, [...(byTopic.get(topicId) ?? []), Number(number)]);
  }
  return [...byTopic].map(([topicId, partitions]) => ({ topicId, partitions }));
}

export interface TestSubscription {
  readonly names: string[];
  readonly regex: string | null;
}

export interface TestMember {
  readonly name: string;
  readonly instanceId: string | null;
  readonly memberId: string;
  /** Or generation. */
  readonly epoch: number;
  readonly owned: ReadonlySet<OwnedPartition>;
  /** It has left, for good or until `comeBack`. */
  isGone: boolean;
  /** The coordinator removed it, and it does not know that yet: its partitions do not count. */
  isExpired: boolean;
  /** The program lets go of revoked partitions. */
  releaseRevoked(): void;
  subscribe(subscription: TestSubscription): void;
  /**
   * `handled`: how often the coordinator gets the request; `arrives`: whether the client gets the response.
   */
  sendNext(group: TestGroup, how?: { handled?: number; arrives?: boolean }): void;
  leave(group: TestGroup, epoch: -1 | -2): void;
  /** As a new process, with a new member id. */
  comeBack(): void;
}

/** Sends all fields after it lost a response, and else only what changed, as real clients do. */
export class ConsumerTestMember implements TestMember {
  readonly name: string;
  readonly instanceId: string | null;
  memberId: string;
  epoch = 0;
  owned = new Set<OwnedPartition>();
  isGone = false;
  isExpired = false;
  #subscription: TestSubscription;
  #assigned = new Set<OwnedPartition>();
  #reportedOwned: string | null = null;
  #needsFullRequest = true;
  #restarts = 0;

  constructor(name: string, instanceId: string | null, subscription: TestSubscription) {
    this.name = name;
    this.instanceId = instanceId;
    this.memberId = name;
    this.#subscription = subscription;
  }

  releaseRevoked(): void {
    for (const key of this.owned) if (!this.#assigned.has(key)) this.owned.delete(key);
  }

  subscribe(subscription: TestSubscription): void {
    this.#subscription = subscription;
    this.#needsFullRequest = true;
  }

  sendNext(group: TestGroup, { handled = 1, arrives = true } = {}): void {
    const request = this.#nextRequest();
    try {
      for (let time = 0; time < handled; time++) {
        const reply = group.apply(decideHeartbeat(group.state, request, group.context()));
        if (arrives) this.#receive(reply, request);
      }
    } catch (error) {
      const mayJoinAgain = ["FENCED_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID", "UNRELEASED_INSTANCE_ID"];
      if (!(error instanceof BrokerError) || !mayJoinAgain.includes(error.errorName)) throw error;
      this.#reset();
    }
    if (!arrives) this.#needsFullRequest = true;
  }

  leave(group: TestGroup, epoch: -1 | -2): void {
    if (this.epoch !== 0 && !this.isExpired) {
      const { memberId, instanceId } = this;
      group.heartbeat({ memberId, instanceId, memberEpoch: epoch });
    }
    this.#reset();
    this.isGone = true;
  }

  comeBack(): void {
    this.isGone = false;
    this.isExpired = false;
    this.memberId = `${this.name}.${++this.#restarts}`;
    this.#reset();
  }

  #reset(): void {
    this.epoch = 0;
    this.owned.clear();
    this.#assigned.clear();
    this.#reportedOwned = null;
    this.#needsFullRequest = true;
  }

  #nextRequest(): HeartbeatRequest {
    const { memberId, instanceId, epoch: memberEpoch } = this;
    const owned = [...this.owned].sort();
    const reportsOwned = this.#needsFullRequest || owned.join() !== this.#reportedOwned;
    const topicPartitions = reportsOwned ? toList(owned) : null;
    const request = heartbeatOf({ memberId, instanceId, memberEpoch, topicPartitions });
    if (!this.#needsFullRequest && memberEpoch > 0) return request;
    return {
      ...request,
      rebalanceTimeoutMs: 10_000,
      subscribedTopicNames: this.#subscription.names,
      subscribedTopicRegex: this.#subscription.regex ?? "",
    };
  }

  #receive(reply: HeartbeatReply, request: HeartbeatRequest): void {
    this.#needsFullRequest = false;
    this.epoch = reply.memberEpoch;
    this.isExpired = false;
    if (request.topicPartitions !== null) {
      this.#reportedOwned = [...toKeys(request.topicPartitions)].sort().join();
    }
    if (reply.assignment === null) return;
    this.#assigned = toKeys(reply.assignment.topicPartitions);
    for (const key of this.#assigned) this.owned.add(key);
  }
}

/**
 * Joins, syncs and sends heartbeats, one request at a time. An eager one gives up all partitions before it
 * joins. A cooperative one keeps them, and joins again after it has given up what it lost.
 */
export class ClassicTestMember implements TestMember {
  readonly name: string;
  readonly instanceId = null;
  memberId = "";
  epoch = 0;
  owned = new Set<OwnedPartition>();
  isGone = false;
  isExpired = false;
  readonly #isEager: boolean;
  #subscription: TestSubscription;
  #next: "join" | "sync" | "heartbeat" = "join";

  constructor(name: string, { isEager, subscription }: { isEager: boolean; subscription: TestSubscription }) {
    this.name = name;
    this.#isEager = isEager;
    this.#subscription = subscription;
  }

  releaseRevoked(): void {}

  subscribe(subscription: TestSubscription): void {
    this.#subscription = subscription;
    this.#next = "join";
  }

  sendNext(group: TestGroup, { handled = 1, arrives = true } = {}): void {
    // Without members the group would become a classic one, which TestGroup is not.
    if (!group.state?.consumer?.members.size) return;
    const next = this.#next;
    if (next === "join" && this.#isEager) this.owned.clear();
    try {
      for (let time = 0; time < handled; time++) {
        if (next === "join") this.#join(group, arrives);
        else if (next === "sync") this.#sync(group, arrives);
        else this.#heartbeat(group, arrives);
      }
    } catch (error) {
      const mayJoinAgain = ["UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION"];
      if (!(error instanceof BrokerError) || !mayJoinAgain.includes(error.errorName)) throw error;
      const { memberId } = this;
      this.#reset();
      if (error.errorName === "ILLEGAL_GENERATION") this.memberId = memberId;
    }
  }

  leave(group: TestGroup): void {
    if (this.memberId !== "" && group.state?.consumer != null) {
      const members = [{ memberId: this.memberId, groupInstanceId: null, reason: null }];
      const request = { groupId: "orders", memberId: "", members };
      this.#apply(group, (state) => decideClassicLeave(state, request, group.context()));
    }
    this.#reset();
    this.isGone = true;
  }

  comeBack(): void {
    this.isGone = false;
    this.isExpired = false;
    this.#reset();
  }

  #reset(): void {
    this.memberId = "";
    this.epoch = 0;
    this.owned.clear();
    this.#next = "join";
  }

  #apply<Reply>(group: TestGroup, decide: (state: ConsumerGroup) => ConsumerDecision<Reply>): Reply {
    return group.apply(decide(group.consumerGroup));
  }

  #join(group: TestGroup, arrives: boolean): void {
    const owned = Object.fromEntries(
      toList(this.owned).flatMap(({ topicId, partitions }) => {
        const topic = group.image.topics.get(topicId);
        return topic === undefined ? [] : [[topic.name, partitions]];
      }),
    );
    const metadata = subscriptionOf(this.#subscription.names, owned);
    const request = joinGroupOf({ memberId: this.memberId, protocols: [{ name: "range", metadata }] });
    const context = group.context({ apiVersion: 9 });
    const reply = this.#apply(group, (state) => decideClassicJoin(state, request, context));
    if (!arrives) return;
    this.memberId = reply.memberId;
    if (reply.errorCode === ErrorCode.MEMBER_ID_REQUIRED) return;
    this.isExpired = false;
    this.epoch = reply.generationId;
    this.#next = "sync";
  }

  #sync(group: TestGroup, arrives: boolean): void {
    const request = {
      groupId: "orders",
      generationId: this.epoch,
      memberId: this.memberId,
      groupInstanceId: null,
      protocolType: "consumer",
      protocolName: "range",
      assignments: [],
    };
    const reply = this.#apply(group, (state) => decideClassicSync(state, request, group.context()));
    if (!arrives) return;
    if (reply.errorCode === ErrorCode.REBALANCE_IN_PROGRESS) {
      this.#next = "join";
      return;
    }
    const before = this.owned;
    this.owned = toKeys(
      Object.entries(partitionsIn(reply.assignment)).map(([name, partitions]) => ({
        topicId: group.image.topicIdsByName.get(name)!,
        partitions,
      })),
    );
    const hasLostPartitions = [...before].some((key) => !this.owned.has(key));
    this.#next = hasLostPartitions ? "join" : "heartbeat";
  }

  #heartbeat(group: TestGroup, arrives: boolean): void {
    const { memberId, epoch: generationId } = this;
    const request = { groupId: "orders", memberId, generationId, groupInstanceId: null };
    const reply = this.#apply(group, (state) => decideClassicHeartbeat(state, request));
    if (arrives && reply.errorCode === ErrorCode.REBALANCE_IN_PROGRESS) this.#next = "join";
  }
}
