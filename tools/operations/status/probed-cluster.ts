// port: what cluster-probe.ts reports about brokers and topics.

export interface ProbedBroker {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
  /** fenced: answers, but may not lead. silent: does not answer in time. down: the connection fails. */
  readonly state: "up" | "fenced" | "silent" | "down";
  /** Why it is silent or down. */
  readonly reason: string | null;
}

export interface ProbedCluster {
  /** Null until a broker has answered. */
  readonly clusterId: string | null;
  /** The registered brokers, sorted by id. If none answers, those of the last answer. */
  readonly brokers: readonly ProbedBroker[];
  /** Why no broker lists the cluster; null if one does. */
  readonly unreachable: string | null;
}

export interface ProbedTopic {
  readonly name: string;
  readonly topicId: string;
  readonly isInternal: boolean;
  readonly partitions: readonly {
    readonly partition: number;
    /** -1 if it has none. */
    readonly leader: number;
    readonly replicas: readonly number[];
    readonly isr: readonly number[];
  }[];
}
