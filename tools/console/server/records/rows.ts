// Records as the pages get them. Bytes travel as base64, so nothing is altered on the way.
import { asBuffer } from "../../../../base/as-buffer.ts";
import { problemIn } from "../../../../base/formats/decoders.ts";
import type { ReadRecord } from "../../../../proto/batch/read.ts";
import { topicNamePattern } from "../../../../proto/topic-name.ts";
import type { Decoded } from "../../../../registry/tools/record-decoder.ts";
import type { LogRecord } from "../../../operations/records/topic-log.ts";
import { ProblemError } from "../problem.ts";
import type { Decoding } from "./decoding.ts";

export interface Part {
  /** Of the whole key or value, even if `base64` has only its start. */
  readonly size: number;
  readonly base64: string;
  /** Only with a chosen decoder or a registered schema. In a list, `json` or `text` may be only the start. */
  readonly decoded?: Decoded;
}

export interface Row {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Part | null;
  readonly value: Part | null;
  /** Requests about this record pass it on, since a truncation can give its offset to another. */
  readonly leaderEpoch?: number | undefined;
  /** Only for a record of a transaction that has not been committed. */
  readonly transaction?: "aborted" | "open";
}

/** Where a dead letter was first read. Anyone who can write to the topic can set these headers. */
export interface Origin {
  readonly topic: string;
  readonly partition: number | null;
}

export interface WholeRecord extends Row {
  readonly headers: readonly { readonly key: string; readonly value: Part | null }[];
  readonly origin: Origin | null;
  /** The start of a dead letter's error message. */
  readonly failure: string | null;
}

const previewBytes = 2_048;

function partOf(bytes: Uint8Array | null, bytesMax?: number): Part | null {
  return bytes && { size: bytes.length, base64: asBuffer(bytes).toString("base64", 0, bytesMax) };
}

export async function rowOf(
  partition: number,
  record: LogRecord,
  decoding: Decoding,
  lengthMax = previewBytes,
): Promise<Row> {
  const shown = async (name: "key" | "value"): Promise<Part | null> => {
    const part = partOf(record[name], lengthMax);
    const decoded = await decoding.decode(record, name).catch((error: unknown) => {
      if (error instanceof ProblemError) return { problem: error.message };
      throw error;
    });
    if (part === null || decoded === null) return part;
    if ("problem" in decoded)
      return problemIn(decoded) === null ? part : { ...part, decoded: { problem: decoded.problem } };
    // A slice would keep the whole text in memory, and a few bytes can decode to megabytes.
    const cut = (text: string): string =>
      text.length <= lengthMax ? text : structuredClone(text.slice(0, lengthMax));
    if ("text" in decoded) return { ...part, decoded: { ...decoded, text: cut(decoded.text) } };
    return { ...part, decoded: { ...decoded, json: cut(decoded.json) } };
  };
  const { offset, timestamp, leaderEpoch, transaction } = record;
  const parts = { key: await shown("key"), value: await shown("value") };
  return { partition, offset, timestamp, leaderEpoch, ...parts, ...(transaction && { transaction }) };
}

export async function wholeOf(
  partition: number,
  record: ReadRecord,
  decoding: Decoding,
): Promise<WholeRecord> {
  const headers = record.headers.map((header) => ({ key: header.key, value: partOf(header.value) }));
  const origin = originOf(record);
  const message = record.headers.findLast((header) => messageHeader.test(header.key))?.value;
  const failure = message?.length ? asBuffer(message).toString("utf8", 0, previewBytes) : null;
  return {
    ...(await rowOf(partition, record, decoding, Number.POSITIVE_INFINITY)),
    headers,
    origin,
    failure,
  };
}

const messageHeader = /^(ottla-error-|__(connect|streams|dlq)\.errors\.(exception\.)?)message$/;
const originHeader = /^(ottla-error-|__connect\.errors\.|__streams\.errors\.)topic$/;

/** A record that failed more than once can have several origins. The last is the latest. */
function originOf({ headers }: ReadRecord): Origin | null {
  // Connect writes this stub in place of a record that is too large or gone.
  if (headers.some(({ key }) => key === "__ottla.omitted")) return null;
  const prefix = headers.findLast(({ key }) => originHeader.test(key))?.key.slice(0, -"topic".length);
  if (prefix === undefined) return null;
  const textOf = (name: string): string =>
    Buffer.from(headers.findLast(({ key }) => key === prefix + name)?.value ?? []).toString();
  const topic = textOf("topic");
  const partition = textOf("partition");
  // A result that Streams has derived has no offset, and names a store instead of a topic.
  if (!topicNamePattern.test(topic) || textOf("offset") === "-1") return null;
  return { topic, partition: /^\d{1,9}$/.test(partition) ? Number(partition) : null };
}

/** About what the record takes in an uncompressed batch. */
export function sizeOf({ key, value, headers }: ReadRecord): number {
  let size = 8 + (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) size += 2 + header.key.length + (header.value?.length ?? 0);
  return size;
}
