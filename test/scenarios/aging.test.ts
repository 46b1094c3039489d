// test: what a cluster keeps as it ages: expired producers, and the history in the coordinators' topics.
import { expect, it } from "vitest";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { ReplicaLog } from "../../cluster/log/replica-log.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

function logsOf({ nodes }: VirtualBrokers, topic: string): ReplicaLog[] {
  const partitions = nodes.flatMap(({ running }) => [
    ...(running?.brokerServer?.replicas.partitions() ?? []),
  ]);
  return partitions
    .filter(({ id, role }) => id.topicName === topic && role !== "offline")
    .map(({ log }) => log);
}

it("all replicas know the same producers, also one that copies the log later or crashes", async () => {
  const cluster = await VirtualBrokers.start(3, {
    "producer.id.expiration.ms": 20_000,
    "producer.id.expiration.check.interval.ms": 1_000,
  });
  const { admin, env, bootstrap, world } = cluster;
  const known = (): number[] => logsOf(cluster, "t").map((log) => log.producers().length);
  const moveTo = async (replicas: number[]): Promise<void> => {
    await cluster.run(admin.alterPartitionReassignments([{ topic: "t", partition: 0, replicas }]));
    await world.runFor(2_000);
  };
  await cluster.run(admin.createTopics([{ name: "t", partitions: 1, replicationFactor: 2 }]));
  await moveTo([1, 2]);
  for (let n = 0; n < 5; n++) await cluster.write("t", 10);
  await world.runFor(17_000);
  // Its records are old, but it is not.
  const producer = new ProducerClient(env, { bootstrap });
  await cluster.run(producer.send({ topic: "t", value: "x", timestamp: 1 }));
  expect(known()).toEqual([6, 6]);
  await world.runFor(5_000);
  expect(known()).toEqual([1, 1]);
  await moveTo([1, 2, 3]);
  expect(known()).toEqual([1, 1, 1]);

  for (const node of cluster.nodes) node.crash({ kind: "process" });
  for (const node of cluster.nodes) node.start();
  await cluster.until("all logs are open", () => known().length === 3);
  expect(known()).toEqual([1, 1, 1]);
  await cluster.until("the last producer expires", () => known().every((count) => count === 0));
  expect(await cluster.run(producer.send({ topic: "t", value: "back" }))).toMatchObject({ offset: 6 });
  expect(known()).toEqual([1, 1, 1]);
}, 60_000);

it("a coordinator's log stays small on all replicas, however often its group commits", async () => {
  const cluster = await VirtualBrokers.start(3, { "offsets.topic.num.partitions": 1 });
  const { admin, world } = cluster;
  await cluster.run(admin.createTopics([{ name: "t", partitions: 10 }]));
  const metadata = "x".repeat(4_000);
  for (let offset = 1; offset <= 80; offset++) {
    const offsets = Array.from({ length: 10 }, (_, partition) => ({
      topic: "t",
      partition,
      offset,
      metadata,
    }));
    await cluster.run(admin.alterGroupOffsets("g", offsets));
  }
  await world.runFor(4_000);
  expect(logsOf(cluster, "__consumer_offsets").map(({ sizeBytes }) => sizeBytes < 700_000)).toEqual([
    true,
    true,
    true,
  ]);
  const [topic] = await cluster.run(admin.describeTopics(["__consumer_offsets"]));
  cluster.node(topic!.partitions[0]!.leader).crash({ kind: "process" });
  expect(await cluster.run(admin.listGroupOffsets("g"))).toMatchObject(new Array(10).fill({ offset: 80 }));
}, 60_000);
