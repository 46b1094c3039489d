// test: a leader that is alive but cannot commit hands over, does not get its leadership back while the fault
// lasts, and recovers by itself afterwards. Whole brokers in virtual time, with the default timeouts.
import { describe, expect, it } from "vitest";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

const settings = { "leader.imbalance.check.interval.seconds": 1 };

const controllerOf = ({ nodes }: VirtualBrokers): number =>
  nodes.find(({ running }) => running!.raft.isLeader())?.id ?? -1;

/** As the active controller has it. */
function partitionOf(cluster: VirtualBrokers, topic = "t") {
  const ends = cluster.nodes.map(({ running }) => running!.image);
  const image = ends.reduce((newest, one) => (one.end > newest.end ? one : newest));
  return image.topics.get(image.topicIdsByName.get(topic)!)!.partitions[0]!;
}

const logOf = ({ world }: VirtualBrokers): string => world.logs.tail(800);

/** Broker `sick` leads topic "t", and the other two follow. */
async function fixture(
  role: "controller" | "broker",
  more: Record<string, string | number> = {},
  minIsr = 2,
) {
  const cluster = await VirtualBrokers.start(3, { ...settings, ...more });
  const controller = controllerOf(cluster);
  const sick = role === "controller" ? controller : (controller % 3) + 1;
  const others = [1, 2, 3].filter((id) => id !== sick);
  const configs = { "min.insync.replicas": minIsr };
  await cluster.run(
    cluster.admin.createTopics([{ name: "t", replicaAssignments: [[sick, ...others]], configs }]),
  );
  expect(await cluster.write("t", 10)).toBe(true);
  await cluster.world.runFor(2_500);
  const firewall = (rule: "refuse" | "drop" | null, from = others): void => {
    for (const id of from) cluster.world.fabric.setFirewall(`n${id}`, `n${sick}`, rule);
  };
  return { cluster, sick, others, firewall, hungPaths: cluster.node(sick).machine.disk.faults.hungPaths };
}

/** Resolves with the time until a write was acknowledged. */
async function msUntilWritten(cluster: VirtualBrokers): Promise<number> {
  const { scheduler } = cluster.world;
  const startMs = scheduler.nowMs;
  await cluster.until("a write succeeds", () => cluster.write("t", 10));
  return scheduler.nowMs - startMs;
}

async function expectStable(cluster: VirtualBrokers, sick: number, forMs = 5_000): Promise<void> {
  const { leader, leaderEpoch } = partitionOf(cluster);
  await cluster.world.runFor(forMs);
  expect(partitionOf(cluster)).toMatchObject({ leader, leaderEpoch });
  expect([leader, controllerOf(cluster)]).not.toContain(sick);
  expect(await cluster.write("t", 10)).toBe(true);
}

async function expectRecovery(cluster: VirtualBrokers, sick: number): Promise<void> {
  await cluster.until("it leads again", () => partitionOf(cluster).leader === sick);
  expect(await cluster.write("t", 10)).toBe(true);
  expect(partitionOf(cluster).isr).toHaveLength(3);
}

async function countRecords(cluster: VirtualBrokers, topic: string): Promise<number> {
  const consumer = new ConsumerClient(cluster.env, { bootstrap: cluster.bootstrap });
  await consumer.assign([{ topic, from: "earliest" }]);
  let count = 0;
  for await (const _ of consumer.readToEnd()) count++;
  await consumer.close();
  return count;
}

