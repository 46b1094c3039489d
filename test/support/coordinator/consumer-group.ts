// test: one group of the consumer protocol, with members of both protocols. Each decision is replayed, as the
// store does it, and what the protocol guarantees is checked after it.
import { expect } from "vitest";
import {
  type ConsumerGroup,
  decideClassicHeartbeat,
  decideClassicJoin,
  decideClassicLeave,
  decideClassicSync,
} from "../../../cluster/coordinator/consumer/classic-members.ts";
import type {
  ConsumerContext,
  ConsumerDecision,
  Conversion,
  TimerChange,
} from "../../../cluster/coordinator/consumer/consumer-draft.ts";
import { decideHeartbeat } from "../../../cluster/coordinator/consumer/heartbeat.ts";
import { expireMember, type MemberExpiry } from "../../../cluster/coordinator/consumer/leave.ts";
import type { CoordinatorSettings } from "../../../cluster/coordinator/coordinator-settings.ts";
import type {
  ClassicGroupImage,
  ConsumerGroupImage,
  GroupImage,
  WrittenRecord,
} from "../../../cluster/coordinator/state/group-image.ts";
import { noGroups, replayGroupRecords } from "../../../cluster/coordinator/state/group-machine.ts";
import { emptyImage, type MetadataImage, type PartitionImage } from "../../../cluster/metadata/image.ts";
import type { BrokerError, ErrorName } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import {
  decodeAssignment,
  encodeAssignment,
  encodeSubscription,
} from "../../../proto/kafka/consumer-protocol.ts";
import { fixtureSettings } from "./group-fixture.ts";

export type HeartbeatRequest = Omit<RequestOf<"ConsumerGroupHeartbeat">, "disconnectGraceMs">;
export type HeartbeatReply = Omit<ResponseOf<"ConsumerGroupHeartbeat">, "asksForPresence">;

/** Partition numbers by topic name. */
export type PartitionsByName = Readonly<Record<string, readonly number[]>>;

export const testSettings: CoordinatorSettings = {
  ...fixtureSettings,
  initialRebalanceDelayMs: 0,
  groupSizeMax: 100,
  consumerHeartbeatIntervalMs: 5_000,
  consumerGroupSizeMax: 100,
};

/** Numbers of partitions by topic name. The topic id is "id-<name>", unless the key is "<name>@<id>". */
export function imageOf(topics: Readonly<Record<string, number>>, end = 1): MetadataImage {
  const entries = Object.entries(topics).map(([key, count]) => {
    const [name = "", topicId = `id-${name}`] = key.split("@");
    const partitions = Array.from({ length: count }, (_, partition) => ({ topicId, partition }));
    return { topicId, name, partitions: partitions as PartitionImage[] };
  });
  return {
    ...emptyImage,
    end,
    topics: new Map(entries.map((topic) => [topic.topicId, topic])),
    topicIdsByName: new Map(entries.map((topic) => [topic.name, topic.topicId])),
  };
}

export class TestGroup {
  readonly groupId = "orders";
  image: MetadataImage;
  settings: CoordinatorSettings = testSettings;
  nowMs = 1_000_000;
  /** Of ConsumerGroupHeartbeat. */
  apiVersion = 1;
  /** Of the last decision. */
  timers: readonly TimerChange[] = [];
  records: readonly WrittenRecord[] = [];
  conversion: Conversion | null = null;
  #groups = noGroups;
  #lastNewId = 0;

  constructor(topics: Readonly<Record<string, number>>) {
    this.image = imageOf(topics);
  }

  /** Starts as a group of the classic protocol. */
  static fromClassic(value: ClassicGroupImage): TestGroup {
    const group = new TestGroup({ t: 4 });
    group.replay([{ kind: "classicGroup", groupId: "orders", value }]);
    return group;
  }

  get state(): GroupImage | null {
    return this.#groups.get(this.groupId);
  }

  get consumer(): ConsumerGroupImage {
    const group = this.state?.consumer;
    if (group == null) throw new Error("there is no such group");
    return group;
  }

  get consumerGroup(): ConsumerGroup {
    return this.state as ConsumerGroup;
  }

