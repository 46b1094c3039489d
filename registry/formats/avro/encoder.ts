// core: turns an Avro schema into closures that check and encode values.
import { Decimal } from "../../../base/decimal.ts";
import { AvroInput, AvroOutput, checkDepth } from "./binary.ts";
import { defaultWriter } from "./json-values.ts";
import { dayMs, unitsOfDate, writeDecimal } from "./logical.ts";
import { AvroValueError, inField, inItem, listText, mismatch, nameText, typeText } from "./messages.ts";
import {
  type AvroEnum,
  type AvroField,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  decimalOf,
  isDate,
  type RawBranch,
  type ValueForm,
} from "./schema.ts";

type Write = (output: AvroOutput, value: unknown, depth: number) => void;
type Fields = Record<string, unknown>;

/** Throws DataError, which names the field. The first `headroom` bytes are zeros, for the caller to fill. */
export type AvroEncode = (value: unknown, headroom?: number) => Uint8Array;

const keptBytesMax = 1 << 20;
/** Null while it is in use, since a getter of a value may encode another. */
let spare: AvroOutput | null = null;

/** Avro's binary encoding, as in a file. A long may be a number or a bigint in every form. */
export function datumEncoder(type: AvroType, form: ValueForm): AvroEncode {
  const write = new Compiler(form === "raw").writer(type);
  return (value, headroom = 0) => {
    const output = spare ?? new AvroOutput();
    spare = null;
    output.reset();
    for (let i = 0; i < headroom; i++) output.byte(0);
    write(output, value, 0);
    if (output.bytes.length <= keptBytesMax) spare = output;
    return output.payload();
  };
}

/** The same for a Kafka record, in which a schema `"bytes"` has no length before its bytes. */
export function payloadEncoder(type: AvroType, form: ValueForm): AvroEncode {
  const encode = datumEncoder(type, form);
  if (type.kind !== "bytes") return encode;
  return (value, headroom = 0) => Buffer.concat([new Uint8Array(headroom), withoutLength(encode(value))]);
}

export function withoutLength(datum: Uint8Array): Uint8Array {
  return datum.subarray(datum.length - new AvroInput(datum).length());
}

function isInt(value: unknown): value is number {
  return typeof value === "number" && (value | 0) === value;
}

function isBigLong(value: unknown): value is bigint {
  return typeof value === "bigint" && BigInt.asIntN(64, value) === value;
}

function isObject(value: unknown): value is Fields {
  if (typeof value !== "object" || value === null) return false;
  if (Object.getPrototypeOf(value) === Object.prototype) return true;
  // Leaves out arrays, bytes, Dates, Maps, promises and the like.
  return Object.prototype.toString.call(value) === "[object Object]" && !(value instanceof Decimal);
}

const scalarWriters = {
  null(_: AvroOutput, value: unknown): void {
    if (value !== null) throw mismatch("null", value);
  },
  boolean(output: AvroOutput, value: unknown): void {
    if (typeof value !== "boolean") throw mismatch("a boolean", value);
    output.byte(value ? 1 : 0);
  },
  int(output: AvroOutput, value: unknown): void {
    if (!isInt(value)) throw mismatch("an integer of 32 bits", value);
    output.int(value);
  },
  long(output: AvroOutput, value: unknown): void {
    if (Number.isSafeInteger(value)) output.long(value as number);
    else if (isBigLong(value)) output.bigLong(value);
    else if (!Number.isInteger(value)) throw mismatch("an integer of 64 bits", value);
    else throw new AvroValueError(`${value} may have been rounded. Use a bigint and longs: "bigint"`);
  },
  float(output: AvroOutput, value: unknown): void {
    if (typeof value !== "number") throw mismatch("a number", value);
    if (Number.isFinite(value) && !Number.isFinite(Math.fround(value))) {
      throw mismatch("a number in the range of a float", value);
    }
    output.float(value);
  },
  double(output: AvroOutput, value: unknown): void {
    if (typeof value !== "number") throw mismatch("a number", value);
    output.double(value);
  },
  bytes(output: AvroOutput, value: unknown): void {
    if (!(value instanceof Uint8Array)) throw mismatch("a Uint8Array", value);
    output.sized(value);
  },
  string(output: AvroOutput, value: unknown): void {
    if (typeof value !== "string") throw mismatch("a string", value);
    output.string(value);
  },
};

