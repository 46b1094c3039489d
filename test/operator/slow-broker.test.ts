// test: a slow broker is set aside and returns, and routine work pauses no writes. Whole brokers in virtual
// time, with the default settings.
import { describe, expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { findTopic, isReassigning, type PartitionImage } from "../../cluster/metadata/image.ts";
import { rackAwareSelector } from "../../services/config/broker-settings.ts";
import { slowDown } from "../sim/slowdowns.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

function partitionsOf({ nodes }: VirtualBrokers, topic = "t"): readonly PartitionImage[] {
  const images = nodes.flatMap(({ running }) => running?.image ?? []);
  return findTopic(images.toSorted((a, b) => b.end - a.end)[0]!, topic)!.partitions;
}

const partitionOf = (cluster: VirtualBrokers, topic = "t"): PartitionImage =>
  partitionsOf(cluster, topic)[0]!;
const isrOf = (cluster: VirtualBrokers, topic = "t"): string =>
  partitionOf(cluster, topic).isr.toSorted().join();

function eventsOf({ nodes }: VirtualBrokers, kind: string): object[] {
  const events = nodes.flatMap(({ running }) => running!.timeline.events.since(0));
  return events.filter((event) => event.kind === kind).map(({ detail }) => detail);
}

async function create(cluster: VirtualBrokers, name: string, replicas: number[], minIsr = 1): Promise<void> {
  const configs = { "min.insync.replicas": minIsr };
  await cluster.run(cluster.admin.createTopics([{ name, replicaAssignments: [replicas], configs }]));
}

async function reassign(cluster: VirtualBrokers, replicas: number[]): Promise<void> {
  await cluster.run(cluster.admin.alterPartitionReassignments([{ topic: "t", partition: 0, replicas }]));
  await cluster.until("the replicas have moved", () => !isReassigning(partitionOf(cluster)));
}

/** Writes every 20 ms during `work`, and resolves with the longest wait for an acknowledgement. */
async function longestWriteMs(cluster: VirtualBrokers, work: () => Promise<unknown>): Promise<number> {
  const { env, bootstrap } = cluster;
  const producer = new ProducerClient(env, { bootstrap });
  const send = () => producer.send({ topic: "t", partition: 0, value: "live" });
  await cluster.run(send());
  const waits: Promise<number>[] = [];
  let isOver = false;
  const writing = (async () => {
    for (; !isOver; await sleep(env.clock, 20)) {
      const sentMs = env.clock.monotonicMs();
      waits.push(send().then(() => env.clock.monotonicMs() - sentMs));
    }
  })();
  await work();
  isOver = true;
  await cluster.run(writing.then(() => producer.close()));
  return Math.max(...(await cluster.run(Promise.all(waits))));
}

describe("a slow broker", () => {
  it.each([
    ["disk", 200, /a sync of its disk takes 2\d\d ms/],
    ["cpu", 950, /its main thread runs \d{3} ms late/],
    ["network", 400, /a round trip to other brokers takes 4\d\d ms/],
  ] as const)("is set aside for its %s, helps out, and returns", async (part, delayMs, evidence) => {
    const cluster = await VirtualBrokers.start(3);
    const { world } = cluster;
    await create(cluster, "t", [1, 2, 3]);
    await create(cluster, "pair", [1, 2]);
    await create(cluster, "strict", [1, 2, 3], 3);
    const heal = slowDown(cluster, cluster.node(1), part, delayMs);
    await world.runFor(15_000);
    expect(["t", "pair", "strict"].map((one) => isrOf(cluster, one))).toEqual(["2,3", "1,2", "1,2,3"]);
    expect(["t", "pair", "strict"].map((one) => partitionOf(cluster, one).leader)).toEqual([2, 2, 2]);
    expect(cluster.node(1).running!.problems.warnings().join()).toMatch(evidence);
    const setAside = { broker: 1, evidence: expect.stringMatching(evidence) };
    expect(eventsOf(cluster, "broker-set-aside")).toContainEqual(setAside);
    expect(await longestWriteMs(cluster, () => world.runFor(2_000))).toBeLessThan(50);

    await longestWriteMs(cluster, async () => {
      cluster.node(3).crash({ kind: "process" });
      await world.runFor(10_000);
      expect(isrOf(cluster)).toBe("1,2");
    });
    cluster.node(3).start();
    await cluster.until("it is out again", () => isrOf(cluster) === "2,3");
    await world.runFor(5_000);
    heal();
    await world.runFor(25_000);
    expect(isrOf(cluster)).toBe("2,3");
    await cluster.until("it leads again", () => partitionOf(cluster).leader === 1);
    expect(cluster.node(1).running!.problems.warnings()).toEqual([]);
    const reinstated = { broker: 1, evidence: expect.stringContaining("not been slower") };
    expect(eventsOf(cluster, "broker-reinstated")).toContainEqual(reinstated);
  });

  it("holds up no reassignment, and returns at once when the rule is turned off", async () => {
    const cluster = await VirtualBrokers.start(4);
    await create(cluster, "t", [2, 3, 1], 2);
    slowDown(cluster, cluster.node(1), "disk", 200);
    await cluster.until("it is out", () => isrOf(cluster) === "2,3");
    expect(await longestWriteMs(cluster, () => reassign(cluster, [2, 3, 4]))).toBeLessThan(200);
    await reassign(cluster, [2, 3, 1]);
    await reassign(cluster, [2, 1]);
    await reassign(cluster, [2, 1, 4]);
    await cluster.until("it is out again", () => isrOf(cluster) === "2,4");
    const set = { "ottla.slow.broker.threshold.ms": -1 };
    await cluster.run(cluster.admin.alterConfigs([{ subject: { type: "allBrokers" }, set }]));
    await cluster.world.runFor(2_000);
    expect(isrOf(cluster)).toBe("1,2,4");
  });

  it("helps to elect a controller although it takes seconds to store its vote", async () => {
    const cluster = await VirtualBrokers.start(3);
    await create(cluster, "t", [1, 2, 3], 2);
    slowDown(cluster, cluster.node(1), "disk", 1_000);
    await cluster.until("it is out", () => isrOf(cluster) === "2,3");
    const controller = cluster.nodes.find(({ running }) => running!.raft.isLeader())!;
    controller.crash({ kind: "process" });
    await cluster.world.runFor(20_000);
    expect(isrOf(cluster)).toBe(`1,${5 - controller.id}`);
  });

  it("rejoins before another broker has stopped, while that one can still vote", async () => {
    const cluster = await VirtualBrokers.start(3);
    await create(cluster, "t", [1, 2, 3], 2);
    slowDown(cluster, cluster.node(1), "disk", 1_000);
    await cluster.until("it is out", () => isrOf(cluster) === "2,3");
    await cluster.world.runFor(5_000);
    const controller = cluster.nodes.find(({ running }) => running!.raft.isLeader())!;
    const longestMs = await longestWriteMs(cluster, async () => {
      controller.stop();
      await cluster.until("it has stopped", () => !controller.isUp);
      expect(isrOf(cluster)).toBe(`1,${5 - controller.id}`);
    });
    expect(longestMs).toBeLessThan(8_000);
  });

  it.each([
    ["the controller crashes", true, "crash"],
    ["the controller vanishes", true, "vanish"],
    ["the other broker crashes", false, "crash"],
    ["the other broker vanishes", false, "vanish"],
  ])("helps out although it rarely runs, when %s", async (_, hitsController, fault) => {
    const cluster = await VirtualBrokers.start(3);
    await create(cluster, "t", [1, 2, 3], 2);
    slowDown(cluster, cluster.node(1), "cpu", 950);
    await cluster.world.runFor(20_000);
    const other = [2, 3]
      .map((id) => cluster.node(id))
      .find((one) => one.running!.raft.isLeader() === hitsController)!;
    const longestMs = await longestWriteMs(cluster, async () => {
      if (fault === "crash") other.crash({ kind: "process" });
      else other.machine.pause(60_000);
      await cluster.world.runFor(12_000);
      expect(isrOf(cluster)).toBe(`1,${5 - other.id}`);
    });
    expect(longestMs).toBeLessThan(15_000);
  });

  it("sends the consumers in its rack back to the leader", async () => {
    const cluster = await VirtualBrokers.start(3, (id) => ({
      "broker.rack": `rack-${id}`,
      "replica.selector.class": rackAwareSelector,
    }));
    await create(cluster, "t", [2, 3, 1]);
    let source = -1;
    const consumer = new ConsumerClient(cluster.env, {
      bootstrap: cluster.bootstrap,
      rack: "rack-1",
      onActivity: (activity) => {
        if (activity.kind === "fetchStarted") source = activity.broker;
      },
    });
    await cluster.run(consumer.assign([{ topic: "t" }]));
    void consumer.records().next();
    await cluster.until("it reads from the follower", () => source === 1);
    slowDown(cluster, cluster.node(1), "cpu", 950);
    await cluster.world.runFor(15_000);
    expect(source).toBe(2);
  });

  it("loses the controller's role even if it is too slow to hand it over", async () => {
    const cluster = await VirtualBrokers.start(3);
    await create(cluster, "t", [1, 2, 3]);
    const controllerOf = () => cluster.nodes.find(({ running }) => running!.raft.isLeader());
    const slow = controllerOf()!;
    slow.running!.raft.transferLeadership = async () => false;
    slowDown(cluster, slow, "cpu", 950);
    await cluster.world.runFor(15_000);
    const next = controllerOf()!;
    expect(next.id).not.toBe(slow.id);
    expect(next.running!.problems.list()).toMatchObject([{ kind: "slow-peer", isNote: true }]);
  });

  it("stays while it is the only one that both others can reach", async () => {
    const cluster = await VirtualBrokers.start(3);
    await create(cluster, "t", [1, 3], 2);
    expect(cluster.node(1).running!.raft.isLeader()).toBe(true);
    cluster.world.fabric.partition("n2", "n3");
    await cluster.world.runFor(8_000);
    slowDown(cluster, cluster.node(1), "disk", 200);
    await cluster.world.runFor(20_000);
    expect(await cluster.write("t", 10)).toBe(true);
  });

  it("stays in sync where all other replicas share a rack", async () => {
    const cluster = await VirtualBrokers.start(4, (id) => ({ "broker.rack": id <= 2 ? "a" : "b" }));
    await create(cluster, "t", [1, 2, 3]);
    await create(cluster, "alone", [1, 3, 4]);
    slowDown(cluster, cluster.node(1), "disk", 200);
    await cluster.world.runFor(15_000);
    expect([isrOf(cluster), isrOf(cluster, "alone")]).toEqual(["2,3", "1,3,4"]);
  });

  it("is not chased around the cluster if the delay follows a partition's leader", async () => {
    const cluster = await VirtualBrokers.start(3);
    await create(cluster, "t", [1, 2, 3]);
    const leaders: number[] = [];
    for (let second = 0; second < 150; second++) {
      const { leader } = partitionOf(cluster);
      if (leader !== leaders.at(-1)) leaders.push(leader);
      const heal = slowDown(cluster, cluster.node(leader), "disk", 200);
      await cluster.world.runFor(1_000);
      heal();
    }
    expect([leaders, isrOf(cluster)]).toEqual([[1, 2, 1], "1,2,3"]);
  });
});

describe("routine work", () => {
  /** Copying the partition takes about six seconds. */
  async function filled(replicas: number[]): Promise<VirtualBrokers> {
    const cluster = await VirtualBrokers.start(4, { "leader.replication.throttled.rate": 500_000 });
    await create(cluster, "t", replicas);
    for (let batch = 0; batch < 30; batch++) expect(await cluster.write("t", 100_000)).toBe(true);
    return cluster;
  }

  it.each([
    ["adding replicas", [1], [1, 2, 3]],
    ["moving a follower", [1, 2, 3], [1, 2, 4]],
    ["draining the leader", [1, 2, 3], [4, 2, 3]],
  ])("pauses no write while %s", async (_, from, to) => {
    const cluster = await filled(from);
    expect(await longestWriteMs(cluster, () => reassign(cluster, to))).toBeLessThan(400);
  });

  it("pauses no write while a replaced disk is filled", async () => {
    const cluster = await filled([1, 2, 4]);
    const longestMs = await longestWriteMs(cluster, async () => {
      cluster.node(4).crash({ kind: "process" });
      cluster.node(4).loseDisk();
      cluster.node(4).start();
      await cluster.until("it is out of sync", () => isrOf(cluster) === "1,2");
      await cluster.until("it is in sync", () => isrOf(cluster) === "1,2,4");
    });
    expect(longestMs).toBeLessThan(400);
  });

  it("adds a distant replica under steady writes", async () => {
    const cluster = await VirtualBrokers.start(4, { "ottla.slow.broker.threshold.ms": -1 });
    await create(cluster, "t", [1, 2, 3]);
    slowDown(cluster, cluster.node(4), "network", 600);
    await longestWriteMs(cluster, () => reassign(cluster, [1, 2, 4]));
    expect(isrOf(cluster)).toBe("1,2,4");
  });

  it("returns no leadership to a broker that keeps freezing", async () => {
    const cluster = await VirtualBrokers.start(3);
    const frozen = cluster.nodes.find(({ running }) => !running!.raft.isLeader())!;
    await create(cluster, "t", [frozen.id, ...[1, 2, 3].filter((id) => id !== frozen.id)]);
    for (let round = 0; round < 3; round++) {
      frozen.machine.pause(5_000);
      await cluster.world.runFor(28_000);
      expect(partitionOf(cluster).leader).not.toBe(frozen.id);
    }
    await cluster.until("it leads again", () => partitionOf(cluster).leader === frozen.id);
  });

  it("balances the leaders within 30 seconds of a full restart", async () => {
    const cluster = await VirtualBrokers.start(3);
    await cluster.run(cluster.admin.createTopics([{ name: "t", partitions: 12, replicationFactor: 3 }]));
    const misplaced = () => partitionsOf(cluster).filter(({ leader, replicas }) => leader !== replicas[0]);
    for (const node of cluster.nodes) {
      node.stop();
      await cluster.until("it has stopped", () => !node.isUp);
    }
    for (const node of cluster.nodes) node.start();
    await cluster.world.runFor(5_000);
    expect(misplaced()).not.toEqual([]);
    await cluster.world.runFor(25_000);
    expect(misplaced()).toEqual([]);
  });
});
