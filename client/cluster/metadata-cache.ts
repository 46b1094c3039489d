// core: what a client knows of the cluster: its brokers, topics and partition leaders. A partition's leader
// is never replaced by one from an older epoch, since brokers can lag behind (KIP-320, KIP-951).

import { type Uuid, zeroUuid } from "../../base/uuid.ts";
import { type BrokerError, ErrorCode } from "../../proto/errors.ts";
import type {
  MetadataResponse,
  MetadataResponseMetadataResponsePartition,
} from "../../proto/kafka/generated/messages.ts";
import { brokerError } from "../errors.ts";

/** A broker of the cluster. */
export interface BrokerInfo {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
  /**
   * Set by `describeCluster` for an extra broker (`ottla.brokers.per.node`): the id of the first broker of
   * its node. A partition can have only one replica on each node.
   */
  readonly parentId?: number;
}

export interface PartitionInfo {
  readonly partition: number;
  /** Broker id; -1 if there is none. */
  leader: number;
  /** -1 from old brokers. */
  leaderEpoch: number;
  replicas: readonly number[];
  inSyncReplicas: readonly number[];
  offlineReplicas: readonly number[];
}

export interface TopicInfo {
  readonly name: string;
  /** All zeros from old brokers. */
  readonly topicId: string;
  readonly isInternal: boolean;
  /** The index is the partition number. */
  readonly partitions: readonly PartitionInfo[];
}

/** A partition's new leader, as reported in an error response from the old one. */
export interface LeaderHint {
  readonly topic: string;
  readonly partition: number;
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly endpoints: readonly { nodeId: number; host: string; port: number; rack: string | null }[];
}

export class MetadataCache {
  clusterId: string | null = null;
  controllerId = -1;
  readonly #brokers = new Map<number, BrokerInfo>();
  readonly #topics = new Map<string, TopicInfo>();
  /** By topic: its row in the last response, if that had an error. */
  readonly #errors = new Map<string, { errorCode: number }>();

  get brokers(): readonly BrokerInfo[] {
    return [...this.#brokers.values()];
  }

  broker(id: number): BrokerInfo | null {
    return this.#brokers.get(id) ?? null;
  }

  topic(name: string): TopicInfo | null {
    return this.#topics.get(name) ?? null;
  }

  partition(name: string, partition: number): PartitionInfo | null {
    return this.#topics.get(name)?.partitions[partition] ?? null;
  }

  /** True if the broker at this address has replicas of the known topics, and none of them is in sync. */
  isOutOfSync({ host, port }: Pick<BrokerInfo, "host" | "port">): boolean {
    const id = this.brokers.find((one) => one.host === host && one.port === port)?.id ?? -1;
    const isIn = (list: "replicas" | "inSyncReplicas"): boolean =>
      [...this.#topics.values()].some(({ partitions }) => partitions.some((one) => one[list].includes(id)));
    return !isIn("inSyncReplicas") && isIn("replicas");
  }

  /** The topic's error code in the last response, or NONE. */
  errorOf(name: string): number {
    return this.#errors.get(name)?.errorCode ?? ErrorCode.NONE;
  }

  /** Null if the last response had no error for the topic. */
  failureOf(name: string): BrokerError | null {
    const row = this.#errors.get(name);
    return row === undefined ? null : brokerError(`topic ${name}`, row.errorCode, row);
  }

  update(response: MetadataResponse): void {
    if (response.brokers.length > 0) {
      this.#brokers.clear();
      for (const { nodeId, host, port, rack } of response.brokers) {
        this.#brokers.set(nodeId, { id: nodeId, host, port, rack });
      }
    }
    this.clusterId = response.clusterId ?? this.clusterId;
    this.controllerId = response.controllerId;
    for (const topic of response.topics) {
      const { name, topicId, isInternal, errorCode, partitions: rows } = topic;
      if (name === null) continue;
      if (errorCode !== ErrorCode.NONE) {
        // Keep the topic: the broker may be lagging and not know it yet.
        this.#errors.set(name, topic);
        continue;
      }
      this.#errors.delete(name);
      const known = this.#topics.get(name);
      const former = known?.topicId === topicId ? known.partitions : [];
      const partitions: PartitionInfo[] = [];
      for (const row of rows) {
        const index = row.partitionIndex;
        partitions[index] = newerPartition(former[index] ?? null, row);
      }
      this.#topics.set(name, { name, topicId, isInternal, partitions: Array.from(partitions, orUnknown) });
    }
  }

  /** Returns true if the hint was newer than what was known. */
  applyHint(hint: LeaderHint): boolean {
    const known = this.partition(hint.topic, hint.partition);
    if (known === null || hint.leaderId < 0 || hint.leaderEpoch <= known.leaderEpoch) return false;
    for (const { nodeId, host, port, rack } of hint.endpoints) {
      this.#brokers.set(nodeId, { id: nodeId, host, port, rack });
    }
    if (!this.#brokers.has(hint.leaderId)) return false;
    known.leader = hint.leaderId;
    known.leaderEpoch = hint.leaderEpoch;
    return true;
  }

  /** Makes the next response count, even if it has an older epoch for this partition. */
  forgetEpoch(name: string, partition: number): void {
    const known = this.partition(name, partition);
    if (known !== null) known.leaderEpoch = -1;
  }

  forget(name: string): void {
    this.#topics.delete(name);
    this.#errors.delete(name);
  }
}

/** False if one of the ids is unknown, as it is with old brokers. */
export function areDifferentTopics(one: Uuid | null | undefined, other: Uuid | null | undefined): boolean {
  return (one ?? zeroUuid) !== zeroUuid && (other ?? zeroUuid) !== zeroUuid && one !== other;
}

/** Fills in a partition that the response does not contain. */
function orUnknown(partition: PartitionInfo | undefined, index: number): PartitionInfo {
  if (partition !== undefined) return partition;
  return {
    partition: index,
    leader: -1,
    leaderEpoch: -1,
    replicas: [],
    inSyncReplicas: [],
    offlineReplicas: [],
  };
}

function newerPartition(
  known: PartitionInfo | null,
  row: MetadataResponseMetadataResponsePartition,
): PartitionInfo {
  if (known !== null && row.leaderEpoch >= 0 && row.leaderEpoch < known.leaderEpoch) return known;
  return {
    partition: row.partitionIndex,
    leader: row.leaderId,
    leaderEpoch: row.leaderEpoch,
    replicas: row.replicaNodes,
    inSyncReplicas: row.isrNodes,
    offlineReplicas: row.offlineReplicas,
  };
}

/** The highest replication factor that these brokers allow: the brokers of one node count once. */
export function nodeCount(brokers: readonly Pick<BrokerInfo, "id" | "parentId">[]): number {
  return new Set(brokers.map(({ id, parentId }) => parentId ?? id)).size;
}
