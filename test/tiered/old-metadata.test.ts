// test: a cluster whose metadata is older than its store, after a recovery or a restore of its folders.
import { expect, it } from "vitest";
import { copyOf, put } from "../sim/operator/disks.ts";
import { dataPath, secondPath } from "../sim/sim-node.ts";
import { range, TieredFixture } from "./tiered-fixture.ts";

const broker = { "metadata.log.dir": dataPath, "log.dirs": secondPath };
const topic = { "min.insync.replicas": "1" };

async function allowDeletion({ cluster }: TieredFixture): Promise<void> {
  const set = { "ottla.remote.delete.enable": "true" };
  await cluster.run(cluster.admin.alterConfigs([{ subject: { type: "allBrokers" }, set }]));
}

it.each([0, 1])(
  "adopts the objects between its pointer after %i uploads and its local log",
  async (known) => {
    const t = await TieredFixture.start({ broker, topic });
    await t.writeObjects(known);
    const survivor = t.cluster.node(1);
    const old = copyOf(survivor, dataPath);
    await t.writeObjects(3 - known);
    await t.recoverFirstNode(() => put(survivor, dataPath, old));
    await t.write(10);
    await t.uploaded();
    expect([await t.readAll(), t.problems()]).toEqual([range(0, 40), ["remote-deletion-paused"]]);
  },
);

it("names the records that are in neither tier, and uploads again once they are given up", async () => {
  const t = await TieredFixture.start({ broker, topic });
  await t.writeObjects(1);
  const survivor = t.cluster.node(1);
  const old = copyOf(survivor, dataPath);
  await t.writeObjects(2);
  await t.recoverFirstNode(() => {
    put(survivor, dataPath, old);
    for (const { key } of t.objects().slice(1)) t.bucket.objects.delete(key);
  });
  await t.cluster.until("it is reported", () => t.problems().includes("remote-records-lost"));
  await expect(t.readAll()).rejects.toThrow("REPLICA_NOT_AVAILABLE after 10 records");
  await t.deleteRecords(28);
  await t.uploaded();
  expect([await t.readAll(28), t.problems()]).toEqual([[28, 29], ["remote-deletion-paused"]]);
});

it("deletes nothing after a restore of its folders, until the operator confirms", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  await t.writeObjects(1);
  const node = t.cluster.node(1);
  const old = copyOf(node, dataPath);
  await t.writeObjects(2);
  node.crash({ kind: "process" });
  put(node, dataPath, old);
  await t.cluster.restartWith(1, {});
  await t.cluster.until("it is noticed", () => t.problems().includes("remote-deletion-paused"));
  const original = t.objects();
  await t.writeObjects(1);
  expect(await t.readAll()).toEqual(range(0, 20));
  await t.deleteRecords("all");
  await t.cluster.world.runFor(70_000);
  expect(t.objects()).toEqual(expect.arrayContaining(original));
  await allowDeletion(t);
  await t.cluster.restartWith(1, {});
  await t.cluster.until("the deleted records are gone", () => t.objects().length === 1);
  expect([t.objects()[0], t.problems()]).toEqual([original[2], []]);
});

it("keeps the objects of a deleted topic after a recovery, until the operator confirms", async () => {
  const t = await TieredFixture.start({ broker, topic });
  await t.writeObjects(1);
  await t.recoverFirstNode();
  await t.cluster.run(t.cluster.admin.deleteTopics(["t"]));
  await t.cluster.world.runFor(90_000);
  expect(t.objects()).toHaveLength(1);
  await allowDeletion(t);
  await t.cluster.until("they are gone", () => t.objects().length === 0);
});
