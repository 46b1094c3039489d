// shell: reads every batch of a log that is not open, and plans the repair of its damaged segments. It
// writes nothing.
import type { Env } from "../../../base/ports/env.ts";
import { batch, batchHeaderBytes } from "../../../proto/batch/header.ts";
import { baseOffsetsOf, paddedOffset } from "../file-names.ts";
import { findHeaderProblem } from "../segments/batch-check.ts";
import { readIndexFooters, readTransactionIndex } from "../segments/index-files.ts";
import { TransactionIndex } from "../segments/transaction-index.ts";
import { FileWindow, intactBatches } from "./intact-batches.ts";
import { InterruptedTransactions } from "./interrupted-transactions.ts";
import type { SegmentRepair } from "./repair-plan.ts";
import { type IntactEnd, SegmentRepairPlanner } from "./segment-repair.ts";

const stepBytes = 2 * 1024 * 1024;

export type SalvageEnv = Pick<Env, "disk" | "codecs">;

export interface LogFacts {
  readonly folder: string;
  readonly startOffset: number;
  readonly recoveryPoint: number;
  /** The last process stopped cleanly, so there is no torn tail. */
  readonly isClean: boolean;
  /** The partition's leader epoch; Infinity if it is unknown. */
  readonly epochMax: number;
  /** Called after each few megabytes. It may reject to end the work. */
  pause(): Promise<void>;
}

export interface Examination {
  /** Empty if the log is intact. */
  readonly repairs: readonly SegmentRepair[];
  readonly intact: Readonly<IntactEnd>;
  readonly bytes: number;
}

export function examineLog(env: SalvageEnv, facts: LogFacts): Promise<Examination> {
  return new Examiner(env, facts).run();
}

export function segmentPath(folder: string, baseOffset: number): string {
  return `${folder}/${paddedOffset(baseOffset)}.log`;
}

class Examiner {
  readonly #env: SalvageEnv;
  readonly #facts: LogFacts;
  readonly #bases: number[];
  readonly #repairs: SegmentRepair[] = [];
  readonly #intact: IntactEnd = { end: 0, epoch: -1 };
  readonly #transactions = new InterruptedTransactions();
  readonly #tornFrom: number;
  #end: number;
  #bytes = 0;
  #isTorn = false;

  constructor(env: SalvageEnv, facts: LogFacts) {
    const { folder, startOffset, recoveryPoint, isClean } = facts;
    this.#env = env;
    this.#facts = facts;
    const bases = baseOffsetsOf(env.disk.list(folder));
    this.#bases = bases.filter((_, index) => (bases[index + 1] ?? Number.POSITIVE_INFINITY) > startOffset);
    this.#end = Math.min(startOffset, this.#bases[0] ?? startOffset);
    // A log start offset above the recovery point means that all records were deleted.
    const checkedEnd = startOffset < recoveryPoint ? recoveryPoint : 0;
    this.#tornFrom = isClean ? Number.POSITIVE_INFINITY : checkedEnd;
  }

