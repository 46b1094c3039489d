// core: builds the closures that write values of a Connect schema with an Avro schema. That is usually the
// one made from it, but may be any that can hold its values: fields are matched by name.
import { quoted } from "../../../base/quoted.ts";
import type { AvroOutput } from "../../../registry/formats/avro/binary.ts";
import { defaultWriter } from "../../../registry/formats/avro/json-values.ts";
import { pad } from "../../../registry/formats/avro/logical.ts";
import {
  type AvroField,
  type AvroRecord,
  type AvroType,
  isNamed,
  timeOf,
} from "../../../registry/formats/avro/schema.ts";
import { DataError } from "../../errors.ts";
import { jsonForm } from "../json-form.ts";
import { checkTime, dateCount, fitDecimal, listItems, mapEntries, orDefault } from "../json-payload.ts";
import { asStruct, isEventEnvelope, isEventSource, isHeldInDate, temporalType } from "../logical-types.ts";
import { fitFloat, fitInteger, typeMismatch } from "../numbers.ts";
import { type Raise, stop } from "../raise.ts";
import { decimalName, getField, isNull, isObject, type Schema } from "../schema.ts";
import { type AvroOptions, avroNames, scrubbedName, simpleAvroName } from "./avro-options.ts";
import { avroScale, inField, isMapEntry } from "./avro-reader.ts";
import { nullFormat } from "./registry-options.ts";

/** Throws DataError or AvroValueError. */
export type Write = (output: AvroOutput, value: unknown) => void;

const integerKinds = ["int", "long", "double"] as const;

/** The Avro types that hold each Connect type without loss, the closest first. */
const kindsFor: Readonly<Record<Schema["type"], readonly AvroType["kind"][]>> = {
  int8: [...integerKinds, "float"],
  int16: [...integerKinds, "float"],
  int32: integerKinds,
  int64: ["long"],
  float32: ["float", "double"],
  float64: ["double"],
  boolean: ["boolean"],
  string: ["string", "enum"],
  bytes: ["bytes", "fixed"],
  array: ["array"],
  map: ["map", "array"],
  struct: ["record"],
};

function textOf(value: unknown): string {
  const text = value instanceof Date || value instanceof URL ? jsonForm(value) : value;
  if (typeof text !== "string") throw typeMismatch(value, "string");
  if (!text.isWellFormed()) throw new DataError("the string contains half of a surrogate pair");
  return text;
}

function integerWriter(schema: Schema, type: AvroType): Write {
  const unit = temporalType(schema)?.unit;
  const time = timeOf(type);
  if (unit && time && unit !== time.unitNanos) {
    throw new DataError(`${schema.name} has another unit than ${time.name}`);
  }
  const takesDates = schema.name === undefined || isHeldInDate(schema);
  return (output, value) => {
    const given = takesDates && value instanceof Date ? dateCount(value, schema) : value;
    const count = checkTime(fitInteger(given, schema.type), schema);
    if (typeof count === "bigint") output.bigLong(count);
    else if (type.kind === "float") output.float(count);
    else if (type.kind === "double") output.double(count);
    else output.long(count);
  };
}

function binaryWriter(schema: Schema, type: AvroType): Write {
  const scale = avroScale(type);
  const size = type.kind === "fixed" ? type.size : null;
  if ((schema.name === decimalName) !== (scale !== null)) {
    throw new DataError("a decimal and plain bytes cannot stand for each other");
  }
  const bytesOf = (value: unknown): Uint8Array => {
    if (scale === null && value instanceof Uint8Array) return value;
    if (scale === null) throw typeMismatch(value, "bytes");
    return fitDecimal(value, scale).toBytes();
  };
  return (output, value) => {
    const bytes = bytesOf(value);
    if (size === null) return output.sized(bytes);
    if (scale === null ? bytes.length !== size : bytes.length > size) {
      throw new DataError(`${bytes.length} bytes do not fit a fixed type of ${size}`);
    }
    pad(output, size - bytes.length, bytes[0]! > 0x7f ? 0xff : 0);
    output.fixed(bytes);
  };
}

function listWriter(itemsOf: (value: unknown) => readonly unknown[], write: Write): Write {
  return (output, value) => {
    const items = itemsOf(value);
    output.block(items.length);
    for (const item of items) write(output, item);
    output.byte(0);
  };
}

export class AvroWriters {
  readonly #format: { readonly replacesNull: boolean | null };
  readonly #scrubs: boolean;
  readonly #raise: Raise;

  constructor(options: AvroOptions) {
    this.#format = nullFormat(options);
    this.#scrubs = options["scrub.invalid.names"];
    this.#raise = options.raise ?? stop;
  }

