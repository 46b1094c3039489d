// test: nodes get new peer addresses and keep their disks. Once the settings are corrected, the cluster works
// again, although its metadata still has the old addresses.
import { describe, expect, it } from "vitest";
import { uuidFromBytes } from "../../base/uuid.ts";
import { copyOf, put } from "../sim/operator/disks.ts";
import { SimNode } from "../sim/sim-node.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

interface Layout {
  readonly nodes: number;
  /** Nodes without a broker. */
  readonly dedicated: readonly number[];
  readonly voters: readonly number[];
}

const oneController: Layout = { nodes: 2, dedicated: [1], voters: [1] };
const threeControllers: Layout = { nodes: 5, dedicated: [1, 2, 3], voters: [1, 2, 3] };
const combined: Layout = { nodes: 4, dedicated: [], voters: [1, 2, 3] };

async function start({ nodes, dedicated, voters }: Layout): Promise<VirtualBrokers> {
  const cluster = await VirtualBrokers.start(nodes, (id) => ({
    "controller.quorum.voters": voters.map((one) => `${one}@n${one}:1`).join(","),
    "controller.quorum.auto.join.enable": "false",
    "process.roles": dedicated.includes(id)
      ? "controller"
      : voters.includes(id)
        ? "broker,controller"
        : "broker",
    ...(dedicated.includes(id) && { listeners: null }),
  }));
  await cluster.run(cluster.admin.createTopics([{ name: "t" }]));
  expect(await cluster.write("t", 10)).toBe(true);
  return cluster;
}

/** Restarts all nodes, those in `moved` on port 2. All settings list `voters` at their new addresses. */
function move(cluster: VirtualBrokers, moved: readonly number[], voters: readonly number[]): void {
  const addressOf = (id: number) => ({ host: `n${id}`, port: moved.includes(id) ? 2 : 1 });
  for (const node of cluster.nodes) {
    node.crash({ kind: "process" });
    node.config = {
      ...node.config,
      voters: voters.map((id) => ({ id, directoryId: null, ...addressOf(id) })),
      peerListener: addressOf(node.id),
      peerAdvertised: addressOf(node.id),
    };
  }
  for (const node of cluster.nodes) node.start();
}

async function expectWorking(cluster: VirtualBrokers, moved: readonly number[]): Promise<void> {
  const isReady = (): boolean => cluster.nodes.every(({ running }) => running?.notReady().length === 0);
  await cluster.until("all are ready", isReady);
  await cluster.until("a write succeeds", () => cluster.write("t", 10));
  await cluster.run(cluster.admin.createTopics([{ name: "later" }]));
  await cluster.world.runFor(2_000);
  const { voters } = cluster.nodes.find(({ running }) => running!.raft.isLeader())!.running!.raft.status()!;
  expect(voters.map(({ port }) => port)).toEqual(voters.map(({ id }) => (moved.includes(id) ? 2 : 1)));
}

