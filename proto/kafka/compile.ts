// core: compiles the fields of a struct, for one version, into a closure that reads it and one that writes
// it. The decisions about versions are made here, once.
//
// Readers return every field of every version, in the same order, so that all values of one type have the
// same shape in V8. Writers replace missing fields by their defaults. Fields that the version lacks are
// dropped from responses, which are built in one form for all versions. In requests and records they must
// have their default or be ignorable: without them the receiver would do something else.
import { assert } from "../../base/assert.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { BrokerError, ProtocolError } from "../errors.ts";
import type { Reader } from "./reader.ts";
import {
  type FieldSchema,
  inVersions,
  isFlexible,
  type MessageSchema,
  type Primitive,
  type StructSchema,
} from "./schema.ts";
import { Writer } from "./writer.ts";

const noBytes = new Uint8Array(0);

const primitiveDefaults: Readonly<Record<Primitive, unknown>> = {
  bool: false,
  int8: 0,
  int16: 0,
  uint16: 0,
  int32: 0,
  uint32: 0,
  int64: 0,
  float64: 0,
  string: "",
  uuid: zeroUuid,
  bytes: noBytes,
  records: null,
};

/**
 * Returns a function that returns the default. Arrays and structs are new each time, since callers may change
 * them.
 */
export function defaultMaker(field: FieldSchema): () => unknown {
  if (field.defaultValue === null) return () => null;
  if (field.isArray) return () => [];
  if (typeof field.type !== "string") return structDefaultMaker(field.type);
  const value = field.defaultValue ?? primitiveDefaults[field.type];
  return () => value;
}

export function structDefaultMaker(struct: StructSchema): () => Record<string, unknown> {
  const makers = struct.fields.map((field) => ({ name: field.name, make: defaultMaker(field) }));
  return () => {
    const value: Record<string, unknown> = {};
    for (const { name, make } of makers) value[name] = make();
    return value;
  };
}

/** Returns a function that checks whether a value is the field's default. Undefined counts as the default. */
function defaultTest(field: FieldSchema): (value: unknown) => boolean {
  if (field.defaultValue === null) return (value) => value === null || value === undefined;
  if (field.isArray) return (value) => value === undefined || (Array.isArray(value) && value.length === 0);
  if (typeof field.type !== "string") return structDefaultTest(field.type);
  if (field.type === "bytes") {
    return (value) => value === undefined || (value instanceof Uint8Array && value.length === 0);
  }
  const expected = field.defaultValue ?? primitiveDefaults[field.type];
  return (value) => value === undefined || value === expected;
}

function structDefaultTest(struct: StructSchema): (value: unknown) => boolean {
  const tests = struct.fields.map((field) => ({ name: field.name, isDefault: defaultTest(field) }));
  return (value) => {
    if (value === undefined) return true;
    if (value === null) return false;
    const fields = value as Record<string, unknown>;
    return tests.every(({ name, isDefault }) => isDefault(fields[name]));
  };
}

/** Replaces null in responses whose version has no null for the field. */
function emptyInsteadOfNull(field: FieldSchema): unknown {
  if (field.isArray) return [];
  if (typeof field.type !== "string") return {};
  return field.type === "records" ? noBytes : primitiveDefaults[field.type];
}

export type Read = (reader: Reader) => unknown;

interface ReadPlan {
  readonly read: Read;
  /** The smallest size of a value. With `values`, it limits the length of arrays. */
  readonly bytesMin: number;
  /** How many values it consists of, itself included. */
  readonly values: number;
}

function nullRefused(path: string): never {
  throw new ProtocolError(`${path} is null, which this version does not allow`);
}

