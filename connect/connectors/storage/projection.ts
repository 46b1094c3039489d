// Converts a value to another version of its schema, as Kafka's SchemaProjector does, but without loss.
import { getField, isObject, type Schema } from "../../data/schema.ts";
import { DataError } from "../../errors.ts";

const widening = ["int8", "int16", "int32", "int64", "float32", "float64"];

/** Fills the fields that only `to` has with their defaults. Throws DataError if a value would be lost. */
export function projected(value: unknown, from: Schema, to: Schema): unknown {
  const rank = widening.indexOf(from.type);
  const fits =
    from.name === to.name && (from.type === to.type || (rank >= 0 && rank < widening.indexOf(to.type)));
  const round = to.type === "float32" ? Math.fround : Number;
  const rounds = to.type.startsWith("float") && from.type !== to.type && round(Number(value)) !== value;
  if (!fits || (value === null ? !to.optional : rounds))
    throw new DataError("the schemas are not compatible");
  if (Array.isArray(value)) return value.map((item) => projected(item, from.items!, to.items!));
  const entryOf = ([key, item]: [unknown, unknown]) =>
    [projected(key, from.keys!, to.keys!), projected(item, from.values!, to.values!)] as const;
  if (value instanceof Map) return new Map([...value].map(entryOf));
  if (!isObject(value)) return value;
  if (to.type === "map") return Object.fromEntries(Object.entries(value).map(entryOf));
  const isLost = (name: string): boolean =>
    (getField(value, name) ?? null) !== null && !to.fields!.some(({ field }) => field === name);
  if (from.fields!.some(({ field }) => isLost(field))) throw new DataError("the other schema lacks a field");
  const fields = to.fields!.map(({ field, schema }) => {
    const source = from.fields!.find((other) => other.field === field)?.schema;
    return [
      field,
      projected((source ? getField(value, field) : schema.default) ?? null, source ?? schema, schema),
    ];
  });
  return Object.fromEntries(fields);
}
