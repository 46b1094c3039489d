// test: when writes fail although every broker answers and is in sync, the status check, the tools that poll
// and the node's own warnings all say so, and name the broker to look at.
import { describe, expect, it } from "vitest";
import { ClusterProbe } from "../../tools/operations/status/cluster-probe.ts";
import { HealthWatch } from "../../tools/operations/status/health-watch.ts";
import { clusterStatus } from "../../tools/operations/status/inspect-cluster.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

/** No follower leaves the ISR, and no leader hands over, while a test runs. */
const longTimeouts = { "replica.lag.time.max.ms": 600_000, "ottla.log.dir.reserve.bytes": 0 };

/** Brokers 4 and 5 are no voters, so their disks do not affect the controllers. */
async function startCluster(settings: Record<string, number> = longTimeouts): Promise<VirtualBrokers> {
  const cluster = await VirtualBrokers.start(5, settings);
  const configs = { "min.insync.replicas": 2, "flush.messages": 1 };
  await cluster.run(
    cluster.admin.createTopics([{ name: "salaries", replicaAssignments: [[4, 5]], configs }]),
  );
  expect(await cluster.write("salaries", 100)).toBe(true);
  return cluster;
}

async function statusOf(cluster: VirtualBrokers): Promise<string[]> {
  const { env, bootstrap } = cluster;
  const { findings } = await cluster.run(clusterStatus(env, { bootstrap }, { command: (args) => args }));
  return findings.flatMap(({ kind, text }) => (kind === "note" ? [] : [text]));
}

async function polledOf(cluster: VirtualBrokers): Promise<string[]> {
  const probe = new ClusterProbe(cluster.env, { bootstrap: cluster.bootstrap });
  const watch = new HealthWatch(cluster.env.clock, probe);
  const responses = await cluster.run(Promise.all([probe.brokers(), probe.topics(), probe.quorum()]));
  const probed = { cluster: responses[0], topics: responses[1], quorum: responses[2] };
  await cluster.run(watch.refresh(probed));
  probe.close();
  return watch.health(probed).findings.map(({ kind, text }) => (kind === "note" ? `note: ${text}` : text));
}

const warningsOf = (cluster: VirtualBrokers, id: number): string[] =>
  cluster.node(id).running!.problems.warnings();

describe("health", () => {
  it.each([
    ["the leader's fsync hangs", 4, "hung"],
    ["a follower's fsync hangs", 5, "hung"],
    ["a follower cannot append", 5, "full"],
  ] as const)("shows stalled writes while %s, and nothing afterwards", async (_, id, fault) => {
    const cluster = await startCluster();
    expect([await statusOf(cluster), await polledOf(cluster)]).toEqual([[], []]);
    const { faults } = cluster.node(id).machine.disk;
    // Its metadata log is spared, so that nothing else is wrong with the broker.
    if (fault === "hung") faults.hungPaths.add("/data/salaries-0");
    else cluster.leaveFree(id, 400_000);
    expect(await cluster.write("salaries", 500_000)).toBe(false);
    await cluster.world.runFor(4_000);

    const stalled = expect.stringMatching(
      new RegExp(`^broker 4: writes to 1 partition .* \\d+ s \\(salaries-0\\)\\. .* for broker ${id}: check`),
    );
    expect(await statusOf(cluster)).toContainEqual(stalled);
    expect(await polledOf(cluster)).toContainEqual(stalled);
    expect(warningsOf(cluster, 4)).toEqual([expect.stringContaining("have not been committed")]);
    expect(warningsOf(cluster, 4).join()).not.toContain("salaries");

    faults.hungPaths.clear();
    cluster.leaveFree(id, 2 ** 40);
    expect(await cluster.write("salaries", 100)).toBe(true);
    expect([await statusOf(cluster), await polledOf(cluster), warningsOf(cluster, 4)]).toEqual([[], [], []]);
  });

  it("shows too few replicas on the leader, and once in the status", async () => {
    const cluster = await startCluster();
    cluster.node(5).crash({ kind: "process" });
    await cluster.until("the leader warns", () => warningsOf(cluster, 4).length > 0);
    expect(warningsOf(cluster, 4)).toEqual([expect.stringContaining("acks=all to 1 partition are refused")]);
    const problems = await statusOf(cluster);
    expect(problems.filter((text) => text.includes("min.insync.replicas"))).toHaveLength(1);
    expect((await polledOf(cluster)).slice(1)).toEqual(problems.slice(1));
  });

  it("shows a kind of problem that the tools do not know, even of a fenced broker", async () => {
    const cluster = await startCluster();
    const { problems } = cluster.node(5).running!;
    problems.add(() => [
      { kind: "new", text: "it smokes. Unplug it", detail: "salaries-0" },
      { kind: "newer", text: "it hums", isNote: true },
    ]);
    const smoke = "broker 5: it smokes (salaries-0). Unplug it";
    expect(await statusOf(cluster)).toEqual([smoke]);
    expect(await polledOf(cluster)).toEqual([smoke, "note: broker 5: it hums"]);
    expect(warningsOf(cluster, 5)).toEqual(["it smokes. Unplug it"]);

    for (const id of [1, 2, 3]) cluster.world.fabric.setFirewall("n5", `n${id}`, "refuse");
    await cluster.until("it is fenced", () => cluster.node(1).running!.image.brokers.get(5)!.fenced);
    expect((await statusOf(cluster)).slice(0, 2)).toEqual([smoke, expect.stringContaining("is fenced")]);
  });
});

it("waits for a broker that starts late, if it is asked to wait", async () => {
  const cluster = await startCluster({});
  const { env, bootstrap } = cluster;
  cluster.node(5).crash({ kind: "process" });
  await cluster.world.runFor(3_000);
  env.clock.after(20_000, () => cluster.node(5).start());
  const options = { command: (args: string) => args, waitMs: 60_000 };
  const { findings } = await cluster.run(clusterStatus(env, { bootstrap }, options));
  expect(findings.filter(({ kind }) => kind !== "note")).toEqual([]);
});
