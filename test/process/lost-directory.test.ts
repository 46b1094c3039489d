// test: one of a broker's two disks fails under load. The broker continues with the other, and creates its
// lost replicas there again. They get in sync without a restart, and no acknowledged record is lost.
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { ClusterFolder } from "../../tools/cli/launch/cluster-folder.ts";
import { createTopic, inSync, runCluster, temporaryFolder } from "./running-cluster.ts";

const layer = fileURLToPath(new URL("./broken-disk-layer.ts", import.meta.url));
const topic = "orders";

it("a lost log directory: its replicas move to the other one", { timeout: 180_000 }, async () => {
  using folders = temporaryFolder("ottla-disks-");
  const disks = folders.path;
  const path = join(disks, "cluster");
  const folder = new ClusterFolder(path);
  const second = (id: number): string => join(disks, `second-of-${id}`);
  const broken = join(disks, "broken");
  await using running = await runCluster({
    brokers: 3,
    path,
    settingsOf: ({ id }) => ({ "log.dirs": `${folder.dataPath(id)},${second(id)}` }),
    environment: {
      NODE_OPTIONS: `--import=${layer}`,
      OTTLA_TEST_BROKEN_WHILE: broken,
      OTTLA_TEST_BROKEN_FOLDER: second(2),
    },
  });
  const { cluster, admin } = running;
  await createTopic(admin, topic, 8, 3);
  const load = new SteadyLoad({ bootstrap: cluster.bootstrap, topic, perSecond: 500, keys: 50 });
  await load.progress(500);
  const directoriesOf2 = async () => {
    const directories = await admin.describeLogDirs();
    return directories
      .filter(({ brokerId }) => brokerId === 2)
      .map((one) => ({ isSecond: one.path === second(2), works: !one.error, count: one.replicas.length }));
  };
  expect((await directoriesOf2()).map(({ count }) => count)).toEqual([4, 4]);
  writeFileSync(broken, "");
  await load.progress(500);
  // First the broker leaves the ISRs. Wait for the log message, since `inSync` alone could be too
  // early.
  const log = (): string => readFileSync(cluster.folder.logPath(2), "utf8");
  const deadline = performance.now() + 30_000;
  while (!log().includes("recreating a replica from a failed")) {
    if (performance.now() > deadline) throw new Error("no replica was created again within 30 s");
    await load.progress(20);
  }
  await inSync(admin, topic, 3);
  await load.progress(200);
  await load.stop();
  expect(cluster.running.size).toBe(3);
  expect(load.failures).toEqual([]);
  expect(await directoriesOf2()).toEqual([
    { isSecond: false, works: true, count: 8 },
    { isSecond: true, works: false, count: 0 },
  ]);
  expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
  // The disk works again. Its logs are old, so the replicas stay where they are.
  rmSync(broken);
  await cluster.stopBroker(2);
  cluster.startBroker(2);
  await cluster.ready({ timeoutMs: 60_000 });
  await inSync(admin, topic, 3);
  expect(await directoriesOf2()).toEqual([
    { isSecond: false, works: true, count: 8 },
    { isSecond: true, works: true, count: 0 },
  ]);
  await expect.poll(() => readdirSync(second(2)).filter((name) => name.endsWith("-aside"))).toHaveLength(4);
});

it("a folder that was moved to the other log directory is used there", async () => {
  using folders = temporaryFolder("ottla-disks-");
  const path = join(folders.path, "cluster");
  const first = new ClusterFolder(path).dataPath(1);
  const second = join(folders.path, "second");
  const settingsOf = (): Record<string, string> => ({ "log.dirs": `${first},${second}` });
  await using running = await runCluster({ brokers: 1, path, settingsOf });
  const { cluster, admin } = running;
  await createTopic(admin, topic, 2, 1);
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  for (const partition of [0, 1]) await producer.send({ topic, partition, value: "kept" });
  await cluster.stopBroker(1);
  const moved = readdirSync(second).find((name) => name.startsWith(topic))!;
  renameSync(join(second, moved), join(first, moved));
  cluster.startBroker(1);
  await cluster.ready({ timeoutMs: 30_000 });
  await inSync(admin, topic, 1);
  for (const partition of [0, 1])
    expect(await producer.send({ topic, partition, value: "next" })).toMatchObject({ offset: 1 });
  expect(readdirSync(first).filter((name) => name.startsWith(moved))).toEqual([moved]);
});
