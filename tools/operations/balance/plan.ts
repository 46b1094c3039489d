// core: plans which replicas move, so that all brokers hold the same number of replicas and lead the same
// number of partitions, and drained brokers hold none. It moves as few replicas as possible. The order of
// replicas decides who leads, and changing it copies nothing.
//
//   1. Replicas on drained brokers move to the brokers with the fewest replicas.
//   2. Replicas move from the fullest to the emptiest broker until the counts differ by at most one.
//   3. Preferred leaders change along chains of brokers until their counts differ by at most one.
//
// A partition keeps at least as many racks as before, and never gets two replicas on one machine. The same
// input gives the same plan.

/** Returns a plan without moves if the cluster is balanced. */
export function planBalance(input: {
  readonly brokers: readonly PlanBroker[];
  readonly partitions: readonly PlanPartition[];
  /** Only drains brokers and leaves the other replicas where they are. */
  readonly onlyEmpty?: boolean;
  /** Topics that drop a replica if no broker can take it, and how many they must keep. */
  readonly replicasMin?: ReadonlyMap<string, number> | undefined;
}): BalancePlan {
  const state = new PlanState(input.brokers, input.partitions);
  const before = state.shares();
  const stuck = emptyBrokers(state, input.replicasMin);
  if (input.onlyEmpty !== true) evenReplicas(state);
  evenLeaders(state);
  return { moves: state.moves(), before, after: state.shares(), stuck };
}

function emptyBrokers(state: PlanState, replicasMin?: ReadonlyMap<string, number>): BalancePlan["stuck"] {
  const stuck: StuckReplica[] = [];
  for (const at of state.indexes()) {
    const least = replicasMin?.get(state.nameOf(at).topic) ?? Number.POSITIVE_INFINITY;
    for (const broker of state.replicasOf(at)) {
      if (!state.gives(broker)) continue;
      const chosen = state.isOffline(at) ? null : state.leastLoadedFor(at, broker);
      if (chosen !== null) state.replace(at, broker, chosen);
      else if (!state.isOffline(at) && state.replicasOf(at).length > least) state.drop(at, broker);
      else stuck.push({ ...state.nameOf(at), broker, why: whyStuck(state, at) });
    }
  }
  return stuck;
}

function whyStuck(state: PlanState, at: number): StuckReplica["why"] {
  return state.isOffline(at)
    ? "nobody leads it, so nobody could copy it"
    : "no other broker is left that could take it";
}

function evenReplicas(state: PlanState): void {
  // Pairs of brokers between which no replica can move. With uneven racks most pairs are blocked, and
  // checking them after each move would scan all partitions. A move can unblock a pair, so all pairs are
  // checked once more at the end.
  const blocked = new Set<string>();
  for (;;) {
    if (moveOne(state, blocked)) continue;
    if (blocked.size === 0) return;
    blocked.clear();
    if (!moveOne(state, blocked)) return;
  }
}

/** Moves one replica between the two brokers that differ most and allow a move. */
function moveOne(state: PlanState, blocked: Set<string>): boolean {
  const order = state.targets((id) => state.replicaCount(id));
  for (const from of order.toReversed()) {
    for (const to of order) {
      if (state.replicaCount(from) - state.replicaCount(to) < 2) break;
      const pair = `${from} ${to}`;
      if (blocked.has(pair)) continue;
      const at = state.bestToMove(from, to);
      if (at === null) blocked.add(pair);
      if (at === null) continue;
      state.replace(at, from, to);
      return true;
    }
  }
  return false;
}

function evenLeaders(state: PlanState): void {
  while (shiftLead(state));
}

/**
 * Moves one preferred leadership from the broker with the most to the broker with the fewest. Along the
 * chain each broker hands over a partition of which the next one has a replica.
 */
function shiftLead(state: PlanState): boolean {
  const order = state.targets((id) => state.leadCount(id));
  for (const from of order.toReversed()) {
    const wanted = new Set(order.filter((id) => state.leadCount(from) - state.leadCount(id) >= 2));
    if (wanted.size === 0) return false;
    const chain = state.chain(from, wanted);
    if (chain === null) continue;
    for (const { at, to } of chain) state.preferLeader(at, to);
    return true;
  }
  return false;
}

/** Index of a partition in the input. */
type Index = number;

class PlanState {
  readonly #partitions: readonly PlanPartition[];
  readonly #replicas: number[][];
  readonly #brokers: ReadonlyMap<number, PlanBroker>;
  /** Partitions by broker. */
  readonly #held = new Map<number, Set<Index>>();
  readonly #leads = new Map<number, Set<Index>>();
  /** Replicas of a topic by broker: "broker topic". */
  readonly #ofTopic = new Map<string, number>();

