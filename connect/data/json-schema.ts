// core: converts schemas to and from the JSON in the envelope of Kafka's JsonConverter.
import { quoted } from "../../base/quoted.ts";
import { DataError } from "../errors.ts";
import { fromPayload, type PayloadFormat, toPayload } from "./json-payload.ts";
import { checkDepth, type Field, isObject, kindOf, type Schema, type SchemaType } from "./schema.ts";

const typeNames: Readonly<Record<SchemaType, string>> = {
  int8: "int8",
  int16: "int16",
  int32: "int32",
  int64: "int64",
  float32: "float",
  float64: "double",
  boolean: "boolean",
  string: "string",
  bytes: "bytes",
  array: "array",
  map: "map",
  struct: "struct",
};
const typesByName = new Map<unknown, SchemaType>(
  Object.entries(typeNames).map(([type, name]) => [name, type as SchemaType]),
);

type Json = Readonly<Record<string, unknown>>;

export function isSchemaJson(json: unknown): boolean {
  return json === null || (isObject(json) && typeof json.type === "string");
}

/** Throws DataError. */
export function schemaFromJson(json: unknown, format: PayloadFormat): Schema | null {
  if (json === null) return null;
  if (!isObject(json)) throw new DataError(`a schema should be an object, not ${kindOf(json)}`);
  if (typeof json.type !== "string") throw new DataError("Schema must contain 'type' field");
  const type = typesByName.get(json.type);
  if (type === undefined) throw new DataError(`Unknown schema type: ${quoted(json.type)}`);
  const schema: Schema = {
    type,
    ...(json.optional === true ? { optional: true } : {}),
    ...(typeof json.name === "string" ? { name: json.name } : {}),
    ...(Number.isInteger(json.version) ? { version: json.version as number } : {}),
    ...(typeof json.doc === "string" ? { doc: json.doc } : {}),
    ...(isObject(json.parameters) ? { parameters: parametersFrom(json.parameters) } : {}),
    ...membersFrom(type, json, format),
  };
  if (json.default === undefined || json.default === null) return schema;
  return { ...schema, default: fromPayload(schema, json.default, format) };
}

function parametersFrom(json: Json): Record<string, string> {
  return Object.fromEntries(
    Object.entries(json).map(([name, value]) => {
      if (typeof value === "object") throw new DataError("Schema parameters must have string values.");
      return [name, String(value)];
    }),
  );
}

function membersFrom(type: SchemaType, json: Json, format: PayloadFormat): Partial<Schema> {
  const member = (name: string): Schema => {
    const schema = schemaFromJson(json[name] ?? null, format);
    if (schema === null) throw new DataError(`the schema of type ${type} has no "${name}"`);
    return schema;
  };
  if (type === "array") return { items: member("items") };
  if (type === "map") return { keys: member("keys"), values: member("values") };
  if (type !== "struct") return {};
  if (!Array.isArray(json.fields)) throw new DataError('the schema of type struct has no "fields"');
  const fields = json.fields.map((item: unknown): Field => {
    if (!isObject(item) || typeof item.field !== "string") {
      throw new DataError('a field of the schema has no name: "field" is missing');
    }
    return { field: item.field, schema: schemaFromJson(item, format)! };
  });
  return { fields };
}

/** Returns a tree for `JSON.stringify`, with the properties in Kafka's order. Throws DataError. */
export function schemaToJson(schema: Schema, format: PayloadFormat, depth = 0): Record<string, unknown> {
  checkDepth(depth);
  const { type, optional = false, name, version, doc, parameters, items, keys, values, fields } = schema;
  return {
    type: typeNames[type],
    items: items && schemaToJson(items, format, depth + 1),
    keys: keys && schemaToJson(keys, format, depth + 1),
    values: values && schemaToJson(values, format, depth + 1),
    fields: fields?.map(({ field, schema: own }) => ({ ...schemaToJson(own, format, depth + 2), field })),
    optional,
    name,
    version,
    doc,
    parameters,
    default: (schema.default ?? null) === null ? undefined : toPayload(schema, schema.default, format),
  };
}
