// test: follows docs/operate/recovery.md with real processes, after two of three voters were lost.
import { readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Consumer, Producer, string, topic } from "../../client/index.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { ottla } from "../process/command.ts";
import { allInSync, runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { EverythingAtWork, fewPartitions } from "./everything-at-work.ts";

const settings = { ...fewPartitions, "controller.quorum.auto.join.enable": "true" };
const missing = /needs 2 of the voters 1, 2, 3, but node 1 does not answer and node 2 .*cluster recover/;
const long = { timeout: 400_000 };

const recover = (cluster: DevCluster, id: number, ...flags: string[]) =>
  ottla(["cluster", "recover", cluster.folder.dataPath(id), ...flags]);

function start(cluster: DevCluster, id: number): Promise<void> {
  cluster.startBroker(id);
  return cluster.ready({ timeoutMs: 60_000, only: id });
}

function copiesOf(cluster: DevCluster, id: number): string[] {
  const path = cluster.folder.dataPath(id);
  return readdirSync(path).flatMap((name) =>
    /^__cluster_metadata.*-aside$/.test(name) ? join(path, name) : [],
  );
}

async function statusNamesVoters(...flags: string[]): Promise<void> {
  let err = "";
  const namesThem = async (): Promise<boolean> => {
    ({ err } = await ottla(["cluster", "status", ...flags]));
    return missing.test(err);
  };
  await until("the status names the missing voters", namesThem, { timeoutMs: 90_000, state: () => err });
}

it("every application continues on a quorum that was rebuilt from one survivor", long, async () => {
  await using running = await runCluster({ brokers: 3, schemas: true, settings });
  const { cluster, admin } = running;
  const { bootstrap } = cluster;
  await using work = await EverythingAtWork.start({ bootstrap });
  const solo = topic("solo", { value: string() });
  await admin.createTopics([{ name: "solo", replicaAssignments: [[2]] }]);
  {
    await using producer = new Producer({ bootstrap });
    await producer.send({ topic: solo, value: "only on node 2" });
  }
  await work.pause();
  await allInSync(admin);
  await Promise.all([1, 2].map((id) => cluster.kill(id)));
  rmSync(cluster.folder.dataPath(1), { recursive: true });

  await statusNamesVoters("--bootstrap", bootstrap);
  expect((await recover(cluster, 3, "--yes")).err).toContain("stop that node first");
  await cluster.kill(3);
  cluster.startBroker(3);
  await statusNamesVoters("--bootstrap", bootstrap);
  await cluster.kill(3);

  const unconfirmed = await recover(cluster, 3);
  expect(unconfirmed).toMatchObject({ code: 2, err: expect.stringContaining("add --yes") });
  expect(unconfirmed.out).toMatch(/no surviving replica.*solo: 0/s);
  expect(await recover(cluster, 3, "--dry-run", "--yes")).toMatchObject({ code: 0, out: unconfirmed.out });
  expect(copiesOf(cluster, 3)).toEqual([]);
  expect(await recover(cluster, 3, "--yes")).toMatchObject({ code: 0 });
  expect((await recover(cluster, 3, "--yes")).out).toContain("nothing to recover");
  expect(copiesOf(cluster, 3).map((path) => statSync(path).mode & 0o777)).toEqual([0o700]);
  await start(cluster, 3);
  await start(cluster, 1);

  // The former voter stops when it meets the cluster, and then does not even start.
  for (const code of [70, 2]) {
    expect(await cluster.startBroker(2).exited).toMatchObject({ code });
    expect(cluster.lastOutput(2)).toContain("--rejoin");
  }
  expect((await recover(cluster, 2, "--yes")).err).toContain("former voter");
  expect(await recover(cluster, 2, "--rejoin", "--yes")).toMatchObject({ code: 0 });
  await start(cluster, 2);
  await until("all three vote", async () => (await admin.describeQuorum()).voters.length === 3);
  expect(await ottla(["cluster", "status", "--bootstrap", bootstrap, "--wait", "60"])).toMatchObject({
    code: 0,
  });
  await using consumer = new Consumer({ bootstrap, topics: [solo] });
  expect(await Array.fromAsync(consumer.range({ topic: solo }))).toMatchObject([{ value: "only on node 2" }]);
  await cluster.kill(3);
  await work.resume();
  await work.finish();
});

it("a survivor that was away serves alone, and repeats no schema id or producer epoch", long, async () => {
  await using running = await runCluster({ brokers: 3, schemas: true, settings });
  const { cluster, admin } = running;
  const { bootstrap } = cluster;
  await admin.createTopics([{ name: "orders" }]);
  const use = async (name: string): Promise<{ schemaId: number; producerId: number }> => {
    await using producer = new Producer({ bootstrap, transactionalId: "teller" });
    const transaction = producer.beginTransaction();
    await transaction.send({ topic: "orders", partition: 0, value: name });
    await transaction.commit();
    const response = await fetch(`${cluster.schemaRegistry}/subjects/${name}/versions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ schema: JSON.stringify({ type: "fixed", name, size: 1 }) }),
    });
    const { id: schemaId } = (await response.json()) as { id: number };
    return { schemaId, producerId: (await admin.describeTransactions(["teller"]))[0]!.producerId };
  };
  const before = await use("before");
  await allInSync(admin);
  await cluster.stopBroker(1);
  expect((await recover(cluster, 1, "--yes")).err).toContain("other voters are running");
  await Promise.all([2, 3].map((id) => cluster.kill(id)));

  expect((await recover(cluster, 1, "--yes")).out).toMatch(/out of sync:.*_schemas: 0/s);
  await start(cluster, 1);
  const lower = ["config", "set", "min.insync.replicas=1", "--bootstrap", bootstrap];
  for (const scope of [["--all-brokers"], ["--topic", "__transaction_state"]])
    expect(await ottla([...lower, ...scope])).toMatchObject({ code: 0 });
  const after = await use("after");
  expect(after.schemaId).toBeGreaterThanOrEqual(before.schemaId + 1_000_000);
  expect(after.producerId).toBeGreaterThan(before.producerId);
  const read = await ottla([
    "consume",
    "orders",
    "--group",
    "g",
    "--from-beginning",
    "--max",
    "2",
    "--bootstrap",
    bootstrap,
  ]);
  expect(read.out).toMatch(/before.*after/s);
});

it(
  "a secure cluster names its missing voters without a login, and the copy undoes a recovery",
  long,
  async () => {
    using folder = temporaryFolder("ottla-recovery-");
    const firstPort = await freeFirstPort("127.0.0.1", 3);
    const cluster = await DevCluster.start({
      path: folder.path,
      brokers: 3,
      firstPort,
      settings,
      secure: true,
    });
    await using _ = { [Symbol.asyncDispose]: () => cluster.stop() };
    await cluster.ready({ timeoutMs: 60_000 });
    const flags = ["--bootstrap", cluster.bootstrap, "--command-config", cluster.commandConfig!];
    await Promise.all([1, 2, 3].map((id) => cluster.kill(id)));
    cluster.startBroker(3);
    await statusNamesVoters(...flags);
    await cluster.stopBroker(3);

    expect(await recover(cluster, 3, "--yes")).toMatchObject({ code: 0 });
    const metadata = join(cluster.folder.dataPath(3), "__cluster_metadata-0");
    rmSync(metadata, { recursive: true });
    renameSync(join(copiesOf(cluster, 3)[0]!, "__cluster_metadata-0"), metadata);
    await Promise.all([1, 2, 3].map((id) => start(cluster, id)));
    expect(await ottla(["cluster", "status", ...flags, "--wait", "60"])).toMatchObject({ code: 0 });
  },
);
