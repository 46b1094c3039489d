// test: a share group skips no job when its topic moves or fails over.
import { expect, it } from "vitest";
import { retry } from "../../client/index.ts";
import { ShareConsumerClient } from "../../client/share/share-consumer.ts";
import { syncGroups } from "../../tools/operations/mirror/group-sync.ts";
import { planMirror } from "../../tools/operations/mirror/plan.ts";
import { everything } from "../../tools/operations/mirror/selection.ts";
import { ShareMember } from "../support/share-member.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import { commit, committed, create, TwoClusters, write } from "./two-clusters.ts";

const seek = (cluster: VirtualBrokers, offset: number) =>
  cluster.run(cluster.admin.alterShareGroupOffsets("q", [{ topic: "t", partition: 0, offset }]));
const starts = async (cluster: VirtualBrokers) =>
  (await cluster.run(cluster.admin.listShareGroupOffsets("q"))).map(({ offset }) => offset);

async function joined(cluster: VirtualBrokers): Promise<ShareMember> {
  const member = new ShareMember(cluster.env, cluster.bootstrap, "q", "t");
  await cluster.run(member.join());
  return member;
}

async function withQueue() {
  const pair = await TwoClusters.start();
  await create(pair.source);
  await write(pair.source, ["a", "b", "c"]);
  await seek(pair.source, 1);
  return { pair, source: pair.source, target: pair.target };
}

it("delivers the waiting jobs after a failover, although the group starts at the latest offset", async () => {
  const { pair, source, target } = await withQueue();
  await pair.run(source.admin.createPartitions([{ topic: "t", partitions: 2 }]));
  await pair.mirrorOnce();
  await pair.failOver();
  expect(await starts(target)).toEqual([1, 0]);
  expect(await pair.run((await joined(target)).acquire(1))).toEqual([[1, 1]]);
});

it("carries a delayed job with its attempts, and none of the finished ones behind it", async () => {
  const { pair, source, target } = await withQueue();
  const calls: unknown[] = [];
  const work = async (cluster: VirtualBrokers, count: number): Promise<void> => {
    const worker = new ShareConsumerClient(cluster.env, { bootstrap: cluster.bootstrap, groupId: "q" });
    await worker.subscribe(["t"]);
    void worker.run({
      onError: retry({ attempts: 3, retryBackoffMs: 60_000, retryBackoffMaxMs: 60_000, jitter: 0 }),
      eachRecord: ({ offset }, { attempt }) => {
        if (calls.push([offset, attempt]) === 1) throw new Error("not yet");
      },
    });
    await cluster.until("the jobs have run", () => calls.length === count);
    await pair.run(worker.close());
  };
  const startedMs = source.env.clock.wallMs();
  await work(source, 2);
  await pair.mirrorOnce();
  await pair.promote();
  expect(await pair.run(target.admin.listShareGroupOffsets("q"))).toMatchObject([{ lag: 1, delayed: 1 }]);
  await work(target, 3);
  expect(calls).toEqual([
    [1, 1],
    [2, 1],
    [1, 2],
  ]);
  expect(target.env.clock.wallMs() - startedMs).toBeGreaterThan(60_000);
  expect(pair.messages.join()).not.toContain("repeat");
});

it("announces repeats if the target cannot take the unfinished records", async () => {
  const { pair, target } = await withQueue();
  await pair.run(target.admin.updateFeatures([{ feature: "metadata.version", level: 7, kind: "downgrade" }]));
  await pair.mirrorOnce();
  expect(pair.messages).toContainEqual(expect.stringContaining("oldest unfinished record on: q"));
});

it("copies no offset beyond the copy, and none once the topic is writable", async () => {
  const { pair, source, target } = await withQueue();
  await pair.mirrorOnce();
  const [topic] = await pair.run(target.admin.listTopics());
  const sync = () =>
    pair.run(
      syncGroups(pair.ends, {
        scope: "changes",
        excludeSettings: [],
        isSelected: () => true,
        limitOf: () => 3,
        topicIdOf: () => topic!.topicId,
      }),
    );
  await write(source, ["d"]);
  await seek(source, 4);
  await sync();
  await pair.failOver();
  await seek(source, 0);
  await sync();
  expect(await starts(target)).toEqual([3]);
});

it("promotes once the workers have stopped, with the settings of groups that are yet to start", async () => {
  const { pair, source, target } = await withQueue();
  const subject = { type: "group", name: "later" } as const;
  await pair.run(source.admin.alterConfigs([{ subject, set: { "share.auto.offset.reset": "earliest" } }]));
  await pair.mirrorOnce();
  const member = await joined(source);
  await expect(pair.promote()).rejects.toThrow("still reading at the source: q");
  await pair.run(member.acquire(1));
  await pair.run(member.acknowledge("accept", 1));
  await pair.run(member.leave());
  const early = await joined(target);
  await expect(pair.promote()).rejects.toThrow("while it has members here");
  await pair.run(early.leave());
  expect([(await pair.promote()).groups, await starts(target)]).toEqual([1, [2]]);
  const [found] = await pair.run(target.admin.describeConfigs([subject]));
  expect(found!.configs.filter((one) => one.source === "group")).toMatchObject([{ value: "earliest" }]);
});

it("copies everything else to a cluster without share groups", async () => {
  const { pair, source, target } = await withQueue();
  await pair.run(target.admin.updateFeatures([{ feature: "metadata.version", level: 6, kind: "downgrade" }]));
  await commit(source, 2);
  expect((await pair.run(planMirror(pair.ends, everything))).leftBehind).toEqual([
    expect.stringContaining("share groups q"),
  ]);
  await pair.mirrorOnce();
  expect(await committed(target)).toBe(2);
  await expect(pair.promote()).rejects.toThrow(/share group q is not copied.*metadata.version 7/);
  expect((await pair.promote({ excludeGroups: ["q"] })).groups).toBe(1);
});
