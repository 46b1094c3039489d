// core: what the controller reports: events for the timeline, and Kafka's controller metrics. Most events are
// found by comparing two committed images, so they describe only what is committed.
import type { Counter, Gauge, Metrics } from "../../base/ports/metrics.ts";
import {
  allPartitions,
  type BrokerImage,
  isDirectoryLost,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
} from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";

export type ControllerEvent =
  | { readonly kind: "controller-active"; readonly detail: { readonly epoch: number } }
  | { readonly kind: "controller-resigned"; readonly detail: { readonly epoch: number } }
  /** The connection for a broker's heartbeats closed: often the first sign that the broker died. */
  | { readonly kind: "session-connection-lost"; readonly detail: { readonly broker: number } }
  /** No heartbeat for two intervals. Reported once until the next heartbeat. */
  | { readonly kind: "heartbeat-missed"; readonly detail: { readonly broker: number } }
  /** No heartbeat for the session timeout, or for the grace period after the connection closed. */
  | { readonly kind: "session-expired"; readonly detail: { readonly broker: number } }
  | {
      readonly kind: "registered";
      readonly detail: { readonly broker: number; readonly brokerEpoch: number };
    }
  | {
      readonly kind: "fenced" | "unfenced" | "shutting-down" | "unregistered";
      readonly detail: { readonly broker: number };
    }
  | {
      readonly kind: "broker-set-aside" | "broker-reinstated";
      readonly detail: { readonly broker: number; readonly evidence: string };
    }
  | { readonly kind: "leader-moved"; readonly detail: LeaderMoved }
  /** The new leader may lack committed records. */
  | { readonly kind: "unclean-election"; readonly detail: UncleanElection }
  | { readonly kind: "in-sync-changed"; readonly detail: InSyncChanged }
  /** A reassignment started, completed or was cancelled. */
  | { readonly kind: "replicas-changed"; readonly detail: ReplicasChanged }
  | {
      readonly kind: "topic-created" | "topic-deleted";
      /** `partitions` is the number of affected partitions. */
      readonly detail: { readonly topic: string; readonly partitions: number };
    };

interface LeaderMoved {
  readonly topic: string;
  readonly partition: number;
  /** Broker id; -1 for no leader. */
  readonly from: number;
  readonly to: number;
  /** The new leader epoch. */
  readonly epoch: number;
}

export interface UncleanElection {
  readonly topic: string;
  readonly partition: number;
  readonly leader: number;
}

interface InSyncChanged {
  readonly topic: string;
  readonly partition: number;
  readonly isr: readonly number[];
  readonly left: readonly number[];
  readonly joined: readonly number[];
}

