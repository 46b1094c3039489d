// test: the manual's backup and restore of a cluster, with every part at work before and after.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { ottla } from "../process/command.ts";
import { allInSync, runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { EverythingAtWork, fewPartitions } from "./everything-at-work.ts";

const ids = [1, 2, 3];

it("a cluster continues from its backup", { timeout: 400_000 }, async () => {
  using backups = temporaryFolder("ottla-backup-");
  await using running = await runCluster({ brokers: 3, schemas: true, settings: fewPartitions });
  const { cluster, admin } = running;
  const stop = () => Promise.all(ids.map((id) => cluster.stopBroker(id)));
  const start = (): Promise<void> => {
    for (const id of ids) cluster.startBroker(id);
    return cluster.ready({ timeoutMs: 60_000 });
  };
  const copyOf = (id: number): string => join(backups.path, String(id));
  await using work = await EverythingAtWork.start({ bootstrap: cluster.bootstrap });
  await work.pause();

  await stop();
  for (const id of ids) cpSync(cluster.folder.dataPath(id), copyOf(id), { recursive: true });
  await start();
  expect(await ottla(["log", "check", ...ids.map(copyOf)])).toMatchObject({ code: 0 });
  await admin.deleteTopics(["shop.orders"]);
  await admin.createTopics([{ name: "later" }]);

  await stop();
  for (const id of ids) {
    rmSync(cluster.folder.dataPath(id), { recursive: true });
    cpSync(copyOf(id), cluster.folder.dataPath(id), { recursive: true });
  }
  await start();
  await allInSync(admin);
  expect((await admin.listTopics()).map(({ name }) => name)).not.toContain("later");
  work.deleteStreamsState();
  await work.resume();
  await work.finish();
});
