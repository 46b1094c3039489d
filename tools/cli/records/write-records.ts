// Writes the records of a file to a topic. At the first error it stops and says what was written and
// how to continue.

import { asBuffer } from "../../../base/as-buffer.ts";
import { excerpt, type InputRecord } from "../../../base/formats/lines.ts";
import type { OpenInput } from "../../../base/formats/read-input.ts";
import { contentOfLine, type RecordContent } from "../../../base/formats/record-line.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { untilAborted } from "../../../base/with-timeout.ts";
import {
  BrokerError,
  ClientError,
  type Producer,
  type ProducerRecord,
  type Transaction,
} from "../../../client/index.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import type { JsonEncoder } from "../schemas/json-encoder.ts";
import { ClusterFailure, isUsageError, UsageError } from "../usage-error.ts";

/** They turn JSON text into registered bytes. */
export type Encoders = Partial<Record<"key" | "value", JsonEncoder>>;

export interface Writing {
  readonly producer: Producer;
  /** All records are written in this transaction, or none. Null if there is no transaction. */
  readonly transaction: Transaction | null;
  readonly input: OpenInput;
  /** Number of records at the start of the file that are not written. */
  readonly skip: number;
  /** Column or field that holds the key, or null. */
  readonly key: string | null;
  /** Text between key and value in each line, or null. */
  readonly keySeparator: string | null;
  readonly encoders?: Encoders;
  /** Each line holds the key, value and headers of a record. */
  readonly isRecordLines?: boolean;
  /** Fields that all records share. */
  readonly shared: Omit<ProducerRecord, "key" | "value"> & { readonly topic: string };
  /** Stops after the records that were already sent. */
  readonly stop: AbortSignal;
  readonly onProgress: (written: number) => void;
}

export interface Written {
  readonly written: number;
  readonly failed: number;
  /** UsageError if the file is wrong, else ClusterFailure; null if everything was written. */
  readonly fault: Error | null;
}

const progressMs = 2_000;

/** Resolves when every sent record was acknowledged or has failed, and the transaction has ended. */
export async function writeAll(writing: Writing): Promise<Written> {
  const { producer, transaction, onProgress } = writing;
  const tally = new RecordCounts();
  const report = setInterval(() => onProgress(tally.written), progressMs);
  let thrown: Error | null = null;
  try {
    await sendAll(writing, tally);
  } catch (error) {
    thrown = error instanceof Error ? error : new Error(String(error));
  }
  await producer.flush();
  clearInterval(report);
  const fault = faultOf(writing, tally, thrown);
  const { written, failed } = tally;
  if (transaction === null) return { written, failed, fault };
  const abortedBy = await endTransaction(transaction, fault);
  return { written: abortedBy === null ? written : 0, failed, fault: abortedBy };
}

function faultOf(writing: Writing, tally: RecordCounts, thrown: Error | null): Error | null {
  const { input, skip, stop, transaction } = writing;
  const { written, first, sent, seen } = tally;
  if (first !== null) return undelivered(writing, first, written - (first.recordNumber - 1 - skip));
  if (thrown instanceof Error && isUsageError(thrown))
    return new UsageError(`${thrown.message}. ${progressNote(writing, skip + sent, 0)}`);
  if (thrown !== null) return thrown;
  if (stop.aborted && !input.isStream) {
    const rest =
      transaction === null ? `to write the rest of ${input.name}: --skip ${skip + sent}` : nothingWritten;
    return new ClusterFailure(`stopped; ${rest}`);
  }
  return seen < skip ? new UsageError(`--skip ${skip}: ${input.name} has only ${seen} records`) : null;
}

/** Commits if nothing failed. Resolves with the reason if the transaction was aborted, else with null. */
async function endTransaction(transaction: Transaction, fault: Error | null): Promise<Error | null> {
  if (fault !== null) {
    // If this fails, the coordinator aborts it after its timeout.
    await transaction.abort().catch(() => {});
    return fault;
  }
  try {
    await transaction.commit();
    return null;
  } catch (error) {
    const { message, mayHaveBeenWritten } = error as ClientError;
    const outcome = mayHaveBeenWritten ? "all records may have been written, or none" : nothingWritten;
    return new ClusterFailure(`${message}; ${outcome}`, error as Error);
  }
}

/** Runs until the input ends, a record fails, or `stop` aborts. */
async function sendAll(writing: Writing, tally: RecordCounts): Promise<void> {
  const { input, skip, stop } = writing;
  const isOver = (): boolean => tally.first !== null || stop.aborted;
  for (;;) {
    const next = await untilAborted(stop, input.records.next(), () => null);
    if (next === null || next.done) return;
    for (const record of next.value) {
      if (isOver()) return;
      if (++tally.seen <= skip) continue;
      await send(writing, record, tally.seen, tally);
      tally.sent++;
    }
  }
}

interface FailedRecord {
  /** Number of the record in the file, from 1. */
  readonly recordNumber: number;
  readonly line: number;
  /** Size of key and value. */
  readonly bytes: number;
  readonly error: Error;
}

class RecordCounts {
  /** Records read from the input, and those of them that were sent. */
  seen = 0;
  sent = 0;
  written = 0;
  failed = 0;
  /** The first record of the file that was not written. */
  first: FailedRecord | null = null;

  fail(failure: FailedRecord): void {
    this.failed++;
    if (this.first === null || failure.recordNumber < this.first.recordNumber) this.first = failure;
  }
}

