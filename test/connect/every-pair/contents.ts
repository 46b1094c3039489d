// test: reads what the sinks have stored into one form, in which formats without types can be compared too.
import { Readable } from "node:stream";
import { parquetReadObjects } from "hyparquet";
import { avroRecords } from "../../../connect/connectors/storage/avro-files.ts";
import { jsonFormText } from "../../../connect/data/json-form.ts";
import { parseJson } from "../../../connect/data/json-text.ts";
import { Decimal, isObject } from "../../../connect/data/schema.ts";
import { orElse } from "../../../connect/errors.ts";
import { readCsv } from "../type-matrix/file-readers.ts";
import type { Row } from "./sources.ts";

export const parsed = (text: string): unknown => orElse(() => parseJson(text), text);

/** The values in a file, whose name shows its format. */
export async function valuesIn(name: string, bytes: Buffer): Promise<unknown[]> {
  if (name.endsWith(".csv")) return readCsv(bytes);
  if (name.endsWith(".parquet"))
    return parquetReadObjects({ file: new Uint8Array(bytes).buffer, utf8: false });
  if (!name.endsWith(".avro")) return bytes.toString().split("\n").slice(0, -1).map(parsed);
  const records = (await Array.fromAsync(avroRecords(Readable.from([bytes])))).flat();
  return records.map(({ value, schema }) => parseJson(jsonFormText(value, schema)));
}

/** Milliseconds since 1970, from text, a Date, or a count of days, milliseconds or microseconds. */
function millisOf(time: unknown): number {
  if (time instanceof Date) return time.getTime();
  if (typeof time === "string") return Date.parse(/T[\d:.]*$/.test(time) ? `${time}Z` : time);
  const count = Number(time);
  return count < 1e5 ? count * 86_400_000 : count < 1e13 ? count : count / 1_000;
}

/** Scalars become text, JSON text is parsed, and null fields are left out. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (typeof value === "string" && /^[[{]/.test(value)) return plain(parseJson(value));
  if (Array.isArray(value)) return value.map(plain);
  if (!isObject(value)) return String(value);
  // JSON has Debezium's struct for a numeric without a scale, as the topic does.
  if ("scale" in value)
    return String(Decimal.fromBytes(Buffer.from(String(value.value), "base64"), Number(value.scale)));
  const fields = Object.entries(value).filter(([, item]) => item !== null && item !== undefined);
  const isTime = (name: string): boolean => ["day", "at", "zoned"].includes(name);
  return Object.fromEntries(
    fields.toSorted().map(([name, item]) => [name, isTime(name) ? millisOf(item) : plain(item)]),
  );
}

/** Sorted lines. Of a change event, they have the operation and the row. A tombstone has no fields. */
export function contentOf(values: readonly unknown[]): string[] {
  const lines = values.map((value) => {
    const row = plain(isObject(value) ? value : { value }) as Row;
    return JSON.stringify("source" in row ? { op: row.op, row: row.after ?? row.before } : row);
  });
  return lines.toSorted();
}
