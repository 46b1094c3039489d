// core: turns a writer's and a reader's Avro schema into closures that decode values.
//
// Reading is more tolerant than the compatibility check: names of types need not match outside a union, and a
// mismatch fails only the values that reach it.
import { countDecoded } from "../../../base/decoding-budget.ts";
import { setField } from "../../../base/objects.ts";
import { AvroInput, checkDepth } from "./binary.ts";
import { ambiguityTest, type Fields, markItem, markObject, markOfBranch } from "./branches.ts";
import { withLength } from "./encoder.ts";
import { defaultBytes } from "./json-values.ts";
import {
  binaryMeaning,
  convertTime,
  dayMs,
  decimalOfText,
  exactFloat,
  fitsPrecision,
  readDecimal,
  writtenScale,
} from "./logical.ts";
import { kindsMatch, matchBranch, matchFields } from "./matching.ts";
import { AvroValueError, inField, inItem, nameText, typeText } from "./messages.ts";
import {
  type AvroEnum,
  type AvroField,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  decimalOf,
  isDate,
  isTagged,
  timeOf,
  type ValueForm,
} from "./schema.ts";

type Read = (input: AvroInput, depth: number) => unknown;

/** Throws DataError, which names the field. As in Java, bytes after the value are ignored. */
export type AvroDecode = (bytes: Uint8Array, start?: number) => unknown;

const dateMsMax = 8.64e15;
const addedKeysMax = 20;

/** Reads one value in Avro's binary encoding, as in a file, and moves the input past it. */
export function datumReader(
  writer: AvroType,
  reader: AvroType,
  form: ValueForm,
): (input: AvroInput) => unknown {
  const read = new Compiler(form).reader(writer, reader);
  return (input) => {
    input.mark = null;
    return read(input, 0);
  };
}

/** For a Kafka record, in which a schema `"bytes"` has no length before its bytes. */
export function payloadDecoder(writer: AvroType, reader: AvroType, form: ValueForm): AvroDecode {
  const read = new Compiler(form).reader(writer, reader);
  if (writer.kind !== "bytes") return (bytes, start = 0) => read(AvroInput.ofPayload(bytes, start), 0);
  return (bytes, start = 0) => read(new AvroInput(withLength(bytes.subarray(start))), 0);
}

function failing(problem: () => string): Read {
  return () => {
    throw new AvroValueError(problem());
  };
}

function unreadable(writer: AvroType, reader: AvroType): Read {
  return failing(() => `it was written as ${typeText(writer)}, which cannot be read as ${typeText(reader)}`);
}

function badIndex(index: number, count: number, what: string): AvroValueError {
  return new AvroValueError(`the payload has the index ${index}, but there are ${count} ${what}`);
}

/** True only if that is certain without following names. */
function takesBytes(type: AvroType, depth = 0): boolean {
  if (type.kind === "fixed") return type.size > 0;
  if (type.kind !== "record") return type.kind !== "null";
  return depth === 0 && type.fields.length > 0 && takesBytes(type.fields[0]!.type, 1);
}

function keepMark(input: AvroInput, container: object, key: string | number, value: unknown): void {
  markItem(container, key, value, input.mark!);
  input.mark = null;
}

const readNull: Read = () => null;
const readBoolean: Read = (input) => input.boolean();
const readInt = (input: AvroInput): number => input.int();
const readLong = (input: AvroInput): number | bigint => input.long();
const readFloat: Read = (input) => input.float();
const readDouble: Read = (input) => input.double();
const readString = (input: AvroInput): string => input.string();
const skipBytes = (input: AvroInput): string => {
  input.take(input.length());
  return "";
};
const readBytes: Read = (input) => input.copy(input.length());

function enumReader(writer: AvroEnum, reader: AvroEnum): Read {
  const symbols = writer.symbols.map((symbol) => (reader.indexes.has(symbol) ? symbol : reader.default));
  return (input) => {
    const index = input.int();
    const symbol = symbols[index];
    if (typeof symbol === "string") return symbol;
    if (symbol === undefined) throw badIndex(index, symbols.length, "symbols");
    const problem = `the ${typeText(reader)} has no symbol ${nameText(writer.symbols[index]!)}`;
    throw new AvroValueError(`${problem}. Add it, or give the enum a default`);
  };
}

