// core: the uniform assignor for members with different subscriptions. In its result no partition can move
// from a member to one that has at least two fewer, neither directly nor through a chain of members that each
// pass one on. Members keep what they have where that allows it.
//
// This is the problem of the optimal semi-matching. If the search for chains takes more than
// limits.assignmentSearchStepsMax steps, the result is only even topic by topic.
// Source: Harvey, Ladner, Lovasz, Tamir: "Semi-matchings for bipartite graphs and load balancing", 2003
import { assert } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { MinHeap } from "../../../base/min-heap.ts";
import { compareText } from "../../../base/text.ts";
import type { Uuid } from "../../../base/uuid.ts";
import {
  type AssignorInput,
  type AssignorOutput,
  inAssignmentOrder,
  sortPartitionNumbers,
} from "./assignor.ts";

/** Rounds of balancing topic by topic. The search for chains continues from their result. */
const roundsMax = 16;

export function assignMixedSubscriptions(input: AssignorInput): AssignorOutput {
  const owners = new PartitionOwners(input);
  for (let topic = 0; topic < owners.topics.length; topic++) assignUnowned(owners, topic);
  for (let round = 0; round < roundsMax; round++) {
    let moved = 0;
    for (let topic = 0; topic < owners.topics.length; topic++) moved += balanceTopic(owners, topic);
    if (moved === 0) break;
  }
  new ChainSearch(owners).run();
  return owners.toAssignment();
}

/** For speed, the rest of this file identifies members and topics by number. */
interface TopicOwners {
  readonly topicId: Uuid;
  readonly subscribers: readonly number[];
  /** By partition: the member that gets it. */
  readonly owners: Int32Array;
  /** By partition: the member that had it before. */
  readonly previousOwners: Int32Array;
}

const noMember = -1;

/** Which member gets which partition, while the assignment is computed. */
class PartitionOwners {
  readonly topics: readonly TopicOwners[];
  /** By member: how many partitions it has. */
  readonly loads: Int32Array;
  /** By member: how many partitions it has of each topic. */
  readonly holdings: readonly Map<number, number>[];
  readonly #memberIds: readonly string[];

  /** Every member keeps what it has, if it still subscribes to the topic. */
  constructor({ members, partitionCounts }: AssignorInput) {
    const ordered = inAssignmentOrder(members);
    this.#memberIds = ordered.map((member) => member.memberId);
    this.loads = new Int32Array(ordered.length);
    this.holdings = ordered.map(() => new Map());
    const subscribers = new Map<Uuid, number[]>();
    ordered.forEach(({ topicIds }, member) => {
      for (const topicId of topicIds) {
        const ofTopic = subscribers.get(topicId);
        if (ofTopic === undefined) subscribers.set(topicId, [member]);
        else ofTopic.push(member);
      }
    });
    const topics = [...subscribers].map(([topicId, ofTopic]) => {
      const owners = new Int32Array(partitionCounts.get(topicId) ?? 0).fill(noMember);
      return { topicId, subscribers: ofTopic, owners, previousOwners: owners.slice() };
    });
    // Topics with the fewest subscribers first, since they leave the least choice.
    topics.sort(
      (one, other) =>
        one.subscribers.length - other.subscribers.length ||
        other.owners.length - one.owners.length ||
        compareText(one.topicId, other.topicId),
    );
    this.topics = topics;
    this.#keepPartitions(ordered);
  }

