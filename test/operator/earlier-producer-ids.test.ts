// test: release 0.5 gave the producers of a recovered cluster the ids of copied ones. They keep running
// through the upgrade, and write to a topic that has moved here.
import { expect, it } from "vitest";
import { Consumer, Producer } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, runCommand } from "../process/command.ts";
import { allInSync, runCluster } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { earlierRelease, isInHistory, run } from "../upgrade/earlier-release.ts";

const commit = "bb7ec77e";
const missing = isInHistory(commit) ? null : "the history of this repository";
const settings = {
  "min.insync.replicas": "1",
  "transaction.state.log.replication.factor": "1",
  "transaction.state.log.num.partitions": "1",
};

it("their records and open transactions survive", { timeout: 300_000, ...skipWhen(missing) }, async () => {
  using release = earlierRelease(commit);
  let launcher: string | undefined = release.launcher;
  await using source = await runCluster({ brokers: 1, launcherOf: () => launcher });
  await using target = await runCluster({ brokers: 3, settings, launcherOf: () => launcher });
  const { cluster, admin } = target;
  const { bootstrap } = cluster;
  const start = (): Promise<void> => {
    cluster.startBroker(1);
    return cluster.ready({ timeoutMs: 60_000, only: 1 });
  };
  await source.admin.createTopics([{ name: "moved", partitions: 1 }]);
  await admin.createTopics([{ name: "native", partitions: 1 }]);
  {
    await using producer = new Producer({ bootstrap: source.cluster.bootstrap });
    await producer.send({ topic: "moved", value: "copied" });
    const ends = ["--from", source.cluster.bootstrap, "--bootstrap", bootstrap];
    await using mirror = runCommand(["mirror", "run", ...ends]);
    await until("it has caught up", () => mirror.output().includes("caught up"), { state: mirror.output });
    expect(await ottla(["mirror", "promote", "--all", "--execute", ...ends])).toMatchObject({ code: 0 });
  }
  await allInSync(admin);
  await Promise.all([1, 2, 3].map((id) => cluster.kill(id)));
  run(process.execPath, [release.launcher, "cluster", "recover", cluster.folder.dataPath(1), "--yes"]);
  await start();

  await using plain = new Producer({ bootstrap });
  await using till = new Producer({ bootstrap, transactionalId: "till", transactionTimeoutMs: 200_000 });
  await plain.send({ topic: "native", value: "takes the first id" });
  const transaction = till.beginTransaction();
  await transaction.send({ topic: "moved", value: "committed" });
  const [moved, native] = await admin.describeProducers(
    ["moved", "native"].map((topic) => ({ topic, partition: 0 })),
  );
  expect(native!.producers[0]!.producerId).toBe(moved!.producers[0]!.producerId);

  await cluster.kill(1);
  launcher = undefined;
  await start();
  await transaction.commit();
  await plain.send({ topic: "moved", value: "plain" });
  await using consumer = new Consumer({ bootstrap, isolation: "readCommitted" });
  const values = await Array.fromAsync(
    consumer.range({ topic: "moved" }),
    ({ value }) => `${Buffer.from(value!)}`,
  );
  expect(values).toEqual(["copied", "committed", "plain"]);
});
