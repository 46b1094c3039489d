// core: how a rebalance of a classic group starts, proceeds and ends, and what happens when deadlines pass.
// All deadlines are in the time of the paced clock, so a pause of the process ends no session.
//
// Source: Kafka, GroupMetadataManager and ClassicGroup
import { ErrorCode } from "../../../proto/errors.ts";
import type { ClassicGroup, ClassicMember, DecisionTime, JoinReply, SyncReply } from "./classic-group.ts";

const noBytes = new Uint8Array(0);

// ---- Replies ----

/** Since this version, the protocol name in a reply may be null. */
const firstVersionWithNullProtocol = 7;

export function joinError(errorCode: number, memberId: string, apiVersion: number): JoinReply {
  return {
    errorCode,
    generationId: -1,
    protocolType: null,
    protocolName: apiVersion >= firstVersionWithNullProtocol ? null : "",
    leader: "",
    skipAssignment: false,
    memberId,
    members: [],
  };
}

export function syncError(errorCode: number): SyncReply {
  return { errorCode, protocolType: null, protocolName: null, assignment: noBytes };
}

/** Describes the current generation. Only the leader gets the list of members. */
export function joinReply(group: ClassicGroup, member: ClassicMember): JoinReply {
  return {
    errorCode: ErrorCode.NONE,
    generationId: group.generation,
    protocolType: group.protocolType,
    protocolName: group.protocol,
    leader: group.leader ?? "",
    skipAssignment: false,
    memberId: member.memberId,
    members: group.leader === member.memberId ? group.memberList() : [],
  };
}

export function respondToJoin(group: ClassicGroup, member: ClassicMember, reply: JoinReply): void {
  const { joining } = member;
  if (joining === null) return;
  member.joining = null;
  group.addEffect({ kind: "joined", token: joining.token, reply });
}

export function refuseJoin(group: ClassicGroup, member: ClassicMember, errorCode: number): void {
  // A reply may still be waiting for a record. What it says about this member is now out of date.
  for (const [number, effect] of group.afterWrite) {
    if (effect.reply.memberId !== member.memberId) continue;
    group.afterWrite.delete(number);
    group.addEffect({ ...effect, reply: { ...effect.reply, errorCode, members: [] } });
  }
  if (member.joining === null) return;
  respondToJoin(group, member, joinError(errorCode, member.memberId, member.joining.apiVersion));
}

/** Responds with the assignment or with an error. */
export function respondToSync(group: ClassicGroup, member: ClassicMember, errorCode: number): void {
  const { syncing, assignment } = member;
  if (syncing === null) return;
  member.syncing = null;
  const { protocolType, protocol: protocolName } = group;
  const reply =
    errorCode === ErrorCode.NONE
      ? { errorCode, protocolType, protocolName, assignment }
      : syncError(errorCode);
  group.addEffect({ kind: "synced", token: syncing, reply });
}

// ---- The states ----

/** Moves to PreparingRebalance from any other state. */
export function startRebalance(group: ClassicGroup, time: DecisionTime): void {
  if (group.state === "CompletingRebalance") cancelSyncs(group, time);
  const wasEmpty = group.state === "Empty";
  group.syncDeadlineMs = Number.POSITIVE_INFINITY;
  group.assignmentWrite = null;
  group.unsynced.clear();
  group.enter("PreparingRebalance", time.wallMs);
  const { rebalanceTimeoutMs } = group;
  const { initialRebalanceDelayMs } = group.settings;
  group.initialWait = wasEmpty
    ? { leftMs: Math.max(0, rebalanceTimeoutMs - initialRebalanceDelayMs), hasGrown: false }
    : null;
  group.joinDeadlineMs = time.nowMs + (wasEmpty ? initialRebalanceDelayMs : rebalanceTimeoutMs);
  group.addDeadline(group.joinDeadlineMs);
  completeJoinIfAll(group, time);
}

function cancelSyncs(group: ClassicGroup, { nowMs }: DecisionTime): void {
  for (const member of group.members.values()) {
    member.assignment = noBytes;
    if (member.syncing === null) continue;
    respondToSync(group, member, ErrorCode.REBALANCE_IN_PROGRESS);
    group.renewSession(member, nowMs);
  }
}

/** Call this after a member was added, or has changed its protocols. */
export function afterJoin(group: ClassicGroup, time: DecisionTime): void {
  if (group.state === "PreparingRebalance") completeJoinIfAll(group, time);
  else startRebalance(group, time);
}

/** Call this after members were removed. */
export function afterLeave(group: ClassicGroup, time: DecisionTime): void {
  if (group.state === "Stable" || group.state === "CompletingRebalance") startRebalance(group, time);
  else completeJoinIfAll(group, time);
}

export function completeJoinIfAll(group: ClassicGroup, time: DecisionTime): void {
  if (group.state === "PreparingRebalance" && group.initialWait === null && group.haveAllJoined)
    completeJoin(group, time);
}

