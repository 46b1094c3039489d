// shell: what all partitions of one broker share, and what a role needs from its partition.
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Counter, Gauge, Histogram, LabelledCounter, Metrics } from "../../base/ports/metrics.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { Tail } from "../log/kept-tails.ts";
import type { ProducePurgatory } from "./delayed-produces.ts";
import type { IsrProposals } from "./isr-proposals.ts";
import type { CatchUpThrottle } from "./pull-pacing.ts";
import type { BrokerStatus } from "./remote-replica.ts";
import type { PartitionConfig, RemoteTiers, ReplicationEvent, TopicIdPartition } from "./replication-deps.ts";

export interface ReplicaContext {
  readonly nodeId: number;
  readonly lagTimeMaxMs: number;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly log: Log;
  readonly metrics: ReplicationMetrics;
  readonly proposals: IsrProposals;
  readonly notifications: TurnNotifications;
  readonly purgatory: ProducePurgatory;
  readonly throttle: CatchUpThrottle;
  readonly tiers?: RemoteTiers | undefined;
  brokerStatus(nodeId: number): BrokerStatus;
  /** Like `ReplicaLogs.keepTail`. */
  keepTail(id: TopicIdPartition, tail: Tail): boolean;
  /** True if that broker has registered since this node last followed the metadata in an earlier process. */
  hasRestartedMeanwhile(nodeId: number): boolean;
  onEvent(event: ReplicationEvent): void;
}

/** What a leader or follower role needs from its partition. */
export interface RoleHost {
  readonly id: TopicIdPartition;
  readonly config: PartitionConfig;
  readonly context: ReplicaContext;
  /** The log directory; null if the log could not be opened. */
  readonly directoryId: Uuid | null;
  /** The records below this offset are from before this process started. */
  recoveredEnd: number;
  /** True while a fetch or a coordinator waits for the high watermark. */
  readonly hasWatchers: boolean;
  /** The high watermark, the low watermark or the role changed. */
  changed(): void;
  /** Calls `checkLag` periodically until the leader state is quiet. */
  scheduleLagCheck(): void;
  /**
   * Takes the partition offline if the error means that the log directory has failed, and returns whether it
   * did. A full disk is not such a failure.
   */
  handleStorageError(error: unknown): boolean;
}

interface Notified {
  notifyWatchers(): void;
}

/** Notifies the watchers of a partition once per event-loop turn, however often it changed. */
export class TurnNotifications {
  readonly #clock: Clock;
  #pending = new Set<Notified>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(partition: Notified): void {
    if (this.#pending.size === 0) this.#clock.endOfTurn(() => this.#run());
    this.#pending.add(partition);
  }

  #run(): void {
    const pending = this.#pending;
    this.#pending = new Set();
    for (const partition of pending) partition.notifyWatchers();
  }
}

// ---- Metrics ----

/** A counter by topic. Topics beyond the limit share the label "other". */
class TopicCounter {
  /** The sum over all topics, deleted ones included. */
  total = 0;
  readonly #counter: LabelledCounter;
  readonly #labels = new Map<string, { topic: string }>();

  constructor(counter: LabelledCounter) {
    this.#counter = counter;
  }

  add(topic: string, amount: number): void {
    this.total += amount;
    let labels = this.#labels.get(topic);
    if (labels === undefined) {
      const isBeyondLimit = this.#labels.size >= limits.topicLabelsMax;
      labels = { topic: isBeyondLimit ? "other" : topic };
      if (!isBeyondLimit) this.#labels.set(topic, labels);
    }
    this.#counter.add(amount, labels);
  }

  remove(topic: string): void {
    if (this.#labels.delete(topic)) this.#counter.remove({ topic });
  }
}

export interface ReplicationMetrics {
  readonly inSyncShrinks: Counter;
  readonly inSyncExpands: Counter;
  readonly truncations: Counter;
  readonly truncatedRecords: Counter;
  readonly recordsProduced: TopicCounter;
  readonly bytesProduced: TopicCounter;
  readonly bytesFetched: TopicCounter;
  readonly commitMs: Histogram;
  readonly lagMax: Gauge;
  readonly bytesSentToFollowers: Counter;
  readonly bytesFromLeaders: Counter;
  readonly underReplicated: Gauge;
  readonly underMinIsr: Gauge;
  readonly reassigning: Gauge;
  readonly leaders: Gauge;
  readonly partitions: Gauge;
  readonly offline: Gauge;
  /** Drops the series of a topic that has no replica here any more, and frees its label. */
  forgetTopic(topic: string): void;
}

export function replicationMetrics(metrics: Metrics): ReplicationMetrics {
  const own = "ottla_replication_";
  const manager = "kafka_server_replicamanager_";
  const topics = "kafka_server_brokertopicmetrics_";
  const counter = (name: string, help: string): Counter => metrics.counter(`${name}_total`, help);
  const perTopic = (name: string, help: string): TopicCounter =>
    new TopicCounter(metrics.counter(`${topics}${name}_total`, help, ["topic"]));
  const gauge = (name: string, help: string): Gauge => metrics.gauge(`${manager}${name}`, help);
  return {
    inSyncShrinks: counter(`${manager}isrshrinks`, "ISRs led here that lost a member"),
    inSyncExpands: counter(`${manager}isrexpands`, "ISRs led here that gained a member"),
    truncations: counter(`${own}truncations`, "Times a follower truncated its log to match its leader"),
    truncatedRecords: counter(
      `${own}truncated_records`,
      "Offsets that followers truncated to match their leaders",
    ),
    recordsProduced: perTopic("messagesin", "Records appended as leader"),
    bytesProduced: perTopic("bytesin", "Bytes of record batches appended as leader"),
    bytesFetched: perTopic("bytesout", "Bytes of record batches read by consumers"),
    bytesSentToFollowers: counter(`${topics}replicationbytesout`, "Bytes of batches sent to followers"),
    bytesFromLeaders: counter(`${topics}replicationbytesin`, "Bytes of batches received from leaders"),
    commitMs: metrics.histogram(
      "ottla_replication_commit_ms",
      "Time from an append that waits for all in-sync replicas to its commit, ms",
      [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 5_000],
    ),
    underReplicated: gauge("underreplicatedpartitions", "Under-replicated partitions led by this broker"),
    underMinIsr: gauge("underminisrpartitioncount", "Partitions led here that refuse acks=all"),
    reassigning: gauge("reassigningpartitions", "Partitions led here to which replicas are being added"),
    leaders: gauge("leadercount", "Partitions led here"),
    partitions: gauge("partitioncount", "Replicas on this broker"),
    offline: gauge("offlinereplicacount", "Replicas on this broker whose log directory failed"),
    lagMax: metrics.gauge(
      "kafka_server_replicafetchermanager_maxlag",
      "Largest lag of a replica on this broker, in committed records",
    ),
    forgetTopic(topic) {
      for (const one of [this.recordsProduced, this.bytesProduced, this.bytesFetched]) one.remove(topic);
    },
  };
}
