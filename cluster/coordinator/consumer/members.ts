// core: which member of a consumer group sent a request, and whether the request may be served: the rules
// of member epochs, static members and offset requests.
//
// Source: KIP-848, "Member Epoch", "Static Membership", "OffsetCommit", "OffsetFetch"
import { limits } from "../../../base/limits.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { CoordinatorSettings } from "../coordinator-settings.ts";
import type { ConsumerGroupImage, ConsumerMember, PartitionsByTopic } from "../state/group-image.ts";
import { isSubset } from "./partition-sets.ts";

/** The member epoch of a heartbeat that joins the group. An epoch of -1 leaves it. */
export const joiningEpoch = 0;
/** The member epoch of a static member that is leaving and will return with a new member id. */
export const staticLeavingEpoch = -2;

export function findStaticMember({ members }: ConsumerGroupImage, instanceId: string): ConsumerMember | null {
  for (const member of members.values()) if (member.instanceId === instanceId) return member;
  return null;
}

/**
 * Finds the sender of a request that is not a join. Throws UNKNOWN_MEMBER_ID, and FENCED_INSTANCE_ID when
 * another member id has taken over the instance id.
 */
export function requireMember(
  group: ConsumerGroupImage,
  sender: { groupId: string; memberId: string; instanceId: string | null },
): ConsumerMember {
  const { groupId, memberId, instanceId } = sender;
  if (instanceId === null) {
    const member = group.members.get(memberId);
    if (member !== undefined) return member;
    throw new BrokerError("UNKNOWN_MEMBER_ID", `group '${groupId}' has no member ${memberId}`);
  }
  const holder = findStaticMember(group, instanceId);
  if (holder === null) {
    const text = `group '${groupId}' has no member with instance id '${instanceId}'`;
    throw new BrokerError("UNKNOWN_MEMBER_ID", text);
  }
  if (holder.memberId !== memberId) throw fencedInstance(holder, memberId);
  return holder;
}

export function fencedInstance({ instanceId, memberId }: ConsumerMember, fencedId: string): BrokerError {
  const text = `instance id '${instanceId}' belongs to member ${memberId}, not to ${fencedId}`;
  return new BrokerError("FENCED_INSTANCE_ID", text);
}

export interface JoiningMember {
  /** The member itself, if it is in the group already. */
  readonly known: ConsumerMember | null;
  /** The static member whose instance id it takes over. */
  readonly replaced: ConsumerMember | null;
}

/**
 * Throws UNRELEASED_INSTANCE_ID if the member with the same instance id has not left. That does not apply if
 * one of the two uses the classic protocol, in which a static member cannot say that it leaves.
 */
export function findJoining(
  group: ConsumerGroupImage,
  joining: { memberId: string; instanceId: string | null; isClassic: boolean },
): JoiningMember {
  const { memberId, instanceId, isClassic } = joining;
  const holder = instanceId === null ? null : findStaticMember(group, instanceId);
  if (holder === null || holder.memberId === memberId) {
    return { known: group.members.get(memberId) ?? null, replaced: null };
  }
  const hasLeft = holder.memberEpoch === staticLeavingEpoch;
  if (!hasLeft && !isClassic && holder.classic === null) {
    const text =
      `member ${memberId} cannot join with instance id '${instanceId}': member ${holder.memberId} has it. ` +
      "Wait until that member leaves or its session times out";
    throw new BrokerError("UNRELEASED_INSTANCE_ID", text);
  }
  return { known: null, replaced: holder };
}

/**
 * A member may be one epoch behind if it owns no more than it is assigned: the response with the new epoch
 * was lost. A member that rejoins owns nothing, so any epoch will do. Throws FENCED_MEMBER_EPOCH.
 */
export function checkMemberEpoch(
  member: ConsumerMember,
  epoch: number,
  owned: PartitionsByTopic | null,
): void {
  const { memberId, memberEpoch, previousMemberEpoch, assigned } = member;
  if (epoch === memberEpoch || epoch === joiningEpoch) return;
  const hasLostResponse = epoch < memberEpoch && epoch === previousMemberEpoch;
  if (hasLostResponse && owned !== null && isSubset(owned, assigned)) return;
  const text =
    `member ${memberId} sent epoch ${epoch}, but its epoch is ${memberEpoch}; ` +
    "it must give up all its partitions and rejoin";
  throw new BrokerError("FENCED_MEMBER_EPOCH", text);
}

export function noConsumerGroup(groupId: string): BrokerError {
  return new BrokerError("GROUP_ID_NOT_FOUND", `there is no group '${groupId}' of the consumer protocol`);
}

