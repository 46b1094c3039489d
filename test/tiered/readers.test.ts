// test: clients get the same answers from both tiers, and a damaged object holds back only its own records.
import { describe, expect, it } from "vitest";
import type { PartitionLog } from "../../cluster/log/partition-log.ts";
import { acknowledgeType } from "../../proto/share.ts";
import { ShareFixture } from "../broker/share-fixture.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";
import { range, storeUrl, TieredFixture, tieredTopic } from "./tiered-fixture.ts";

it("finds offsets by time as an untiered log does, also after DeleteRecords", async () => {
  const t = await TieredFixture.start();
  const base = t.nowMs - 100_000;
  const times = range(0, 40).map((at) => base + (at === 5 ? 90_000 : ((at * 7) % 40) * 100 + at * 300));
  for (const [at, timestamp] of times.entries()) {
    await t.append("timed", { timestamp });
    if (at % 10 === 9) await t.uploaded();
  }
  for (const start of [0, 7, 13]) {
    expect(await t.deleteRecords(start)).toBe(start);
    await t.changeLeader();
    const latest = Math.max(...times.slice(start));
    expect([await t.offsetAt(-2), await t.offsetAt(-3)]).toEqual([start, times.indexOf(latest)]);
    for (const wanted of [0, ...times.map((time) => time + 1)])
      expect(await t.offsetAt(wanted)).toBe(times.findIndex((time, at) => at >= start && time >= wanted));
  }
  expect((await t.fetch([12]))[0]!.error).toBe("OFFSET_OUT_OF_RANGE");
  expect((await t.fetch([13]))[0]!.result.logStartOffset).toBe(13);
});

it("knows where the leader epochs of remote records end", async () => {
  const t = await TieredFixture.start();
  await t.writeObjects(1);
  await t.changeLeader();
  await t.writeObjects(2);
  expect((await t.fetch([10], { lastFetchedEpoch: 0 }))[0]!.offsets[0]).toBe(10);
  const [diverged] = await t.fetch([12], { lastFetchedEpoch: 0 });
  expect([diverged!.offsets, diverged!.result.divergingEpoch]).toEqual([[], { epoch: 0, endOffset: 10 }]);
});

it("sends a reader of remote records from a follower to the leader", async () => {
  const t = await TieredFixture.start();
  await t.writeObjects(1);
  expect((await t.fetch([0], { from: 2 }))[0]!.error).toBe("NOT_LEADER_OR_FOLLOWER");
  expect((await t.fetch([9], { from: 2 }))[0]).toMatchObject({ offsets: [9], result: { logStartOffset: 0 } });
});

it.each(["running", "restarted"])(
  "a %s new replica knows producers whose batches are tiered",
  async (how) => {
    const t = await TieredFixture.start({ brokers: 4 });
    const batch = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
    await t.append("once", batch);
    await t.writeObjects(2);
    t.bucket.isDown = true;
    await t.moveTo([4]);
    if (how === "restarted") await t.cluster.restartWith(4, {});
    expect([t.replica().log.startOffset, await t.append("once", batch)]).toEqual([20, 0]);
  },
);

it("knows producers whose batches are tiered after a crash that loses its snapshots", async () => {
  const t = await TieredFixture.start({ brokers: 1 });
  const batch = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
  await t.append("once", batch);
  await t.writeObjects(4);
  const { env, path } = (t.replica().log as PartitionLog).folder;
  for (const name of env.disk.list(path)) if (name.endsWith(".snapshot")) env.disk.remove(`${path}/${name}`);
  t.cluster.node(1).crash({ kind: "process" });
  await t.cluster.restartWith(1, {});
  expect(t.replica().log.startOffset).toBeGreaterThan(0);
  expect(await t.append("once", batch)).toBe(0);
});

it("continues after the remote records if an unclean election picks a replica without them", async () => {
  const topic = { "unclean.leader.election.enable": "true", "min.insync.replicas": "1" };
  const t = await TieredFixture.start({ brokers: 5, replicas: [[4, 5]], topic });
  await t.write(3);
  t.cluster.node(5).crash({ kind: "process" });
  await t.cluster.until("it is out of sync", () => t.partition().isr.length === 1);
  await t.writeObjects(2);
  t.cluster.node(4).crash({ kind: "process" });
  await t.cluster.restartWith(5, {});
  expect(await t.append("next")).toBe(23);
  expect(await t.readAll()).toEqual(range(0, 24));
});

