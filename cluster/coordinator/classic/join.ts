// core: JoinGroup of the classic protocol. The reply is emitted as an effect, either now or when the
// rebalance ends. Refusals are thrown.
//
// Source: kafka-protocol JoinGroup; KIP-394 (member id first), KIP-345 (static members), KIP-814.
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import { consumerProtocolType, decodeSubscription } from "../../../proto/kafka/consumer-protocol.ts";
import {
  type ClassicGroup,
  ClassicMember,
  type DecisionTime,
  equalBytes,
  type Protocol,
  type Token,
} from "./classic-group.ts";
import {
  afterJoin,
  completeJoinIfAll,
  joinError,
  joinReply,
  refuseJoin,
  respondToJoin,
  respondToSync,
  startRebalance,
  writeGroup,
} from "./rebalance.ts";

const firstVersionWithMemberIdFirst = 4;
const firstVersionWithSkipAssignment = 9;

/**
 * A client that gives up waiting and rejoins leaves its first request behind, and with it a phantom member.
 * Such a new member is removed after this time, however long the rebalance takes. Kafka has no setting for
 * this either.
 */
const newMemberTimeoutMs = 300_000;

export interface JoinRequest {
  readonly token: Token;
  readonly apiVersion: number;
  /** Empty if the client has none yet. */
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly protocolType: string;
  readonly protocols: readonly Protocol[];
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  /** A unique id, used if the client has none. */
  readonly newMemberId: string;
}

export function joinGroup(group: ClassicGroup, request: JoinRequest, time: DecisionTime): void {
  const { memberId, groupInstanceId, protocolType, protocols } = request;
  if (group.state === "Dead") {
    const text = `group "${group.groupId}" was just deleted; find its coordinator again`;
    throw new BrokerError("COORDINATOR_NOT_AVAILABLE", text);
  }
  const knownId =
    groupInstanceId === null ? memberId : (group.staticMembers.get(groupInstanceId) ?? memberId);
  if (!group.accepts(protocolType, protocols, knownId)) throw inconsistentProtocol(group, request);
  checkGroupSize(group, request);
  if (memberId !== "") rejoin(group, request, time);
  else if (groupInstanceId !== null) joinStatic(group, request, groupInstanceId, time);
  else if (request.apiVersion >= firstVersionWithMemberIdFirst) sendMemberId(group, request, time);
  else addMember(group, request, request.newMemberId, time);
}

function inconsistentProtocol(group: ClassicGroup, { protocolType, protocols }: JoinRequest): BrokerError {
  const names = protocols.map(({ name }) => name).join(", ");
  const members = group.members.size === 0 ? "no members" : `members of type "${group.protocolType}"`;
  const text =
    `group "${group.groupId}" has ${members}; a member of type "${protocolType}" with the assignors ` +
    `[${names}] cannot join: all members need the same type, and at least one assignor in common`;
  return new BrokerError("INCONSISTENT_GROUP_PROTOCOL", text);
}

function checkGroupSize(group: ClassicGroup, { memberId, groupInstanceId }: JoinRequest): void {
  const isMember =
    group.members.has(memberId) || (groupInstanceId !== null && group.staticMembers.has(groupInstanceId));
  if (isMember) return;
  // Pending member ids count as members. Otherwise too many clients could join with them at once.
  const { groupSizeMax } = group.settings;
  const isPending = group.pendingMembers.has(memberId);
  const others = group.members.size + group.pendingMembers.size - (isPending ? 1 : 0);
  if (others < groupSizeMax) return;
  const text = `group "${group.groupId}" has ${groupSizeMax} members, the most that group.max.size allows`;
  throw new BrokerError("GROUP_MAX_SIZE_REACHED", text);
}

/** The client has to rejoin with the id that it gets. */
function sendMemberId(group: ClassicGroup, request: JoinRequest, { nowMs }: DecisionTime): void {
  const { newMemberId, sessionTimeoutMs, token, apiVersion } = request;
  const deadlineMs = nowMs + sessionTimeoutMs;
  group.pendingMembers.set(newMemberId, deadlineMs);
  group.addDeadline(deadlineMs);
  const reply = joinError(ErrorCode.MEMBER_ID_REQUIRED, newMemberId, apiVersion);
  group.addEffect({ kind: "joined", token, reply });
}

function addMember(group: ClassicGroup, request: JoinRequest, memberId: string, time: DecisionTime): void {
  const member = new ClassicMember({ ...request, memberId });
  member.joining = { token: request.token, apiVersion: request.apiVersion };
  member.isNew = true;
  member.deadlineMs = time.nowMs + newMemberTimeoutMs;
  group.addDeadline(member.deadlineMs);
  group.pendingMembers.delete(memberId);
  if (group.members.size === 0) group.protocolType = request.protocolType;
  group.add(member);
  if (group.initialWait !== null) group.initialWait.hasGrown = true;
  afterJoin(group, time);
}

