// core: "sticky" (KIP-54) and "cooperative-sticky" (KIP-429): loads are as even as the subscriptions allow,
// and as many partitions as possible stay with their owners.
import { asBuffer } from "../../../base/as-buffer.ts";
import { compareText } from "../../../base/text.ts";
import {
  flattenTopics,
  groupByTopic,
  sortPartitions,
  type TopicPartition,
  topicPartitionKey,
} from "../../topic-partition.ts";
import {
  type Assignor,
  type AssignorInput,
  type AssignorMember,
  sortMembers,
  topicsToAssign,
} from "./assignor.ts";

/** The leader learns former assignments from the user data of the members, as in Kafka's StickyAssignor. */
export const stickyAssignor: Assignor = {
  name: "sticky",
  rebalance: "eager",
  userData: ({ lastAssignment, lastGenerationId }) =>
    lastAssignment.length === 0 ? null : encodeStickyData(lastAssignment, lastGenerationId),
  assign: (input) => {
    const claims = input.members.map(({ memberId, userData }): Claim => {
      const past = decodeStickyData(userData);
      return { memberId, generationId: past?.generationId ?? -1, partitions: past?.partitions ?? [] };
    });
    return new StickyAssignment(input, validOwners(input, claims)).compute();
  },
};

/** The leader learns former assignments from the owned partitions in the subscriptions. */
export const cooperativeStickyAssignor: Assignor = {
  name: "cooperative-sticky",
  rebalance: "cooperative",
  // Subscriptions have the generation since their version 2. This is for leaders that read older ones.
  userData: ({ lastGenerationId }) => {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(lastGenerationId, 0);
    return bytes;
  },
  assign: (input) => {
    const claims = input.members.map(({ memberId, userData, ownedPartitions, generationId }): Claim => {
      const isInUserData = generationId < 0 && userData !== null && userData.length >= 4;
      const generation = isInUserData ? asBuffer(userData).readInt32BE(0) : generationId;
      return { memberId, generationId: generation, partitions: ownedPartitions };
    });
    const target = new StickyAssignment(input, validOwners(input, claims)).compute();
    return withoutOwnedByOthers(input, target);
  },
};

/**
 * A partition that another member still owns is assigned in the next generation, after that one revoked it.
 */
function withoutOwnedByOthers(
  { members }: AssignorInput,
  target: ReadonlyMap<string, readonly TopicPartition[]>,
): Map<string, TopicPartition[]> {
  const ownersByKey = new Map<string, string[]>();
  for (const { memberId, ownedPartitions } of members) {
    for (const key of ownedPartitions.map(topicPartitionKey)) {
      const owners = ownersByKey.get(key);
      if (owners === undefined) ownersByKey.set(key, [memberId]);
      else owners.push(memberId);
    }
  }
  const assignment = new Map<string, TopicPartition[]>();
  for (const [memberId, partitions] of target) {
    const isFree = (partition: TopicPartition): boolean =>
      (ownersByKey.get(topicPartitionKey(partition)) ?? []).every((owner) => owner === memberId);
    assignment.set(memberId, partitions.filter(isFree));
  }
  return assignment;
}

/** Kafka's format, version 1: topics with their partitions, then the generation, which version 0 lacks. */
export function encodeStickyData(partitions: readonly TopicPartition[], generationId: number): Uint8Array {
  const topics = groupByTopic(partitions).map((item) => {
    return { name: Buffer.from(item.topic), partitions: item.partitions };
  });
  const size = topics.reduce((sum, item) => sum + 6 + item.name.length + 4 * item.partitions.length, 8);
  const bytes = Buffer.alloc(size);
  let at = bytes.writeInt32BE(topics.length, 0);
  for (const { name, partitions: numbers } of topics) {
    at = bytes.writeInt16BE(name.length, at);
    at += name.copy(bytes, at);
    at = bytes.writeInt32BE(numbers.length, at);
    for (const partition of numbers) at = bytes.writeInt32BE(partition, at);
  }
  bytes.writeInt32BE(generationId, at);
  return bytes;
}

/**
 * Returns null for bytes in another format. As in Kafka, the member then counts as having no previous
 * assignment.
 */
