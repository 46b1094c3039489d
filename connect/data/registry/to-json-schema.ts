// core: writes Connect's schemas as JSON Schema, and its values as JSON, as Confluent's converter does.
import { DataError } from "../../errors.ts";
import { inField, listItems, mapEntries, orDefault, type PayloadFormat, toPayload } from "../json-payload.ts";
import { isFloatType, typeMismatch } from "../numbers.ts";
import {
  checkSchemaDepth,
  decimalName,
  entrySchema,
  type Field,
  getField,
  isObject,
  type Schema,
} from "../schema.ts";

export const oneOfName = "io.confluent.connect.json.OneOf";

/** A key, and its value as JSON. */
type Member = readonly [string, string];

const objectText = (members: readonly Member[]): string =>
  `{${members.map(([key, json]) => `${JSON.stringify(key)}:${json}`).join(",")}}`;

/** The order of Java's HashMap, in which Confluent writes keys. Another order would get another id. */
function inHashOrder(members: readonly Member[]): Member[] {
  let buckets = 16;
  while (members.length > buckets * 0.75) buckets *= 2;
  const bucketOf = ([key]: Member): number => {
    let hash = 0;
    for (let at = 0; at < key.length; at++) hash = (Math.imul(hash, 31) + key.charCodeAt(at)) | 0;
    return (hash ^ (hash >>> 16)) & (buckets - 1);
  };
  return members.toSorted((a, b) => bucketOf(a) - bucketOf(b));
}

const isUnion = ({ type, name }: Schema): boolean => type === "struct" && name === oneOfName;
const hasNameKeys = ({ keys }: Schema): boolean => keys?.type === "string" && keys.optional !== true;

function jsonType(schema: Schema, format: PayloadFormat): string {
  const { type } = schema;
  if (type === "bytes")
    return schema.name === decimalName && format.decimals === "NUMERIC" ? "number" : "string";
  if (type === "map") return hasNameKeys(schema) ? "object" : "array";
  if (type === "struct") return "object";
  if (type.startsWith("int")) return "integer";
  return isFloatType(type) ? "number" : type;
}

/** Throws DataError. */
export function toJsonSchema(root: Schema, format: PayloadFormat, isOpen: boolean): string {
  const membersOf = (schema: Schema, depth: number): Member[] => {
    if (schema.type === "array") return [["items", convert(schema.items!, depth)]];
    if (schema.type === "map") {
      if (hasNameKeys(schema)) return [["additionalProperties", convert(schema.values!, depth)]];
      return [["items", convert(entrySchema(schema), depth)]];
    }
    if (schema.type !== "struct") return [];
    const own = (schema.fields ?? []).map((one, at): Member => [one.field, convert(one.schema, depth, at)]);
    const properties: Member = ["properties", objectText(inHashOrder(own))];
    return isOpen ? [properties] : [["additionalProperties", "false"], properties];
  };
  const convert = (schema: Schema, outer: number, index?: number): string => {
    const depth = outer + 1;
    checkSchemaDepth(depth);
    const position: Member[] = index === undefined ? [] : [["connect.index", String(index)]];
    if (schema.optional === true || isUnion(schema)) {
      const branches = isUnion(schema)
        ? (schema.fields ?? []).map((one, at) => convert({ ...one.schema, optional: false }, depth, at))
        : [convert({ ...schema, optional: false }, depth)];
      if (schema.optional === true) branches.unshift('{"type":"null"}');
      return objectText([...position, ["oneOf", `[${branches.join(",")}]`]]);
    }
    const type: Member = ["type", `"${jsonType(schema, format)}"`];
    const notes = annotationsOf(schema, format, position);
    return objectText(
      schema.type === "boolean" ? [...notes, type] : [type, ...notes, ...membersOf(schema, depth)],
    );
  };
  return convert(root, 0);
}

function annotationsOf(schema: Schema, format: PayloadFormat, position: readonly Member[]): Member[] {
  const { type, name, doc, version } = schema;
  const standard: Member[] = [];
  const own = [...position];
  if (name !== undefined) standard.push(["title", JSON.stringify(name)]);
  if (doc !== undefined) standard.push(["description", JSON.stringify(doc)]);
  if ((schema.default ?? null) !== null)
    standard.push(["default", toJsonText(schema, schema.default, format)]);
  if (version !== undefined) own.push(["connect.version", String(version)]);
  if (!["boolean", "string", "array", "struct"].includes(type)) own.push(["connect.type", `"${type}"`]);
  if (schema.parameters !== undefined) own.push(["connect.parameters", JSON.stringify(schema.parameters)]);
  return [...standard, ...own];
}

/** Throws DataError. */
export function toJsonText(schema: Schema, given: unknown, format: PayloadFormat): string {
  const value = orDefault(given, schema, format);
  if (value === null) return "null";
  if (schema.type === "map") return mapText(schema, mapEntries(value), format);
  if (schema.type === "struct") return structText(schema, value, format);
  if (schema.type !== "array") return JSON.stringify(toPayload(schema, value, format));
  const items = listItems(value).map((item) => toJsonText(schema.items!, item, format));
  return `[${items.join(",")}]`;
}

function mapText(schema: Schema, entries: readonly [unknown, unknown][], format: PayloadFormat): string {
  const isObjectForm = hasNameKeys(schema);
  const texts = entries.map(([key, value]) => {
    const own = toJsonText(schema.keys!, key, format);
    const other = toJsonText(schema.values!, value, format);
    return isObjectForm ? `${own}:${other}` : `{"key":${own},"value":${other}}`;
  });
  return isObjectForm ? `{${texts.join(",")}}` : `[${texts.join(",")}]`;
}

function structText(schema: Schema, value: unknown, format: PayloadFormat): string {
  if (!isObject(value)) throw typeMismatch(value, "struct");
  const fieldText = ({ field, schema: own }: Field): string =>
    inField(field, () => toJsonText(own, getField(value, field), format));
  const fields = schema.fields ?? [];
  if (!isUnion(schema)) return objectText(fields.map((one) => [one.field, fieldText(one)]));
  const set = fields.filter(({ field }) => (getField(value, field) ?? null) !== null);
  if (set.length === 1) return fieldText(set[0]!);
  if (set.length === 0 && schema.optional === true) return "null";
  throw new DataError(`a ${oneOfName} should have a value in one field, but has ${set.length}`);
}
