// adapter: how `ottla consume` prints a record. The code for schemas is loaded when a record first needs it.
import { recordLine } from "../../base/formats/record-line.ts";
import type { ConsumerRecord } from "../../client/index.ts";
import { schemaKeyOf } from "../../proto/schemas/framing.ts";
import type { CommandConnection } from "../commands/connection.ts";
import type { DecodedParts, RecordDecoding } from "../schemas/record-decoding.ts";
import type { Output } from "./print.ts";
import { jsonText, safeJson } from "./visible.ts";

export type RecordShape =
  | { readonly kind: "text"; readonly hasTopic: boolean }
  | { readonly kind: "json" }
  /** The bytes of the value and then `end`, in which \0, \n, \r and \t are escape sequences. */
  | { readonly kind: "raw"; readonly end: string };

const undecoded: DecodedParts = { key: null, value: null };

export class RecordOutput implements Disposable {
  readonly #format: (record: ConsumerRecord, decoded: DecodedParts) => Output;
  readonly #connection: CommandConnection | null;
  #decoding: RecordDecoding | null = null;
  #isClosed = false;

  /** `connection` leads to the schema registry. Without it, nothing is decoded. */
  constructor(shape: RecordShape, connection: CommandConnection | null) {
    this.#format = formatOf(shape);
    this.#connection = shape.kind === "raw" ? null : connection;
  }

  /** Resolves with null if the output is closed while it waits for the registry. One call at a time. */
  of(record: ConsumerRecord): Output | Promise<Output | null> {
    const { key, value, headers } = record;
    // Ids begin at 1, so small binary numbers are not taken for registered records.
    if (this.#connection && (schemaKeyOf(value, "value", headers) || schemaKeyOf(key, "key", headers)))
      return this.#decoded(record, this.#connection);
    return this.#format(record, undecoded);
  }

  async #decoded(record: ConsumerRecord, connection: CommandConnection): Promise<Output | null> {
    if (this.#decoding === null) {
      const { RecordDecoding } = await import("../schemas/record-decoding.ts");
      if (this.#isClosed) return null;
      this.#decoding = new RecordDecoding(connection);
    }
    const decoded = await this.#decoding.decode(record);
    return decoded && this.#format(record, decoded);
  }

  close(): void {
    this.#isClosed = true;
    this.#decoding?.close();
  }

  [Symbol.dispose](): void {
    this.close();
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
  const field = (name: string, json: string | null): string => (json ? `,"${name}":${safeJson(json)}` : "");
  return `${line.slice(0, -1)}${field("decodedKey", decoded.key)}${field("decodedValue", decoded.value)}}`;
}

const asText = (bytes: Uint8Array | null): string | null =>
  bytes === null ? null : Buffer.from(bytes).toString("utf8");

function toText(record: ConsumerRecord, decoded: DecodedParts): string {
  const time = new Date(record.timestamp).toISOString();
  const key = decoded.key ?? asText(record.key);
  const value = decoded.value ?? asText(record.value) ?? "(tombstone)";
  return `${record.partition}:${record.offset}  ${time}  ${key ?? "-"}  ${value}`;
}
