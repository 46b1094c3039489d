// core: what compaction keeps of each batch.
//
// Invariants: the last record of each key stays; a tombstone only until its delete horizon; nothing at or
// above the end of the offset map is removed. A batch that stays keeps its offsets and sequence numbers. Some
// batches stay even when they are empty: the last one of an active producer, whose next sequence number
// depends on it; the last one of a cleaned segment, so that the next segment begins where it ends; and those
// on both sides of a change of leader epoch, so that a replica that copies the log learns the exact epochs.
//
// Source: Kafka, Cleaner.cleanInto, shouldRetainRecord and CleanedTransactionMetadata; KIP-534.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { BatchFilter, emptiedBatch } from "../../../proto/batch/filter.ts";
import { batch } from "../../../proto/batch/header.ts";
import type { RecordCursor } from "../../../proto/batch/record-cursor.ts";
import { markerOf, OpenTransactions } from "../open-transactions.ts";
import { type AbortedRange, TransactionIndex } from "../segments/transaction-index.ts";
import type { OffsetMap } from "./offset-map.ts";

/** A producer that may write again. */
export interface ActiveProducer {
  readonly id: number;
  readonly epoch: number;
  /** The offset of its last batch with a sequence number, or else of its last marker; -1 if unknown. */
  readonly lastOffset: number;
}

export interface CleaningStats {
  batchesRead: number;
  batchesKept: number;
  recordsRead: number;
  recordsKept: number;
  /** Tombstones that were removed because their horizon has passed. */
  tombstonesGone: number;
  /** Records without a key, which a compacted log cannot keep. */
  withoutKey: number;
}

export function emptyStats(): CleaningStats {
  return { batchesRead: 0, batchesKept: 0, recordsRead: 0, recordsKept: 0, tombstonesGone: 0, withoutKey: 0 };
}

interface BatchCleanerOptions {
  readonly map: OffsetMap;
  /** Offsets from here on are not in the map. */
  readonly mapEnd: number;
  /** Batches from here on have not been cleaned on this replica. */
  readonly firstDirty: number;
  /** Tombstones and markers from here on stay, because a follower has yet to read them. */
  readonly purgeLimit: number;
  readonly epochBoundaries: readonly number[];
  readonly aborted: AbortedRecords;
  readonly producers: readonly ActiveProducer[];
  readonly nowMs: number;
  readonly deleteRetentionMs: number;
  readonly codecs: Codecs;
}

export class BatchCleaner {
  readonly #options: BatchCleanerOptions;
  readonly #producers: ReadonlyMap<number, ActiveProducer>;
  /**
   * Transactions that have records or empty batches. Batches that this pass removes count too, so a marker
   * becomes obsolete only in a later pass.
   */
  readonly #transactions = new OpenTransactions();
  readonly #epochBoundaries: ReadonlySet<number>;
  #index = new TransactionIndex();
  stats = emptyStats();
  /** One past the last tombstone or marker that was removed because its horizon has passed; 0 if none was. */
  purgedEnd = 0;

  constructor(options: BatchCleanerOptions) {
    this.#options = options;
    this.#producers = new Map(options.producers.map((one) => [one.id, one]));
    this.#epochBoundaries = new Set(options.epochBoundaries);
  }

  /** Ends a cleaned segment. Returns the entries of its transaction index. */
  endSegment(): Uint8Array {
    this.#index.seal(this.#transactions);
    const { bytes } = this.#index;
    this.#index = new TransactionIndex();
    return bytes.slice();
  }

