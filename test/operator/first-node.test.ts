// test: the first node of a grown cluster returns with an empty disk, and with settings that still name it as
// the only voter.
import { expect, it } from "vitest";
import { findTopic } from "../../cluster/metadata/image.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

async function withoutFirstDisk(): Promise<VirtualBrokers> {
  const cluster = await VirtualBrokers.start(3, {
    "controller.quorum.voters": "1@n1:1",
    "controller.quorum.auto.join.enable": "true",
  });
  await cluster.run(cluster.admin.createTopics([{ name: "t" }]));
  await expectWhole(cluster);
  cluster.node(1).crash({ kind: "power" });
  cluster.node(1).loseDisk();
  return cluster;
}

async function expectWhole(cluster: VirtualBrokers): Promise<void> {
  await cluster.until("all nodes vote and are in sync", () =>
    cluster.nodes.every(
      ({ running }) =>
        running?.raft.status()?.isVoter && findTopic(running.image, "t")?.partitions[0]?.isr.length === 3,
    ),
  );
  expect(await cluster.write("t", 10)).toBe(true);
}

it.each([0, 1_000, 20_000, 21_500])("rejoins after %i ms", async (downMs) => {
  const cluster = await withoutFirstDisk();
  await cluster.world.runFor(downMs);
  cluster.node(1).start();
  await expectWhole(cluster);
});

it("waits while only one member runs", async () => {
  const cluster = await withoutFirstDisk();
  for (const id of [2, 3]) cluster.node(id).crash({ kind: "process" });
  for (const id of [1, 2]) cluster.node(id).start();
  await cluster.world.runFor(20_000);
  expect(cluster.node(1).running!.raft.leaderId()).toBe(-1);
  cluster.node(3).start();
  await expectWhole(cluster);
});

it("stops without harming the members if it has started a new cluster while they were down", async () => {
  const cluster = await withoutFirstDisk();
  const first = cluster.node(1);
  for (const id of [2, 3]) cluster.node(id).crash({ kind: "process" });
  first.start();
  await cluster.until("it leads", () => first.running?.notReady().length === 0);
  for (const id of [2, 3]) cluster.node(id).start();
  await cluster.until("it stops", () => !first.isUp);
  expect(cluster.world.logs.tail(400)).toContain("this node has started a new cluster");
  first.loseDisk();
  first.start();
  await expectWhole(cluster);
});
