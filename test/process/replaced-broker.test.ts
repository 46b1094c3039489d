// test: brokers that do not return, and brokers that return with an empty disk. Their replicas are copied
// to other brokers, or to them, and no acknowledged record is lost.
import { rmSync } from "node:fs";
import { describe, expect, it } from "vitest";
import type { Admin } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { ottla, ottlaJson } from "./command.ts";
import { createTopic, inSync, runCluster } from "./running-cluster.ts";

const topic = "orders";

async function brokersWithReplicas(admin: Admin): Promise<Set<number>> {
  const described = await admin.describeTopics([topic]);
  return new Set(described.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)));
}

async function waitForReplicasOn(admin: Admin, expected: string): Promise<void> {
  const brokers = async () => [...(await brokersWithReplicas(admin))].sort().join();
  await expect.poll(brokers, { timeout: 60_000 }).toBe(expected);
}

describe("a broker that does not return", () => {
  it("is replaced by the other brokers after ottla.broker.replace.after.ms", {
    timeout: 120_000,
  }, async () => {
    await using running = await runCluster({
      brokers: 4,
      settings: { "ottla.broker.replace.after.ms": "2000" },
    });
    const { cluster, admin } = running;
    await createTopic(admin, topic, 12, 3);
    expect([...(await brokersWithReplicas(admin))].sort()).toEqual([1, 2, 3, 4]);
    const load = new SteadyLoad({ bootstrap: cluster.bootstrap, topic, perSecond: 300, keys: 50 });
    await load.progress(300);
    await cluster.kill(4);
    await waitForReplicasOn(admin, "1,2,3");
    await inSync(admin, topic, 3);
    await load.progress(300);
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
  });

  it("is drained and removed by hand; until then a rebalance is refused", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 4 });
    const { cluster, admin } = running;
    const at = ["--bootstrap", cluster.bootstrap];
    await createTopic(admin, topic, 12, 3);
    await cluster.kill(4);
    // Wait until the broker is fenced, and clients no longer see it.
    for (let count = 4; count > 3; ) {
      count = (await admin.describeCluster()).brokers.length;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    const refused = await ottla(["cluster", "rebalance", ...at]);
    expect([refused.code, refused.err]).toEqual([1, expect.stringContaining("broker drain 4")]);
    expect((await ottla(["broker", "remove", "4", ...at])).err).toContain("replicas");
    await ottlaJson(["broker", "drain", "4", ...at]);
    expect(await ottlaJson(["broker", "remove", "4", ...at])).toEqual({ removed: 4, wasVoter: true });
    expect([...(await brokersWithReplicas(admin))].sort()).toEqual([1, 2, 3]);
    expect((await admin.describeQuorum()).voters.map(({ id }) => id).sort()).toEqual([1, 2, 3]);
  });
});

describe("a broker that returns with an empty disk and the same id", () => {
  it("copies its replicas, and votes only after it is added as a voter again", {
    timeout: 120_000,
  }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    await createTopic(admin, topic, 6, 3);
    const load = new SteadyLoad({ bootstrap: cluster.bootstrap, topic, perSecond: 300, keys: 50 });
    await load.progress(300);
    await cluster.kill(2);
    rmSync(cluster.folder.dataPath(2), { recursive: true });
    await load.progress(300);
    cluster.startBroker(2);
    await cluster.ready({ timeoutMs: 60_000, only: 2 });
    await inSync(admin, topic, 3);
    const quorum = await admin.describeQuorum();
    const [observer] = quorum.observers.filter(({ id }) => id === 2);
    expect(observer?.directoryId).not.toBe(quorum.voters.find(({ id }) => id === 2)?.directoryId);
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
  });
});