  #name(name: string): string {
    return this.#scrubs ? scrubbedName(name) : name;
  }

  /** Throws DataError if `type` cannot hold the values of `schema`. */
  of(schema: Schema, type: AvroType): Write {
    const branches = type.kind === "union" ? type.branches : [type];
    const nullIndex = branches.findIndex(({ kind }) => kind === "null");
    const isUnion = schema.type === "struct" && schema.name === avroNames.union;
    const write = isUnion ? this.#union(schema, type) : this.#branch(schema, type);
    return (output, given) => {
      const value = orDefault(given, schema, this.#format);
      if (value !== null) return write(output, value);
      if (nullIndex < 0) throw new DataError("the Avro schema does not allow null");
      if (type.kind === "union") output.int(nullIndex);
    };
  }

  /** `member` is the field of a union's struct, which is named after its branch. */
  #branch(schema: Schema, type: AvroType, member?: string): Write {
    const branches = type.kind === "union" ? type.branches : [type];
    const fitting = kindsFor[schema.type].flatMap((kind) => branches.filter((one) => one.kind === kind));
    const fullName =
      schema.name
        ?.split(".")
        .map((part) => this.#name(part))
        .join(".") ?? "";
    const branch =
      fitting.find((one) => (isNamed(one) ? one.name : one.kind) === member) ??
      fitting.find((one) => isNamed(one) && one.name === fullName) ??
      fitting.find((one) => isNamed(one) && one.shortName === simpleAvroName(fullName)) ??
      fitting.find((one) => isNamed(one) && one.shortName === member) ??
      fitting[0];
    if (branch === undefined) {
      throw new DataError(
        `Avro's ${branches.map(({ kind }) => kind).join(" or ")} cannot hold every ${schema.type}`,
      );
    }
    const write = this.#plain(schema, branch);
    if (type.kind !== "union") return write;
    const index = branches.indexOf(branch);
    return (output, value) => {
      output.int(index);
      write(output, value);
    };
  }

  #union({ fields = [] }: Schema, type: AvroType): Write {
    const members = fields.map(({ field, schema }) => ({ field, write: this.#branch(schema, type, field) }));
    return (output, value) => {
      if (!isObject(value)) throw typeMismatch(value, "struct");
      const set = members.filter(({ field }) => !isNull(getField(value, field)));
      if (set.length !== 1) throw new DataError(`a union needs one field with a value, not ${set.length}`);
      output.spend(members.length);
      set[0]!.write(output, getField(value, set[0]!.field));
    };
  }

  #plain(schema: Schema, type: AvroType): Write {
    if (type.kind === "record") return this.#record(schema, type);
    if (type.kind === "bytes" || type.kind === "fixed") return binaryWriter(schema, type);
    if (schema.type === "map") return this.#map(schema, type);
    if (type.kind === "array") return listWriter(listItems, this.of(schema.items!, type.items));
    if (type.kind === "string") return (output, value) => output.string(textOf(value));
    if (type.kind === "enum") {
      return (output, value) => {
        const index = type.indexes.get(textOf(value));
        if (index === undefined)
          throw new DataError(`${quoted(textOf(value))} is not a symbol of ${type.name}`);
        output.int(index);
      };
    }
    if (type.kind === "boolean") {
      return (output, value) => {
        if (typeof value !== "boolean") throw typeMismatch(value, "boolean");
        output.byte(Number(value));
      };
    }
    if (schema.type.startsWith("int")) return integerWriter(schema, type);
    if (type.kind === "float") return (output, value) => output.float(fitFloat(value, "float32"));
    return (output, value) => output.double(fitFloat(value, schema.type));
  }

  #map({ keys, values }: Schema, type: AvroType): Write {
    const isEntries = type.kind === "array" && isMapEntry(type.items);
    if (!isEntries && type.kind !== "map") throw new DataError("an array cannot hold a map");
    const [keyType, valueType] =
      type.kind === "map"
        ? [{ kind: "string", props: new Map(), logical: null } as const, type.values]
        : (type.items as AvroRecord).fields.map((field) => field.type);
    const writeKey = this.of(keys!, keyType!);
    const writeValue = this.of(values!, valueType!);
    return listWriter(mapEntries, (output, entry) => {
      writeKey(output, (entry as unknown[])[0]);
      writeValue(output, (entry as unknown[])[1]);
    });
  }

  #record(schema: Schema, type: AvroRecord): Write {
    const { fields = [] } = schema;
    const byName = new Map(fields.map((field) => [this.#name(field.field), field]));
    const members = type.fields.map((target) => {
      const own = [target.name, ...target.aliases].map((name) => byName.get(name)).find((one) => one);
      try {
        if (own !== undefined) return { field: own.field, write: this.of(own.schema, target.type) };
        return { field: target.name, write: absentWriter(target) };
      } catch (error) {
        throw inField(target.name, error);
      }
    });
    const written = new Set(members.map(({ field }) => field));
    // The versions of Debezium differ in the metadata of their events.
    const isMetadata = (field: string): boolean =>
      isEventSource(schema) || (isEventEnvelope(schema) && /^ts_[mun]s$/.test(field));
    const unmatched = fields.filter(({ field }) => !written.has(field) && !isMetadata(field));
    return (output, given) => {
      const value = asStruct(given, schema);
      if (!isObject(value)) throw typeMismatch(value, "struct");
      const lost = unmatched.find(({ field }) => !isNull(getField(value, field)));
      if (lost !== undefined) {
        const problem =
          `The registered Avro record ${type.name} has no field ${quoted(lost.field)}, so its values are ` +
          "lost. Register a version that has it, or remove the field with the transform ReplaceField.";
        this.#raise({ id: "lost-field", problem });
      }
      output.spend(members.length + 1);
      const start = output.at;
      for (const { field, write } of members) {
        try {
          write(output, getField(value, field));
        } catch (error) {
          throw inField(field, error);
        }
      }
      output.endRecord(start);
    };
  }
}

function absentWriter(field: AvroField): Write {
  if (field.default === undefined) throw new DataError("the records lack it, and it has no default");
  const write = defaultWriter(field);
  return (output) => write(output, 0);
}
