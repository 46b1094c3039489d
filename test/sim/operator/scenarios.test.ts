// test: an operator's mistakes on simulated clusters, one by one, where the outcome is known in advance.
import { expect, it } from "vitest";
import type { FileContent } from "../../../base/virtual/file-content.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { findTopic } from "../../../cluster/metadata/image.ts";
import { runUntil } from "../../support/until.ts";
import { type Plan, planOf } from "../plan.ts";
import { SimCluster } from "../sim-cluster.ts";
import { dataPath, type SimNode, secondPath } from "../sim-node.ts";
import { copyOf, intactRecords, put } from "./disks.ts";
import { backUp, harmlessEdits, restore } from "./edits.ts";

const within = { withinMs: 60_000 };
const threeNodes = { brokers: 3, machines: 3, voters: 3 };
const withoutMinimum = { subject: { type: "topic", name: "t" }, set: { "min.insync.replicas": 1 } } as const;

/** Topic t has one partition, on these brokers, in the second directory of each. */
async function fixture(replicas: number[], change: Partial<Plan> = {}) {
  const brokers = Math.max(...replicas);
  const drawn = planOf("operator-scenarios");
  const snapshots = {
    "metadata.log.max.record.bytes.between.snapshots": "2000",
    "ottla.metadata.log.trailing.records": "0",
  };
  const plan = {
    ...drawn,
    settings: { ...drawn.settings, ...snapshots },
    brokers,
    machines: brokers,
    voters: brokers,
    ...change,
  };
  const refusals: string[] = [];
  const cluster = new SimCluster({
    plan,
    tap: () => {},
    onNodeFailure: ({ error }) => void refusals.push(String(error)),
  });
  const { world, nodes, bootstrap } = cluster;
  const env = world.addNode("client").start();
  const until = (holds: () => boolean) => runUntil(world, holds, within.withinMs);
  const start = async (...some: SimNode[]): Promise<void> => {
    for (const node of some) node.start();
    await world.runFor(4_000);
  };
  const stop = async (...some: SimNode[]): Promise<void> => {
    for (const node of some) {
      node.stop();
      await until(() => !node.isUp);
    }
  };
  const admin = <T>(call: (client: AdminClient) => Promise<T>): Promise<T> => {
    const client = new AdminClient(env, { bootstrap });
    return world.run(
      call(client).finally(() => client.close()),
      within,
    );
  };
  const send = async (...values: string[]): Promise<void> => {
    const producer = new ProducerClient(env, { bootstrap });
    for (const value of values) await world.run(producer.send({ topic: "t", value }), within);
    await world.run(producer.close(), within);
  };
  const sendUnreplicated = async (value: string): Promise<void> => {
    const producer = new ProducerClient(env, { bootstrap, acks: 1, compression: "none" });
    await world.run(producer.send({ topic: "t", value }), within);
    await world.run(producer.close(), within);
  };
  const write = async (...values: string[]): Promise<void> => {
    await send(...values);
    // Until the checkpoints have them.
    await world.runFor(7_000);
  };
  const read = async (): Promise<string[]> => {
    const consumer = new ConsumerClient(env, { bootstrap });
    await world.run(consumer.assign([{ topic: "t", from: "earliest" }]), within);
    const records = await world.run(Array.fromAsync(consumer.readToEnd()), within);
    await world.run(consumer.close(), within);
    return records.map(({ value }) => String(Buffer.from(value as Uint8Array)));
  };
  const partition = () =>
    findTopic(nodes.find(({ running }) => running !== null)!.running!.image, "t")!.partitions[0]!;
  const folders = (node: SimNode): string[] =>
    [dataPath, secondPath]
      .flatMap((path) => [...(copyOf(node, path)?.entries.keys() ?? [])])
      .filter((name) => name.startsWith("t-"));
  await start(...nodes);
  for (const name of ["first", "t"])
    await admin((one) => one.createTopics([{ name, replicaAssignments: [replicas] }]));
  await write("a");
  expect(copyOf(cluster.node(replicas[0]!), `${secondPath}/t-0`)).not.toBeNull();
  const intact = (): string[] => [...intactRecords(nodes, env.codecs)];
  return {
    cluster,
    nodes,
    world,
    refusals,
    start,
    stop,
    admin,
    send,
    sendUnreplicated,
    write,
    read,
    partition,
    folders,
    intact,
  };
}

