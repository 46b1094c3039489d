// core: plans a rebalance or a drain from the state of a cluster, and says what stands in its way.
// The command line and the console both plan here.
import { type BalancePlan, type PlanBroker, type PlanPartition, planBalance } from "./plan.ts";

export interface ClusterLayout {
  /** Registered and unfenced brokers. */
  readonly brokers: readonly Omit<PlanBroker, "standing">[];
  readonly partitions: readonly PlanPartition[];
  /** Brokers that hold replicas and are down. */
  readonly away: readonly number[];
  /** The first broker of the node, for each extra broker in `away`. */
  readonly awayParents: ReadonlyMap<number, number | undefined>;
  /** The min.insync.replicas of the topics that gain replicas by themselves. */
  readonly growing?: ReadonlyMap<string, number>;
}

/** Requires that no broker is `away`: the plan would drain it. */
export function planRebalance({ brokers, partitions }: ClusterLayout): BalancePlan {
  return planBalance({ brokers: brokers.map((one) => ({ ...one, standing: "takes" })), partitions });
}

/** Why these brokers cannot be drained at all; null if they can. */
export function drainRefusal({ brokers, away }: ClusterLayout, ids: readonly number[]): string | null {
  const unknown = ids.find((id) => !brokers.some((one) => one.id === id) && !away.includes(id));
  if (unknown === undefined) return null;
  const known = brokers.map((one) => one.id).join(", ");
  return `there is no broker ${unknown}, and no replica is assigned to it; the brokers are ${known}`;
}

/** Topics that grow with the cluster also shrink with it, but only if that completes the drain. */
export function planDrain(layout: ClusterLayout, ids: readonly number[]): BalancePlan {
  const input = { brokers: standingsOf(layout, ids), partitions: layout.partitions, onlyEmpty: true };
  const plan = planBalance(input);
  // Replicas on a broker that is down would not count toward min.insync.replicas.
  if (plan.stuck.length === 0 || layout.away.some((id) => !ids.includes(id))) return plan;
  const shrunk = planBalance({ ...input, replicasMin: layout.growing });
  return shrunk.stuck.length === 0 ? shrunk : { ...plan, stuck: shrunk.stuck };
}

/** Null if the drain keeps every replication factor. */
export function dropWarning({ moves }: BalancePlan): string | null {
  const topics = new Set(moves.flatMap(({ topic, from, to }) => (to.length < from.length ? [topic] : [])));
  if (topics.size === 0) return null;
  return (
    `${[...topics].join(", ")} will have fewer replicas, because no other broker can take them. If only ` +
    "min.insync.replicas remain, groups and transactions wait while any replica is down. The topics grow " +
    "again once the drained broker is removed and a node joins. If you keep that broker, run " +
    "`ottla topic alter NAME --replication 3`"
  );
}

/** `ids` are the brokers to drain. */
export function standingsOf(layout: ClusterLayout, ids: readonly number[]): PlanBroker[] {
  const { brokers, away, awayParents } = layout;
  const standing = (one: number): "takes" | "gives" => (ids.includes(one) ? "gives" : "takes");
  return [
    ...brokers.map((one) => ({ ...one, standing: standing(one.id) })),
    // Other brokers that are down keep their replicas and get none.
    ...away
      .filter((one) => !ids.includes(one))
      .map((one) => ({ id: one, rack: null, parentId: awayParents.get(one), standing: "keeps" as const })),
  ];
}

/** The node that runs a broker, and all its brokers. They stop together. */
export function nodeOf(layout: ClusterLayout, id: number): { node: number; brokers: number[] } {
  const { brokers, away, awayParents } = layout;
  const all = [...brokers, ...away.map((one) => ({ id: one, parentId: awayParents.get(one) }))];
  const node = all.find((one) => one.id === id)?.parentId ?? id;
  return { node, brokers: all.filter((one) => (one.parentId ?? one.id) === node).map((one) => one.id) };
}

/** Draining the last broker of a rack leaves partitions on fewer racks. Null if the plan does not. */
export function rackWarning({ brokers }: ClusterLayout, { moves }: BalancePlan): string | null {
  const racks = new Map(brokers.map(({ id, rack }) => [id, rack]));
  const span = (ids: readonly number[]): number => new Set(ids.flatMap((id) => racks.get(id) ?? [])).size;
  const [first, ...more] = moves.filter(({ from, to }) => span(to) < span(from));
  if (first === undefined) return null;
  const others = more.length === 0 ? "" : ` and ${more.length} more`;
  return `${first.topic}-${first.partition}${others} will span fewer racks than before`;
}

/** What makes a plan for `before` invalid in `now`; null if nothing does. Sizes do not count. */
export function layoutChange(before: ClusterLayout, now: ClusterLayout): string | null {
  const brokersOf = ({ brokers }: ClusterLayout): Map<string, string> =>
    new Map(brokers.map(({ id, rack, parentId }) => [`broker ${id}`, `${parentId} ${rack}`]));
  const partitionsOf = ({ partitions }: ClusterLayout): Map<string, string> =>
    new Map(partitions.map((one) => [`${one.topic}-${one.partition}`, `${one.replicas} ${one.isOffline}`]));
  return (
    difference(brokersOf(before), brokersOf(now), ["is down", "has come up", "has another rack or node"]) ??
    difference(partitionsOf(before), partitionsOf(now), [
      "was deleted",
      "was created",
      "has moved, or has lost or regained its leader",
    ])
  );
}

function difference(
  before: ReadonlyMap<string, string>,
  now: ReadonlyMap<string, string>,
  [gone, added, changed]: readonly [string, string, string],
): string | null {
  for (const [name, state] of before)
    if (now.get(name) !== state) return `${name} ${now.has(name) ? changed : gone}`;
  const name = now.keys().find((one) => !before.has(one));
  return name === undefined ? null : `${name} ${added}`;
}