interface ReplicasChanged {
  readonly topic: string;
  readonly partition: number;
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

export function eventsBetween(
  before: MetadataImage,
  after: MetadataImage,
  delta: MetadataDelta,
): ControllerEvent[] {
  const events: ControllerEvent[] = [];
  for (const id of delta.brokers) events.push(...brokerEvents(before.brokers.get(id), after.brokers.get(id)));
  for (const { name, partitions } of delta.removedTopics.values())
    events.push({ kind: "topic-deleted", detail: { topic: name, partitions: partitions.length } });
  for (const [topicId, partitions] of delta.partitions) {
    const topicBefore = before.topics.get(topicId);
    const topic = after.topics.get(topicId);
    if (topic === undefined) continue;
    if (topicBefore === undefined) {
      const detail = { topic: topic.name, partitions: topic.partitions.length };
      events.push({ kind: "topic-created", detail });
      continue;
    }
    for (const index of partitions) {
      const partitionBefore = topicBefore.partitions[index];
      const partition = topic.partitions[index];
      if (partitionBefore !== undefined && partition !== undefined)
        events.push(...partitionEvents(topic.name, partitionBefore, partition));
    }
  }
  return events;
}

function* brokerEvents(
  before: BrokerImage | undefined,
  after: BrokerImage | undefined,
): Generator<ControllerEvent> {
  if (after === undefined) {
    if (before !== undefined) yield { kind: "unregistered", detail: { broker: before.id } };
    return;
  }
  const { id: broker } = after;
  if (before?.epoch !== after.epoch)
    yield { kind: "registered", detail: { broker, brokerEpoch: after.epoch } };
  const wasFenced = before?.fenced ?? true;
  if (after.fenced && !wasFenced) yield { kind: "fenced", detail: { broker } };
  if (!after.fenced && wasFenced) yield { kind: "unfenced", detail: { broker } };
  if (after.inControlledShutdown && before?.inControlledShutdown !== true)
    yield { kind: "shutting-down", detail: { broker } };
}

function* partitionEvents(
  topic: string,
  before: PartitionImage,
  after: PartitionImage,
): Generator<ControllerEvent> {
  const { partition, replicas, adding, removing, isr } = after;
  const replicasBefore = [before.replicas, before.adding, before.removing].join();
  if (replicasBefore !== [replicas, adding, removing].join())
    yield { kind: "replicas-changed", detail: { topic, partition, replicas, adding, removing } };
  if (before.leaderEpoch !== after.leaderEpoch) {
    const detail = { topic, partition, from: before.leader, to: after.leader, epoch: after.leaderEpoch };
    yield { kind: "leader-moved", detail };
  }
  const left = before.isr.filter((id) => !isr.includes(id));
  const joined = isr.filter((id) => !before.isr.includes(id));
  if (left.length + joined.length > 0)
    yield { kind: "in-sync-changed", detail: { topic, partition, isr, left, joined } };
}

/** Finds the elections in `records` whose winner was neither in sync nor in the ELR according to `image`. */
export function uncleanElections(image: MetadataImage, records: readonly NewRecord[]): UncleanElection[] {
  const elections: UncleanElection[] = [];
  for (const record of records) {
    if (record.type !== "PartitionChange" || (record.leader ?? -2) < 0) continue;
    const topic = image.topics.get(record.topicId ?? "");
    const before = topic?.partitions[record.partitionId ?? -1];
    const leader = record.leader!;
    if (topic === undefined || before === undefined) continue;
    // A replica stays eligible while its directory is missing, but can then only lead with an empty log.
    const isEligible = before.elr.includes(leader) && !isDirectoryLost(image, before, leader);
    if (before.isr.includes(leader) || isEligible) continue;
    // The record completes a reassignment, and the leader joined the ISR with it.
    if (record.replicas !== undefined && record.replicas !== null) continue;
    elections.push({ topic: topic.name, partition: before.partition, leader });
  }
  return elections;
}

const controllerPrefix = "kafka_controller_kafkacontroller_";
const statsPrefix = "kafka_controller_controllerstats_";

export class ControllerMetrics {
  readonly active: Gauge;
  readonly uncleanElections: Counter;
  readonly #elections: Counter;
  readonly #brokers: Gauge;
  readonly #fenced: Gauge;
  readonly #topics: Gauge;
  readonly #partitions: Gauge;
  readonly #offline: Gauge;

  constructor(metrics: Metrics) {
    const gauge = (name: string, help: string): Gauge => metrics.gauge(`${controllerPrefix}${name}`, help);
    this.active = gauge("activecontrollercount", "1 on the active controller, 0 on the others");
    this.uncleanElections = metrics.counter(
      `${statsPrefix}uncleanleaderelections_total`,
      "Leaders elected that may lack committed records",
    );
    this.#elections = metrics.counter(`${statsPrefix}leaderelections_total`, "Partition leader changes");
    this.#brokers = gauge("activebrokercount", "Registered brokers that are not fenced");
    this.#fenced = gauge("fencedbrokercount", "Registered brokers that are fenced");
    this.#topics = gauge("globaltopiccount", "Topics in the cluster");
    this.#partitions = gauge("globalpartitioncount", "Partitions in the cluster");
    this.#offline = gauge("offlinepartitionscount", "Partitions without a leader");
  }

  /** Updates the gauges, on every controller. */
  update(image: MetadataImage, delta: MetadataDelta): void {
    if (delta.brokers.size > 0) {
      const fenced = [...image.brokers.values()].filter((broker) => broker.fenced).length;
      this.#fenced.set(fenced);
      this.#brokers.set(image.brokers.size - fenced);
    }
    if (delta.partitions.size + delta.removedTopics.size === 0) return;
    let partitions = 0;
    let offline = 0;
    for (const { leader } of allPartitions(image)) {
      partitions++;
      if (leader < 0) offline++;
    }
    this.#topics.set(image.topics.size);
    this.#partitions.set(partitions);
    this.#offline.set(offline);
  }

  /** Counts an event of the active controller. */
  count(event: ControllerEvent): void {
    if (event.kind === "leader-moved" && event.detail.to >= 0) this.#elections.add(1);
  }
}
