// core: one member of a classic group: its id, generation and role, its requests, and what the responses
// mean.
//
//     join --> (MEMBER_ID_REQUIRED: join again) --> sync --> assigned
//      ^                                                         |
//      +---- the group rebalances, topics changed, removed <-----+
//
// A member that lost its generation does not use it again: its partitions are then lost, not revoked.
// Source: https://kafka.apache.org/protocol, KIP-394, KIP-345, KIP-429.
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import {
  consumerProtocolType,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from "../../proto/kafka/consumer-protocol.ts";
import type { JoinGroupResponse, SyncGroupResponse } from "../../proto/kafka/generated/messages.ts";
import { ClientError, hasBrokerCode } from "../errors.ts";
import {
  flattenTopics,
  groupByTopic,
  type TopicPartition,
  topicPartitionKey,
  withoutPartitions,
} from "../topic-partition.ts";
import {
  type Assignor,
  type AssignorMember,
  isCooperative,
  isRaw,
  type RawAssignor,
  type RawAssignorInput,
} from "./assignors/assignor.ts";
import { actionFor, type ErrorAction } from "./membership.ts";

interface ClassicMemberSettings {
  readonly groupId: string;
  readonly groupInstanceId: string | null;
  /** No other consumer has that id, now or later. */
  readonly isInstanceIdGenerated?: boolean;
  readonly assignors: readonly (Assignor | RawAssignor)[];
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly rackId: string | null;
}

type Refusal = Exclude<ErrorAction, { kind: "none" }>;

export type JoinOutcome =
  | {
      readonly kind: "leader";
      readonly members: readonly AssignorMember[];
      readonly assignor: Assignor;
      /** The group keeps its assignment; the leader only watches the topics. */
      readonly isAssigned: boolean;
    }
  | {
      readonly kind: "rawLeader";
      readonly members: RawAssignorInput["members"];
      /** Those of the subscriptions that can be decoded. */
      readonly topics: readonly string[];
      readonly assignor: RawAssignor;
      readonly isAssigned: boolean;
    }
  | { readonly kind: "follower" }
  | Refusal;

export type SyncOutcome =
  | { readonly kind: "assigned"; readonly partitions: readonly TopicPartition[] }
  | Refusal;

/** Partitions by member id. */
export type GroupAssignment = ReadonlyMap<string, readonly TopicPartition[]>;

export class ClassicMemberState {
  readonly #settings: ClassicMemberSettings;
  #memberId = "";
  #generationId = -1;
  #assignorName: string | null = null;
  #isLeader = false;
  #leaderId: string | null = null;
  /** Those of the last join. */
  #topics: readonly string[] = [];
  #lastAssignment: readonly TopicPartition[] = [];
  #lastGenerationId = -1;

  constructor(settings: ClassicMemberSettings) {
    this.#settings = settings;
  }

  /** Empty until the coordinator has given one. */
  get memberId(): string {
    return this.#memberId;
  }

  /** -1 if not a member. */
  get generationId(): number {
    return this.#generationId;
  }

  get assignorName(): string | null {
    return this.#assignorName;
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  get leaderId(): string | null {
    return this.#leaderId;
  }

  /** The one that the group has chosen. */
  get #assignor(): Assignor | RawAssignor | undefined {
    return this.#settings.assignors.find(({ name }) => name === this.#assignorName);
  }

  /** What to revoke before a join: everything, or with cooperative assignors only what is not subscribed. */
  partitionsToRevoke(owned: readonly TopicPartition[], topics: readonly string[]): readonly TopicPartition[] {
    if (!isCooperative(this.#settings.assignors)) return owned;
    const subscribed = new Set(topics);
    return owned.filter(({ topic }) => !subscribed.has(topic));
  }

  joinRequest(version: number, topics: readonly string[], owned: readonly TopicPartition[], reason: string) {
    const { groupId, groupInstanceId, sessionTimeoutMs, rebalanceTimeoutMs, rackId, assignors } =
      this.#settings;
    const lastGenerationId = this.#lastGenerationId;
    const past = { lastAssignment: this.#lastAssignment, lastGenerationId };
    const ownedPartitions = groupByTopic(isCooperative(assignors) ? owned : []);
    const sorted = [...topics].sort();
    this.#topics = topics;
    return {
      groupId,
      sessionTimeoutMs,
      ...(version >= 1 ? { rebalanceTimeoutMs } : {}),
      memberId: this.#memberId,
      ...(version >= 5 ? { groupInstanceId } : {}),
      ...(version >= 8 ? { reason } : {}),
      protocolType: consumerProtocolType,
      protocols: assignors.map((assignor) => ({
        name: assignor.name,
        metadata: isRaw(assignor)
          ? assignor.subscription(topics)
          : encodeSubscription({
              topics: sorted,
              userData: assignor.userData(past),
              ownedPartitions,
              generationId: lastGenerationId,
              rackId,
            }),
      })),
    };
  }

  joined(response: JoinGroupResponse): JoinOutcome {
    const what = `join group ${this.#settings.groupId}`;
    const action = this.apply(actionFor(what, response.errorCode, response));
    if (action.kind !== "none") {
      if (response.errorCode !== ErrorCode.MEMBER_ID_REQUIRED) return action;
      this.#memberId = response.memberId;
      return { kind: "rejoin", error: action.error };
    }
    this.#memberId = response.memberId;
    this.#generationId = response.generationId;
    this.#assignorName = response.protocolName;
    this.#leaderId = response.leader;
    this.#isLeader = response.leader === response.memberId;
    if (!this.#isLeader) return { kind: "follower" };
    const assignor = this.#assignor;
    if (assignor === undefined) {
      const names = this.#settings.assignors.map((item) => item.name).join(", ");
      const text = `${what}: the group chose the assignor ${response.protocolName}, this member has ${names}`;
      return { kind: "fail", error: new ClientError("INVALID_OPTION", text) };
    }
    if (isRaw(assignor)) {
      const members = response.members.map(({ memberId, metadata }) => ({
        memberId,
        subscription: metadata,
      }));
      const ofOthers = members.flatMap(({ subscription }) => decodeSubscription(subscription)?.topics ?? []);
      const topics = [...this.#topics, ...ofOthers];
      return { kind: "rawLeader", members, topics, assignor, isAssigned: response.skipAssignment };
    }
    const members: AssignorMember[] = [];
    for (const { memberId, groupInstanceId, metadata } of response.members) {
      const subscription = decodeSubscription(metadata);
      if (subscription === null) {
        const text = `${what}: the subscription of member ${memberId} cannot be decoded`;
        return { kind: "fail", error: new BrokerError("INCONSISTENT_GROUP_PROTOCOL", text) };
      }
      const ownedPartitions = flattenTopics(subscription.ownedPartitions);
      members.push({ ...subscription, memberId, groupInstanceId, ownedPartitions });
    }
    // When a static leader returns, the assignment is kept (KIP-814). It still needs the subscriptions, to
    // watch their topics.
    return { kind: "leader", members, assignor, isAssigned: response.skipAssignment };
  }

  /** `assignment` is null for followers, and has bytes if a raw assignor made it. */
  syncRequest(version: number, assignment: GroupAssignment | ReadonlyMap<string, Uint8Array> | null) {
    const { groupId, groupInstanceId } = this.#settings;
    const assignor = this.#assignor as Assignor | undefined;
    return {
      groupId,
      generationId: this.#generationId,
      memberId: this.#memberId,
      ...(version >= 3 ? { groupInstanceId } : {}),
      ...(version >= 5 ? { protocolType: consumerProtocolType, protocolName: this.#assignorName } : {}),
      assignments: [...(assignment ?? [])].map(([memberId, partitions]) => ({
        memberId,
        assignment: ArrayBuffer.isView(partitions)
          ? partitions
          : encodeAssignment({
              assignedPartitions: groupByTopic(partitions),
              userData: assignor?.assignmentData?.(memberId) ?? null,
            }),
      })),
    };
  }

  synced(response: SyncGroupResponse): SyncOutcome {
    const what = `sync with group ${this.#settings.groupId}`;
    const action = this.apply(actionFor(what, response.errorCode, response));
    if (action.kind !== "none") return action;
    const assignment = decodeAssignment(response.assignment);
    if (assignment === null) {
      const text = `${what}: the assignment cannot be decoded`;
      return { kind: "fail", error: new BrokerError("INCONSISTENT_GROUP_PROTOCOL", text) };
    }
    const partitions = flattenTopics(assignment.assignedPartitions);
    this.#lastAssignment = partitions;
    this.#lastGenerationId = this.#generationId;
    const assignor = this.#assignor;
    assignor?.onAssignment?.(partitions, assignment.userData);
    if (assignor === undefined || !isRaw(assignor)) return { kind: "assigned", partitions };
    const subscribed = partitions.filter(({ topic }) => this.#topics.includes(topic));
    const once = new Map(subscribed.map((partition) => [topicPartitionKey(partition), partition]));
    return { kind: "assigned", partitions: [...once.values()] };
  }

  /** With `asksForInterval`, the request asks an Ottla broker for its preferred heartbeat interval. */
  heartbeatRequest(version: number, asksForInterval: boolean) {
    const { groupId, groupInstanceId } = this.#settings;
    const plain = { groupId, generationId: this.#generationId, memberId: this.#memberId };
    if (version < 3) return plain;
    return version >= 4 ? { ...plain, groupInstanceId, asksForInterval } : { ...plain, groupInstanceId };
  }

  /**
   * The group keeps the partitions of a static member for its session timeout, unless it leaves permanently.
   */
  sendsLeave(isForGood: boolean): boolean {
    const { groupInstanceId, isInstanceIdGenerated } = this.#settings;
    if (isInstanceIdGenerated) return true;
    return this.#memberId !== "" && (groupInstanceId === null || isForGood);
  }

  leaveRequest(version: number, reason: string) {
    const { groupId, groupInstanceId, isInstanceIdGenerated } = this.#settings;
    if (version < 3) return { groupId, memberId: this.#memberId };
    // A join whose response never came may have given the instance another member id.
    const member = { memberId: isInstanceIdGenerated ? "" : this.#memberId, groupInstanceId };
    return { groupId, members: [version >= 5 ? { ...member, reason } : member] };
  }

  /** Call with the action for every response. Returns what to do next. */
  apply(action: ErrorAction): ErrorAction {
    // Only a join of this member that arrived late can have taken over a generated instance id.
    const isFenced = action.kind === "fail" && hasBrokerCode(action.error, "FENCED_INSTANCE_ID");
    if (isFenced && this.#settings.isInstanceIdGenerated)
      return this.apply({ kind: "lost", error: action.error, needsNewId: true });
    if (action.kind === "lost") {
      this.#generationId = -1;
      this.#isLeader = false;
      if (action.needsNewId) this.#memberId = "";
    }
    return action;
  }

  left(): void {
    this.#memberId = "";
    this.#generationId = -1;
    this.#isLeader = false;
  }
}

/** What a new assignment changes for a member that kept its partitions. */
export function assignmentChange(
  owned: readonly TopicPartition[],
  assigned: readonly TopicPartition[],
): { revoked: readonly TopicPartition[]; added: readonly TopicPartition[] } {
  return { revoked: withoutPartitions(owned, assigned), added: withoutPartitions(assigned, owned) };
}

/**
 * Describes what is wrong with an assignment. Returns null if it names only group members, and no partition
 * twice.
 */
export function assignmentFault(
  members: readonly AssignorMember[],
  assignment: GroupAssignment,
): string | null {
  const memberIds = new Set(members.map((member) => member.memberId));
  const owners = new Map<string, string>();
  for (const [memberId, partitions] of assignment) {
    if (!memberIds.has(memberId)) return `it names the member ${memberId}, which is not in the group`;
    for (const partition of partitions) {
      const key = topicPartitionKey(partition);
      const owner = owners.get(key);
      const name = `${partition.topic}-${partition.partition}`;
      if (owner !== undefined) return `it gives ${name} to ${owner} and to ${memberId}`;
      owners.set(key, memberId);
    }
  }
  return null;
}
