// test: internal topics gain replicas as a simulated cluster grows, unless an operator has decided otherwise.
import { expect, it } from "vitest";
import { ProducerClient } from "../../client/producer/producer.ts";
import { findTopic, isReassigning, type PartitionImage } from "../../cluster/metadata/image.ts";
import { offsetsTopic, transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import { dropWarning, planDrain } from "../../tools/operations/balance/planning.ts";
import { clusterSnapshot, startMoves } from "../../tools/operations/balance/reassignment.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

/** Node 1 runs alone, and has created both topics. */
async function oneNode(count = 3, more: (id: number) => Record<string, string | number> = () => ({})) {
  const settings = (id: number) => ({
    "controller.quorum.voters": "1@n1:1",
    "offsets.topic.num.partitions": 4,
    "transaction.state.log.num.partitions": 4,
    ...more(id),
  });
  const cluster = await VirtualBrokers.start(count, settings, [1]);
  const { admin, env } = cluster;
  await cluster.run(admin.createTopics([{ name: "t" }]));
  await cluster.run(admin.listGroupOffsets("g"));
  const producer = new ProducerClient(env, { bootstrap: "n1:9092", transactionalId: "x" });
  const transact = () => cluster.run(producer.transaction((one) => one.send({ topic: "t", value: "v" })));
  await transact();
  const of = (topic: string): readonly PartitionImage[] =>
    findTopic(cluster.node(1).running!.image, topic)!.partitions;
  const factors = (topic: string): number[] => [...new Set(of(topic).map(({ replicas }) => replicas.length))];
  const hasGrown = (topic: string): boolean =>
    of(topic).every((one) => one.isr.length === 3 && !isReassigning(one));
  const join = (...ids: number[]): Promise<void> => {
    for (const id of ids) cluster.node(id).start();
    return cluster.world.runFor(15_000);
  };
  const reassign = async (topic: string, replicas: number[] | null): Promise<void> => {
    const all = of(topic).map(({ partition }) => ({ topic, partition, replicas }));
    for (const { error } of await cluster.run(admin.alterPartitionReassignments(all)))
      expect(error).toBeNull();
  };
  return { cluster, of, factors, hasGrown, join, reassign, transact };
}

it("grows with the third node, without a new leader epoch or a slow transaction", async () => {
  const { cluster, of, factors, hasGrown, join, transact } = await oneNode();
  const epochs = () => [offsetsTopic, transactionsTopic].flatMap(of).map(({ leaderEpoch }) => leaderEpoch);
  const before = epochs();
  await join(2);
  expect(factors(offsetsTopic)).toEqual([1]);
  cluster.node(3).start();
  for (let round = 0; ![offsetsTopic, transactionsTopic].every(hasGrown); round++) {
    const beganMs = cluster.env.clock.monotonicMs();
    await transact();
    expect(cluster.env.clock.monotonicMs() - beganMs).toBeLessThan(500);
    expect(round).toBeLessThan(2_000);
  }
  await cluster.world.runFor(30_000);
  expect(epochs()).toEqual(before);
  expect(new Set(of(offsetsTopic).map(({ replicas }) => replicas[1]))).toEqual(new Set([2, 3]));
  expect(factors("t")).toEqual([1]);
});

it("accepts writes while the new replicas cannot catch up, and can be cancelled", async () => {
  const { cluster, of, factors, hasGrown, join, reassign, transact } = await oneNode();
  await join(2);
  cluster.node(3).start();
  while (!isReassigning(of(transactionsTopic)[0]!)) await cluster.world.runFor(1);
  for (const id of [2, 3]) cluster.node(id).crash({ kind: "power" });
  await transact();
  await reassign(offsetsTopic, null);
  cluster.node(1).crash({ kind: "power" });
  await join(1, 2, 3);
  expect([hasGrown(transactionsTopic), factors(offsetsTopic)]).toEqual([true, [1]]);
});

it("respects a configured factor of 1, and a factor that was lowered", async () => {
  const { cluster, factors, hasGrown, join, reassign } = await oneNode(3, () => ({
    "transaction.state.log.replication.factor": 1,
  }));
  await join(2, 3);
  expect(hasGrown(offsetsTopic)).toBe(true);
  await reassign(offsetsTopic, [1, 2]);
  cluster.node(1).crash({ kind: "process" });
  await join(1);
  expect([offsetsTopic, transactionsTopic].map(factors)).toEqual([[2], [1]]);
  const described = await cluster.run(cluster.admin.describeConfigs([{ type: "topic", name: offsetsTopic }]));
  expect(JSON.stringify(described)).not.toContain("chosen");
});

it("respects the brokers' factor if a dedicated controller has the default", async () => {
  const cluster = await VirtualBrokers.start(4, (id) => ({
    "controller.quorum.voters": "1@n1:1",
    "offsets.topic.num.partitions": 1,
    ...(id === 1
      ? { "process.roles": "controller", listeners: null }
      : { "offsets.topic.replication.factor": 2 }),
  }));
  await cluster.run(cluster.admin.listGroupOffsets("g"));
  await cluster.world.runFor(15_000);
  expect(findTopic(cluster.node(1).running!.image, offsetsTopic)!.partitions[0]!.replicas).toHaveLength(2);
});

it("waits for an operator's reassignment, and then spreads over the racks", async () => {
  const rackOf = (id: number): string => " aabbc"[id]!;
  const { cluster, of, factors, join, reassign } = await oneNode(5, (id) => ({ "broker.rack": rackOf(id) }));
  await join(2);
  cluster.node(2).crash({ kind: "process" });
  await reassign("t", [2]);
  await join(3, 4, 5);
  expect(factors(offsetsTopic)).toEqual([1]);
  await join(2);
  for (const { isr } of of(offsetsTopic)) expect(isr.map(rackOf).sort()).toEqual(["a", "b", "c"]);
});

it.each(["before", "after"])("shrinks in a drain, and grows if a node joins %s the removal", async (when) => {
  const { cluster, factors, hasGrown, join, reassign, transact } = await oneNode(4);
  const { admin } = cluster;
  const drain = async (...ids: number[]) => planDrain(await cluster.run(clusterSnapshot(admin)), ids);
  await join(2, 3);
  // One replica would be fewer than min.insync.replicas.
  expect((await drain(2, 3)).stuck).toHaveLength(8);
  await reassign("t", [1, 2, 3]);
  const blocked = await drain(2);
  expect([blocked.stuck[0]!.topic, dropWarning(blocked)]).toEqual(["t", null]);
  await reassign("t", [1, 2]);

  const plan = await drain(2);
  expect([plan.stuck, dropWarning(plan)]).toEqual([[], expect.stringContaining(offsetsTopic)]);
  await cluster.run(startMoves(admin, plan.moves));
  await cluster.world.runFor(30_000);
  expect([offsetsTopic, transactionsTopic].map(factors)).toEqual([[2], [2]]);
  cluster.node(2).crash({ kind: "process" });
  await (when === "before" ? join(4) : join());
  await cluster.run(admin.unregisterBroker(2));
  await transact();
  await (when === "after" ? join(4) : join());
  expect([offsetsTopic, transactionsTopic].map(hasGrown)).toEqual([true, true]);
});
