// test: random damage to random logs with transactions. A salvage keeps every untouched batch at its offset,
// lists exactly what is lost, shows no aborted record, and survives power cuts.
import { expect, it } from "vitest";
import type { Env } from "../../../base/ports/env.ts";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { batch } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import { testSeed } from "../../../test/parts/seed.ts";
import { key, logConfig, openDirectory, topicId } from "../../../test/support/log/log-model.ts";
import type { LogDirectory } from "../directories/log-directory.ts";
import type { PartitionLog } from "../partition-log.ts";

const name = "flights-0";
const folder = `/data/${name}`;
const config = { ...logConfig, segmentBytes: 2_000, isGapless: false };
const withinMs = 60_000;

interface Written {
  readonly base: number;
  readonly end: number;
  readonly values: readonly string[];
  readonly producerId: number;
  /** Null for a marker. */
  readonly outcome: { value: "committed" | "aborted" } | null;
  readonly file: string;
  readonly from: number;
  readonly to: number;
}

function fill(log: PartitionLog, { codecs }: Env, random: SeededRandom): Written[] {
  const written: Written[] = [];
  const open = new Map<number, { value: "committed" | "aborted" }>();
  let leaderEpoch = 1;
  const append = (bytes: Uint8Array, facts: Pick<Written, "values" | "producerId" | "outcome">): void => {
    if (random.chance(0.1)) leaderEpoch++;
    const { baseOffset: base, end } = log.appendAsLeader(bytes, { leaderEpoch });
    const { path: file, size: to } = log.segments.at(-1)!;
    written.push({ ...facts, base, end, file, from: to - bytes.length, to });
  };
  const end = (producerId: number): void => {
    const isCommit = open.get(producerId)!.value === "committed";
    const marker = { codecs, timestamp: 1, producerId, producerEpoch: 0, isCommit, coordinatorEpoch: 0 };
    append(buildEndTransactionMarker(marker), { values: [], producerId, outcome: null });
    open.delete(producerId);
  };
  for (let count = 0; count < 80; count++) {
    const producerId = random.pick([-1, 1, 2, 3]);
    if (open.has(producerId) && random.chance(0.4)) end(producerId);
    else {
      const outcome = open.get(producerId) ?? {
        value: producerId < 0 || random.chance(0.5) ? "committed" : "aborted",
      };
      if (producerId >= 0) open.set(producerId, outcome);
      const values = Array.from({ length: 1 + random.below(3) }, (_, n) => `value ${count}.${n} of this log`);
      const records = values.map((value) => ({ key: null, value: Buffer.from(value), timestamp: 1 }));
      const producer =
        producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true };
      append(buildBatch({ codecs, records, ...producer }), { values, producerId, outcome });
    }
  }
  for (const producerId of [...open.keys()]) end(producerId);
  return written;
}

/** Returns the batches that it touched. */
async function damage({ disk }: Env, written: readonly Written[], random: SeededRandom): Promise<Written[]> {
  const target = random.pick(written);
  if (!disk.exists(target.file)) return [];
  const kind = random.pick(["bit", "bit", "header", "zeros", "cut", "missing"]);
  const inFile = written.filter(({ file }) => file === target.file);
  if (kind === "missing") {
    disk.remove(target.file);
    await disk.syncDirectory(folder);
    return inFile;
  }
  const file = disk.open(target.file, { create: false });
  const at = target.from + random.below(kind === "header" ? 17 : target.to - target.from);
  const length = Math.max(0, Math.min(kind === "zeros" ? 512 : kind === "cut" ? 1e6 : 1, file.size() - at));
  const bytes = new Uint8Array(length);
  if (length === 1) {
    file.readAt(bytes, at);
    bytes[0]! ^= 1 << random.below(8);
  }
  if (kind === "cut") file.truncate(Math.min(at, file.size()));
  else if (length > 0) file.writeAt([bytes], at);
  await file.sync();
  return inFile.filter(({ from, to }) => to > at && from < at + length);
}

function salvage(directory: LogDirectory, epochMax: number): Promise<unknown> {
  const open = () => directory.openLogInSteps({ key, topicId, config }, directory.env);
  return directory.damaged.salvage(name, { epochMax, isAccepted: false, open });
}