/** The steps that read a record: the writer's fields in their order, and then the reader's defaults. */
interface Plan {
  readonly reads: readonly Read[];
  readonly names: readonly string[];
  /** The index of the reader's field, or -1 to drop the value. */
  readonly targets: readonly number[];
  readonly create: () => Fields;
}

/** Makes the objects of one record, so that their keys end up in the order of `entries`. */
function creator(entries: readonly [string, unknown][], assigned: readonly string[]): () => Fields {
  const template = Object.fromEntries(entries);
  const isInOrder = entries.every(([key], i) => key === assigned[i] && !(key in Object.prototype));
  // In a copy, `__proto__` is an ordinary key, and many keys do not make V8 switch to a slow dictionary.
  if (!isInOrder || entries.length > addedKeysMax) return () => ({ ...template });
  // Copying is slow once a program has several records. A constructor learns how much room its objects need.
  function Plain(): void {}
  Plain.prototype = Object.prototype;
  return () => new (Plain as unknown as new () => Fields)();
}

class Compiler {
  private readonly form: ValueForm;
  private readonly named = new Map<AvroType, Map<AvroType, [plain?: Read, tagged?: Read]>>();
  private readonly readText: (input: AvroInput) => string;
  private skipping: Compiler | undefined;

  constructor(form: ValueForm, readText = readString) {
    this.readText = readText;
    this.form = form;
  }

  reader(writer: AvroType, reader: AvroType, hasTag = false): Read {
    if (writer.kind === "union") return this.writtenUnion(writer, reader);
    if (reader.kind === "union") return this.branch(writer, reader, isTagged(reader));
    if (!kindsMatch(reader, writer)) return unreadable(writer, reader);
    switch (writer.kind) {
      case "null":
        return readNull;
      case "boolean":
        return readBoolean;
      case "int":
      case "long":
        return this.integer(writer, reader);
      case "float":
        return readFloat;
      case "double":
        return readDouble;
      case "string":
      case "bytes":
      case "fixed":
        return this.bytes(writer, reader);
      case "array":
        return this.array(writer.items, (reader as typeof writer).items);
      case "map":
        return this.map(writer.values, (reader as typeof writer).values);
      case "enum":
        return this.once(writer, reader, false, () => enumReader(writer, reader as AvroEnum));
      case "record":
        return this.once(writer, reader, hasTag, () => this.record(writer, reader as AvroRecord, hasTag));
    }
  }

  private once(writer: AvroType, reader: AvroType, hasTag: boolean, compile: () => Read): Read {
    if (!this.named.has(writer)) this.named.set(writer, new Map());
    const readers = this.named.get(writer)!;
    if (!readers.has(reader)) readers.set(reader, []);
    return (readers.get(reader)![hasTag ? 1 : 0] ??= compile());
  }

  private integer(writer: AvroType, reader: AvroType): Read {
    const { form } = this;
    const written = writer.kind === "int" ? readInt : readLong;
    const { kind } = reader;
    if (kind === "float" || kind === "double") {
      const round = kind === "float" ? Math.fround : Number;
      return form === "raw"
        ? (input) => round(Number(written(input)))
        : (input) => exactFloat(written(input), kind);
    }
    if (form === "raw") return written;
    const from = timeOf(writer);
    const to = timeOf(reader);
    const isConverted = from !== null && to !== null && from.name !== to.name;
    const read = isConverted ? (input: AvroInput) => convertTime(written(input), from, to) : written;
    if (isDate(reader)) {
      const unitMs = reader.kind === "int" ? dayMs : 1;
      return (input) => {
        const value = read(input);
        const ms = Number(value) * unitMs;
        if (Math.abs(ms) <= dateMsMax) return new Date(ms);
        if (form === "bySize") return value;
        throw new AvroValueError(`${value} is beyond the range of a Date. Read it without its logicalType`);
      };
    }
    if (reader.kind === "int") return read;
    if (form === "bigint" || to?.unitNanos === 1n) return (input) => BigInt(read(input));
    if (form === "bySize") return read;
    return (input) => {
      const value = isConverted ? read(input) : input.long();
      if (typeof value === "number") return value;
      throw new AvroValueError(`${value} is too large for a number. Use the option longs: "bigint"`);
    };
  }

