// test: nodes get new peer addresses and keep their disks. Once the settings are corrected, the cluster works
// again, although its metadata still has the old addresses.
import { describe, expect, it } from "vitest";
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
    expect(cluster.world.logs.tail(100)).toMatch(
      /cannot connect to controller 1 at n1:3 or n1:1\..*ECONNREFUSED/,
    );
  });
});
