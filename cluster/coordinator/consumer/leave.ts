// core: members that leave a consumer group: by a request, because their session timed out, or because they
// took too long to revoke partitions. The group's epoch is raised. The next heartbeat of another member
// computes the new target assignment, once for all members that left in between.
//
// Source: KIP-848, "Leaving the group", "Static Membership"
import {
  type ConsumerGroupImage,
  type ConsumerMember,
  type GroupImage,
  memberState,
  noPartitions,
} from "../state/group-image.ts";
import {
  type ConsumerContext,
  type ConsumerDecision,
  ConsumerDraft,
  type HeartbeatRequest,
  type HeartbeatReply as Reply,
  replyOnly,
  type TimerChange,
} from "./consumer-draft.ts";
import { downgradeGroup } from "./conversion.ts";
import { noConsumerGroup, requireMember, staticLeavingEpoch } from "./members.ts";
import { updateTopics } from "./membership.ts";
import { updateRegexes } from "./regexes.ts";

/** Throws GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID. */
export function leaveByHeartbeat(
  group: GroupImage | null,
  request: HeartbeatRequest,
  context: ConsumerContext,
): ConsumerDecision<Reply> {
  const { groupId, memberEpoch } = request;
  const consumer = group?.consumer ?? null;
  if (consumer === null) throw noConsumerGroup(groupId);
  const member = requireMember(consumer, request);
  const { memberId } = member;
  const reply: Reply = {
    throttleTimeMs: 0,
    errorCode: 0,
    errorMessage: null,
    memberId,
    memberEpoch,
    heartbeatIntervalMs: 0,
    assignment: null,
  };
  return memberEpoch === staticLeavingEpoch
    ? leaveTemporarily(new ConsumerDraft(groupId, consumer), member, reply)
    : removeMembers(groupId, consumer, { memberIds: [memberId], reply }, context);
}

/** A static member that will come back keeps its assignment until its session times out. */
function leaveTemporarily(
  draft: ConsumerDraft,
  member: ConsumerMember,
  reply: Reply,
): ConsumerDecision<Reply> {
  const { memberId, memberEpoch, assigned } = member;
  if (memberEpoch !== staticLeavingEpoch) {
    draft.setCurrentAssignment(memberId, {
      memberEpoch: staticLeavingEpoch,
      previousMemberEpoch: memberEpoch,
      state: memberState.stable,
      assigned,
      pendingRevocation: noPartitions,
    });
  }
  const timers: TimerChange[] = [{ kind: "cancelRevocation", memberId }];
  return { records: draft.records, reply, timers, conversion: null };
}

/** All `memberIds` must be members. An empty list changes nothing. */
export function removeMembers<T>(
  groupId: string,
  before: ConsumerGroupImage,
  { memberIds, reply }: { memberIds: readonly string[]; reply: T },
  context: ConsumerContext,
): ConsumerDecision<T> {
  if (memberIds.length === 0) return replyOnly(reply);
  const draft = new ConsumerDraft(groupId, before);
  for (const memberId of memberIds) draft.removeMember(memberId);
  const downgrade = downgradeGroup(groupId, { before, after: draft.group }, context);
  if (downgrade !== null) return { ...downgrade, reply };
  updateRegexes(draft, context);
  updateTopics(draft, context);
  draft.setEpoch(draft.group.epoch + 1);
  return { records: draft.records, reply, timers: draft.timers, conversion: null };
}

export interface MemberExpiry {
  readonly memberId: string;
  /** The timer that fired. */
  readonly timer: "session" | "revocation" | "join" | "sync";
  /** For a revocation, the member epoch in which it started. */
  readonly memberEpoch?: number;
}

/** Writes nothing if the member has left already, or has revoked its partitions in the meantime. */
export function expireMember(
  group: GroupImage | null,
  { memberId, timer, memberEpoch }: MemberExpiry,
  context: ConsumerContext,
): ConsumerDecision<null> {
  const consumer = group?.consumer ?? null;
  const member = consumer?.members.get(memberId);
  if (group === null || consumer === null || member === undefined) return replyOnly(null);
  const isRevoking = member.memberEpoch === memberEpoch && member.state === memberState.unrevokedPartitions;
  if (timer === "revocation" && !isRevoking) return replyOnly(null);
  return removeMembers(group.groupId, consumer, { memberIds: [memberId], reply: null }, context);
}