  private bytes(writer: AvroType, reader: AvroType): Read {
    const size = writer.kind === "fixed" ? writer.size : null;
    if (reader.kind === "fixed" && reader.size !== size) {
      return failing(() => `it was written with ${size} bytes, which cannot be read as ${reader.size}`);
    }
    const from = binaryMeaning(writer);
    const to = binaryMeaning(reader);
    const decimal = this.form === "raw" ? null : decimalOf(reader);
    // With the reader's scale, 12.34 could become 1.234.
    const scale = writtenScale(writer);
    if (from === "text" && decimal !== null) return (input) => decimalOfText(input.string());
    if (scale !== null && to === "text") return (input) => String(readDecimal(input, input.length(), scale));
    if (from !== null && to !== null && from !== to) {
      return failing(() => `it was written as ${from}, which cannot be read as ${to}`);
    }
    // An invalid decimal is read as bytes, which carry no scale.
    if (
      this.form !== "raw" &&
      decimal === null &&
      scale !== null &&
      scale !== (writtenScale(reader) ?? scale)
    ) {
      return failing(() => `it was written with the scale ${scale}. Read it as a valid decimal`);
    }
    if (to === "text") return this.readText;
    if (decimal === null) return size === null ? readBytes : (input) => input.copy(size);
    if (scale !== null) return (input) => readDecimal(input, size ?? input.length(), scale);
    return (input) => {
      const value = readDecimal(input, size ?? input.length(), decimal.scale);
      if (fitsPrecision(value, decimal)) return value;
      const problem = `it was written as plain bytes, which are no decimal of ${decimal.precision} digits`;
      throw new AvroValueError(`${problem}. Read it without its logicalType`);
    };
  }

  private writtenUnion(writer: AvroUnion, reader: AvroType): Read {
    const hasTags = reader.kind === "union" && isTagged(reader);
    const { branches } = writer;
    const reads: (Read | undefined)[] = branches.map(() => undefined);
    return (input, depth) => {
      const index = input.int();
      if (index < 0 || index >= reads.length) throw badIndex(index, reads.length, "branches");
      const read = (reads[index] ??=
        reader.kind === "union"
          ? this.branch(branches[index]!, reader, hasTags)
          : this.reader(branches[index]!, reader));
      return read(input, depth);
    };
  }

  private branch(writer: AvroType, reader: AvroUnion, hasTags: boolean): Read {
    const branch = matchBranch(reader, writer);
    if (branch < 0) return unreadable(writer, reader);
    const type = reader.branches[branch]!;
    const read = this.reader(writer, type, hasTags);
    if (this.form === "raw") return (input, depth) => ({ branch, value: read(input, depth) });
    const isAmbiguous = ambiguityTest(reader, type);
    if (isAmbiguous === null) return read;
    const key = markOfBranch(type);
    return (input, depth) => {
      const value = read(input, depth);
      if (!isAmbiguous(value)) return value;
      if (typeof value === "object") markObject(value!, type);
      else input.mark = key;
      return value;
    };
  }

  private array(writer: AvroType, reader: AvroType): Read {
    const read = this.reader(writer, reader);
    const hasBytes = takesBytes(writer);
    return (input, depth) => {
      checkDepth(depth);
      const items: unknown[] = [];
      for (let count = input.block(hasBytes); count > 0; count = input.block(hasBytes)) {
        try {
          for (; count > 0; count--) {
            items.push(read(input, depth + 1));
            if (input.mark !== null) keepMark(input, items, items.length - 1, items.at(-1));
          }
        } catch (error) {
          throw inItem(error, items.length);
        }
      }
      return items;
    };
  }

