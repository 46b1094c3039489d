// core: which branch of a union a bare value belongs to.
//
// The encoder takes the first branch that holds a value. If that may not be the one that the value was read
// from, the decoder marks the value if it is an object, and otherwise the record, array or map around it.
import { Decimal } from "../../../base/decimal.ts";
import { ensureMarks, type ItemMarks, marksOf } from "../../../base/union-marks.ts";
import { dayMs } from "./logical.ts";
import { branchKey } from "./matching.ts";
import { type AvroRecord, type AvroType, type AvroUnion, decimalOf, isDate } from "./schema.ts";

export type Fields = Record<string, unknown>;

/** If more branches than this could hold a value, it is always marked: testing each would take too long. */
const testedRivalsMax = 32;

export function isInt(value: unknown): value is number {
  return typeof value === "number" && (value | 0) === value;
}

export function isBigLong(value: unknown): value is bigint {
  return typeof value === "bigint" && BigInt.asIntN(64, value) === value;
}

export function isObject(value: unknown): value is Fields {
  if (typeof value !== "object" || value === null) return false;
  if (Object.getPrototypeOf(value) === Object.prototype) return true;
  // Leaves out arrays, bytes, Dates, Maps, promises and the like.
  return Object.prototype.toString.call(value) === "[object Object]" && !(value instanceof Decimal);
}

/** Whether a branch holds a value exactly. Of objects and arrays, it judges only the kind. */
export function holds(type: AvroType, value: unknown): boolean {
  switch (type.kind) {
    case "null":
      return value === null;
    case "boolean":
      return typeof value === "boolean";
    case "string":
      return typeof value === "string";
    case "double":
      return typeof value === "number";
    case "float":
      return typeof value === "number" && Object.is(Math.fround(value), value);
    case "int":
      if (isDate(type)) return value instanceof Date && value.getTime() % dayMs === 0;
      return isInt(value) && !Object.is(value, -0);
    case "long":
      if (isDate(type)) return value instanceof Date;
      return (Number.isSafeInteger(value) && !Object.is(value, -0)) || isBigLong(value);
    case "bytes":
    case "fixed":
      if (type.logical !== null) return value instanceof Decimal;
      return value instanceof Uint8Array && (type.kind !== "fixed" || value.length === type.size);
    case "enum":
      return type.indexes.has(value as string);
    case "array":
      return Array.isArray(value);
    default:
      return isObject(value);
  }
}

/** Whether a branch is meant for such a value. It then rounds it, as a float does, or says what is wrong. */
export function resembles(type: AvroType, value: unknown): boolean {
  if (isDate(type)) return value instanceof Date;
  if (type.kind === "float" || type.kind === "int" || type.kind === "long") return typeof value === "number";
  return type.kind === "enum" && typeof value === "string";
}

const fieldNames = new WeakMap<AvroRecord, ReadonlySet<string>>();

export function hasAllKeys(record: AvroRecord, value: Fields): boolean {
  if (!fieldNames.has(record)) fieldNames.set(record, new Set(record.fields.map(({ name }) => name)));
  const names = fieldNames.get(record)!;
  return Object.keys(value).every((key) => names.has(key));
}

/** False only if the encoder would certainly refuse the value. */
function mayTake(type: AvroType, value: unknown): boolean {
  if (type.kind !== "union") return holds(type, value) || resembles(type, value);
  return type.branches.length > testedRivalsMax || type.branches.some((branch) => mayTake(branch, value));
}

function mayTakeObject(type: AvroType, value: Fields): boolean {
  if (type.kind === "map") return Object.values(value).every((item) => mayTake(type.values, item));
  if (type.kind !== "record" || !hasAllKeys(type, value)) return false;
  return type.fields.every((field) =>
    Object.hasOwn(value, field.name) ? mayTake(field.type, value[field.name]) : field.default !== undefined,
  );
}

/** Branches of one class have values of the same JavaScript type. */
function classOf(type: AvroType): string {
  if (isDate(type)) return "date";
  if (decimalOf(type) !== null) return "decimal";
  if (["int", "long", "float", "double"].includes(type.kind)) return "number";
  return { enum: "string", fixed: "bytes", map: "record" }[type.kind as string] ?? type.kind;
}

const classes = new WeakMap<AvroUnion, ReadonlyMap<string, readonly AvroType[]>>();

function classesOf(union: AvroUnion): ReadonlyMap<string, readonly AvroType[]> {
  if (!classes.has(union)) classes.set(union, Map.groupBy(union.branches, classOf));
  return classes.get(union)!;
}

/** Whether values of this type can need a mark on their container. */
export function hasRivalPrimitives(type: AvroType): boolean {
  if (type.kind !== "union") return false;
  return ["number", "string"].some((name) => (classesOf(type).get(name)?.length ?? 0) > 1);
}

/** Returns a test for the values of a branch that need a mark, or null if none does. */
export function ambiguityTest(union: AvroUnion, type: AvroType): ((value: unknown) => boolean) | null {
  const alike = classesOf(union).get(classOf(type))!;
  if (alike.length === 1) return null;
  const hasTags = alike.length > 2 || alike.every(({ kind }) => kind === "record");
  if (type.kind === "record" && hasTags)
    return type.fields.some(({ name }) => name === "$type") ? () => true : null;
  const place = alike.indexOf(type);
  if (place > testedRivalsMax) return () => true;
  const rivals = alike.slice(0, place);
  if (classOf(type) !== "record")
    return place === 0 ? null : (value) => rivals.some((rival) => holds(rival, value));
  return (value) =>
    (hasTags && Object.hasOwn(value as Fields, "$type")) ||
    rivals.some((rival) => mayTakeObject(rival, value as Fields));
}

/** A value may be written with another schema, in which a branch of the same kind means something else. */
export function markOfBranch(type: AvroType): string {
  const logical = "logical" in type ? type.logical : null;
  return logical === null ? branchKey(type) : `${branchKey(type)} ${logical.name}`;
}

/** The mark includes `$type`, so a program that sets `$type` overrides it. */
function markFor(key: string, value: object): string {
  const tag = (value as Fields).$type;
  return typeof tag === "string" ? `${key} ${tag}` : key;
}

export function markObject(value: object, type: AvroType): void {
  ensureMarks(value).own = markFor(markOfBranch(type), value);
}

/** The mark of the branch that an object was read from, if it is marked. */
export function markOfObject(value: object): string | undefined {
  const mark = marksOf(value)?.own;
  if (mark === undefined) return undefined;
  const ending = markFor("", value);
  return mark.endsWith(ending) ? mark.slice(0, mark.length - ending.length) : undefined;
}

export function markItem(container: object, key: string | number, value: unknown, branch: string): void {
  (ensureMarks(container).items ??= new Map()).set(key, { branch, value });
}

export function marksOfItems(container: object): ItemMarks | undefined {
  return marksOf(container)?.items;
}

export function markOfItem(
  marks: ItemMarks | undefined,
  key: string | number,
  value: unknown,
): string | undefined {
  const mark = marks?.get(key);
  return mark !== undefined && Object.is(mark.value, value) ? mark.branch : undefined;
}