it("finds its metadata after log.dirs was reordered", async () => {
  const { nodes, stop, start, read } = await fixture([1]);
  await stop(nodes[0]!);
  harmlessEdits.reorderedDirectories(nodes[0]!);
  await start(nodes[0]!);
  expect(await read()).toEqual(["a"]);
});

it("does not start as the only voter without its metadata", async () => {
  const { nodes, stop, start, refusals, folders } = await fixture([1]);
  await stop(nodes[0]!);
  put(nodes[0]!, dataPath, null);
  await start(nodes[0]!);
  expect([refusals, folders(nodes[0]!)]).toEqual([[expect.stringContaining("no other voter")], ["t-0"]]);
});

it("is refused by a controller that has lost its disk, and keeps its logs", async () => {
  const { nodes, stop, start, folders, read } = await fixture([1], { hasDedicatedControllers: true });
  const [broker, controller] = nodes as [SimNode, SimNode];
  await stop(broker, controller);
  const backups = nodes.map((node) => backUp(node, [dataPath]));
  for (const node of nodes) put(node, `${dataPath}/__cluster_metadata-0`, null);
  for (const node of nodes) put(node, `${dataPath}/recovery-point-offset-checkpoint`, null);
  await start(controller, broker);
  expect(broker.running?.notReady().join()).toContain("metadata is older than the logs");
  expect(folders(broker)).toEqual(["t-0"]);
  await stop(broker, controller);
  for (const [index, node] of nodes.entries()) restore(node, backups[index]!);
  await start(controller, broker);
  expect(await read()).toEqual(["a"]);
});

it("deletes the log of a topic deleted meanwhile, and sets aside one that nothing explains", async () => {
  const { cluster, stop, start, admin, folders, world } = await fixture([3, 1, 2]);
  const node = cluster.node(3);
  await stop(node);
  const unknown = copyOf(node, `${secondPath}/t-0`)!;
  const file = unknown.files.find(({ name }) => name === "partition.metadata")!.file;
  file.write(0, Buffer.from(`version: 0\ntopic_id: ${"A".repeat(21)}Q\n`));
  put(node, `${secondPath}/t-7`, unknown);
  await admin((one) => one.deleteTopics(["t"]));
  // So many changes that the broker catches up from a snapshot.
  for (let count = 0; count < 40; count++)
    await admin((one) => one.createTopics([{ name: `other-${count}`, replicationFactor: 1 }]));
  await world.runFor(2_000);
  await start(node);
  expect(folders(node)).toEqual([expect.stringMatching(/^t-7\..*-aside$/)]);
  expect(node.running!.problems.list()).toContainEqual(expect.objectContaining({ kind: "logs-set-aside" }));
});

it.each([
  { next: "returns", records: ["a", "b"] },
  { next: "is given up", records: ["b"] },
])(
  "keeps the only replica offline while its directory is missing, which then $next",
  async ({ next, records }) => {
    const { nodes, stop, start, partition, admin, write, read } = await fixture([1]);
    const node = nodes[0]!;
    await stop(node);
    node.machine.disk.faults.brokenPaths.add(secondPath);
    await start(node);
    expect(partition().leader).toBe(-1);
    expect(node.running!.problems.list()).toContainEqual(
      expect.objectContaining({ kind: "directory-awaited" }),
    );
    if (next === "returns") {
      await stop(node);
      node.machine.disk.faults.brokenPaths.clear();
      await start(node);
    } else await admin((one) => one.electLeaders({ election: "unclean" }));
    await write("b");
    expect(await read()).toEqual(records);
  },
);

it.each([
  { loss: "was restored from a backup" },
  { loss: "has lost its checkpoints and its last segment in a crash" },
])("elects no replica that $loss, and then the longest log", async ({ loss }) => {
  const { nodes, stop, start, write, read, partition, admin } = await fixture([1, 2], threeNodes);
  const [victim, other] = nodes as [SimNode, SimNode];
  await admin((one) => one.alterConfigs([withoutMinimum]));
  await stop(victim);
  const backup = backUp(victim, [secondPath]);
  await start(victim);
  await write("b");
  await stop(other);
  victim.crash({ kind: "process" });
  if (loss.includes("backup")) restore(victim, backup);
  else
    for (const file of ["recovery-point-offset-checkpoint", `t-0/${"0".repeat(20)}.log`])
      put(victim, `${secondPath}/${file}`, null);
  await start(victim, other);
  expect(partition().leader).toBe(-1);
  await admin((one) => one.electLeaders({ election: "unclean" }));
  expect(await read()).toEqual(["a", "b"]);
});

