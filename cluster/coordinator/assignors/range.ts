// core: the range assignor. It splits each topic into as many ranges as the topic has subscribers, and hands
// them out in member order. Topics with the same number of partitions and the same subscribers are split
// identically, which joins require. Current ownership is ignored.
//
// Source: KIP-848, "range"; org.apache.kafka.coordinator.group.assignor.RangeAssignor
import type { Uuid } from "../../../base/uuid.ts";
import {
  type AssignorInput,
  type AssignorOutput,
  inAssignmentOrder,
  type ServerAssignor,
} from "./assignor.ts";

interface TopicSplit {
  readonly partitions: number;
  readonly subscribers: number;
  /** The number of ranges that have been assigned. */
  assigned: number;
}

function assign({ members, partitionCounts }: AssignorInput): AssignorOutput {
  const subscribers = new Map<Uuid, number>();
  for (const { topicIds } of members) {
    for (const topicId of topicIds) subscribers.set(topicId, (subscribers.get(topicId) ?? 0) + 1);
  }
  const splits = new Map<Uuid, TopicSplit>();
  for (const [topicId, count] of subscribers) {
    splits.set(topicId, { partitions: partitionCounts.get(topicId) ?? 0, subscribers: count, assigned: 0 });
  }
  const assignment = new Map<string, ReadonlyMap<Uuid, readonly number[]>>();
  for (const { memberId, topicIds } of inAssignmentOrder(members)) {
    const partitions = new Map<Uuid, readonly number[]>();
    for (const topicId of topicIds) {
      const range = nextRange(splits.get(topicId)!);
      if (range.length > 0) partitions.set(topicId, range);
    }
    assignment.set(memberId, partitions);
  }
  return assignment;
}

/** If the topic cannot be split evenly, the first ranges get one extra partition. */
function nextRange(split: TopicSplit): number[] {
  const { partitions, subscribers, assigned } = split;
  const shortLength = Math.floor(partitions / subscribers);
  const longRanges = partitions % subscribers;
  const start = assigned * shortLength + Math.min(assigned, longRanges);
  const length = shortLength + (assigned < longRanges ? 1 : 0);
  split.assigned += 1;
  return Array.from({ length }, (_, index) => start + index);
}

export const rangeAssignor: ServerAssignor = { name: "range", assign };
