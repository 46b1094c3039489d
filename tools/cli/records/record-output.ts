// How `ottla consume` prints a record.

import { type Decoded, decodedJson } from "../../../base/formats/decoders.ts";
import { recordLine } from "../../../base/formats/record-line.ts";
import type { ConsumerRecord } from "../../../client/index.ts";
import type { Output } from "../output/print.ts";
import { jsonText, safeJson } from "../output/visible.ts";
import type { RecordDecoding } from "../schemas/record-decoding.ts";

export type RecordShape =
  | { readonly kind: "text"; readonly hasTopic: boolean }
  | { readonly kind: "json" }
  /** The bytes of the value and then `end`, in which \0, \n, \r and \t are escape sequences. */
  | { readonly kind: "raw"; readonly end: string };

interface DecodedParts {
  readonly key: Decoded | null;
  readonly value: Decoded | null;
}

const undecoded: DecodedParts = { key: null, value: null };

export class RecordOutput {
  readonly #format: (record: ConsumerRecord, decoded: DecodedParts) => Output;
  readonly #decoding: RecordDecoding | null;

  /** Without `decoding`, the stored bytes are printed. */
  constructor(shape: RecordShape, decoding: RecordDecoding | null) {
    this.#format = formatOf(shape);
    this.#decoding = shape.kind === "raw" ? null : decoding;
  }

  /** Waits and rejects like `RecordDecoding.decode`. */
  of(record: ConsumerRecord): Output | Promise<Output> {
    const decoding = this.#decoding;
    if (decoding === null) return this.#format(record, undecoded);
    if (decoding.applies(record, "value") || decoding.applies(record, "key"))
      return this.#registered(record, decoding);
    return this.#noted(record, decoding.unregistered(record, "key"), decoding.unregistered(record, "value"));
  }

  async #registered(record: ConsumerRecord, decoding: RecordDecoding): Promise<Output> {
    return this.#noted(record, await decoding.decode(record, "key"), await decoding.decode(record, "value"));
  }

  #noted(record: ConsumerRecord, key: Decoded | null, value: Decoded | null): Output {
    if (key === null && value === null) return this.#format(record, undecoded);
    this.#decoding!.note(record, "key", key);
    this.#decoding!.note(record, "value", value);
    return this.#format(record, { key, value });
  }
}

function formatOf(shape: RecordShape): (record: ConsumerRecord, decoded: DecodedParts) => Output {
  if (shape.kind === "json") return toJson;
  if (shape.kind === "text")
    return (record, decoded) => (shape.hasTopic ? `${record.topic}-` : "") + toText(record, decoded);
  const escapes: Readonly<Record<string, string>> = { "0": "\0", n: "\n", r: "\r", t: "\t" };
  const end = Buffer.from(shape.end.replace(/\\([0nrt])/g, (_, name: string) => escapes[name]!));
  return ({ value }) => Buffer.concat([value ?? new Uint8Array(0), end]);
}

/** The bytes stay, so that the line can be produced again. Decoded text is added unparsed, to stay exact. */
function toJson(record: ConsumerRecord, decoded: DecodedParts): string {
  const line = jsonText(recordLine(record.topic, record.partition, record));
  if (decoded === undecoded) return line;
  const field = (name: string, part: Decoded | null): string => {
    const json = decodedJson(part);
    return json === null ? "" : `,"${name}":${safeJson(json)}`;
  };
  return `${line.slice(0, -1)}${field("decodedKey", decoded.key)}${field("decodedValue", decoded.value)}}`;
}

function textOf(bytes: Uint8Array | null, decoded: Decoded | null): string | null {
  if (decoded === null || "problem" in decoded) return bytes && Buffer.from(bytes).toString("utf8");
  return "json" in decoded ? decoded.json : decoded.text;
}

function toText(record: ConsumerRecord, decoded: DecodedParts): string {
  const time = new Date(record.timestamp).toISOString();
  const key = textOf(record.key, decoded.key);
  const value = textOf(record.value, decoded.value) ?? "(tombstone)";
  return `${record.partition}:${record.offset}  ${time}  ${key ?? "-"}  ${value}`;
}
