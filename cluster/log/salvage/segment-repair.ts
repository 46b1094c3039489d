// core: plans a damaged segment's replacement from its intact batches. Each keeps its offset, and lost
// offsets become a gap, as after compaction. The segment ends where it did, so no offset is used twice.
//
// The checksum omits a batch's base offset and leader epoch, so these are compared with its neighbours.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { emptyBatch } from "../../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { batch, batchHeaderBytes } from "../../../proto/batch/header.ts";
import type { TransactionIndex } from "../segments/transaction-index.ts";
import type { InterruptedTransactions } from "./interrupted-transactions.ts";
import type { CopiedRange, Hole, IntactBatch, SegmentRepair } from "./repair-plan.ts";

/** Where the last intact batch of a log ends. */
export interface IntactEnd {
  end: number;
  epoch: number;
}

export interface SegmentFacts {
  readonly baseOffset: number;
  /** Where the segment must end; Infinity for a last segment of which that is unknown. */
  readonly limit: number;
  /** The segment had at least the offsets below this one. */
  readonly knownEnd: number;
  /** A break from this offset on is the torn tail of a crash, which recovery truncates. */
  readonly tornFrom: number;
  readonly recoveryPoint: number;
  /** No batch of this segment can have a higher epoch. */
  readonly epochMax: number;
  /** Null if it is missing or damaged. */
  readonly transactionIndex: TransactionIndex | null;
  readonly fileSize: number;
  headerAt(position: number): Uint8Array;
}

export class SegmentRepairPlanner {
  isTorn = false;
  readonly #facts: SegmentFacts;
  readonly #intact: IntactEnd;
  readonly #transactions: InterruptedTransactions;
  readonly #pieces: (CopiedRange | (Hole & { readonly epoch: number }))[] = [];
  #corrected = 0;
  /** The end of the last accepted batch or hole, as an offset and as a position. */
  #end: number;
  #position = 0;
  /** A batch that is accepted or rejected once the next batch is known. */
  #pending: IntactBatch | null = null;

  /** Updates `intact` and `transactions`, which carry over from segment to segment. */
  constructor(facts: SegmentFacts, intact: IntactEnd, transactions: InterruptedTransactions) {
    this.#facts = facts;
    this.#intact = intact;
    this.#transactions = transactions;
    this.#end = facts.baseOffset;
  }

  get end(): number {
    return this.#end;
  }