const fixedReads: Readonly<Partial<Record<Primitive, ReadPlan>>> = {
  bool: { read: (reader) => reader.bool(), bytesMin: 1, values: 1 },
  int8: { read: (reader) => reader.int8(), bytesMin: 1, values: 1 },
  int16: { read: (reader) => reader.int16(), bytesMin: 2, values: 1 },
  uint16: { read: (reader) => reader.uint16(), bytesMin: 2, values: 1 },
  int32: { read: (reader) => reader.int32(), bytesMin: 4, values: 1 },
  uint32: { read: (reader) => reader.uint32(), bytesMin: 4, values: 1 },
  int64: { read: (reader) => reader.int64(), bytesMin: 8, values: 1 },
  float64: { read: (reader) => reader.float64(), bytesMin: 8, values: 1 },
  uuid: { read: (reader) => reader.uuid(), bytesMin: 16, values: 1 },
};

function sizedPlan(type: Primitive, compact: boolean, nullable: boolean, path: string): ReadPlan {
  const isText = type === "string";
  const lengthOf = compact
    ? (reader: Reader) => reader.compactLength()
    : isText
      ? (reader: Reader) => reader.length16()
      : (reader: Reader) => reader.length32();
  const read = (reader: Reader): unknown => {
    const length = lengthOf(reader);
    if (length < 0) return nullable ? null : nullRefused(path);
    return isText ? reader.text(length) : reader.view(length);
  };
  return { read, bytesMin: compact ? 1 : isText ? 2 : 4, values: 1 };
}

function arrayPlan(element: ReadPlan, compact: boolean, nullable: boolean, path: string): ReadPlan {
  const bytesEach = Math.max(1, element.bytesMin);
  const readElement = element.read;
  const read = (reader: Reader): unknown => {
    const count = compact ? reader.compactLength() : reader.length32();
    if (count < 0) return nullable ? null : nullRefused(path);
    reader.checkCount(count, bytesEach, element.values);
    const items: unknown[] = [];
    for (let index = 0; index < count; index += 1) items.push(readElement(reader));
    return items;
  };
  return { read, bytesMin: compact ? 1 : 4, values: 1 };
}

function nullableStructPlan(plan: ReadPlan, path: string): ReadPlan {
  const read = (reader: Reader): unknown => {
    const mark = reader.int8();
    if (mark === -1) return null;
    if (mark !== 1) throw new ProtocolError(`${path} starts with ${mark}, not with -1 (null) or 1`);
    return plan.read(reader);
  };
  return { read, bytesMin: 1, values: plan.values };
}

function fieldPlan(field: FieldSchema, version: number, flexible: boolean, parent: string): ReadPlan {
  const path = `${parent}.${field.name}`;
  const compact = flexible && !field.inflexible;
  const nullable = field.nullable !== null && inVersions(field.nullable, version);
  if (typeof field.type !== "string") {
    const plan = readPlan(field.type, version, flexible, path);
    if (field.isArray) return arrayPlan(plan, compact, nullable, path);
    return nullable ? nullableStructPlan(plan, path) : plan;
  }
  const plan = fixedReads[field.type] ?? sizedPlan(field.type, compact, nullable && !field.isArray, path);
  return field.isArray ? arrayPlan(plan, compact, nullable, path) : plan;
}

interface TaggedField {
  readonly name: string;
  readonly read: Read;
}

const noneKnown: ReadonlyMap<number, TaggedField> = new Map();

function readTagged(
  reader: Reader,
  known: ReadonlyMap<number, TaggedField>,
  into: Record<string, unknown>,
): void {
  const count = reader.uvarint();
  if (count === 0) return;
  reader.checkCount(count, 2, 0);
  let last = -1;
  for (let index = 0; index < count; index += 1) {
    const tag = reader.uvarint();
    if (tag <= last)
      throw new ProtocolError(`tag ${tag} follows tag ${last}; tags must be in ascending order`);
    last = tag;
    const bytes = reader.uvarint();
    const field = known.get(tag);
    if (field === undefined) {
      reader.skip(bytes);
      continue;
    }
    const from = reader.at;
    into[field.name] = field.read(reader);
    if (reader.at - from !== bytes) {
      throw new ProtocolError(`tagged field ${field.name} takes ${reader.at - from} bytes, not ${bytes}`);
    }
  }
}

