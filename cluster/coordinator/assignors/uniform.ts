// core: the uniform assignor. It gives all members the same number of partitions, as far as their
// subscriptions allow, and moves no more partitions than it has to.
//
// Source: KIP-848, "uniform"
import { compareText } from "../../../base/text.ts";
import type { Uuid } from "../../../base/uuid.ts";
import {
  type AssignedMember,
  type AssignorInput,
  type AssignorOutput,
  inAssignmentOrder,
  type ServerAssignor,
  sortPartitionNumbers,
} from "./assignor.ts";
import { assignMixedSubscriptions } from "./mixed-subscriptions.ts";

export const uniformAssignor: ServerAssignor = {
  name: "uniform",
  assign: (input) =>
    haveSameSubscription(input.members) ? assignEvenShares(input) : assignMixedSubscriptions(input),
};

function haveSameSubscription([first, ...others]: readonly AssignedMember[]): boolean {
  if (first === undefined) return true;
  const topicIds = new Set(first.topicIds);
  return others.every(
    (member) =>
      member.topicIds === first.topicIds ||
      (member.topicIds.length === topicIds.size && member.topicIds.every((topicId) => topicIds.has(topicId))),
  );
}

/** What one member gets, while the assignment is computed. */
interface Share {
  readonly memberId: string;
  readonly partitions: Map<Uuid, number[]>;
  count: number;
  quota: number;
}

/** For each topic and partition: 1 if it belongs to a share. */
type TakenPartitions = ReadonlyMap<Uuid, Uint8Array>;

/**
 * For members with the same subscription. Each gets the same number of partitions, or one more. A member
 * keeps its target partitions up to its quota, and the larger quotas go to members that have more already.
 */
function assignEvenShares({ members, partitionCounts }: AssignorInput): AssignorOutput {
  const ordered = inAssignmentOrder(members);
  const topicIds = [...(ordered[0]?.topicIds ?? [])].sort(compareText);
  const taken = new Map<Uuid, Uint8Array>();
  let total = 0;
  for (const topicId of topicIds) {
    const count = partitionCounts.get(topicId) ?? 0;
    taken.set(topicId, new Uint8Array(count));
    total += count;
  }
  const shares = ordered.map((member) => keepTarget(member, taken));
  setQuotas(shares, total);
  for (const share of shares) releaseSurplus(share, taken);
  shares.forEach((share, index) => {
    keepOwned(share, ordered[index]!.assigned, taken);
  });
  assignRest(shares, topicIds, taken);
  return new Map(shares.map((share) => [share.memberId, sortPartitionNumbers(share.partitions)]));
}

/** The target partitions that still exist. If two members have the same one, the first keeps it. */
function keepTarget({ memberId, target }: AssignedMember, taken: TakenPartitions): Share {
  const partitions = new Map<Uuid, number[]>();
  let count = 0;
  for (const [topicId, numbers] of target) {
    const ofTopic = taken.get(topicId);
    if (ofTopic === undefined) continue;
    const kept = numbers.filter((number) => ofTopic[number] === 0);
    for (const number of kept) ofTopic[number] = 1;
    if (kept.length > 0) partitions.set(topicId, kept);
    count += kept.length;
  }
  return { memberId, partitions, count, quota: 0 };
}

function setQuotas(shares: readonly Share[], total: number): void {
  if (shares.length === 0) return;
  const smallQuota = Math.floor(total / shares.length);
  let largeQuotas = total % shares.length;
  for (const share of shares) share.quota = smallQuota;
  for (const share of shares) {
    if (largeQuotas === 0 || share.count <= smallQuota) continue;
    share.quota += 1;
    largeQuotas -= 1;
  }
  for (const share of shares) {
    if (largeQuotas === 0) return;
    if (share.quota > smallQuota) continue;
    share.quota += 1;
    largeQuotas -= 1;
  }
}

/**
 * Releases partitions over the quota, starting with the topics that have the most, so that topics stay
 * spread.
 */
function releaseSurplus(share: Share, taken: TakenPartitions): void {
  let surplus = share.count - share.quota;
  if (surplus <= 0) return;
  share.count = share.quota;
  const cutLength = cutLengthFor([...share.partitions.values()], surplus);
  // The second pass ends as soon as nothing is over the quota.
  for (const targetLength of [cutLength + 1, cutLength]) {
    for (const [topicId, numbers] of share.partitions) {
      const length = Math.max(targetLength, numbers.length - surplus);
      if (length >= numbers.length) continue;
      const released = numbers.splice(length);
      surplus -= released.length;
      for (const number of released) taken.get(topicId)![number] = 0;
      if (length === 0) share.partitions.delete(topicId);
    }
  }
}

/** The greatest length at which truncating all lists removes at least `count` numbers. */
function cutLengthFor(lists: readonly (readonly number[])[], count: number): number {
  let low = 0;
  let high = Math.max(...lists.map((numbers) => numbers.length));
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    const removed = lists.reduce((sum, { length }) => sum + Math.max(0, length - middle), 0);
    if (removed >= count) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** A partition that is in no share stays with the member that still owns it. */
function keepOwned(share: Share, assigned: AssignedMember["assigned"], taken: TakenPartitions): void {
  if (share.count >= share.quota) return;
  for (const [topicId, numbers] of assigned) {
    const ofTopic = taken.get(topicId);
    if (ofTopic === undefined) continue;
    const kept = share.partitions.get(topicId) ?? [];
    for (const number of numbers) {
      if (ofTopic[number] !== 0 || share.count >= share.quota) continue;
      ofTopic[number] = 1;
      kept.push(number);
      share.count += 1;
    }
    if (kept.length > 0) share.partitions.set(topicId, kept);
  }
}

/**
 * Topic by topic, one partition to each member round-robin, so that each topic is spread over many members.
 */
function assignRest(shares: readonly Share[], topicIds: readonly Uuid[], taken: TakenPartitions): void {
  let open = shares.filter((share) => share.count < share.quota);
  let next = 0;
  for (const topicId of topicIds) {
    const ofTopic = taken.get(topicId)!;
    for (let number = 0; number < ofTopic.length; number++) {
      if (ofTopic[number] === 1) continue;
      if (next >= open.length) {
        open = open.filter((share) => share.count < share.quota);
        next = 0;
      }
      const share = open[next++]!;
      const numbers = share.partitions.get(topicId);
      if (numbers === undefined) share.partitions.set(topicId, [number]);
      else numbers.push(number);
      share.count += 1;
    }
  }
}
