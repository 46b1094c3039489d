// core: the metrics of group coordination. The number of groups and their lag are computed when someone reads
// the metrics.
import { lagOf } from "../../base/lag.ts";
import { limits } from "../../base/limits.ts";
import type { Counter, Histogram, Labels, Metrics, Observation } from "../../base/ports/metrics.ts";
import { consumerProtocolType, decodeAssignment } from "../../proto/kafka/consumer-protocol.ts";
import type { GroupImage } from "./state/group-image.ts";

const loadMsBuckets = [1, 5, 20, 100, 500, 1_000, 5_000, 20_000];
/** Members write their own assignments, so reading those of all groups is bounded. */
const assignmentItemsMax = 100_000;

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
    const omittedHelp = "Partitions of a group that have no series in kafka_consumergroup_lag";
    metrics.observed("ottla_groups_lag_omitted_partitions", omittedHelp, ["consumergroup"], () =>
      omissions(observed),
    );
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
  readonly topic: string;
  readonly partition: number;
  /** -1 if none is committed. */
  readonly offset: number;
}

function labelsOf(consumergroup: string, { topic, partition }: GroupPartition): Labels {
  return { consumergroup, topic, partition: String(partition) };
}

function* committedPartitions({ offsets }: GroupImage): Generator<GroupPartition> {
  for (const [topic, partitions] of offsets)
    for (const [partition, { offset }] of partitions) yield { topic, partition, offset };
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

/** Assigned partitions without a commit. */
function* uncommittedPartitions(group: GroupImage, budget: { left: number }): Generator<GroupPartition> {
  if (budget.left <= 0) return;
  const seen = new Set<string>();
  for (const [topic, partitions] of assignmentsOf(group)) {
    if (budget.left-- <= 0) return;
    for (const partition of partitions) {
      if (budget.left-- <= 0) return;
      if (group.offsets.get(topic)?.has(partition)) continue;
      const key = `${partition} ${topic}`;
      if (!seen.has(key)) yield { topic, partition, offset: -1 };
      seen.add(key);
    }
  }
}

function* offsets({ groups }: ObservedGroups): Generator<Observation> {
  let left = limits.groupLagSeriesMax;
  for (const group of groups()) {
    for (const at of committedPartitions(group)) {
      if (left-- <= 0) return;
      yield { labels: labelsOf(group.groupId, at), value: at.offset };
    }
  }
}

interface GroupLag {
  readonly groupId: string;
  readonly shown: readonly { readonly at: GroupPartition; readonly lag: number }[];
  /** Partitions that are beyond the limit, or have no replica on this broker. */
  readonly omitted: number;
}

/** Beyond the limit, a group still shows the partition with its largest lag, so that alerts cover it. */
function* groupLags(observed: ObservedGroups): Generator<GroupLag> {
  const budget = { left: assignmentItemsMax };
  let seriesLeft = limits.groupLagSeriesMax;
  for (const group of observed.groups()) {
    const partitions = [...committedPartitions(group), ...uncommittedPartitions(group, budget)];
    let shown: GroupLag["shown"][number][] = [];
    for (const at of partitions) {
      const log = observed.readableOffsets(at.topic, at.partition);
      if (log === null) continue;
      const { logStartOffset, highWatermark } = log;
      const lag = lagOf({ offset: at.offset, logStartOffset, highWatermark, isAssigned: true });
      if (lag !== null) shown.push({ at, lag });
    }
    if (shown.length > seriesLeft)
      shown = shown.sort((one, other) => other.lag - one.lag).slice(0, Math.max(1, seriesLeft));
    seriesLeft -= shown.length;
    yield { groupId: group.groupId, shown, omitted: partitions.length - shown.length };
  }
}

function* lags(observed: ObservedGroups): Generator<Observation> {
  for (const { groupId, shown } of groupLags(observed))
    for (const { at, lag } of shown) yield { labels: labelsOf(groupId, at), value: lag };
}

function* omissions(observed: ObservedGroups): Generator<Observation> {
  for (const { groupId, omitted } of groupLags(observed))
    if (omitted > 0) yield { labels: { consumergroup: groupId }, value: omitted };
}
