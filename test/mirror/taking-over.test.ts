// test: how a mirror starts and ends: plans, conflicts, promotion, failover, recovery and the way back.
import { expect, it } from "vitest";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { planMirror } from "../../tools/operations/mirror/plan.ts";
import { everything } from "../../tools/operations/mirror/selection.ts";
import {
  commit,
  committed,
  create,
  read,
  replicasOf,
  restart,
  TwoClusters,
  write,
  writeInTransaction,
} from "./two-clusters.ts";

async function mirrored() {
  const pair = await TwoClusters.start();
  const { source, target } = pair;
  await create(source);
  await write(source, ["a", "b"]);
  await commit(source, 1);
  await pair.mirrorOnce();
  return { pair, source, target, back: new TwoClusters(target, source) };
}

it("plans, uses an empty topic, and copies around a conflict", async () => {
  const pair = await TwoClusters.start();
  const { source, target } = pair;
  for (const name of ["empty", "taken", "connect-configs"]) await create(source, {}, name);
  await create(source, { "remote.storage.enable": "true" });
  for (const name of ["empty", "taken"]) await create(target, {}, name);
  await write(target, ["mine"], "taken");
  await write(source, ["a"], "empty");
  expect(await pair.run(planMirror(pair.ends, everything))).toMatchObject({
    topics: [
      { name: "empty", action: "adopt", offsets: 1, bytes: 69 },
      { name: "t", action: "create" },
    ],
    leftBehind: [
      expect.stringContaining("connect-configs"),
      expect.stringContaining("remote.storage.enable"),
    ],
    conflicts: [expect.stringContaining("topic taken")],
  });
  await pair.mirrorOnce("empty");
  await write(target, ["more"], "taken");
  expect([await read(target, "empty"), await read(target, "taken")]).toEqual([["0:a"], ["0:mine", "1:more"]]);
});

it("refuses to start if the target has schemas of its own", async () => {
  const pair = await TwoClusters.start();
  for (const cluster of [pair.source, pair.target]) await create(cluster, {}, "_schemas");
  await write(pair.target, ["k=v"], "_schemas");
  await expect(pair.mirror()).rejects.toThrow("schemas of its own");
});

it("follows new topics, partitions and settings, and a group's reset and deletion", async () => {
  const { pair, source, target } = await mirrored();
  await pair.mirror();
  await create(source, {}, "later");
  await pair.run(source.admin.createPartitions([{ topic: "t", partitions: 3 }]));
  await pair.run(
    source.admin.alterConfigs([{ subject: { type: "topic", name: "t" }, set: { "max.message.bytes": 777 } }]),
  );
  await commit(source, 0);
  await source.world.runFor(15_000);
  expect(replicasOf(target).map(({ config }) => config.maxMessageBytes)).toEqual([777, 777, 777]);
  expect([await read(target, "later"), await committed(target)]).toEqual([[], 0]);
  await pair.run(source.admin.deleteGroups(["g"]));
  await pair.promote();
  expect(await committed(target)).toBeUndefined();
});

it("has one writer at a time, there and back", async () => {
  const { pair, source, target, back } = await mirrored();
  await expect(write(target, ["x"])).rejects.toThrow(/read-only mirror.*ottla mirror promote/);
  await expect(writeInTransaction(target, "x")).rejects.toThrow("read-only mirror");
  await pair.run(target.admin.fenceProducers(["x"]));
  await write(source, ["c"]);
  await commit(source, 2, "stays");
  await pair.mirror({ excludeGroups: ["stays"] });
  await pair.promote();
  await expect(write(source, ["x"])).rejects.toThrow("has moved it to cluster");
  await write(target, ["d"]);
  await commit(target, 4);
  await back.mirrorOnce();
  await back.promote();
  await write(source, ["e"]);
  await pair.caughtUp();
  expect(await read(target)).toEqual(["0:a", "1:b", "2:c", "3:d", "4:e"]);
  expect(pair.messages.join()).not.toContain("after it moved");
  expect([await committed(source), await committed(source, "stays")]).toEqual([4, 2]);
});

it("promotes nothing while a consumer or a transaction runs, and leaves the source writable", async () => {
  const { pair, source } = await mirrored();
  const consumer = new ConsumerClient(source.env, { bootstrap: source.bootstrap, groupId: "g" });
  await pair.run(consumer.subscribe(["t"]));
  await pair.run(consumer.records().next());
  await expect(pair.promote()).rejects.toThrow("still reading at the source: g");
  await pair.run(consumer.close());
  await writeInTransaction(source, "open");
  await expect(pair.promote()).rejects.toThrow(/t-0 has an open transaction.*Nothing was promoted/);
  await write(source, ["c"]);
});

it("reports late writes at a source that cannot be made read-only", async () => {
  const { pair, source } = await mirrored();
  await pair.run(source.admin.updateFeatures([{ feature: "metadata.version", level: 5, kind: "downgrade" }]));
  await pair.mirror();
  expect(await pair.promote()).toMatchObject({ isSourceReadOnly: false });
  await write(source, ["late"]);
  await source.until("it is reported", () => pair.messages.some((text) => text.includes("after it moved")));
});

it("fails over without the source, and saves what only the old cluster has", async () => {
  const { pair, source, target, back } = await mirrored();
  const transaction = await writeInTransaction(source, "open");
  await pair.mirrorOnce();
  await pair.run(transaction.commit());
  await write(source, ["lost"]);
  source.node(1).crash({ kind: "power" });
  await pair.failOver();
  await restart(target);
  await write(target, ["new"]);
  expect(await read(target)).toEqual(["0:a", "1:b", "4:new"]);
  source.node(1).start();
  expect(await back.recover()).toEqual(["open", "lost"]);
  await back.mirrorOnce();
  expect(await read(source)).toEqual(["0:a", "1:b", "4:new"]);
});

it("continues in place after a failover that lost nothing", async () => {
  const { pair, source, target, back } = await mirrored();
  await pair.failOver();
  await write(target, ["c"]);
  expect(await back.recover()).toBeNull();
  await back.mirrorOnce();
  expect(await read(source)).toEqual(["0:a", "1:b", "2:c"]);
});

it.each([
  ["fails if it has missed a tombstone", "gone="],
  ["continues if it has missed none", "gone=2"],
])("a compacted topic that was behind for long %s", async (_, change) => {
  const pair = await TwoClusters.start({ settings: { "log.cleaner.backoff.ms": 200 } });
  const { source, target } = pair;
  const eager = { "segment.bytes": 100, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 1_000 };
  await create(source, { "cleanup.policy": "compact", ...eager });
  await write(source, ["gone=1", "k=1"]);
  await pair.mirrorOnce();
  for (const record of [change, "k=2", "k=3", "k=4", "k=5"]) {
    await write(source, [record]);
    await source.world.runFor(3_000);
  }
  if (change === "gone=") await expect(pair.promote()).rejects.toThrow("differs at offset 0");
  await pair.mirror();
  if (change === "gone=") {
    expect(await pair.failed()).toContain("fell behind compaction");
    await pair.recover();
  }
  await pair.caughtUp();
  expect(await pair.verify()).toMatchObject([{ difference: null }]);
  await source.world.runFor(3_000);
  expect(await read(target)).not.toContain("0:1");
});
