// core: checks, reads and writes Protobuf's binary encoding for any descriptor. The library's decoder trusts
// wire types and nested lengths, and has no limit on items, so every payload is checked here first.
import type { DescExtension, DescField, DescMessage, Registry } from "@bufbuild/protobuf";
import type { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { countDecoded } from "../../../base/decoding-budget.ts";
import { limits } from "../../../base/limits.ts";
import { library } from "./library.ts";
import { scalarNames, typeCode } from "./syntax.ts";

export type AnyField = DescField | DescExtension;

/**
 * The fields that are set. A value is a scalar (bigint for 64 bits), the number of an enum value, `Fields`,
 * or an array or Map of those.
 */
export type Fields = Map<AnyField, unknown>;

/** The key under which `Fields` can hold the fields that the type lacks, as a list of their encodings. */
export const unknownFields = { number: Number.MAX_SAFE_INTEGER } as AnyField;

export type FindExtension = (message: DescMessage, number: number) => DescExtension | undefined;

/** A payload or value that does not fit its schema. */
export class ProtobufDataError extends Error {
  override readonly name = "ProtobufDataError";
}

const varint = 0;
const fixed64 = 1;
const delimited = 2;
const startGroup = 3;
const endGroup = 4;
const fixed32 = 5;

/** The scalar type of a field's values, with enums as int32. Undefined for messages. */
export function scalarOf(field: AnyField): number | undefined {
  return field.enum === undefined ? field.scalar : typeCode.int32;
}

const wireTypes = new Map(
  [...scalarNames].map(([code, name]) => {
    if (name === "string" || name === "bytes") return [code, delimited];
    return [code, /double|fixed64/.test(name) ? fixed64 : /float|fixed32/.test(name) ? fixed32 : varint];
  }),
);

const narrowVarints = new Set<number>([typeCode.int32, typeCode.uint32, typeCode.sint32]);
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const isGroup = (field: AnyField): boolean =>
  "delimitedEncoding" in field && field.delimitedEncoding === true;

const numbered = new WeakMap<DescMessage, Map<number, DescField>>();

function fieldsByNumber(message: DescMessage): Map<number, DescField> {
  let fields = numbered.get(message);
  if (fields === undefined) {
    fields = new Map(message.fields.map((field) => [field.number, field]));
    numbered.set(message, fields);
  }
  return fields;
}

/** Throws ProtobufDataError unless the bytes are a well-formed message of this type, within the limits. */
export function checkPayload(message: DescMessage, bytes: Uint8Array): void {
  new Decoder(bytes, undefined).run(message, null);
}

/** Leaves out unknown fields. Throws ProtobufDataError. */
export function readFields(message: DescMessage, bytes: Uint8Array, findExtension?: FindExtension): Fields {
  const fields: Fields = new Map();
  new Decoder(bytes, findExtension).run(message, fields);
  return fields;
}

/** With extensions and `unknownFields`. Throws ProtobufDataError. */
export function readAllFields(message: DescMessage, bytes: Uint8Array, registry: Registry): Fields {
  const fields: Fields = new Map();
  new Decoder(bytes, (type, number) => registry.getExtensionFor(type, number), true).run(message, fields);
  return fields;
}

/** Where its methods get null instead of `Fields`, they only check. */
class Decoder {
  readonly #bytes: Uint8Array;
  readonly #reader: BinaryReader;
  readonly #keepsUnknown: boolean;
  readonly #findExtension: FindExtension | undefined;
  readonly #path: string[] = [];
  #items = 0;

  constructor(bytes: Uint8Array, findExtension: FindExtension | undefined, keepsUnknown = false) {
    this.#bytes = bytes;
    this.#keepsUnknown = keepsUnknown;
    this.#reader = new (library().wire.BinaryReader)(bytes);
    this.#findExtension = findExtension;
  }

  run(message: DescMessage, into: Fields | null): void {
    try {
      this.#message(message, into, this.#reader.len, null);
    } catch (cause) {
      const problem = cause instanceof RangeError ? "the data ends too early" : (cause as Error).message;
      const path = [message.typeName, ...this.#path.slice(0, 10)].join(".");
      throw new ProtobufDataError(`${path}: ${problem}`, { cause });
    }
  }

  #message(message: DescMessage, into: Fields | null, end: number, group: number | null): void {
    const reader = this.#reader;
    const depthLeft = limits.schemaDepthMax - this.#path.length;
    if (depthLeft <= 0) throw new Error(`the value is nested more than ${limits.schemaDepthMax} levels deep`);
    // The library gives every message a property for each field, however few bytes it has.
    this.#count(message.fields.length >> 4);
    countDecoded(4 + message.fields.length);
    const fields = fieldsByNumber(message);
    while (reader.pos < end) {
      const start = reader.pos;
      const [number, wireType] = reader.tag();
      if (wireType === endGroup) {
        if (number === group) return;
        throw new Error(`a group with the number ${number} ends, but none has begun`);
      }
      const field = fields.get(number) ?? this.#findExtension?.(message, number);
      if (field === undefined) {
        this.#count(1);
        reader.skip(wireType, number, depthLeft);
        if (into === null || !this.#keepsUnknown) continue;
        if (!into.has(unknownFields)) into.set(unknownFields, []);
        (into.get(unknownFields) as Uint8Array[]).push(this.#bytes.subarray(start, reader.pos));
      } else {
        this.#path.push(field.name);
        this.#field(field, wireType, into, end);
        this.#path.pop();
      }
    }
    if (reader.pos > end || group !== null) throw new RangeError();
  }

  #count(items: number): void {
    this.#items += items;
    if (this.#items > limits.schemaItemsMax) {
      throw new Error(`the value has more than ${limits.schemaItemsMax} items`);
    }
  }

  #end(outerEnd: number): number {
    const end = this.#reader.uint32() + this.#reader.pos;
    if (end > outerEnd) throw new RangeError();
    return end;
  }

  #field(field: AnyField, wireType: number, into: Fields | null, end: number): void {
    if (field.fieldKind === "map") this.#entry(field, wireType, into, end);
    else if (field.fieldKind === "list") this.#list(field, wireType, into, end);
    else {
      const value = this.#value(field, wireType, into !== null, into?.get(field), end);
      if (into === null) return;
      this.#count((field.oneof?.fields.length ?? 0) >> 4);
      if (!into.has(field)) for (const other of field.oneof?.fields ?? []) into.delete(other);
      into.set(field, value);
    }
  }

  #list(field: AnyField, wireType: number, into: Fields | null, outerEnd: number): void {
    if (into?.has(field) === false) into.set(field, []);
    const items = into?.get(field) as unknown[] | undefined;
    const itemType = wireTypes.get(scalarOf(field) ?? typeCode.bytes)!;
    const isPacked = wireType === delimited && itemType !== delimited;
    const end = isPacked ? this.#end(outerEnd) : outerEnd;
    if (isPacked && this.#reader.pos === end) return;
    do {
      this.#count(1);
      const item = this.#value(field, isPacked ? itemType : wireType, into !== null, undefined, end);
      items?.push(item);
    } while (isPacked && this.#reader.pos < end);
    if (this.#reader.pos > end) throw new RangeError();
  }

  #entry(
    field: DescField & { fieldKind: "map" },
    wireType: number,
    into: Fields | null,
    outer: number,
  ): void {
    expectWireType(wireType, delimited);
    this.#count(1);
    const end = this.#end(outer);
    let key = zeroOf(field.mapKey);
    let value: unknown;
    while (this.#reader.pos < end) {
      const [number, type] = this.#reader.tag();
      if (number === 1) key = this.#scalar(field.mapKey, type, into !== null);
      else if (number === 2) value = this.#value(field, type, into !== null, value, end);
      else if (this.#keepsUnknown) throw new Error(`an entry of the map has a third field, number ${number}`);
      else this.#reader.skip(type, number, limits.schemaDepthMax);
    }
    if (this.#reader.pos > end) throw new RangeError();
    if (into === null) return;
    if (!into.has(field)) into.set(field, new Map());
    value ??= field.message === undefined ? zeroOf(scalarOf(field)!) : new Map();
    (into.get(field) as Map<unknown, unknown>).set(key, value);
  }

  /** A message that occurs twice is merged into `earlier`. */
  #value(field: AnyField, wireType: number, isKept: boolean, earlier: unknown, end: number): unknown {
    if (field.message === undefined) return this.#scalar(scalarOf(field)!, wireType, isKept);
    const fields = isKept ? ((earlier as Fields | undefined) ?? new Map()) : null;
    expectWireType(wireType, isGroup(field) ? startGroup : delimited);
    if (isGroup(field)) this.#message(field.message, fields, end, field.number);
    else this.#message(field.message, fields, this.#end(end), null);
    return fields;
  }

  #scalar(type: number, wireType: number, isKept: boolean): unknown {
    expectWireType(wireType, wireTypes.get(type)!);
    const reader = this.#reader;
    if (type === typeCode.string) return utf8.decode(reader.bytes());
    const start = reader.pos;
    const value = isKept ? reader[scalarNames.get(type) as "int32"]() : reader.skip(wireType);
    if (reader.pos - start > 4 && narrowVarints.has(type)) {
      // A field may change between 32 and 64 bits, and the library would drop the upper half.
      reader.pos = start;
      const whole = BigInt(reader.int64());
      if (rangeProblem(type === typeCode.int32 ? "int32" : "uint32", whole) !== null) {
        throw new Error(`the number is outside the range of ${scalarNames.get(type)}`);
      }
    }
    return value;
  }
}

function expectWireType(found: number, expected: number): void {
  if (found === expected) return;
  throw new Error(`it was written with another type (wire type ${found} instead of ${expected})`);
}

export function zeroOf(type: number): unknown {
  if (type === typeCode.string) return "";
  if (type === typeCode.bytes) return new Uint8Array();
  if (type === typeCode.bool) return false;
  return scalarNames.get(type)!.endsWith("64") ? 0n : 0;
}

/** What a singular field that is not a message reads as when it is absent. */
export function defaultOf(field: DescField): unknown {
  const declared =
    field.fieldKind === "scalar" || field.fieldKind === "enum" ? field.getDefaultValue() : null;
  return declared ?? field.enum?.values[0]?.number ?? zeroOf(field.scalar!);
}

/** True if the encoding tells an absent field from one with the default value. */
export function hasPresence(field: AnyField): boolean {
  const implicit = 2;
  return field.presence !== implicit;
}

/** Writes in the order of field numbers, as Java does. The values must be valid for their types. */
export function writeFields(fields: Fields): Uint8Array {
  const writer = new (library().wire.BinaryWriter)();
  writeMessage(writer, fields);
  return writer.finish();
}

function writeMessage(writer: BinaryWriter, fields: Fields): void {
  for (const [field, value] of [...fields].sort(([a], [b]) => a.number - b.number)) {
    if (field === unknownFields) {
      for (const bytes of value as Uint8Array[]) writer.raw(bytes);
    } else if (field.fieldKind === "map") {
      for (const [key, item] of value as Map<unknown, unknown>) {
        writer.tag(field.number, delimited).fork().tag(1, wireTypes.get(field.mapKey)!);
        writeScalar(writer, field.mapKey, key);
        writeValue(writer, field, 2, item);
        writer.join();
      }
    } else if (field.fieldKind !== "list") {
      const isZero = value instanceof Uint8Array ? value.length === 0 : isZeroScalar(value);
      if (hasPresence(field) || !isZero) writeValue(writer, field, field.number, value);
    } else if (!field.packed) {
      for (const item of value as unknown[]) writeValue(writer, field, field.number, item);
    } else if ((value as unknown[]).length > 0) {
      writer.tag(field.number, delimited).fork();
      for (const item of value as unknown[]) writeScalar(writer, scalarOf(field)!, item);
      writer.join();
    }
  }
}

const isZeroScalar = (value: unknown): boolean =>
  Object.is(value, 0) || value === 0n || value === "" || value === false;

function writeValue(writer: BinaryWriter, field: AnyField, number: number, value: unknown): void {
  const type = scalarOf(field);
  if (type !== undefined) writeScalar(writer.tag(number, wireTypes.get(type)!), type, value);
  else if (isGroup(field)) {
    writeMessage(writer.tag(number, startGroup), value as Fields);
    writer.tag(number, endGroup);
  } else {
    writeMessage(writer.tag(number, delimited).fork(), value as Fields);
    writer.join();
  }
}

function writeScalar(writer: BinaryWriter, type: number, value: unknown): void {
  writer[scalarNames.get(type) as "int32"](value as number);
}

/** Null if the integer type, such as `uint32`, can hold the value. Otherwise what is wrong. */
export function rangeProblem(type: string, value: bigint): string | null {
  const bits = type.endsWith("64") ? 64 : 32;
  const cut = /^[uf]/.test(type) ? BigInt.asUintN(bits, value) : BigInt.asIntN(bits, value);
  return cut === value ? null : `${value} is outside the range of ${type}`;
}
