// test: the clusters that client tests run on: Ottla, and also Apache Kafka if
// KAFKA_BOOTSTRAP_APACHE=host:port,... names a cluster. docs/guide/from-kafka.md lists the intended
// differences.
import { Cluster } from "../../testing/index.ts";

const apache = process.env.KAFKA_BOOTSTRAP_APACHE ?? "";

export interface ClusterKind {
  readonly name: "Ottla" | "Apache Kafka";
  /** `brokers`: the size of a new cluster; an Apache Kafka cluster is used as it is. */
  start(options?: { brokers: number }): Promise<{ bootstrap: string; stop(): Promise<void> }>;
}

const ottla: ClusterKind = {
  name: "Ottla",
  async start({ brokers } = { brokers: 1 }) {
    const cluster = await Cluster.start({ brokers });
    return { bootstrap: cluster.bootstrap, stop: () => cluster[Symbol.asyncDispose]() };
  },
};

const kafka: ClusterKind = {
  name: "Apache Kafka",
  start: async () => ({ bootstrap: apache, stop: async () => {} }),
};

export const clusterKinds: readonly ClusterKind[] = apache === "" ? [ottla] : [ottla, kafka];
