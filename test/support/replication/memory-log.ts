// test: a ReplicaLog in memory, with a page cache and a disk. A crash loses all or some of the records that
// were not synced. It is simple rather than fast, so that tests can trust it.
import type { Clock } from "../../../base/ports/clock.ts";
import { Purges } from "../../../cluster/log/purges.ts";
import type {
  AbortedTransaction,
  AppendedRange,
  EpochEnd,
  LogConfig,
  MarkerCheck,
  ProducerStatus,
  ReplicaLog,
  SequenceCheck,
  TimestampHit,
} from "../../../cluster/log/replica-log.ts";
import { readTransactionMarker } from "../../../proto/batch/control.ts";
import { batch } from "../../../proto/batch/header.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type { TransactionEnd } from "../../../proto/peer/peer-api.ts";

interface Stored {
  readonly base: number;
  readonly end: number;
  readonly epoch: number;
  readonly bytes: Uint8Array;
}

interface Transaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** Null: it is open. */
  marker: { readonly offset: number; readonly isCommit: boolean } | null;
}

interface Contents {
  start: number;
  batches: Stored[];
  epochs: { epoch: number; start: number }[];
}

const copy = (from: Contents): Contents => ({
  start: from.start,
  batches: [...from.batches],
  epochs: [...from.epochs],
});

/** What survives a crash. All logs that a replica opens in turn share it. */
export class MemoryDisk {
  synced: Contents = { start: 0, batches: [], epochs: [] };
  purgedEnd = 0;
}

export class MemoryLog implements ReplicaLog {
  readonly #disk: MemoryDisk;
  readonly #clock: Clock;
  readonly #syncMs: () => number;
  readonly #now: Contents;
  readonly purges = new Purges({
    get: () => this.#disk.purgedEnd,
    stored: () => this.#disk.purgedEnd,
    set: (end) => {
      this.#disk.purgedEnd = end;
    },
  });
  #syncing = false;
  #syncAgain = false;
  #cutUnsynced = false;
  #durableEnd: number;
  #listener: () => void = () => {};
  crashed = false;
  /** If set, reads must first wait for it, as for a slow disk. */
  coming: Promise<void> | null = null;
  /** If set, all calls fail, as in a failed log directory. */
  failed = false;

  constructor(disk: MemoryDisk, clock: Clock, syncMs: () => number) {
    this.#disk = disk;
    this.#clock = clock;
    this.#syncMs = syncMs;
    this.#now = copy(disk.synced);
    this.#durableEnd = this.end;
  }

  get startOffset(): number {
    return this.#now.start;
  }

  get end(): number {
    return this.#now.batches.at(-1)?.end ?? this.#now.start;
  }

  get writtenEnd(): number {
    return this.end;
  }

  whenWritten(): null {
    return null;
  }

  get durableEnd(): number {
    return this.#durableEnd;
  }

  get lastEpoch(): number {
    return this.#now.epochs.at(-1)?.epoch ?? -1;
  }

  get sizeBytes(): number {
    return this.#now.batches.reduce((sum, one) => sum + one.bytes.length, 0);
  }

