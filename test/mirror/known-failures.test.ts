// test: fourteen ways in which other tools that copy Kafka topics have failed their users.
import { expect, it, vi } from "vitest";
import { forEachAtOnce } from "../../base/for-each-at-once.ts";
import { tryListOffsets } from "../../client/admin/group-offsets.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { copiedOffsetEpoch } from "../../proto/mirror.ts";
import { syncAcls } from "../../tools/operations/mirror/acl-sync.ts";
import { everything } from "../../tools/operations/mirror/selection.ts";
import { surveyTopics } from "../../tools/operations/mirror/survey.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import {
  acl,
  authorizer,
  commit,
  committed,
  create,
  read,
  replicasOf,
  restart,
  TwoClusters,
  write,
  writeAt,
  writeInTransaction,
} from "./two-clusters.ts";

async function withRecords(options: Parameters<typeof TwoClusters.start>[0] = {}) {
  const pair = await TwoClusters.start(options);
  await create(pair.source);
  await write(pair.source, ["a", "b", "c"]);
  return { pair, source: pair.source, target: pair.target };
}

const deleteBefore = (cluster: VirtualBrokers, before: number) =>
  cluster.run(cluster.admin.deleteRecords([{ topic: "t", partition: 0, before }]));

it("1. the first producer after a failover is not taken for a copied one", async () => {
  const { pair, target } = await withRecords();
  await pair.mirrorOnce();
  await pair.failOver();
  await write(target, ["d"]);
  expect(replicasOf(target)[0]!.producers()).toHaveLength(2);
  expect(await read(target)).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

it("2. an emptied partition has no lag, and continues at its offset", async () => {
  const { pair, source, target } = await withRecords({ targets: 3 });
  await deleteBefore(source, 3);
  await pair.mirrorOnce();
  expect(await pair.run(pair.entry())).toMatchObject({ lag: 0, missed: 0 });
  await pair.promote();
  await restart(target);
  await write(target, ["d"]);
  expect(await read(target)).toEqual(["3:d"]);
});

it("3. a group's offset waits for the records, and for their transaction", async () => {
  const { pair, source, target } = await withRecords();
  const transaction = await writeInTransaction(source, "open");
  await write(source, Array(20).fill("x".repeat(20_000)));
  await commit(source, 24);
  await pair.mirror({}, 20_000);
  await source.world.runFor(5_000);
  expect(await committed(target)).toBe(3);
  expect(replicasOf(target)[0]!.logEndOffset, "the throttle").toBeLessThan(12);
  await pair.run(transaction.commit());
  await pair.caughtUp();
  await source.world.runFor(3_000);
  expect(await committed(target)).toBe(24);
});

it("4. neither a restarted nor a late mirror rewinds a group that has moved", async () => {
  const { pair, source, target } = await withRecords();
  await commit(source, 1);
  await commit(source, 2, "other");
  await pair.mirrorOnce();
  await commit(target, 3);
  await restart(target);
  await pair.mirrorOnce();
  await expect(pair.promote()).rejects.toThrow(/offsets of group g in t are not copied.*--exclude-groups/);
  await pair.promote({ excludeGroups: ["g"] });
  const late = { topic: "t", partition: 0, offset: 0, leaderEpoch: copiedOffsetEpoch.running };
  await expect(pair.run(target.admin.alterGroupOffsets("other", [late]))).rejects.toThrow("POLICY_VIOLATION");
  expect([await committed(target), await committed(target, "other")]).toEqual([3, 2]);
});

it("5. all of 4,000 groups arrive with a promotion", async () => {
  const { pair, source } = await withRecords();
  await pair.mirrorOnce();
  const ids = Array.from({ length: 4_000 }, (_, at) => `g${at}`);
  const commitOf = (id: string) =>
    source.admin.alterGroupOffsets(id, [{ topic: "t", partition: 0, offset: 2, metadata: id }]);
  await pair.run(forEachAtOnce(ids, 32, commitOf));
  expect(await pair.promote()).toMatchObject({ groups: 4_000 });
  const copied = await pair.run(tryListOffsets(pair.ends.target, ids));
  expect(ids.map((id) => copied.get(id))).toMatchObject(ids.map((metadata) => [{ offset: 2, metadata }]));
}, 60_000);

it("6. retention that overtakes the mirror is reported, and leaves no transaction open", async () => {
  const { pair, source, target } = await withRecords();
  const transaction = await writeInTransaction(source, "open");
  await pair.mirrorOnce();
  await pair.run(transaction.commit());
  await source.until("the marker is written", () => replicasOf(source)[0]!.lastStableOffset === 5);
  await write(source, ["d", "e"]);
  await deleteBefore(source, 6);
  await pair.mirrorOnce();
  expect(await pair.run(pair.entry())).toMatchObject({ state: "MIRRORING", missed: 2 });
  expect(pair.messages).toContain("topic t: the source deleted 2 records before they were copied");
  expect(await read(target)).toEqual(["6:e"]);
});

it.each(["deleted", "deleted and created again"])(
  "6. a topic that was %s fails, and is kept",
  async (how) => {
    const { pair, source, target } = await withRecords();
    await commit(source, 2);
    await pair.mirrorOnce();
    await pair.run(source.admin.deleteTopics(["t"]));
    if (how !== "deleted") {
      await create(source);
      await write(source, ["1", "2", "3", "4", "5"]);
      await deleteBefore(source, 4);
    }
    await pair.mirror();
    expect(await pair.failed()).toContain(`the source's topic was ${how}.`);
    expect(await read(target)).toEqual(["0:a", "1:b", "2:c"]);
    expect(await committed(target)).toBe(2);
  },
);

it("7. a record above every size limit is copied", async () => {
  const { pair, source, target } = await withRecords({ targets: 3 });
  await writeAt(source, 3, "x".repeat(12_000_000));
  await write(source, ["d"]);
  await pair.mirrorOnce();
  expect((await read(target)).map(({ length }) => length)).toEqual([3, 3, 3, 12_000_002, 3]);
});

it("8. the log start of an idle partition follows, and local retention waits", async () => {
  const { pair, source, target } = await withRecords({
    settings: { "log.retention.check.interval.ms": 500 },
  });
  await pair.mirror({ excludeSettings: ["retention.ms"] });
  await pair.caughtUp();
  await pair.run(
    target.admin.alterConfigs([{ subject: { type: "topic", name: "t" }, set: { "retention.ms": 1 } }]),
  );
  await deleteBefore(source, 2);
  await source.world.runFor(10_000);
  await expect(deleteBefore(target, 3)).rejects.toThrow("POLICY_VIOLATION");
  expect(await read(target)).toEqual(["2:c"]);
  await pair.promote();
  await target.until("retention applies", () => replicasOf(target)[0]!.logStartOffset === 3);
});

it("9. gaps and a log start beyond 32 bits survive replication and a power cut", async () => {
  const { pair, source, target } = await withRecords({
    targets: 3,
    settings: { "log.index.interval.bytes": 0 },
  });
  const offsets = [2 ** 35, 2 ** 35 + 2 ** 31 - 5, 2 ** 35 + 2 ** 32 + 1, 2 ** 36, 2 ** 36 + 1];
  for (const offset of offsets) await writeAt(source, offset, "x");
  await deleteBefore(source, offsets[0]!);
  await pair.mirrorOnce();
  await restart(target);
  expect(await read(target)).toEqual(offsets.map((offset) => `${offset}:x`));
  for (const { log } of replicasOf(target)) {
    const batchAt = (from: number) =>
      Buffer.from(log.read({ from, upTo: log.end, maxBytes: 1, minOneBatch: true }));
    expect(offsets.map((offset) => Number(batchAt(offset).readBigInt64BE()))).toEqual(offsets);
  }
});

it("10. a topic that is no longer compacted keeps its gaps", async () => {
  const { pair, source, target } = await withRecords({ targets: 3 });
  await writeAt(source, 10, "d");
  await writeAt(source, 500, "e");
  await pair.mirrorOnce();
  await restart(target);
  expect(await read(target)).toEqual(["0:a", "1:b", "2:c", "10:d", "500:e"]);
  expect(await pair.verify()).toMatchObject([{ records: 5, difference: null }]);
});

it("11. five replicas become three, and the source's defaults come along", async () => {
  const ofSource = {
    "default.replication.factor": 5,
    "min.insync.replicas": 4,
    "log.retention.ms": -1,
    "log.roll.ms": 9e9,
  };
  const { pair, target } = await withRecords({ sources: 5, targets: 3, ofSource });
  await pair.mirrorOnce();
  const [described] = await pair.run(target.admin.describeConfigs([{ type: "topic", name: "t" }]));
  expect(Object.fromEntries(described!.configs.map(({ name, value }) => [name, value]))).toMatchObject({
    "min.insync.replicas": "2",
    "retention.ms": "-1",
    "segment.ms": "9000000000",
  });
  expect(replicasOf(target).map(({ logEndOffset }) => logEndOffset)).toEqual([3, 3, 3]);
});

it("12. producers keep their rights, and nobody gains any on the target's own resources", async () => {
  const { pair, source, target } = await withRecords({ settings: authorizer });
  await create(target, {}, "own");
  const copied = [
    acl("shop"),
    acl("shop", { resourceType: "TRANSACTIONAL_ID" }),
    acl("x", { permission: "DENY" }),
  ];
  const admin = acl("admin", { resourceType: "CLUSTER", resourceName: "kafka-cluster", operation: "ALTER" });
  await pair.run(source.admin.createAcls([...copied, admin, acl("wide", { resourceName: "*" })]));
  await pair.mirrorOnce();
  await pair.failOver();
  expect(new Set(await pair.run(target.admin.describeAcls()))).toEqual(new Set([...copied, acl("wide")]));
  expect(pair.messages.join()).toMatch(/copied only for known names.*User:wide allow write topic:\*/);
});

it("13. only changed ACLs are sent, and only copied ones are removed", async () => {
  const { pair, source, target } = await withRecords({ settings: authorizer });
  await pair.run(target.admin.createAcls([acl("both"), acl("local")]));
  await pair.run(source.admin.createAcls([acl("both"), acl("kept"), acl("revoked")]));
  await pair.mirrorOnce();
  const survey = await pair.run(surveyTopics(pair.ends, () => true));
  const requests = vi.spyOn(pair.ends.target, "toController");
  await pair.run(syncAcls(pair.ends, survey, everything));
  expect(requests.mock.calls.map(([{ name }]) => name)).toEqual(["DescribeAcls", "DescribeMirrors"]);
  await pair.run(source.admin.deleteAcls([acl("both"), acl("revoked")]));
  await pair.mirrorOnce();
  expect(await pair.run(target.admin.describeAcls())).toEqual([acl("both"), acl("kept"), acl("local")]);
});

it("14. a consumer resumes although the target's leader epochs are lower", async () => {
  const { pair, source, target } = await withRecords();
  await restart(source);
  await write(source, ["d", "e"]);
  const { leaderEpoch } = replicasOf(source)[0]!;
  await pair.run(source.admin.alterGroupOffsets("g", [{ topic: "t", partition: 0, offset: 4, leaderEpoch }]));
  await pair.mirrorOnce();
  await pair.promote();
  expect(replicasOf(target)[0]!.leaderEpoch).toBeLessThan(leaderEpoch);
  expect(await pair.run(target.admin.listGroupOffsets("g"))).toMatchObject([{ offset: 4, leaderEpoch: -1 }]);
  const consumer = new ConsumerClient(target.env, { bootstrap: target.bootstrap, groupId: "g" });
  await pair.run(consumer.subscribe(["t"]));
  expect((await pair.run(consumer.records().next())).value).toMatchObject({ offset: 4 });
});
