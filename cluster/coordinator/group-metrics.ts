// core: the metrics of group coordination. Lag needs other brokers, and is in services/monitoring.
import { limits } from "../../base/limits.ts";
import type { Counter, Histogram, Metrics, Observation } from "../../base/ports/metrics.ts";
import type { GroupImage } from "./state/group-image.ts";

const loadMsBuckets = [1, 5, 20, 100, 500, 1_000, 5_000, 20_000];

export type RemovalReason = "disconnected" | "session_timeout" | "rebalance_timeout";

interface ObservedGroups {
  /** Reflects committed records only. */
  groups(): Iterable<GroupImage>;
  /** The state of each group, as Kafka names it. */
  states(): Iterable<string>;
}

export class GroupMetrics {
  readonly #rebalances: Counter;
  readonly #expired: Counter;
  readonly #removed: Counter;
  readonly #loadedRecords: Counter;
  readonly #loadMs: Histogram;

  constructor(metrics: Metrics, observed: ObservedGroups) {
    const kafka = "kafka_server_group_coordinator_metrics_";
    const counter = (name: string, help: string): Counter => metrics.counter(`${name}_total`, help);
    this.#rebalances = counter(`${kafka}group_completed_rebalance_count`, "Completed rebalances");
    this.#expired = counter(`${kafka}offset_expiration_count`, "Committed offsets that expired");
    const removedHelp = "Members that were removed from their groups without leaving";
    this.#removed = metrics.counter("ottla_groups_members_removed_total", removedHelp, ["reason"]);
    const recordsHelp = "Records read while loading partitions of __consumer_offsets";
    this.#loadedRecords = counter("ottla_groups_loaded_records", recordsHelp);
    const loadHelp = "Duration of loading one partition of __consumer_offsets, ms";
    this.#loadMs = metrics.histogram("ottla_groups_load_ms", loadHelp, loadMsBuckets);
    const countHelp = "Groups that this broker coordinates, by state";
    metrics.observed(`${kafka}group_count`, countHelp, ["state"], () => countByState(observed.states()));
    const labels = ["consumergroup", "topic", "partition"];
    const offsetHelp = "Committed offset of a group";
    metrics.observed("kafka_consumergroup_current_offset", offsetHelp, labels, () => offsets(observed));
  }

  countRebalance(): void {
    this.#rebalances.add(1);
  }

  countRemoval(reason: RemovalReason): void {
    this.#removed.add(1, { reason });
  }

  countExpired(offsetCount: number): void {
    this.#expired.add(offsetCount);
  }

  observeLoad({ records, tookMs }: { records: number; tookMs: number }): void {
    this.#loadedRecords.add(records);
    this.#loadMs.observe(tookMs);
  }
}

function countByState(states: Iterable<string>): Observation[] {
  const counts = new Map<string, number>();
  for (const state of states) counts.set(state, (counts.get(state) ?? 0) + 1);
  return [...counts].map(([state, value]) => ({ labels: { state }, value }));
}

function* offsets({ groups }: ObservedGroups): Generator<Observation> {
  let left = limits.groupLagSeriesMax;
  for (const group of groups())
    for (const [topic, partitions] of group.offsets)
      for (const [partition, { offset }] of partitions) {
        if (left-- <= 0) return;
        yield {
          labels: { consumergroup: group.groupId, topic, partition: String(partition) },
          value: offset,
        };
      }
}
