// test: what `ottla backup run` writes while its cluster, its store and its own process change.
import { expect, it, vi } from "vitest";
import type { BackupOptions } from "../../tools/operations/backup/writer.ts";
import { everything } from "../../tools/operations/mirror/selection.ts";
import {
  acl,
  authorizer,
  commit,
  committed,
  create,
  read,
  replicasOf,
  restart,
  write,
  writeAt,
} from "../mirror/two-clusters.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import { BackedUp, deleteBefore, tinyObjects } from "./backed-up.ts";

async function withRecords(options?: Parameters<typeof BackedUp.start>[0]) {
  const site = await BackedUp.start(options);
  await create(site.source);
  await write(site.source, ["a", "b", "c"]);
  return { site, source: site.source, target: site.target };
}

const counted = (count: number): string[] => Array.from({ length: count }, (_, at) => `${at}`);

it("writes only what is new, and makes no request for an idle partition", async () => {
  const { site, source, target } = await withRecords();
  await site.run(source.admin.createTopics([{ name: "idle", partitions: 50 }]));
  site.bucket.pageKeys = 1_000;
  const round = site.writer();
  await site.run(round());
  await write(source, ["d"]);
  const { addedBytes } = await site.run(round());
  expect(addedBytes).toBeLessThan(100);
  const before = { ...site.bucket.requests };
  await site.run(round());
  expect(site.bucket.requests).toMatchObject({ put: before.put + 1, get: before.get, delete: 0 });
  expect(site.keys("topics/")).toHaveLength(2);
  await site.restore();
  expect(await read(target)).toEqual(["0:a", "1:b", "2:c", "3:d"]);
});

it("lists old objects through pages, and follows the start of the log into one", async () => {
  const { site, source, target } = await withRecords();
  await write(source, counted(100));
  const { topics } = await site.backUp(tinyObjects);
  expect(topics[0]!.partitions[0]!.spans.map(({ level }) => level).join("")).toBe("1110000000");
  await deleteBefore(source, 40);
  await site.backUp();
  await site.restore();
  expect(await read(target)).toEqual(await read(source));
  expect(replicasOf(target)[0]!.logStartOffset).toBe(40);
});

it("keeps long gaps, a large record, and the offset of an emptied partition", async () => {
  const { site, source, target } = await withRecords({ targets: 3 });
  await writeAt(source, 2 ** 35, "far");
  await writeAt(source, 2 ** 35 + 1, "x".repeat(6_000_000));
  await create(source, {}, "emptied");
  await write(source, ["a", "b"], "emptied");
  await deleteBefore(source, 2, "emptied");
  await site.backUp();
  await site.restore({ replicationFactor: 3 });
  await restart(target);
  await write(target, ["next"], "emptied");
  expect((await read(target)).join() === (await read(source)).join()).toBe(true);
  expect(await read(target, "emptied")).toEqual(["2:next"]);
});

it("reports records that were deleted before any checkpoint had them", async () => {
  const { site, source, target } = await withRecords();
  await site.backUp();
  await write(source, ["d", "e"]);
  await deleteBefore(source, 4);
  await site.backUp();
  expect(site.messages).toEqual(["records of t were deleted before any checkpoint had them"]);
  await site.restore();
  await site.restore({ number: 1, topics: ["t"], newName: "old" });
  expect(await read(target)).toEqual(["4:e"]);
  expect(await read(target, "old")).toEqual(["0:a", "1:b", "2:c"]);
});

it.each([
  ["shorter", ["x"]],
  ["longer", ["x", "y", "z"]],
])("copies a partition again whose history was replaced by a %s one", async (_, values) => {
  const { site, source, target } = await withRecords({ sources: 3, ofSource: { "min.insync.replicas": 1 } });
  const unclean = { "unclean.leader.election.enable": "true" };
  await site.run(
    source.admin.createTopics([{ name: "u", partitions: 1, replicationFactor: 2, configs: unclean }]),
  );
  await write(source, ["a"], "u");
  const [leader, follower] = await replicasIn(source, "u");
  await source.world.runFor(2_000);
  follower!.crash({ kind: "process" });
  await source.world.runFor(20_000);
  await write(source, ["lost", "lost"], "u");
  await site.backUp();
  follower!.start();
  leader!.crash({ kind: "process" });
  await source.world.runFor(30_000);
  await write(source, values, "u");
  await expect(site.backUp(killedAfterDraft())).rejects.toThrow("killed");
  expect((await site.backUp()).problems).toEqual([
    expect.stringContaining("the cluster has lost records of u that checkpoint 1 has"),
  ]);
  await site.restore();
  expect(await read(target, "u")).toEqual(["a", ...values].map((value, at) => `${at}:${value}`));
});

function killedAfterDraft(): Partial<BackupOptions> {
  let fetches = 0;
  const onProgress = (): void => {
    if (++fetches === 2) throw new Error("killed");
  };
  return { sizes: { fetchBytes: 1, draftMs: 0 }, onProgress };
}

