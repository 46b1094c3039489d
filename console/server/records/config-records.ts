// core: masks the records of a Connect config topic, before anything shows or searches them. They are
// recognized by their format, because the topic can have any name.
import { masked } from "../../../connect/config/masking.ts";
import type { ReadRecord } from "../../../proto/batch/read.ts";

/** Each of these records contains it. A search must not skip their batches by what else they contain. */
export const configMark = Buffer.from('.class"');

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

/** No worker says what the options are, so only the settings of Connect itself stay visible. */
export function withoutSecrets<Read extends ReadRecord>(record: Read): Read {
  const settings = settingsIn(record);
  if (settings === null) return record;
  const texts = Object.entries(settings).map(([name, value]) => [
    name,
    typeof value === "string" ? value : JSON.stringify(value),
  ]);
  const value = Buffer.from(JSON.stringify({ properties: masked(new Map(), Object.fromEntries(texts)) }));
  if (value.equals(record.value!)) return record;
  const shown = { ...record, value };
  maskedRecords.add(shown);
  return shown;
}
