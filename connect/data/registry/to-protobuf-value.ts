// core: turns Connect's values into the fields of a Protobuf message. Fields match by name, so the message
// may be one that somebody else has registered.
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { quoted } from "../../../base/quoted.ts";
import { isWrapper, scalarProblem } from "../../../registry/formats/protobuf/check-value.ts";
import { scalarNames } from "../../../registry/formats/protobuf/syntax.ts";
import { type Fields, hasPresence } from "../../../registry/formats/protobuf/wire.ts";
import { DataError } from "../../errors.ts";
import { inField, listItems, mapEntries, orDefault } from "../json-payload.ts";
import { isEventEnvelope, isEventSource } from "../logical-types.ts";
import { stop } from "../raise.ts";
import { entrySchema, getField, isObject, kindOf, type Schema } from "../schema.ts";
import { logicalMessageFor } from "./protobuf-logical-types.ts";
import type { ProtobufOptions } from "./protobuf-options.ts";
import { nullFormat } from "./registry-options.ts";
import { isUnion, protobufName } from "./to-protobuf-schema.ts";

/** Takes a value that is not null. Throws DataError. */
type Convert<Result = unknown> = (value: unknown) => Result;

/** Throws DataError if the message cannot hold the values of this schema. */
export function toMessage(schema: Schema, type: DescMessage, options: ProtobufOptions): Convert<Fields> {
  const logical = logicalMessageFor(schema);
  if (logical?.typeName === type.typeName) {
    return (value) => new Map(logical.toParts(value, schema).map((part, at) => [type.fields[at]!, part]));
  }
  if (isWrapper(type) && schema.type !== "struct") {
    const convert = toItem(schema, type.fields[0]!, options);
    return (value) => new Map([[type.fields[0]!, convert(value)]]);
  }
  if (schema.type !== "struct") throw misfit(schema, type.typeName);
  const fill = toMembers(schema, type, options);
  return (value) => fill(value, new Map());
}

function misfit(schema: Schema, type: string): DataError {
  return new DataError(`${schema.name ?? schema.type} cannot be written as ${type}`);
}

function flagNull(name: string, { type }: Schema, options: ProtobufOptions): void {
  const isPlain = !options["optional.for.nullables"] && !options["wrapper.for.nullables"];
  const canKeep = isPlain && type !== "array" && type !== "map";
  (options["null.as.empty"] === false ? stop : options.raise)({
    id: "lost-null",
    problem: `The Protobuf field ${quoted(name)} cannot be null, so a null becomes 0, false or empty.`,
    set: [canKeep ? "optional.for.nullables" : "null.as.empty", "true"],
    accepts: !canKeep,
  });
}

/** What ExtractNewRecordState adds to a row from the metadata that may be null. */
const addedMetadata = /^__((source_)?(txId|lsn|xmin|sequence)|transaction_\w+)$/;

function toMembers(
  struct: Schema,
  type: DescMessage,
  options: ProtobufOptions,
): (value: unknown, into: Fields) => Fields {
  const byName = new Map(type.fields.map((field) => [field.name, field]));
  const setter = (name: string, schema: Schema): ((value: unknown, into: Fields) => unknown) => {
    if (isUnion(schema)) return toMembers(schema, type, options);
    const field = byName.get(protobufName(name, options));
    if (field === undefined) throw new DataError(`the message ${type.typeName} has no such field`);
    // An old row usually has only its key, and null in place of the other columns.
    const isOldRow = isEventEnvelope(struct) && name === "before";
    const convert = toField(schema, field, isOldRow ? { ...options, "null.as.empty": true } : options);
    return (value, into) => {
      const rival = field.oneof?.fields.find((other) => into.has(other));
      if (rival !== undefined) throw new DataError(`it is in a oneof with ${rival.name}, which is set too`);
      return into.set(field, convert(value));
    };
  };
  const format = nullFormat(options);
  // Each change event has nulls in the metadata about its source.
  const keepsNull = !options["null.as.empty"] && !isEventSource(struct);
  const members = (struct.fields ?? []).map(({ field, schema }) => ({
    name: field,
    schema,
    set: inField(field, () => setter(field, schema)),
    losesNull:
      keepsNull &&
      !isUnion(schema) &&
      !addedMetadata.test(field) &&
      !hasPresence(byName.get(protobufName(field, options))!),
  }));
  const required = isUnion(struct) ? [] : type.fields.filter(({ proto }) => proto.label === 2);
  return (value, into) => {
    if (!isObject(value)) throw new DataError(`expected a struct, found ${kindOf(value)}`);
    for (const { name, schema, set, losesNull } of members) {
      inField(name, () => {
        const own = orDefault(getField(value, name), schema, format);
        if (own !== null) set(own, into);
        else if (losesNull && value.__deleted !== "true") flagNull(name, schema, options);
      });
    }
    const missing = required.find((field) => !into.has(field));
    if (missing !== undefined) throw new DataError(`the required field ${missing.name} has no value`);
    return into;
  };
}

