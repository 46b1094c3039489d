// core: takes a key or value apart into its fields and puts it together again, with or without a schema.
import { setField } from "../../base/objects.ts";
import { quoted } from "../../base/quoted.ts";
import { jsonFormText } from "../data/json-form.ts";
import { getField, isObject, kindOf, type Schema } from "../data/schema.ts";
import { DataError } from "../errors.ts";
import { flag, type OptionsOf } from "../options.ts";
import { type ConnectRecord, type PartName, schemaOf, type Transform, withPart } from "../record.ts";

export const replacesNull = {
  "replace.null.with.default": flag("With true, null is replaced with the default value of its field.", null),
};

export type Fields = Readonly<Record<string, unknown>>;

export interface FieldEntry {
  readonly name: string;
  readonly schema: Schema | null;
  readonly value: unknown;
}

const tombstoneAdvice =
  "; to skip tombstones, give the transform a RecordIsTombstone predicate with negate=true";

/** Throws DataError, with Kafka's message, if the key or value has no fields. */
export function fieldsOf(record: ConnectRecord, part: PartName, purpose: string): Fields {
  const value = record[part];
  if (isObject(value)) return value;
  if (value instanceof Map && value.keys().every((key) => typeof key === "string")) {
    return Object.fromEntries(value);
  }
  const supported =
    schemaOf(record, part) === null
      ? "Map objects supported in absence of schema"
      : "Struct objects supported";
  const advice = value === null && part === "value" ? tombstoneAdvice : "";
  throw new DataError(`Only ${supported} for [${purpose}], found: ${kindOf(value)}${advice}`);
}

/** If `usesDefaults` is null, the default fills only a field that is absent. */
export function fieldValue(
  fields: Fields,
  name: string,
  own: Schema | null,
  usesDefaults: boolean | null,
): unknown {
  const value = getField(fields, name);
  return value ?? ((usesDefaults ?? value === undefined) ? own?.default : null) ?? null;
}

/** The fields in order. Only those of a struct have schemas. */
export function entriesOf(schema: Schema | null, fields: Fields, usesDefaults: boolean | null): FieldEntry[] {
  if (schema?.fields === undefined) {
    return Object.entries(fields).map(([name, value]) => ({ name, schema: null, value }));
  }
  return schema.fields.map(({ field, schema: own }) => ({
    name: field,
    schema: own,
    value: fieldValue(fields, field, own, usesDefaults),
  }));
}

/** Applies `change` to the named fields. Without a schema, Kafka's transforms add missing ones as null. */
export function changeFields(
  schema: Schema | null,
  entries: readonly FieldEntry[],
  names: readonly string[],
  change: (entry: FieldEntry) => Partial<FieldEntry>,
): FieldEntry[] {
  const missing = schema === null ? names.filter((name) => !entries.some((each) => each.name === name)) : [];
  const all = [...entries, ...missing.map((name) => ({ name, schema: null, value: null }))];
  return all.map((entry) => (names.includes(entry.name) ? { ...entry, ...change(entry) } : entry));
}

const twoFields = (name: string): DataError =>
  new DataError(`the result would have two fields named ${quoted(name)}`);

/** Throws DataError if one of two fields with the same name would lose its value. */
export function objectOf(entries: readonly FieldEntry[]): Fields {
  const fields: Record<string, unknown> = {};
  for (const { name, value } of entries) {
    const other = getField(fields, name) ?? null;
    if (other !== null && value != null && jsonFormText(other) !== jsonFormText(value)) throw twoFields(name);
    setField(fields, name, other ?? value);
  }
  return fields;
}

/** Keeps one derived schema for each input schema, since converters and sinks cache by identity. */
export class SchemaCache {
  readonly #derived = new WeakMap<Schema, Schema>();

  of(source: Schema, derive: () => Schema): Schema {
    if (!this.#derived.has(source)) this.#derived.set(source, derive());
    return this.#derived.get(source)!;
  }
}

/** A struct with the name and other properties of `base`, except its default. Throws DataError. */
export function structOf(base: Omit<Schema, "type">, entries: readonly FieldEntry[]): Schema {
  const { default: _default, ...properties } = base;
  const names = new Set<string>();
  const fields = entries.map(({ name, schema }) => {
    if (names.has(name)) throw twoFields(name);
    names.add(name);
    return { field: name, schema: schema! };
  });
  return { ...properties, type: "struct", fields };
}

/** Replaces the fields of a key or value. It keeps a schema only if it was a struct. */
export function withFields<R extends ConnectRecord>(
  record: R,
  part: PartName,
  cache: SchemaCache,
  entries: readonly FieldEntry[],
): R {
  const before = schemaOf(record, part);
  const schema = before?.type === "struct" ? cache.of(before, () => structOf(before, entries)) : null;
  return withPart(record, part, schema, objectOf(entries));
}

/** A transform that replaces the fields of a key or value with the result of `edit`, and lets null pass. */
export function fieldEditor(
  options: OptionsOf<typeof replacesNull>,
  part: PartName,
  purpose: string,
  edit: (entries: FieldEntry[], schema: Schema | null, record: ConnectRecord) => readonly FieldEntry[],
): Transform {
  const cache = new SchemaCache();
  return (record) => {
    if (record[part] === null) return record;
    const schema = schemaOf(record, part);
    const entries = entriesOf(schema, fieldsOf(record, part, purpose), options["replace.null.with.default"]);
    return withFields(record, part, cache, edit(entries, schema, record));
  };
}
