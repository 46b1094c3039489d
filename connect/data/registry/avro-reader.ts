// core: turns an Avro schema into a Connect schema as Confluent's converter does, together with the closures
// that read its values.
import { limits } from "../../../base/limits.ts";
import { setField } from "../../../base/objects.ts";
import { AvroInput, AvroOutput } from "../../../registry/formats/avro/binary.ts";
import { JsonEncoder } from "../../../registry/formats/avro/json-values.ts";
import { int32Of } from "../../../registry/formats/avro/logical.ts";
import { AvroValueError } from "../../../registry/formats/avro/messages.ts";
import {
  type AvroEnum,
  type AvroFixed,
  type AvroPrimitive,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
  isNamed,
  logicalOf,
} from "../../../registry/formats/avro/schema.ts";
import type { Json } from "../../../registry/formats/json-text.ts";
import { DataError } from "../../errors.ts";
import { checkTime, errorInField } from "../json-payload.ts";
import { dateOrCount, isHeldInDate, nestedJson } from "../logical-types.ts";
import { fitInteger, roundToFloat32 } from "../numbers.ts";
import {
  asOptional,
  Decimal,
  dateSchema,
  decimalName,
  decimalSchema,
  type Schema,
  timeSchema,
  timestampSchema,
} from "../schema.ts";
import { avroNames, defaultPrecision } from "./avro-options.ts";
import { RecursiveTypes } from "./recursive-types.ts";

export interface TypeReader {
  readonly schema: Schema;
  /** Throws DataError or AvroValueError. */
  readonly read: (input: AvroInput) => unknown;
}

/** A Connect schema repeats a named type at each use, so a short Avro schema can stand for a huge one. */
const typesMax = 50_000;

const timeSchemas = new Map<string | undefined, Schema>([
  ["date", dateSchema],
  ["time-millis", timeSchema],
  ["timestamp-millis", timestampSchema],
]);

const plainReaders: Readonly<Record<AvroPrimitive["kind"], TypeReader>> = {
  null: { schema: { type: "string", optional: true }, read: () => null },
  boolean: { schema: { type: "boolean" }, read: (input) => input.boolean() },
  int: { schema: { type: "int32" }, read: (input) => input.int() },
  long: { schema: { type: "int64" }, read: (input) => input.long() },
  float: { schema: { type: "float32" }, read: (input) => roundToFloat32(input.float()) },
  double: { schema: { type: "float64" }, read: (input) => input.double() },
  string: { schema: { type: "string" }, read: (input) => input.string() },
  bytes: { schema: { type: "bytes" }, read: (input) => input.copy(input.length()) },
};

/** Adds the field's name to the error of a bad value. */
export function inField(field: string, error: unknown): unknown {
  return errorInField(field, error instanceof AvroValueError ? new DataError(error.message) : error);
}

/** Null unless it is a decimal. Unlike Avro, Connect allows a scale below zero or above the precision. */
export function avroScale(type: AvroType): number | null {
  const isBinary = type.kind === "bytes" || type.kind === "fixed";
  if (!isBinary || type.props.get("logicalType") !== "decimal") return null;
  return type.props.has("scale") ? int32Of(type.props.get("scale")) : 0;
}

export function isMapEntry(type: AvroType): type is AvroRecord {
  if (type.kind !== "record" || type.fields.length !== 2) return false;
  return type.name === avroNames.mapEntry || type.props.get("connect.internal.type") === "MapEntry";
}

const withParameters = (schema: Schema, entries: readonly (readonly [string, string])[]): Schema =>
  entries.length === 0
    ? schema
    : { ...schema, parameters: { ...schema.parameters, ...Object.fromEntries(entries) } };

const textsOf = (json: Json | undefined): [string, string][] =>
  json instanceof Map
    ? [...json].filter((entry): entry is [string, string] => typeof entry[1] === "string")
    : [];

function eachItem(input: AvroInput, read: () => void): void {
  for (let count = input.block(false); count > 0; count = input.block(false)) while (count-- > 0) read();
}

function chosen<T>(choices: readonly T[], index: number, what: string): T {
  if (index >= 0 && index < choices.length) return choices[index]!;
  throw new DataError(`the payload selects ${what} ${index}, but there are ${choices.length}`);
}

function partsOf(type: AvroType): readonly AvroType[] {
  if (type.kind === "record") return type.fields.map((field) => field.type);
  if (type.kind === "union") return type.branches;
  return type.kind === "array" ? [type.items] : type.kind === "map" ? [type.values] : [];
}

export class AvroReaders {
  readonly #hasMetadata: boolean;
  readonly #isEnhanced: boolean;
  readonly #open: AvroRecord[] = [];
  readonly #recursive = new RecursiveTypes<AvroType, AvroInput>(partsOf);
  /** One for all defaults, so that they share its limits. */
  readonly #defaults = new AvroOutput();
  #count = 0;

