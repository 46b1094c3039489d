// core: the assignors that options can name: Kafka's "range" and "roundrobin", and the sticky ones.
import type { TopicPartition } from "../../topic-partition.ts";
import {
  type Assignor,
  type AssignorMember,
  isRaw,
  type RawAssignor,
  sortMembers,
  topicsToAssign,
} from "./assignor.ts";
import { cooperativeStickyAssignor, stickyAssignor } from "./sticky-assignors.ts";

/**
 * Gives each member a range of consecutive partitions of each topic, with the members in the same order for
 * every topic. Topics with equal numbers of partitions and equal subscribers are assigned alike, so that they
 * can be joined by key.
 */
const rangeAssignor: Assignor = {
  name: "range",
  rebalance: "eager",
  userData: () => null,
  assign: (input) => {
    const assignment = emptyAssignment(input.members);
    const sorted = sortMembers(input.members);
    for (const topic of topicsToAssign(input)) {
      const members = sorted.filter((member) => member.topics.includes(topic));
      const count = input.partitionCounts.get(topic)!;
      const perMember = Math.floor(count / members.length);
      const remainder = count % members.length;
      let partition = 0;
      for (const [index, { memberId }] of members.entries()) {
        const end = partition + perMember + (index < remainder ? 1 : 0);
        for (; partition < end; partition++) assignment.get(memberId)!.push({ topic, partition });
      }
    }
    return assignment;
  },
};

const roundRobinAssignor: Assignor = {
  name: "roundrobin",
  rebalance: "eager",
  userData: () => null,
  assign: (input) => {
    const assignment = emptyAssignment(input.members);
    const members = sortMembers(input.members);
    let next = 0;
    for (const topic of topicsToAssign(input)) {
      for (let partition = 0; partition < input.partitionCounts.get(topic)!; partition++) {
        // Ends, since the topic has a subscriber.
        while (!members[next % members.length]!.topics.includes(topic)) next++;
        assignment.get(members[next % members.length]!.memberId)!.push({ topic, partition });
        next++;
      }
    }
    return assignment;
  },
};

function emptyAssignment(members: readonly AssignorMember[]): Map<string, TopicPartition[]> {
  return new Map(members.map((member) => [member.memberId, []]));
}

export const knownAssignors = {
  range: rangeAssignor,
  roundRobin: roundRobinAssignor,
  sticky: stickyAssignor,
  cooperativeSticky: cooperativeStickyAssignor,
} as const;

export type AssignorName = keyof typeof knownAssignors;

export function isAssignorName(value: unknown): value is AssignorName {
  return typeof value === "string" && Object.hasOwn(knownAssignors, value);
}

export function isAssignor(value: unknown): value is Assignor | RawAssignor {
  if (typeof value !== "object" || value === null) return false;
  const { name, rebalance, userData, assign } = value as Partial<Assignor>;
  const hasName = typeof name === "string" && name !== "";
  const hasKind = rebalance === "eager" || rebalance === "cooperative";
  const hasData = isRaw(value as Assignor)
    ? typeof (value as RawAssignor).subscription === "function"
    : hasKind && typeof userData === "function";
  return hasName && hasData && typeof assign === "function";
}

export function assignorsOf<Own extends object>(given: readonly (AssignorName | Own)[]): (Assignor | Own)[] {
  return given.map((item) => (typeof item === "string" ? knownAssignors[item] : item));
}
