// core: the reconciliation of one member: a step from its current assignment to its target assignment. A
// partition moves to another member only after its owner has confirmed the revocation.
//
//     stable      a new target, nothing to revoke ---------------> stable or unreleased, in the target epoch
//     stable      a new target, something to revoke -------------> unrevoked, in its old epoch
//     unrevoked   a heartbeat without the revoked partitions ----> stable, unreleased, or unrevoked again
//     unreleased  others have revoked what it waits for ---------> stable or unreleased
//
// Source: KIP-848, "Member Reconciliation"
import type { Uuid } from "../../../base/uuid.ts";
import { BrokerError } from "../../../proto/errors.ts";
import {
  type ConsumerGroupImage,
  type ConsumerMember,
  type CurrentAssignment,
  memberState,
  noPartitions,
  type PartitionsByTopic,
} from "../state/group-image.ts";
import { difference, intersection, intersects, samePartitions, union } from "./partition-sets.ts";

/** What a member reports with its request. */
export interface MemberReport {
  /** The partitions that it owns; null if they are unchanged since its last report. */
  readonly owned: PartitionsByTopic | null;
  readonly epoch: number;
}

/** Returns the next assignment of the member; null if it does not change. */
export function reconcile(
  group: ConsumerGroupImage,
  member: ConsumerMember,
  report: MemberReport,
): CurrentAssignment | null {
  switch (member.state) {
    case memberState.stable:
      return member.memberEpoch === group.targetEpoch ? null : nextAssignment(group, member, report);
    case memberState.unrevokedPartitions:
      return mayStillOwn(report, member.pendingRevocation) ? null : nextAssignment(group, member, report);
    case memberState.unreleasedPartitions:
      return nextAssignment(group, member, report);
    default:
      // A newer release wrote this state, so its meaning for owned partitions is unknown.
      if (report.owned?.size !== 0) {
        throw new BrokerError(
          "FENCED_MEMBER_EPOCH",
          `member ${member.memberId} is in state ${member.state}, which this broker does not know; ` +
            "it must give up all its partitions and rejoin",
        );
      }
      return nextAssignment(group, member, report);
  }
}

function nextAssignment(
  group: ConsumerGroupImage,
  member: ConsumerMember,
  report: MemberReport,
): CurrentAssignment | null {
  const target = group.target.get(member.memberId) ?? noPartitions;
  const kept = intersection(member.assigned, target);
  const surplus = difference(member.assigned, target);
  // If the member sends this epoch once more, it did not get the response to this request.
  const previousMemberEpoch = report.epoch;
  if (surplus.size > 0 && mayStillOwn(report, surplus)) {
    return {
      memberEpoch: member.memberEpoch,
      previousMemberEpoch,
      state: memberState.unrevokedPartitions,
      assigned: kept,
      pendingRevocation: surplus,
    };
  }
  const missing = difference(target, kept);
  const unreleased = ownedByOthers(group, member.memberId, missing);
  const memberEpoch = group.targetEpoch;
  const state = unreleased.size > 0 ? memberState.unreleasedPartitions : memberState.stable;
  const assigned = union(kept, difference(missing, unreleased));
  const isSame =
    memberEpoch === member.memberEpoch && state === member.state && samePartitions(assigned, member.assigned);
  return isSame
    ? null
    : { memberEpoch, previousMemberEpoch, state, assigned, pendingRevocation: noPartitions };
}

function mayStillOwn({ owned }: MemberReport, partitions: PartitionsByTopic): boolean {
  return owned === null || intersects(owned, partitions);
}

/** Whether others still own partitions of the member's target assignment. */
export function isWaitingForOthers(group: ConsumerGroupImage, member: ConsumerMember): boolean {
  const target = group.target.get(member.memberId) ?? noPartitions;
  return ownedByOthers(group, member.memberId, difference(target, member.assigned)).size > 0;
}

/** A member owns a partition until it has confirmed the revocation. */
function ownedByOthers(
  { members }: ConsumerGroupImage,
  memberId: string,
  wanted: PartitionsByTopic,
): PartitionsByTopic {
  if (wanted.size === 0) return noPartitions;
  const wantedSets = new Map([...wanted].map(([topicId, numbers]) => [topicId, new Set(numbers)]));
  const owned = new Map<Uuid, number[]>();
  for (const other of members.values()) {
    if (other.memberId === memberId) continue;
    for (const partitions of [other.assigned, other.pendingRevocation]) {
      for (const [topicId, numbers] of partitions) {
        const both = numbers.filter((number) => wantedSets.get(topicId)?.has(number) === true);
        if (both.length > 0) owned.set(topicId, [...(owned.get(topicId) ?? []), ...both]);
      }
    }
  }
  return owned;
}
