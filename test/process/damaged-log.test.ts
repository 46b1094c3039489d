// test: damaged segments on the disk of a broker. The checksum shows the damage, the broker sets the log
// aside and copies it from the leader again, and no consumer reads damaged records.

import { randomBytes } from "node:crypto";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { Producer } from "../../client/index.ts";
import { walkBatches } from "../../proto/batch/walk.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { until } from "../support/until.ts";
import { createTopic, inSync, type RunningCluster, runCluster } from "./running-cluster.ts";

const topic = "orders";
const settings = { "log.segment.bytes": "65536" };

/** Flips one bit in the records of a segment's middle batch. The checksum omits parts of the header. */
function damage(file: string): void {
  const descriptor = openSync(file, "r+");
  const bytes = readFileSync(file);
  const { at, byteLength } = [...walkBatches(bytes)].findLast((one) => one.at <= bytes.length / 2)!;
  const position = at + byteLength - 1;
  bytes[position]! ^= 4;
  writeSync(descriptor, bytes, position, 1, position);
  closeSync(descriptor);
}

const folderOf = (running: RunningCluster, id: number, partition: number): string =>
  join(running.cluster.folder.dataPath(id), `${topic}-${partition}`);

const segmentsOf = (folder: string): string[] =>
  readdirSync(folder)
    .filter((name) => name.endsWith(".log"))
    .sort()
    .map((name) => join(folder, name));

const setAside = (running: RunningCluster, id: number): string[] =>
  readdirSync(running.cluster.folder.dataPath(id)).filter((name) => /-(aside|damaged)$/.test(name));

async function leaderOf(running: RunningCluster, partition: number): Promise<number> {
  const [described] = await running.admin.describeTopics([topic]);
  return described!.partitions[partition]!.leader;
}

/**
 * Waits until the recovery point of the replica is at `end`: damage below it does not count as a torn
 * write.
 */
async function waitForRecoveryPoint(running: RunningCluster, id: number, end: number): Promise<void> {
  const file = join(running.cluster.folder.dataPath(id), "recovery-point-offset-checkpoint");
  const pointOf = (): number => {
    const line = readFileSync(file, "utf8")
      .split("\n")
      .find((one) => one.startsWith(`${topic} 0 `));
    return Number(line?.split(" ")[2] ?? -1);
  };
  await until(`broker ${id} has a recovery point at ${end}`, () => existsSync(file) && pointOf() >= end);
}

async function loaded(running: RunningCluster): Promise<SteadyLoad> {
  await createTopic(running.admin, topic, 1, 3);
  const load = new SteadyLoad({
    bootstrap: running.cluster.bootstrap,
    topic,
    perSecond: 2_000,
    keys: 20,
  });
  await load.progress(6_000);
  return load;
}

/**
 * Overwrites the appends that a broker keeps in memory. On a slow machine a segment consists of so few
 * appends that it is served from there, and nothing reads its file.
 */
async function floodAppendCache({ admin, cluster }: RunningCluster, id: number): Promise<void> {
  const configs = { "segment.bytes": String(4 * limits.hotBytesPerDirectory) };
  await admin.createTopics([{ name: "flood", replicaAssignments: [[id]], configs }]);
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  const value = randomBytes(limits.hotBytesPerDirectory / 8);
  for (let count = 0; count < 9; count++) await producer.send({ topic: "flood", value });
}

const intact = { missing: [], duplicated: [], outOfOrder: [], foreign: [], holds: true };

