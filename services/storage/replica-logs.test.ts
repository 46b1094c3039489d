// test: a broker recovers its logs in steps, with turns for the rest of the node between them.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { PartitionLog } from "../../cluster/log/partition-log.ts";
import type { ReplicaPlace, TopicIdPartition } from "../../cluster/replication/replication-deps.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { key, logConfig, openDirectory, topicId } from "../../test/support/log/log-model.ts";
import { BrokerLogs } from "./replica-logs.ts";

const count = 20;

function placeIn(directoryId: string): ReplicaPlace {
  return { directoryId, registeredIds: [directoryId], leaderEpoch: 1, leader: "this" };
}

it("lets other work run after each log", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const first = await openDirectory(world, node);
  for (let partition = 0; partition < count; partition++)
    first.directory.openLog({ topicName: "flights", partition }, topicId, logConfig);
  node.crash({ kind: "process" });

  const env = node.start();
  const { directory } = await openDirectory(world, node, () => {}, { env });
  const logs = new BrokerLogs({
    clock: env.clock,
    host: env.host,
    directories: [directory],
    configOf: () => logConfig,
  });
  const seen = new Set<number>();
  const look = (): void => {
    seen.add(logs.unrecovered);
    if (logs.unrecovered > 0 || seen.size === 1) env.clock.endOfTurn(look);
  };
  look();
  const unclean = await world.run(logs.recoverAll(env.clock), { withinMs: 1_000 });
  expect(unclean).toEqual([]);
  expect([...logs.opened()]).toHaveLength(count);
  expect(seen.size).toBeGreaterThan(count / 2);
});

it("deletes the logs of a topic a few a turn, and one at once when a new log needs its folder", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const { directory, env } = await openDirectory(world, world.addNode("n1"));
  const { clock, host } = env;
  const logs = new BrokerLogs({ clock, host, directories: [directory], configOf: () => logConfig });
  const { directoryId } = directory.identity;
  const idOf = (partition: number, topic = topicId) => ({ topicName: "flights", topicId: topic, partition });
  const open = (id: ReturnType<typeof idOf>): PartitionLog => {
    logs.openOrCreate(id, placeIn(directoryId));
    return directory.opened(id)!;
  };
  const old = Array.from({ length: 50 }, (_, partition) => open(idOf(partition)));
  for (let partition = 0; partition < 50; partition++) logs.delete(idOf(partition), { mayReturn: false });
  expect([logs.list(), old.some(({ isClosed }) => isClosed)]).toEqual([[], false]);

  const again = open(idOf(49, "AAAAAAAAAAAAAAAAAAAAAg"));
  expect([old[49]!.isClosed, old[48]!.isClosed, again.end]).toEqual([true, false, 0]);
  await world.runFor(100);
  expect(old.every(({ isClosed }) => isClosed)).toBe(true);
  expect(again.isClosed).toBe(false);
});

it("deletes what is left when the broker stops", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const { directory, env } = await openDirectory(world, world.addNode("n1"));
  const { clock, host } = env;
  const logs = new BrokerLogs({ clock, host, directories: [directory], configOf: () => logConfig });
  const [first, second] = [0, 1].map((partition) => {
    const id = { topicName: "flights", topicId, partition };
    logs.openOrCreate(id, placeIn(directory.identity.directoryId));
    return { id, log: directory.opened(id)! };
  }) as [{ id: TopicIdPartition; log: PartitionLog }, { id: TopicIdPartition; log: PartitionLog }];
  logs.delete(first.id, { mayReturn: false });
  expect(first.log.isClosed).toBe(false);
  logs.stop();
  expect(first.log.isClosed).toBe(true);
  logs.delete(second.id, { mayReturn: false });
  expect(second.log.isClosed).toBe(true);
});

it.each([
  { topic: "was recreated", isSameTopic: false },
  { topic: "still exists", isSameTopic: true },
])(
  "asks the metadata about an empty folder without a topic id, when the topic $topic",
  async ({ isSameTopic }) => {
    const world = createVirtualWorld({ seed: 1 });
    const node = world.addNode("n1");
    const first = await openDirectory(world, node);
    const log = first.directory.openLog(key, topicId, logConfig);
    const records = [{ key: null, value: Buffer.from("v"), timestamp: 1, headers: [] }];
    log.appendAsLeader(buildBatch({ codecs: first.env.codecs, compression: "none", records }), {
      leaderEpoch: 1,
    });
    log.requestSync();
    await world.runFor(500);
    log.noteCommitted(1);
    await world.run(first.directory.writeCheckpoints(), { withinMs: 1_000 });
    // The checkpoint still names the old log when a crash interrupts the creation of the new one.
    first.env.disk.removeTree("/data/flights-0");
    first.env.disk.makeDirectory("/data/flights-0");
    first.env.disk.open("/data/flights-0/partition.metadata", { create: true }).close();
    node.crash({ kind: "process" });

    const { directory, env } = await openDirectory(world, node);
    const { clock, host } = env;
    const logs = new BrokerLogs({ clock, host, directories: [directory], configOf: () => logConfig });
    await world.run(logs.recoverAll(clock), { withinMs: 1_000 });
    expect(directory.integrity.hasUnreportedDamage).toBe(false);
    logs.checkAgainstMetadata(() => (isSameTopic ? placeIn(directory.identity.directoryId) : null));
    if (isSameTopic) expect(directory.failure).toContain("flights-0 are missing");
    else expect(directory.openLog(key, "AAAAAAAAAAAAAAAAAAAAAg", logConfig).end).toBe(0);
  },
);

it("adopts a log that was moved after a crash, before any checkpoint knew it", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const node = world.addNode("n1");
  const first = await openDirectory(world, node);
  const records = [{ key: null, value: Buffer.from("v"), timestamp: 1, headers: [] }];
  first.directory
    .openLog(key, topicId, logConfig)
    .appendAsLeader(buildBatch({ codecs: first.env.codecs, compression: "none", records }), {
      leaderEpoch: 1,
    });
  node.crash({ kind: "process" });

  const env = node.start();
  const { clusterId, nodeId, directoryId } = first.directory.identity;
  const open = (path: string) =>
    world.run(LogDirectory.open({ clusterId, nodeId, env, path, onFailed: () => {} }), { withinMs: 1_000 });
  env.disk.makeDirectory("/other");
  env.disk.rename("/data/flights-0", "/other/flights-0");
  const directories = [await open("/data"), await open("/other")];
  const logs = new BrokerLogs({ clock: env.clock, host: env.host, directories, configOf: () => logConfig });
  await world.run(logs.recoverAll(env.clock), { withinMs: 1_000 });
  const place = placeIn(directoryId);
  logs.checkAgainstMetadata(() => place);
  expect(logs.openOrCreate({ ...key, topicId }, place).log.end).toBe(1);
});