function batchesOf(log: PartitionLog): Uint8Array[] {
  const batches: Uint8Array[] = [];
  for (let from = 0; from < log.end; from = batch.nextOffset(batches.at(-1)!, 0)) {
    const bytes = log.read({ from, upTo: log.end, maxBytes: 1e6, minOneBatch: true }).slice();
    for (const { at, byteLength } of walkBatches(bytes)) batches.push(bytes.subarray(at, at + byteLength));
  }
  return batches;
}

it.each(Array.from({ length: 150 }, (_, n) => n))("salvages a damaged log, seed %i", async (number) => {
  const random = new SeededRandom(`${testSeed}-salvage-${number}`);
  const world = createVirtualWorld({ seed: random.uint32() });
  const node = world.addNode("n1");
  const first = await openDirectory(world, node);
  const original = first.directory.openLog(key, topicId, config);
  const written = fill(original, first.env, random);
  const { end, lastEpoch } = original;
  original.requestSync();
  await world.runFor(500);
  original.noteCommitted(end);
  await world.run(first.directory.writeCheckpoints(), { withinMs });
  if (random.chance(0.5)) await world.run(first.directory.close(), { withinMs });
  const touched = new Set<Written>();
  for (let count = random.pick([1, 1, 2, 3]); count > 0; count--)
    for (const one of await world.run(damage(first.env, written, random), { withinMs })) touched.add(one);
  node.crash({ kind: "process" });
  const isInterrupted = random.chance(0.4);
  if (isInterrupted) {
    const { directory } = await openDirectory(world, node);
    directory.damaged.mark(name);
    salvage(directory, lastEpoch).catch(() => {});
    await world.runFor(random.between(0, 40));
    node.crash({ kind: "power" });
  }
  const { directory, env } = await openDirectory(world, node);
  directory.damaged.mark(name);
  await world.run(salvage(directory, lastEpoch), { withinMs });

  const log = directory.opened(key)!;
  const batches = batchesOf(log);
  const report = directory.aside
    .list()
    .map(({ reason }) => reason)
    .join("; ");
  const listed = [...report.matchAll(/offsets? (\d+)(?: to (\d+))? (?:is|are) lost/g)].map(
    ([, from, to]) => ({
      from: Number(from),
      to: Number(to ?? from),
    }),
  );
  const aborted = log.abortedTransactions({ from: 0, upTo: end }) as {
    producerId: number;
    firstOffset: number;
    lastOffset: number;
  }[];
  const kept = new Map(
    batches
      .filter((one) => !batch.isControl(one, 0) && batch.recordCount(one, 0) > 0)
      .map((one) => [batch.baseOffset(one, 0), one]),
  );
  expect(log.end).toBe(end);
  expect([...kept.keys()].filter((base) => !written.some((one) => one.base === base))).toEqual([]);
  for (const one of written.filter(({ outcome }) => outcome !== null)) {
    const bytes = kept.get(one.base);
    const where = `offset ${one.base}; ${report}`;
    expect(
      listed.some(({ from, to }) => from <= one.base && one.base <= to),
      where,
    ).toBe(bytes === undefined);
    if (!touched.has(one)) expect(bytes, where).toBeDefined();
    if (bytes === undefined) continue;
    expect(readRecords(bytes, 0, env.codecs).map(({ value }) => String(Buffer.from(value!)))).toEqual(
      one.values,
    );
    const isHidden = aborted.some(
      ({ producerId, firstOffset, lastOffset }) =>
        producerId === one.producerId && firstOffset <= one.base && one.base < lastOffset,
    );
    const isReported = report.includes(`the transaction of producer ${one.producerId} `);
    if (one.outcome!.value === "aborted") expect(isHidden || report.includes("next one"), where).toBe(true);
    else expect(!isHidden || isReported, where).toBe(true);
  }
  if (listed.length > 0) expect(directory.damaged.marks.get(name)?.state).toBe("salvaged");
  if (!report.includes("next one")) expect(log.lastStableOffset(end), report).toBe(end);
  const follower = directory.openLog({ ...key, partition: 1 }, topicId, config);
  for (const bytes of batches) follower.appendAsFollower(bytes);
  expect([follower.end, follower.lastEpoch <= lastEpoch]).toEqual([end, true]);
});
