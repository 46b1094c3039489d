// Combines what the sources know into the overview: a row per broker, counts of partitions, the quorum.
import { hostText } from "../../../../base/text.ts";
import type { QuorumDescription } from "../../../../client/core.ts";
import type { LogDirState, PartitionState, TopicState } from "../../../operations/status/cluster-report.ts";
import type { NodeActivity } from "../../../operations/status/node-metrics.ts";
import { laggingReplicas, partitionsByCondition } from "../../../operations/status/partition-health.ts";
import type { ProbedBroker, ProbedCluster, ProbedTopic } from "../../../operations/status/probed-cluster.ts";
import { timeOf } from "../../../operations/status/quorum-findings.ts";
import type { DevBroker } from "../options.ts";

export interface BrokerFacts {
  readonly id: number;
  /** Null if only replica lists name the broker. */
  readonly address: string | null;
  readonly rack: string | null;
  readonly state: ProbedBroker["state"];
  readonly reason: string | null;
}

export interface BrokerRow extends BrokerFacts {
  readonly isController: boolean;
  readonly isSetAside: boolean;
  /** Of the topics that the login may describe. Null without current metadata. */
  readonly leaders: number | null;
  readonly replicas: number | null;
  readonly outOfSync: number | null;
  /** Null if the broker has never served metrics, or is down. */
  readonly load: NodeActivity | null;
  /** Null while `load` is current. */
  readonly loadAgeMs: number | null;
  readonly logDirs: readonly LogDirState[] | null;
}

/** Adds the brokers that the cluster does not list, but that have replicas or belong to the dev cluster. */
export function allBrokers(
  cluster: ProbedCluster,
  topics: readonly ProbedTopic[],
  dev: readonly DevBroker[],
): BrokerFacts[] {
  const brokers = new Map<number, BrokerFacts>();
  const reason = cluster.unreachable === null ? "the cluster does not list it" : "it does not answer";
  const unlisted = { address: null, rack: null, state: "down", reason } as const;
  for (const { partitions } of topics)
    for (const { replicas } of partitions)
      for (const id of replicas) if (!brokers.has(id)) brokers.set(id, { ...unlisted, id });
  for (const { id, kafka, isRunning } of dev) {
    const state = isRunning && cluster.unreachable !== null ? "silent" : "down";
    brokers.set(id, { ...unlisted, id, address: kafka, state });
  }
  for (const { host, port, ...broker } of cluster.brokers)
    brokers.set(broker.id, { ...broker, address: `${hostText(host)}:${port}` });
  return [...brokers.values()].sort((one, other) => one.id - other.id);
}

export function replicaCounts(
  topics: readonly TopicState[],
): Map<number, { leaders: number; replicas: number; outOfSync: number }> {
  const counts: ReturnType<typeof replicaCounts> = new Map();
  for (const { partitions } of topics)
    for (const partition of partitions) {
      const lagging = laggingReplicas(partition);
      for (const id of partition.replicas) {
        const count = counts.get(id) ?? { leaders: 0, replicas: 0, outOfSync: 0 };
        count.replicas++;
        if (id === partition.leader) count.leaders++;
        if (lagging.includes(id)) count.outOfSync++;
        counts.set(id, count);
      }
    }
  return counts;
}

export function partitionCounts(topics: readonly TopicState[], lostIds: readonly number[]) {
  const { whole, outOfSync, leaderSilent, leaderless } = partitionsByCondition(topics, lostIds);
  const isDisplaced = ({ leader, replicas: [first = -1], isr }: PartitionState): boolean =>
    leader !== first && isr.includes(first) && !lostIds.includes(first);
  const internalTopics = topics.filter(({ isInternal }) => isInternal).length;
  return {
    topics: topics.length - internalTopics,
    internalTopics,
    partitions: topics.reduce((sum, { partitions }) => sum + partitions.length, 0),
    offline: leaderless.length + leaderSilent.length,
    underReplicated: outOfSync.length,
    notPreferred: [...whole, ...outOfSync].filter(isDisplaced).length,
  };
}

export interface QuorumView {
  readonly leaderId: number;
  readonly term: number;
  readonly members: readonly {
    readonly id: number;
    readonly role: "leader" | "voter" | "observer";
    /** Committed records of the metadata log that it lacks; null if unknown. */
    readonly lag: number | null;
    /** Time since the leader heard from it; null if unknown. */
    readonly silentMs: number | null;
  }[];
}

export function quorumView(quorum: QuorumDescription): QuorumView {
  const { leaderId, leaderEpoch: term, highWatermark, voters, observers } = quorum;
  const nowMs = timeOf(quorum);
  const members = [...voters, ...observers].map(({ id, logEndOffset, lastFetchMs }, at) => ({
    id,
    role:
      at >= voters.length
        ? ("observer" as const)
        : id === leaderId
          ? ("leader" as const)
          : ("voter" as const),
    // A new leader knows nothing about a member until that one has fetched.
    lag:
      logEndOffset < 0 || (nowMs >= 0 && lastFetchMs < 0) ? null : Math.max(0, highWatermark - logEndOffset),
    silentMs: nowMs < 0 || lastFetchMs < 0 ? null : Math.max(0, nowMs - lastFetchMs),
  }));
  return { leaderId, term, members };
}