describe("a leader that its followers cannot connect to", () => {
  it.each([
    ["controller", "refuse"],
    ["controller", "drop"],
    ["broker", "refuse"],
    ["broker", "drop"],
  ] as const)("hands over as %s when its port does %s, and fences nobody", async (role, rule) => {
    const { cluster, sick, others, firewall } = await fixture(role);
    const fenced = new Set<number>();
    cluster.world.scheduler.afterEvent.push(() => {
      for (const { running } of cluster.nodes)
        for (const id of others) if (running!.image.brokers.get(id)!.fenced) fenced.add(id);
    });
    firewall(rule);
    expect(await msUntilWritten(cluster)).toBeLessThan(10_000);
    await cluster.until("another controller", () => ![sick, -1].includes(controllerOf(cluster)));
    await cluster.until("it follows", () => partitionOf(cluster).isr.length === 3);
    await expectStable(cluster, sick);
    expect([...fenced]).toEqual([]);
    const text = `cannot connect to broker ${sick} at n${sick}:1`;
    expect(logOf(cluster)).toContain(text);
    expect(cluster.node(others[0]!).running!.problems.warnings().join()).toContain(text);
  });

  it("is a problem at once after a restart, but its address is suspected only after a minute", async () => {
    const { cluster, sick, others, firewall } = await fixture("broker");
    const problems = (): string => cluster.node(others[0]!).running!.problems.warnings().join();
    const advice = /advertised\.listener|address in controller\.quorum\.voters/;
    cluster.node(sick).crash({ kind: "process" });
    firewall("drop");
    await cluster.world.runFor(10_000);
    cluster.node(sick).start();
    await cluster.world.runFor(35_000);
    expect(problems()).toContain(`cannot connect to broker ${sick}`);
    expect(problems() + logOf(cluster)).not.toMatch(advice);
    expect(logOf(cluster)).not.toMatch(/warn.*cannot connect/i);
    await cluster.world.runFor(45_000);
    expect(problems()).toMatch(advice);
    expect(logOf(cluster)).toMatch(/warn.*cannot connect.*advertised\.listener/i);
  });

  it.each([
    ["voters", [1, 2, 3]],
    ["brokers", [4]],
  ])("hands over quietly after a start, and the %s warn if the fault lasts", async (_who, from) => {
    const cluster = await VirtualBrokers.start(4, (id) =>
      id <= 3 ? { "process.roles": "controller", listeners: null } : {},
    );
    const sick = controllerOf(cluster);
    for (const id of from) cluster.world.fabric.setFirewall(`n${id}`, `n${sick}`, "drop");
    await cluster.world.runFor(90_000);
    expect(logOf(cluster)).toContain("info most voters or brokers cannot connect");
    expect(logOf(cluster)).toContain(`warn cannot connect to controller ${sick}`);
  });

  it("warns as a controller, once stale DNS cannot explain it", async () => {
    const { cluster, sick, firewall } = await fixture("controller");
    await cluster.world.runFor(60_000);
    firewall("drop");
    await cluster.until("another controller", () => ![sick, -1].includes(controllerOf(cluster)));
    expect(logOf(cluster)).toMatch(/warn most voters or brokers cannot connect.*quorum\.voters/);
  });

  it("hands over as a dedicated controller that only the other voters can connect to", async () => {
    const cluster = await VirtualBrokers.start(4, (id) =>
      id <= 3 ? { "process.roles": "controller", listeners: null } : {},
    );
    await cluster.run(cluster.admin.createTopics([{ name: "t" }]));
    const sick = controllerOf(cluster);
    cluster.world.fabric.setFirewall("n4", `n${sick}`, "refuse");
    await cluster.world.runFor(1_000);
    expect(await msUntilWritten(cluster)).toBeLessThan(5_000);
    await expectStable(cluster, sick);
  });

  it("is not said to be running while no controller can tell", async () => {
    const { cluster, sick, others } = await fixture("broker");
    for (const id of others) cluster.node(id).crash({ kind: "process" });
    await cluster.world.runFor(10_000);
    expect(cluster.node(sick).running!.problems.warnings().join()).not.toContain("is running");
  });

  it("gets its leadership back only after the port has opened", async () => {
    const { cluster, sick, firewall } = await fixture("broker");
    firewall("refuse");
    await msUntilWritten(cluster);
    await expectStable(cluster, sick, 35_000);
    firewall(null);
    await expectRecovery(cluster, sick);
  });

  it("hands over before it is the only in-sync replica", async () => {
    const { cluster, sick, firewall } = await fixture("broker", {}, 1);
    firewall("drop");
    await msUntilWritten(cluster);
    expect(partitionOf(cluster).leader).not.toBe(sick);
  });

  it("hands over to an eligible replica after it has shrunk the ISR to itself", async () => {
    const { cluster, sick, firewall } = await fixture("broker", { "replica.lag.time.max.ms": 500 });
    firewall("drop");
    void cluster.write("t", 10).catch(() => {});
    await cluster.until("it is alone", () => partitionOf(cluster).isr.join() === String(sick));
    await msUntilWritten(cluster);
    await expectStable(cluster, sick);
  });

  it("keeps records with acks=1 if only one follower is cut off", async () => {
    const { cluster, sick, others, firewall } = await fixture("broker");
    const controller = controllerOf(cluster);
    const cutOff = others.find((id) => id !== controller)!;
    await cluster.run(
      cluster.admin.createTopics([{ name: "u", replicaAssignments: [[sick, cutOff, controller]] }]),
    );
    expect(await cluster.write("u", 10)).toBe(true);
    const producer = new ProducerClient(cluster.env, { bootstrap: cluster.bootstrap, acks: 1 });
    firewall("drop", [cutOff]);
    for (let sent = 0; sent < 40; sent++) {
      await cluster.run(producer.send({ topic: "u", value: "v" }));
      await cluster.world.runFor(50);
    }
    await cluster.run(producer.close());
    await cluster.until("it has handed over", () => partitionOf(cluster, "u").leader !== sick);
    expect(await cluster.write("u", 10)).toBe(true);
    expect(await cluster.run(countRecords(cluster, "u"))).toBe(42);
  });

  it("stays if neither of two replicas can connect to the other, after one attempt at most", async () => {
    const { cluster, sick, others, firewall } = await fixture("broker");
    const other = others.find((id) => id !== controllerOf(cluster))!;
    await cluster.run(cluster.admin.createTopics([{ name: "pair", replicaAssignments: [[sick, other]] }]));
    firewall("refuse", [other]);
    cluster.world.fabric.setFirewall(`n${sick}`, `n${other}`, "refuse");
    await cluster.world.runFor(15_000);
    expect(partitionOf(cluster, "pair").leaderEpoch).toBeLessThanOrEqual(1);
  });
});

