// test: all brokers lose power at once, and with it everything that was not synced. No acknowledged record
// may be lost. As a check of the test itself, records must be lost on disks that ignore fsync.

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { realCodecs } from "../../base/real/codecs.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { createTopic, inSync, type RunningCluster, runCluster } from "./running-cluster.ts";

const topic = "orders";
const layer = fileURLToPath(new URL("./power-cut.ts", import.meta.url));

async function begin({ cluster, admin }: RunningCluster): Promise<SteadyLoad> {
  await createTopic(admin, topic, 6, 3);
  return new SteadyLoad({ bootstrap: cluster.bootstrap, topic, perSecond: 500, keys: 50 });
}

async function cut({ cluster }: RunningCluster, load: SteadyLoad, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await load.progress(500);
    await cutPower(cluster);
  }
}

async function cutPower(cluster: RunningCluster["cluster"]): Promise<void> {
  await Promise.all([1, 2, 3].map((id) => cluster.kill(id)));
  for (const id of [1, 2, 3]) cluster.startBroker(id);
  await cluster.ready({ timeoutMs: 60_000 });
}

/** Identifies each record of the topic in a broker's segment files, including those that it has set aside. */
function storedNumbers(path: string): string[] {
  return globSync(`**/${topic}-*/*.log`, { cwd: path }).flatMap((file) =>
    [...readBatches(readFileSync(join(path, file)), realCodecs)]
      .flatMap(({ records }) => records)
      .map(({ headers }) => String(headers.find(({ key }) => key === "number")!.value)),
  );
}

describe("power cuts of all brokers at once", () => {
  it("lose no acknowledged record", { timeout: 180_000 }, async () => {
    await using running = await runCluster({
      brokers: 3,
      environment: { NODE_OPTIONS: `--import=${layer}` },
    });
    const load = await begin(running);
    await cut(running, load, 3);
    await load.progress(200);
    await load.stop();
    const found = await load.verdict();
    expect(found).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], foreign: [], holds: true });
    await inSync(running.admin, topic, 3);
  });

  it("lose no committed offset, under flush policy os too", { timeout: 180_000 }, async () => {
    await using running = await runCluster({
      brokers: 3,
      environment: { NODE_OPTIONS: `--import=${layer}` },
      settings: { "ottla.flush.policy": "os", "offsets.topic.num.partitions": "3" },
    });
    const { cluster, admin } = running;
    await createTopic(admin, topic, 1, 3);
    const groups = Array.from({ length: 12 }, (_, number) => `group-${number}`);
    for (let offset = 1; offset <= 3; offset++) {
      // All commits are acknowledged before the power cut.
      for (const group of groups) await admin.alterGroupOffsets(group, [{ topic, partition: 0, offset }]);
      await cutPower(cluster);
      await inSync(admin, "__consumer_offsets", 3);
      for (const group of groups) {
        const [found] = await admin.listGroupOffsets(group);
        expect([group, found?.offset]).toEqual([group, offset]);
      }
    }
  });

  it("lose acknowledged records if fsync does nothing", { timeout: 180_000 }, async () => {
    await using running = await runCluster({
      brokers: 3,
      // The sync journal would restore the records.
      environment: { NODE_OPTIONS: `--import=${layer}`, OTTLA_TEST_IGNORE_SYNC: `/${topic}-,/sync-journal.` },
    });
    const load = await begin(running);
    const { cluster } = running;
    await load.progress(500);
    await load.stop();
    await cutPower(cluster);
    // Running brokers would move damaged logs aside while they are read.
    await Promise.all([1, 2, 3].map((id) => cluster.kill(id)));
    // A log that ends before its recovery point is not served at all, so a consumer would only time out.
    const stored = [1, 2, 3].flatMap((id) => storedNumbers(cluster.folder.dataPath(id)));
    expect(new Set(stored).size).toBeLessThan(load.acknowledged.size);
  });
});
