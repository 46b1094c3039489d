// core: turns an Avro schema into closures that check and encode values.
import { Decimal } from "../../../base/decimal.ts";
import { AvroInput, AvroOutput, checkDepth } from "./binary.ts";
import {
  type Fields,
  hasAllKeys,
  hasRivalPrimitives,
  holds,
  isBigLong,
  isInt,
  isObject,
  markOfBranch,
  markOfItem,
  markOfObject,
  marksOfItems,
  resembles,
} from "./branches.ts";
import { defaultWriter } from "./json-values.ts";
import { unitsOfDate, writeDecimal } from "./logical.ts";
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

/** `mark` names the union's branch that a primitive was read from. */
type Write = (output: AvroOutput, value: unknown, depth: number, mark?: string) => void;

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

export function withLength(payload: Uint8Array): Uint8Array {
  const output = new AvroOutput();
  output.sized(payload);
  return output.result();
}

export function withoutLength(datum: Uint8Array): Uint8Array {
  return datum.subarray(datum.length - new AvroInput(datum).length());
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

/** A program may have changed a marked value so that only another branch holds it. */
function preferring(marked: number, indexes: number[]): number[] {
  return indexes.includes(marked) ? [marked, ...indexes.filter((index) => index !== marked)] : indexes;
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
        return this.array(type.items);
      case "map":
        return this.map(type.values);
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
    const mayHaveMarks = fields.some(({ type }) => hasRivalPrimitives(type));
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
      const marks = mayHaveMarks ? marksOfItems(value) : undefined;
      const start = output.at;
      let i = 0;
      try {
        for (; i < names.length; i++) {
          const name = names[i]!;
          const isAbsent = inherits && name in Object.prototype && !Object.hasOwn(value, name);
          const item = isAbsent ? undefined : value[name];
          if (item === undefined) writeDefault(output, fields[i]!, depth + 1);
          else writers[i]!(output, item, depth + 1, markOfItem(marks, name, item));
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

  private array(items: AvroType): Write {
    const write = this.writer(items);
    const mayHaveMarks = hasRivalPrimitives(items);
    return (output, value, depth) => {
      if (!Array.isArray(value)) throw mismatch("an array", value);
      checkDepth(depth);
      const { length } = value;
      output.block(length);
      const marks = mayHaveMarks ? marksOfItems(value) : undefined;
      let i = 0;
      try {
        for (; i < length; i++) write(output, value[i], depth + 1, markOfItem(marks, i, value[i]));
      } catch (error) {
        throw inItem(error, i);
      }
      output.byte(0);
    };
  }

  private map(values: AvroType): Write {
    const write = this.writer(values);
    const mayHaveMarks = hasRivalPrimitives(values);
    const { isRaw } = this;
    return (output, value, depth) => {
      if (!(isRaw ? value instanceof Map : isObject(value))) {
        throw mismatch(isRaw ? "a Map" : "a plain object", value);
      }
      checkDepth(depth);
      const keys = isRaw ? [...(value as Map<string, unknown>).keys()] : Object.keys(value as Fields);
      output.block(keys.length);
      const marks = mayHaveMarks ? marksOfItems(value as object) : undefined;
      for (const key of keys) {
        scalarWriters.string(output, key);
        try {
          const item = isRaw ? (value as Map<string, unknown>).get(key) : (value as Fields)[key];
          write(output, item, depth + 1, markOfItem(marks, key, item));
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
    const objectCandidates = (value: Fields, marked: number): number[] => {
      const named = byName.size > 1 && marked < 0 ? byName.get(value.$type) : undefined;
      if (named !== undefined) return named;
      // A record that lacks one of the keys would lose it.
      const fitting = objects.filter(
        (i) => branches[i]!.kind !== "record" || hasAllKeys(branches[i]!, value),
      );
      if (fitting.length > 0) return preferring(marked, fitting);
      const names = listText([...byName.keys()] as string[], nameText);
      throw mismatch(`$type to be one of ${names}`, value.$type);
    };
    const byKey = new Map(branches.map((type, i) => [markOfBranch(type), i]));
    const markedIndex = (value: unknown, given: string | undefined): number => {
      const mark = typeof value === "object" && value !== null ? markOfObject(value) : given;
      const index = mark === undefined ? -1 : (byKey.get(mark) ?? -1);
      return index >= 0 && holds(branches[index]!, value) ? index : -1;
    };
    return (output, value, depth, mark) => {
      const marked = markedIndex(value, mark);
      let index = marked >= 0 ? marked : branches.findIndex((branch) => holds(branch, value));
      if (index < 0)
        index = branches.findIndex((branch) => branch.kind === "float" && resembles(branch, value));
      if (index < 0) index = branches.findLastIndex((branch) => resembles(branch, value));
      if (index < 0) throw mismatch(typeText(union), value);
      let candidates: number[] | null = null;
      if (objects.length > 1 && isObject(value)) candidates = objectCandidates(value, marked);
      else if (decimals.length > 1 && value instanceof Decimal) candidates = preferring(marked, decimals);
      const write = (i: number): void => {
        output.int(i);
        writers[i]!(output, value, depth);
      };
      if (candidates === null) write(index);
      else output.firstOf(candidates, write);
    };
  }
}