  /** The process crashes. `keepsCache`: the machine does not, so the page cache survives. */
  crash(options: { keepsCache: boolean; keepsPart: () => number }): void {
    this.crashed = true;
    if (options.keepsCache) {
      this.#disk.synced = copy(this.#now);
      return;
    }
    if (this.#cutUnsynced) return;
    // Some of the unsynced batches may have reached the disk, in order.
    const from = this.#disk.synced.batches.length;
    const kept = from + Math.floor((this.#now.batches.length - from + 1) * options.keepsPart());
    const contents = copy(this.#now);
    contents.batches.length = Math.min(contents.batches.length, Math.max(from, kept));
    const end = contents.batches.at(-1)?.end ?? contents.start;
    contents.epochs = contents.epochs.filter((one) => one.start < end);
    this.#disk.synced = contents;
  }

  #check(): void {
    if (this.failed) throw new BrokerError("KAFKA_STORAGE_ERROR", "the directory failed");
  }

  preload(): Promise<void> | null {
    return this.coming;
  }

  startAfterRetention(): number {
    return this.startOffset;
  }

  appendAsLeader(bytes: Uint8Array, options: { leaderEpoch: number }): AppendedRange {
    this.#check();
    const baseOffset = this.end;
    for (let at = 0; at < bytes.length; at += batch.byteLength(bytes, at)) {
      batch.setBaseOffset(bytes, at, at === 0 ? baseOffset : this.end);
      batch.setLeaderEpoch(bytes, at, options.leaderEpoch);
      this.#append(bytes.slice(at, at + batch.byteLength(bytes, at)));
    }
    return { baseOffset, end: this.end };
  }

  appendAsFollower(bytes: Uint8Array): AppendedRange {
    this.#check();
    const baseOffset = this.end;
    for (let at = 0; at < bytes.length; at += batch.byteLength(bytes, at)) {
      if (batch.baseOffset(bytes, at) !== this.end)
        throw new Error(`append at ${batch.baseOffset(bytes, at)}, the log ends at ${this.end}`);
      this.#append(bytes.slice(at, at + batch.byteLength(bytes, at)));
    }
    return { baseOffset, end: this.end };
  }

  #append(bytes: Uint8Array): void {
    const base = batch.baseOffset(bytes, 0);
    const epoch = batch.leaderEpoch(bytes, 0);
    if (epoch < this.lastEpoch) throw new Error(`append of epoch ${epoch} after ${this.lastEpoch}`);
    if (epoch > this.lastEpoch) this.#now.epochs.push({ epoch, start: base });
    this.#now.batches.push({ base, end: batch.nextOffset(bytes, 0), epoch, bytes });
  }

  #batchesOf(producerId: number): Uint8Array[] {
    const all = this.#now.batches.map(({ bytes }) => bytes);
    return all.filter((bytes) => batch.producerId(bytes, 0) === producerId);
  }

  checkSequence(bytes: Uint8Array, at: number): SequenceCheck {
    const producerId = batch.producerId(bytes, at);
    if (producerId < 0) return { kind: "append" };
    const all = this.#batchesOf(producerId);
    const epoch = Math.max(-1, ...all.map((one) => batch.producerEpoch(one, 0)));
    if (batch.producerEpoch(bytes, at) < epoch) {
      const message = `epoch ${batch.producerEpoch(bytes, at)} after ${epoch}`;
      return { kind: "refuse", errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, message };
    }
    const sequence = batch.baseSequence(bytes, at);
    const own = all.filter(
      (one) => !batch.isControl(one, 0) && batch.producerEpoch(one, 0) === batch.producerEpoch(bytes, at),
    );
    const found = own.find((one) => batch.baseSequence(one, 0) === sequence);
    if (found !== undefined) {
      const lastOffset = batch.lastOffset(found, 0);
      return { kind: "duplicate", baseOffset: batch.baseOffset(found, 0), lastOffset, timestamp: -1 };
    }
    const isPart = batch.isTransactional(bytes, at) && batch.producerEpoch(bytes, at) === epoch;
    if (this.#isOpen(producerId) && !isPart) {
      const message = "the batch is not part of the open transaction";
      return { kind: "refuse", errorCode: ErrorCode.INVALID_TXN_STATE, message };
    }
    const last = own.at(-1);
    if (last === undefined) return { kind: "append" };
    const next = batch.baseSequence(last, 0) + batch.recordCount(last, 0);
    if (sequence === next) return { kind: "append" };
    const message = `sequence ${sequence}, expected ${next}`;
    return { kind: "refuse", errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, message };
  }

  /** In the order in which they began. */
  #transactions(): Transaction[] {
    const found: Transaction[] = [];
    for (const { bytes, base } of this.#now.batches) {
      const producerId = batch.producerId(bytes, 0);
      const open = found.find((one) => one.producerId === producerId && one.marker === null);
      const marker = batch.isControl(bytes, 0) ? readTransactionMarker(bytes, 0) : null;
      if (marker !== null && open !== undefined) open.marker = { offset: base, isCommit: marker.isCommit };
      else if (marker === null && batch.isTransactional(bytes, 0) && open === undefined)
        found.push({ producerId, firstOffset: base, marker: null });
    }
    return found;
  }