describe("damaged bytes", () => {
  it("in the last segment of a stopped follower", { timeout: 120_000 }, async () => {
    // The sync journal would repair the damage, if it still had the records.
    const withoutJournal = { ...settings, "ottla.sync.journal.enable": "false" };
    await using running = await runCluster({ brokers: 3, settings: withoutJournal });
    const load = await loaded(running);
    const follower = ((await leaderOf(running, 0)) % 3) + 1;
    await load.stop();
    await waitForRecoveryPoint(running, follower, load.acknowledged.size);
    await running.cluster.kill(follower);
    const folder = folderOf(running, follower, 0);
    damage(segmentsOf(folder).at(-1)!);
    // Recovery reads nothing before a resume point, and whether there is one yet depends on the timing.
    for (const name of readdirSync(folder)) if (name.endsWith(".resume")) rmSync(join(folder, name));
    running.cluster.startBroker(follower);
    await running.cluster.ready({ timeoutMs: 60_000, only: follower });
    await inSync(running.admin, topic, 3);
    expect(setAside(running, follower)).toHaveLength(1);
    for (const id of [1, 2, 3]) if (id !== follower) await running.cluster.stopBroker(id);
    expect(running.cluster.running.size).toBe(1);
    for (const id of [1, 2, 3]) if (id !== follower) running.cluster.startBroker(id);
    await running.cluster.ready({ timeoutMs: 60_000 });
    expect(await load.verdict()).toMatchObject(intact);
  });

  it("whose folder the last in-sync replica has lost", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 3, settings });
    const { cluster } = running;
    const load = await loaded(running);
    await load.stop();
    const last = await leaderOf(running, 0);
    const others = [1, 2, 3].filter((id) => id !== last);
    for (const id of [...others, last]) await cluster.stopBroker(id);
    rmSync(folderOf(running, last, 0), { recursive: true });
    for (const id of [last, others[0]!]) cluster.startBroker(id);
    await until("the broker that has lost the folder ends", async () => !cluster.running.has(last));
    expect(readFileSync(cluster.folder.logPath(last), "utf8")).toContain(`the logs ${topic}-0 are missing`);
    for (const id of [last, others[1]!]) cluster.startBroker(id);
    await cluster.ready({ timeoutMs: 60_000 });
    await inSync(running.admin, topic, 3);
    expect(await load.verdict()).toMatchObject(intact);
  });

  it("and a lost folder together need one restart", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 1, settings });
    const { cluster, admin } = running;
    await createTopic(admin, topic, 2, 1);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    for (const partition of [0, 1]) await producer.send({ topic, partition, value: "gone" });
    await cluster.stopBroker(1);
    rmSync(segmentsOf(folderOf(running, 1, 0)).at(-1)!);
    rmSync(folderOf(running, 1, 1), { recursive: true });
    cluster.startBroker(1);
    await until("the broker that has lost the folder ends", async () => !cluster.running.has(1));
    cluster.startBroker(1);
    await cluster.ready({ timeoutMs: 60_000 });
    await until("both logs are salvaged", () => setAside(running, 1).length === 2);
  });

  it("of a single broker takes no other partition offline", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 1, settings });
    const { cluster, admin } = running;
    await createTopic(admin, topic, 2, 1);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    for (const partition of [0, 1]) await producer.send({ topic, partition, value: "kept" });
    await cluster.stopBroker(1);
    rmSync(segmentsOf(folderOf(running, 1, 0)).at(-1)!);
    cluster.startBroker(1);
    await cluster.ready({ timeoutMs: 60_000 });
    const leaders = async (): Promise<number[]> =>
      (await admin.describeTopics([topic]))[0]!.partitions.map(({ leader }) => leader ?? -1);
    await expect.poll(leaders).toEqual([-1, 1]);
    expect(await producer.send({ topic, partition: 1, value: "next" })).toMatchObject({ offset: 1 });
  });

  it("in a cold segment of a running leader", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 3, settings });
    const load = await loaded(running);
    const leader = await leaderOf(running, 0);
    const folder = folderOf(running, leader, 0);
    expect(segmentsOf(folder).length).toBeGreaterThan(2);
    await floodAppendCache(running, leader);
    damage(segmentsOf(folder)[0]!);
    // The consumer gets no damaged record, and continues at the next leader.
    expect(await load.verdict(), "while running").toMatchObject({
      duplicated: [],
      outOfOrder: [],
      foreign: [],
    });
    await until("the broker with the damaged disk ends", async () => {
      if (!running.cluster.running.has(leader)) return true;
      // On a slow machine another broker may lead by now. Then nothing reads the damaged segment: make this
      // broker the leader again, and read again.
      await running.admin.electLeaders({ election: "preferred" }).catch(() => undefined);
      await load.verdict().catch(() => undefined);
      return false;
    });
    running.cluster.startBroker(leader);
    await running.cluster.ready({ timeoutMs: 60_000, only: leader });
    await inSync(running.admin, topic, 3);
    expect(setAside(running, leader)).toHaveLength(1);
    await load.progress(100);
    await load.stop();
    expect(await load.verdict()).toMatchObject(intact);
  });

  it("in the file that names a log's topic", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 3, settings });
    const load = await loaded(running);
    await load.stop();
    await waitForRecoveryPoint(running, 2, load.acknowledged.size);
    await running.cluster.kill(2);
    const file = join(folderOf(running, 2, 0), "partition.metadata");
    const descriptor = openSync(file, "r+");
    writeSync(descriptor, "????", 0);
    writeSync(descriptor, "????", 12);
    closeSync(descriptor);
    running.cluster.startBroker(2);
    await running.cluster.ready({ timeoutMs: 60_000, only: 2 });
    await inSync(running.admin, topic, 3);
    // The checkpoint has the id too.
    expect(setAside(running, 2)).toEqual([]);
    expect(readFileSync(file, "utf8")).toMatch(/^version: 0\ntopic_id: /);
    expect(await load.verdict()).toMatchObject(intact);
  });
});
