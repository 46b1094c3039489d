// core: the requests that members of a classic group send after joining (SyncGroup, Heartbeat, LeaveGroup and
// commits), and what happens once the group's record is written. Refusals are thrown. The reply to SyncGroup
// is an effect.
//
// Source: kafka-protocol SyncGroup, Heartbeat, LeaveGroup; KIP-345.
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type { ClassicGroup, ClassicMember, DecisionTime, Token } from "./classic-group.ts";
import {
  afterLeave,
  completeJoinIfAll,
  removeMember,
  respondToSync,
  startRebalance,
  writeGroup,
} from "./rebalance.ts";

/** How a request identifies the member that sent it. */
export interface ClassicSender {
  /** Negative if the sender is not a member. */
  readonly generation: number;
  readonly memberId: string;
  readonly groupInstanceId: string | null;
}

export interface SyncRequest extends ClassicSender {
  readonly token: Token;
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  /** Only the leader sends assignments. */
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[];
}

export function syncGroup(group: ClassicGroup, request: SyncRequest, time: DecisionTime): void {
  const { memberId, groupInstanceId, generation, token } = request;
  const member = group.requireMember(memberId, groupInstanceId, generation);
  checkGeneration(group, generation);
  checkProtocol(group, request);
  switch (group.state) {
    case "PreparingRebalance":
      throw rebalanceInProgress(group);
    case "CompletingRebalance":
      // If an earlier request from this member is still waiting, the client has abandoned it.
      respondToSync(group, member, ErrorCode.REBALANCE_IN_PROGRESS);
      member.syncing = token;
      group.unsynced.delete(memberId);
      if (memberId === group.leader && group.assignmentWrite === null) setAssignments(group, request);
      return;
    case "Stable":
      group.unsynced.delete(memberId);
      member.syncing = token;
      respondToSync(group, member, ErrorCode.NONE);
      group.renewSession(member, time.nowMs);
      return;
    default:
      throw group.unknownMember(`member "${memberId}"`);
  }
}

/** The members get them once the record is committed. */
function setAssignments(group: ClassicGroup, { assignments }: SyncRequest): void {
  const byMember = new Map(assignments.map(({ memberId, assignment }) => [memberId, assignment]));
  for (const member of group.members.values())
    member.assignment = byMember.get(member.memberId) ?? new Uint8Array(0);
  group.assignmentWrite = group.lastWrite + 1;
  writeGroup(group);
}

// ---- Writes ----

export function writeCommitted(group: ClassicGroup, number: number, time: DecisionTime): void {
  group.lastSettledWrite = Math.max(group.lastSettledWrite, number);
  const effect = group.afterWrite.get(number);
  if (effect !== undefined) {
    group.afterWrite.delete(number);
    group.addEffect(effect);
  }
  if (group.assignmentWrite !== number) return;
  group.assignmentWrite = null;
  if (group.state !== "CompletingRebalance") return;
  group.enter("Stable", time.wallMs);
  respondToSyncs(group, ErrorCode.NONE, time);
}

/** A refused record of an empty group is written again after this time. */
const rewriteAfterMs = 1_000;

/**
 * If the log refuses an assignment, a rebalance makes the leader send a new one. If it refuses the record of
 * an empty group, no client will trigger another write, so the group retries by itself. Otherwise a later
 * coordinator would consider the old members alive.
 */
export function writeFailed(
  group: ClassicGroup,
  { number, errorCode }: { readonly number: number; readonly errorCode: number },
  time: DecisionTime,
): void {
  group.lastSettledWrite = Math.max(group.lastSettledWrite, number);
  const effect = group.afterWrite.get(number);
  if (effect !== undefined) {
    group.afterWrite.delete(number);
    group.addEffect({ ...effect, reply: { ...effect.reply, errorCode, members: [] } });
  }
  if (group.state === "Empty" && number === group.lastWrite) {
    group.rewriteMs = time.nowMs + rewriteAfterMs;
    group.addDeadline(group.rewriteMs);
  }
  if (group.assignmentWrite !== number) return;
  group.assignmentWrite = null;
  if (group.state !== "CompletingRebalance") return;
  respondToSyncs(group, errorCode, time);
  startRebalance(group, time);
}

function respondToSyncs(group: ClassicGroup, errorCode: number, { nowMs }: DecisionTime): void {
  for (const member of group.members.values()) {
    if (member.syncing === null) continue;
    respondToSync(group, member, errorCode);
    group.renewSession(member, nowMs);
  }
}

// ---- Heartbeats ----

