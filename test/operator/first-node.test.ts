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

it("is warned of its settings, and stops for good if it has made up a cluster id", async () => {
  const cluster = await withoutFirstDisk();
  const first = cluster.node(1);
  const { config } = first;
  first.config = { ...config, clusterId: null };
  first.start();
  await cluster.until("it stops", () => !first.isUp);
  expect(cluster.world.logs.tail(400)).toContain("an older one still has it as a voter");
  expect(first.machine.disk.files().map(({ path }) => path)).toContain(
    "/data/__cluster_metadata-0/former-voter",
  );
  first.loseDisk();
  first.config = config;
  first.start();
  await expectWhole(cluster);
  expect(first.running!.problems.list()).toMatchObject([{ kind: "voters-unlisted" }]);
});

it("reports that it does not vote, if it may not add itself", async () => {
  const cluster = await withoutFirstDisk();
  const first = cluster.node(1);
  first.config = { ...first.config, autoJoin: false };
  first.start();
  await cluster.until("it is ready", () => first.running?.notReady().length === 0);
  expect(first.running!.problems.list()).toMatchObject([{ kind: "not-voting" }]);
});

it("is not asked to share its vote until there are three nodes", async () => {
  const cluster = await VirtualBrokers.start(3, { "controller.quorum.voters": "1@n1:1" }, [1, 2]);
  const { problems } = cluster.node(2).running!;
  expect(problems.list()).toEqual([]);
  cluster.node(3).start();
  await cluster.until("it is asked", () => problems.list().some(({ kind }) => kind === "not-voting"));
});

it("keeps serving when a stray node with a log of its own connects", async () => {
  const cluster = await VirtualBrokers.start(
    2,
    (id) => ({ "controller.quorum.voters": `${id}@n${id}:1` }),
    [2],
  );
  const first = cluster.node(1);
  const stray = cluster.node(2);
  stray.crash({ kind: "process" });
  first.start();
  await cluster.until("it leads", () => first.running?.notReady().length === 0);
  stray.config = { ...stray.config, voters: first.config.voters };
  stray.start();
  await cluster.world.runFor(10_000);
  expect(cluster.world.logs.tail(400)).toContain("node 2 belongs to an older cluster");
  expect(first.running?.notReady()).toEqual([]);
});

it("takes no entries from two emptied voters that have founded a cluster without it", async () => {
  const cluster = await VirtualBrokers.start(3);
  const first = cluster.node(1);
  await cluster.world.runFor(3_000);
  const { logEnd } = first.running!.raft.status()!;
  for (const node of cluster.nodes) node.crash({ kind: "process" });
  for (const node of cluster.nodes.slice(1)) {
    node.loseDisk();
    node.start();
  }
  await cluster.world.runFor(5_000);
  await cluster.run(cluster.admin.createTopics([{ name: "new", partitions: 50, replicationFactor: 2 }]));
  first.start();
  await cluster.world.runFor(10_000);
  expect(first.running?.raft.status()).toMatchObject({ logEnd, leaderId: -1 });
  expect(first.running!.problems.warnings().join()).toContain("node 2 has lost its disk");
  const { problems } = cluster.node(2).running!;
  expect(problems.list()).toMatchObject([{ kind: "second-cluster" }]);
  first.crash({ kind: "process" });
  first.loseDisk();
  first.start();
  await cluster.until("the problem is gone", () => problems.list().length === 0);
});

it("counts as an unclean leader of a partition that only its lost disk had", async () => {
  const cluster = await VirtualBrokers.start(3);
  const first = cluster.node(1);
  await cluster.run(cluster.admin.createTopics([{ name: "t", replicaAssignments: [[1]] }]));
  await cluster.write("t", 10);
  first.crash({ kind: "power" });
  first.loseDisk();
  first.start();
  await cluster.until("it is ready", () => first.running?.notReady().length === 0);
  expect(cluster.world.logs.tail(400)).not.toContain("may lack");
  await cluster.run(cluster.admin.electLeaders({ election: "unclean" }));
  await cluster.until("it is reported", () => cluster.world.logs.tail(400).includes("may lack"));
});
