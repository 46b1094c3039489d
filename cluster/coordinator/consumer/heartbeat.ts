// core: ConsumerGroupHeartbeat, the only request of the consumer protocol (KIP-848). With it a member joins,
// subscribes, reports the partitions that it owns, gets its assignment, and leaves.
//
// Source: KIP-848; org.apache.kafka.coordinator.group.GroupMetadataManager

import { BrokerError } from "../../../proto/errors.ts";
import { hasCopiedOffsets } from "../offsets/copied-offsets.ts";
import {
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
  type Conversion,
  type HeartbeatReply as Reply,
  type HeartbeatRequest as Request,
} from "./consumer-draft.ts";
import { upgradeGroup } from "./conversion.ts";
import { leaveByHeartbeat } from "./leave.ts";
import {
  checkGroupSize,
  checkLengths,
  checkMemberEpoch,
  findJoining,
  invalidRequest,
  type JoiningMember,
  joiningEpoch,
  noConsumerGroup,
  requireMember,
  staticLeavingEpoch,
} from "./members.ts";
import { updateMember } from "./membership.ts";
import { fromPartitionList, samePartitions, toPartitionList } from "./partition-sets.ts";
import { checkRegex } from "./regexes.ts";
import { normalizeNames } from "./subscriptions.ts";

/** The interval for a member that is waiting for others' partitions, which may become free at any moment. */
const waitingIntervalMs = 200;

/**
 * Throws INVALID_REQUEST, UNSUPPORTED_ASSIGNOR, INVALID_REGULAR_EXPRESSION, GROUP_MAX_SIZE_REACHED,
 * UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, FENCED_INSTANCE_ID, UNRELEASED_INSTANCE_ID, and GROUP_ID_NOT_FOUND
 * if the group does not exist, or is a classic one that cannot change its protocol.
 */
export function decideHeartbeat(
  group: GroupImage | null,
  request: Request,
  context: ConsumerContext,
): ConsumerDecision<Reply> {
  checkRequest(request, context);
  if (request.memberEpoch < joiningEpoch) return leaveByHeartbeat(group, request, context);
  const { draft, conversion } = openGroup(group, request, context);
  const memberId = request.memberId === "" ? context.newMemberId : request.memberId;
  const owned = request.topicPartitions === null ? null : fromPartitionList(request.topicPartitions);
  const { known, replaced } = findSender(draft.group, request, memberId);
  if (known !== null) checkMemberEpoch(known, request.memberEpoch, owned);
  else if (replaced === null) checkGroupSize(draft.group, request.groupId, context.settings);

  const before = known ?? replaced;
  const metadata = updatedMetadata(before, request, draft.group, context);
  const report = { owned, epoch: request.memberEpoch };
  const member = updateMember(draft, { memberId, known, replaced, metadata, report }, context);
  if (known !== null && known.classic !== null) {
    draft.timers.push({ kind: "cancelJoin", memberId }, { kind: "cancelSync", memberId });
  }
  draft.timers.push({ kind: "session", memberId, afterMs: context.settings.consumerSessionTimeoutMs });
  const needsAssignment =
    isFullRequest(request) ||
    before === null ||
    request.memberEpoch !== before.memberEpoch ||
    !samePartitions(before.assigned, member.assigned);
  return {
    records: draft.records,
    reply: replyTo(member, needsAssignment, context),
    timers: draft.timers,
    conversion,
  };
}

/**
 * The group that the request is for: an existing one, a new one, or a classic one that changes its protocol.
 */
function openGroup(
  group: GroupImage | null,
  { groupId, memberEpoch }: Request,
  context: ConsumerContext,
): { draft: ConsumerDraft; conversion: Conversion | null } {
  if (group?.consumer != null) return { draft: new ConsumerDraft(groupId, group.consumer), conversion: null };
  // A member that has followed a failover rejoins after this error; the next one ends Java's consumer.
  if (memberEpoch > joiningEpoch && group !== null && hasCopiedOffsets(group))
    throw new BrokerError(
      "UNKNOWN_MEMBER_ID",
      `group '${groupId}' has moved here, so its members must rejoin`,
    );
  if (memberEpoch !== joiningEpoch) throw noConsumerGroup(groupId);
  const classic = group?.classic ?? null;
  if (classic !== null && classic.members.length > 0) {
    return { draft: upgradeGroup(groupId, classic, context), conversion: { to: "consumer" } };
  }
  if (context.classicProtocols !== undefined && context.classicProtocols.size > 0) {
    const text = `group '${groupId}' uses the classic protocol, and its first rebalance is still in progress`;
    throw new BrokerError("GROUP_ID_NOT_FOUND", text);
  }
  const draft = new ConsumerDraft(groupId, null);
  if (classic === null) return { draft, conversion: null };
  draft.records.push({ kind: "classicGroup", groupId, value: null });
  return { draft, conversion: { to: "consumer" } };
}

