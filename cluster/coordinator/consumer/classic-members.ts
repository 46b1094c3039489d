// core: members of the classic protocol in a group of the consumer protocol. The broker computes the
// assignment, so no member waits for others: JoinGroup is answered at once, with the member epoch as the
// generation, and SyncGroup returns the assignment. The response to a heartbeat says when to rejoin.
//
// Source: KIP-848, "Upgrade"; org.apache.kafka.coordinator.group.GroupMetadataManager
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import { consumerProtocolType, decodeSubscription } from "../../../proto/kafka/consumer-protocol.ts";
import {
  type ClassicMemberMetadata,
  type ConsumerGroupImage,
  type ConsumerMember,
  type GroupImage,
  type MemberMetadata,
  memberState,
} from "../state/group-image.ts";
import {
  type ConsumerContext,
  type ConsumerDecision,
  ConsumerDraft,
  replyOnly,
  type TimerChange,
} from "./consumer-draft.ts";
import { downgradeGroup, encodeAssignmentFor, toPartitionsByTopic } from "./conversion.ts";
import { removeMembers } from "./leave.ts";
import {
  checkGroupSize,
  checkLengths,
  fencedInstance,
  findJoining,
  findStaticMember,
  illegalGeneration,
  type JoiningMember,
  requireMember,
} from "./members.ts";
import { updateMember } from "./membership.ts";
import { isWaitingForOthers } from "./reconcile.ts";
import { normalizeNames } from "./subscriptions.ts";

export type ConsumerGroup = GroupImage & { readonly consumer: ConsumerGroupImage };

// ---- JoinGroup ----

type JoinGroupRequest = RequestOf<"JoinGroup">;
type JoinGroupResponse = ResponseOf<"JoinGroup">;

/** Since this version, the first response only assigns the member id. */
const firstVersionWithMemberIdFirst = 4;

/**
 * Throws INVALID_SESSION_TIMEOUT, INCONSISTENT_GROUP_PROTOCOL, GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID,
 * FENCED_INSTANCE_ID. MEMBER_ID_REQUIRED is in the response, with the id.
 */
export function decideClassicJoin(
  { groupId, consumer }: ConsumerGroup,
  request: JoinGroupRequest,
  context: ConsumerContext,
): ConsumerDecision<JoinGroupResponse> {
  const { groupInstanceId: instanceId, sessionTimeoutMs } = request;
  checkSessionTimeout(sessionTimeoutMs, context);
  checkLengths(
    { memberId: request.memberId, instanceId },
    request.protocols.flatMap(({ name, metadata }) => [name, metadata]),
  );
  checkProtocols(consumer, request);
  // The group outlives the request's buffer, and slicing a Buffer does not copy it.
  const protocols = request.protocols.map(({ name, metadata }) => ({
    name,
    metadata: new Uint8Array(metadata),
  }));
  const preferred = protocols[0]!;
  const subscription = decodeSubscription(preferred.metadata);
  if (subscription === null) {
    throw inconsistentProtocol(`the subscription for '${preferred.name}' has an unknown format`);
  }
  const hasMemberId = request.memberId !== "";
  const memberId = hasMemberId ? request.memberId : context.newMemberId;
  const { known, replaced } = findSender(consumer, { groupId, memberId, instanceId, hasMemberId });
  if (known === null && replaced === null) checkGroupSize(consumer, groupId, context.settings);
  if (!hasMemberId && instanceId === null && context.apiVersion >= firstVersionWithMemberIdFirst) {
    return replyOnly({ ...joinResponse(memberId, -1, null), errorCode: ErrorCode.MEMBER_ID_REQUIRED });
  }

  const draft = new ConsumerDraft(groupId, consumer);
  const rebalanceTimeoutMs = request.rebalanceTimeoutMs < 0 ? sessionTimeoutMs : request.rebalanceTimeoutMs;
  const metadata: MemberMetadata = {
    instanceId,
    rackId: subscription.rackId,
    clientId: context.clientId,
    clientHost: context.clientHost,
    subscribedTopicNames: normalizeNames(subscription.topics, consumer),
    subscribedTopicRegex: null,
    rebalanceTimeoutMs,
    serverAssignor: null,
    classic: { sessionTimeoutMs, protocols },
  };
  const owned = toPartitionsByTopic(subscription.ownedPartitions, context.image);
  const report = { owned, epoch: known?.memberEpoch ?? 0 };
  const member = updateMember(draft, { memberId, known, replaced, metadata, report }, context);
  const reply = joinResponse(memberId, member.memberEpoch, preferred.name);
  // A static member may have replaced the last member of the consumer protocol.
  const downgrade =
    replaced === null ? null : downgradeGroup(groupId, { before: consumer, after: draft.group }, context);
  if (downgrade !== null) return { ...downgrade, reply: { ...reply, generationId: draft.group.epoch } };
  draft.timers.push(
    { kind: "cancelJoin", memberId },
    { kind: "session", memberId, afterMs: sessionTimeoutMs },
    { kind: "sync", memberId, afterMs: rebalanceTimeoutMs },
  );
  return { records: draft.records, reply, timers: draft.timers, conversion: null };
}