async function send(
  writing: Writing,
  record: InputRecord,
  recordNumber: number,
  tally: RecordCounts,
): Promise<void> {
  const { producer, transaction, input, shared } = writing;
  const { line } = record;
  let parts: Parts;
  try {
    parts = encoded(partsOf(record, writing), line, writing);
  } catch (error) {
    if (error instanceof ClientError) return tally.fail({ recordNumber, line, bytes: 0, error });
    throw new UsageError(`${input.name}, ${(error as Error).message}`);
  }
  const fail = (error: Error): void =>
    tally.fail({ recordNumber, line, bytes: sizeOf(parts.key ?? "") + sizeOf(parts.value ?? ""), error });
  try {
    const taken = (transaction ?? producer).enqueue({ ...shared, ...parts }, (error) => {
      if (error === null) tally.written++;
      else fail(error);
    });
    if (taken !== undefined) await taken;
  } catch (error) {
    fail(error as Error);
  }
}

interface Parts {
  readonly key: Uint8Array | string | null;
  readonly value: Uint8Array | string | null;
  readonly headers?: RecordContent["headers"];
}

/** Throws an error that starts with the line. */
function partsOf(record: InputRecord, { key, keySeparator, isRecordLines }: Writing): Parts {
  const { line, value } = record;
  if (isRecordLines) {
    try {
      return contentOfLine(JSON.parse(typeof value === "string" ? value : asBuffer(value).toString()));
    } catch (error) {
      throw new Error(`line ${line}: ${(error as Error).message}`);
    }
  }
  if (keySeparator !== null) {
    const bytes = asBuffer(value as Uint8Array);
    const at = bytes.indexOf(keySeparator);
    if (at < 0) throw new Error(`line ${line}: no separator ${excerpt(keySeparator)} in ${shown(value)}`);
    return { key: bytes.subarray(0, at), value: bytes.subarray(at + Buffer.byteLength(keySeparator)) };
  }
  if (key === null) return { key: null, value };
  const found = record.field(key);
  if (found !== undefined) return { key: found, value };
  const names = record.names();
  const there = names.length === 0 ? `${shown(value)} has none` : `available: ${names.join(", ")}`;
  throw new Error(`line ${line}: no column or field ${excerpt(key)}; ${there}`);
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** Throws an error that starts with the line. */
function encoded(parts: Parts, line: number, { encoders = {}, input }: Writing): Parts {
  if (!encoders.key && !encoders.value) return parts;
  const encode = (part: "key" | "value"): Parts["key"] => {
    const given = parts[part];
    if (given === null || !encoders[part]) return given;
    try {
      return encoders[part](typeof given === "string" ? given : utf8.decode(given));
    } catch (error) {
      if (error instanceof ClientError) throw error;
      const problem = `line ${line}: the ${part} does not fit its schema: ${(error as Error).message}`;
      const remedy = "CSV cells are strings, so use JSON lines for fields of other types";
      throw new Error(input.format.kind === "csv" ? `${problem}; ${remedy}` : problem);
    }
  };
  return { key: encode("key"), value: encode("value") };
}

const sizeOf = (part: Uint8Array | string): number => Buffer.byteLength(part);

const shown = (value: Uint8Array | string): string =>
  excerpt(typeof value === "string" ? value : asBuffer(value.subarray(0, 100)).toString("utf8"));

/** `later` is the number of records after it that were written. */
function undelivered(writing: Writing, failure: FailedRecord, later: number): Error {
  const { input, shared } = writing;
  const { recordNumber, line, bytes, error } = failure;
  const tooLarge = tooLargeFor(shared.topic, bytes, error);
  const reason = (tooLarge ?? error.message).replace(/\.$/, "");
  const text = `${input.name}, line ${line}: ${reason}. ${progressNote(writing, recordNumber - 1, later)}`;
  return tooLarge === null ? new ClusterFailure(text, error) : new UsageError(text);
}

/** Null if the failure has another reason. */
function tooLargeFor(topic: string, bytes: number, error: Error): string | null {
  const isClientLimit = error instanceof ClientError && error.code === "RECORD_TOO_LARGE";
  const isTopicLimit = error instanceof BrokerError && error.errorName === "MESSAGE_TOO_LARGE";
  if (!isClientLimit && !isTopicLimit) return null;
  // Rounded up to whole megabytes, including the batch header.
  const enough = Math.ceil((bytes + 1_000) / 1e6);
  const setting = typedCommand(["--topic", topic, `max.message.bytes=${enough}000000`]);
  const allow = ottlaCommand(`config set ${setting}`);
  const size = `the record has ${bytes} bytes`;
  if (isTopicLimit) return `${size}, more than the topic allows; to change that: ${allow}`;
  const option = `--max-record-size ${enough}M`;
  return `${size}, more than --max-record-size; to write it: ${option}, and for the topic: ${allow}`;
}

const nothingWritten = "nothing was written";

function progressNote({ transaction }: Writing, before: number, later: number): string {
  if (before + later === 0 || transaction !== null) return "Nothing was written";
  const those = `${countText(before)} before it ${before === 1 ? "was" : "were"} written`;
  if (later === 0) return `${those}; to resume from there: --skip ${before}`;
  const again = `which writes those ${later} again`;
  return `${those}, and ${later} after it; to resume from there: --skip ${before}, ${again}`;
}

const countText = (count: number): string => `${count} ${count === 1 ? "record" : "records"}`;
