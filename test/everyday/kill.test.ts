// test: `kill -9` of a partition leader under load, with real processes.
import { describe, expect, it } from "vitest";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { createTopic, inSync, runCluster } from "../process/running-cluster.ts";

describe("a killed leader", () => {
  it("loses no acknowledged record, and gets in sync again", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    await createTopic(admin, "orders", 3, 3);
    const load = new SteadyLoad({ bootstrap: cluster.bootstrap, topic: "orders", perSecond: 500, keys: 20 });
    await load.progress(200);
    const [topic] = await admin.describeTopics(["orders"]);
    const leader = topic?.partitions[0]?.leader ?? 0;
    expect(leader).toBeGreaterThan(0);
    await cluster.kill(leader);
    await load.progress(200);
    cluster.startBroker(leader);
    await cluster.ready({ timeoutMs: 60_000, only: leader });
    await inSync(admin, "orders", 3);
    await load.stop();
    expect(load.failures).toEqual([]);
    const found = await load.verdict();
    expect(found).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], foreign: [], holds: true });
    expect(found.read).toBeGreaterThanOrEqual(400);
  });
});