  private map(writer: AvroType, reader: AvroType): Read {
    const read = this.reader(writer, reader);
    const { readText } = this;
    const isRaw = this.form === "raw";
    return (input, depth) => {
      checkDepth(depth);
      const entries = isRaw ? new Map<string, unknown>() : {};
      for (let count = input.block(true); count > 0; count = input.block(true)) {
        for (; count > 0; count--) {
          const key = readText(input);
          try {
            const value = read(input, depth + 1);
            if (isRaw) (entries as Map<string, unknown>).set(key, value);
            else setField(entries, key, value);
            if (input.mark !== null) keepMark(input, entries, key, value);
          } catch (error) {
            throw inItem(error, key);
          }
        }
      }
      return entries;
    };
  }

  /** The plan is made at the first use, which ends cycles and keeps the stack shallow. */
  private record(writer: AvroRecord, reader: AvroRecord, hasTag: boolean): Read {
    const isRaw = this.form === "raw";
    let plan: Plan | undefined;
    return (input, depth) => {
      const { reads, names, targets, create } = (plan ??= this.plan(writer, reader, hasTag));
      checkDepth(depth);
      // The reader's defaults cost nothing, or adding a field could make a stored value unreadable.
      input.spend(1 + writer.fields.length);
      if (reads.length > writer.fields.length) countDecoded(reads.length - writer.fields.length);
      const start = input.at;
      let result: unknown;
      let i = 0;
      try {
        if (isRaw) {
          const values = new Array<unknown>(reader.fields.length);
          for (; i < reads.length; i++) {
            const value = reads[i]!(input, depth + 1);
            if (targets[i]! >= 0) values[targets[i]!] = value;
          }
          result = values;
        } else {
          const record = create();
          for (; i < reads.length; i++) {
            const value = reads[i]!(input, depth + 1);
            if (targets[i]! >= 0) record[names[i]!] = value;
            if (input.mark !== null) keepMark(input, record, names[i]!, value);
          }
          result = record;
        }
      } catch (error) {
        throw inField(error, names[i]!);
      }
      input.endRecord(start);
      return result;
    };
  }

  private plan(writer: AvroRecord, reader: AvroRecord, hasTag: boolean): Plan {
    const matches = matchFields(reader, writer);
    const targetOf = new Map(matches.map((field, target) => [field, target]));
    const steps = writer.fields.map((field) => {
      const target = targetOf.get(field) ?? -1;
      const { name, type } = reader.fields[target] ?? field;
      // Raw values need no conversion that could fail.
      const compiler = target >= 0 ? this : (this.skipping ??= new Compiler("raw", skipBytes));
      return { name, target, read: compiler.reader(field.type, type) };
    });
    for (const [target, field] of reader.fields.entries()) {
      if (matches[target] === undefined) steps.push({ name: field.name, target, read: this.default(field) });
    }
    const assigned = steps.filter(({ target }) => target >= 0).map(({ name }) => name);
    const entries = reader.fields.map(({ name }): [string, unknown] => [name, null]);
    return {
      reads: steps.map(({ read }) => read),
      names: steps.map(({ name }) => name),
      targets: steps.map(({ target }) => target),
      create: creator(hasTag ? [["$type", reader.name], ...entries] : entries, assigned),
    };
  }

  private default(field: AvroField): Read {
    if (field.default === undefined) {
      return failing(() => "the writer's schema lacks this field, and it has no default. Give it one");
    }
    const read = this.reader(field.type, field.type);
    let bytes: Uint8Array | undefined;
    let constant: unknown;
    return () => {
      if (constant !== undefined) return constant;
      bytes ??= defaultBytes(field);
      // Each record gets its own array or object, since a program may change it.
      const value = read(new AvroInput(bytes), 0);
      if (typeof value !== "object" || value === null) constant = value;
      return value;
    };
  }
}