  setTopics(topics: Readonly<Record<string, number>>): void {
    this.image = imageOf(topics, this.image.end + 1);
  }

  context(change: Partial<ConsumerContext> = {}): ConsumerContext {
    return {
      now: { wallMs: this.nowMs, monotonicMs: this.nowMs },
      image: this.image,
      settings: this.settings,
      heartbeatIntervalMs: this.settings.consumerHeartbeatIntervalMs,
      clientId: "client",
      clientHost: "127.0.0.1",
      apiVersion: this.apiVersion,
      newMemberId: `new-${++this.#lastNewId}`,
      ...change,
    };
  }

  /** Replays the records and checks the group. */
  apply<Reply>(decision: ConsumerDecision<Reply>): Reply {
    const before = this.state;
    this.replay(decision.records);
    this.timers = decision.timers;
    this.records = decision.records;
    this.conversion = decision.conversion;
    checkSafety(before, this.state);
    return decision.reply;
  }

  replay(records: readonly WrittenRecord[]): void {
    const entries = records.map((record) => ({ record, envelope: {} as never }));
    const atOnce = replayGroupRecords(this.#groups, entries);
    let oneByOne = this.#groups;
    for (const entry of entries) oneByOne = replayGroupRecords(oneByOne, [entry]);
    expect(oneByOne.get(this.groupId)).toEqual(atOnce.get(this.groupId));
    this.#groups = atOnce;
  }

  expire(expiry: MemberExpiry): void {
    this.apply(expireMember(this.state, expiry, this.context()));
  }

  // ---- Members of the consumer protocol ----

  heartbeat(request: Partial<HeartbeatRequest>, change: Partial<ConsumerContext> = {}): HeartbeatReply {
    return this.apply(decideHeartbeat(this.state, heartbeatOf(request), this.context(change)));
  }

  join(
    memberId: string,
    topics: string[] = ["t"],
    more: Partial<HeartbeatRequest> = {},
    change: Partial<ConsumerContext> = {},
  ): HeartbeatReply {
    return this.heartbeat(joinOf(memberId, topics, more), change);
  }

  /** By topic name. */
  assigned(memberId: string): Record<string, readonly number[]> {
    const { assigned } = this.consumer.members.get(memberId)!;
    return Object.fromEntries(
      [...assigned].map(([topicId, numbers]) => [topicId.replace("id-", ""), numbers]),
    );
  }

  // ---- Members of the classic protocol ----

  classicJoin(change: Partial<RequestOf<"JoinGroup">>, apiVersion = 9): ResponseOf<"JoinGroup"> {
    const request = joinGroupOf(change);
    return this.apply(decideClassicJoin(this.consumerGroup, request, this.context({ apiVersion })));
  }

  classicSync(
    memberId: string,
    generationId: number,
    change: Partial<RequestOf<"SyncGroup">> = {},
  ): ResponseOf<"SyncGroup"> {
    const request = {
      groupId: "orders",
      generationId,
      memberId,
      groupInstanceId: null,
      protocolType: "consumer",
      protocolName: "range",
      assignments: [],
      ...change,
    };
    return this.apply(decideClassicSync(this.consumerGroup, request, this.context()));
  }

  /** Returns the error code. */
  classicHeartbeat(memberId: string, generationId: number): number {
    const request = { groupId: "orders", memberId, generationId, groupInstanceId: null };
    return this.apply(decideClassicHeartbeat(this.consumerGroup, request)).errorCode;
  }

  classicLeave(members: { memberId: string; groupInstanceId: string | null }[]): ResponseOf<"LeaveGroup"> {
    const request = {
      groupId: "orders",
      memberId: "",
      members: members.map((member) => ({ ...member, reason: null })),
    };
    return this.apply(decideClassicLeave(this.consumerGroup, request, this.context()));
  }
}

export function refusal(run: () => unknown): ErrorName | "nothing" {
  try {
    run();
  } catch (error) {
    return (error as BrokerError).errorName;
  }
  return "nothing";
}

/** No partition has two owners, and epochs never fall while the group exists. */
function checkSafety(before: GroupImage | null, after: GroupImage | null): void {
  const group = after?.consumer;
  if (group == null) return;
  const owners = new Map<string, string>();
  for (const { memberId, assigned, pendingRevocation } of group.members.values()) {
    for (const partitions of [assigned, pendingRevocation]) {
      for (const [topicId, numbers] of partitions) {
        for (const number of numbers) {
          const key = `${topicId}/${number}`;
          if (owners.has(key)) throw new Error(`${key} is owned by ${owners.get(key)} and by ${memberId}`);
          owners.set(key, memberId);
        }
      }
    }
  }
  const old = before?.consumer;
  if (old == null) return;
  expect(group.epoch).toBeGreaterThanOrEqual(old.epoch);
  expect(group.targetEpoch).toBeGreaterThanOrEqual(old.targetEpoch);
  expect(group.targetEpoch).toBeLessThanOrEqual(group.epoch);
  for (const [memberId, { memberEpoch }] of old.members) {
    const member = group.members.get(memberId);
    if (member === undefined) continue;
    if (member.memberEpoch !== -2) expect(member.memberEpoch).toBeGreaterThanOrEqual(memberEpoch);
    expect(member.memberEpoch).toBeLessThanOrEqual(group.targetEpoch);
  }
}

// ---- Requests of the consumer protocol ----

export function heartbeatOf(request: Partial<HeartbeatRequest>): HeartbeatRequest {
  return {
    groupId: "orders",
    memberId: "m1",
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: -1,
    subscribedTopicNames: null,
    subscribedTopicRegex: null,
    serverAssignor: null,
    topicPartitions: null,
    ...request,
  };
}

export function joinOf(
  memberId: string,
  topics: string[] = ["t"],
  more: Partial<HeartbeatRequest> = {},
): HeartbeatRequest {
  const full = { rebalanceTimeoutMs: 30_000, subscribedTopicNames: topics, topicPartitions: [] };
  return heartbeatOf({ memberId, ...full, ...more });
}

/** As requests and responses list partitions. */
export function owning(partitions: PartitionsByName): { topicId: string; partitions: number[] }[] {
  return Object.entries(partitions).map(([name, numbers]) => ({
    topicId: `id-${name}`,
    partitions: [...numbers],
  }));
}

// ---- Requests of the classic protocol ----

const withTopicNames = (partitions: PartitionsByName): { topic: string; partitions: readonly number[] }[] =>
  Object.entries(partitions).map(([topic, numbers]) => ({ topic, partitions: numbers }));

export function subscriptionOf(topics: readonly string[], owned: PartitionsByName = {}): Uint8Array {
  return encodeSubscription({ topics, ownedPartitions: withTopicNames(owned) }, 1);
}

export function partitionsIn(assignment: Uint8Array): Record<string, number[]> {
  const { assignedPartitions } = decodeAssignment(assignment)!;
  return Object.fromEntries(assignedPartitions.map(({ topic, partitions }) => [topic, partitions]));
}

export function joinGroupOf(change: Partial<RequestOf<"JoinGroup">> = {}): RequestOf<"JoinGroup"> {
  return {
    disconnectGraceMs: -1,
    groupId: "orders",
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 20_000,
    memberId: "",
    groupInstanceId: null,
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: subscriptionOf(["t"]) }],
    reason: null,
    ...change,
  };
}

/** A classic group in generation 7, stable and subscribed to topic t. */
export function classicGroupOf(
  members: Readonly<Record<string, PartitionsByName>>,
  change: Partial<ClassicGroupImage> = {},
): ClassicGroupImage {
  return {
    protocolType: "consumer",
    generation: 7,
    protocol: "range",
    leader: "a",
    stateSinceMs: 5,
    members: Object.entries(members).map(([memberId, assigned]) => ({
      memberId,
      groupInstanceId: null,
      clientId: "old",
      clientHost: "h",
      rebalanceTimeoutMs: 20_000,
      sessionTimeoutMs: 10_000,
      subscription: subscriptionOf(["t"]),
      assignment: encodeAssignment({ assignedPartitions: withTopicNames(assigned) }, 1),
    })),
    ...change,
  };
}