it("sets aside the committed records that a leader from a snapshot of its last process lacks", async () => {
  const { nodes, stop, start, write, read, intact, folders, admin } = await fixture([1, 2], threeNodes);
  const [leader, follower] = nodes as [SimNode, SimNode];
  await admin((one) => one.alterConfigs([withoutMinimum]));
  const snapshot = backUp(leader, [secondPath]);
  await write("b", "c");
  await stop(follower);
  leader.crash({ kind: "process" });
  restore(leader, snapshot);
  await start(leader, follower);
  expect(await read()).toEqual(["a"]);
  expect(folders(follower)).toEqual(["t-0", expect.stringMatching(/-aside$/)]);
  expect(intact()).toEqual(expect.arrayContaining(["1 b", "2 c"]));
});

it("keeps the records that vanished from the leader before any checkpoint had them", async () => {
  const { nodes, start, send, intact, admin, partition } = await fixture([1, 2, 3]);
  await admin((one) => one.alterConfigs([withoutMinimum]));
  const snapshot = backUp(nodes[0]!, [secondPath]);
  await send("b");
  for (const node of nodes.slice(1)) node.crash({ kind: "process" });
  nodes[0]!.crash({ kind: "process" });
  restore(nodes[0]!, snapshot);
  // The broker that registers last is the eligible one.
  await start(nodes[1]!, nodes[2]!);
  await start(nodes[0]!);
  expect(partition()).toMatchObject({ leader: 1, isr: expect.arrayContaining([1, 2, 3]) });
  expect(intact()).toContain("1 b");
});

const segment = `${secondPath}/t-0/${"0".repeat(20)}.log`;

/** Changes one byte of a batch in the node's log. All batches have the same length. */
function flip(node: SimNode, at: { batch: number; of: number; byte: number }, mask: number): void {
  const file = node.machine.disk.names.find(segment) as FileContent;
  const position = (at.batch * file.current.length) / at.of + at.byte;
  file.write(position, Uint8Array.of(file.current.view()[position]! ^ mask));
}

it.each([1, 3])("repairs batch %i of four, whose base offset a flipped bit has raised", async (batch) => {
  const { nodes, start, write, read, admin, intact } = await fixture([1]);
  await write("b", "c", "d");
  nodes[0]!.crash({ kind: "process" });
  flip(nodes[0]!, { batch, of: 4, byte: 7 }, 16);
  await start(nodes[0]!);
  await admin((one) => one.electLeaders({ election: "unclean" }));
  expect(await read()).toEqual(["a", "b", "c", "d"]);
  expect(intact()).toEqual(["0 a", "1 b", "2 c", "3 d"]);
});

it("keeps the intact batches behind damage that no checkpoint covers", async () => {
  const { nodes, start, send, intact } = await fixture([1]);
  await send("b", "c");
  nodes[0]!.crash({ kind: "process" });
  for (const name of ["sync-journal.0", "sync-journal.1"]) put(nodes[0]!, `${secondPath}/${name}`, null);
  flip(nodes[0]!, { batch: 1, of: 3, byte: 62 }, 1);
  await start(nodes[0]!);
  expect(intact()).toContain("2 c");
});

it("refuses metadata from a snapshot of its last process", async () => {
  const { nodes, start, stop, write, admin } = await fixture([1]);
  const snapshot = backUp(nodes[0]!, [dataPath]);
  for (let count = 0; count < 5; count++)
    await admin((one) => one.createTopics([{ name: `later-${count}` }]));
  await write("b");
  await stop(nodes[0]!);
  restore(nodes[0]!, snapshot);
  await start(nodes[0]!);
  expect(nodes[0]!.running?.notReady().join()).toContain("metadata is older than the logs");
});

it("elects no replica from a backup whose directory was missing for one start before", async () => {
  const { nodes, stop, start, write, partition, admin } = await fixture([1, 2], threeNodes);
  const [victim, other] = nodes as [SimNode, SimNode];
  await admin((one) => one.alterConfigs([withoutMinimum]));
  await stop(victim);
  const backup = backUp(victim, [secondPath]);
  await start(victim);
  await write("b");
  await stop(other);
  victim.crash({ kind: "process" });
  put(victim, secondPath, null);
  await start(victim, other);
  await stop(victim);
  restore(victim, backup);
  await start(victim);
  expect(partition().leader).toBe(-1);
});