/** The leader comes first. */
async function replicasIn(cluster: VirtualBrokers, topic: string) {
  const [described] = await cluster.run(cluster.admin.describeTopics([topic]));
  const { leader, replicas } = described!.partitions[0]!;
  return [leader, ...replicas.filter((id) => id !== leader)].map((id) => cluster.node(id));
}

it("keeps an offline partition as it was, says so, and continues with the others", async () => {
  const { site, source, target } = await withRecords({ sources: 3 });
  await site.run(source.admin.createTopics([{ name: "single", partitions: 1, replicationFactor: 1 }]));
  await write(source, ["zero", "one"], "single");
  await site.backUp();
  await write(source, ["two"], "single");
  await site.run(source.admin.alterGroupOffsets("g", [{ topic: "single", partition: 0, offset: 3 }]));
  const recopies = (topic: string): boolean => topic === "single";
  await expect(site.backUp({ ...killedAfterDraft(), recopies })).rejects.toThrow("killed");
  (await replicasIn(source, "single"))[0]!.crash({ kind: "process" });
  await write(source, ["d"]);
  await site.backUp({ recopies: () => true });
  expect((await site.plan()).problems).toEqual([
    expect.stringContaining("it lacks newer records of single-0, which had no leader"),
    expect.stringContaining("the last one without problems is checkpoint 1"),
  ]);
  await site.restore();
  expect(await read(target)).toHaveLength(4);
  expect(await read(target, "single")).toEqual(["0:zero", "1:one"]);
  expect(await committed(target)).toBe(2);
});

it("does not take a topic that it may no longer see for a deleted one", async () => {
  const ofSource = { ...authorizer, "super.users": "User:nobody", "allow.everyone.if.no.acl.found": "true" };
  const { site, source, target } = await withRecords({ ofSource });
  await create(source, {}, "other");
  await commit(source, 2);
  await site.backUp();
  await site.run(source.admin.createAcls([acl("alice")]));
  for (let round = 0; round < 3; round++) {
    await source.world.runFor(5_000);
    expect((await site.backUp()).problems).toEqual([
      expect.stringContaining("t, which this login may no longer see"),
    ]);
  }
  await site.prune(1_000);
  await site.restore();
  expect([await read(target), await committed(target)]).toEqual([["0:a", "1:b", "2:c"], 2]);
  expect((await site.backUp({ selection: { ...everything, excludeTopics: ["t"] } })).problems).toEqual([]);
});

async function withCompaction(settings = {}) {
  const site = await BackedUp.start({ ofSource: { "log.cleaner.backoff.ms": 200 } });
  const eager = { "cleanup.policy": "compact", "segment.ms": 500, "min.cleanable.dirty.ratio": 0 };
  await create(site.source, { ...eager, ...settings });
  return { site, source: site.source, target: site.target };
}

async function compact(cluster: VirtualBrokers): Promise<void> {
  for (let round = 0; round < 5; round++) {
    await write(cluster, ["filler=x"]);
    await cluster.world.runFor(3_000);
  }
}

it("brings back no key whose tombstone has come and gone while no backup ran", async () => {
  const { site, source, target } = await withCompaction({ "delete.retention.ms": 1_000 });
  await write(source, ["gone=secret", "kept=value"]);
  await site.backUp();
  await write(source, ["gone="]);
  await compact(source);
  const subject = { type: "topic", name: "t" } as const;
  await site.run(source.admin.alterConfigs([{ subject, set: { "delete.retention.ms": 86_400_000 } }]));
  expect((await site.backUp()).problems).toEqual([]);
  await site.restore();
  expect(await read(target)).toEqual(await read(source));
  expect((await read(target)).join()).not.toContain("secret");
});

it("drops an erased value after a week, although its partition has hardly grown", async () => {
  const { site, source, target } = await withCompaction({ "delete.retention.ms": 30 * 86_400_000 });
  await write(source, ["gone=secret"]);
  await site.backUp();
  await write(source, ["gone="]);
  await compact(source);
  await site.backUp();
  const { clock } = source.env;
  const wallMs = clock.wallMs.bind(clock);
  vi.spyOn(clock, "wallMs").mockImplementation(() => wallMs() + 8 * 86_400_000);
  await site.backUp();
  expect((await site.run(site.writer()())).addedBytes).toBe(0);
  await site.restore();
  expect((await read(target)).join()).not.toContain("secret");
});

it("loses no key whose value is compacted away during the upload", async () => {
  const { site, source, target } = await withCompaction();
  await write(source, [...counted(30).map((key) => `${key}=${"x".repeat(1_000)}`), "k=old"]);
  const round = site.writer({ ...tinyObjects, bytesPerSecond: 1_000 })();
  await source.world.runFor(2_000);
  await write(source, ["k=new"]);
  await compact(source);
  expect((await site.run(round)).checkpoint.problems).toEqual([]);
  await site.restore();
  expect((await read(target)).filter((one) => /old|new/.test(one))).toEqual(["31:new"]);
});