  /**
   * First the target assignments; then partitions that are in no target stay with the member that owns them.
   */
  #keepPartitions(ordered: AssignorInput["members"]): void {
    const topicNumbers = new Map(this.topics.map(({ topicId }, topic) => [topicId, topic]));
    const subscriptions = ordered.map(({ topicIds }) => new Set(topicIds));
    for (const source of ["target", "assigned"] as const) {
      ordered.forEach((one, member) => {
        for (const [topicId, numbers] of one[source]) {
          const topic = topicNumbers.get(topicId);
          if (topic === undefined || !subscriptions[member]!.has(topicId)) continue;
          const { owners, previousOwners } = this.topics[topic]!;
          for (const partition of numbers) {
            if (owners[partition] !== noMember) continue;
            previousOwners[partition] = member;
            this.give(topic, partition, member);
          }
        }
      });
    }
  }

  unowned(topic: number): number[] {
    const { owners } = this.topics[topic]!;
    const found: number[] = [];
    for (let partition = 0; partition < owners.length; partition++) {
      if (owners[partition] === noMember) found.push(partition);
    }
    return found;
  }

  give(topic: number, partition: number, member: number): void {
    const { owners } = this.topics[topic]!;
    const from = owners[partition]!;
    if (from !== noMember) this.#addToLoad(topic, from, -1);
    owners[partition] = member;
    this.#addToLoad(topic, member, 1);
  }

  /** Moves one partition of the topic between two members. Prefers a partition that has already moved. */
  move(topic: number, from: number, to: number): void {
    const { owners, previousOwners } = this.topics[topic]!;
    let chosen = -1;
    for (let partition = owners.length - 1; partition >= 0; partition--) {
      if (owners[partition] !== from) continue;
      if (previousOwners[partition] === to) {
        chosen = partition;
        break;
      }
      const isMoved = previousOwners[partition] !== from;
      if (chosen < 0 || (previousOwners[chosen] === from && isMoved)) chosen = partition;
    }
    assert(chosen >= 0, "a partition should move from a member that has none of the topic");
    this.give(topic, chosen, to);
  }

  toAssignment(): AssignorOutput {
    const partitions: Map<Uuid, number[]>[] = this.#memberIds.map(() => new Map());
    for (const { topicId, owners } of this.topics) {
      owners.forEach((member, partition) => {
        const numbers = partitions[member]!.get(topicId);
        if (numbers === undefined) partitions[member]!.set(topicId, [partition]);
        else numbers.push(partition);
      });
    }
    return new Map(
      this.#memberIds.map((memberId, member) => [memberId, sortPartitionNumbers(partitions[member]!)]),
    );
  }

  #addToLoad(topic: number, member: number, change: number): void {
    this.loads[member]! += change;
    const holding = this.holdings[member]!;
    const count = (holding.get(topic) ?? 0) + change;
    if (count === 0) holding.delete(topic);
    else holding.set(topic, count);
  }
}

// ---- Balancing within one topic ----

/** A heap entry: a member, with its load at the time of insertion. */
interface Entry {
  readonly member: number;
  readonly load: number;
}

const isLighter = (one: Entry, other: Entry): boolean =>
  one.load < other.load || (one.load === other.load && one.member < other.member);
const isHeavier = (one: Entry, other: Entry): boolean =>
  one.load > other.load || (one.load === other.load && one.member < other.member);

/** Each partition without an owner goes to the subscriber with the lowest load. */
function assignUnowned(owners: PartitionOwners, topic: number): void {
  const unowned = owners.unowned(topic);
  if (unowned.length === 0) return;
  const { loads } = owners;
  const lightest = new MinHeap<Entry>(isLighter);
  for (const member of owners.topics[topic]!.subscribers) lightest.push({ member, load: loads[member]! });
  for (const partition of unowned) {
    const { member } = lightest.pop()!;
    owners.give(topic, partition, member);
    lightest.push({ member, load: loads[member]! });
  }
}

/**
 * Moves partitions from the owner with the highest load to the subscriber with the lowest, until they differ
 * by at most one. Returns how many it moved.
 */
function balanceTopic(owners: PartitionOwners, topic: number): number {
  const { loads, holdings } = owners;
  const { subscribers } = owners.topics[topic]!;
  let lowest = Number.POSITIVE_INFINITY;
  let highest = 0;
  for (const member of subscribers) {
    lowest = Math.min(lowest, loads[member]!);
    if (holdings[member]!.has(topic)) highest = Math.max(highest, loads[member]!);
  }
  if (highest - lowest < 2) return 0;
  const heaviest = new MinHeap<Entry>(isHeavier);
  const lightest = new MinHeap<Entry>(isLighter);
  const push = (member: number): void => {
    const entry = { member, load: loads[member]! };
    lightest.push(entry);
    if (holdings[member]!.has(topic)) heaviest.push(entry);
  };
  for (const member of subscribers) push(member);
  for (let moved = 0; ; moved++) {
    const from = popCurrent(heaviest, loads);
    const to = popCurrent(lightest, loads);
    if (from === null || to === null || loads[from]! - loads[to]! < 2) return moved;
    owners.move(topic, from, to);
    push(from);
    push(to);
  }
}