/** Call this before a member is added. Throws GROUP_MAX_SIZE_REACHED. */
export function checkGroupSize(
  { members }: ConsumerGroupImage,
  groupId: string,
  { consumerGroupSizeMax }: CoordinatorSettings,
): void {
  if (members.size < consumerGroupSizeMax) return;
  const text = `group '${groupId}' has ${members.size} members; group.consumer.max.size allows no more`;
  throw new BrokerError("GROUP_MAX_SIZE_REACHED", text);
}

/** Checks that what a member sent fits into a record. Throws INVALID_REQUEST. */
export function checkLengths(
  ids: Readonly<Record<string, string | null>>,
  subscription: readonly { readonly length: number }[],
): void {
  const { groupTextCharactersMax, subscriptionBytesMax } = limits;
  for (const [name, text] of Object.entries(ids)) {
    if (text === null || text.length <= groupTextCharactersMax) continue;
    throw invalidRequest(
      `${name} has ${text.length} characters, and at most ${groupTextCharactersMax} are allowed`,
    );
  }
  const bytes = subscription.reduce((sum, { length }) => sum + length, 0);
  if (bytes <= subscriptionBytesMax) return;
  throw invalidRequest(
    `the subscription has ${bytes} bytes, and at most ${subscriptionBytesMax} are allowed`,
  );
}

export function invalidRequest(why: string): BrokerError {
  return new BrokerError("INVALID_REQUEST", `the request of a group member is not valid: ${why}`);
}

// ---- Offset requests ----

interface CommitSender {
  readonly groupId: string;
  readonly memberId: string;
  /**
   * A classic member sends its generation, which is the same number. Negative if the sender is not a member.
   */
  readonly memberEpoch: number;
  readonly apiVersion: number;
  /** The request is TxnOffsetCommit, which has versions of its own. */
  readonly isTransactional: boolean;
}

/** Clients understand STALE_MEMBER_EPOCH since this version of OffsetCommit. */
const firstCommitVersionWithEpoch = 9;

/**
 * Checks whether the sender may commit offsets. Throws UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH,
 * ILLEGAL_GENERATION (for a classic member, and in a transaction), UNSUPPORTED_VERSION.
 */
export function checkCommitSender(group: ConsumerGroupImage, sender: CommitSender): void {
  const { groupId, memberId, memberEpoch, apiVersion, isTransactional } = sender;
  // An administrator, or a client that assigns partitions itself, may commit for a group without members.
  if (memberEpoch < 0 && group.members.size === 0) return;
  // Before version 3, TxnOffsetCommit does not say who sends it.
  if (memberEpoch < 0 && memberId === "" && isTransactional) return;
  const member = requireMember(group, { groupId, memberId, instanceId: null });
  if (!isTransactional && member.classic === null && apiVersion < firstCommitVersionWithEpoch) {
    const text =
      `member ${memberId} sent OffsetCommit in version ${apiVersion}; in the consumer protocol it needs ` +
      `version ${firstCommitVersionWithEpoch} or newer`;
    throw new BrokerError("UNSUPPORTED_VERSION", text);
  }
  if (isTransactional && memberEpoch !== member.memberEpoch)
    throw illegalGeneration(memberId, memberEpoch, member.memberEpoch);
  checkOffsetEpoch(member, memberEpoch);
}

/** A sender with no member id and no epoch is not a member, and may fetch all offsets. */
export function checkFetchSender(
  group: ConsumerGroupImage,
  sender: { groupId: string; memberId: string | null; memberEpoch: number },
): void {
  const { groupId, memberEpoch } = sender;
  const memberId = sender.memberId ?? "";
  if (memberId === "" && memberEpoch < 0) return;
  checkOffsetEpoch(requireMember(group, { groupId, memberId, instanceId: null }), memberEpoch);
}

function checkOffsetEpoch({ memberId, memberEpoch, classic }: ConsumerMember, epoch: number): void {
  if (epoch === memberEpoch) return;
  if (classic !== null) throw illegalGeneration(memberId, epoch, memberEpoch);
  const text = `member ${memberId} sent epoch ${epoch}, but its epoch is ${memberEpoch}`;
  throw new BrokerError("STALE_MEMBER_EPOCH", text);
}

export function illegalGeneration(memberId: string, sent: number, generation: number): BrokerError {
  const text = `member ${memberId} sent generation ${sent}, but its generation is ${generation}`;
  return new BrokerError("ILLEGAL_GENERATION", text);
}
