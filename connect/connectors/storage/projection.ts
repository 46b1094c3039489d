// Converts a value to another version of its schema, by the rules of Kafka's SchemaProjector.
import { getField, isObject, type Schema } from "../../data/schema.ts";
import { DataError } from "../../errors.ts";

const widening = ["int8", "int16", "int32", "int64", "float32", "float64"];

/** Drops the fields that `to` lacks, and fills its others with their defaults. Throws DataError. */
export function projected(value: unknown, from: Schema, to: Schema): unknown {
  const rank = widening.indexOf(from.type);
  const fits =
    from.name === to.name && (from.type === to.type || (rank >= 0 && rank < widening.indexOf(to.type)));
  const rounds = to.type === "float32" && from.type !== to.type && Math.fround(Number(value)) !== value;
  if (!fits || (value === null ? !to.optional : rounds))
    throw new DataError("the schemas are not compatible");
  if (Array.isArray(value)) return value.map((item) => projected(item, from.items!, to.items!));
  const entryOf = ([key, item]: [unknown, unknown]) =>
    [projected(key, from.keys!, to.keys!), projected(item, from.values!, to.values!)] as const;
  if (value instanceof Map) return new Map([...value].map(entryOf));
  if (!isObject(value)) return value;
  if (to.type === "map") return Object.fromEntries(Object.entries(value).map(entryOf));
  const fields = to.fields!.map(({ field, schema }) => {
    const source = from.fields!.find((other) => other.field === field)?.schema;
    return [
      field,
      projected((source ? getField(value, field) : schema.default) ?? null, source ?? schema, schema),
    ];
  });
  return Object.fromEntries(fields);
}
