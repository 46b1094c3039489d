// core: a parsed Avro schema. A named type is one object wherever it is used, so the graph may have cycles.
//
// parse.ts builds the graph, print.ts turns it back into text, and compatibility.ts compares two. encoder.ts
// and decoder.ts turn it into a tree of closures; no code is generated, because anyone may register a schema.
import type { Json, JsonObject } from "../json-text.ts";

export const primitiveKinds = [
  "null",
  "boolean",
  "int",
  "long",
  "float",
  "double",
  "bytes",
  "string",
] as const;

export interface DecimalType {
  readonly name: "decimal";
  readonly precision: number;
  readonly scale: number;
}

export interface TimeType {
  /** Such as `date` or `timestamp-micros`. */
  readonly name: string;
  readonly unitNanos: bigint;
  /** Counted from midnight, and not from 1970. */
  readonly isTimeOfDay: boolean;
}

interface Annotated {
  /** All attributes that Avro does not define, in their order, including `logicalType` and its parameters. */
  readonly props: JsonObject;
}

export interface AvroPrimitive extends Annotated {
  readonly kind: (typeof primitiveKinds)[number];
  /** Null unless it is a valid decimal, date or time. */
  readonly logical: DecimalType | TimeType | null;
}

export interface Naming extends Annotated {
  /** The full name. */
  readonly name: string;
  readonly shortName: string;
  /** Empty if there is none. */
  readonly namespace: string;
  /** Those without a dot are in `namespace`. */
  readonly aliases: readonly string[];
  readonly doc: string | null;
}

export interface AvroField extends Annotated {
  readonly name: string;
  readonly type: AvroType;
  readonly doc: string | null;
  /** Undefined if there is none. In a stored schema, it may not fit the type. */
  readonly default: Json | undefined;
  readonly order: string;
  readonly aliases: readonly string[];
}

export interface AvroRecord extends Naming {
  readonly kind: "record";
  readonly isError: boolean;
  readonly fields: readonly AvroField[];
}

export interface AvroEnum extends Naming {
  readonly kind: "enum";
  readonly symbols: readonly string[];
  readonly indexes: ReadonlyMap<string, number>;
  readonly default: string | null;
}

export interface AvroFixed extends Naming {
  readonly kind: "fixed";
  readonly size: number;
  readonly logical: DecimalType | null;
}

export interface AvroArray extends Annotated {
  readonly kind: "array";
  readonly items: AvroType;
}

export interface AvroMap extends Annotated {
  readonly kind: "map";
  readonly values: AvroType;
}

export interface AvroUnion {
  readonly kind: "union";
  readonly branches: readonly AvroType[];
}

export type AvroNamed = AvroRecord | AvroEnum | AvroFixed;
export type AvroType = AvroPrimitive | AvroNamed | AvroArray | AvroMap | AvroUnion;

/**
 * How values look in JavaScript.
 *
 * `number`, `bigint` and `bySize` say what a long is. Otherwise they agree: records and maps are plain
 * objects, unions are bare values, and decimals, dates and `timestamp-millis` are Decimal and Date.
 *
 * `raw` ignores logical types. A record is an array of its fields' values, a map is a Map, a union is a
 * RawBranch, and a long is a number if that holds it exactly, and otherwise a bigint.
 */
export type ValueForm = "number" | "bigint" | "bySize" | "raw";

export interface RawBranch {
  /** The index in the union. */
  readonly branch: number;
  readonly value: unknown;
}

export function isNamed(type: AvroType): type is AvroNamed {
  return type.kind === "record" || type.kind === "enum" || type.kind === "fixed";
}

export function logicalOf(type: AvroType): DecimalType | TimeType | null {
  return "logical" in type ? type.logical : null;
}

export function decimalOf(type: AvroType): DecimalType | null {
  const logical = logicalOf(type);
  return logical !== null && "scale" in logical ? logical : null;
}

export function timeOf(type: AvroType): TimeType | null {
  const logical = logicalOf(type);
  return logical !== null && "unitNanos" in logical ? logical : null;
}

/** Whether its values are Dates, unless they are raw. */
export function isDate(type: AvroType): boolean {
  const name = logicalOf(type)?.name;
  return name === "date" || name === "timestamp-millis";
}

/** Whether its records carry `$type`. */
export function isTagged(union: AvroUnion): boolean {
  return union.branches.filter(({ kind }) => kind === "record").length > 1;
}

/** The named types that `root` uses, directly or not, including itself. */
export function namedTypesOf(root: AvroType): AvroNamed[] {
  const found = new Set<AvroNamed>();
  const visit = (type: AvroType): void => {
    if (isNamed(type)) found.add(type);
    else if (type.kind === "array") visit(type.items);
    else if (type.kind === "map") visit(type.values);
    else if (type.kind === "union") type.branches.forEach(visit);
  };
  visit(root);
  // A chain of names can be far longer than the stack allows, so the set doubles as a queue.
  for (const type of found) if (type.kind === "record") for (const field of type.fields) visit(field.type);
  return [...found];
}