describe("a new cluster whose nodes start one by one, while DNS caches their names as missing", () => {
  it.each([
    [[1, 2, 3], 2_000],
    [[2, 1, 3], 12_000],
    [[3, 4, 1, 2], 300],
  ])("logs no warning in the order %j, %i ms apart", async (order, gapMs) => {
    const cluster = await VirtualBrokers.start(order.length, {}, []);
    const { world } = cluster;
    for (const [at, id] of order.entries()) {
      for (const later of order.slice(at + 1)) {
        world.fabric.setFirewall(`n${id}`, `n${later}`, "refuse");
        cluster.env.clock.after(30_000, () => world.fabric.setFirewall(`n${id}`, `n${later}`, null));
      }
      cluster.node(id).start();
      await world.runFor(gapMs);
    }
    await world.runFor(35_000);
    expect(cluster.nodes.flatMap(({ running }) => running!.notReady())).toEqual([]);
    expect(logOf(cluster)).toContain("tries to hand over the metadata log");
    expect(world.logs.lines.filter(({ level }) => level !== "info")).toEqual([]);
  });
});

describe("a leader that cannot connect to the other brokers", () => {
  it("hands over, because it cannot ask their transaction coordinators", async () => {
    const { cluster, sick, others } = await fixture("controller");
    const replicaAssignments = others.map((id) => [id, sick]);
    await cluster.run(cluster.admin.createTopics([{ name: "followed", replicaAssignments }]));
    await cluster.world.runFor(1_000);
    for (const id of others) cluster.world.fabric.setFirewall(`n${sick}`, `n${id}`, "refuse");
    await cluster.until("it has handed over", () => partitionOf(cluster).leader !== sick);
    await msUntilWritten(cluster);
    const { leaderEpoch } = partitionOf(cluster);
    await cluster.world.runFor(35_000);
    expect(partitionOf(cluster).leaderEpoch).toBe(leaderEpoch);
  });
});

describe("brokers that do not vote", () => {
  it("get a controller that they can reach if that is the only one of three", async () => {
    for (const reachable of [1, 2, 3]) {
      const cluster = await VirtualBrokers.start(4, (id) =>
        id <= 3 ? { "process.roles": "controller", listeners: null } : {},
      );
      await cluster.run(cluster.admin.createTopics([{ name: "t" }]));
      for (const id of [1, 2, 3])
        if (id !== reachable) cluster.world.fabric.setFirewall("n4", `n${id}`, "refuse");
      await cluster.world.runFor(15_000);
      expect(controllerOf(cluster)).toBe(reachable);
      expect(await cluster.write("t", 10)).toBe(true);
    }
  });

  it.each(["hands over", "dies"])(
    "find the new controller within their session if the old one %s",
    async (how) => {
      const cluster = await VirtualBrokers.start(5, (id) => ({
        "broker.session.timeout.ms": 800,
        ...(id <= 3 && { "process.roles": "controller", listeners: null }),
      }));
      await cluster.world.runFor(1_000);
      const old = cluster.node(controllerOf(cluster));
      if (how === "dies") old.crash({ kind: "process" });
      else await cluster.run(old.running!.raft.transferLeadership(2_000));
      await cluster.world.runFor(4_000);
      expect(logOf(cluster)).not.toContain("has expired");
      expect(cluster.node(4).running!.raft.leaderId()).not.toBe(old.id);
    },
  );
});

