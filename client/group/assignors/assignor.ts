// core: the interface through which a classic group's leader assigns partitions. Custom assignors implement
// it too.
import { compareText } from "../../../base/text.ts";
import type { TopicPartition } from "../../topic-partition.ts";

/** A member as the leader sees it. */
export interface AssignorMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly topics: readonly string[];
  /** The result of `userData` on the member's assignor. */
  readonly userData: Uint8Array | null;
  /** The partitions that a cooperative member still owns; empty for other members. */
  readonly ownedPartitions: readonly TopicPartition[];
  /** The generation in which it got them; -1 if unknown. */
  readonly generationId: number;
  readonly rackId: string | null;
}

/** The input of an assignor: the members and the partitions of their topics. */
export interface AssignorInput {
  readonly members: readonly AssignorMember[];
  /** Partitions of each subscribed topic that exists. */
  readonly partitionCounts: ReadonlyMap<string, number>;
}

/** The input of `userData`: the member's previous assignment. */
export interface PreviousAssignment {
  /** The last assigned partitions, whether or not the member still owns them. */
  readonly lastAssignment: readonly TopicPartition[];
  readonly lastGenerationId: number;
}

export interface Assignor {
  /** All members of a group must share at least one assignor name. */
  readonly name: string;
  /**
   * "eager": members give up all partitions before they rejoin. "cooperative": they keep them, and `assign`
   * must not give a partition to a member while another still owns it (KIP-429).
   */
  readonly rebalance: "eager" | "cooperative";
  /** Returns the data that this member sends to the leader, or null. */
  userData(past: PreviousAssignment): Uint8Array | null;
  /**
   * Returns partitions by member id. Assign each partition at most once, and only to a subscriber of its
   * topic.
   */
  assign(input: AssignorInput): ReadonlyMap<string, readonly TopicPartition[]>;
  /**
   * Returns the data that the leader sends to a member with its partitions, or null. Called after `assign`.
   */
  assignmentData?(memberId: string): Uint8Array | null;
  /** Called with this member's assignment and the leader's data, before `onAssigned`. */
  onAssignment?(partitions: readonly TopicPartition[], data: Uint8Array | null): void;
}

/**
 * An assignor that encodes subscriptions and assignments itself, and may take its time. Use it to share a
 * group with clients that have their own format, or to consult another service. It is always eager.
 */
export interface RawAssignor {
  /** All members of a group must share at least one assignor name. */
  readonly name: string;
  /** Returns the bytes that this member sends to the leader. */
  subscription(topics: readonly string[]): Uint8Array;
  /**
   * Returns assignments by member id, in the consumer protocol's format. They are not checked.
   * `partitionCounts` has the leader's topics, and those of subscriptions in the usual format.
   */
  assign(input: RawAssignorInput): Promise<ReadonlyMap<string, Uint8Array>>;
  /** Called with this member's assignment. The member reads only the topics that it has subscribed to. */
  onAssignment?(partitions: readonly TopicPartition[], data: Uint8Array | null): void;
}

export interface RawAssignorInput {
  readonly members: readonly { readonly memberId: string; readonly subscription: Uint8Array }[];
  readonly partitionCounts: ReadonlyMap<string, number>;
}

export function isRaw(assignor: Assignor | RawAssignor): assignor is RawAssignor {
  return !("rebalance" in assignor);
}

/** Only a member whose assignors are all cooperative keeps its partitions while it rejoins. */
export function isCooperative(assignors: readonly (Assignor | RawAssignor)[]): boolean {
  return assignors.every((assignor) => !isRaw(assignor) && assignor.rebalance === "cooperative");
}

/** As in Kafka: static members first, by group.instance.id, then the others by member id. */
export function sortMembers(members: readonly AssignorMember[]): AssignorMember[] {
  return [...members].sort((one, other) => {
    if (one.groupInstanceId !== null && other.groupInstanceId !== null) {
      return compareText(one.groupInstanceId, other.groupInstanceId);
    }
    if (one.groupInstanceId !== null) return -1;
    if (other.groupInstanceId !== null) return 1;
    return compareText(one.memberId, other.memberId);
  });
}

/** The topics that exist and have a subscriber, sorted. */
export function topicsToAssign(input: AssignorInput): string[] {
  const topics = new Set(input.members.flatMap((member) => member.topics));
  return [...topics].filter((topic) => (input.partitionCounts.get(topic) ?? 0) > 0).sort(compareText);
}
