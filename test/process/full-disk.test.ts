// test: a real disk that fills up (a small tmpfs) under load: the broker refuses records, says why, and
// accepts them again when there is room. No acknowledged record is lost. Groups and open transactions
// continue meanwhile, and the broker starts with no byte free. Needs root on Linux, otherwise it is skipped.
import { spawnSync } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, afterEach, describe, expect, it, vi } from "vitest";
import { Consumer, Producer } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { ClusterFolder } from "../../tools/cli/launch/cluster-folder.ts";
import { skipWhen } from "../parts/missing.ts";
import { until } from "../support/until.ts";
import { createTopic, type RunningCluster, runCluster } from "./running-cluster.ts";

const mount = mkdtempSync(join(tmpdir(), "ottla-full-"));
const elsewhere = mkdtempSync(join(tmpdir(), "ottla-full-logs-"));
const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=96m", "tmpfs", mount]).status === 0;

/** Fills the rest of the disk. */
function fill(file: string): void {
  const descriptor = openSync(file, "w");
  const chunk = Buffer.alloc(256 * 1024);
  try {
    for (;;) writeSync(descriptor, chunk);
  } catch {
    closeSync(descriptor);
  }
}

/** Sends until a record is refused. */
async function refused(producer: Producer): Promise<void> {
  const value = Buffer.alloc(5_000, "x");
  const fails = () =>
    producer.send({ topic: "orders", value }).then(
      () => false,
      () => true,
    );
  await until("a broker on a full disk refuses records", fails, { timeoutMs: 30_000, intervalMs: 0 });
}

/** Waits until the count stays the same for two seconds. */
async function untilConstant(count: () => number): Promise<void> {
  const deadline = performance.now() + 30_000;
  for (let before = -1; performance.now() < deadline; ) {
    if (before === count()) return;
    before = count();
    await new Promise((resolve) => setTimeout(resolve, 2_000));
  }
  throw new Error("a broker on a full disk still acknowledged records after 30 s");
}

const MiB = 1024 * 1024;
const pollOptions = { timeout: 30_000, interval: 100 };
const hasty = { deliveryTimeoutMs: 3_000, requestTimeoutMs: 1_000, maxBlockMs: 3_000 };

function freeBytes(): number {
  const { bavail, bsize } = statfsSync(mount);
  return bavail * bsize;
}

/** Takes space until only `bytes` are free. */
function leaveFree(bytes: number): void {
  writeFileSync(join(mount, "filler"), Buffer.alloc(freeBytes() - bytes), { flag: "a" });
}

/** Brokers with their data on the small disk, and their own logs elsewhere. */
async function brokersOnMount(brokers: number): Promise<RunningCluster> {
  const folder = new ClusterFolder(mkdtempSync(join(elsewhere, "cluster-")));
  for (let id = 1; id <= brokers; id++) {
    mkdirSync(join(mount, `data-${id}`));
    mkdirSync(dirname(folder.dataPath(id)), { recursive: true });
    symlinkSync(join(mount, `data-${id}`), folder.dataPath(id));
  }
  const running = await runCluster({
    brokers,
    path: folder.path,
    settings: {
      "log.retention.check.interval.ms": "500",
      "offsets.topic.num.partitions": "2",
      "transaction.state.log.num.partitions": "2",
    },
    settingsOf: ({ id }) => ({ "log.dirs": join(mount, `data-${id}`) }),
  });
  for (const { id } of running.cluster.brokers)
    await vi.waitFor(() => expect(existsSync(join(mount, `data-${id}`, ".ballast"))).toBe(true), pollOptions);
  return running;
}

async function get({ cluster }: RunningCluster, path: string): Promise<{ status: number; text: string }> {
  const response = await fetch(`http://${cluster.broker(1).http}${path}`);
  return { status: response.status, text: await response.text() };
}

/** Joins a group, reads committed records up to the value `last`, and commits. */
async function readAndCommit(bootstrap: string, groupId: string, last: string): Promise<void> {
  await using consumer = new Consumer({
    bootstrap,
    groupId,
    offsetReset: "earliest",
    autoCommit: false,
    isolation: "readCommitted",
  });
  await consumer.subscribe(["orders"]);
  for await (const record of consumer.records({ signal: AbortSignal.timeout(30_000) })) {
    if (String(record.value) !== last) continue;
    await consumer.commit([{ topic: "orders", partition: record.partition, offset: record.offset + 1 }]);
    return;
  }
  throw new Error(`group ${groupId} did not get "${last}"`);
}

