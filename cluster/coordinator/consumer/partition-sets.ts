// core: operations on sets of partitions. Results are normalized so that equal sets compare as equal: numbers
// ascend, and no topic has an empty list.
import type { Uuid } from "../../../base/uuid.ts";
import type { PartitionsByTopic } from "../state/group-image.ts";

/** The format used in requests and responses. */
interface PartitionList {
  topicId: Uuid;
  partitions: number[];
}

export function toPartitionList(partitions: PartitionsByTopic): PartitionList[] {
  return [...partitions].map(([topicId, numbers]) => ({ topicId, partitions: [...numbers] }));
}

/** A client may send partitions in any order, and more than once. */
export function fromPartitionList(list: readonly PartitionList[]): PartitionsByTopic {
  const sets = new Map<Uuid, Set<number>>();
  for (const { topicId, partitions } of list) {
    const set = sets.get(topicId) ?? new Set();
    for (const number of partitions) set.add(number);
    if (set.size > 0) sets.set(topicId, set);
  }
  return new Map([...sets].map(([topicId, set]) => [topicId, sorted(set)]));
}

export function samePartitions(one: PartitionsByTopic, other: PartitionsByTopic): boolean {
  if (one === other) return true;
  if (one.size !== other.size) return false;
  for (const [topicId, numbers] of one) {
    const others = other.get(topicId);
    if (others === undefined || others.length !== numbers.length) return false;
    for (let index = 0; index < numbers.length; index++) if (numbers[index] !== others[index]) return false;
  }
  return true;
}

export function intersection(one: PartitionsByTopic, other: PartitionsByTopic): PartitionsByTopic {
  return filterPartitions(one, (topicId) => {
    const others = new Set(other.get(topicId));
    return (number) => others.has(number);
  });
}

/** The partitions of `one` that are not in `other`. */
export function difference(one: PartitionsByTopic, other: PartitionsByTopic): PartitionsByTopic {
  return filterPartitions(one, (topicId) => {
    const others = new Set(other.get(topicId));
    return (number) => !others.has(number);
  });
}

export function union(one: PartitionsByTopic, other: PartitionsByTopic): PartitionsByTopic {
  const sum = new Map(one);
  for (const [topicId, numbers] of other) {
    sum.set(topicId, sorted(new Set([...(sum.get(topicId) ?? []), ...numbers])));
  }
  return sum;
}

export function intersects(one: PartitionsByTopic, other: PartitionsByTopic): boolean {
  for (const [topicId, numbers] of one) {
    const others = other.get(topicId);
    if (others?.some((number) => numbers.includes(number)) === true) return true;
  }
  return false;
}

export function isSubset(part: PartitionsByTopic, whole: PartitionsByTopic): boolean {
  for (const [topicId, numbers] of part) {
    const all = new Set(whole.get(topicId));
    if (!numbers.every((number) => all.has(number))) return false;
  }
  return true;
}

function filterPartitions(
  partitions: PartitionsByTopic,
  testFor: (topicId: Uuid) => (number: number) => boolean,
): PartitionsByTopic {
  const kept = new Map<Uuid, readonly number[]>();
  for (const [topicId, numbers] of partitions) {
    const some = numbers.filter(testFor(topicId));
    if (some.length > 0) kept.set(topicId, some);
  }
  return kept;
}

function sorted(numbers: ReadonlySet<number>): number[] {
  return [...numbers].sort((one, other) => one - other);
}
