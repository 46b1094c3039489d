// core: a whole record as one line of JSON. `ottla consume --json` and the console's download write this
// form, and `ottla produce --records` reads it back with the same bytes.

import { asBuffer } from "../as-buffer.ts";
import { isObject } from "../objects.ts";

export interface RecordContent {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly {
    readonly key: string;
    /** Only for a name that is not UTF-8. */
    readonly keyBytes?: Uint8Array;
    readonly value: Uint8Array | null;
  }[];
}

export function recordLine(
  topic: string,
  partition: number,
  record: RecordContent & { readonly offset: number; readonly timestamp: number },
): object {
  return { topic, partition, offset: record.offset, timestamp: record.timestamp, ...contentLine(record) };
}

export function contentLine(record: RecordContent): object {
  return {
    ...written("key", record.key),
    ...written("value", record.value),
    headers: record.headers.map(({ key, keyBytes, value }) => ({
      ...(keyBytes === undefined ? { key } : written("key", keyBytes)),
      ...written("value", value),
    })),
  };
}

/** Bytes that are not UTF-8 are written as base64, with a field that says so. */
function written(name: "key" | "value", bytes: Uint8Array | null): Record<string, string | null> {
  if (bytes === null) return { [name]: null };
  const buffer = asBuffer(bytes);
  const text = buffer.toString("utf8");
  if (!text.includes("\uFFFD") || buffer.equals(Buffer.from(text))) return { [name]: text };
  return { [name]: buffer.toString("base64"), [`${name}Encoding`]: "base64" };
}

const headerFields = ["key", "keyEncoding", "value", "valueEncoding"];
const decodingFields = ["decodedKey", "decodedValue", "keyProblem", "valueProblem"];
const ignoredFields = ["topic", "partition", "offset", "timestamp", ...decodingFields];
const recordFields = [...headerFields, "headers", "transaction", "masked", ...ignoredFields];

/** Takes a parsed line. Throws if it is no record. */
export function contentOfLine(line: unknown): RecordContent {
  const record = fieldsOf(line, "a record", recordFields);
  const { headers = [] } = record;
  if (record.transaction !== undefined)
    throw new Error(
      'its transaction was not committed; to leave such records out, search with "Committed only" or ' +
        "consume with --isolation-level read_committed; to write it anyway, " +
        'remove the field "transaction"',
    );
  if (record.masked !== undefined)
    throw new Error('the console has masked its value; read the stored one with "ottla consume --json"');
  if (!Array.isArray(headers)) throw new Error("headers should be a list");
  return {
    key: record.key === undefined ? null : read(record, "key"),
    value: read(record, "value"),
    headers: headers.map((given) => {
      const header = fieldsOf(given, "a header", headerFields);
      if (header.keyEncoding !== undefined)
        throw new Error(
          "the name of a header is not UTF-8, and only text can be written; rename or remove it",
        );
      if (typeof header.key !== "string" || !header.key.isWellFormed())
        throw new Error("the key of a header should be text");
      return { key: header.key, value: read(header, "value") };
    }),
  };
}

function fieldsOf(value: unknown, what: string, known: readonly string[]): Record<string, unknown> {
  if (!isObject(value)) throw new Error(`${what} should be a JSON object`);
  const unknown = Object.keys(value).find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`${what} has no field ${JSON.stringify(unknown.slice(0, 50))}`);
  return value as Record<string, unknown>;
}

function read(fields: Record<string, unknown>, name: "key" | "value"): Uint8Array | null {
  const text = fields[name];
  const encoding = fields[`${name}Encoding`];
  if (text === null) return null;
  if (typeof text !== "string" || !text.isWellFormed()) throw new Error(`${name} should be text or null`);
  if (encoding === undefined) return Buffer.from(text);
  if (encoding !== "base64") throw new Error(`${name}Encoding should be "base64", or left out`);
  const bytes = Buffer.from(text, "base64");
  // Node skips what it cannot decode.
  if (bytes.toString("base64") !== text) throw new Error(`${name} is not valid base64`);
  return bytes;
}
