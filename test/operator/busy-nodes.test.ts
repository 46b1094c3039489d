// test: nodes that are slow, busy or stopping are not taken for dead, and frozen ones still are. Whole
// brokers in virtual time, with the default timeouts.
import { expect, it } from "vitest";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

async function fixture() {
  // A node that alone keeps stalling would also be set aside, which slow-broker.test.ts covers.
  const cluster = await VirtualBrokers.start(3, { "ottla.slow.broker.threshold.ms": -1 });
  await cluster.world.runFor(3_000);
  const controller = cluster.nodes.find(({ running }) => running!.raft.isLeader())!;
  const others = cluster.nodes.filter((node) => node !== controller);
  const timelines = cluster.nodes.map(({ running }) => running!.timeline.events);
  const starts = timelines.map(({ next }) => next);
  const events = (...kinds: string[]) =>
    timelines.flatMap((one, index) => one.since(starts[index]!)).filter(({ kind }) => kinds.includes(kind));
  const stall = async (nodes: typeof others, ms: number, times = 1): Promise<void> => {
    for (let count = 0; count < times; count++) {
      for (const { machine } of nodes) machine.pause(ms);
      await cluster.world.runFor(ms + 5);
    }
  };
  return { cluster, controller, others, events, stall };
}

it("a controller that keeps stalling stays active, also through a longer stall", async () => {
  const { cluster, controller, events, stall } = await fixture();
  await stall([controller], 700, 10);
  await stall([controller], 3_000);
  await cluster.world.runFor(2_000);
  expect(events("candidate", "fenced")).toEqual([]);
});

it("a starved controller still steps down without its voters", async () => {
  const { cluster, controller, others, stall } = await fixture();
  await stall(cluster.nodes.slice(), 300, 40);
  for (const other of others) other.crash({ kind: "process" });
  await cluster.world.runFor(15_000);
  expect(controller.running!.raft.isLeader()).toBe(false);
});

it("a starved cluster waits longer for a broker, but only while it is starved", async () => {
  const { cluster, others, events, stall } = await fixture();
  await stall(cluster.nodes.slice(), 300, 20);
  await stall([others[0]!], 3_000);
  await cluster.world.runFor(30_000);
  expect(events("candidate", "fenced")).toEqual([]);
  await stall([others[0]!], 1_700);
  expect(events("fenced")).toHaveLength(1);
});

it("one long stall of all nodes does not delay the next failover", async () => {
  const { cluster, others, events, stall } = await fixture();
  await stall(cluster.nodes.slice(), 20_000);
  await stall([others[0]!], 1_700);
  expect(events("fenced")).toHaveLength(1);
});

it("a starved controller that crashes is replaced at once", async () => {
  const { cluster, controller, events, stall } = await fixture();
  await stall(cluster.nodes.slice(), 300, 20);
  controller.crash({ kind: "process" });
  await cluster.world.runFor(400);
  expect(events("fenced")).toMatchObject([{ detail: { broker: controller.id } }]);
});

it("a stopping controller does not fence the successor, which is slow to store its vote", async () => {
  const { cluster, controller, others, events } = await fixture();
  await cluster.run(controller.running!.brokerServer!.shutDown({ timeoutMs: 5_000 }));
  await cluster.world.runFor(500);
  for (const { machine } of others) machine.disk.faults.syncMs = [2_000, 2_000];
  const leaving = controller.running!.leave();
  await cluster.until("a voter campaigns", () => events("candidate").length > 0);
  const third = others.find(({ id }) => id !== events("candidate")[0]!.detail.node)!;
  third.machine.disk.faults.syncMs = [1, 1];
  await cluster.run(leaving);
  // The time in which the node drains its clients' connections.
  await cluster.world.runFor(1_000);
  expect(events("fenced")).toEqual([]);
});

it("a starved cluster does not take a closed connection for a crash", async () => {
  const { cluster, controller, others, events, stall } = await fixture();
  await stall(cluster.nodes.slice(), 300, 20);
  for (const stalled of [others[0]!, controller]) {
    stalled.machine.pause(5_000);
    for (const { name } of others) cluster.world.fabric.reset(controller.name, name);
    await cluster.world.runFor(5_500);
    await stall(cluster.nodes.slice(), 300, 20);
  }
  expect(events("candidate", "fenced")).toEqual([]);
});