describe("nodes with new addresses", () => {
  it.each<[string, Layout, number[]]>([
    ["the only controller", oneController, [1]],
    ["all dedicated controllers", threeControllers, [1, 2, 3]],
    ["all nodes, with dedicated controllers", threeControllers, [1, 2, 3, 4, 5]],
    ["one voter that is a broker", combined, [2]],
    ["all nodes, with combined roles", combined, [1, 2, 3, 4]],
  ])("are found: %s", async (_, layout, moved) => {
    const cluster = await start(layout);
    move(cluster, moved, layout.voters);
    await expectWorking(cluster, moved);
  });

  it.each([[[2]], [[1, 2]]])("are found among changed voters, with %j listed", async (listed) => {
    const cluster = await start({ nodes: 3, dedicated: [1, 2], voters: [1] });
    const { admin } = cluster;
    const { voters, observers } = await cluster.run(admin.describeQuorum());
    await cluster.run(
      admin.addVoter({
        ...observers.find(({ id }) => id === 2)!,
        endpoints: [{ name: "CONTROLLER", host: "n2", port: 1 }],
      }),
    );
    await cluster.run(admin.removeVoter(voters[0]!));
    await cluster.world.runFor(3_000);
    move(cluster, [2], listed);
    await expectWorking(cluster, [2]);
  });

  it("are named in the log while the settings are wrong", async () => {
    const cluster = await start(oneController);
    const broker = cluster.node(2);
    const { config } = broker;
    move(cluster, [1], [1]);
    broker.crash({ kind: "process" });
    broker.config = { ...config, voters: [{ id: 1, host: "n1", port: 3, directoryId: null }] };
    broker.start();
    await cluster.world.runFor(7_000);
    expect(cluster.world.logs.tail(100)).toMatch(/cannot connect to controller 1 at n1:3\..*ECONNREFUSED/);
  });

  it("are found if they move one after the other", async () => {
    const cluster = await start(combined);
    for (const moved of [[1], [1, 2], [1, 2, 3]]) {
      const addressOf = (id: number) => ({ host: `n${id}`, port: moved.includes(id) ? 2 : 1 });
      const voters = combined.voters.map((id) => ({ id, directoryId: null, ...addressOf(id) }));
      const first = cluster.node(moved.at(-1)!);
      for (const node of [first, ...cluster.nodes.filter((one) => one !== first)]) {
        node.crash({ kind: "process" });
        const address = addressOf(node.id);
        node.config = { ...node.config, voters, peerListener: address, peerAdvertised: address };
        node.start();
        await cluster.until("it is ready", () => node.running?.notReady().length === 0);
        await cluster.until("a write succeeds", () => cluster.write("t", 10));
      }
    }
    await expectWorking(cluster, [1, 2, 3]);
  });

  it("reach voters that the settings do not list", async () => {
    const cluster = await start(combined);
    move(cluster, [1], [1]);
    await expectWorking(cluster, [1]);
    cluster.node(1).crash({ kind: "process" });
    await cluster.until("another leads", () => cluster.nodes.some(({ running }) => running?.raft.isLeader()));
  });

  it.each([1, 2])("stay away from such voters if the original of node %i is running", async (id) => {
    const cluster = await start(combined);
    const original = cluster.node(id);
    const address = { host: "n5", port: 1 };
    const voters = [{ id: 1, directoryId: null, host: id === 1 ? "n5" : "n6", port: 1 }];
    const copy = new SimNode({
      world: cluster.world,
      name: "n5",
      config: { ...original.config, voters, peerListener: address, peerAdvertised: address },
      directoryId: original.running!.raft.status()!.voters.find((one) => one.id === id)!.directoryId!,
      tap: () => {},
      onNodeFailure: ({ error }) => expect.fail(String(error)),
    });
    put(copy, "/data", copyOf(original, "/data"));
    copy.start();
    await cluster.world.runFor(20_000);
    expect(copy.running!.raft.leaderId()).toBe(-1);
    expect(copy.running!.problems.warnings().join()).toContain(`copy of the node that runs at n${id}:1`);
    expect(original.running!.notReady()).toEqual([]);
    expect(await cluster.write("t", 10)).toBe(true);
  });

  it.each([1, 4])("stay away from the old addresses, where the original of node %i may run", async (id) => {
    const cluster = await start(combined);
    const copy = cluster.node(id);
    copy.crash({ kind: "process" });
    await cluster.world.runFor(3_000);
    const address = { host: `n${id}`, port: 2 };
    const voters = copy.config.voters.map((one) => ({ ...one, port: 2 }));
    copy.config = { ...copy.config, voters, peerListener: address, peerAdvertised: address };
    copy.start();
    await cluster.world.runFor(15_000);
    expect(copy.running!.raft.leaderId()).toBe(-1);
    expect(cluster.node(2).running!.image.brokers.get(id)).toMatchObject({ fenced: true, peerPort: 1 });
  });
});

describe("a second process with the id of a voter", () => {
  it("is a problem of both, until it stops", async () => {
    const cluster = await start(combined);
    const original = cluster.node(3);
    const twin = new SimNode({
      world: cluster.world,
      name: "n5",
      config: original.config,
      directoryId: uuidFromBytes(cluster.world.random.bytes(16)),
      tap: () => {},
      onNodeFailure: ({ error }) => expect.fail(String(error)),
    });
    const kinds = ({ running }: SimNode): string[] => running!.problems.list().map(({ kind }) => kind);
    twin.start();
    await cluster.world.runFor(7_000);
    expect([kinds(original), kinds(twin)]).toEqual([["duplicate-id"], ["duplicate-id"]]);
    expect(twin.running!.problems.warnings().join()).toContain("node.id 3 is running at n3:1");
    twin.crash({ kind: "process" });
    await cluster.until("it is forgotten", () => kinds(original).length === 0);
  });

  it("is not suspected by a voter that waits for the others", async () => {
    const cluster = await start(combined);
    for (const node of cluster.nodes) node.crash({ kind: "process" });
    cluster.node(1).start();
    await cluster.world.runFor(12_000);
    expect(cluster.node(1).running!.problems.list()).toMatchObject([{ kind: "no-quorum" }]);
  });
});