  constructor(hasMetadata: boolean, isEnhanced: boolean) {
    this.#hasMetadata = hasMetadata;
    this.#isEnhanced = isEnhanced;
  }

  /** Throws DataError. */
  of(root: AvroType): TypeReader {
    const reader = this.#of(root, 0);
    this.#recursive.resolve((type) => this.#of(type, 0).read);
    return reader;
  }

  #of(type: AvroType, depth: number): TypeReader {
    const symbols = type.kind === "enum" ? type.symbols.length : 0;
    this.#count +=
      1 + symbols + (type.kind === "union" ? 0 : textsOf(type.props.get("connect.parameters")).length);
    if (this.#count > typesMax || depth > limits.schemaDepthMax) {
      throw new DataError("the schema is too large or too deep once its named types are spelled out");
    }
    if (type.kind === "union") return this.#union(type, depth);
    if (type.kind === "record" && this.#recursive.contains(type, this.#open.at(-1))) {
      return { schema: nestedJson, read: this.#recursive.textOf(type, depth) };
    }
    const base = this.#base(type, depth);
    const reader = { read: base.read, schema: this.#annotated(base.schema, type) };
    return this.#withDefault(reader, type, type.props.get("connect.default"));
  }

  #base(type: Exclude<AvroType, AvroUnion>, depth: number): TypeReader {
    if (type.kind === "record") return this.#record(type, depth);
    if (type.kind === "enum") return this.#enum(type);
    if (type.kind === "bytes" || type.kind === "fixed") return this.#binary(type);
    if (type.kind === "map") {
      const values = this.#of(type.values, depth + 1);
      return {
        schema: { type: "map", keys: { type: "string" }, values: values.schema },
        read(input) {
          const map: Record<string, unknown> = {};
          eachItem(input, () => setField(map, input.string(), values.read(input)));
          return map;
        },
      };
    }
    if (type.kind === "array") return this.#array(type.items, depth);
    const plain = plainReaders[type.kind];
    const time = timeSchemas.get(logicalOf(type)?.name);
    if (time !== undefined) {
      return {
        schema: time,
        read: (input) => dateOrCount(checkTime(plain.read(input) as number, time), time),
      };
    }
    const small = type.props.get("connect.type");
    if (type.kind !== "int" || (small !== "int8" && small !== "int16")) return plain;
    return { schema: { type: small }, read: (input) => fitInteger(input.int(), small) };
  }

