// core: the metrics of group coordination. The number of groups and their lag are computed when someone reads
// the metrics.
import { lagOf } from "../../base/lag.ts";
import { limits } from "../../base/limits.ts";
import type { Counter, Histogram, Metrics, Observation } from "../../base/ports/metrics.ts";
import { consumerProtocolType, decodeAssignment } from "../../proto/kafka/consumer-protocol.ts";
import type { GroupImage } from "./state/group-image.ts";

const loadMsBuckets = [1, 5, 20, 100, 500, 1_000, 5_000, 20_000];

export interface ReadableOffsets {
  readonly logStartOffset: number;
  readonly highWatermark: number;
}

interface ObservedGroups {
  /** Reflects committed records only. */
  groups(): Iterable<GroupImage>;
  /** The state of each group, as Kafka names it. */
  states(): Iterable<string>;
  /** Null if this broker has no replica of the partition. */
  readableOffsets(topic: string, partition: number): ReadableOffsets | null;
}

export class GroupMetrics {
  readonly #rebalances: Counter;
  readonly #expired: Counter;
  readonly #loadedRecords: Counter;
  readonly #loadMs: Histogram;

  constructor(metrics: Metrics, observed: ObservedGroups) {
    const kafka = "kafka_server_group_coordinator_metrics_";
    const counter = (name: string, help: string): Counter => metrics.counter(`${name}_total`, help);
    this.#rebalances = counter(`${kafka}group_completed_rebalance_count`, "Completed rebalances");
    this.#expired = counter(`${kafka}offset_expiration_count`, "Committed offsets that expired");
    const recordsHelp = "Records read while loading partitions of __consumer_offsets";
    this.#loadedRecords = counter("ottla_groups_loaded_records", recordsHelp);
    const loadHelp = "Duration of loading one partition of __consumer_offsets, ms";
    this.#loadMs = metrics.histogram("ottla_groups_load_ms", loadHelp, loadMsBuckets);
    const countHelp = "Groups that this broker coordinates, by state";
    metrics.observed(`${kafka}group_count`, countHelp, ["state"], () => countByState(observed.states()));
    const labels = ["consumergroup", "topic", "partition"];
    const lagHelp = "Records that a group has not committed yet";
    metrics.observed("kafka_consumergroup_lag", lagHelp, labels, () => lags(observed));
    const offsetHelp = "Committed offset of a group";
    metrics.observed("kafka_consumergroup_current_offset", offsetHelp, labels, () => offsets(observed));
  }

  countRebalance(): void {
    this.#rebalances.add(1);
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

interface GroupPartition {
  readonly labels: { consumergroup: string; topic: string; partition: string };
  readonly partition: number;
  /** -1 if none is committed. */
  readonly offset: number;
}

function* committedPartitions({ groups }: ObservedGroups): Generator<GroupPartition> {
  let count = 0;
  for (const { groupId: consumergroup, offsets } of groups()) {
    for (const [topic, partitions] of offsets) {
      for (const [partition, { offset }] of partitions) {
        if (count++ >= limits.groupLagSeriesMax) return;
        yield { labels: { consumergroup, topic, partition: String(partition) }, partition, offset };
      }
    }
  }
}

function* assignmentsOf({ classic, consumer }: GroupImage): Generator<[string, readonly number[]]> {
  if (classic?.protocolType === consumerProtocolType) {
    for (const { assignment } of classic.members)
      for (const { topic, partitions } of decodeAssignment(assignment)?.assignedPartitions ?? [])
        yield [topic, partitions];
  }
  if (consumer === null) return;
  const names = new Map([...consumer.topics].map(([name, { topicId }]) => [topicId, name]));
  for (const { assigned } of consumer.members.values())
    for (const [topicId, partitions] of assigned)
      if (names.has(topicId)) yield [names.get(topicId)!, partitions];
}

/** Assigned partitions without a commit. Members write their own assignments, so the search is bounded. */
function* uncommittedPartitions({ groups }: ObservedGroups): Generator<GroupPartition> {
  let left = 2 * limits.groupLagSeriesMax;
  for (const group of groups()) {
    const seen = new Set<string>();
    for (const [topic, partitions] of assignmentsOf(group)) {
      if (left-- <= 0) return;
      for (const partition of partitions) {
        if (left-- <= 0) return;
        const key = `${partition} ${topic}`;
        if (group.offsets.get(topic)?.has(partition) || seen.has(key)) continue;
        seen.add(key);
        const labels = { consumergroup: group.groupId, topic, partition: String(partition) };
        yield { labels, partition, offset: -1 };
      }
    }
  }
}

function* offsets(observed: ObservedGroups): Generator<Observation> {
  for (const { labels, offset } of committedPartitions(observed)) yield { labels, value: offset };
}

function* lags(observed: ObservedGroups): Generator<Observation> {
  let count = 0;
  for (const partitionsOf of [committedPartitions, uncommittedPartitions]) {
    for (const { labels, partition, offset } of partitionsOf(observed)) {
      if (count++ >= limits.groupLagSeriesMax) return;
      const log = observed.readableOffsets(labels.topic, partition);
      if (log === null) continue;
      const { logStartOffset, highWatermark } = log;
      const value = lagOf({ offset, logStartOffset, highWatermark, isAssigned: true });
      if (value !== null) yield { labels, value };
    }
  }
}