  checkMarker({ producerId, producerEpoch, coordinatorEpoch, raisesEpoch }: TransactionEnd): MarkerCheck {
    const [known] = this.producers().filter((one) => one.producerId === producerId);
    if (known === undefined) return { kind: "append" };
    if (coordinatorEpoch < known.coordinatorEpoch) {
      const message = `coordinator epoch ${coordinatorEpoch} after ${known.coordinatorEpoch}`;
      return { kind: "refuse", errorCode: ErrorCode.TRANSACTION_COORDINATOR_FENCED, message };
    }
    const isOpen = known.transactionStart >= 0;
    const isSame = producerEpoch === known.producerEpoch;
    if (producerEpoch < known.producerEpoch || (raisesEpoch && isOpen && isSame)) {
      const message = `epoch ${producerEpoch} after ${known.producerEpoch}`;
      return { kind: "refuse", errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, message };
    }
    return !isOpen && isSame && raisesEpoch ? { kind: "written" } : { kind: "append" };
  }

  hasOpenTransaction(producerId: number, producerEpoch: number): boolean {
    const epochs = this.#batchesOf(producerId).map((bytes) => batch.producerEpoch(bytes, 0));
    return this.#isOpen(producerId) && Math.max(...epochs) === producerEpoch;
  }

  #isOpen(producerId: number): boolean {
    return this.#transactions().some((one) => one.producerId === producerId && one.marker === null);
  }

  producers(): ProducerStatus[] {
    const ids = new Set(this.#now.batches.map(({ bytes }) => batch.producerId(bytes, 0)));
    const open = this.#transactions().filter(({ marker }) => marker === null);
    return [...ids]
      .filter((producerId) => producerId >= 0)
      .map((producerId) => {
        const all = this.#batchesOf(producerId);
        const producerEpoch = Math.max(...all.map((one) => batch.producerEpoch(one, 0)));
        const last = all.findLast(
          (one) => !batch.isControl(one, 0) && batch.producerEpoch(one, 0) === producerEpoch,
        );
        const markers = all.map((one) => (batch.isControl(one, 0) ? readTransactionMarker(one, 0) : null));
        return {
          producerId,
          producerEpoch,
          lastSequence:
            last === undefined ? -1 : batch.baseSequence(last, 0) + batch.lastOffsetDelta(last, 0),
          lastTimestamp: last === undefined ? -1 : batch.maxTimestamp(last, 0),
          coordinatorEpoch: Math.max(-1, ...markers.map((marker) => marker?.coordinatorEpoch ?? -1)),
          transactionStart: open.find((one) => one.producerId === producerId)?.firstOffset ?? -1,
        };
      });
  }

  lastStableOffset(highWatermark: number): number {
    const unstable = this.#transactions().filter(
      ({ marker }) => marker === null || marker.offset >= highWatermark,
    );
    return Math.min(highWatermark, ...unstable.map(({ firstOffset }) => firstOffset));
  }

  abortedTransactions({ from, upTo }: { from: number; upTo: number }): AbortedTransaction[] {
    return this.#transactions()
      .filter(
        ({ firstOffset, marker }) =>
          marker?.isCommit === false && firstOffset < upTo && marker.offset >= from,
      )
      .map(({ producerId, firstOffset }) => ({ producerId, firstOffset }));
  }

  read(options: { from: number; upTo: number; maxBytes: number; minOneBatch: boolean }): Uint8Array {
    this.#check();
    const { from, upTo, maxBytes, minOneBatch } = options;
    if (from < this.startOffset || from > this.end)
      throw new BrokerError("OFFSET_OUT_OF_RANGE", `${from} is not in [${this.startOffset}, ${this.end}]`);
    const taken: Uint8Array[] = [];
    let bytes = 0;
    for (const one of this.#now.batches) {
      if (one.end <= from) continue;
      if (one.base >= upTo) break;
      if (bytes + one.bytes.length > maxBytes && !(minOneBatch && taken.length === 0)) break;
      taken.push(one.bytes);
      bytes += one.bytes.length;
    }
    return new Uint8Array(Buffer.concat(taken));
  }

  assignEpoch(epoch: number, startOffset: number): void {
    this.#now.epochs = this.#now.epochs.filter((one) => one.start < startOffset);
    this.#now.epochs.push({ epoch, start: startOffset });
  }

  endOfEpoch(epoch: number): EpochEnd {
    const { epochs } = this.#now;
    const at = epochs.findLastIndex((one) => one.epoch <= epoch);
    if (at < 0) return { epoch: -1, end: -1 };
    return { epoch: epochs[at]!.epoch, end: epochs[at + 1]?.start ?? this.end };
  }

  epochAt(offset: number): number {
    return this.#now.batches.find((one) => one.base <= offset && offset < one.end)?.epoch ?? -1;
  }

  truncateTo(offset: number): void {
    this.#check();
    const { batches } = this.#now;
    while (batches.length > 0 && batches.at(-1)!.end > offset) batches.pop();
    this.#now.epochs = this.#now.epochs.filter((one) => one.start < this.end);
    this.#durableEnd = Math.min(this.#durableEnd, this.end);
    this.#cutUnsynced = true;
  }

  afterGap(offset: number): number {
    return Math.max(offset, this.#now.batches.find(({ end }) => end > offset)?.base ?? offset);
  }

  prepareToDiscard(): boolean {
    return true;
  }

  truncateFullyAndStartAt(offset: number): void {
    this.#check();
    this.#now.batches = [];
    this.#now.epochs = [];
    this.#now.start = offset;
    this.#durableEnd = offset;
    this.#cutUnsynced = true;
  }

  raiseStart(offset: number): void {
    this.#now.start = Math.max(this.#now.start, offset);
    this.#now.batches = this.#now.batches.filter((one) => one.end > this.#now.start);
    if (this.end < offset) this.#now.batches = [];
    const { epochs, start } = this.#now;
    const first = epochs.findLastIndex((one) => one.start <= start);
    this.#now.epochs = epochs
      .slice(Math.max(0, first))
      .map((one) => ({ ...one, start: Math.max(one.start, start) }));
    this.#durableEnd = Math.max(this.#durableEnd, this.#now.start);
    this.#cutUnsynced = true;
  }

  requestSync(): void {
    if (this.#syncing) {
      this.#syncAgain = true;
      return;
    }
    this.#syncing = true;
    this.#syncAgain = false;
    const contents = copy(this.#now);
    this.#cutUnsynced = false;
    this.#clock.after(this.#syncMs(), () => {
      if (this.crashed) return;
      this.#syncing = false;
      this.#disk.synced = contents;
      const before = this.#durableEnd;
      this.#durableEnd = this.#agreesUpTo(contents);
      if (this.#syncAgain) this.requestSync();
      if (this.#durableEnd > before) this.#listener();
    });
  }

  /** The offset up to which the disk has the batches of the page cache. */
  #agreesUpTo(disk: Contents): number {
    let end = this.#now.start;
    for (const one of this.#now.batches) {
      if (!disk.batches.includes(one)) break;
      end = one.end;
    }
    return end;
  }

  setDurableListener(listener: () => void): void {
    this.#listener = listener;
  }

  findTimestamp(timestamp: number, options: { upTo: number }): TimestampHit | null {
    for (const one of this.#now.batches) {
      if (one.base >= options.upTo) break;
      const found = batch.maxTimestamp(one.bytes, 0);
      if (found >= timestamp) return { offset: one.base, timestamp: found, leaderEpoch: one.epoch };
    }
    return null;
  }

  findMaxTimestamp(options: { upTo: number }): TimestampHit | null {
    let best: TimestampHit | null = null;
    for (const one of this.#now.batches) {
      if (one.base >= options.upTo) break;
      const timestamp = batch.maxTimestamp(one.bytes, 0);
      if (best === null || timestamp > best.timestamp)
        best = { offset: one.base, timestamp, leaderEpoch: one.epoch };
    }
    return best;
  }

  setConfig(_config: LogConfig): void {}

  async close(): Promise<void> {}
}
