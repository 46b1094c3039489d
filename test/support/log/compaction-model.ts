// test: a compacted log on a simulated disk, compared with plain arrays of what was written. After any number
// of passes, truncations and crashes at any disk operation, each record is the one that was written at its
// offset, the last committed value of every key is there, no deleted value comes back, and readers of
// committed records see what they should.
import type { Codecs, CompressionName } from "../../../base/ports/codecs.ts";
import { type CutMode, cutModes } from "../../../base/virtual/file-content.ts";
import type { VirtualNode } from "../../../base/virtual/node.ts";
import { createVirtualWorld, type VirtualWorld } from "../../../base/virtual/world.ts";
import { type CleaningReport, cleanLog } from "../../../cluster/log/cleaning/clean-log.ts";
import type { CompactionPolicy } from "../../../cluster/log/cleaning/cleanable.ts";
import { StepwiseExecutor } from "../../../cluster/log/cleaning/cleaning-pass.ts";
import type { LogDirectory } from "../../../cluster/log/directories/log-directory.ts";
import type { PartitionLog } from "../../../cluster/log/partition-log.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { countingDisk } from "./disks.ts";
import { key, logConfig, openDirectory, topicId } from "./log-model.ts";
import { checkTransactions, type TransactionItem, transactionsOf } from "./transaction-model.ts";

export const compression: readonly CompressionName[] = ["none", "gzip", "snappy", "lz4", "zstd"];

interface Written extends TransactionItem {
  readonly key: string;
  readonly value: string | null;
  readonly timestamp: number;
  readonly appendedMs: number;
}

export interface CompactionModelOptions {
  seed: number;
  policy?: Partial<CompactionPolicy>;
  mapBytes?: number;
  segmentBytes?: number;
  /** Some of the producers write transactions. */
  hasTransactions?: boolean;
}

export class CompactionModel {
  readonly world: VirtualWorld;
  readonly node: VirtualNode;
  readonly policy: CompactionPolicy;
  log!: PartitionLog;
  directory!: LogDirectory;
  /** By offset. A truncation removes them here, too. */
  written: Written[] = [];
  removed = 0;
  /** The transaction of this producer stays open. */
  heldProducerId = -1;
  /** Called before each change of the disk. */
  onChange: (what: string) => void = () => {};
  codecs!: Codecs;
  #executor!: StepwiseExecutor;
  readonly #mapBytes: number;
  readonly #segmentBytes: number;
  readonly #hasTransactions: boolean;
  #count = 0;
  #sequences = new Map<number, number>();

  constructor(options: CompactionModelOptions) {
    this.world = createVirtualWorld({ seed: options.seed });
    this.node = this.world.addNode("n1");
    const { policy, mapBytes = 1e6, segmentBytes = 2_000, hasTransactions = false } = options;
    this.policy = { minDirtyRatio: 0, minLagMs: 0, maxLagMs: 1e15, deleteRetentionMs: 5_000, ...policy };
    this.#mapBytes = mapBytes;
    this.#segmentBytes = segmentBytes;
    this.#hasTransactions = hasTransactions;
  }

