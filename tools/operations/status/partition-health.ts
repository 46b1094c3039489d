// core: the one definition of a partition's health, for findings, counts and maps.
import type { PartitionState, TopicState } from "./cluster-report.ts";
import type { ProbedBroker } from "./probed-cluster.ts";

type Replicas = Pick<PartitionState, "leader" | "replicas" | "isr"> & Partial<Pick<PartitionState, "adding">>;

/** leaderSilent: the metadata names a leader that does not answer. Without a controller that can last. */
export type PartitionCondition = "whole" | "outOfSync" | "leaderSilent" | "leaderless";

export const isLost = ({ state }: Pick<ProbedBroker, "state">): boolean =>
  state === "down" || state === "silent";

export function conditionOf(partition: Replicas, silentIds: readonly number[]): PartitionCondition {
  if (partition.leader < 0) return "leaderless";
  if (silentIds.includes(partition.leader)) return "leaderSilent";
  return laggingReplicas(partition).length > 0 ? "outOfSync" : "whole";
}

/** The replicas that must be in sync, which excludes those that a reassignment is adding. */
export function settledReplicas({ replicas, adding }: Replicas): number[] {
  return replicas.filter((id) => !adding?.includes(id));
}

export function laggingReplicas(partition: Replicas): number[] {
  return settledReplicas(partition).filter((id) => !partition.isr.includes(id));
}

/** Each partition is under its condition. `underMinIsr` is a part of `outOfSync`. */
export function partitionsByCondition(
  topics: readonly TopicState[],
  silentIds: readonly number[],
): Record<PartitionCondition | "underMinIsr", PartitionState[]> {
  const found: ReturnType<typeof partitionsByCondition> = {
    whole: [],
    outOfSync: [],
    leaderSilent: [],
    leaderless: [],
    underMinIsr: [],
  };
  for (const { partitions, minIsr } of topics)
    for (const partition of partitions) {
      const condition = conditionOf(partition, silentIds);
      found[condition].push(partition);
      const required = Math.min(minIsr, settledReplicas(partition).length);
      if (condition === "outOfSync" && partition.isr.length < required) found.underMinIsr.push(partition);
    }
  return found;
}