/** Its waiting requests fail with UNKNOWN_MEMBER_ID. */
export function removeMember(group: ClassicGroup, member: ClassicMember): void {
  refuseJoin(group, member, ErrorCode.UNKNOWN_MEMBER_ID);
  respondToSync(group, member, ErrorCode.UNKNOWN_MEMBER_ID);
  group.remove(member);
}

/** Starts the next generation with the members that have joined. */
function completeJoin(group: ClassicGroup, time: DecisionTime): void {
  for (const member of [...group.members.values()])
    if (member.joining === null && !member.isStatic) removeMember(group, member);
  const joined = [...group.members.values()].filter(({ joining }) => joining !== null);
  if (group.members.size > 0 && joined.length === 0) {
    // Only static members are left, and none has joined. They stay members until their sessions end.
    group.joinDeadlineMs = time.nowMs + group.rebalanceTimeoutMs;
    group.addDeadline(group.joinDeadlineMs);
    return;
  }
  group.joinDeadlineMs = Number.POSITIVE_INFINITY;
  group.initialWait = null;
  group.generation++;
  if (group.members.size === 0) {
    group.protocol = null;
    group.leader = null;
    group.enter("Empty", time.wallMs);
    writeGroup(group);
    return;
  }
  if (!joined.some(({ memberId }) => memberId === group.leader)) group.leader = joined[0]!.memberId;
  group.protocol = group.chooseProtocol();
  group.enter("CompletingRebalance", time.wallMs);
  for (const member of group.members.values()) {
    member.assignment = noBytes;
    if (member.joining === null) continue;
    respondToJoin(group, member, joinReply(group, member));
    member.isNew = false;
    group.unsynced.add(member.memberId);
    group.renewSession(member, time.nowMs);
  }
  group.syncDeadlineMs = time.nowMs + group.rebalanceTimeoutMs;
  group.addDeadline(group.syncDeadlineMs);
}

/** Writes the group as it is now to the log. */
export function writeGroup(group: ClassicGroup): void {
  group.lastWrite++;
  group.addEffect({ kind: "write", value: group.toImage(), number: group.lastWrite });
}

// ---- Deadlines ----

/** Handles all deadlines that have passed. */
export function passTime(group: ClassicGroup, time: DecisionTime): void {
  const { nowMs } = time;
  const hasLostPending = removeExpiredPending(group, nowMs);
  let hasLostMember = false;
  for (const member of [...group.members.values()]) {
    if (member.isWaiting || member.deadlineMs > nowMs) continue;
    removeMember(group, member);
    hasLostMember = true;
  }
  if (hasLostMember) afterLeave(group, time);
  else if (hasLostPending) completeJoinIfAll(group, time);
  if (group.state === "PreparingRebalance" && group.joinDeadlineMs <= nowMs) endJoining(group, time);
  if (group.syncDeadlineMs <= nowMs) endSyncing(group, time);
  if (group.rewriteMs <= nowMs) {
    group.rewriteMs = Number.POSITIVE_INFINITY;
    // A group that has members again is written with its next stable generation.
    if (group.state === "Empty") writeGroup(group);
  }
  group.dueMs = nextDeadline(group);
}

function removeExpiredPending({ pendingMembers }: ClassicGroup, nowMs: number): boolean {
  const countBefore = pendingMembers.size;
  for (const [memberId, deadlineMs] of [...pendingMembers])
    if (deadlineMs <= nowMs) pendingMembers.delete(memberId);
  return pendingMembers.size < countBefore;
}

/** The first generation of an empty group keeps waiting while members join, up to their rebalance timeout. */
function endJoining(group: ClassicGroup, time: DecisionTime): void {
  const wait = group.initialWait;
  if (wait?.hasGrown && wait.leftMs > 0) {
    const delayMs = Math.min(group.settings.initialRebalanceDelayMs, wait.leftMs);
    group.initialWait = { leftMs: wait.leftMs - delayMs, hasGrown: false };
    group.joinDeadlineMs = time.nowMs + delayMs;
    return;
  }
  completeJoin(group, time);
}

/** Removes the members that have not sent SyncGroup in time. */
function endSyncing(group: ClassicGroup, time: DecisionTime): void {
  group.syncDeadlineMs = Number.POSITIVE_INFINITY;
  const late = [...group.unsynced].map((memberId) => group.members.get(memberId));
  for (const member of late) if (member !== undefined) removeMember(group, member);
  group.unsynced.clear();
  if (late.length > 0) startRebalance(group, time);
}

function nextDeadline(group: ClassicGroup): number {
  let earliestMs = group.rewriteMs;
  if (group.state === "PreparingRebalance") earliestMs = Math.min(earliestMs, group.joinDeadlineMs);
  if (group.unsynced.size > 0) earliestMs = Math.min(earliestMs, group.syncDeadlineMs);
  for (const member of group.members.values())
    if (!member.isWaiting) earliestMs = Math.min(earliestMs, member.deadlineMs);
  for (const deadlineMs of group.pendingMembers.values()) earliestMs = Math.min(earliestMs, deadlineMs);
  return earliestMs;
}