  async open(): Promise<void> {
    const real = this.node.start();
    const env = { ...real, disk: countingDisk(real.disk, (what) => this.onChange(what)) };
    const { directory } = await openDirectory(this.world, this.node, () => {}, { env });
    this.directory = directory;
    this.codecs = env.codecs;
    this.log = directory.openLog(key, topicId, { ...logConfig, segmentBytes: this.#segmentBytes });
    this.#executor = new StepwiseExecutor(env);
  }

  /** A few records over a few keys in each batch, with tombstones and idempotent producers among them. */
  append(batches: number, keys = 6): void {
    const { random } = this.world;
    for (let left = batches; left > 0; left--) {
      if (this.#hasTransactions && random.chance(0.3)) this.endTransactions(1);
      const appendedMs = this.directory.env.clock.wallMs();
      const records = Array.from({ length: 1 + random.below(4) }, () => ({
        key: `key-${random.below(keys)}`,
        value: random.chance(0.2) ? null : `${this.#count++} `.padEnd(10 + random.below(150), "v"),
        timestamp: appendedMs - random.below(1_000),
        appendedMs,
      }));
      const producerId = random.chance(0.5) ? random.below(this.#hasTransactions ? 6 : 3) : -1;
      const isTransactional = producerId >= 3;
      // Like the offsets that a group coordinator writes.
      const hasSequence = producerId >= 0 && producerId !== 5;
      const sequence = this.#sequences.get(producerId) ?? 0;
      const bytes = buildBatch({
        codecs: this.codecs,
        compression: random.pick(compression),
        records: records.map((one) => ({
          key: Buffer.from(one.key),
          value: one.value === null ? null : Buffer.from(one.value),
          timestamp: one.timestamp,
          headers: random.chance(0.2) ? [{ key: "h", value: Buffer.from("x") }] : [],
        })),
        isTransactional,
        ...(producerId < 0 ? {} : { producerId, producerEpoch: 0 }),
        ...(hasSequence ? { baseSequence: sequence } : {}),
      });
      if (hasSequence) this.#sequences.set(producerId, sequence + records.length);
      const about = { producerId, isTransactional, marker: null };
      this.#write(
        bytes,
        records.map((one) => ({ ...one, ...about })),
      );
    }
    this.log.requestSync();
  }

  #write(bytes: Uint8Array, written: readonly Written[]): void {
    this.log.appendAsLeader(bytes, { leaderEpoch: 1 + Math.floor(this.written.length / 40) });
    this.written.push(...written);
  }

  /** Commits or aborts so many open transactions at most. */
  endTransactions(count = Number.POSITIVE_INFINITY): void {
    const { random } = this.world;
    const open = transactionsOf(this.written).filter(
      ({ last, producerId }) => last === Number.POSITIVE_INFINITY && producerId !== this.heldProducerId,
    );
    for (const { producerId } of open.slice(0, count)) {
      const isCommit = random.chance(0.5);
      const timestamp = this.directory.env.clock.wallMs();
      const end = { producerId, producerEpoch: 0, coordinatorEpoch: 0, isCommit };
      const marker = isCommit ? "commit" : "abort";
      const about = { key: "", value: null, timestamp, appendedMs: timestamp, isTransactional: true };
      const bytes = buildEndTransactionMarker({ ...end, timestamp, codecs: this.codecs });
      this.#write(bytes, [{ ...about, producerId, marker }]);
    }
  }

  /** Brings all appends to stable storage, and commits them. */
  async settle(): Promise<void> {
    await this.world.runFor(100);
    this.directory.setHighWatermark(key, this.log.end);
    await this.world.run(this.directory.writeCheckpoints(), { withinMs: 5_000 });
  }

  clean(): Promise<CleaningReport> {
    const { policy } = this;
    const secret = [1, 2, 3, 4] as const;
    return cleanLog(this.log, { executor: this.#executor, policy, mapBytes: this.#mapBytes, secret });
  }

  runClean(): Promise<CleaningReport> {
    return this.world.run(this.clean(), { withinMs: 60_000 });
  }

  async crash(cutMode: CutMode): Promise<void> {
    this.onChange = () => {};
    this.node.crash({ kind: "power", cutMode });
    await this.open();
  }

  /** Cuts the power at the given disk operation of a pass. Returns false if the pass has fewer. */
  async crashWhileCleaning(operation: number): Promise<boolean> {
    const cutMode = cutModes[operation % cutModes.length]!;
    let left = operation;
    let isOver = false;
    this.onChange = () => {
      if (--left === 0) this.node.crash({ kind: "power", cutMode });
    };
    this.clean().then(
      () => (isOver = true),
      () => {},
    );
    await this.world.runFor(400);
    if (isOver && left > 0) return false;
    await this.open();
    this.onChange = () => {};
    return true;
  }

  /** Records by offset, as a reader gets them. */
  read(): Map<number, { key: string; value: string | null; timestamp: number }> {
    const { log } = this;
    const found = new Map<number, { key: string; value: string | null; timestamp: number }>();
    let last = -1;
    for (let from = log.startOffset; from < log.end; ) {
      const bytes = log.read({ from, upTo: log.end, maxBytes: 3_000, minOneBatch: true });
      if (bytes.length === 0) throw new Error(`reading from ${from} gave nothing`);
      for (const one of readBatches(bytes, this.codecs)) {
        for (const { offset, key: name, value, timestamp } of one.records) {
          if (offset <= last) throw new Error(`offset ${offset} comes after ${last}`);
          last = offset;
          if (offset < log.startOffset || one.isControl) continue;
          const text = value === null ? null : Buffer.from(value).toString();
          found.set(offset, { key: Buffer.from(name!).toString(), value: text, timestamp });
        }
        from = Math.max(from, one.nextOffset);
      }
    }
    return found;
  }

  /** Throws if the log breaks a promise, or ends before `end`. */
  check(end: number): void {
    const { log, written } = this;
    if (log.end < end) throw new Error(`the log ends at ${log.end}, not at ${end}`);
    written.length = Math.min(written.length, log.end);
    const found = this.read();
    for (const [offset, one] of found) {
      const should = written[offset];
      const isSame = should?.key === one.key && should.value === one.value;
      if (!isSame || should.timestamp !== one.timestamp)
        throw new Error(`offset ${offset} holds ${JSON.stringify(one)}, not ${JSON.stringify(should)}`);
    }
    const transactions = transactionsOf(written);
    const isIn = (offset: number, { first, last, producerId }: (typeof transactions)[number]): boolean =>
      first <= offset && offset < last && written[offset]!.producerId === producerId;
    const undecided = transactions.filter((one) => one.last === Number.POSITIVE_INFINITY);
    const aborted = transactions.filter(({ isAborted }) => isAborted);
    const last = new Map<string, number>();
    for (const [offset, one] of written.entries()) {
      if (offset < log.startOffset || one.marker !== null) continue;
      if (undecided.some((transaction) => isIn(offset, transaction))) {
        if (!found.has(offset)) throw new Error(`offset ${offset} of an open transaction is gone`);
      } else if (!aborted.some((transaction) => isIn(offset, transaction))) last.set(one.key, offset);
    }
    const nowMs = this.directory.env.clock.wallMs();
    for (const [name, offset] of last) {
      if (found.has(offset)) continue;
      const { value, appendedMs } = written[offset]!;
      if (value !== null) throw new Error(`${name}: the last value, at ${offset}, is gone`);
      if (nowMs < appendedMs + this.policy.deleteRetentionMs)
        throw new Error(`${name}: its tombstone at ${offset} went too early`);
      const back = [...found].find(
        ([older, one]) =>
          one.key === name && older < offset && !aborted.some((transaction) => isIn(older, transaction)),
      );
      if (back !== undefined) throw new Error(`${name}: deleted at ${offset}, ${back[0]} is there again`);
    }
    const lowest = Math.min(Math.max(this.directory.highWatermark(key), log.startOffset), log.end);
    for (let left = 5; left > 0; left--)
      checkTransactions(log, written, { lowest, random: this.world.random, codecs: this.codecs });
    this.removed = Math.max(this.removed, log.end - log.startOffset - found.size);
  }

  /** The cleaned part must have at most one record of each key. */
  checkIsClean(): void {
    const seen = new Map<string, number>();
    for (const [offset, one] of this.read()) {
      if (offset >= this.log.folder.cleanedEnd) return;
      const before = seen.get(one.key);
      if (before !== undefined) throw new Error(`${one.key} is at ${before} and at ${offset}`);
      seen.set(one.key, offset);
    }
  }
}
