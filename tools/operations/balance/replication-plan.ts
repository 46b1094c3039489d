// core: plans a change of the replication factor. Replicas are only added or only dropped, so no existing one
// is copied. In-sync replicas come first, then racks, then an even spread within each topic, and then the
// load of the whole cluster.
import { type BalancePlan, compare, type PlanBroker, type PlanPartition, planBalance } from "./plan.ts";
import { type ClusterLayout, standingsOf } from "./planning.ts";

export interface ReplicationPlan extends BalancePlan {
  /** Partitions that keep their replicas, as "topic-partition". */
  readonly skipped: readonly { readonly name: string; readonly why: string }[];
}

/** Topics that have this factor already stay as they are. */
export function planReplication(
  layout: ClusterLayout,
  topics: ReadonlySet<string>,
  factor: number,
): ReplicationPlan {
  const brokers = standingsOf(layout, []);
  const placement = new Placement(brokers, layout.partitions);
  const isDue = ({ replicas }: PlanPartition): boolean => replicas.length !== factor;
  const resized = layout.partitions.map((one) =>
    topics.has(one.topic) ? placement.resize(one, factor) : one,
  );
  const after = placement.chooseLeaders(resized, new Set(resized).difference(new Set(layout.partitions)));
  const moves = layout.partitions.flatMap(({ topic, partition, replicas: from, bytes }, at) => {
    const to = after[at]!.replicas;
    const copies = Math.max(0, to.length - from.length);
    return to.join() === from.join() ? [] : [{ topic, partition, from, to, bytes: copies * bytes }];
  });
  const skipped = after
    .filter((one) => topics.has(one.topic) && isDue(one))
    .map(({ topic, partition, isOffline }) => ({
      name: `${topic}-${partition}`,
      why: isOffline
        ? "it has no leader; start a broker that has a replica"
        : "each replica needs its own node, and too few are running; start or add one",
    }));
  const keeping = brokers.map((one) => ({ ...one, standing: "keeps" as const }));
  const sharesOf = (partitions: readonly PlanPartition[]): BalancePlan["before"] =>
    planBalance({ brokers: keeping, partitions }).before;
  return { moves, before: sharesOf(layout.partitions), after: sharesOf(after), stuck: [], skipped };
}

/** Replicas or leaderships by broker. */
class Tally {
  readonly #counts = new Map<string, number>();

  add(topic: string, id: number, by: number): void {
    for (const key of [`${id} ${topic}`, `${id}`]) this.#counts.set(key, (this.#counts.get(key) ?? 0) + by);
  }

  /** In this topic, and in all topics. */
  of(topic: string, id: number): number[] {
    return [`${id} ${topic}`, `${id}`].map((key) => this.#counts.get(key) ?? 0);
  }
}

function sortedBy(ids: readonly number[], rank: (id: number) => number[]): number[] {
  return ids.toSorted((one, other) => compare(rank(one), rank(other)));
}

class Placement {
  readonly #brokers: ReadonlyMap<number, PlanBroker>;
  readonly #replicas = new Tally();
  readonly #leads = new Tally();
  /** By leader: the replicas that take over from it. */
  readonly #successors = new Tally();

  constructor(brokers: readonly PlanBroker[], partitions: readonly PlanPartition[]) {
    this.#brokers = new Map(brokers.map((one) => [one.id, one]));
    for (const one of partitions) this.#count(one, 1);
  }

  /** Orders the replicas of the `changed` partitions, and then evens out the leaders of their topics. */
  chooseLeaders(all: readonly PlanPartition[], changed: ReadonlySet<PlanPartition>): PlanPartition[] {
    for (const one of changed) this.#count(one, -1);
    const ordered = all.map((one) => (changed.has(one) ? this.#order(one) : one));
    const topics = new Set([...changed].map(({ topic }) => topic));
    const online = ordered.filter(({ topic, isOffline }) => topics.has(topic) && !isOffline);
    const brokers = [...this.#brokers.values()];
    const evened = new Map<string, readonly number[]>();
    for (const partitions of Map.groupBy(online, ({ topic }) => topic).values())
      for (const { topic, partition, to } of planBalance({ brokers, partitions, onlyEmpty: true }).moves)
        evened.set(`${partition} ${topic}`, to);
    return ordered.map((one) => ({
      ...one,
      replicas: evened.get(`${one.partition} ${one.topic}`) ?? one.replicas,
    }));
  }

  /** Returns the same object if the partition need not or cannot change. */
  resize(partition: PlanPartition, factor: number): PlanPartition {
    const { topic, isOffline, isr = partition.replicas } = partition;
    if (isOffline || partition.replicas.length === factor) return partition;
    let replicas = [...partition.replicas];
    const rackOf = (id: number): string | null => this.#brokers.get(id)!.rack;
    const machineOf = (id: number): number => this.#brokers.get(id)!.parentId ?? id;
    const rank = (id: number): number[] => [
      Number(this.#isDown(id)),
      Number(replicas.includes(id) && !isr.includes(id)),
      replicas.filter((other) => rackOf(other) === rackOf(id)).length,
      ...this.#replicas.of(topic, id),
    ];
    while (replicas.length > factor) {
      const dropped = sortedBy(replicas, rank).at(-1);
      replicas = replicas.filter((id) => id !== dropped);
    }
    while (replicas.length < factor) {
      const used = replicas.map(machineOf);
      const free = [...this.#brokers.keys()].filter(
        (id) => !this.#isDown(id) && !used.includes(machineOf(id)),
      );
      if (free.length === 0) return partition;
      replicas.push(sortedBy(free, rank)[0]!);
    }
    return this.#change(partition, replicas);
  }

  /** Chooses the preferred leader and its successor for a partition that is not counted, and counts it. */
  #order(partition: PlanPartition): PlanPartition {
    const { topic, replicas } = partition;
    const [leader, ...rest] = sortedBy(replicas, (id) => [+this.#isDown(id), ...this.#leads.of(topic, id)]);
    const followers = sortedBy(rest, (id) => this.#successors.of(String(leader), id));
    const ordered = { ...partition, replicas: [leader!, ...followers] };
    this.#count(ordered, 1);
    return ordered;
  }

  #isDown(id: number): boolean {
    return this.#brokers.get(id)!.standing !== "takes";
  }

  #change(partition: PlanPartition, replicas: readonly number[]): PlanPartition {
    const changed = { ...partition, replicas };
    this.#count(partition, -1);
    this.#count(changed, 1);
    return changed;
  }

  #count({ topic, replicas }: PlanPartition, by: 1 | -1): void {
    const [leader, successor] = replicas;
    for (const id of replicas) this.#replicas.add(topic, id, by);
    this.#leads.add(topic, leader!, by);
    if (successor !== undefined) this.#successors.add(String(leader), successor, by);
  }
}
