// core: a record batch of a producer: its records, its encoded form, its sequence number and its attempts so
// far.
import { assert } from "../../base/assert.ts";
import type { Codecs, CompressionName } from "../../base/ports/codecs.ts";
import { BatchWriter } from "../../proto/batch/build.ts";
import { batchHeaderBytes, writeInt16, writeInt32, writeInt64 } from "../../proto/batch/header.ts";
import { readRecords } from "../../proto/batch/read.ts";
import { renewCrc } from "../../proto/batch/walk.ts";
import { asError } from "../errors.ts";
import type { WriteSettings } from "./atomic-group.ts";
import { type LogFacts, type OnDelivered, type PendingRecord, RecordGroup } from "./record.ts";

/** After 2^31 - 1, sequence numbers continue at 0. */
export const sequenceCount = 2 ** 31;

export interface ProducerIdentity {
  readonly producerId: number;
  readonly epoch: number;
}

export interface Written extends LogFacts {
  /** -1 with acks 0, or if an earlier attempt wrote the batch and the broker does not know its offset. */
  readonly baseOffset: number;
}

export const unacknowledged: Written = { baseOffset: -1, appendTimeMs: -1, logStartOffset: -1 };

/** Receives the outcome of a record, or of consecutive records that belong together. */
interface Report {
  readonly timestamp: number;
  readonly onDelivered: OnDelivered | RecordGroup;
  records: number;
}

/** Initial size of a batch's buffer, which grows as needed. */
const firstBytes = 1_024;

export class Batch {
  readonly topic: string;
  readonly partition: number;
  /** This and the other times are monotonic. */
  readonly createdAtMs: number;
  readonly deadlineMs: number;
  /** What its records use of the producer's buffer. */
  reservedBytes = 0;
  /** True if it takes no further records. */
  isClosed = false;
  identity: ProducerIdentity | null = null;
  /** -1 before it is first sent, and without idempotence. */
  sequence = -1;
  /** The connection on which it is in flight, or null. */
  connection: object | null = null;
  /** The leader at the last attempt. */
  sentTo = -1;
  sentCount = 0;
  retryAtMs = 0;
  /** For `RetryLimit`: the attempts that have counted, and when the next one does. */
  failures = 0;
  nextAttemptMs = 0;
  /** Set if its records belong to `AtomicGroup`s. */
  atomic: WriteSettings | null = null;
  /** True if the batch may be in the log after a failed attempt. Never becomes false again. */
  mayHaveBeenWritten = false;
  /** True if its records were reported as failed while it was in flight. */
  hasExpired = false;
  /** True if the caller named the partition of one of its records. */
  hasNamedPartition = false;
  lastError: Error | null = null;
  readonly #writer: BatchWriter;
  #reports: Report[] = [];
  #encoded: Uint8Array | null = null;
  #encodedFor: { identity: ProducerIdentity | null; sequence: number } | null = null;

  constructor(
    source: { topic: string; partition: number },
    createdAtMs: number,
    deadlineMs: number,
    expectedBytes = firstBytes,
  ) {
    this.#writer = new BatchWriter(expectedBytes);
    this.topic = source.topic;
    this.partition = source.partition;
    this.createdAtMs = createdAtMs;
    this.deadlineMs = deadlineMs;
  }

  /** Before compression, with the header. */
  get byteLength(): number {
    return this.#writer.byteLength;
  }

  get recordCount(): number {
    return this.#writer.count;
  }