function findSender(
  group: ConsumerGroupImage,
  sender: { groupId: string; memberId: string; instanceId: string | null; hasMemberId: boolean },
): JoiningMember {
  // A sender with both ids must be the current holder of the instance id. A sender without a member id
  // replaces the holder.
  if (sender.instanceId !== null && sender.hasMemberId) {
    return { known: requireMember(group, sender), replaced: null };
  }
  const { memberId, instanceId } = sender;
  return findJoining(group, { memberId, instanceId, isClassic: true });
}

function checkSessionTimeout(sessionTimeoutMs: number, { settings }: ConsumerContext): void {
  const { sessionTimeoutMinMs: min, sessionTimeoutMaxMs: max } = settings;
  if (sessionTimeoutMs >= min && sessionTimeoutMs <= max) return;
  throw new BrokerError(
    "INVALID_SESSION_TIMEOUT",
    `the session timeout is ${sessionTimeoutMs} ms; it has to be between ${min} and ${max} ms`,
  );
}

/** All classic members need a protocol in common, so that the group can be downgraded. */
function checkProtocols({ members }: ConsumerGroupImage, request: JoinGroupRequest): void {
  const { memberId, protocolType, protocols } = request;
  if (protocolType !== consumerProtocolType) {
    const text = `its protocol type is '${protocolType}', and the group's is '${consumerProtocolType}'`;
    throw inconsistentProtocol(text);
  }
  const shared = new Set(protocols.map(({ name }) => name));
  for (const member of members.values()) {
    if (member.classic === null || member.memberId === memberId) continue;
    const theirs = new Set(member.classic.protocols.map(({ name }) => name));
    for (const name of shared) if (!theirs.has(name)) shared.delete(name);
  }
  if (shared.size > 0) return;
  const names = protocols.map(({ name }) => name).join(", ");
  throw inconsistentProtocol(`it supports [${names}], and no protocol is shared by all members`);
}

function inconsistentProtocol(why: string): BrokerError {
  return new BrokerError("INCONSISTENT_GROUP_PROTOCOL", `the member cannot join the group: ${why}`);
}

function joinResponse(
  memberId: string,
  generationId: number,
  protocolName: string | null,
): JoinGroupResponse {
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    generationId,
    protocolType: protocolName === null ? null : consumerProtocolType,
    protocolName,
    leader: "",
    skipAssignment: false,
    memberId,
    members: [],
  };
}

// ---- SyncGroup and Heartbeat ----

/** Throws UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, INCONSISTENT_GROUP_PROTOCOL. */
export function decideClassicSync(
  group: ConsumerGroup,
  request: RequestOf<"SyncGroup">,
  { image }: ConsumerContext,
): ConsumerDecision<ResponseOf<"SyncGroup">> {
  const { protocolType, protocolName } = request;
  const { member, classic } = requireClassicMember(group, request);
  const { memberId } = member;
  const preferred = classic.protocols[0];
  const isSameProtocol =
    (protocolType === null || protocolType === consumerProtocolType) &&
    (protocolName === null || protocolName === preferred?.name);
  if (!isSameProtocol) {
    const text =
      `member ${memberId} joined with protocol ${consumerProtocolType}/${preferred?.name} and syncs with ` +
      `${protocolType}/${protocolName}`;
    throw new BrokerError("INCONSISTENT_GROUP_PROTOCOL", text);
  }
  const noBytes = new Uint8Array(0);
  const response = { throttleTimeMs: 0, protocolType, protocolName };
  // A member that has to revoke partitions has joined for this epoch already, and needs to know what it
  // keeps.
  const isOutdated = group.consumer.epoch > member.memberEpoch;
  if (isOutdated && member.state !== memberState.unrevokedPartitions) {
    return replyOnly({ ...response, errorCode: ErrorCode.REBALANCE_IN_PROGRESS, assignment: noBytes }, [
      { kind: "join", memberId, afterMs: member.rebalanceTimeoutMs },
    ]);
  }
  const assignment = encodeAssignmentFor(member.assigned, preferred?.metadata ?? noBytes, image);
  return replyOnly({ ...response, errorCode: ErrorCode.NONE, assignment }, [
    { kind: "cancelSync", memberId },
    { kind: "session", memberId, afterMs: classic.sessionTimeoutMs },
  ]);
}