function findSender(group: ConsumerGroupImage, request: Request, memberId: string): JoiningMember {
  const { groupId, memberEpoch, instanceId } = request;
  if (memberEpoch === joiningEpoch) return findJoining(group, { memberId, instanceId, isClassic: false });
  return { known: requireMember(group, { groupId, memberId, instanceId }), replaced: null };
}

/** Fields that the request leaves out do not change. */
function updatedMetadata(
  before: ConsumerMember | null,
  request: Request,
  group: ConsumerGroupImage,
  context: ConsumerContext,
): MemberMetadata {
  const { subscribedTopicNames: names, subscribedTopicRegex: regex, rebalanceTimeoutMs } = request;
  return {
    instanceId: request.instanceId ?? before?.instanceId ?? null,
    rackId: request.rackId ?? before?.rackId ?? null,
    clientId: context.clientId,
    clientHost: context.clientHost,
    subscribedTopicNames:
      names === null ? (before?.subscribedTopicNames ?? []) : normalizeNames(names, group),
    // An empty expression removes the previous one.
    subscribedTopicRegex: regex === null ? (before?.subscribedTopicRegex ?? null) : regex || null,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? (before?.rebalanceTimeoutMs ?? -1) : rebalanceTimeoutMs,
    serverAssignor: request.serverAssignor ?? before?.serverAssignor ?? null,
    classic: null,
  };
}

/** A member that may have missed a response sends all fields, and gets all fields. */
function isFullRequest(request: Request): boolean {
  const { memberEpoch, rebalanceTimeoutMs, topicPartitions } = request;
  if (memberEpoch === joiningEpoch) return true;
  const hasSubscription = request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null;
  return rebalanceTimeoutMs !== -1 && hasSubscription && topicPartitions !== null;
}

function replyTo(
  member: ConsumerMember,
  needsAssignment: boolean,
  { heartbeatIntervalMs }: ConsumerContext,
): Reply {
  const isWaiting = member.state === memberState.unreleasedPartitions;
  return {
    throttleTimeMs: 0,
    errorCode: 0,
    errorMessage: null,
    memberId: member.memberId,
    memberEpoch: member.memberEpoch,
    heartbeatIntervalMs: isWaiting ? Math.min(waitingIntervalMs, heartbeatIntervalMs) : heartbeatIntervalMs,
    assignment: needsAssignment ? { topicPartitions: toPartitionList(member.assigned) } : null,
  };
}

// ---- Validation, whatever the state of the group ----

/** Since this version, members generate their own ids. */
const firstVersionWithOwnMemberId = 1;

function checkRequest(request: Request, { settings, apiVersion }: ConsumerContext): void {
  const { groupId, memberId, memberEpoch, instanceId, rackId, serverAssignor } = request;
  if (!settings.consumerProtocolEnabled) throw consumerProtocolDisabled();
  const needsMemberId = apiVersion >= firstVersionWithOwnMemberId || memberEpoch !== joiningEpoch;
  if (needsMemberId && isBlank(memberId)) throw invalidRequest("the member id is empty");
  if (isBlank(groupId)) throw invalidRequest("the group id is empty");
  if (isBlank(instanceId)) throw invalidRequest("the instance id is empty; use null to omit it");
  if (isBlank(rackId)) throw invalidRequest("the rack id is empty; use null to omit it");
  checkLengths({ groupId, memberId, instanceId, rackId }, request.subscribedTopicNames ?? []);
  if (memberEpoch < staticLeavingEpoch) {
    const text = `the member epoch is ${memberEpoch}; it must be 0 to join, -1 or -2 to leave, or greater`;
    throw invalidRequest(text);
  }
  if (memberEpoch === staticLeavingEpoch && instanceId === null) {
    throw invalidRequest("the member epoch is -2, which is for static members, but there is no instance id");
  }
  if (memberEpoch === joiningEpoch) checkJoinFields(request);
  if (serverAssignor !== null && !settings.consumerAssignors.includes(serverAssignor)) {
    const text =
      `member ${memberId} requests the assignor '${serverAssignor}'; ` +
      `this cluster has ${settings.consumerAssignors.join(", ")}`;
    throw new BrokerError("UNSUPPORTED_ASSIGNOR", text);
  }
  if (request.subscribedTopicRegex) checkRegex(request.subscribedTopicRegex);
}

export function consumerProtocolDisabled(): BrokerError {
  const text = "the consumer protocol is off; add it to group.coordinator.rebalance.protocols";
  return new BrokerError("UNSUPPORTED_VERSION", text);
}

function checkJoinFields(request: Request): void {
  const { rebalanceTimeoutMs, topicPartitions, subscribedTopicNames, subscribedTopicRegex } = request;
  if (rebalanceTimeoutMs === -1) throw invalidRequest("a member that joins needs a rebalance timeout");
  if (topicPartitions === null || topicPartitions.length > 0) {
    throw invalidRequest("the topic partitions of a member that joins must be an empty list");
  }
  if (subscribedTopicNames === null && subscribedTopicRegex === null) {
    throw invalidRequest("a member that joins needs a list of topics, which may be empty, or an expression");
  }
}

function isBlank(text: string | null): boolean {
  return text !== null && text.trim() === "";
}
