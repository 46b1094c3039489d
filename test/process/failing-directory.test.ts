// test: a system call on one file in one of a broker's two log directories fails (with strace). The broker
// stops using that directory, continues with the other, and no acknowledged record is lost. Skipped, with a
// message, if strace cannot attach.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { ClusterFolder } from "../../tools/cli/launch/cluster-folder.ts";
import { skipWhen } from "../parts/missing.ts";
import { createTopic, inSync, runCluster, temporaryFolder } from "./running-cluster.ts";
import { InjectedCalls, missingStrace } from "./system-calls.ts";

const topic = "orders";
const victim = 2;

describe("a failing call in one of two log directories", skipWhen(missingStrace), () => {
  it.each([
    ["fsync", "error=EIO"],
    ["pwrite64", "error=EIO"],
    ["fsync", "error=ENOSPC"],
  ])(
    "%s, %s: the broker stops using that directory, and continues",
    { timeout: 180_000 },
    async (calls, what) => {
      using scratch = temporaryFolder("ottla-directory-");
      const path = join(scratch.path, "cluster");
      const folder = new ClusterFolder(path);
      const second = (id: number): string => join(scratch.path, `second-of-${id}`);
      await using running = await runCluster({
        brokers: 3,
        path,
        settingsOf: ({ id }) => ({ "log.dirs": `${folder.dataPath(id)},${second(id)}` }),
      });
      const { cluster, admin } = running;
      await createTopic(admin, topic, 6, 3);
      const load = new SteadyLoad({ bootstrap: cluster.bootstrap, topic, perSecond: 500, keys: 60 });
      await load.progress(300);
      const partition = readdirSync(second(victim)).find((name) => name.startsWith(`${topic}-`))!;
      const file = join(second(victim), partition, "00000000000000000000.log");
      const child = cluster.running.get(victim)!;
      const log = (): string => readFileSync(cluster.folder.logPath(victim), "utf8");
      const injected = await InjectedCalls.begin({ pid: child.pid, calls, what, path: file });
      try {
        const deadline = performance.now() + 60_000;
        while (!log().includes("log directory failed; this process stops using it")) {
          if (performance.now() > deadline)
            throw new Error(`no directory failed within 60 s: ${log().slice(-2_000)}`);
          await load.progress(20);
        }
      } finally {
        expect(await injected.release()).toBeGreaterThan(0);
      }
      await inSync(admin, topic, 3);
      await load.progress(300);
      await load.stop();
      expect(child.exit).toBe(null);
      expect(load.failures).toEqual([]);
      expect(await load.verdict()).toMatchObject({
        missing: [],
        duplicated: [],
        outOfOrder: [],
        holds: true,
      });
      const directories = (await admin.describeLogDirs()).filter(({ brokerId }) => brokerId === victim);
      expect(directories.map((one) => [one.path === second(victim), one.error === null])).toEqual([
        [false, true],
        [true, false],
      ]);
    },
  );
});
