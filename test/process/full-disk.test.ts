// test: a real disk that fills up (a small tmpfs) under load: the broker refuses records, says why, and
// accepts them again when there is room. No acknowledged record is lost. Needs root on Linux, otherwise it
// is skipped.
import { spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { SteadyLoad } from "../../cli/failover/steady-load.ts";
import { Producer } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { createTopic, runCluster } from "./running-cluster.ts";

const mount = mkdtempSync(join(tmpdir(), "ottla-full-"));
const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=64m", "tmpfs", mount]).status === 0;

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
  const deadline = performance.now() + 30_000;
  while (performance.now() < deadline) {
    const value = Buffer.alloc(5_000, "x");
    const outcome = await producer.send({ topic: "orders", value }).catch((error: Error) => error);
    if (outcome instanceof Error) return;
  }
  throw new Error("a broker on a full disk accepted records for 30 s");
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

describe("a full disk", skipWhen(mounted ? null : "only root on Linux can mount a tmpfs"), () => {
  afterAll(() => {
    spawnSync("umount", [mount]);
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
    const hasty = { deliveryTimeoutMs: 3_000, requestTimeoutMs: 1_000, maxBlockMs: 3_000 };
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
});