it("copies a compacted partition again once its increments outgrow it", async () => {
  const { site, source } = await withCompaction();
  const sizes: number[] = [];
  for (let round = 0; round < 8; round++) {
    await write(source, [`k=${"x".repeat(2_000)}`]);
    await source.world.runFor(1_000);
    await write(source, ["filler=x"]);
    await source.world.runFor(3_000);
    const { topics } = await site.backUp({ sizes: { recopyBytesMin: 1 } });
    sizes.push(topics[0]!.partitions[0]!.spans.reduce((sum, { bytes }) => sum + bytes, 0));
  }
  expect(Math.max(...sizes)).toBeLessThan(9_000);
});

it("takes another cut if records that a group still needed are deleted during the upload", async () => {
  const { site, source, target } = await withRecords();
  await write(source, Array(20).fill("x".repeat(1_000)));
  await commit(source, 1);
  const round = site.writer({ ...tinyObjects, bytesPerSecond: 1_000 })();
  await source.world.runFor(2_000);
  await commit(source, 20);
  await deleteBefore(source, 20);
  await site.run(round);
  await site.restore();
  expect([replicasOf(target)[0]!.logStartOffset, await committed(target)]).toEqual([20, 20]);
});

it("leaves the last checkpoint whole when it is killed, and continues its upload", async () => {
  const { site, source, target } = await withRecords();
  await site.backUp();
  await write(source, Array(100).fill("x".repeat(1_000)));
  const machine = source.world.addNode("backup");
  void site.writer({ ...tinyObjects, bytesPerSecond: 1_000 }, source, machine.start())();
  await source.world.runFor(70_000);
  machine.crash({ kind: "process" });
  expect([site.numbers(), await site.damage()]).toEqual([[1], []]);
  const { addedBytes } = await site.run(site.writer()());
  expect(addedBytes).toBeLessThan(60_000);
  await site.restore();
  expect(await read(target)).toEqual(await read(source));
});

it("gets through a store that fails, stalls and answers late", async () => {
  const { site, source, target } = await withRecords();
  await write(source, counted(70));
  site.bucket.faults = { failBefore: 0.1, failAfter: 0.1, stall: 0.02, latePut: 0.02 };
  await site.backUp(tinyObjects);
  await site.restore();
  expect(await read(target)).toEqual(await read(source));
});

it("refuses another cluster, also one with the same id and empty disks", async () => {
  const { site, source, target } = await withRecords();
  await site.backUp();
  await expect(site.backUp({}, target)).rejects.toThrow(/this cluster has the id .* --after 1;/);
  const [node] = source.nodes;
  node!.crash({ kind: "power" });
  node!.loseDisk();
  await restart(source);
  await create(source);
  await expect(site.backUp()).rejects.toThrow("this cluster has none of its topics");
  expect(site.numbers()).toEqual([1]);
  await site.backUp({ after: 1 });
  await expect(site.backUp({ after: 1 }, target)).rejects.toThrow("--after 2");
});

it("keeps a topic that a run does not select, until it is excluded", async () => {
  const { site, source, target } = await withRecords();
  await create(source, {}, "other");
  await site.backUp();
  const selection = { ...everything, topics: ["other"] };
  expect((await site.backUp({ selection })).problems).toEqual([
    expect.stringContaining("t, which this run does not select"),
  ]);
  await site.restore();
  expect(await read(target)).toHaveLength(3);
  expect(await site.backUp({ selection: { ...selection, excludeTopics: ["t"] } })).toMatchObject({
    problems: [],
    formerTopics: [{ name: "t", number: 2 }],
  });
  expect((await site.backUp({ selection: { ...everything, topics: ["typo"] } })).problems).toContainEqual(
    expect.stringContaining("it has no topics"),
  );
});

it("says so if its checkpoints vanish", async () => {
  const { site } = await withRecords();
  const round = site.writer();
  await site.run(round());
  site.bucket.objects.clear();
  expect((await site.run(round())).addedBytes).toBeGreaterThan(0);
  expect(site.messages).toEqual([expect.stringContaining("all checkpoints have vanished")]);
});

it("starts from scratch after a damaged checkpoint, and for topics that it is told to", async () => {
  const { site } = await withRecords();
  await site.backUp();
  site.bucket.objects.get(site.keys("checkpoints/")[0]!)![0]! ^= 1;
  expect((await site.run(site.writer()())).addedBytes).toBeGreaterThan(200);
  const round = site.writer({ recopies: (topic) => topic === "t" });
  expect((await site.run(round())).addedBytes).toBeGreaterThan(200);
  expect((await site.run(round())).addedBytes).toBe(0);
});
