// test: switching tiered storage on and off, and what brokers say about a store that they cannot use.
import { expect, it } from "vitest";
import { VirtualBucket } from "../../base/virtual/object-store.ts";
import { range, storeUrl, TieredFixture, tieredTopic } from "./tiered-fixture.ts";

it("keeps the setting dormant if it was set without a store, until it is set again", async () => {
  const t = await TieredFixture.start({ brokers: 1, broker: { "ottla.remote.url": null } });
  const { cluster } = t;
  const compacted = { name: "c", configs: { ...tieredTopic, "cleanup.policy": "compact" } };
  await cluster.run(cluster.admin.createTopics([compacted]));
  await t.write(12);
  await t.cluster.restartWith(1, { "ottla.remote.url": storeUrl });
  await t.configure({ "retention.ms": 1e9 });
  await t.configure({ "retention.ms": 1e9 }, "c");
  await cluster.world.runFor(10_000);
  expect([t.objects(), t.problems(), await t.offsetAt(-4)]).toEqual([[], ["tiering-dormant"], 0]);
  await t.configure({ "remote.storage.enable": "true" });
  await t.uploaded();
  expect([await t.offsetAt(-4), await t.readAll()]).toEqual([8, range(0, 12)]);
});

it("refuses to tier a compacted topic, and to compact a tiered one", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  const { cluster } = t;
  const refusal = /a compacted topic cannot use tiered storage/;
  const configs = { "cleanup.policy": "compact,delete" };
  const both = cluster.admin.createTopics([{ name: "c", configs: { ...configs, ...tieredTopic } }]);
  await expect(cluster.run(both)).rejects.toThrow(refusal);
  await cluster.run(cluster.admin.createTopics([{ name: "c", configs }]));
  await expect(t.configure(tieredTopic, "c")).rejects.toThrow(refusal);
  await t.writeObjects(1);
  await expect(t.configure(configs)).rejects.toThrow(refusal);
  await expect(t.configure({ ...configs, "remote.storage.enable": "false" })).rejects.toThrow(refusal);
});

it("keeps every record when it is switched off, and gives up the store once they are gone", async () => {
  const t = await TieredFixture.start();
  await t.writeObjects(2);
  await t.configure({ "remote.storage.enable": "false" });
  await t.write(20);
  await t.changeLeader();
  expect([t.objects().length, await t.offsetAt(-4), await t.readAll()]).toEqual([2, 16, range(0, 40)]);
  expect(await t.deleteRecords(25)).toBe(25);
  expect(t.image.tiers.size).toBe(0);
  await t.cluster.world.runFor(70_000);
  expect([t.objects(), t.image.retiredTiers.size, await t.offsetAt(-2)]).toEqual([[], 0, 25]);
  await t.configure({ "remote.storage.enable": "true" });
  await t.uploaded();
  expect([await t.offsetAt(-2), await t.offsetAt(-4), await t.readAll(25)]).toEqual([25, 36, range(25, 40)]);
});

it("deletes the remote records on request, and those of a deleted topic, but no unknown object", async () => {
  const t = await TieredFixture.start();
  await t.writeObjects(2);
  const foreign = t.objects()[0]!.key.replace(/\.\d+\//, ".1/");
  t.bucket.objects.set(foreign, new Uint8Array(1));
  await t.configure({ "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" });
  expect(await t.offsetAt(-2)).toBe(16);
  await t.configure({ "remote.storage.enable": "true" });
  await t.writeObjects(2);
  await t.cluster.world.runFor(70_000);
  expect(await t.readAll(16)).toEqual(range(16, 40));
  await t.cluster.run(t.cluster.admin.deleteTopics(["t"]));
  await t.cluster.world.runFor(70_000);
  expect([t.objects().map(({ key }) => key), t.image.retiredTiers.size]).toEqual([[foreign], 0]);
});

it("names a folder that is not shared, and keeps all records on the disks until it is", async () => {
  const t = await TieredFixture.start({
    broker: (id) => ({ "ottla.remote.url": id === 3 ? "own" : storeUrl }),
  });
  await t.write(12);
  await t.cluster.world.runFor(10_000);
  const differing = [1, 2, 3].filter((id) => t.problems(id).includes("remote-store-differs"));
  expect([[3], [1, 2]]).toContainEqual(differing);
  expect([t.pointer().end, await t.offsetAt(-4)]).toEqual([0, 0]);
  await t.cluster.restartWith(3, { "ottla.remote.url": storeUrl });
  await t.uploaded();
  expect([1, 2, 3].flatMap((id) => t.problems(id))).toEqual([]);
  expect(await t.readAll()).toEqual(range(0, 12));
});

it("commits no upload to a folder that was unmounted, and takes none of its objects for lost", async () => {
  const t = await TieredFixture.start();
  await t.writeObjects(1);
  const { bucket, cluster } = t;
  cluster.buckets.set(storeUrl, new VirtualBucket(cluster.world, "mount point"));
  await t.write(12);
  await cluster.world.runFor(10_000);
  expect((await t.fetch([0]))[0]!.error).toBe("REPLICA_NOT_AVAILABLE");
  expect([t.pointer().end, await t.offsetAt(-4), t.problems()]).toEqual([10, 8, ["remote-store-differs"]]);
  cluster.buckets.set(storeUrl, bucket);
  await t.uploaded();
  expect([await t.readAll(), t.problems()]).toEqual([range(0, 22), []]);
});

it("does not reset readers on a broker that has lost its ottla.remote.url", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  await t.writeObjects(1);
  await t.cluster.restartWith(1, { "ottla.remote.url": null });
  expect([await t.offsetAt(-2), (await t.fetch([0]))[0]!.error]).toEqual([0, "REPLICA_NOT_AVAILABLE"]);
  expect(t.problems()).toEqual(["remote-not-configured"]);
});

it("refuses a metadata level that cannot hold its tiers", async () => {
  const { cluster } = await TieredFixture.start({ brokers: 1 });
  const lower = cluster.admin.updateFeatures([{ feature: "metadata.version", level: 7, kind: "downgrade" }]);
  await expect(cluster.run(lower)).rejects.toThrow(/has no tiered storage/);
});