describe("a full disk", skipWhen(mounted ? null : "only root on Linux can mount a tmpfs"), () => {
  afterEach(() => {
    for (const name of readdirSync(mount)) rmSync(join(mount, name), { recursive: true });
  });
  afterAll(() => {
    spawnSync("umount", [mount]);
    rmSync(elsewhere, { recursive: true, force: true });
    rmSync(mount, { recursive: true, force: true });
  });

  it("makes the broker refuse records, and say why, until there is room", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 1, path: mount });
    const { cluster, admin } = running;
    await createTopic(admin, "orders", 3, 1);
    const load = new SteadyLoad({ bootstrap: cluster.bootstrap, topic: "orders", perSecond: 300, keys: 20 });
    await load.progress(300);
    const ballast = join(mount, "ballast");
    fill(ballast);
    const producer = new Producer({ bootstrap: cluster.bootstrap, ...hasty });
    // The last page of a segment may have room, and the broker may not know yet that the disk is full.
    await refused(producer);
    await untilConstant(() => load.acknowledged.size);
    await producer.close();
    expect(cluster.running.size).toBe(1);
    expect(readFileSync(cluster.folder.logPath(1), "utf8")).toContain("is full");
    rmSync(ballast);
    await load.progress(300);
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [] });
  });

  it("lets groups join and commit, and open transactions end, on all replicas", {
    timeout: 120_000,
  }, async () => {
    await using running = await brokersOnMount(3);
    const {
      admin,
      cluster: { bootstrap },
    } = running;
    await createTopic(admin, "orders", 1, 3);
    await using transactional = new Producer({ bootstrap, transactionalId: "open" });
    const transaction = transactional.beginTransaction();
    await transaction.send({ topic: "orders", value: "in transaction" });
    expect((await get(running, "/healthz")).status).toBe(200);

    leaveFree(14 * MiB);
    await using producer = new Producer({ bootstrap, ...hasty });
    await refused(producer);
    await expect(producer.send({ topic: "orders", value: "x" })).rejects.toThrow(/disk .* is full/);
    await transaction.commit();
    await readAndCommit(bootstrap, "first", "in transaction");
    const [offsets] = await admin.describeTopics(["__consumer_offsets"]);
    expect(offsets!.partitions.map(({ isr }) => isr.length)).toEqual([3, 3]);
    const warning = expect.stringMatching(/data-1 is full .* producers are refused, while/);
    expect(await get(running, "/readyz")).toEqual({ status: 200, text: warning });
    expect(await get(running, "/healthz")).toEqual({ status: 503, text: warning });
    expect((await get(running, "/metrics")).text).toMatch(/^ottla_log_dir_full{.*data-1.*} 1$/m);
  });

  it("refuses groups with an error before the metadata runs out of room", { timeout: 120_000 }, async () => {
    await using running = await brokersOnMount(1);
    const {
      admin,
      cluster: { bootstrap },
    } = running;
    await createTopic(admin, "orders", 1, 1);
    await using producer = new Producer({ bootstrap });
    await producer.send({ topic: "orders", value: "x" });
    await readAndCommit(bootstrap, "first", "x");

    leaveFree(3 * MiB);
    await vi.waitFor(
      async () => expect((await get(running, "/readyz")).text).toContain("neither join"),
      pollOptions,
    );
    await using consumer = new Consumer({ bootstrap, groupId: "second", apiTimeoutMs: 3_000 });
    const commit = () => consumer.commit([{ topic: "orders", partition: 0, offset: 1 }]);
    await vi.waitFor(() => expect(commit()).rejects.toThrow("KAFKA_STORAGE_ERROR"), pollOptions);
    for (const protocol of ["consumer", "classic"] as const) {
      await using member = new Consumer({
        bootstrap,
        groupId: protocol,
        groupProtocol: protocol,
        requestTimeoutMs: 3_000,
      });
      await member.subscribe(["orders"]);
      const read = async (): Promise<void> => {
        for await (const _ of member.records({ signal: AbortSignal.timeout(30_000) })) return;
      };
      await expect(read(), protocol).rejects.toThrow("KAFKA_STORAGE_ERROR");
    }
    await createTopic(admin, "metadata-has-room", 1, 1);
    rmSync(join(mount, "filler"));
    await vi.waitFor(commit, pollOptions);
  });

  it.each([
    ["stopBroker", "a deletion"],
    ["kill", "retention"],
  ] as const)(
    "starts with no byte free after %s, and recovers through %s",
    { timeout: 120_000 },
    async (stop, remedy) => {
      await using running = await brokersOnMount(1);
      const { admin, cluster } = running;
      await createTopic(admin, "orders", 1, 1);
      await createTopic(admin, "large", 1, 1);
      await using producer = new Producer({ bootstrap: cluster.bootstrap });
      await producer.send({ topic: "orders", value: "before" });
      for (let n = 0; n < 80; n++) await producer.send({ topic: "large", value: Buffer.alloc(MiB / 2) });
      if (stop === "kill") {
        // Whatever fills the disk also takes the room that the running broker makes.
        fill(join(mount, "first filler"));
        await vi.waitFor(() => expect(freeBytes()).toBeGreaterThan(MiB), pollOptions);
      }
      await cluster[stop](1);
      fill(join(mount, "filler"));
      expect(freeBytes()).toBe(0);

      cluster.startBroker(1);
      await cluster.ready({ timeoutMs: 30_000 });
      expect((await get(running, "/healthz")).status).toBe(503);
      if (stop === "stopBroker") await readAndCommit(cluster.bootstrap, "first", "before");
      const set = { "retention.ms": 1, "file.delete.delay.ms": 0 };
      if (remedy === "retention")
        await admin.alterConfigs([{ subject: { type: "topic", name: "large" }, set }]);
      else await admin.deleteTopics(["large"]);
      await producer.send({ topic: "orders", value: "after" });
      await readAndCommit(cluster.bootstrap, "second", "after");
      await vi.waitFor(async () => expect((await get(running, "/healthz")).status).toBe(200), pollOptions);
      await vi.waitFor(() => expect(existsSync(join(mount, "data-1", ".ballast"))).toBe(true), pollOptions);
    },
  );

  it("waits for room at a start without ballast files, and says so", { timeout: 120_000 }, async () => {
    await using running = await brokersOnMount(1);
    const { admin, cluster } = running;
    await cluster.stopBroker(1);
    // Without its store of snapshots, which is still empty, the broker has no old files to replace either.
    for (const name of [".ballast", ".ballast-start", "__cluster_metadata-0/snapshots"])
      rmSync(join(mount, "data-1", name), { recursive: true });
    fill(join(mount, "filler"));
    cluster.startBroker(1);
    const waiting = { status: 503, text: expect.stringMatching(/data-1 is full/) };
    await vi.waitFor(async () => expect(await get(running, "/readyz")).toEqual(waiting), pollOptions);
    rmSync(join(mount, "filler"));
    await cluster.ready({ timeoutMs: 30_000 });
    await createTopic(admin, "orders", 1, 1);
  });
});