/** For structs that have no tagged fields in this version. */
export function skipTagged(reader: Reader): void {
  readTagged(reader, noneKnown, {});
}

export function readPlan(struct: StructSchema, version: number, flexible: boolean, path: string): ReadPlan {
  const names: string[] = [];
  const steps: Read[] = [];
  const tagged = new Map<number, TaggedField>();
  let bytesMin = flexible ? 1 : 0;
  let values = 1;
  for (const field of struct.fields) {
    names.push(field.name);
    values += 1;
    const present = inVersions(field.versions, version);
    if (!present || field.tag !== null) steps.push(defaultMaker(field));
    if (!present) continue;
    const plan = fieldPlan(field, version, flexible, path);
    if (field.tag !== null) {
      tagged.set(field.tag, { name: field.name, read: plan.read });
      continue;
    }
    steps.push(plan.read);
    bytesMin += plan.bytesMin;
    if (!field.isArray) values += plan.values - 1;
  }
  const count = steps.length;
  const read = (reader: Reader): Record<string, unknown> => {
    const value: Record<string, unknown> = {};
    for (let index = 0; index < count; index += 1) value[names[index]!] = steps[index]!(reader);
    if (flexible) readTagged(reader, tagged, value);
    return value;
  };
  return { read, bytesMin, values };
}

export type Write = (writer: Writer, value: unknown) => void;

interface WriteContext {
  readonly version: number;
  readonly flexible: boolean;
  /** Throw when the version cannot carry a value. */
  readonly strict: boolean;
}

const fixedWrites: Readonly<Partial<Record<Primitive, Write>>> = {
  bool: (writer, value) => writer.bool(value as boolean),
  int8: (writer, value) => writer.int8(value as number),
  int16: (writer, value) => writer.int16(value as number),
  uint16: (writer, value) => writer.uint16(value as number),
  int32: (writer, value) => writer.int32(value as number),
  uint32: (writer, value) => writer.uint32(value as number),
  int64: (writer, value) => writer.int64(value as number),
  float64: (writer, value) => writer.float64(value as number),
  uuid: (writer, value) => writer.uuid(value as string),
};

function sizedWrite(type: Primitive, compact: boolean): Write {
  if (type === "string") {
    return compact
      ? (writer, value) => writer.compactString(value as string)
      : (writer, value) => writer.string(value as string);
  }
  return compact
    ? (writer, value) => writer.compactBytes(value as Uint8Array)
    : (writer, value) => writer.bytes(value as Uint8Array);
}

function writeEncoded(writer: Writer, value: unknown, compact: boolean, path: string): void {
  if (!(value instanceof EncodedList))
    throw new TypeError(`${path} is ${JSON.stringify(value)}, not an array`);
  if (compact) writer.uvarint(value.count + 1);
  else writer.int32(value.count);
  for (const chunk of value.chunks) writer.raw(chunk);
}

function arrayWrite(element: Write, compact: boolean, path: string): Write {
  return (writer, value) => {
    if (!Array.isArray(value)) return writeEncoded(writer, value, compact, path);
    if (compact) writer.uvarint(value.length + 1);
    else writer.int32(value.length);
    for (let index = 0; index < value.length; index += 1) element(writer, value[index]);
  };
}

function writeNull(field: FieldSchema, compact: boolean): (writer: Writer) => void {
  const isStruct = typeof field.type !== "string" && !field.isArray;
  if (isStruct) return (writer) => writer.int8(-1);
  if (compact) return (writer) => writer.uvarint(0);
  if (field.type === "string" && !field.isArray) return (writer) => writer.int16(-1);
  return (writer) => writer.int32(-1);
}

