// test: one log on a simulated disk, under random appends, truncations, new starts, syncs, crashes and
// damaged files beside the segments. It is compared with plain arrays: it must have all durable records, and
// no record that was never written at its offset. Lookups by time and by producer are compared, too, and
// transactions.
import type { MemoryBudget } from "../../../base/memory-budget.ts";
import type { VirtualNode } from "../../../base/virtual/node.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../base/virtual/world.ts";
import { DiskFullError } from "../../../cluster/log/directories/directory-health.ts";
import { LogDirectory } from "../../../cluster/log/directories/log-directory.ts";
import type { PartitionLog } from "../../../cluster/log/partition-log.ts";
import type { LogConfig } from "../../../cluster/log/replica-log.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { type ReadRecord, readBatches, readRecords } from "../../../proto/batch/read.ts";
import {
  checkAborted,
  checkTransactions,
  type TransactionItem,
  transactionsOf,
} from "./transaction-model.ts";

export const key = { topicName: "flights", partition: 0 };
export const topicId = "AAAAAAAAAAAAAAAAAAAAAQ";
export const logConfig: LogConfig = {
  segmentBytes: 4_000,
  segmentMs: 1e12,
  indexIntervalBytes: 500,
  maxMessageBytes: 1e6,
  producerExpirationMs: 1e9,
};

interface ModelCounts {
  crashes: number;
  cleanStops: number;
  recordsChecked: number;
  recordsLost: number;
  cuts: number;
  newStarts: number;
  undoneStarts: number;
  rottenFiles: number;
  lookups: number;
  refusals: number;
  markers: number;
}

export async function openDirectory(
  world: VirtualWorld,
  node: VirtualNode,
  onFailed = (_: string): void => {},
  more: {
    segmentFilesOpenMax?: number;
    memory?: MemoryBudget;
    reserveBytes?: number;
    usesOsPolicy?: boolean;
    env?: ReturnType<VirtualNode["start"]>;
  } = {},
) {
  const { env = node.start(), ...rest } = more;
  const options = { env, path: "/data", clusterId: "cluster", nodeId: 1, onFailed, ...rest };
  const directory = await world.run(LogDirectory.open(options), { withinMs: 60_000 });
  // As after the registration of a broker. Without it a stop is never clean.
  directory.noteReported();
  await world.run(directory.writeCheckpoints(), { withinMs: 60_000 });
  return { env, directory };
}

/** Throws if the log breaks a promise. Returns what happened. */
export async function runLogModel(seed: number): Promise<ModelCounts> {
  const run = new LogModelRun(seed);
  for (let life = 0; life < 8; life++) await run.live();
  return run.counts;
}

class LogModelRun {
  readonly counts: ModelCounts = {
    crashes: 0,
    cleanStops: 0,
    recordsChecked: 0,
    recordsLost: 0,
    cuts: 0,
    newStarts: 0,
    undoneStarts: 0,
    rottenFiles: 0,
    lookups: 0,
    refusals: 0,
    markers: 0,
  };
  readonly #world: VirtualWorld;
  readonly #node: VirtualNode;
  readonly #seed: number;
  /** By offset. Empty below the start of a log that began again. */
  #now: (Item | undefined)[] = [];
  /** All records ever written at an offset: a power cut can undo a truncation that is not on disk. */
  #ever: Item[][] = [];
  #durable = 0;
  /** The end of what was in the page cache when the process crashed, and survives. */
  #cached = 0;
  /** The log is never truncated below it. */
  #committed = 0;
  /** The log before it began again, while a power cut can still undo that. */
  #before: { now: (Item | undefined)[]; durable: number; newStart: number } | null = null;
  /** The highest log start offset that was set. No record above it may be missing. */
  #startMax = 0;
  /** The process must crash before anything else is synced. */
  #isOver = false;
  #epoch = 1;
  #count = 0;
  /** The one with which a replica would start, or a later one. */
  #highWatermark = 0;
  #commit: (end: number) => void = () => {};

