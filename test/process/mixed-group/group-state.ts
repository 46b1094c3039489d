// test: the state of a group as kafkajs sees it: its committed offsets and its coordinator.
import { Kafka, logLevel } from "kafkajs";
import { until } from "../../support/until.ts";
import type { Subscription } from "./group-member.ts";

const timeoutMs = 30_000;

/** Waits until the group has committed `records` records of the topic. */
export async function waitForCommits(subscription: Subscription, records: number): Promise<void> {
  const { bootstrap, group, topic } = subscription;
  const admin = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  try {
    let sum = -1;
    const isCommitted = async (): Promise<boolean> => {
      const [fetched] = await admin.fetchOffsets({ groupId: group, topics: [topic] });
      sum = fetched!.partitions.reduce((total, { offset }) => total + Math.max(0, Number(offset)), 0);
      return sum === records;
    };
    const options = { timeoutMs, intervalMs: 50, state: () => `it has committed ${sum}` };
    await until(`group "${group}" has committed ${records} records of "${topic}"`, isCommitted, options);
  } finally {
    await admin.disconnect();
  }
}

interface InnerCluster {
  connect(): Promise<void>;
  disconnect(): Promise<void>;
  findGroupCoordinator(options: { groupId: string }): Promise<{ nodeId: number }>;
}

/** The id of the broker that coordinates the group. */
export async function coordinatorOf(bootstrap: string, groupId: string): Promise<number> {
  const kafka = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING });
  const inner = kafka as unknown as Record<symbol, (options: object) => InnerCluster>;
  const makeCluster = Object.getOwnPropertySymbols(kafka).find((one) => /createCluster/i.test(String(one)))!;
  const cluster = inner[makeCluster]!({});
  await cluster.connect();
  try {
    const { nodeId } = await cluster.findGroupCoordinator({ groupId });
    return nodeId;
  } finally {
    await cluster.disconnect();
  }
}
