// test: a consumer gets the same with read-ahead as without, whatever happens to the log in between; and
// read-ahead stays within its memory, and releases it.

import { describe, expect, it, vi } from "vitest";
import { MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";
import type { ReadAheadRange } from "../../cluster/log/replica-log.ts";
import {
  endOfBatches,
  type PartitionRead,
  type PartitionReadOptions,
  readPartition,
} from "../../cluster/replication/partition-reads.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { fetchRequest, fixture, produceRequest, values } from "../../test/broker/broker-fixture.ts";
import { testSeed } from "../../test/parts/seed.ts";
import { CompactionModel } from "../../test/support/log/compaction-model.ts";
import { key } from "../../test/support/log/log-model.ts";
import { LentBuffers, ResponseBufferPool } from "../kafka/lent-buffers.ts";
import { ReadAhead, sweepEveryMs } from "./fetch-read-ahead.ts";

const signal = { cancelled: false, onCancel: () => () => {} };
const budget = new MemoryBudget();
const pool = new ResponseBufferPool(budget);
const seeds = (count: number): number[] => Array.from({ length: count }, (_, at) => testSeed * 1_000 + at);

interface Consumer extends PartitionReadOptions {
  highWatermark?: number;
}

const consumerAt = (offset: number, maxBytes: number): Consumer => ({
  offset,
  maxBytes,
  minOneBatch: true,
  isolation: "readUncommitted",
});

/** A log whose reads all go to its files, and what a fetch does with it. */
class Served {
  readonly model: CompactionModel;
  readAhead!: ReadAhead;
  hits = 0;
  readonly #replica = { readAhead: (range: ReadAheadRange) => this.model.log.readAhead(range) };

  private constructor(seed: number) {
    this.model = new CompactionModel({ seed, segmentBytes: 8_000, hasTransactions: true });
  }

  static async open(seed: number, bytesMax?: number): Promise<Served> {
    const served = new Served(seed);
    const { model } = served;
    await model.open();
    model.directory.appendCache.add = () => -1;
    served.readAhead = new ReadAhead(model.directory.env.clock, new MemoryBudget(bytesMax && 8 * bytesMax));
    model.append(60, 30);
    await model.settle();
    return served;
  }

  read(consumer: Consumer): PartitionRead {
    const { log } = this.model;
    return readPartition(
      { log, highWatermark: Math.min(log.end, consumer.highWatermark ?? log.end) },
      consumer,
    );
  }

  /** Advances the consumer. Its response stays in the socket until `send` is called. */
  fetch(consumer: Consumer): { result: PartitionRead; send: () => void } {
    const replica = this.#replica;
    const expected = this.readAhead.expected(replica, consumer.offset);
    const result = this.read({ ...consumer, ahead: expected?.batches });
    const { records } = result;
    if (records.length > 0 && records.buffer === expected?.batches?.bytes.buffer) this.hits++;
    const next = endOfBatches(records, consumer.offset);
    const isBehind = next < result.readableEnd;
    const responseBuffers = new LentBuffers(pool, new MemoryHold(budget.of.responses));
    const progress = { replica, expected, records, next, isBehind, maxBytes: consumer.maxBytes };
    this.readAhead.served(records.length > 0 ? [progress] : [], { responseBuffers, signal });
    consumer.offset = next;
    return { result, send: () => responseBuffers.giveAllBack() };
  }

  /** Fetches, sends, and gives the read-ahead time to end. */
  async fetchAndWait(consumer: Consumer): Promise<string> {
    const { result, send } = this.fetch(consumer);
    const text = textOf(result);
    send();
    await this.model.world.runFor(50);
    return text;
  }
}

function textOf({ records, ...rest }: PartitionRead): string {
  return JSON.stringify({ ...rest, records: Buffer.from(records).toString("base64") });
}

async function changeLog({ model }: Served): Promise<void> {
  const { log, directory, world } = model;
  const { random } = world;
  const committed = Math.max(log.startOffset, directory.highWatermark(key));
  const kind = random.below(10);
  if (kind < 3) model.append(1 + random.below(15), 30);
  else if (kind < 7) {
    log.truncateTo(committed + random.below(log.end - committed + 1));
    model.written.length = log.end;
    if (random.chance(0.8)) model.append(1 + random.below(25), 30);
  } else if (kind === 7)
    log.raiseStart(log.startOffset + random.below(committed - log.startOffset + 1) * random.below(2));
  // Writes wait in memory for a second.
  else if (kind === 8) directory.backlog.tookMs(100);
  else {
    model.endTransactions();
    await model.settle();
    await model.runClean();
  }
}

describe("a log with read-ahead", () => {
  it.each(seeds(8))("returns what it would without, however it changes (seed %i)", async (seed) => {
    const bytesMax = 100_000;
    const served = await Served.open(seed, bytesMax);
    const { log, world } = served.model;
    const { random } = world;
    const consumers = [300, 700, 700, 1_000, 2_000].map((maxBytes) => consumerAt(0, maxBytes));
    const inSockets: (() => void)[] = [];
    for (let step = 0; step < 600; step++) {
      if (random.chance(0.08)) await changeLog(served);
      const consumer = random.pick(consumers);
      if (consumer.offset < log.startOffset || consumer.offset >= log.end || random.chance(0.02))
        consumer.offset = log.end - random.below(Math.min(100, log.end - log.startOffset) + 1);
      if (random.chance(0.1)) {
        consumer.maxBytes = 1 + random.below(2_000);
        consumer.minOneBatch = random.chance(0.8);
        consumer.isolation = random.pick(["readCommitted", "readUncommitted"] as const);
      }
      consumer.highWatermark = random.chance(0.1) ? consumer.offset + random.below(8) : log.end;
      const before = { ...consumer };
      const { result, send } = served.fetch(consumer);
      const without = textOf(served.read(before));
      expect(textOf(result)).toBe(without);
      inSockets.push(() => {
        expect(textOf(result), "a response changed before it was sent").toBe(without);
        send();
      });
      if (random.chance(0.8)) inSockets.pop()!();
      if (random.chance(0.2)) inSockets.shift()?.();
      await world.runFor(random.below(6));
      expect(served.readAhead.bytes).toBeLessThanOrEqual(bytesMax);
    }
    expect(served.hits).toBeGreaterThan(30);
    // Responses that are never sent must not keep the memory either.
    await world.runFor(3 * sweepEveryMs);
    expect(served.readAhead.bytes).toBe(0);
  });

  it.each(seeds(12))("reports a flipped bit to the same fetch (seed %i)", async (seed) => {
    const outcomes = async (readsAhead: boolean): Promise<unknown[]> => {
      const served = await Served.open(seed, readsAhead ? undefined : 0);
      const { log, node, directory, world } = served.model;
      node.disk.rot(world.random.pick(log.segments).path);
      const seen: unknown[] = [];
      const consumer = consumerAt(0, 800);
      try {
        while (consumer.offset < log.end && seen.length < 200)
          seen.push(await served.fetchAndWait(consumer), directory.failure);
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        seen.push(error.message, directory.failure);
      }
      return seen;
    };
    expect(await outcomes(true)).toEqual(await outcomes(false));
  });

  it("leaves a disk error to the fetch that needs the bytes", async () => {
    const served = await Served.open(1);
    const { node, directory, world } = served.model;
    const consumer = consumerAt(0, 800);
    await served.fetchAndWait(consumer);
    served.fetch(consumer).send();
    node.disk.faults.readErrorRate = 1;
    await world.runFor(50);
    expect([node.disk.stats.failedReads, directory.failure]).toEqual([1, null]);
    expect(() => served.fetch(consumer)).toThrow(
      expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
    );
  });

  it("serves nothing once its directory has failed", async () => {
    const served = await Served.open(1);
    const consumer = consumerAt(0, 800);
    for (let count = 0; count < 3; count++) await served.fetchAndWait(consumer);
    expect(served.hits).toBe(1);
    served.model.directory.fail("a test");
    expect(() => served.fetch(consumer)).toThrow(
      expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
    );
  });

  it("only loads a cold range into the page cache", async () => {
    const { model } = await Served.open(1);
    await model.world.run(model.directory.close(), { withinMs: 5_000 });
    await model.crash("kept");
    const { log } = model;
    const from = endOfBatches(log.read({ from: 0, upTo: log.end, maxBytes: 800, minOneBatch: true }), 0);
    const range = {
      from,
      maxBytes: 800,
      allocate: (bytes: number) => Buffer.alloc(bytes),
    };
    expect(log.readAhead(range)).toBeNull();
    await model.world.runFor(50);
    expect(log.readAhead(range)).toMatchObject({ from });
  });
});

describe("the memory for read-ahead", () => {
  it("is not used for a reader that jumps", async () => {
    const served = await Served.open(1);
    for (const offset of [60, 0, 40, 20, 0]) await served.fetchAndWait(consumerAt(offset, 500));
    expect(served.readAhead.bytes).toBe(0);
  });

  it("is shared by all consumers, and those that get none are still served", async () => {
    const served = await Served.open(1, 30_000);
    const consumers = Array.from({ length: 6 }, () => consumerAt(0, 1_000));
    for (let round = 0; round < 2; round++) for (const one of consumers) await served.fetchAndWait(one);
    expect(served.readAhead.bytes).toBe(3 * (1_024 + 8_192));
    const texts = consumers.map((one) => textOf(served.fetch(one).result));
    expect([served.hits, new Set(texts).size]).toEqual([3, 1]);
  });
});

it("a sequential fetch is answered from what was read ahead, with the usual checks", async () => {
  const made = await fixture();
  const follower = made.cluster.nodes[made.leaderId === 1 ? 1 : 0]!;
  // The follower's reads must go to its files.
  follower.directory.appendCache.add = () => -1;
  for (let at = 0; at < 12; at++)
    await made.run(made.leader.produce(produceRequest(-1, `v${at}`), made.context()));
  await made.cluster.world.runFor(1_000);
  const read = vi.spyOn(follower.log(0), "read");
  const fetch = async (offset: number, more = {}): Promise<{ found: unknown; wasAhead: boolean }> => {
    const request = fetchRequest({ offset, maxBytes: 150, ...more });
    const without = await made.run(made.other.fetch(request, made.context()));
    const responseBuffers = new LentBuffers(pool, new MemoryHold(budget.of.responses));
    read.mockClear();
    const response = await made.run(made.other.fetch(request, made.context({ responseBuffers })));
    const { records, ...rest } = response.responses[0]!.partitions[0]!;
    expect(without.responses[0]!.partitions[0]).toMatchObject(rest);
    const found = rest.errorCode === 0 ? values(response) : rest.errorCode;
    const wasAhead = records!.buffer === read.mock.lastCall?.[0].ahead?.bytes.buffer;
    responseBuffers.giveAllBack();
    await made.cluster.world.runFor(1);
    return { found, wasAhead };
  };
  expect(await fetch(0)).toEqual({ found: ["v0", "v1"], wasAhead: false });
  expect(await fetch(2)).toEqual({ found: ["v2", "v3"], wasAhead: false });
  expect(await fetch(4)).toEqual({ found: ["v4", "v5"], wasAhead: true });
  const found = ErrorCode.UNKNOWN_LEADER_EPOCH;
  expect(await fetch(6, { currentLeaderEpoch: 99 })).toEqual({ found, wasAhead: false });
  expect(await fetch(6, { maxBytes: 80 })).toEqual({ found: ["v6"], wasAhead: true });
  expect(await fetch(7, { maxBytes: 220 })).toEqual({ found: ["v7", "v8", "v9"], wasAhead: false });
});