it("elects the logs of a directory that has lost its meta.properties", async () => {
  const { nodes, stop, start, read, admin } = await fixture([1]);
  await stop(nodes[0]!);
  put(nodes[0]!, `${secondPath}/meta.properties`, null);
  await start(nodes[0]!);
  await admin((one) => one.electLeaders({ election: "unclean" }));
  expect(await read()).toEqual(["a"]);
});

it("sets aside the folder of a deleted topic that was put back by hand", async () => {
  const { nodes, stop, start, admin, folders } = await fixture([1]);
  const copy = copyOf(nodes[0]!, `${secondPath}/t-0`);
  await admin((one) => one.deleteTopics(["t"]));
  await stop(nodes[0]!);
  put(nodes[0]!, `${secondPath}/t-0`, copy);
  await start(nodes[0]!);
  expect(folders(nodes[0]!)).toEqual([expect.stringMatching(/-aside$/)]);
});

it("keeps its metadata when the other voters start with empty disks", async () => {
  const settings = { "metadata.log.max.record.bytes.between.snapshots": "20000000" };
  const { nodes, stop, start } = await fixture([1, 2, 3], { settings });
  const [first, second, intact] = nodes as [SimNode, SimNode, SimNode];
  await stop(...nodes);
  const metadata = (): Uint8Array =>
    copyOf(intact, `${dataPath}/__cluster_metadata-0`)!
      .files.find(({ name }) => name.endsWith(".log"))!
      .file.current.view();
  const before = metadata();
  for (const node of nodes) {
    node.config = {
      ...node.config,
      voters: node.config.voters.map((one) => ({ ...one, directoryId: null })),
    };
    if (node !== intact) node.loseDisk();
  }
  // Their terms overtake that of the intact node.
  for (let count = 0; count < 5; count++) {
    await start(first, second);
    await stop(first, second);
  }
  await start(first, second, intact);
  expect(Buffer.from(metadata()).includes(Buffer.from(before))).toBe(true);
  // It stops if conflicting entries arrive before it learns of the other cluster. Otherwise it is refused.
  const reasons = [
    ...nodes.flatMap(({ machine }) => machine.halts).map(({ reason }) => reason),
    ...(intact.running?.problems.warnings() ?? []),
  ];
  expect(reasons).toEqual([expect.stringMatching(/older/)]);
});

it.each(["stop", "crash"])(
  "follows a folder that is moved there and back, each time after a %s",
  async (how) => {
    const { nodes, stop, start, write, read, admin, folders } = await fixture([1]);
    const node = nodes[0]!;
    await admin((one) =>
      one.alterConfigs([{ subject: { type: "topic", name: "t" }, set: { "segment.bytes": 1_000 } }]),
    );
    const kept = ["x".repeat(900)];
    await write("y".repeat(900), ...kept);
    await admin((one) => one.deleteRecords([{ topic: "t", partition: 0, before: 2 }]));
    for (const [from, to] of [
      [secondPath, dataPath],
      [dataPath, secondPath],
    ]) {
      kept.push(`before ${to}`);
      await write(kept.at(-1)!);
      if (how === "stop") await stop(node);
      else node.crash({ kind: "process" });
      put(node, `${to}/t-0`, copyOf(node, `${from}/t-0`));
      put(node, `${from}/t-0`, null);
      await start(node);
      expect([await read(), folders(node)]).toEqual([kept, ["t-0"]]);
    }
  },
);

it("truncates a tail that was never committed, even if its copy does not fit", async () => {
  const { world, nodes, start, write, read, partition, sendUnreplicated } = await fixture([1, 2], {
    ...threeNodes,
    settings: { "ottla.log.dir.reserve.bytes": "0" },
  });
  const [first, second] = nodes as [SimNode, SimNode];
  world.fabric.partition(first.name, second.name);
  await sendUnreplicated("x".repeat(500_000));
  for (const node of [second, first]) node.crash({ kind: "process" });
  await start(second);
  first.machine.disk.faults.capacityBytes = first.machine.disk.usedBytes + 200_000;
  world.fabric.healAll();
  await start(first);
  await write("b");
  expect([await read(), partition().isr.toSorted()]).toEqual([
    ["a", "b"],
    [1, 2],
  ]);
});
