// core: the leader's validation of a produced batch before it is appended. It guarantees that any Kafka
// client can read every batch in a log: it is complete, its checksum is right, it has as many records as its
// header says, at consecutive offsets, and it is within the limits of its topic.
//
// The leader also sets the largest timestamp, and with log append time the flag for it, and then recomputes
// the checksum. The offsets and the leader epoch are set when the batch is appended.
//
// Source: Kafka's ProduceRequest.validateRecords, UnifiedLog.analyzeAndValidateRecords and LogValidator
import { limits } from "../../base/limits.ts";
import type { Codecs } from "../../base/ports/codecs.ts";
import { BrokerError, type ErrorName, ProtocolError } from "../errors.ts";
import { batch, batchHeaderBytes, batchOverheadBytes } from "./header.ts";
import { compressionOf, plainRecords } from "./read.ts";
import { RecordCursor } from "./record-cursor.ts";
import { renewCrc, verifyCrc } from "./walk.ts";

export interface ProducedRules {
  readonly codecs: Codecs;
  /** max.message.bytes, for the batch as the client sent it. */
  readonly maxBytes: number;
  /** "header" trusts the client and does not read the records. */
  readonly mode: "full" | "header";
  readonly timestampType: "createTime" | "logAppendTime";
  /** The append time, from which the limits of timestamps count; milliseconds since 1970. */
  readonly nowMs: number;
  /** How far before and after `nowMs` a timestamp may be; no limit by default. */
  readonly timestampBeforeMaxMs?: number;
  readonly timestampAfterMaxMs?: number;
  /** The topic is compacted, so every record needs a key. */
  readonly needsKeys?: boolean;
  /** False for Produce before version 7. True by default. */
  readonly allowsZstd?: boolean;
}

export interface RefusedRecord {
  /** In the batch, from 0. */
  readonly index: number;
  readonly reason: string;
}

/**
 * A batch was refused because of some records. Produce 8 and later names them, so that clients can send the
 * others.
 */
export class RecordsRefused extends BrokerError {
  readonly records: readonly RefusedRecord[];

  constructor(name: ErrorName, message: string, records: readonly RefusedRecord[]) {
    super(name, message);
    this.records = records;
  }
}

function refuse(name: ErrorName, message: string): never {
  throw new BrokerError(name, message);
}

function checkEnvelope(bytes: Uint8Array, rules: ProducedRules): void {
  if (bytes.length === 0) refuse("INVALID_RECORD", "there is no batch; exactly one is required");
  if (bytes.length < batchOverheadBytes + 5) {
    refuse(
      "CORRUPT_MESSAGE",
      `${bytes.length} bytes are too few for a batch, whose header takes ${batchHeaderBytes}`,
    );
  }
  const magic = batch.magic(bytes, 0);
  if (magic !== 2) refuse("INVALID_RECORD", `the batch has magic ${magic}; only magic 2 is accepted`);
  const byteLength = batch.byteLength(bytes, 0);
  if (byteLength < batchHeaderBytes || byteLength > bytes.length) {
    refuse("CORRUPT_MESSAGE", `the batch says it has ${byteLength} bytes, ${bytes.length} are here`);
  }
  if (byteLength < bytes.length) {
    const left = bytes.length - byteLength;
    refuse("INVALID_RECORD", `${left} bytes follow the batch; exactly one batch is accepted per partition`);
  }
  if (byteLength > rules.maxBytes) {
    refuse("MESSAGE_TOO_LARGE", `the batch has ${byteLength} bytes; max.message.bytes is ${rules.maxBytes}`);
  }
  if (!verifyCrc(bytes, 0, rules.codecs)) {
    refuse("CORRUPT_MESSAGE", `the batch's checksum ${batch.crc(bytes, 0)} does not match its bytes`);
  }
}

function checkHeader(bytes: Uint8Array, rules: ProducedRules): void {
  const baseOffset = batch.baseOffset(bytes, 0);
  if (baseOffset !== 0) refuse("INVALID_RECORD", `the batch's base offset is ${baseOffset}; it must be 0`);
  const count = batch.recordCount(bytes, 0);
  if (count <= 0 || count > limits.recordsPerBatchMax) {
    refuse(
      "INVALID_RECORD",
      `the batch declares ${count} records; 1 to ${limits.recordsPerBatchMax} are allowed`,
    );
  }
  const delta = batch.lastOffsetDelta(bytes, 0);
  if (delta !== count - 1) {
    refuse(
      "INVALID_RECORD",
      `the last offset delta is ${delta}; with ${count} records it must be ${count - 1}`,
    );
  }
  if (batch.isControl(bytes, 0)) refuse("INVALID_RECORD", "clients may not write control batches");
  if (batch.isLogAppendTime(bytes, 0)) {
    refuse("INVALID_TIMESTAMP", "the batch claims log append time, which only a broker may set");
  }
  const producerId = batch.producerId(bytes, 0);
  const sequence = batch.baseSequence(bytes, 0);
  if (producerId >= 0 && (sequence < 0 || batch.producerEpoch(bytes, 0) < 0)) {
    refuse("INVALID_RECORD", `producer ${producerId} sent no sequence number or epoch (${sequence})`);
  }
  if (producerId < 0 && batch.isTransactional(bytes, 0)) {
    refuse("INVALID_RECORD", "a transactional batch needs a producer id");
  }
  const compression = compressionOf(bytes, 0);
  if (compression === "zstd" && rules.allowsZstd === false) {
    refuse("UNSUPPORTED_COMPRESSION_TYPE", "zstd needs Produce version 7 or later");
  }
}

