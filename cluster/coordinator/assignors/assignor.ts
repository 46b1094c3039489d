// core: the interface of server-side assignors, and the order in which they visit a group's members.
import { compareText } from "../../../base/text.ts";
import type { Uuid } from "../../../base/uuid.ts";
import type { PartitionsByTopic } from "../state/group-image.ts";

export interface AssignedMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  /** The existing topics that the member subscribes to, without duplicates. */
  readonly topicIds: readonly Uuid[];
  /** The member's last target assignment. Some of its topics and partitions may have been deleted. */
  readonly target: PartitionsByTopic;
  /** What the member owns. It differs from the target during a rebalance. */
  readonly assigned: PartitionsByTopic;
}

export interface AssignorInput {
  readonly members: readonly AssignedMember[];
  /** Number of partitions of every subscribed topic. */
  readonly partitionCounts: ReadonlyMap<Uuid, number>;
}

/** Assignments by member id, including members that get no partitions. */
export type AssignorOutput = ReadonlyMap<string, PartitionsByTopic>;

/** The result depends on the members, not on their order in the input. */
export interface ServerAssignor {
  /** As in group.consumer.assignors and in requests. */
  readonly name: string;
  assign(input: AssignorInput): AssignorOutput;
}

/**
 * Static members come first, by instance id, so that one that returns with a new member id keeps its
 * position. The others follow by member id.
 */
export function inAssignmentOrder<T extends Pick<AssignedMember, "memberId" | "instanceId">>(
  members: readonly T[],
): T[] {
  return [...members].sort((one, other) => {
    if (one.instanceId !== null && other.instanceId !== null)
      return compareText(one.instanceId, other.instanceId);
    if (one.instanceId !== null) return -1;
    if (other.instanceId !== null) return 1;
    return compareText(one.memberId, other.memberId);
  });
}

/** Sorts the numbers of each topic in place. */
export function sortPartitionNumbers(partitions: ReadonlyMap<Uuid, number[]>): PartitionsByTopic {
  for (const numbers of partitions.values()) numbers.sort((one, other) => one - other);
  return partitions;
}