  constructor(brokers: readonly PlanBroker[], partitions: readonly PlanPartition[]) {
    this.#brokers = new Map(brokers.map((broker) => [broker.id, broker]));
    this.#partitions = partitions;
    this.#replicas = partitions.map(({ replicas }) => [...replicas]);
    for (const { id } of brokers) {
      this.#held.set(id, new Set());
      this.#leads.set(id, new Set());
    }
    for (const [at, replicas] of this.#replicas.entries()) {
      for (const id of replicas) this.#count(at, id, 1);
      setOf(this.#leads, replicas[0]!).add(at);
    }
  }

  indexes(): IterableIterator<Index> {
    return this.#replicas.keys();
  }

  nameOf(at: Index): { topic: string; partition: number } {
    const { topic, partition } = this.#partitions[at]!;
    return { topic, partition };
  }

  isOffline(at: Index): boolean {
    return this.#partitions[at]!.isOffline === true;
  }

  replicasOf(at: Index): readonly number[] {
    return [...this.#replicas[at]!];
  }

  /** True for unregistered brokers too. */
  gives(id: number): boolean {
    return (this.#brokers.get(id)?.standing ?? "gives") === "gives";
  }

  /** Brokers that may get replicas, sorted by the count and then by id. */
  targets(by: (id: number) => number): number[] {
    const ids = [...this.#brokers.values()]
      .filter(({ standing }) => standing === "takes")
      .map(({ id }) => id);
    return ids.sort((one, other) => by(one) - by(other) || one - other);
  }

  replicaCount(id: number): number {
    return this.#held.get(id)?.size ?? 0;
  }

  leadCount(id: number): number {
    return this.#leads.get(id)?.size ?? 0;
  }

  /**
   * The broker that takes over the replica on `broker`; null if all other machines have a replica already.
   */
  leastLoadedFor(at: Index, broker: number): number | null {
    const replicas = this.#replicas[at]!;
    const { topic } = this.#partitions[at]!;
    const free = this.targets((id) => this.replicaCount(id)).filter((id) => this.#fits(replicas, broker, id));
    const rank = (id: number): number[] => [
      -this.#racksWith(replicas, broker, id),
      this.replicaCount(id),
      this.#topicCount(id, topic),
      id,
    ];
    return free.sort((one, other) => compare(rank(one), rank(other)))[0] ?? null;
  }

  /**
   * The best partition to move: the smallest one of the topic that is most unevenly spread between the two.
   */
  bestToMove(from: number, to: number): Index | null {
    let best: Index | null = null;
    let bestRank: number[] = [];
    for (const at of this.#held.get(from)!) {
      const replicas = this.#replicas[at]!;
      if (!this.#fits(replicas, from, to) || this.isOffline(at)) continue;
      if (this.#racksWith(replicas, from, to) < this.#racksWith(replicas, from, from)) continue;
      const { topic, bytes } = this.#partitions[at]!;
      const rank = [this.#topicCount(to, topic) - this.#topicCount(from, topic), bytes, at];
      if (best !== null && compare(rank, bestRank) >= 0) continue;
      best = at;
      bestRank = rank;
    }
    return best;
  }

  /** Replaces `from` by `to` in the list of replicas. If `from` was the preferred leader, `to` becomes it. */
  replace(at: Index, from: number, to: number): void {
    const replicas = this.#replicas[at]!;
    const index = replicas.indexOf(from);
    replicas[index] = to;
    this.#count(at, from, -1);
    this.#count(at, to, 1);
    if (index > 0) return;
    setOf(this.#leads, from).delete(at);
    setOf(this.#leads, to).add(at);
  }

  drop(at: Index, id: number): void {
    const replicas = this.#replicas[at]!;
    if (replicas[0] === id) this.preferLeader(at, replicas[1]!);
    replicas.splice(replicas.indexOf(id), 1);
    this.#count(at, id, -1);
  }

  /** Makes `to`, which has a replica, the preferred leader. */
  preferLeader(at: Index, to: number): void {
    const replicas = this.#replicas[at]!;
    const [first] = replicas;
    replicas.splice(replicas.indexOf(to), 1);
    replicas.unshift(to);
    setOf(this.#leads, first!).delete(at);
    setOf(this.#leads, to).add(at);
  }

  /** The shortest chain of leadership changes from `from` to a broker in `wanted`; null if there is none. */
  chain(from: number, wanted: ReadonlySet<number>): { at: Index; to: number }[] | null {
    const previous = new Map<number, { at: Index; from: number }>();
    const queue = [from];
    for (const id of queue) {
      for (const at of this.#leads.get(id) ?? []) {
        for (const next of this.#replicas[at]!) {
          if (next === from || previous.has(next) || this.#brokers.get(next)?.standing !== "takes") continue;
          previous.set(next, { at, from: id });
          if (wanted.has(next)) return pathTo(next, previous, from);
          queue.push(next);
        }
      }
    }
    return null;
  }

  moves(): PlannedMove[] {
    const moves: PlannedMove[] = [];
    for (const [at, { topic, partition, replicas: from, bytes }] of this.#partitions.entries()) {
      const to = this.#replicas[at]!;
      if (from.every((id, index) => id === to[index])) continue;
      const copies = to.filter((id) => !from.includes(id)).length;
      moves.push({ topic, partition, from, to: [...to], bytes: copies * bytes });
    }
    return moves;
  }

  shares(): BrokerShare[] {
    const ids = new Set([...this.#brokers.keys(), ...this.#held.keys()]);
    return [...ids]
      .sort((one, other) => one - other)
      .map((id) => ({
        id,
        replicas: this.replicaCount(id),
        leads: this.leadCount(id),
        bytes: [...(this.#held.get(id) ?? [])].reduce((sum, at) => sum + this.#partitions[at]!.bytes, 0),
      }));
  }

  #count(at: Index, id: number, by: 1 | -1): void {
    const held = setOf(this.#held, id);
    if (by > 0) held.add(at);
    else held.delete(at);
    const { topic } = this.#partitions[at]!;
    this.#ofTopic.set(`${id} ${topic}`, this.#topicCount(id, topic) + by);
  }

  /** Whether `to` can take the place of `from` without sharing a machine with another replica. */
  #fits(replicas: readonly number[], from: number, to: number): boolean {
    const machineOf = (id: number): number => this.#brokers.get(id)?.parentId ?? id;
    return replicas.every((id) => id !== to && (id === from || machineOf(id) !== machineOf(to)));
  }

  #topicCount(id: number, topic: string): number {
    return this.#ofTopic.get(`${id} ${topic}`) ?? 0;
  }

  /**
   * Number of racks of the partition with `to` in place of `from`. Brokers without a rack count as one rack.
   */
  #racksWith(replicas: readonly number[], from: number, to: number): number {
    const ids = replicas.map((id) => (id === from ? to : id));
    return new Set(ids.map((id) => this.#brokers.get(id)?.rack ?? null)).size;
  }
}

function setOf(map: Map<number, Set<Index>>, id: number): Set<Index> {
  const known = map.get(id) ?? new Set();
  map.set(id, known);
  return known;
}

function pathTo(
  end: number,
  cameBy: ReadonlyMap<number, { at: Index; from: number }>,
  start: number,
): { at: Index; to: number }[] {
  const way: { at: Index; to: number }[] = [];
  for (let to = end; to !== start; ) {
    const { at, from } = cameBy.get(to)!;
    way.unshift({ at, to });
    to = from;
  }
  return way;
}

export function compare(one: readonly number[], other: readonly number[]): number {
  for (const [at, value] of one.entries()) if (value !== other[at]) return value - other[at]!;
  return 0;
}

export interface PlanBroker {
  readonly id: number;
  readonly rack: string | null;
  /** Of an extra broker: the first broker of its machine. */
  readonly parentId?: number | undefined;
  /** takes: gets its share; keeps: gets and loses nothing; gives: loses all replicas. */
  readonly standing: "takes" | "keeps" | "gives";
}

export interface PlanPartition {
  readonly topic: string;
  readonly partition: number;
  /** Current or planned brokers; the preferred leader first. */
  readonly replicas: readonly number[];
  /** The in-sync replicas. Default: all. */
  readonly isr?: readonly number[];
  /** Size of one replica; 0 if unknown. */
  readonly bytes: number;
  /** The partition has no leader from which a new replica could copy. */
  readonly isOffline?: boolean;
}

interface StuckReplica {
  readonly topic: string;
  readonly partition: number;
  readonly broker: number;
  readonly why: "no other broker is left that could take it" | "nobody leads it, so nobody could copy it";
}

export interface PlannedMove {
  readonly topic: string;
  readonly partition: number;
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** Bytes to copy; 0 if only the order of the replicas changes. */
  readonly bytes: number;
}

interface BrokerShare {
  readonly id: number;
  readonly replicas: number;
  /** Partitions of which it is the preferred leader. */
  readonly leads: number;
  readonly bytes: number;
}

export interface BalancePlan {
  readonly moves: readonly PlannedMove[];
  readonly before: readonly BrokerShare[];
  readonly after: readonly BrokerShare[];
  /** Replicas that cannot move although their broker is drained. */
  readonly stuck: readonly StuckReplica[];
}