/** What is wrong with a timestamp, or null. */
function timestampProblem(timestamp: number, rules: ProducedRules): string | null {
  if (timestamp === -1) return null;
  const { nowMs, timestampBeforeMaxMs = Infinity, timestampAfterMaxMs = Infinity } = rules;
  const isWhole = Number.isSafeInteger(timestamp) && timestamp >= 0;
  const from = nowMs - timestampBeforeMaxMs;
  const to = nowMs + timestampAfterMaxMs;
  if (isWhole && timestamp >= from && timestamp <= to) return null;
  return `its timestamp is ${timestamp}; ${from} to ${to} are allowed`;
}

/** Collects the refused records. As in Kafka, one wrong timestamp makes the error INVALID_TIMESTAMP. */
class Refusals {
  readonly #records: RefusedRecord[] = [];
  #name: ErrorName = "INVALID_RECORD";

  get isFull(): boolean {
    return this.#records.length >= limits.recordErrorsMax;
  }

  add(name: "INVALID_RECORD" | "INVALID_TIMESTAMP", index: number, reason: string): void {
    this.#records.push({ index, reason });
    if (name === "INVALID_TIMESTAMP") this.#name = name;
  }

  refuse(count: number): never {
    const { length } = this.#records;
    const text = `the batch is refused for ${length} of its ${count} records`;
    throw new RecordsRefused(this.#name, text, this.#records);
  }
}

/** Checks all records. Returns their largest timestamp. */
function checkRecords(bytes: Uint8Array, rules: ProducedRules): number {
  const count = batch.recordCount(bytes, 0);
  const baseTimestamp = batch.baseTimestamp(bytes, 0);
  const isCompressed = batch.compression(bytes, 0) !== 0;
  const plain = isCompressed ? plainRecords(bytes, 0, rules.codecs, true) : bytes;
  const cursor = new RecordCursor(plain, isCompressed ? 0 : batchHeaderBytes, plain.length);
  const checksTimestamps = rules.timestampType === "createTime";
  let largest = -1;
  let refusals: Refusals | null = null;
  let headers = 0;
  for (let index = 0; index < count && !refusals?.isFull; index += 1) {
    cursor.next();
    headers += cursor.headerCount;
    if (headers > limits.headersPerBatchMax)
      refuse("INVALID_RECORD", `the batch has more than ${limits.headersPerBatchMax} headers`);
    if (cursor.offsetDelta !== index) {
      const { offsetDelta } = cursor;
      refuse(
        "INVALID_RECORD",
        `record ${index} has offset delta ${offsetDelta}; they must be consecutive from 0`,
      );
    }
    const timestamp = baseTimestamp + cursor.timestampDelta;
    const problem = checksTimestamps ? timestampProblem(timestamp, rules) : null;
    if (rules.needsKeys && cursor.keyLength < 0) {
      refusals ??= new Refusals();
      refusals.add("INVALID_RECORD", index, "it has no key, and the topic is compacted");
    } else if (problem !== null) {
      refusals ??= new Refusals();
      refusals.add("INVALID_TIMESTAMP", index, problem);
    }
    if (timestamp > largest) largest = timestamp;
  }
  refusals?.refuse(count);
  if (!cursor.atEnd) refuse("INVALID_RECORD", `the batch holds more than the ${count} records it declares`);
  return largest;
}

function checkRecordsSafely(bytes: Uint8Array, rules: ProducedRules): number {
  try {
    return checkRecords(bytes, rules);
  } catch (error) {
    if (error instanceof ProtocolError) refuse("INVALID_RECORD", error.message);
    throw error;
  }
}

/**
 * Sets the largest timestamp and the flag for log append time. Recomputes the checksum only after a change.
 */
function stampTimestamps(bytes: Uint8Array, rules: ProducedRules, maxTimestamp: number): void {
  const isAppendTime = rules.timestampType === "logAppendTime";
  if (!isAppendTime && batch.maxTimestamp(bytes, 0) === maxTimestamp) return;
  if (isAppendTime) batch.setAttributes(bytes, 0, batch.attributes(bytes, 0) | 8);
  batch.setMaxTimestamp(bytes, 0, maxTimestamp);
  renewCrc(bytes, 0, rules.codecs);
}

/**
 * Checks `bytes`, which must be exactly one batch, and may change its timestamps in place. Throws BrokerError
 * CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, INVALID_RECORD, INVALID_TIMESTAMP or UNSUPPORTED_COMPRESSION_TYPE, as
 * RecordsRefused when it is because of single records.
 */
export function validateProduced(bytes: Uint8Array, rules: ProducedRules): void {
  checkEnvelope(bytes, rules);
  checkHeader(bytes, rules);
  let maxTimestamp = batch.maxTimestamp(bytes, 0);
  if (rules.mode === "full") maxTimestamp = checkRecordsSafely(bytes, rules);
  else if (rules.timestampType === "createTime") {
    // Without the records, the header has the largest timestamp and that of the first record.
    const problem =
      timestampProblem(maxTimestamp, rules) ?? timestampProblem(batch.baseTimestamp(bytes, 0), rules);
    if (problem !== null) refuse("INVALID_TIMESTAMP", `a record of the batch: ${problem}`);
  }
  stampTimestamps(bytes, rules, rules.timestampType === "logAppendTime" ? rules.nowMs : maxTimestamp);
}
