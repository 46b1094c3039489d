// Masks the records of a Connect config topic, before anything shows or searches them. They are
// recognized by their format, because the topic can have any name.
import { masked } from "../../../../connect/config/masking.ts";
import { hidden } from "../../../../connect/config/secrets.ts";
import type { ReadRecord } from "../../../../proto/batch/read.ts";

const sessionKey = Buffer.from("session-key");
const marks = [Buffer.from('.class"'), sessionKey];

/** A search must not skip such batches by what else they contain. */
export const mayHoldSecrets = (records: Buffer): boolean => marks.some((mark) => records.includes(mark));

const maskedRecords = new WeakSet<object>();

export const isMasked = (record: object): boolean => maskedRecords.has(record);

function settingsIn({ key, value }: ReadRecord): Record<string, unknown> | null {
  // This runs for every record of a search, so it first checks for the "c" or "t" of the key.
  if (key === null || value === null || (key[0] !== 0x63 && key[0] !== 0x74)) return null;
  if (!/^(connector|task)-/.test(Buffer.from(key.subarray(0, 10)).toString())) return null;
  try {
    const { properties } = JSON.parse(Buffer.from(value).toString());
    return "connector.class" in properties || "task.class" in properties ? properties : null;
  } catch {
    return null;
  }
}

/** Kafka Connect's workers sign their requests to each other with this key. */
function maskedSessionKey({ key, value }: ReadRecord): object | null {
  if (key?.length !== sessionKey.length || value === null || !sessionKey.equals(key)) return null;
  try {
    const fields = JSON.parse(Buffer.from(value).toString());
    return "key" in fields && "algorithm" in fields ? { ...fields, key: hidden } : null;
  } catch {
    return null;
  }
}

/** No worker says what the options are, so only the settings of Connect itself stay visible. */
function maskedSettings(record: ReadRecord): object | null {
  const settings = settingsIn(record);
  if (settings === null) return null;
  const texts = Object.entries(settings).map(([name, value]) => [
    name,
    typeof value === "string" ? value : JSON.stringify(value),
  ]);
  return { properties: masked(new Map(), Object.fromEntries(texts)) };
}

export function withoutSecrets<Read extends ReadRecord>(record: Read): Read {
  const fields = maskedSettings(record) ?? maskedSessionKey(record);
  if (fields === null) return record;
  const value = Buffer.from(JSON.stringify(fields));
  if (value.equals(record.value!)) return record;
  const shown = { ...record, value };
  maskedRecords.add(shown);
  return shown;
}