  add(next: IntactBatch): void {
    if (this.#pending !== null) this.#judge(this.#pending, next);
    this.#pending = next;
  }

  /** Null if the segment needs no repair. */
  finish(codecs: Codecs): SegmentRepair | null {
    const { baseOffset, knownEnd, recoveryPoint, tornFrom, fileSize, transactionIndex } = this.#facts;
    if (this.#pending !== null) this.#judge(this.#pending, null);
    if (!this.isTorn && (this.#position < fileSize || this.#end < knownEnd)) {
      if (this.#end >= tornFrom) this.isTorn = true;
      else this.#addHole(Math.max(this.#end, knownEnd), fileSize, Math.max(0, this.#intact.epoch));
    }
    const { markers, unknownOutcomes } = this.#transactions.endSegment(transactionIndex);
    const holes = this.#pieces.filter((piece) => "damaged" in piece);
    if (holes.length === 0 && this.#corrected === 0) return null;
    const pieces = this.#pieces.flatMap((piece): (CopiedRange | Uint8Array)[] => {
      if (!("damaged" in piece)) return [piece];
      const { from, to, epoch: leaderEpoch } = piece;
      const header = {
        codecs,
        leaderEpoch,
        coordinatorEpoch: 0,
        timestamp: this.#transactions.lastTimestamp,
      };
      const built = (markers.get(piece) ?? []).map((marker, index) =>
        buildEndTransactionMarker({ ...header, ...marker, baseOffset: from + index }),
      );
      // Recovery would take a gap across its recovery point for damage.
      const ends = new Set([recoveryPoint, to].filter((end) => end > from + built.length && end <= to));
      return [...built, ...[...ends].map((end) => emptyBatch(codecs, end - 1, leaderEpoch))];
    });
    return { baseOffset, pieces, holes, corrected: this.#corrected, unknownOutcomes };
  }

  #judge({ position, bytes }: IntactBatch, next: IntactBatch | null): void {
    if (this.isTorn) return;
    const storedBase = batch.baseOffset(bytes, 0);
    const storedEpoch = batch.leaderEpoch(bytes, 0);
    const isAfterDamage = position > this.#position;
    const isBreak = isAfterDamage || storedBase < this.#end || storedEpoch < this.#intact.epoch;
    this.isTorn = isBreak && this.#end >= this.#facts.tornFrom;
    const baseOffset = this.isTorn ? null : this.#baseOffsetOf({ position, bytes }, next);
    if (baseOffset === null) return;
    const epoch = this.#epochOf(storedEpoch, next);
    // With the later epoch, a follower that has records of the earlier one in the hole truncates them.
    if (isAfterDamage) this.#addHole(baseOffset, position, epoch);
    const piece: CopiedRange = {
      position,
      length: bytes.length,
      ...(epoch === storedEpoch ? {} : { epoch }),
      ...(baseOffset === storedBase ? {} : { baseOffset }),
    };
    if (epoch !== storedEpoch || baseOffset !== storedBase) this.#corrected++;
    this.#addCopy(piece);
    this.#transactions.note(bytes, baseOffset);
    this.#end = baseOffset + batch.lastOffsetDelta(bytes, 0) + 1;
    this.#position = position + bytes.length;
    this.#intact.epoch = epoch;
    if (batch.recordCount(bytes, 0) > 0) this.#intact.end = this.#end;
  }

  /** Null if the batch has no place between its neighbours. */
  #baseOffsetOf({ position, bytes }: IntactBatch, next: IntactBatch | null): number | null {
    const { limit, knownEnd, recoveryPoint } = this.#facts;
    const stored = batch.baseOffset(bytes, 0);
    const count = batch.lastOffsetDelta(bytes, 0) + 1;
    const nextBase = next === null ? limit : batch.baseOffset(next.bytes, 0);
    // If the next batch leaves no room for this one, the next batch is the wrong one.
    const bound = nextBase < this.#end + count ? limit : Math.min(nextBase, limit);
    // As in recovery, no gap in the last segment crosses the recovery point.
    const isGap = stored > this.#end && position === this.#position && !Number.isFinite(limit);
    const isJump = isGap && this.#end < recoveryPoint && stored + count > recoveryPoint;
    if (count > 0 && !isJump && stored >= this.#end && stored + count <= bound) return stored;
    const exactBound = Number.isFinite(bound) ? bound : knownEnd;
    return position === this.#position && this.#end + count === exactBound ? this.#end : null;
  }

  #epochOf(stored: number, next: IntactBatch | null): number {
    const lowest = Math.max(0, this.#intact.epoch);
    const nextEpoch = next === null ? -1 : batch.leaderEpoch(next.bytes, 0);
    const highest = Math.min(nextEpoch < lowest ? Number.POSITIVE_INFINITY : nextEpoch, this.#facts.epochMax);
    return Math.max(lowest, Math.min(stored, highest));
  }

  #addCopy(piece: CopiedRange): void {
    const last = this.#pieces.at(-1);
    const isJoined =
      last !== undefined &&
      !("damaged" in last) &&
      last.epoch === piece.epoch &&
      last.baseOffset === undefined &&
      piece.baseOffset === undefined;
    if (isJoined) this.#pieces[this.#pieces.length - 1] = { ...last, length: last.length + piece.length };
    else this.#pieces.push(piece);
  }

  #addHole(to: number, toPosition: number, epoch: number): void {
    const damaged = { position: this.#position, length: toPosition - this.#position };
    const first = this.#facts.headerAt(damaged.position);
    const isOneBatch = first.length === batchHeaderBytes && batch.byteLength(first, 0) === damaged.length;
    const hole = { from: this.#end, to, damaged, header: isOneBatch ? first.slice() : null, epoch };
    this.#pieces.push(hole);
    this.#transactions.interrupt(hole);
    this.#end = to;
  }
}