/** Skips entries with an outdated load: the same heap has a newer entry of that member. */
function popCurrent(heap: MinHeap<Entry>, loads: Int32Array): number | null {
  for (;;) {
    const entry = heap.pop();
    if (entry === null) return null;
    if (entry.load === loads[entry.member]!) return entry.member;
  }
}

// ---- Balancing along chains of members ----

/**
 * Looks for chains from a member to one with at least two partitions fewer, in which each member has a
 * partition that the next one subscribes to. Passing one partition along each link evens the two ends out.
 */
class ChainSearch {
  readonly #owners: PartitionOwners;
  /** By member: 1 if no chain starts at it. */
  readonly #isSettled: Uint8Array;
  /** By member: the member before it in the chain, and the topic that links them. */
  readonly #previous: Int32Array;
  readonly #link: Int32Array;
  #steps = 0;

  constructor(owners: PartitionOwners) {
    const members = owners.loads.length;
    this.#owners = owners;
    this.#isSettled = new Uint8Array(members);
    this.#previous = new Int32Array(members);
    this.#link = new Int32Array(members);
  }

  run(): void {
    for (let found = true; found && !this.#isTooLong(); ) {
      found = false;
      this.#isSettled.fill(0);
      for (const member of this.#heaviestFirst()) {
        while (this.#isSettled[member] === 0 && !this.#isTooLong() && this.#lighten(member)) found = true;
      }
    }
  }

  #isTooLong(): boolean {
    return this.#steps >= limits.assignmentSearchStepsMax;
  }

  /** Members with at least two more partitions than the least loaded one. Chains can start only at these. */
  #heaviestFirst(): number[] {
    const { loads } = this.#owners;
    let lowest = Number.POSITIVE_INFINITY;
    for (const load of loads) lowest = Math.min(lowest, load);
    return [...loads.keys()]
      .filter((member) => loads[member]! >= lowest + 2)
      .sort((one, other) => loads[other]! - loads[one]! || one - other);
  }

  /** Returns true if the member now has one partition fewer. */
  #lighten(start: number): boolean {
    const { loads } = this.#owners;
    const reached = this.#reachFrom(start);
    let end = start;
    for (const member of reached) if (loads[member]! < loads[end]!) end = member;
    if (loads[start]! - loads[end]! >= 2) {
      this.#passAlong(start, end);
      return true;
    }
    // The reachable members lead to no others, so those with the same or a lower load are settled too.
    for (const member of reached) if (loads[member]! <= loads[start]!) this.#isSettled[member] = 1;
    return false;
  }

  /** All members that a chain from `start` can lead to, nearest first. */
  #reachFrom(start: number): readonly number[] {
    const { topics, holdings } = this.#owners;
    const reached = [start];
    const isReached = new Uint8Array(this.#previous.length);
    const isVisited = new Uint8Array(topics.length);
    isReached[start] = 1;
    for (let index = 0; index < reached.length; index++) {
      const from = reached[index]!;
      for (const topic of holdings[from]!.keys()) {
        this.#steps += 1;
        if (isVisited[topic] === 1) continue;
        isVisited[topic] = 1;
        this.#steps += topics[topic]!.subscribers.length;
        for (const member of topics[topic]!.subscribers) {
          if (isReached[member] === 1) continue;
          isReached[member] = 1;
          this.#previous[member] = from;
          this.#link[member] = topic;
          reached.push(member);
        }
      }
    }
    return reached;
  }

  #passAlong(start: number, end: number): void {
    for (let to = end; to !== start; to = this.#previous[to]!) {
      const topic = this.#link[to]!;
      this.#steps += this.#owners.topics[topic]!.owners.length;
      this.#owners.move(topic, this.#previous[to]!, to);
    }
  }
}
