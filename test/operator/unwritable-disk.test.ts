// test: a real disk that has free space, but no inodes, or is read-only. /healthz, `cluster status` and
// `watch` name the cause, the probes that restart a node or take it out of service stay green, and the advice
// works. Needs root on Linux, otherwise it is skipped.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, afterEach, describe, expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { ClusterFolder } from "../../tools/cli/launch/cluster-folder.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla } from "../process/command.ts";
import { inSync, type RunningCluster, runCluster } from "../process/running-cluster.ts";

const root = mkdtempSync(join(tmpdir(), "ottla-unwritable-"));
const mount = join(root, "disk");
const data = join(mount, "data");
mkdirSync(mount);
const run = (...args: string[]): boolean => spawnSync(args[0]!, args.slice(1)).status === 0;
const isMounted = run("mount", "-t", "tmpfs", "-o", "size=256m,nr_inodes=400", "tmpfs", mount);
if (!isMounted) rmSync(root, { recursive: true });
const pollOptions = { timeout: 60_000, interval: 200 };
const hasty = { deliveryTimeoutMs: 3_000, requestTimeoutMs: 1_000 };
const value = Buffer.alloc(600_000);

let running: RunningCluster;

async function get(path: string): Promise<[number, string]> {
  const response = await fetch(`http://${running.cluster.brokers.at(-1)!.http}${path}`);
  return [response.status, await response.text()];
}

async function expectProblem(cause: RegExp, kind: string): Promise<void> {
  const text = expect.stringMatching(cause);
  await expect.poll(() => get("/healthz"), pollOptions).toEqual([503, text]);
  expect((await get("/healthz"))[1]).not.toContain("salaries");
  expect(await get("/readyz")).toEqual([200, text]);
  expect(await get("/livez")).toEqual([200, "ok\n"]);
  expect((await get("/metrics"))[1]).toContain(`ottla_node_problems{kind="${kind}"} 1`);
  const where = ["--bootstrap", running.cluster.bootstrap];
  const [status, watch] = await Promise.all([
    ottla(["cluster", "status", ...where]),
    ottla(["watch", "--once", "--json", ...where]),
  ]);
  expect(status).toMatchObject({ code: 1, err: text });
  expect(JSON.parse(watch.out).problems).toContainEqual(text);
}

const untilHealthy = () => expect.poll(() => get("/healthz"), pollOptions).toEqual([200, "ready\n"]);

/** A new broker has ballast and a checkpoint to write. After those, only its probe touches the directory. */
async function untilIdle(): Promise<void> {
  await untilHealthy();
  const isIdle = async (): Promise<boolean> => {
    const { highWatermark } = await running.admin.describeQuorum();
    const checkpoint = readFileSync(join(data, "replication-offset-checkpoint"), "utf8");
    return checkpoint.includes(`metadata:end 0 ${highWatermark} `) && existsSync(join(data, ".ballast"));
  };
  await expect.poll(isIdle, pollOptions).toBe(true);
}

/** Repeats until the broker notices, because its temporary files give inodes back. */
async function takeInodes(): Promise<void> {
  const take = async (): Promise<number> => {
    expect(() => {
      for (let name = readdirSync(mount).length; ; name++) writeFileSync(join(mount, String(name)), "");
    }).toThrow("ENOSPC");
    return (await get("/healthz"))[0];
  };
  await expect.poll(take, pollOptions).toBe(503);
}

describe(
  "a disk with free space",
  skipWhen(isMounted ? null : "only root on Linux can mount a tmpfs"),
  () => {
    afterEach(async () => {
      await running?.[Symbol.asyncDispose]();
      run("umount", data);
      for (const name of readdirSync(mount)) rmSync(join(mount, name), { recursive: true });
    }, 60_000);

    afterAll(() => {
      run("umount", mount);
      rmSync(root, { recursive: true, force: true });
    });

    it("that is read-only is reported before and after a write to it", { timeout: 180_000 }, async () => {
      const path = join(root, "single");
      // A node stops if it cannot write to the first directory, which has its metadata.
      const settings = { "log.dirs": `${new ClusterFolder(path).dataPath(1)},${data}` };
      running = await runCluster({ brokers: 1, path, settings });
      await untilIdle();
      // The file system itself cannot be made read-only while files are open.
      expect(run("mount", "--bind", "-o", "ro", data, data)).toBe(true);
      await expectProblem(/data cannot be written \(.*EROFS\)\. Mount its file system/, "disk-unwritable");

      await running.admin.createTopics([{ name: "salaries", partitions: 2, replicationFactor: 1 }]);
      await using producer = new Producer({ bootstrap: running.cluster.bootstrap, ...hasty });
      await Promise.allSettled(
        [0, 1].map((partition) => producer.send({ topic: "salaries", partition, value })),
      );
      await expectProblem(/data has failed with EROFS, and its replicas are offline/, "directory-failed");
    });

    it("and no inodes is reported, survives a deletion of records, and recovers once a topic is deleted", {
      timeout: 180_000,
    }, async () => {
      const folder = new ClusterFolder(join(root, "three"));
      mkdirSync(data);
      mkdirSync(dirname(folder.dataPath(3)), { recursive: true });
      symlinkSync(data, folder.dataPath(3));
      running = await runCluster({
        brokers: 3,
        path: folder.path,
        settings: { "replica.lag.time.max.ms": "2000" },
        settingsOf: ({ id }) => (id === 3 ? { "log.dirs": data } : {}),
      });
      const { admin, cluster } = running;
      const configs = { "segment.bytes": 1_048_576, "file.delete.delay.ms": 0 };
      await admin.createTopics([
        { name: "salaries", replicaAssignments: [[1, 2, 3]], configs },
        { name: "spare", replicaAssignments: Array(4).fill([3]) },
      ]);
      await using producer = new Producer({ bootstrap: cluster.bootstrap });
      await producer.send({ topic: "salaries", value });
      for (const partition of [0, 1, 2, 3]) await producer.send({ topic: "spare", partition, value: "x" });
      await takeInodes();
      for (let n = 0; n < 3; n++) await producer.send({ topic: "salaries", value });
      await expectProblem(/data refuses writes .* out of inodes/, "disk-no-room");

      // The follower's log now ends below the leader's start, and it has no inode for a new segment.
      await admin.deleteRecords([{ topic: "salaries", partition: 0, before: "all" }]);
      await expectProblem(/data refuses writes .* out of inodes/, "disk-no-room");
      await admin.deleteTopics(["spare"]);
      await producer.send({ topic: "salaries", value });
      await inSync(admin, "salaries", 3);
      await untilHealthy();
      expect(cluster.running.size).toBe(3);
    });
  },
);