function fieldWrite(field: FieldSchema, context: WriteContext, parent: string): Write {
  const path = `${parent}.${field.name}`;
  const compact = context.flexible && !field.inflexible;
  const nullable = field.nullable !== null && inVersions(field.nullable, context.version);
  const makeDefault = defaultMaker(field);
  let one: Write;
  if (typeof field.type !== "string") {
    const inner = structWrite(field.type, context, path);
    const marked = nullable && !field.isArray;
    one = marked
      ? (writer, value) => {
          writer.int8(1);
          inner(writer, value);
        }
      : inner;
  } else {
    one = fixedWrites[field.type] ?? sizedWrite(field.type, compact);
  }
  const whole = field.isArray ? arrayWrite(one, compact, path) : one;
  const putNull = writeNull(field, compact);
  return (writer, given) => {
    const value = given === undefined ? makeDefault() : given;
    if (value !== null) whole(writer, value);
    else if (nullable) putNull(writer);
    else if (context.strict) throw new TypeError(`${path} is null, v${context.version} has no null for it`);
    else whole(writer, emptyInsteadOfNull(field));
  };
}

interface NamedWrite {
  readonly name: string;
  readonly write: Write;
}

interface TaggedWrite extends NamedWrite {
  readonly tag: number;
  readonly isDefault: (value: unknown) => boolean;
}

function writeTagged(writer: Writer, tagged: readonly TaggedWrite[], fields: Record<string, unknown>): void {
  let count = 0;
  for (const { name, isDefault } of tagged) if (!isDefault(fields[name])) count += 1;
  writer.uvarint(count);
  if (count === 0) return;
  for (const { name, tag, write, isDefault } of tagged) {
    if (isDefault(fields[name])) continue;
    const inner = new Writer(64);
    write(inner, fields[name]);
    writer.uvarint(tag);
    writer.uvarint(inner.size);
    writer.append(inner);
  }
}

function refuseLost(field: FieldSchema, context: WriteContext, path: string): NamedWrite {
  const isDefault = defaultTest(field);
  const write: Write = (_writer, value) => {
    if (isDefault(value)) return;
    const shown = JSON.stringify(value) ?? String(value);
    throw new BrokerError(
      "UNSUPPORTED_VERSION",
      `${path}.${field.name} is ${shown.slice(0, 80)}, which version ${context.version} cannot carry`,
    );
  };
  return { name: field.name, write };
}

export function structWrite(struct: StructSchema, context: WriteContext, path: string): Write {
  const steps: NamedWrite[] = [];
  const tagged: TaggedWrite[] = [];
  for (const field of struct.fields) {
    if (!inVersions(field.versions, context.version)) {
      if (context.strict && !field.ignorable) steps.push(refuseLost(field, context, path));
      continue;
    }
    const write = fieldWrite(field, context, path);
    if (field.tag === null) steps.push({ name: field.name, write });
    else tagged.push({ name: field.name, tag: field.tag, write, isDefault: defaultTest(field) });
  }
  tagged.sort((one, other) => one.tag - other.tag);
  return (writer, value) => {
    if (typeof value !== "object" || value === null) {
      throw new TypeError(`${path} is ${JSON.stringify(value)}, not an object`);
    }
    const fields = value as Record<string, unknown>;
    for (let index = 0; index < steps.length; index += 1) {
      const step = steps[index]!;
      step.write(writer, fields[step.name]);
    }
    if (context.flexible) writeTagged(writer, tagged, fields);
  };
}

/** A list of a response that is encoded piece by piece. It stands in the response in place of the array. */
export class EncodedList {
  count = 0;
  readonly chunks: Uint8Array[] = [];
  bytes = 0;
  readonly #write: Write;

  /** `name`: a list of structs among the fields of the response itself. */
  constructor(response: MessageSchema, version: number, name: string) {
    const type = response.fields.find((field) => field.name === name)?.type;
    assert(typeof type === "object", `${response.name} has no list of structs named ${name}`);
    const context = { version, flexible: isFlexible(response, version), strict: false };
    this.#write = structWrite(type, context, `${response.name}.${name}`);
  }

  add(items: readonly unknown[]): void {
    const writer = new Writer(16_384);
    for (const item of items) this.#write(writer, item);
    this.count += items.length;
    this.bytes += writer.size;
    for (const chunk of writer.finish()) this.chunks.push(chunk);
  }
}
