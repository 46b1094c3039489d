// test: a cluster grows from three brokers to five and shrinks again while everything is at work, with the
// commands that users have. One broker is drained, and one is lost for good. Partitions are spread evenly.

import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import type { Admin } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { EverythingAtWork, fewPartitions } from "../operator/everything-at-work.ts";
import { until } from "../support/until.ts";
import { onlyClusterName, ottla, ottlaJson, type RunningCommand, runCommand } from "./command.ts";
import { createTopic, inSync, runCluster, temporaryFolder } from "./running-cluster.ts";

const topic = "orders";

interface ClusterStatus {
  brokers: { id: number; leads: number; replicas: number }[];
  underReplicated: number;
  offline: number;
}

async function waitForBroker(admin: Admin, id: number, broker: RunningCommand): Promise<void> {
  const isThere = async (): Promise<boolean> =>
    (await admin.describeCluster()).brokers.some((one) => one.id === id);
  await until(`broker ${id} is part of the cluster`, isThere, { retriesErrors: true, state: broker.output });
}

/** 0 if all counts are equal, 0.5 if the largest is 50% above the smallest. */
function unevenness(counts: readonly number[]): number {
  return Math.max(...counts) / Math.min(...counts) - 1;
}

describe("scaling out and in", () => {
  it("from three brokers to five and back under load", { timeout: 480_000 }, async () => {
    using folder = temporaryFolder("ottla-scale-");
    await using running = await runCluster({ brokers: 3, schemas: true, settings: fewPartitions });
    const { cluster, admin } = running;
    const { bootstrap } = cluster;
    const at = ["--bootstrap", bootstrap];
    await createTopic(admin, topic, 30, 3);
    await createTopic(admin, "quiet", 20, 2);
    const load = new SteadyLoad({ bootstrap, topic, perSecond: 500, keys: 100 });
    await using work = await EverythingAtWork.start({ bootstrap });

    const port = await freeFirstPort("127.0.0.1", 2);
    const join4 = ["broker", "join", "4", "--data", join(folder.path, "four"), "--port", String(port)];
    const join5 = ["broker", "join", "5", "--data", join(folder.path, "five"), "--port", String(port + 10)];
    await using four = runCommand([...join4, "--controller", ...at]);
    await using five = runCommand([...join5, ...at]);
    await waitForBroker(admin, 4, four);
    await waitForBroker(admin, 5, five);
    const voter = async (): Promise<boolean> =>
      (await ottla(["cluster", "add-voter", "4", ...at])).code === 0;
    await until("broker 4 votes", voter, { retriesErrors: true, state: four.output });

    const plan = await ottlaJson<{ moves: unknown[] }>(["cluster", "rebalance", ...at]);
    expect(plan.moves.length).toBeGreaterThan(0);
    expect((await ottlaJson<ClusterStatus>(["cluster", "status", ...at])).brokers.at(-1)!.replicas).toBe(0);
    await ottlaJson(["cluster", "rebalance", "--execute", ...at]);
    const grown = await ottlaJson<ClusterStatus>(["cluster", "status", ...at]);
    expect(grown.brokers.map(({ id }) => id)).toEqual([1, 2, 3, 4, 5]);
    expect(unevenness(grown.brokers.map(({ replicas }) => replicas))).toBeLessThan(0.1);
    expect(unevenness(grown.brokers.map(({ leads }) => leads))).toBeLessThan(0.1);
    expect(await ottlaJson(["cluster", "rebalance", ...at])).toMatchObject({ moves: [] });
    await work.progress();

    // The new brokers do not serve the schema registry.
    const warningsOf = async (...ids: string[]) =>
      (await ottla(["broker", "drain", ...ids, "--dry-run", ...at])).err;
    expect(await warningsOf("1", "2", "3")).toContain("no other running broker serves the schema registry");
    expect(await warningsOf("1")).toMatch(onlyClusterName);

    process.kill(five.pid, "SIGKILL");
    await work.progress();
    await ottlaJson(["broker", "drain", "5", ...at]);
    expect(await ottlaJson(["broker", "remove", "5", ...at])).toEqual({ removed: 5, wasVoter: false });
    await work.progress();

    await ottlaJson(["broker", "drain", "4", ...at]);
    expect((await ottla(["broker", "remove", "4", ...at])).code).toBe(1);
    expect(await four.stop(), four.output()).toBe(0);
    expect(await ottlaJson(["broker", "remove", "4", ...at])).toEqual({ removed: 4, wasVoter: true });
    const shrunk = await ottlaJson<ClusterStatus>(["cluster", "status", ...at]);
    expect(shrunk).toMatchObject({ underReplicated: 0, offline: 0 });
    expect(shrunk.brokers.map(({ id }) => id)).toEqual([1, 2, 3]);
    expect(unevenness(shrunk.brokers.map(({ replicas }) => replicas))).toBeLessThan(0.1);
    expect((await admin.describeQuorum()).voters.map(({ id }) => id).sort()).toEqual([1, 2, 3]);
    await inSync(admin, topic, 3);
    await work.finish();
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
  });
});
