// core: writes the records of `_schemas` in Confluent's format. Compaction compares keys as bytes, so the
// order of their fields must never change.
import { limits } from "../../base/limits.ts";
import type { RegistryDecision } from "./exchange.ts";
import { jsonOf } from "./kept-json.ts";
import { Refusal } from "./responses.ts";
import { contentFields } from "./schema-content.ts";
import { idKey, type JsonObject, type RegistryState, type SchemaContent, type Spellings } from "./state.ts";

export type NewRecord = RegistryDecision["records"][number];

/** With the header of its batch, such a record fits the default `max.message.bytes`. */
const recordBytesMax = limits.schemaBytesMax - 1024;

function record(key: string | JsonObject, value: JsonObject): NewRecord {
  const keyBytes = Buffer.from(typeof key === "string" ? key : JSON.stringify(key));
  const valueBytes = Buffer.from(jsonOf(value));
  checkSize(keyBytes.length + valueBytes.length);
  return { key: keyBytes, value: valueBytes };
}

export function checkSize(size: number): void {
  if (size <= recordBytesMax) return;
  throw new Refusal(
    "tooLarge",
    `This would take at least ${size} bytes to store, and the limit is ${recordBytesMax}. ` +
      "Split a large schema into several that refer to each other.",
  );
}

export function tombstones(entries: readonly ({ readonly keys: Spellings } | undefined)[]): NewRecord[] {
  return entries.flatMap((entry) => entry?.keys ?? []).map((key) => ({ key: Buffer.from(key), value: null }));
}

export function schemaRecord(entry: {
  readonly subject: string;
  readonly version: number;
  readonly schema: SchemaContent & { readonly id: number };
  readonly isDeleted: boolean;
  readonly keys: Spellings;
}): NewRecord {
  const { subject, version, schema } = entry;
  return record(entry.keys.at(-1) ?? { keytype: "SCHEMA", subject, version, magic: 1 }, {
    subject,
    version,
    id: schema.id,
    ...contentFields(schema),
    deleted: entry.isDeleted,
  });
}

/** The scope "" is the whole registry. */
export function scopeRecord(
  keytype: "CONFIG" | "MODE" | "DELETE_SUBJECT" | "CLEAR_SUBJECT",
  scope: string,
  fields: JsonObject,
  keys: Spellings = [],
): NewRecord {
  const subject = scope === "" ? undefined : scope;
  return record(keys.at(-1) ?? { keytype, subject, magic: 0 }, { subject, ...fields });
}

export function contextRecord(context: string): NewRecord {
  return record({ keytype: "CONTEXT", tenant: "default", context, magic: 0 }, { tenant: "default", context });
}

/**
 * Must precede the tombstone of a schema, or its id would be given out again after compaction. Confluent's
 * registry ignores the value of this key.
 */
export function highestIdsRecords(state: RegistryState): NewRecord[] {
  const ids = [...state.highestIds];
  if (ids.every(([context, id]) => state.recordedIds.get(context) === id)) return [];
  return [record({ keytype: "NOOP", magic: 0 }, { highestIds: Object.fromEntries(ids) })];
}

/**
 * Saves the highest ids if another registry has deleted their schemas and compaction has not removed the
 * evidence yet. A new writer should append these at once; otherwise its first write does.
 */
export function takeOverRecords(state: RegistryState): NewRecord[] {
  const isAtRisk = [...state.highestIds].some(
    ([context, id]) => state.recordedIds.get(context) !== id && !state.ids.get(idKey(context, id)),
  );
  return isAtRisk ? highestIdsRecords(state) : [];
}