  constructor(seed: number) {
    this.#seed = seed;
    this.#world = createVirtualWorld({ seed });
    this.#node = this.#world.addNode("n1");
  }

  async live(): Promise<void> {
    let failure: string | null = null;
    const onFailed = (reason: string): void => {
      failure = reason;
    };
    const { env, directory } = await openDirectory(this.#world, this.#node, onFailed, {
      segmentFilesOpenMax: 2,
    });
    const config = { ...logConfig, isCreatedLazily: this.#seed % 2 === 0 };
    const isFound = directory.found.length > 0;
    const log =
      isFound && this.#seed % 3 > 0
        ? await this.#world.run(directory.openLogInSteps({ key, topicId, config }, env), { withinMs: 60_000 })
        : directory.openLog(key, topicId, config);
    this.#commit = (end) => {
      directory.setHighWatermark(key, end);
      this.#highWatermark = end;
    };
    this.#highWatermark = directory.highWatermark(key);
    this.#check(log, env.codecs);
    // A replica never goes back behind the high watermark with which it starts.
    this.#committed = Math.max(this.#committed, Math.min(this.#highWatermark, log.end));
    log.setDurableListener(() => {
      // The durable end of a new start means nothing for the log before it, which a power cut can bring back.
      if (log.durableEnd > log.startOffset) this.#durable = Math.max(this.#durable, log.durableEnd);
      if (this.#before !== null && log.durableEnd >= this.#before.newStart) this.#before = null;
    });
    this.#isOver = false;
    if (log.end === 0 && this.#world.random.chance(0.5)) await this.#fill(log, env.codecs);
    for (let step = 0; step < 80 && !this.#isOver; step++) {
      // Writes wait in memory for a second.
      if (this.#world.random.chance(0.05)) directory.backlog.tookMs(100);
      await this.#step(log, env.codecs);
      this.#startMax = Math.max(this.#startMax, log.startOffset);
    }
    if (directory.idleFiles.size > 2) throw new Error(`seed ${this.#seed}: ${directory.idleFiles.size} open`);
    if (failure !== null) throw new Error(`seed ${this.#seed}: the directory failed: ${failure}`);
    await this.#end(directory, log);
    this.counts.crashes++;
  }

  async #step(log: PartitionLog, codecs: Codecs): Promise<void> {
    const { random } = this.#world;
    const kind = random.below(24);
    const { faults, usedBytes } = this.#node.disk;
    if (random.chance(0.03)) faults.capacityBytes = usedBytes + random.below(1_500);
    else if (random.chance(0.1)) faults.capacityBytes = 2 ** 40;
    if (kind < 9) this.#append(log, codecs);
    else if (kind < 12) this.#endTransaction(log, codecs);
    else if (kind < 14) this.#cut(log);
    else if (kind === 14 && random.chance(0.1)) await this.#startAnew(log, codecs);
    else if (kind === 15 && log.durableEnd > log.startOffset && random.chance(0.3)) {
      log.raiseStart(log.startOffset + random.below(log.durableEnd - log.startOffset));
    } else if (kind === 16 && random.chance(0.3)) {
      const limits = { retentionMs: -1, retentionBytes: random.below(30_000) };
      log.raiseStart(log.startAfterRetention(limits, Math.min(this.#committed, log.durableEnd)));
    } else if (kind < 18) {
      this.#committed = Math.max(this.#committed, log.startOffset);
      if (log.durableEnd > this.#committed)
        this.#committed += random.below(log.durableEnd - this.#committed + 1);
      this.#commit(this.#committed);
    } else if (kind === 18) this.#checkLookups(log, codecs);
    else await this.#world.runFor(random.chance(0.1) ? 1_500 : random.below(30));
  }

  async #end(directory: LogDirectory, log: PartitionLog): Promise<void> {
    const { random } = this.#world;
    const how = this.#isOver ? 2 : random.below(3);
    this.#node.disk.faults.capacityBytes = 2 ** 40;
    if (how === 0) {
      await this.#world.run(directory.close(), { withinMs: 60_000 });
      this.#durable = this.#now.length;
      this.#before = null;
      this.counts.cleanStops++;
    }
    if (how === 1 && this.#before === null) this.#cached = log.writtenEnd;
    if (how === 1) this.#node.crash({ kind: "process" });
    else
      this.#node.crash({
        kind: "power",
        cutMode: random.pick(["lost", "prefix", "sectors", "kept"] as const),
      });
    this.#rot();
  }

  /** Damages files that the log can make again. */
  #rot(): void {
    const { random } = this.#world;
    if (random.chance(0.5)) return;
    const names = /\.((time|txn)?index|snapshot|resume)$|(leader-epoch|recovery-point-offset)-checkpoint$/;
    const paths = this.#node.disk.files().filter(({ path, bytes }) => names.test(path) && bytes.length > 0);
    if (paths.length === 0) return;
    for (let left = 1 + random.below(3); left > 0; left--)
      if (this.#node.disk.rot(random.pick(paths).path) !== null) this.counts.rottenFiles++;
  }

  #append(log: PartitionLog, codecs: Codecs): void {
    const { random } = this.#world;
    if (random.chance(0.2)) this.#epoch++;
    const values = Array.from({ length: 1 + random.below(4) }, () =>
      `value ${this.#count++} `.padEnd(20 + random.below(200), "x"),
    );
    const timestamps = values.map(() => 1_000 + random.below(10_000));
    // A log that began again may or may not remember earlier producers.
    const producerId = 10 * this.counts.newStarts + random.below(6);
    const isTransactional = producerId % 10 >= 3;
    const last = this.#now.findLast((one) => one?.producerId === producerId && one.marker === null);
    const baseSequence = last === undefined ? 0 : last.sequence + 1;
    const records = values.map((value, n) => ({
      key: null,
      value: Buffer.from(value),
      timestamp: timestamps[n]!,
      headers: [],
    }));
    const bytes = buildBatch({
      records,
      compression: "none",
      codecs,
      producerId,
      producerEpoch: 0,
      baseSequence,
      isTransactional,
    });
    const check = log.checkSequence(bytes, 0);
    if (check.kind !== "append") {
      const said = JSON.stringify(check);
      throw new Error(`seed ${this.#seed}: sequence ${baseSequence} of ${producerId} at ${log.end}: ${said}`);
    }
    const batch = { baseOffset: log.end, baseSequence, count: values.length };
    const items = values.map((value, n) => ({
      value,
      epoch: this.#epoch,
      timestamp: timestamps[n]!,
      producerId,
      sequence: baseSequence + n,
      batch,
      isTransactional,
      marker: null,
    }));
    this.#write(log, bytes, items);
  }

  #endTransaction(log: PartitionLog, codecs: Codecs): void {
    const { random } = this.#world;
    const open = transactionsOf(this.#now).filter(({ last }) => last === Number.POSITIVE_INFINITY);
    if (open.length === 0) return;
    const { producerId } = random.pick(open);
    const isCommit = random.chance(0.5);
    // It grows, and its bytes are characters of a text.
    const coordinatorEpoch = (this.#count >> 7) * 256 + (this.#count++ & 127);
    const end = { producerId, producerEpoch: 0, coordinatorEpoch, isCommit };
    same("marker", log.checkMarker({ ...end, raisesEpoch: false, endNumber: 0 }).kind, "append");
    const timestamp = 1_000 + random.below(10_000);
    const bytes = buildEndTransactionMarker({ ...end, timestamp, codecs });
    const [{ value }] = readRecords(bytes, 0, codecs) as [ReadRecord];
    const marker = {
      value: Buffer.from(value!).toString(),
      epoch: this.#epoch,
      timestamp,
      producerId,
      sequence: -1,
      batch: { baseOffset: log.end, baseSequence: -1, count: 1 },
      isTransactional: true,
      marker: isCommit ? ("commit" as const) : ("abort" as const),
    };
    this.#write(log, bytes, [marker]);
    this.counts.markers++;
  }

  #write(log: PartitionLog, bytes: Uint8Array, items: readonly Item[]): void {
    const appended = this.#unlessFull(() => log.appendAsLeader(bytes, { leaderEpoch: this.#epoch }));
    if (appended === null) return;
    for (const item of items) {
      (this.#ever[this.#now.length] ??= []).push(item);
      this.#now.push(item);
    }
    const { end } = appended;
    if (end !== this.#now.length) throw new Error(`seed ${this.#seed}: end ${end}, not ${this.#now.length}`);
    log.requestSync();
  }

  /** Null: the disk was full, and the log must not have changed. */
  #unlessFull<T>(append: () => T): T | null {
    try {
      return append();
    } catch (error) {
      if (!(error instanceof DiskFullError)) throw error;
      this.counts.refusals++;
      return null;
    }
  }

  #cut(log: PartitionLog): void {
    const least = Math.max(this.#committed, log.startOffset);
    if (log.end <= least) return;
    // The whole batch that holds the offset is removed, so it must not have committed records.
    const offset = least + this.#world.random.below(log.end - least + 1);
    const base = this.#now[offset]?.batch.baseOffset ?? offset;
    if (base < least) return;
    log.truncateTo(offset);
    this.#now.length = log.end;
    this.#durable = Math.min(this.#durable, log.end);
    this.#epoch++;
    this.counts.cuts++;
  }

  /** As when the leader's log starts above the end of this one. */
  async #startAnew(log: PartitionLog, codecs: Codecs): Promise<void> {
    const newStart = log.end + 1 + this.#world.random.below(20);
    this.#before ??= { now: this.#now, durable: this.#durable, newStart };
    this.#before.newStart = newStart;
    log.truncateFullyAndStartAt(newStart);
    this.#now = new Array(newStart);
    this.#durable = 0;
    this.#committed = newStart;
    this.counts.newStarts++;
    if (this.#world.random.chance(0.5)) await this.#fill(log, codecs);
  }

  /** Appends faster than the disk syncs: several segments begin before the name of any is on disk. */
  async #fill(log: PartitionLog, codecs: Codecs): Promise<void> {
    const { random } = this.#world;
    for (let left = random.below(60); left > 0; left--) this.#append(log, codecs);
    await this.#world.runFor(random.below(8));
    this.#isOver = random.chance(0.8);
  }

  #check(log: PartitionLog, codecs: Codecs): void {
    if (log.startOffset > this.#startMax) {
      throw new Error(`seed ${this.#seed}: start ${log.startOffset} should be at most ${this.#startMax}`);
    }
    const { newStart } = this.#before ?? {};
    if (this.#before !== null && log.startOffset < newStart!) {
      this.#now = this.#before.now;
      this.#durable = this.#before.durable;
      this.#committed = 0;
      this.counts.undoneStarts++;
    }
    this.#before = null;
    const least = Math.max(this.#durable, this.#cached);
    if (log.end < least) {
      throw new Error(`seed ${this.#seed}: the log ends at ${log.end}, ${least} were there`);
    }
    this.counts.recordsLost += Math.max(0, this.#now.length - log.end);
    const found = this.#now.slice(0, log.startOffset);
    for (let from = log.startOffset; from < log.end; ) {
      const bytes = log.read({ from, upTo: log.end, maxBytes: 2_000, minOneBatch: true });
      for (const one of readBatches(bytes, codecs)) {
        for (const { offset, value } of one.records) {
          if (offset < from) continue;
          found[offset] = this.#expect(log, offset, Buffer.from(value!).toString());
          from = offset + 1;
        }
      }
    }
    found.length = log.end;
    this.#now = found;
    this.#cached = 0;
    this.#durable = Math.min(this.#durable, log.end);
    this.#committed = Math.min(this.#committed, log.end);
    checkProducers(log, this.#now, codecs);
    this.#checkLookups(log, codecs);
  }

  #checkLookups(log: PartitionLog, codecs: Codecs): void {
    for (let left = 5; left > 0; left--) {
      checkTimes(log, this.#now, this.#world.random);
      this.#checkTransactions(log, codecs);
    }
    this.counts.lookups += 5;
  }

  #checkTransactions(log: PartitionLog, codecs: Codecs): void {
    const { random } = this.#world;
    const lowest = Math.min(Math.max(this.#highWatermark, log.startOffset), log.end);
    try {
      checkTransactions(log, this.#now, { lowest, random, codecs });
      checkAborted(log, this.#now, random);
    } catch (error) {
      throw new Error(`seed ${this.#seed}: ${(error as Error).message}`, { cause: error });
    }
  }

  #expect(log: PartitionLog, offset: number, value: string): Item {
    const isKept = offset < Math.max(this.#durable, this.#cached);
    const allowed = isKept ? [this.#now[offset]] : (this.#ever[offset] ?? []);
    const item = allowed.find((one) => one?.value === value);
    if (!item)
      throw new Error(`seed ${this.#seed}: offset ${offset} holds "${value}", not "${allowed[0]?.value}"`);
    if (log.epochAt(offset) !== item.epoch) {
      throw new Error(
        `seed ${this.#seed}: offset ${offset} is of epoch ${item.epoch}, not ${log.epochAt(offset)}`,
      );
    }
    this.counts.recordsChecked++;
    return item;
  }
}

type Codecs = Parameters<typeof readBatches>[1];

export interface Item extends TransactionItem {
  value: string;
  epoch: number;
  timestamp: number;
  /** -1 for a marker. */
  sequence: number;
  batch: { baseOffset: number; baseSequence: number; count: number };
}

type Items = readonly (Item | undefined)[];

function checkTimes(log: PartitionLog, items: Items, random: SeededRandom): void {
  const upTo = log.startOffset + random.below(log.end - log.startOffset + 1);
  const timestamp = 900 + random.below(11_000);
  let first = -1;
  let latest = -1;
  for (let offset = log.end - 1; offset >= log.startOffset; offset--) {
    if (items[offset]!.timestamp >= timestamp) first = offset;
    if (offset < upTo && (latest < 0 || items[offset]!.timestamp >= items[latest]!.timestamp))
      latest = offset;
  }
  same("first", log.findTimestamp(timestamp, { upTo })?.offset ?? -1, first < upTo ? first : -1);
  same("latest", log.findMaxTimestamp({ upTo })?.offset ?? -1, latest);
}

/** The last five batches of each producer must be known as duplicates, and the next one must not. */
function checkProducers(log: PartitionLog, items: Items, codecs: Codecs): void {
  const batches = new Map<number, Item["batch"][]>();
  for (const item of items.slice(log.startOffset)) {
    if (item === undefined || item.marker !== null || item.batch.baseOffset < log.startOffset) continue;
    const known = batches.get(item.producerId) ?? [];
    if (known.at(-1) !== item.batch) known.push(item.batch);
    batches.set(item.producerId, known);
  }
  for (const [producerId, known] of batches) {
    for (const { baseOffset, baseSequence, count } of known.slice(-5)) {
      const check = log.checkSequence(batchOf({ producerId, baseSequence, count, codecs }), 0);
      same(`producer ${producerId}`, check.kind === "duplicate" ? check.baseOffset : check, baseOffset);
    }
    const { baseSequence, count } = known.at(-1)!;
    const next = batchOf({ producerId, baseSequence: baseSequence + count, count: 1, codecs });
    same(`producer ${producerId}, next`, log.checkSequence(next, 0).kind, "append");
  }
}

function batchOf(options: { producerId: number; baseSequence: number; count: number; codecs: Codecs }) {
  const { count, ...rest } = options;
  const record = { key: null, value: Buffer.from("x"), timestamp: 1, headers: [] };
  const records = Array.from({ length: count }, () => record);
  const isTransactional = options.producerId % 10 >= 3;
  return buildBatch({ ...rest, records, compression: "none", producerEpoch: 0, isTransactional });
}

function same(what: string, found: unknown, should: unknown): void {
  if (found !== should) throw new Error(`${what}: ${JSON.stringify(found)}, not ${JSON.stringify(should)}`);
}