/** Returns an error code: NONE, or REBALANCE_IN_PROGRESS if the member has to rejoin. */
export function acceptHeartbeat(group: ClassicGroup, sender: ClassicSender, { nowMs }: DecisionTime): number {
  const { memberId, groupInstanceId, generation } = sender;
  const member = group.requireMember(memberId, groupInstanceId, generation);
  checkGeneration(group, generation);
  if (group.state === "Empty" || group.state === "Dead") throw group.unknownMember(`member "${memberId}"`);
  group.renewSession(member, nowMs);
  return group.state === "PreparingRebalance" ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE;
}

function checkGeneration(group: ClassicGroup, generation: number): void {
  if (generation === group.generation) return;
  const text =
    `the request has generation ${generation}, but group "${group.groupId}" is in generation ` +
    `${group.generation}; the member must rejoin`;
  throw new BrokerError("ILLEGAL_GENERATION", text);
}

function checkProtocol(group: ClassicGroup, { protocolType, protocolName }: SyncRequest): void {
  const isSame =
    (protocolType === null || protocolType === group.protocolType) &&
    (protocolName === null || protocolName === group.protocol);
  if (isSame) return;
  const text =
    `group "${group.groupId}" uses protocol ${group.protocolType}/${group.protocol}, and the member syncs ` +
    `with ${protocolType}/${protocolName}`;
  throw new BrokerError("INCONSISTENT_GROUP_PROTOCOL", text);
}

function rebalanceInProgress({ groupId }: ClassicGroup): BrokerError {
  const text = `group "${groupId}" is rebalancing; the member must rejoin`;
  return new BrokerError("REBALANCE_IN_PROGRESS", text);
}

// ---- Leaving ----

export interface LeavingMember {
  /** Empty if an administrator specifies only the instance id. */
  readonly memberId: string;
  readonly groupInstanceId: string | null;
}

/** Returns an error code for each, in the same order. */
export function leaveGroup(
  group: ClassicGroup,
  leaving: readonly LeavingMember[],
  time: DecisionTime,
): number[] {
  let hasLostMember = false;
  const codes = leaving.map((one) => {
    // A client that never joined with its id is not a member, so no rebalance is needed.
    if (group.pendingMembers.delete(one.memberId)) return ErrorCode.NONE;
    try {
      removeMember(group, findLeaving(group, one));
      hasLostMember = true;
      return ErrorCode.NONE;
    } catch (error) {
      if (error instanceof BrokerError) return error.code;
      throw error;
    }
  });
  if (hasLostMember) afterLeave(group, time);
  else completeJoinIfAll(group, time);
  return codes;
}

function findLeaving(group: ClassicGroup, { memberId, groupInstanceId }: LeavingMember): ClassicMember {
  let leavingId = memberId;
  if (memberId === "" && groupInstanceId !== null) {
    const holder = group.staticMembers.get(groupInstanceId);
    if (holder === undefined) throw group.unknownMember(`instance "${groupInstanceId}"`);
    leavingId = holder;
  }
  // LeaveGroup carries no generation that could prove a member id newer than the log, so an unknown id is
  // fenced.
  return group.requireMember(leavingId, groupInstanceId, group.loadedGeneration);
}

// ---- Offset commits ----

/** An administrator, or a client that chooses its partitions itself. */
export function isOutsideGroup({ generation }: ClassicSender): boolean {
  return generation < 0;
}

/**
 * Checks whether the sender may commit offsets, and renews its session. Throws UNKNOWN_MEMBER_ID,
 * FENCED_INSTANCE_ID, ILLEGAL_GENERATION, REBALANCE_IN_PROGRESS.
 *
 * `isTransactional`: the request is TxnOffsetCommit. Before version 3 it does not say who sends it, and the
 * producer epoch alone fences older instances.
 */
export function checkCommit(
  group: ClassicGroup,
  sender: ClassicSender,
  isTransactional: boolean,
  { nowMs }: DecisionTime,
): void {
  const { generation, memberId, groupInstanceId } = sender;
  if (isOutsideGroup(sender) && group.state === "Empty") return;
  if (isOutsideGroup(sender) && memberId === "" && groupInstanceId === null) {
    if (isTransactional) return;
    const text =
      `group "${group.groupId}" has members; only they can commit offsets, ` +
      "or others once all members have left";
    throw new BrokerError("UNKNOWN_MEMBER_ID", text);
  }
  const member = group.requireMember(memberId, groupInstanceId, generation);
  checkGeneration(group, generation);
  // A transaction may have begun before the rebalance, and its records are written already.
  if (group.state === "CompletingRebalance" && !isTransactional) throw rebalanceInProgress(group);
  group.renewSession(member, nowMs);
}
