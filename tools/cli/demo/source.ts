// Reads the demo's input from any file that `ottla produce` accepts. It stops at the demo's limits,
// so the file can have any size.
//
// A column or field named date, time, timestamp or ts gives the event time, and one named origin, key or id
// the key. The key of a text line is its first word.

import { fileURLToPath } from "node:url";
import type { InputRecord } from "../../../base/formats/lines.ts";
import { defaultInput, openInput } from "../../../base/formats/read-input.ts";
import { timeOf } from "../../../base/times.ts";
import { UsageError } from "../usage-error.ts";

export interface DemoRecord {
  /** Index in the input. The demo identifies records by it. */
  number: number;
  key: string;
  value: string;
  /** Event time in unix ms. */
  timestamp: number;
}

export interface DemoSource {
  readonly records: readonly DemoRecord[];
  /** The file has more records than the demo uses. */
  readonly isPart: boolean;
}

/** Enough for 5,000 records before and 5,000 after the kill. */
const recordsLeast = 11_000;
/** About 40 s of records, and a limit for memory. */
const recordsMost = 100_000;
const bytesMost = 128 * 1024 * 1024;
/** Fits into the default max.message.bytes with the rest of the batch. */
const recordBytesMost = 1_000_000;

const keyNames = ["origin", "key", "id"];
const timeNames = ["date", "time", "timestamp", "ts"];

/** Rejects with UsageError if the file cannot be read or has too few records. */
export async function readSource(path: string, nowMs: number): Promise<DemoSource> {
  const input = await openInput({ ...defaultInput, path });
  const records: DemoRecord[] = [];
  let bytes = 0;
  for await (const found of input.records) {
    for (const record of found) {
      if (records.length === recordsMost || bytes >= bytesMost) return checked(path, records, true);
      const number = records.length;
      const one = { number, ...toRecord(record, nowMs + number) };
      const size = Buffer.byteLength(one.value) + Buffer.byteLength(one.key);
      if (size > recordBytesMost) {
        const text = `the record has ${size} bytes; the demo's limit is ${recordBytesMost}`;
        throw new UsageError(`${path}, line ${record.line}: ${text}`);
      }
      bytes += size;
      records.push(one);
    }
  }
  return checked(path, records, false);
}

function checked(path: string, records: readonly DemoRecord[], isPart: boolean): DemoSource {
  if (records.length >= recordsLeast) return { records, isPart };
  const where = isPart ? ` in its first ${bytesMost} bytes` : "";
  throw new UsageError(
    `${path} has ${records.length} records${where}; the demo needs at least ` +
      `${recordsLeast.toLocaleString("en")}, so that 5,000 are acknowledged and 5,000 not yet sent when ` +
      "the leader dies",
  );
}

function toRecord(record: InputRecord, fallbackMs: number): Omit<DemoRecord, "number"> {
  const { value: content } = record;
  const value = typeof content === "string" ? content : Buffer.from(content).toString("utf8");
  const names = attempt(() => record.names()) ?? [];
  const first = (wanted: readonly string[]): string | undefined =>
    wanted
      .filter((name) => names.includes(name))
      .map((name) => attempt(() => record.field(name)))
      .find((text) => typeof text === "string") ?? undefined;
  const key = first(keyNames) ?? first(names.slice(0, 1)) ?? value.trim().split(/\s+/, 1)[0]!;
  return { key, value, timestamp: eventTime(first(timeNames) ?? "") ?? fallbackMs };
}

/** Undefined if the line is not JSON or the field is not text. The demo then uses the line as it is. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/**
 * Parses an ISO 8601 time (UTC if it has no zone), or seconds or milliseconds since 1970. Returns null for
 * anything else, including ambiguous dates like 01.05.2025.
 */
export function eventTime(text: string): number | null {
  const value = text.trim();
  if (/^\d{9,10}(\.\d+)?$/.test(value)) return Math.floor(Number(value) * 1_000);
  if (/^\d+$/.test(value)) return [12, 13].includes(value.length) ? Number(value) : null;
  return timeOf(value.replace(/^(\d{4})\/(\d{2})\/(\d{2})/, "$1-$2-$3"));
}

/** The sample files in data/. The built package is one folder deeper than the sources. */
const dataFolder = import.meta.url.endsWith(".ts") ? "../../../data/" : "../../../../data/";

export function dataFile(name: string): string {
  return fileURLToPath(new URL(`${dataFolder}${name}`, import.meta.url));
}

export type Row = Readonly<Record<string, string>>;

export async function readRows(file: string): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const records of (await openInput({ ...defaultInput, path: dataFile(file) })).records)
    for (const record of records)
      rows.push(Object.fromEntries(record.names().map((name) => [name, String(record.field(name))])));
  return rows;
}