function rejoin(group: ClassicGroup, request: JoinRequest, time: DecisionTime): void {
  const { memberId, groupInstanceId } = request;
  if (group.pendingMembers.has(memberId) && groupInstanceId === null) {
    addMember(group, request, memberId, time);
    return;
  }
  const member = group.requireMember(memberId, groupInstanceId, null);
  if (group.state === "Empty" || group.state === "Dead") throw group.unknownMember(`member "${memberId}"`);
  // The leader of a stable group rejoins to trigger a new assignment, for reasons that only it knows.
  const wantsRebalance =
    group.state === "PreparingRebalance" ||
    (group.state === "Stable" && memberId === group.leader) ||
    !member.hasSameProtocols(request.protocols);
  if (wantsRebalance) {
    // If an earlier request from this member is still waiting, the client has abandoned it.
    refuseJoin(group, member, ErrorCode.REBALANCE_IN_PROGRESS);
    applyRequest(member, request);
    afterJoin(group, time);
    return;
  }
  // The client missed the reply for this generation.
  applyRequest(member, request);
  respondToJoin(group, member, joinReply(group, member));
  group.renewSession(member, time.nowMs);
}

function applyRequest(member: ClassicMember, request: JoinRequest): void {
  const { token, apiVersion } = request;
  member.joining = { token, apiVersion };
  member.protocols = request.protocols;
  member.clientId = request.clientId;
  member.clientHost = request.clientHost;
  member.rebalanceTimeoutMs = request.rebalanceTimeoutMs;
  member.sessionTimeoutMs = request.sessionTimeoutMs;
}

// ---- Static members ----

/** A static member without a member id: a new one, or one whose process was restarted. */
function joinStatic(
  group: ClassicGroup,
  request: JoinRequest,
  groupInstanceId: string,
  time: DecisionTime,
): void {
  const { newMemberId } = request;
  const oldMemberId = group.staticMembers.get(groupInstanceId);
  if (oldMemberId === undefined) {
    addMember(group, request, newMemberId, time);
    return;
  }
  const member = group.members.get(oldMemberId)!;
  refuseJoin(group, member, ErrorCode.FENCED_INSTANCE_ID);
  respondToSync(group, member, ErrorCode.FENCED_INSTANCE_ID);
  const { protocol, leader: oldLeader } = group;
  const oldSubscription = protocol === null ? null : member.metadataFor(protocol);
  group.changeMemberId(member, newMemberId);
  applyRequest(member, request);
  group.renewSession(member, time.nowMs);
  if (group.state === "PreparingRebalance") {
    completeJoinIfAll(group, time);
    return;
  }
  const keepsAssignment =
    group.state === "Stable" &&
    protocol !== null &&
    group.chooseProtocol() === protocol &&
    isSameSubscription(group.protocolType, oldSubscription!, member.metadataFor(protocol));
  if (keepsAssignment) respondToReturningMember(group, member, request, oldLeader);
  else startRebalance(group, time);
}

/**
 * Its assignment stays, so there is no rebalance. The new member id has to be in the log before the reply.
 */
function respondToReturningMember(
  group: ClassicGroup,
  member: ClassicMember,
  { token, apiVersion }: JoinRequest,
  oldLeader: string | null,
): void {
  const reply = joinReply(group, member);
  member.joining = null;
  group.afterWrite.set(group.lastWrite + 1, {
    kind: "joined",
    token,
    // An older client would compute an assignment if it saw itself as the leader, so the reply names another
    // leader.
    reply:
      apiVersion >= firstVersionWithSkipAssignment
        ? { ...reply, skipAssignment: group.leader === member.memberId }
        : { ...reply, leader: oldLeader ?? "", members: [] },
  });
  writeGroup(group);
}

/**
 * Whether both subscribe to the same topics, with the same rack and user data. The owned partitions do not
 * count: a process that was restarted owns none.
 */
function isSameSubscription(protocolType: string | null, one: Uint8Array, other: Uint8Array): boolean {
  if (equalBytes(one, other)) return true;
  if (protocolType !== consumerProtocolType) return false;
  const before = decodeSubscription(one);
  const after = decodeSubscription(other);
  if (before === null || after === null || before.rackId !== after.rackId) return false;
  const noBytes = new Uint8Array(0);
  const topics = new Set(before.topics);
  return (
    topics.size === new Set(after.topics).size &&
    after.topics.every((topic) => topics.has(topic)) &&
    equalBytes(before.userData ?? noBytes, after.userData ?? noBytes)
  );
}