export function decodeStickyData(
  userData: Uint8Array | null,
): { partitions: TopicPartition[]; generationId: number } | null {
  if (userData === null || userData.length === 0) return null;
  const bytes = asBuffer(userData);
  try {
    const topics: { topic: string; partitions: number[] }[] = [];
    let at = 4;
    for (let left = bytes.readInt32BE(0); left > 0; left--) {
      const length = bytes.readInt16BE(at);
      const topic = bytes.toString("utf8", at + 2, at + 2 + length);
      at += 2 + length;
      const count = bytes.readInt32BE(at);
      at += 4;
      const partitions: number[] = [];
      for (let n = 0; n < count; n++, at += 4) partitions.push(bytes.readInt32BE(at));
      topics.push({ topic, partitions });
    }
    const generationId = at + 4 <= bytes.length ? bytes.readInt32BE(at) : -1;
    return { partitions: flattenTopics(topics), generationId };
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

/** What a member says that it owned in a generation. */
interface Claim {
  readonly memberId: string;
  readonly generationId: number;
  readonly partitions: readonly TopicPartition[];
}

/**
 * Decides who may keep each partition. The claim from the newest generation wins; if two members claim it in
 * the same generation, neither does. Topics must exist and be subscribed to.
 */
function validOwners(input: AssignorInput, claims: readonly Claim[]): Map<string, string> {
  const topicsByMember = new Map(input.members.map(({ memberId, topics }) => [memberId, new Set(topics)]));
  const newest = new Map<string, { topic: string; memberId: string | null; generationId: number }>();
  for (const { memberId, generationId, partitions } of claims) {
    for (const claimed of partitions) {
      const { topic, partition } = claimed;
      if (partition >= (input.partitionCounts.get(topic) ?? 0)) continue;
      const key = topicPartitionKey(claimed);
      const other = newest.get(key);
      if (other === undefined || generationId > other.generationId)
        newest.set(key, { topic, memberId, generationId });
      else if (generationId === other.generationId && other.memberId !== memberId) other.memberId = null;
    }
  }
  const owners = new Map<string, string>();
  for (const [key, { topic, memberId }] of newest) {
    if (memberId !== null && topicsByMember.get(memberId)?.has(topic)) owners.set(key, memberId);
  }
  return owners;
}

/** A partition of `topic` goes from one member to another. */
interface Move {
  readonly from: string;
  readonly to: string;
  readonly topic: string;
}

/**
 * An assignment is balanced if no chain of moves takes a partition from a member to another that has at least
 * two fewer. Each chain that is carried out makes the highest loads smaller, so the search ends.
 */
class StickyAssignment {
  readonly #members: readonly AssignorMember[];
  /** Former owners by the key of the partition. */
  readonly #owners: ReadonlyMap<string, string>;
  readonly #unowned: TopicPartition[] = [];
  /** By member id and topic. */
  readonly #assigned = new Map<string, Map<string, number[]>>();
  /** Number of partitions by member id. */
  readonly #loads = new Map<string, number>();
  /** Member ids by topic. */
  readonly #subscribers = new Map<string, string[]>();

  constructor(input: AssignorInput, owners: ReadonlyMap<string, string>) {
    this.#members = sortMembers(input.members);
    this.#owners = owners;
    for (const { memberId } of this.#members) {
      this.#assigned.set(memberId, new Map());
      this.#loads.set(memberId, 0);
    }
    for (const topic of topicsToAssign(input)) {
      const subscribers = this.#members.filter((member) => member.topics.includes(topic));
      const memberIds = subscribers.map((member) => member.memberId);
      this.#subscribers.set(topic, memberIds);
      for (let partition = 0; partition < input.partitionCounts.get(topic)!; partition++) {
        const owner = owners.get(topicPartitionKey({ topic, partition }));
        if (owner === undefined) this.#unowned.push({ topic, partition });
        else this.#assign(owner, topic, partition);
      }
    }
  }

  compute(): Map<string, TopicPartition[]> {
    this.#assignUnowned();
    this.#balance();
    const assignment = new Map<string, TopicPartition[]>();
    for (const [memberId, topics] of this.#assigned) {
      const partitions = [...topics].map(([topic, numbers]) => ({ topic, partitions: numbers }));
      assignment.set(memberId, sortPartitions(flattenTopics(partitions)));
    }
    return assignment;
  }

  /** Topics with the fewest subscribers first; each partition to the subscriber with the lowest load. */
  #assignUnowned(): void {
    const choices = ({ topic }: TopicPartition): number => this.#subscribers.get(topic)!.length;
    const sorted = [...this.#unowned].sort((one, other) => choices(one) - choices(other));
    for (const { topic, partition } of sorted) {
      this.#assign(this.#leastLoaded(this.#subscribers.get(topic)!)!, topic, partition);
    }
  }

  /**
   * Starting with the highest load, moves partitions along the shortest chain to a member that has two fewer.
   */
  #balance(): void {
    const balanced = new Set<string>();
    for (;;) {
      let from: string | null = null;
      for (const { memberId } of this.#members) {
        if (balanced.has(memberId)) continue;
        if (from === null || this.#loads.get(memberId)! > this.#loads.get(from)!) from = memberId;
      }
      if (from === null) return;
      const chain = this.#findChain(from);
      // Later chains only fill members with lower loads, so they cannot open one for this member.
      if (chain === null) balanced.add(from);
      else for (const move of chain) this.#move(move);
    }
  }

  /**
   * Searches breadth first: a member that has a partition of a topic can give it to each subscriber of the
   * topic. Returns null if no member with two fewer partitions can be reached.
   */
  #findChain(start: string): Move[] | null {
    const loadMax = this.#loads.get(start)! - 2;
    const reachedBy = new Map<string, Move>();
    const seenMembers = new Set([start]);
    const seenTopics = new Set<string>();
    let layer = [start];
    while (layer.length > 0) {
      const next: string[] = [];
      for (const from of layer) {
        for (const topic of [...this.#assigned.get(from)!.keys()].sort(compareText)) {
          if (seenTopics.has(topic)) continue;
          seenTopics.add(topic);
          for (const to of this.#subscribers.get(topic)!) {
            if (seenMembers.has(to)) continue;
            seenMembers.add(to);
            reachedBy.set(to, { from, to, topic });
            next.push(to);
          }
        }
      }
      const end = this.#leastLoaded(next);
      if (end !== null && this.#loads.get(end)! <= loadMax) return chainTo(end, reachedBy);
      layer = next;
    }
    return null;
  }

  #leastLoaded(memberIds: readonly string[]): string | null {
    let least: string | null = null;
    for (const memberId of memberIds) {
      if (least === null || this.#loads.get(memberId)! < this.#loads.get(least)!) least = memberId;
    }
    return least;
  }

  #assign(memberId: string, topic: string, partition: number): void {
    const topics = this.#assigned.get(memberId)!;
    const partitions = topics.get(topic);
    if (partitions === undefined) topics.set(topic, [partition]);
    else partitions.push(partition);
    this.#loads.set(memberId, this.#loads.get(memberId)! + 1);
  }

  /** Prefers a partition that `to` owned before, then one that `from` did not own. */
  #move({ from, to, topic }: Move): void {
    const topics = this.#assigned.get(from)!;
    const partitions = topics.get(topic)!;
    const ownerOf = (partition: number): string | undefined =>
      this.#owners.get(topicPartitionKey({ topic, partition }));
    let index = partitions.findIndex((partition) => ownerOf(partition) === to);
    if (index < 0) index = partitions.findLastIndex((partition) => ownerOf(partition) !== from);
    if (index < 0) index = partitions.length - 1;
    const [partition] = partitions.splice(index, 1);
    if (partitions.length === 0) topics.delete(topic);
    this.#loads.set(from, this.#loads.get(from)! - 1);
    this.#assign(to, topic, partition!);
  }
}

/** Apply the last move first, so that no member has to give up a partition before it has one. */
function chainTo(end: string, reachedBy: ReadonlyMap<string, Move>): Move[] {
  const chain: Move[] = [];
  for (let move = reachedBy.get(end); move !== undefined; move = reachedBy.get(move.from)) chain.push(move);
  return chain;
}