  /**
   * Returns what is left of the batch at `at`: the same bytes if nothing changed, null if nothing is left.
   * Batches come in the order of the log. `isLast`: it is the last one of a cleaned segment. Throws
   * ProtocolError or BrokerError for records that cannot be read.
   */
  clean(bytes: Uint8Array, at: number, isLast: boolean): Uint8Array | null {
    const { nowMs, deleteRetentionMs, firstDirty, purgeLimit, codecs } = this.#options;
    const { stats } = this;
    const isControl = batch.isControl(bytes, at);
    const isObsolete = this.#isObsolete(bytes, at, isControl);
    const end = batch.nextOffset(bytes, at);
    const hasHorizon = batch.hasDeleteHorizon(bytes, at);
    // A delete horizon counts from when this replica removed the records that the batch cancels. A horizon
    // that was copied from the leader says nothing about that, so it is reset.
    const isOwnHorizon = hasHorizon && end <= firstDirty && (isObsolete || !isControl);
    const isExpired = isOwnHorizon && batch.baseTimestamp(bytes, at) <= nowMs && end <= purgeLimit;
    const filter = new BatchFilter(bytes, at, codecs);
    stats.batchesRead++;
    if (!isControl) stats.recordsRead += filter.recordCount;
    let needsHorizon = isControl && (isObsolete || hasHorizon);
    if (isControl && isExpired) this.purgedEnd = end;
    // `run` was not called, so the filter keeps no record.
    if (!isObsolete || (isControl && !isExpired)) {
      filter.run((record, offset) => {
        const isKept = isControl || this.#keepsRecord(record, offset, isExpired);
        if (isKept && !isControl && record.valueLength < 0) needsHorizon = true;
        return isKept;
      });
    }
    if (filter.keptCount > 0) {
      stats.batchesKept++;
      if (!isControl) stats.recordsKept += filter.keptCount;
      const newHorizonMs = Math.min(nowMs + deleteRetentionMs, Number.MAX_SAFE_INTEGER);
      return filter.result(needsHorizon && !isOwnHorizon ? newHorizonMs : null);
    }
    const isAtEpochBoundary =
      this.#epochBoundaries.has(end) || this.#epochBoundaries.has(batch.baseOffset(bytes, at));
    if (!isLast && !isAtEpochBoundary && !this.#isLastOfProducer(bytes, at, isControl)) return null;
    stats.batchesKept++;
    if (filter.recordCount === 0) return bytes.subarray(at, at + batch.byteLength(bytes, at));
    return emptiedBatch(bytes, at, codecs);
  }

  /** Records of an aborted transaction, or the marker of a transaction that has no records left. */
  #isObsolete(bytes: Uint8Array, at: number, isControl: boolean): boolean {
    const marker = markerOf(bytes, at);
    const ended = this.#transactions.note(bytes, at, marker);
    if (ended !== null && !ended.isCommit) this.#index.add(ended);
    return isControl ? marker !== null && ended === null : this.#options.aborted.has(bytes, at);
  }

  #keepsRecord(record: RecordCursor, offset: number, isExpired: boolean): boolean {
    const { map, mapEnd } = this.#options;
    if (offset >= mapEnd) return true;
    if (record.keyLength < 0) {
      this.stats.withoutKey++;
      return false;
    }
    if (offset < map.get(record.bytes, record.keyAt, record.keyLength)) return false;
    if (record.valueLength >= 0 || !isExpired) return true;
    this.stats.tombstonesGone++;
    this.purgedEnd = offset + 1;
    return false;
  }

  #isLastOfProducer(bytes: Uint8Array, at: number, isControl: boolean): boolean {
    const known = this.#producers.get(batch.producerId(bytes, at));
    if (known === undefined) return false;
    if (known.lastOffset >= 0) return batch.lastOffset(bytes, at) === known.lastOffset;
    return isControl && batch.producerEpoch(bytes, at) === known.epoch;
  }
}

// ---- Aborted transactions ----

/** For a pass over a part of a log: which records in it were aborted. */
export class AbortedRecords {
  /** By producer, in the order of the log. */
  readonly #ranges = new Map<number, { readonly first: number; readonly last: number }[]>();

  /** Packs each transaction as three numbers, which are cheap to send to another thread. */
  static pack(aborted: readonly AbortedRange[]): Float64Array {
    const packed = new Float64Array(3 * aborted.length);
    for (const [n, { producerId, firstOffset, lastOffset }] of aborted.entries())
      packed.set([producerId, firstOffset, lastOffset], 3 * n);
    return packed;
  }

  constructor(packed: Float64Array) {
    for (let at = 0; at < packed.length; at += 3) {
      const range = { first: packed[at + 1]!, last: packed[at + 2]! };
      const ranges = this.#ranges.get(packed[at]!);
      if (ranges === undefined) this.#ranges.set(packed[at]!, [range]);
      else ranges.push(range);
    }
  }

  /** Whether the batch belongs to one of the transactions. */
  has(bytes: Uint8Array, at: number): boolean {
    if (!batch.isTransactional(bytes, at)) return false;
    const ranges = this.#ranges.get(batch.producerId(bytes, at));
    if (ranges === undefined) return false;
    const offset = batch.baseOffset(bytes, at);
    // Binary search for the last transaction that starts at or before the offset, since there can be very
    // many.
    let low = 0;
    let high = ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (ranges[middle]!.first <= offset) low = middle + 1;
      else high = middle;
    }
    return low > 0 && offset < ranges[low - 1]!.last;
  }
}