function toField(schema: Schema, field: DescField, options: ProtobufOptions): Convert {
  const element = (own: Schema, convert: Convert): Convert => {
    return (value) => {
      const given = orDefault(value, own, nullFormat(options));
      if (given === null) throw new DataError("Protobuf cannot hold null in an array or a map");
      return convert(given);
    };
  };
  if (schema.type === "map" && field.fieldKind === "map") {
    const key = element(schema.keys!, toScalar(schema.keys!, field.mapKey));
    const item = element(schema.values!, toItem(schema.values!, field, options));
    return (value) => new Map(mapEntries(value).map(([name, own]) => [key(name), item(own)]));
  }
  if (schema.type === "map" && field.fieldKind === "list" && field.message !== undefined) {
    const entry = toMessage(entrySchema(schema), field.message, options);
    return (map) => mapEntries(map).map(([key, value]) => entry({ key, value }));
  }
  if (schema.type === "array" && field.fieldKind === "list") {
    const item = element(schema.items!, toItem(schema.items!, field, options));
    return (value) => listItems(value).map(item);
  }
  if (field.fieldKind === "list" || field.fieldKind === "map") throw misfit(schema, `a ${field.fieldKind}`);
  return toItem(schema, field, options);
}

function toItem(schema: Schema, field: DescField, options: ProtobufOptions): Convert {
  if (field.message !== undefined) return toMessage(schema, field.message, options);
  if (field.enum === undefined) return toScalar(schema, field.scalar!);
  if (schema.type !== "string") return toScalar(schema, 5);
  const { values, name } = field.enum;
  const numbers = new Map(values.map((one) => [one.name, one.number]));
  return (value) => {
    const number = numbers.get(value as string);
    if (number === undefined)
      throw new DataError(`${quoted(String(value))} is not a value of the enum ${name}`);
    return number;
  };
}

function toScalar(schema: Schema, code: number): Convert {
  const type = scalarNames.get(code)!;
  const isFloat = type === "float" || type === "double";
  const isInteger = /\d$/.test(type);
  const kind = isInteger ? "int" : type === "double" ? "float" : type === "float" ? "float32" : type;
  if (!schema.type.startsWith(kind) || logicalMessageFor(schema) !== undefined) throw misfit(schema, type);
  const bound =
    schema.type === "int8" ? 2 ** 7 : schema.type === "int16" ? 2 ** 15 : Number.POSITIVE_INFINITY;
  return (given) => {
    const value = typeof given === "bigint" && (isFloat || type.endsWith("32")) ? Number(given) : given;
    const isText = isInteger && typeof value === "string";
    const problem = isText ? "expected an integer, found a string" : scalarProblem(type, value);
    if (problem !== null) throw new DataError(problem);
    if (isInteger && ((value as number) < -bound || (value as number) >= bound)) {
      throw new DataError(`${value} is outside the range of ${schema.type}`);
    }
    return type.endsWith("64") ? BigInt(value as number) : value;
  };
}
