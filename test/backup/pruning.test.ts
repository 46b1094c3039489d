// test: pruning frees what only old checkpoints need, and nothing else, whatever runs beside it.
import { expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { timedIdOf } from "../../tools/operations/backup/checkpoint.ts";
import { oldestToKeep, prune } from "../../tools/operations/backup/prune.ts";
import { create, read, write } from "../mirror/two-clusters.ts";
import { BackedUp, deleteBefore, tinyObjects } from "./backed-up.ts";

const minute = 60_000;

/** A checkpoint per minute. Each has one new record, and lacks all but the last two. */
async function withCheckpoints(count: number) {
  const site = await BackedUp.start();
  await create(site.source);
  for (let at = 0; at < count; at++) {
    await write(site.source, [`${at}`]);
    await deleteBefore(site.source, Math.max(0, at - 1));
    await site.backUp();
    await site.source.world.runFor(minute);
  }
  return { site, source: site.source, target: site.target };
}

it("keeps the checkpoint that was current at the start of the period, and always two", () => {
  const ids = [0, 10, 20, 30].map((minutes, at) => timedIdOf(at + 1, minutes * minute, "0".repeat(12)));
  const kept = (keepMinutes: number, nowMinutes: number): number =>
    oldestToKeep(ids, keepMinutes * minute, nowMinutes * minute);
  expect([kept(60, 30), kept(20, 30), kept(15, 30), kept(10, 30), kept(0, 30)]).toEqual([1, 2, 2, 3, 3]);
  expect(kept(20, 10_000), "while no backup runs, or with a wrong clock").toBe(2);
});

it("deletes exactly the objects that the remaining checkpoints do not need", async () => {
  const { site, target } = await withCheckpoints(6);
  const foreign = ["topics/notes.txt", `${site.keys("topics/")[0]}.bak`, "checkpoints/README"];
  for (const key of foreign) site.bucket.objects.set(key, new Uint8Array(1));
  const all = site.keys("");
  expect(await site.prune(1.5 * minute, false)).toMatchObject({ checkpoints: 3, objects: 2 });
  expect(site.keys("")).toEqual(all);
  expect(await site.prune(1.5 * minute)).toMatchObject({ checkpoints: 3, objects: 2, problems: [] });
  expect(site.keys("")).toHaveLength(all.length - 5);
  expect(foreign.filter((key) => !site.bucket.objects.has(key))).toEqual([]);
  expect(await site.damage()).toEqual([]);
  await site.restore({ number: 4 });
  expect(await read(target)).toEqual(["2:2", "3:3"]);
});

it("keeps a deleted topic until its last checkpoint expires, and then names it", async () => {
  const { site, source } = await withCheckpoints(2);
  await create(source, {}, "other");
  await site.backUp();
  await site.run(source.admin.deleteTopics(["t"]));
  await site.backUp();
  expect((await site.prune(1_000)).lostTopics).toEqual([]);
  expect((await site.plan({ topics: ["t"] })).checkpoint.id).toMatch(/^0+3-/);
  await source.world.runFor(minute);
  await site.backUp();
  expect((await site.prune(1_000)).lostTopics).toEqual([expect.stringMatching(/^t up to checkpoint 3 /)]);
  expect(site.keys("topics/")).toEqual([]);
  expect((await site.backUp()).formerTopics).toEqual([]);
});

it("deletes nothing that a damaged page or checkpoint may refer to", async () => {
  const { site, source } = await withCheckpoints(1);
  await write(source, Array(40).fill("x"));
  const { topics } = await site.backUp(tinyObjects);
  await source.world.runFor(minute);
  await site.backUp();
  const objects = site.keys("topics/");
  const damage = (key: string): void => void (site.bucket.objects.get(key)![0]! ^= 1);
  damage(site.keys("checkpoints/")[1]!);
  expect(await site.prune(1_000)).toMatchObject({
    checkpoints: 0,
    problems: [expect.stringContaining("damaged")],
  });
  damage(site.keys("checkpoints/")[1]!);
  damage(objects.find((key) => key.endsWith(topics[0]!.partitions[0]!.spans[0]!.id))!);
  expect(await site.prune(1_000)).toMatchObject({
    checkpoints: 1,
    problems: [expect.stringContaining("t-0")],
  });
  expect(site.keys("topics/")).toEqual(objects);
});

it("leaves whole checkpoints with three writers and two pruners on a store that fails", async () => {
  const { site, source, target } = await withCheckpoints(1);
  const { clock, random } = source.env;
  site.bucket.faults = { failBefore: 0.05, failAfter: 0.05, stall: 0.01 };
  site.bucket.lateMaxMs = 30_000;
  let isOver = false;
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    for (; !isOver; await sleep(clock, 2_000 * random.float())) await work();
  };
  const writers = [0, 1, 2].map(() => repeat(site.writer(tinyObjects)));
  const pruners = [0, 1].map(() => repeat(() => prune(site.archive({}), { keepMs: 1_000, executes: true })));
  for (let at = 1; at < 150; at++) {
    await write(source, [`${at}`]);
    await deleteBefore(source, Math.max(0, at - 40));
    await source.world.runFor(700);
  }
  isOver = true;
  await site.run(Promise.all([...writers, ...pruners]));
  site.bucket.faults = {};
  await site.restore({ topics: ["t"], newName: "newest" });
  expect(await read(target, "newest")).toHaveLength(41);
  for (let round = 0; round < 2; round++) {
    await source.world.runFor(minute);
    await site.backUp();
  }
  await site.prune(1_000);
  expect(await site.damage()).toEqual([]);
  expect(site.keys("topics/").length, "what the slower writers have left is gone").toBeLessThan(46);
});