describe("a disk whose fsync hangs", () => {
  it.each(["controller", "broker"] as const)(
    "costs the %s its leaderships until it works again",
    async (role) => {
      const { cluster, sick, hungPaths } = await fixture(role);
      hungPaths.add("/");
      expect(await msUntilWritten(cluster)).toBeLessThan(15_000);
      await cluster.until("another controller", () => ![sick, -1].includes(controllerOf(cluster)));
      await cluster.world.runFor(2_000);
      await expectStable(cluster, sick);
      expect(logOf(cluster)).toContain("fsync in log directory /data does not return");
      // After an election it cannot store the new term, so it would tell clients about old leaders.
      const { brokers } = await cluster.run(cluster.admin.describeCluster());
      expect(brokers.some(({ id }) => id === sick)).toBe(role === "broker");
      hungPaths.clear();
      await expectRecovery(cluster, sick);
    },
  );

  it("on a follower delays writes once", async () => {
    const { cluster, sick, others } = await fixture("controller");
    cluster.node(others[0]!).machine.disk.faults.hungPaths.add("/");
    expect(await msUntilWritten(cluster)).toBeLessThan(7_000);
    for (let round = 0; round < 3; round++) {
      await cluster.world.runFor(3_000);
      expect(await msUntilWritten(cluster)).toBeLessThan(500);
    }
    expect(partitionOf(cluster)).toMatchObject({ leader: sick, leaderEpoch: 0 });
  });

  it("keeps the leadership of the only in-sync copy, and loses nothing", async () => {
    const { cluster, sick, others, hungPaths } = await fixture("broker", {}, 1);
    await cluster.run(cluster.admin.createTopics([{ name: "one", replicaAssignments: [[sick]] }]));
    expect(await cluster.write("one", 10)).toBe(true);
    hungPaths.add("/");
    await msUntilWritten(cluster);
    expect(others).toContain(partitionOf(cluster).leader);
    expect(partitionOf(cluster, "one")).toMatchObject({ leader: sick, leaderEpoch: 0 });
    expect(await cluster.run(countRecords(cluster, "one"))).toBe(1);
    hungPaths.clear();
    expect(await cluster.write("one", 10)).toBe(true);
    expect(await cluster.run(countRecords(cluster, "one"))).toBe(2);
  });

  it("moves nothing if all disks hang together, and does not take a slow one for hung", async () => {
    const { cluster, sick } = await fixture("controller");
    const disks = cluster.nodes.map(({ machine }) => machine.disk.faults);
    for (const { hungPaths } of disks) hungPaths.add("/");
    for (let round = 0; round < 4; round++) expect(await cluster.write("t", 10)).toBe(false);
    for (const { hungPaths } of disks) hungPaths.clear();
    await cluster.world.runFor(10_000);
    const set = { "ottla.slow.broker.threshold.ms": -1 };
    await cluster.run(cluster.admin.alterConfigs([{ subject: { type: "allBrokers" }, set }]));
    disks[sick - 1]!.syncMs = [3_000, 4_000];
    for (let round = 0; round < 5; round++) await cluster.write("t", 10);
    expect(partitionOf(cluster)).toMatchObject({ leader: sick, leaderEpoch: 0 });
    expect(controllerOf(cluster)).toBe(sick);
  });
});

describe("a full disk", () => {
  it("costs a broker its leaderships if the others have room", async () => {
    const { cluster, sick } = await fixture("broker");
    cluster.leaveFree(sick, 100_000);
    await cluster.world.runFor(200);
    expect(await msUntilWritten(cluster)).toBeLessThan(15_000);
    await expectStable(cluster, sick);
  });

  it("passes a leadership around only once if no disk has room for a large batch", async () => {
    const { cluster } = await fixture("broker", { "message.max.bytes": 8_000_000 });
    for (const id of [1, 2, 3]) cluster.leaveFree(id, 18 * 1024 * 1024);
    const options = { bootstrap: cluster.bootstrap, maxRequestBytes: 8_000_000, deliveryTimeoutMs: 45_000 };
    const producer = new ProducerClient(cluster.env, options);
    await expect(
      cluster.run(producer.send({ topic: "t", value: new Uint8Array(3_000_000) })),
    ).rejects.toThrow();
    expect(partitionOf(cluster).leaderEpoch).toBeLessThanOrEqual(2);
  });

  it("moves nothing if all are full", async () => {
    const { cluster, sick } = await fixture("broker");
    for (const id of [1, 2, 3]) cluster.leaveFree(id, 100_000);
    await cluster.world.runFor(10_000);
    expect(partitionOf(cluster)).toMatchObject({ leader: sick, leaderEpoch: 0 });
  });
});
