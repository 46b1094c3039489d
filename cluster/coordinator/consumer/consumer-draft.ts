// core: the input and the result of decisions on groups of the consumer protocol (KIP-848), and the draft of
// a group that they change.
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { Moment } from "../../machine/state-machine.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import type { CoordinatorSettings } from "../coordinator-settings.ts";
import {
  type ClassicGroupImage,
  type ConsumerGroupImage,
  type ConsumerMember,
  type CurrentAssignment,
  emptyConsumerGroup,
  initialAssignment,
  type MemberMetadata,
  type MemberProtocols,
  type PartitionsByTopic,
  type ResolvedRegex,
  type SubscribedTopic,
  type WrittenRecord,
} from "../state/group-image.ts";

/** The client that sent a request. */
export interface RequestSender {
  readonly clientId: string;
  readonly clientHost: string;
  readonly apiVersion: number;
  /** A unique id, used if the member has none. */
  readonly newMemberId: string;
  /** Set for the heartbeat of a member, on a broker with an authorizer. */
  readonly viewer?: { readonly memberId: string; mayDescribe(topic: string): boolean };
}

export interface ConsumerContext extends RequestSender {
  readonly now: Moment;
  readonly image: MetadataImage;
  readonly settings: CoordinatorSettings;
  /** For members that do not wait for partitions of others. */
  readonly heartbeatIntervalMs: number;
  /**
   * All protocols of the members; set only for a classic group that this coordinator has in memory. The log
   * has only the protocol that the group chose.
   */
  readonly classicProtocols?: MemberProtocols;
}

/**
 * Timers are not stored in the log. `session`, `sync` and `revocation` restart each time, while `join` leaves
 * a running timer alone. When a timer fires, the handler proposes `expireMember`.
 */
export type TimerChange =
  | { readonly kind: "session" | "join" | "sync"; readonly memberId: string; readonly afterMs: number }
  | {
      readonly kind: "revocation";
      readonly memberId: string;
      /** The timer counts only while the member is in this epoch. */
      readonly memberEpoch: number;
      readonly afterMs: number;
    }
  | {
      readonly kind: "cancelRevocation" | "cancelJoin" | "cancelSync" | "cancelAll";
      readonly memberId: string;
    };

/** The group changes its protocol. */
export type Conversion =
  | { readonly to: "consumer" }
  | {
      readonly to: "classic";
      readonly image: ClassicGroupImage;
      readonly protocols: MemberProtocols;
      /** False if a static member was replaced and all members have their target assignments. */
      readonly needsRebalance: boolean;
    };

export interface ConsumerDecision<Reply> {
  readonly records: readonly WrittenRecord[];
  readonly reply: Reply;
  readonly timers: readonly TimerChange[];
  readonly conversion: Conversion | null;
}

/** A decision that writes nothing. */
export function replyOnly<Reply>(reply: Reply, timers: readonly TimerChange[] = []): ConsumerDecision<Reply> {
  return { records: [], reply, timers, conversion: null };
}