/** The coordinator adds the heartbeat interval. */
export type ClassicHeartbeatReply = Omit<ResponseOf<"Heartbeat">, "heartbeatIntervalMs" | "asksForPresence">;

/** Throws UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION. */
export function decideClassicHeartbeat(
  group: ConsumerGroup,
  request: Omit<RequestOf<"Heartbeat">, "asksForInterval" | "disconnectGraceMs" | "isPresence">,
): ConsumerDecision<ClassicHeartbeatReply> {
  const { member, classic } = requireClassicMember(group, request);
  const { memberId, rebalanceTimeoutMs } = member;
  const timers: TimerChange[] = [{ kind: "session", memberId, afterMs: classic.sessionTimeoutMs }];
  if (!mustJoinAgain(group.consumer, member)) {
    return replyOnly({ throttleTimeMs: 0, errorCode: ErrorCode.NONE }, timers);
  }
  timers.push({ kind: "join", memberId, afterMs: rebalanceTimeoutMs });
  return replyOnly({ throttleTimeMs: 0, errorCode: ErrorCode.REBALANCE_IN_PROGRESS }, timers);
}

/**
 * True if there is a newer epoch, something to revoke, or the partitions that the member waits for are free.
 */
function mustJoinAgain(group: ConsumerGroupImage, member: ConsumerMember): boolean {
  if (member.memberEpoch < group.epoch) return true;
  if (member.state === memberState.unrevokedPartitions) return true;
  return member.state === memberState.unreleasedPartitions && !isWaitingForOthers(group, member);
}

function requireClassicMember(
  { groupId, consumer }: ConsumerGroup,
  sender: { memberId: string; groupInstanceId: string | null; generationId: number },
): { member: ConsumerMember; classic: ClassicMemberMetadata } {
  const { memberId, groupInstanceId: instanceId, generationId } = sender;
  const member = requireMember(consumer, { groupId, memberId, instanceId });
  const { classic, memberEpoch } = member;
  if (classic === null) {
    const text = `member ${memberId} uses the consumer protocol and cannot send requests of the classic one`;
    throw new BrokerError("UNKNOWN_MEMBER_ID", text);
  }
  if (generationId !== memberEpoch) throw illegalGeneration(memberId, generationId, memberEpoch);
  return { member, classic };
}

// ---- LeaveGroup ----

/**
 * Each member has its own error code in the response. Administrators send LeaveGroup too, with instance ids
 * alone, and also for members of the consumer protocol.
 */
export function decideClassicLeave(
  { groupId, consumer }: ConsumerGroup,
  request: RequestOf<"LeaveGroup">,
  context: ConsumerContext,
): ConsumerDecision<ResponseOf<"LeaveGroup">> {
  // Before version 3 a request has one member, and the response only its error.
  const hasList = request.members.length > 0;
  const senders = hasList ? request.members : [{ memberId: request.memberId, groupInstanceId: null }];
  const memberIds = new Set<string>();
  const members = senders.map(({ memberId, groupInstanceId }) => {
    try {
      const member = findLeaving(consumer, { groupId, memberId, instanceId: groupInstanceId });
      memberIds.add(member.memberId);
      return { memberId: member.memberId, groupInstanceId, errorCode: ErrorCode.NONE };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return { memberId, groupInstanceId, errorCode: error.code };
    }
  });
  const reply = {
    throttleTimeMs: 0,
    errorCode: hasList ? ErrorCode.NONE : members[0]!.errorCode,
    members: hasList ? members : [],
  };
  return removeMembers(groupId, consumer, { memberIds: [...memberIds], reply }, context);
}

function findLeaving(
  group: ConsumerGroupImage,
  sender: { groupId: string; memberId: string; instanceId: string | null },
): ConsumerMember {
  const { memberId, instanceId } = sender;
  const holder = instanceId === null ? null : findStaticMember(group, instanceId);
  if (holder === null) return requireMember(group, sender);
  if (memberId !== "" && holder.memberId !== memberId) throw fencedInstance(holder, memberId);
  return holder;
}