  async run(): Promise<Examination> {
    for (const baseOffset of this.#bases) {
      // The cleaner has merged it into the previous one.
      if (baseOffset < this.#end) continue;
      this.#addMissing(baseOffset);
      if (this.#isTorn) break;
      await this.#read(baseOffset);
    }
    if (this.#facts.startOffset < this.#facts.recoveryPoint) this.#addMissing(this.#facts.recoveryPoint);
    return { repairs: this.#repairs, intact: this.#intact, bytes: this.#bytes };
  }

  /** Plans segments for the offsets up to `end` that no file holds. */
  #addMissing(end: number): void {
    while (!this.#isTorn && this.#end < end) {
      const indexed = this.#indexed(this.#end, 0);
      const isIndexed = indexed !== null && indexed.end > this.#end && indexed.end <= end;
      const limit = isIndexed ? indexed.end : end;
      const facts = {
        baseOffset: this.#end,
        limit,
        knownEnd: limit,
        tornFrom: this.#tornFrom,
        recoveryPoint: this.#facts.recoveryPoint,
        epochMax: this.#facts.epochMax,
        transactionIndex: isIndexed ? indexed.transactionIndex : null,
        fileSize: 0,
        headerAt: () => new Uint8Array(0),
      };
      this.#finish(new SegmentRepairPlanner(facts, this.#intact, this.#transactions));
    }
  }

  async #read(baseOffset: number): Promise<void> {
    const { disk, codecs } = this.#env;
    const { folder, recoveryPoint, pause } = this.#facts;
    const opened = disk.open(segmentPath(folder, baseOffset), { create: false });
    try {
      const file = new FileWindow(opened);
      const indexed = this.#indexed(baseOffset, file.size);
      const limit = indexed?.end ?? (await this.#limitOf(baseOffset, file));
      const facts = {
        baseOffset,
        limit,
        knownEnd: Number.isFinite(limit) ? limit : recoveryPoint,
        tornFrom: this.#tornFrom,
        recoveryPoint: this.#facts.recoveryPoint,
        epochMax: Math.min(this.#facts.epochMax, this.#firstEpochOf(limit)),
        transactionIndex: indexed?.transactionIndex ?? null,
        fileSize: file.size,
        headerAt: (position: number) => file.read(position, batchHeaderBytes),
      };
      const planner = new SegmentRepairPlanner(facts, this.#intact, this.#transactions);
      let pausedAt = 0;
      for (const found of intactBatches(file, codecs, { from: baseOffset, to: limit })) {
        if (found !== null) planner.add(found);
        if (planner.isTorn) break;
        if (found !== null && found.position - pausedAt < stepBytes) continue;
        pausedAt = found?.position ?? pausedAt;
        await pause();
      }
      this.#bytes += file.size;
      this.#finish(planner);
    } finally {
      opened.close();
    }
    await pause();
  }

  #finish(planner: SegmentRepairPlanner): void {
    const repair = planner.finish(this.#env.codecs);
    if (repair !== null) this.#repairs.push(repair);
    this.#end = planner.end;
    this.#isTorn = planner.isTorn;
  }

  /** What a segment's index files say. Null if they are damaged, or may describe its earlier contents. */
  #indexed(
    baseOffset: number,
    size: number,
  ): { end: number; transactionIndex: TransactionIndex | null } | null {
    const { folder, isClean, recoveryPoint } = this.#facts;
    const stem = `${folder}/${paddedOffset(baseOffset)}`;
    const footers = readIndexFooters(this.#env, stem);
    if (footers?.baseOffset !== baseOffset || footers.segmentBytes < size) return null;
    const { end, segmentBytes } = footers;
    const next = this.#bases.find((one) => one > baseOffset) ?? Number.POSITIVE_INFINITY;
    if ((!isClean && end > recoveryPoint) || (end > next && !this.#bases.includes(end))) return null;
    if (footers.transactions.byteLength === 0) return { end, transactionIndex: new TransactionIndex() };
    const index = readTransactionIndex(this.#env, stem, { baseOffset, end, size: segmentBytes });
    return { end, transactionIndex: typeof index === "string" ? null : index };
  }

  /** The base offset of the next segment, unless the cleaner has merged that one into this. */
  async #limitOf(baseOffset: number, file: FileWindow): Promise<number> {
    const next = this.#bases.find((one) => one > baseOffset);
    if (next === undefined) return Number.POSITIVE_INFINITY;
    let end = baseOffset;
    for (let position = 0, pausedAt = 0; position < file.size; ) {
      const header = file.read(position, batchHeaderBytes);
      if (findHeaderProblem(header, 0, { room: file.size - position, next: end }) !== null) return next;
      end = batch.nextOffset(header, 0);
      position += batch.byteLength(header, 0);
      if (position - pausedAt < stepBytes) continue;
      pausedAt = position;
      await this.#facts.pause();
    }
    return end > next && this.#bases.includes(end) ? end : next;
  }

  /** Infinity unless a segment begins at this offset with an epoch that can follow the batches so far. */
  #firstEpochOf(baseOffset: number): number {
    if (!this.#bases.includes(baseOffset) || baseOffset >= this.#tornFrom) return Number.POSITIVE_INFINITY;
    const file = this.#env.disk.open(segmentPath(this.#facts.folder, baseOffset), { create: false });
    try {
      const header = new Uint8Array(batchHeaderBytes);
      const isWhole = file.readAt(header, 0) === batchHeaderBytes && batch.magic(header, 0) === 2;
      const epoch = batch.leaderEpoch(header, 0);
      return isWhole && epoch >= Math.max(0, this.#intact.epoch) ? epoch : Number.POSITIVE_INFINITY;
    } finally {
      file.close();
    }
  }
}