  #binary(type: AvroPrimitive | AvroFixed): TypeReader {
    const size = type.kind === "fixed" ? type.size : null;
    const sized: [string, string][] = size === null ? [] : [[avroNames.fixedSize, String(size)]];
    const read = (input: AvroInput): Uint8Array => input.copy(size ?? input.length());
    const scale = avroScale(type);
    if (scale === null) return { schema: withParameters({ type: "bytes" }, sized), read };
    const precision = int32Of(type.props.get("precision")) ?? defaultPrecision;
    if (precision !== defaultPrecision) sized.unshift([avroNames.precision, String(precision)]);
    return {
      schema: withParameters(decimalSchema(scale), sized),
      read: (input) => Decimal.fromBytes(read(input), scale),
    };
  }

  #enum({ name, shortName, symbols, doc, default: fallback }: AvroEnum): TypeReader {
    const parameters: [string, string][] = [];
    if (this.#hasMetadata && doc !== null) parameters.push([avroNames.enumDoc + shortName, doc]);
    if (this.#hasMetadata && fallback !== null)
      parameters.push([avroNames.enumDefault + shortName, fallback]);
    parameters.push([avroNames.enum, name]);
    for (const symbol of symbols) parameters.push([`${avroNames.enum}.${symbol}`, symbol]);
    return {
      schema: withParameters({ type: "string" }, parameters),
      read: (input) => chosen(symbols, input.int(), "the symbol"),
    };
  }

  #array(type: AvroType, depth: number): TypeReader {
    if (!isMapEntry(type)) {
      const items = this.#of(type, depth + 1);
      return {
        schema: { type: "array", items: items.schema },
        read(input) {
          const list: unknown[] = [];
          eachItem(input, () => void list.push(items.read(input)));
          return list;
        },
      };
    }
    const keys = this.#of(type.fields[0]!.type, depth + 1);
    const values = this.#of(type.fields[1]!.type, depth + 1);
    return {
      schema: { type: "map", keys: keys.schema, values: values.schema },
      read(input) {
        const map = new Map<unknown, unknown>();
        eachItem(input, () => void map.set(keys.read(input), values.read(input)));
        return keys.schema.type === "string" && !map.has(null) ? Object.fromEntries(map) : map;
      },
    };
  }

  #record(type: AvroRecord, depth: number): TypeReader {
    this.#open.push(type);
    const docs: [string, string][] = type.doc === null ? [] : [[avroNames.recordDoc, type.doc]];
    const members = type.fields.map(({ name: field, type: own, doc, default: fallback }) => {
      if (doc !== null) docs.push([avroNames.fieldDoc + field, doc]);
      const plain = this.#of(own, depth + 1);
      const { schema, read } = this.#withDefault(plain, own, fallback);
      const isOfField =
        this.#hasMetadata && schema.default !== undefined && plain.schema.default === undefined;
      return {
        field,
        read,
        schema: withParameters(schema, isOfField ? [[avroNames.fieldDefault, "true"]] : []),
      };
    });
    this.#open.pop();
    const fields = members.map(({ field, schema }) => ({ field, schema }));
    return {
      schema: withParameters({ type: "struct", fields }, this.#hasMetadata ? docs : []),
      read(input) {
        input.spend(members.length + 1);
        const start = input.at;
        const struct: Record<string, unknown> = {};
        for (const { field, read } of members) {
          try {
            setField(struct, field, read(input));
          } catch (error) {
            throw inField(field, error);
          }
        }
        input.endRecord(start);
        return struct;
      },
    };
  }

  #union({ branches }: AvroUnion, depth: number): TypeReader {
    const readers = branches.map((type) => {
      const { schema, read } = this.#of(type, depth + 1);
      const field = isNamed(type) ? (this.#isEnhanced ? type.name : type.shortName) : type.kind;
      return { field, schema, read, isNull: type.kind === "null" };
    });
    const others = readers.filter(({ isNull }) => !isNull);
    const isOptional = others.length < readers.length;
    const branchOf = (input: AvroInput) => chosen(readers, input.int(), "the union's branch");
    if (others.length <= 1) {
      const { schema } = others[0] ?? plainReaders.null;
      return {
        schema: isOptional ? asOptional(schema) : schema,
        read: (input) => branchOf(input).read(input),
      };
    }
    const fields = others.map(({ field, schema }) => ({ field, schema: asOptional(schema) }));
    if (new Set(fields.map(({ field }) => field)).size < fields.length) {
      throw new DataError(
        "two branches of a union have the same name; set enhanced.avro.schema.support=true",
      );
    }
    return {
      schema: { type: "struct", ...(isOptional && { optional: true }), name: avroNames.union, fields },
      read(input) {
        const branch = branchOf(input);
        if (branch.isNull) return null;
        input.spend(others.length);
        const struct: Record<string, unknown> = {};
        for (const other of others)
          setField(struct, other.field, other === branch ? other.read(input) : null);
        return struct;
      },
    };
  }

  #annotated(base: Schema, type: Exclude<AvroType, AvroUnion>): Schema {
    const text = (key: string): string | undefined => {
      const value = this.#hasMetadata ? type.props.get(key) : undefined;
      return typeof value === "string" ? value : undefined;
    };
    const given = text("connect.name") ?? (isNamed(type) ? type.name : undefined);
    // Kafka's logical types imply a class of value, such as Date. Only Avro's `logicalType` produces those,
    // so the name alone is not taken over.
    const isUsable = given !== undefined && !given.startsWith(avroNames.unnamed) && !isKafkaType(given);
    const name = base.name ?? (isUsable ? given : undefined);
    const doc = text("connect.doc");
    const version = int32Of(type.props.get("connect.version"));
    const schema = {
      ...base,
      ...(name !== undefined && { name }),
      ...(version !== null && { version }),
      ...(doc !== undefined && { doc }),
    };
    const own = this.#hasMetadata ? textsOf(type.props.get("connect.parameters")) : [];
    return withParameters(schema, [
      ...own.filter(([key]) => key !== "scale" || base.name !== decimalName),
      ...textsOf(type.props).filter(([key]) => key.startsWith("avro")),
    ]);
  }

  /** A stored schema may have a default that does not fit. It is left out. */
  #withDefault(reader: TypeReader, type: AvroType, json: Json | undefined): TypeReader {
    if (json === undefined || json === null) return reader;
    const output = this.#defaults;
    try {
      output.at = 0;
      new JsonEncoder(output, "default").write(type, json, 0);
      this.#count += output.at >> 6;
      const value = reader.read(new AvroInput(output.result()));
      return { read: reader.read, schema: { ...reader.schema, default: value } };
    } catch (error) {
      if (error instanceof DataError || error instanceof AvroValueError) return reader;
      throw error;
    }
  }
}

const isKafkaType = (name: string): boolean => name === decimalName || isHeldInDate({ type: "int64", name });