export function metadataOf(member: ConsumerMember): MemberMetadata {
  return {
    instanceId: member.instanceId,
    rackId: member.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: member.subscribedTopicNames,
    subscribedTopicRegex: member.subscribedTopicRegex,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    serverAssignor: member.serverAssignor,
    classic: member.classic,
  };
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

/**
 * A working copy of a group during a decision. Each change adds its record and is applied as replay will
 * apply it, so that later steps see it. The original group is not modified.
 */
export class ConsumerDraft {
  readonly groupId: string;
  readonly records: WrittenRecord[] = [];
  readonly timers: TimerChange[] = [];
  readonly #group: Mutable<ConsumerGroupImage>;
  #members: Map<string, ConsumerMember> | null = null;
  #target: Map<string, PartitionsByTopic> | null = null;
  #regexes: Map<string, ResolvedRegex> | null = null;

  constructor(groupId: string, base: ConsumerGroupImage | null) {
    this.groupId = groupId;
    this.#group = { ...(base ?? emptyConsumerGroup) };
  }

  /** The group with all changes so far. */
  get group(): ConsumerGroupImage {
    return this.#group;
  }

  setMetadata(memberId: string, metadata: MemberMetadata): void {
    const members = this.#copiedMembers();
    members.set(memberId, { ...initialAssignment, ...members.get(memberId), ...metadata, memberId });
    this.records.push({ kind: "member", groupId: this.groupId, memberId, value: metadata });
  }

  setCurrentAssignment(memberId: string, assignment: CurrentAssignment): void {
    const members = this.#copiedMembers();
    members.set(memberId, { ...members.get(memberId)!, ...assignment });
    this.records.push({ kind: "currentAssignment", groupId: this.groupId, memberId, value: assignment });
  }

  setTargetAssignment(memberId: string, partitions: PartitionsByTopic): void {
    this.#copiedTarget().set(memberId, partitions);
    this.records.push({ kind: "targetAssignment", groupId: this.groupId, memberId, value: partitions });
  }

  setTargetEpoch(epoch: number): void {
    this.#group.targetEpoch = epoch;
    this.records.push({ kind: "targetEpoch", groupId: this.groupId, value: { epoch } });
  }

  setTopics(topics: ReadonlyMap<string, SubscribedTopic>): void {
    this.#group.topics = topics;
    this.records.push({ kind: "subscribedTopics", groupId: this.groupId, value: topics });
  }

  /** Null removes the expression. */
  setRegex(regex: string, value: ResolvedRegex | null): void {
    this.#regexes ??= new Map(this.#group.regexes);
    this.#group.regexes = this.#regexes;
    if (value === null) this.#regexes.delete(regex);
    else this.#regexes.set(regex, value);
    this.records.push({ kind: "regex", groupId: this.groupId, regex, value });
  }

  setEpoch(epoch: number): void {
    this.#group.epoch = epoch;
    this.records.push({ kind: "groupEpoch", groupId: this.groupId, value: { epoch } });
  }

  removeMember(memberId: string): void {
    const { groupId } = this;
    this.#copiedMembers().delete(memberId);
    this.#copiedTarget().delete(memberId);
    // The metadata is removed last, so that replay never sees an assignment for an unknown member.
    this.records.push(
      { kind: "currentAssignment", groupId, memberId, value: null },
      { kind: "targetAssignment", groupId, memberId, value: null },
      { kind: "member", groupId, memberId, value: null },
    );
    this.timers.push({ kind: "cancelAll", memberId });
  }

  #copiedMembers(): Map<string, ConsumerMember> {
    this.#members ??= new Map(this.#group.members);
    this.#group.members = this.#members;
    return this.#members;
  }

  #copiedTarget(): Map<string, PartitionsByTopic> {
    this.#target ??= new Map(this.#group.target);
    this.#group.target = this.#target;
    return this.#target;
  }
}

/** The tombstones that delete a group. The one for its epoch comes last. */
export function tombstonesFor(groupId: string, { members, regexes }: ConsumerGroupImage): WrittenRecord[] {
  const memberIds = [...members.keys()];
  const ofMembers = (kind: "currentAssignment" | "targetAssignment" | "member"): WrittenRecord[] =>
    memberIds.map((memberId) => ({ kind, groupId, memberId, value: null }));
  return [
    ...ofMembers("currentAssignment"),
    ...ofMembers("targetAssignment"),
    { kind: "targetEpoch", groupId, value: null },
    ...ofMembers("member"),
    { kind: "subscribedTopics", groupId, value: null },
    ...[...regexes.keys()].map((regex): WrittenRecord => ({ kind: "regex", groupId, regex, value: null })),
    { kind: "groupEpoch", groupId, value: null },
  ];
}

/** Without the fields about connections, which CrashWatch handles. */
export type HeartbeatRequest = Omit<RequestOf<"ConsumerGroupHeartbeat">, "disconnectGraceMs">;
export type HeartbeatReply = Omit<ResponseOf<"ConsumerGroupHeartbeat">, "asksForPresence">;