describe.each([
  ["missing", 10, (objects: Map<string, Uint8Array>, key: string) => objects.delete(key)],
  [
    "cut short",
    10,
    (objects: Map<string, Uint8Array>, key: string) => objects.set(key, objects.get(key)!.slice(0, -1)),
  ],
  // The first bytes of a batch, its offset, are not covered by the batch's own checksum.
  ["changed", 2, (objects: Map<string, Uint8Array>, key: string) => objects.get(key)!.fill(99, 7, 8)],
])("an object that is %s", (_, lostRecords, damage) => {
  it("holds back only its records, until it is put back", async () => {
    const t = await TieredFixture.start();
    await t.writeObjects(4);
    const { key } = t.objects()[1]!;
    const original = t.bucket.objects.get(key)!.slice();
    damage(t.bucket.objects, key);
    await t.changeLeader();
    await expect(t.readAll()).rejects.toThrow("REPLICA_NOT_AVAILABLE after 10 records");
    const end = 10 + lostRecords;
    expect(await t.readAll(end)).toEqual(range(end, 40));
    const [problem] = t.cluster.node(t.partition().leader).running!.problems.list();
    expect(problem!.detail).toContain(key);
    expect(problem!.detail).toContain(`t-0 continues at offset ${end}`);
    t.bucket.objects.set(key, original);
    await t.cluster.world.runFor(1_000);
    expect([await t.readAll(), t.problems()]).toEqual([range(0, 40), []]);
  });
});

it("reads and extends the history although its last object is lost", async () => {
  const t = await TieredFixture.start();
  await t.writeObjects(3);
  t.bucket.objects.delete(t.objects()[2]!.key);
  await t.changeLeader();
  await expect(t.readAll()).rejects.toThrow("REPLICA_NOT_AVAILABLE after 20 records");
  await t.writeObjects(2);
  expect(await t.readAll(30)).toEqual(range(30, 50));
  await t.deleteRecords(30);
  expect(t.problems()).toEqual([]);
});

it("keeps to the rate limit for downloads", async () => {
  const t = await TieredFixture.start({ broker: { "remote.log.manager.fetch.max.bytes.per.second": 8_000 } });
  await t.writeObjects(5);
  const startMs = t.nowMs;
  expect(await t.readAll()).toEqual(range(0, 50));
  expect(t.nowMs - startMs).toBeGreaterThan(5_000);
});

describe("a share group", () => {
  /** Fifteen jobs, of which twelve are only remote. The group begins with its first fetch. */
  async function withTieredJobs(group: Record<string, string>): Promise<ShareFixture> {
    const broker = { "ottla.remote.url": storeUrl, "ottla.remote.upload.interval.ms": 0 };
    const cluster = await VirtualBrokers.start(3, { "offsets.topic.num.partitions": 1, ...broker });
    const fixture = new ShareFixture(cluster);
    await cluster.run(cluster.admin.listGroupOffsets("creates the topic"));
    const topics = [
      { name: "jobs", partitions: 1, configs: tieredTopic },
      { name: "dlq.jobs", partitions: 1, configs: { "errors.deadletterqueue.group.enable": "true" } },
    ];
    await cluster.run(cluster.admin.createTopics(topics));
    await fixture.configure({ "share.assignment.interval.ms": 0, ...group });
    for (let at = 0; at < 5; at++) {
      await fixture.write(3, { bytes: 1_000 });
      await cluster.world.runFor(20_000);
    }
    const { replicas } = cluster.node(fixture.leader).running!.brokerServer!;
    expect(replicas.partition(fixture.topic().topicId, 0)!.log.startOffset).toBe(12);
    await fixture.heartbeat();
    return fixture;
  }

  it("gets remote jobs, and copies a rejected one into its dead letter", async () => {
    const fixture = await withTieredJobs({
      "share.auto.offset.reset": "earliest",
      "errors.deadletterqueue.topic.name": "dlq.jobs",
      "errors.deadletterqueue.copy.record.enable": "true",
      "share.record.lock.duration.ms": "60000",
    });
    const worker = await fixture.worker("first");
    expect(await worker.fetch(2, 5_000)).toBe("0-1#1");
    // The chunk leaves the broker's memory meanwhile.
    await fixture.cluster.world.runFor(35_000);
    await worker.acknowledge(1, 1, acknowledgeType.reject);
    await fixture.cluster.world.runFor(2_000);
    expect(await fixture.read("dlq.jobs")).toMatchObject([{ key: "k1", own: "yes" }]);
  });

  it("starts at a time whose jobs are remote", async () => {
    const fixture = await withTieredJobs({ "share.auto.offset.reset": "by_duration:PT70S" });
    expect(await (await fixture.worker("first")).fetch(3, 5_000)).toBe("6-8#1");
  });
});