function logicalWriter(type: AvroType): Write | null {
  const decimal = decimalOf(type);
  if (decimal !== null) {
    return (output, value) => {
      if (!(value instanceof Decimal)) throw mismatch("a Decimal", value);
      writeDecimal(output, type, decimal, value);
    };
  }
  const isDays = type.kind === "int";
  return isDate(type) ? (output, value) => output.long(unitsOfDate(value, isDays)) : null;
}

function enumWriter({ indexes, symbols }: AvroEnum): Write {
  return (output, value) => {
    const index = indexes.get(value as string);
    if (index === undefined) throw mismatch(`one of ${listText(symbols, nameText)}`, value);
    output.int(index);
  };
}

/** Whether a branch holds a value exactly. Of objects and arrays, it judges only the kind. */
function holds(type: AvroType, value: unknown): boolean {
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
function resembles(type: AvroType, value: unknown): boolean {
  if (isDate(type)) return value instanceof Date;
  if (type.kind === "float" || type.kind === "int" || type.kind === "long") return typeof value === "number";
  return type.kind === "enum" && typeof value === "string";
}

function hasAllKeys(record: AvroRecord, value: Fields): boolean {
  return Object.keys(value).every((key) => record.fields.some(({ name }) => name === key));
}

class Compiler {
  private readonly isRaw: boolean;
  private readonly records = new Map<AvroRecord, Write>();

  constructor(isRaw: boolean) {
    this.isRaw = isRaw;
  }

  writer(type: AvroType): Write {
    const logical = this.isRaw ? null : logicalWriter(type);
    if (logical !== null) return logical;
    switch (type.kind) {
      case "record":
        if (!this.records.has(type))
          this.records.set(type, this.isRaw ? this.rawRecord(type) : this.record(type));
        return this.records.get(type)!;
      case "enum":
        return enumWriter(type);
      case "fixed":
        return (output, value) => {
          if (value instanceof Uint8Array && value.length === type.size) output.fixed(value);
          else throw mismatch(`a Uint8Array of ${type.size} bytes`, value);
        };
      case "array":
        return this.array(this.writer(type.items));
      case "map":
        return this.map(this.writer(type.values));
      case "union":
        return this.isRaw ? this.rawUnion(type) : this.union(type);
      default:
        return scalarWriters[type.kind];
    }
  }

  /** Fields are compiled at the first use, which ends cycles and keeps the stack shallow. */
  private record(record: AvroRecord): Write {
    const { fields } = record;
    const names = fields.map(({ name }) => name);
    // Every object seems to have fields such as `constructor`.
    const inherits = names.some((name) => name in Object.prototype);
    const defaults = new Map<AvroField, ReturnType<typeof defaultWriter>>();
    const writeDefault = (output: AvroOutput, field: AvroField, depth: number): void => {
      if (field.default === undefined) throw new AvroValueError("the field is missing and has no default");
      if (!defaults.has(field)) defaults.set(field, defaultWriter(field));
      defaults.get(field)!(output, depth);
    };
    let writers: Write[] | undefined;
    return (output, value, depth) => {
      if (!isObject(value)) throw mismatch(`an object for the ${typeText(record)}`, value);
      checkDepth(depth);
      output.spend(1 + names.length);
      writers ??= fields.map(({ type }) => this.writer(type));
      const start = output.at;
      let i = 0;
      try {
        for (; i < names.length; i++) {
          const name = names[i]!;
          const isAbsent = inherits && name in Object.prototype && !Object.hasOwn(value, name);
          const item = isAbsent ? undefined : value[name];
          if (item === undefined) writeDefault(output, fields[i]!, depth + 1);
          else writers[i]!(output, item, depth + 1);
        }
      } catch (error) {
        throw inField(error, names[i]!);
      }
      output.endRecord(start);
    };
  }

  private rawRecord({ fields }: AvroRecord): Write {
    let writers: Write[] | undefined;
    return (output, value, depth) => {
      if (!Array.isArray(value) || value.length !== fields.length) {
        throw mismatch(`an array of ${fields.length} fields`, value);
      }
      checkDepth(depth);
      output.spend(1 + fields.length);
      writers ??= fields.map(({ type }) => this.writer(type));
      const start = output.at;
      let i = 0;
      try {
        for (; i < fields.length; i++) writers[i]!(output, value[i], depth + 1);
      } catch (error) {
        throw inField(error, fields[i]!.name);
      }
      output.endRecord(start);
    };
  }

  private array(write: Write): Write {
    return (output, value, depth) => {
      if (!Array.isArray(value)) throw mismatch("an array", value);
      checkDepth(depth);
      const { length } = value;
      output.block(length);
      let i = 0;
      try {
        for (; i < length; i++) write(output, value[i], depth + 1);
      } catch (error) {
        throw inItem(error, i);
      }
      output.byte(0);
    };
  }

  private map(write: Write): Write {
    const { isRaw } = this;
    return (output, value, depth) => {
      if (!(isRaw ? value instanceof Map : isObject(value))) {
        throw mismatch(isRaw ? "a Map" : "a plain object", value);
      }
      checkDepth(depth);
      const keys = isRaw ? [...(value as Map<string, unknown>).keys()] : Object.keys(value as Fields);
      output.block(keys.length);
      for (const key of keys) {
        scalarWriters.string(output, key);
        try {
          write(output, isRaw ? (value as Map<string, unknown>).get(key) : (value as Fields)[key], depth + 1);
        } catch (error) {
          throw inItem(error, key);
        }
      }
      output.byte(0);
    };
  }

  private rawUnion(union: AvroUnion): Write {
    const writers = union.branches.map((branch) => this.writer(branch));
    return (output, given, depth) => {
      const { branch, value } = (given ?? {}) as RawBranch;
      const write = isInt(branch) ? writers[branch] : undefined;
      if (write === undefined) throw mismatch(`a branch of ${typeText(union)}`, given);
      output.int(branch);
      write(output, value, depth);
    };
  }

  private union(union: AvroUnion): Write {
    const { branches } = union;
    const writers = branches.map((branch) => this.writer(branch));
    const nullIndex = branches.findIndex(({ kind }) => kind === "null");
    if (branches.length === 2 && nullIndex >= 0) {
      const write = writers[1 - nullIndex]!;
      return (output, value, depth) => {
        output.byte(2 * (value === null ? nullIndex : 1 - nullIndex));
        if (value !== null) write(output, value, depth);
      };
    }
    const indexes = [...branches.keys()];
    const objects = indexes.filter((i) => branches[i]!.kind === "record" || branches[i]!.kind === "map");
    const decimals = indexes.filter((i) => decimalOf(branches[i]!) !== null);
    const byName = new Map<unknown, number[]>();
    for (const [i, type] of branches.entries()) if (type.kind === "record") byName.set(type.name, [i]);
    const objectCandidates = (value: Fields): number[] => {
      const named = byName.size > 1 ? byName.get(value.$type) : undefined;
      if (named !== undefined) return named;
      // A record that lacks one of the keys would lose it.
      const fitting = objects.filter(
        (i) => branches[i]!.kind !== "record" || hasAllKeys(branches[i]!, value),
      );
      if (fitting.length > 0) return fitting;
      const names = listText([...byName.keys()] as string[], nameText);
      throw mismatch(`$type to be one of ${names}`, value.$type);
    };
    return (output, value, depth) => {
      let index = branches.findIndex((branch) => holds(branch, value));
      if (index < 0)
        index = branches.findIndex((branch) => branch.kind === "float" && resembles(branch, value));
      if (index < 0) index = branches.findLastIndex((branch) => resembles(branch, value));
      if (index < 0) throw mismatch(typeText(union), value);
      let candidates: number[] | null = null;
      if (objects.length > 1 && index === objects[0]) candidates = objectCandidates(value as Fields);
      else if (decimals.length > 1 && index === decimals[0]) candidates = decimals;
      const write = (i: number): void => {
        output.int(i);
        writers[i]!(output, value, depth);
      };
      if (candidates === null) write(index);
      else output.firstOf(candidates, write);
    };
  }
}