  /** An atomic batch is split only between calls. */
  get canSplit(): boolean {
    return (this.atomic === null ? this.recordCount : this.#reports.length) > 1;
  }

  /** Returns false if the batch would exceed `bytesMax`. */
  add(record: PendingRecord, bytesMax = Number.POSITIVE_INFINITY): boolean {
    if (!this.#writer.add(record, bytesMax)) return false;
    this.reservedBytes += record.bytes;
    if (record.partition !== null) this.hasNamedPartition = true;
    const { timestamp, onDelivered } = record;
    const last = this.#reports.at(-1);
    if (last?.onDelivered === onDelivered && onDelivered instanceof RecordGroup) last.records++;
    else this.#reports.push({ timestamp, onDelivered, records: 1 });
    return true;
  }

  /**
   * The encoded batch with its current identity and sequence number. A new number is written into a copy,
   * because a connection may still hold the buffer of an earlier attempt.
   */
  encode(codecs: Codecs, compression: CompressionName, isTransactional = false): Uint8Array {
    const { identity, sequence } = this;
    if (this.#encoded === null) {
      this.#encoded = this.#writer.finish({
        codecs,
        compression,
        producerId: identity?.producerId ?? -1,
        producerEpoch: identity?.epoch ?? -1,
        baseSequence: sequence,
        isTransactional,
      });
    } else if (this.#encodedFor?.identity !== identity || this.#encodedFor.sequence !== sequence) {
      const copy = Uint8Array.from(this.#encoded);
      // The fields of the batch header from producerId to baseSequence.
      writeInt64(copy, 43, identity?.producerId ?? -1);
      writeInt16(copy, 51, identity?.epoch ?? -1);
      writeInt32(copy, 53, sequence);
      renewCrc(copy, 0, codecs);
      this.#encoded = copy;
    }
    this.#encodedFor = { identity, sequence };
    return this.#encoded;
  }

  /**
   * Moves the records into two batches of about the same size, which share the sequence numbers of this one.
   * It must have been encoded, and `canSplit` must hold.
   */
  split(codecs: Codecs): readonly [Batch, Batch] {
    assert(this.#encoded !== null && this.canSplit, "a batch that is split was sent and has several parts");
    const firstCalls = this.atomic === null ? [] : this.#reports.slice(0, this.#reports.length >> 1);
    const firstCount = firstCalls.reduce((sum, call) => sum + call.records, 0);
    const records = this.takeRecords(codecs);
    const first = this.#emptyCopy();
    const second = this.#emptyCopy();
    const halfBytes = (this.byteLength + batchHeaderBytes) / 2;
    for (const [index, record] of records.entries()) {
      const mayBeFirst = second.recordCount === 0 && index < records.length - 1;
      if (this.atomic !== null) (index < firstCount ? first : second).add(record);
      else if (index === 0) first.add(record);
      else if (!mayBeFirst || !first.add(record, halfBytes)) second.add(record);
    }
    if (this.sequence >= 0) second.sequence = (this.sequence + first.recordCount) % sequenceCount;
    return [first, second];
  }

  /** Returns its records, which take over its reserved bytes and its reports. */
  takeRecords(codecs: Codecs): PendingRecord[] {
    const { topic, reservedBytes, recordCount } = this;
    const partition = this.hasNamedPartition ? this.partition : null;
    const records = readRecords(this.#encoded ?? this.encode(codecs, "none"), 0, codecs);
    const reports = this.#takeReports().flatMap((report) => Array<Report>(report.records).fill(report));
    const bytesBefore = (index: number): number => Math.floor((reservedBytes * index) / recordCount);
    this.reservedBytes = 0;
    return records.map(({ key, value, headers, timestamp }, index) => {
      const { onDelivered } = reports[index]!;
      const bytes = bytesBefore(index + 1) - bytesBefore(index);
      return { topic, partition, key, value, headers, timestamp, onDelivered, bytes };
    });
  }

  #emptyCopy(): Batch {
    const copy = new Batch(this, this.createdAtMs, this.deadlineMs);
    copy.isClosed = true;
    copy.identity = this.identity;
    copy.sequence = this.sequence;
    copy.sentCount = this.sentCount;
    copy.failures = this.failures;
    copy.nextAttemptMs = this.nextAttemptMs;
    copy.atomic = this.atomic;
    copy.sentTo = this.sentTo;
    copy.mayHaveBeenWritten = this.mayHaveBeenWritten;
    copy.lastError = this.lastError;
    return copy;
  }

  reportSuccess(written: Written, onThrow: (error: Error) => void): void {
    const { baseOffset, appendTimeMs } = written;
    const { topic, partition } = this;
    let before = 0;
    for (const { timestamp: own, onDelivered, records } of this.#takeReports()) {
      const offset = baseOffset < 0 ? -1 : baseOffset + before;
      const timestamp = appendTimeMs < 0 ? own : appendTimeMs;
      before += records;
      callReport(() => {
        if (onDelivered instanceof RecordGroup) onDelivered.written(partition, records, offset, written);
        else onDelivered(null, { topic, partition, offset, timestamp });
      }, onThrow);
    }
  }

  reportFailure(error: Error, onThrow: (error: Error) => void): void {
    for (const { onDelivered, records } of this.#takeReports()) {
      callReport(() => {
        if (onDelivered instanceof RecordGroup) onDelivered.failed(records, error);
        else onDelivered(error, null);
      }, onThrow);
    }
  }

  /** Each record is reported once. */
  #takeReports(): readonly Report[] {
    const reports = this.#reports;
    this.#reports = [];
    return reports;
  }
}

/** An error in one user callback must not prevent the other records from being reported. */
function callReport(report: () => void, onThrow: (error: Error) => void): void {
  try {
    report();
  } catch (error) {
    onThrow(asError(error));
  }
}
