// core: record schemas, with Kafka Connect's types. Values are plain JavaScript: objects, arrays, strings,
// numbers, bigint beyond 2^53, Date, Decimal, Uint8Array, and Map for keys that are not strings.

import { asBuffer } from "../../base/as-buffer.ts";
import { Decimal } from "../../base/decimal.ts";
import { limits } from "../../base/limits.ts";
import { DataError } from "../errors.ts";

export { Decimal };

export type SchemaType =
  | "int8"
  | "int16"
  | "int32"
  | "int64"
  | "float32"
  | "float64"
  | "boolean"
  | "string"
  | "bytes"
  | "array"
  | "map"
  | "struct";

export interface Field {
  readonly field: string;
  readonly schema: Schema;
}

export interface Schema {
  readonly type: SchemaType;
  /** Whether the value may be null. @default false */
  readonly optional?: boolean;
  /** Names a logical type such as Timestamp, or a type of your own. */
  readonly name?: string;
  readonly version?: number;
  readonly doc?: string;
  readonly parameters?: Readonly<Record<string, string>>;
  /** Stands in for null. */
  readonly default?: unknown;
  /** The fields of a struct. */
  readonly fields?: readonly Field[];
  /** The elements of an array. */
  readonly items?: Schema;
  /** The keys and values of a map. */
  readonly keys?: Schema;
  readonly values?: Schema;
}

/** A value, with its schema if it has one. */
export interface Data {
  readonly schema: Schema | null;
  readonly value: unknown;
}

const logical = "org.apache.kafka.connect.data.";
export const decimalName = `${logical}Decimal`;
export const dateName = `${logical}Date`;
export const timeName = `${logical}Time`;
export const timestampName = `${logical}Timestamp`;

export const dateSchema: Schema = { type: "int32", name: dateName, version: 1 };
export const timeSchema: Schema = { type: "int32", name: timeName, version: 1 };
export const timestampSchema: Schema = { type: "int64", name: timestampName, version: 1 };

export function decimalSchema(scale: number): Schema {
  return { type: "bytes", name: decimalName, version: 1, parameters: { scale: String(scale) } };
}

export function asOptional(schema: Schema): Schema {
  return schema.optional === true ? schema : { ...schema, optional: true };
}

export const isNull = (value: unknown): value is null | undefined => value === null || value === undefined;

/** The struct that stands for one entry of a map. */
export function entrySchema({ keys, values }: Schema): Schema {
  const fields = [
    { field: "key", schema: keys! },
    { field: "value", schema: values! },
  ];
  return { type: "struct", fields };
}

/** True for a struct, or a map with string keys that is held in an object. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  if (Object.getPrototypeOf(value) === Object.prototype) return true;
  return !(
    value instanceof Date ||
    value instanceof Uint8Array ||
    value instanceof Decimal ||
    value instanceof Map ||
    value instanceof Set ||
    isOpaque(value)
  );
}

/** True for a built-in object that keeps its content outside its fields, such as an Error or a Promise. */
export function isOpaque(value: object): boolean {
  if (value instanceof Error) return true;
  return Object.prototype.toString.call(value) !== "[object Object]" && Object.keys(value).length === 0;
}

/** Reads a field without mistaking `constructor` or `__proto__` of every object for one. */
export function getField(value: Readonly<Record<string, unknown>>, name: string): unknown {
  const found = value[name];
  const mayBeInherited = typeof found === "function" || name === "__proto__";
  return mayBeInherited && !Object.hasOwn(value, name) ? undefined : found;
}

/** The nesting limit of Kafka's JSON parser. Recursive code stays well within the stack at this depth. */
export const depthMax = 1_000;

/** Call it with the number of enclosing arrays and objects before descending into another. */
export function checkDepth(depth: number): void {
  if (depth >= depthMax) throw new DataError(`the value is nested more than ${depthMax} levels deep`);
}

/** The same for a schema in a registry. */
export function checkSchemaDepth(depth: number): void {
  const max = limits.schemaDepthMax;
  if (depth > max) throw new DataError(`the schema is nested more than ${max} levels deep`);
}

export function base64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("base64");
}

/** What messages call the type of a value. */
export function kindOf(value: unknown): string {
  if (value === null || value === undefined) return "null";
  if (value instanceof Date) return "a date";
  if (value instanceof Uint8Array) return "bytes";
  if (value instanceof Decimal) return "a decimal";
  if (Array.isArray(value)) return "an array";
  if (value instanceof Map) return "a map";
  if (typeof value === "bigint") return "a number";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

/** Returns a number if that is exact, and otherwise the bigint. */
export function exactNumber(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}
