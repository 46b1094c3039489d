// core: the batches of one fetch. Their records say in which leader epoch they were written, and whether
// their transaction was aborted or is still open.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { BatchBuffer, type SkippedBatch } from "../../../client/consumer/batch-buffer.ts";
import { readControlRecord } from "../../../proto/batch/control.ts";
import { batch as header } from "../../../proto/batch/header.ts";
import { type ReadRecord, readRecords } from "../../../proto/batch/read.ts";
import { wholeBatchBytes } from "../../../proto/batch/walk.ts";

export interface LogRecord extends ReadRecord {
  /** Tells it from another record that gets its offset after a truncation. */
  readonly leaderEpoch?: number;
  /** Only for a record of a transaction that has not been committed. */
  readonly transaction?: "aborted" | "open" | undefined;
  /** Only with `transaction`. */
  readonly producerId?: number;
}

/** The batches of one transaction, as far as the fetch has them. */
export interface Transaction {
  readonly producerId: number;
  readonly firstOffset: number;
  outcome: "committed" | "aborted" | "open";
}

/** Ends the transaction of a producer. */
export interface Marker {
  readonly producerId: number;
  readonly offset: number;
  readonly outcome: "committed" | "aborted";
}

export class LogBatches {
  readonly markers: Marker[] = [];
  /** Those whose marker is not in these batches. They count as open until their outcome is set. */
  readonly unfinished: Transaction[];
  readonly baseOffsets: number[] = [];
  readonly endOffset: number;
  readonly #buffer: BatchBuffer;
  readonly #length: number;
  /** By the position of a batch in the bytes. */
  readonly #transactions = new Map<number, Transaction>();

  /** `aborted` is for a reader of committed records: it hides theirs, and no record is marked. */
  constructor(
    name: string,
    codecs: Codecs,
    bytes: Uint8Array,
    aborted: readonly { producerId: number; firstOffset: number }[] | null,
  ) {
    this.#buffer = new BatchBuffer(name, codecs, true);
    this.#buffer.add(bytes, aborted ?? []);
    this.#length = this.#buffer.bytes;
    this.endOffset = this.#buffer.endOffset;
    const open = new Map<number, Transaction>();
    for (let at = 0; aborted === null && at < this.#length; at += wholeBatchBytes(bytes, at)) {
      if (!header.isTransactional(bytes, at)) continue;
      const producerId = header.producerId(bytes, at);
      const offset = header.baseOffset(bytes, at);
      const transaction = open.get(producerId) ?? { producerId, firstOffset: offset, outcome: "open" };
      this.baseOffsets.push(offset);
      if (!header.isControl(bytes, at)) {
        open.set(producerId, transaction);
        this.#transactions.set(at, transaction);
        continue;
      }
      const [marker] = readRecords(bytes, at, codecs);
      if (marker === undefined) continue;
      transaction.outcome = readControlRecord(marker).type === "abort" ? "aborted" : "committed";
      this.markers.push({ producerId, offset, outcome: transaction.outcome });
      open.delete(producerId);
    }
    this.unfinished = [...open.values()];
  }

  /** The size of the unread batches. */
  get bytes(): number {
    return this.#buffer.bytes;
  }

  /** The next batch with its records in [from, end), or null if none is left. */
  take(
    from: number,
    end: number | null,
  ): { records: LogRecord[]; nextOffset: number; leaderEpoch: number } | null {
    const transaction = this.#transactions.get(this.#length - this.bytes);
    const batch = this.#buffer.take(from, end);
    if (batch === null) return null;
    const { indexed, nextOffset, leaderEpoch } = batch;
    const mark = transaction &&
      transaction.outcome !== "committed" && {
        transaction: transaction.outcome,
        producerId: transaction.producerId,
      };
    const records: LogRecord[] = [];
    for (let index = 0; index < indexed.length; index++) {
      const { offset, timestamp, key, value, headers } = indexed.at(index)!;
      const record = { offset, timestamp, key, value, headers, leaderEpoch };
      records.push(mark ? { ...record, ...mark } : record);
    }
    return { records, nextOffset, leaderEpoch };
  }

  skipIf(...given: Parameters<BatchBuffer["skipIf"]>): SkippedBatch | null {
    return this.#buffer.skipIf(...given);
  }
}
