// core: the Connect schema and values for a Protobuf message, as Confluent's converter gives them to a sink.
import type { DescEnum, DescField, DescMessage, DescOneof } from "@bufbuild/protobuf";
import { setField } from "../../../base/objects.ts";
import { isWrapper } from "../../../registry/formats/protobuf/check-value.ts";
import { library } from "../../../registry/formats/protobuf/library.ts";
import { confluentOptions } from "../../../registry/formats/protobuf/protobuf-schema.ts";
import { scalarNames } from "../../../registry/formats/protobuf/syntax.ts";
import { defaultOf, type Fields, hasPresence } from "../../../registry/formats/protobuf/wire.ts";
import { DataError } from "../../errors.ts";
import { jsonFormText } from "../json-form.ts";
import { inField, scaleOf } from "../json-payload.ts";
import { debezium, nestedJson } from "../logical-types.ts";
import { roundToFloat32 } from "../numbers.ts";
import { stop } from "../raise.ts";
import {
  checkSchemaDepth,
  type Data,
  decimalName,
  exactNumber,
  type Schema,
  type SchemaType,
} from "../schema.ts";
import { logicalMessages } from "./protobuf-logical-types.ts";
import {
  enumParameter,
  type ProtobufOptions,
  precisionParameter,
  tagParameter,
  typeParameter,
  unionPrefix,
} from "./protobuf-options.ts";
import { RecursiveTypes } from "./recursive-types.ts";

interface Mapped {
  readonly schema: Schema;
  /** Takes a value as `readFields` returns it. Throws DataError. */
  convert(value: unknown): unknown;
}

/** A type that is used twice appears twice in a Connect schema, so a small file can describe a huge one. */
const fieldsMax = 100_000;

const connectTypes = new Map<string, SchemaType>([
  ["double", "float64"],
  ["float", "float32"],
  ["bool", "boolean"],
  ["string", "string"],
  ["bytes", "bytes"],
  ["int32", "int32"],
  ["sint32", "int32"],
  ["sfixed32", "int32"],
]);

const jsonTypes = /^google\.protobuf\.(Struct|Value|ListValue)$/;

/** The JSON that a Struct, Value or ListValue stands for. Only a Struct and a ListValue have one field. */
function jsonOf(fields: Fields, type: DescMessage): unknown {
  const field = type.fields.length === 1 ? type.fields[0] : type.fields.find((one) => fields.has(one));
  if (field === undefined || field.enum !== undefined) return null;
  const value = fields.get(field);
  const inner = (item: unknown): unknown => jsonOf((item ?? new Map()) as Fields, field.message!);
  if (field.fieldKind === "list") return ((value ?? []) as unknown[]).map(inner);
  if (field.fieldKind !== "map") return field.message === undefined ? value : inner(value);
  return Object.fromEntries(
    [...((value ?? []) as Map<string, unknown>)].map(([key, own]) => [key, inner(own)]),
  );
}

/** A record that is only JSON has no schema. Throws DataError. */
export function fromProtobuf(type: DescMessage, options: ProtobufOptions): (fields: Fields) => Data {
  if (jsonTypes.test(type.typeName)) return (fields) => ({ schema: null, value: jsonOf(fields, type) });
  const { schema, convert } = new Mapper(options).root(type);
  return (fields) => ({ schema, value: convert(fields) });
}

type Parameters = Readonly<Record<string, string>>;

function metaParameters({ proto }: DescField): Parameters {
  if (proto.options?.$unknown === undefined) return {};
  const extension = confluentOptions().getExtension("confluent.field_meta")!;
  return (library().runtime.getExtension(proto.options, extension) as { params: Parameters }).params;
}

function tagged({ schema, convert }: Mapped, number: number): Mapped {
  return {
    schema: { ...schema, parameters: { ...schema.parameters, [tagParameter]: String(number) } },
    convert,
  };
}

function structOf(name: string, members: (Mapped & { readonly name: string })[]): Mapped {
  return {
    schema: { type: "struct", name, fields: members.map((one) => ({ field: one.name, schema: one.schema })) },
    convert(fields) {
      const result: Record<string, unknown> = {};
      for (const { name: field, convert } of members) {
        const value = inField(field, () => convert(fields));
        setField(result, field, value);
      }
      return result;
    },
  };
}

class Mapper {
  readonly #options: ProtobufOptions;
  /** Without either option, nothing says which fields can be null, so all are optional. */
  readonly #marksNull: boolean;
  readonly #recursive = new RecursiveTypes<DescMessage, unknown>(({ fields }) =>
    fields.flatMap(({ message }) => message ?? []),
  );
  #depth = 0;
  #size = 0;

  constructor(options: ProtobufOptions) {
    this.#options = options;
    this.#marksNull = options["optional.for.nullables"] || options["wrapper.for.nullables"];
  }

  root(type: DescMessage): Mapped {
    const isRaw = isWrapper(type) && this.#options["wrapper.for.raw.primitives"];
    const mapped = isRaw ? this.#wrapper(type, {}) : this.#struct(type);
    this.#recursive.resolve((inner) => this.#struct(inner).convert);
    return mapped;
  }

  #struct(type: DescMessage): Mapped {
    checkSchemaDepth(++this.#depth);
    const members = [
      ...type.oneofs.map((oneof, index) => ({ name: `${oneof.name}_${index}`, ...this.#oneof(oneof) })),
      ...type.fields.filter(({ oneof }) => oneof === undefined).map((field) => this.#member(field)),
    ];
    if (new Set(members.map(({ name }) => name)).size < members.length) {
      throw new DataError(`a field of ${type.typeName} has the name that the converter gives to a oneof`);
    }
    this.#depth--;
    return structOf(type.name, members);
  }

  #wrapper(type: DescMessage, meta: Parameters): Mapped {
    const field = type.fields[0]!;
    const { schema, convert } = scalar(field.scalar!, meta);
    return { schema, convert: (fields) => convert((fields as Fields).get(field) ?? defaultOf(field)) };
  }

  #grow(items: number): void {
    this.#size += items;
    if (this.#size > fieldsMax)
      throw new DataError(`the schema has more than ${fieldsMax} fields and enum values`);
  }

  #oneof({ name, fields }: DescOneof): Mapped {
    const members = fields.map((field) => this.#member(field));
    const { schema, convert } = structOf(unionPrefix + name, members);
    return {
      schema: { ...schema, optional: true },
      convert: (given) => (fields.some((field) => (given as Fields).has(field)) ? convert(given) : null),
    };
  }

  /** Its `convert` takes the fields of the enclosing message. */
  #member(field: DescField): Mapped & { name: string } {
    this.#grow(1);
    const isRepeated = field.fieldKind === "list" || field.fieldKind === "map";
    const { schema, convert } = tagged(isRepeated ? this.#repeated(field) : this.#item(field), field.number);
    const usesDefault = field.oneof === undefined && Object.hasOwn(field.proto, "defaultValue");
    const isNullable = hasPresence(field) && !usesDefault;
    const absent = isRepeated ? [] : isNullable ? undefined : defaultOf(field);
    return {
      name: field.name,
      schema: isRepeated || isNullable ? { ...schema, optional: true } : schema,
      convert(fields) {
        const value = (fields as Fields).get(field) ?? absent;
        return value === undefined ? null : convert(value);
      },
    };
  }

  #repeated(field: DescField): Mapped {
    if (field.fieldKind === "map") {
      const key = tagged(this.#loose(scalar(field.mapKey, {})), 1);
      const value = tagged(this.#item(field), 2);
      const name = field.proto.typeName.slice(field.proto.typeName.lastIndexOf(".") + 1);
      return mapOf(name, key.schema, value.schema, (entries) =>
        [...(entries as Map<unknown, unknown>)].map(([one, other]) => [
          key.convert(one),
          value.convert(other),
        ]),
      );
    }
    const { schema, convert } = this.#item(field);
    const [key, value, ...others] = schema.fields ?? [];
    const isPair = key?.field === "key" && value?.field === "value" && others.length === 0;
    if (isPair && schema.name?.endsWith("Entry")) {
      return mapOf(schema.name, key.schema, value.schema, (entries) => {
        const pairs = (entries as unknown[]).map((entry) => Object.values(convert(entry) as object));
        if (new Set(pairs.map(([one]) => one)).size === pairs.length) return pairs as [unknown, unknown][];
        throw new DataError(`a list of ${schema.name} is read as a map, which cannot hold a key twice`);
      });
    }
    return {
      schema: { type: "array", items: schema },
      convert: (items) => (items as unknown[]).map(convert),
    };
  }

  #loose(mapped: Mapped): Mapped {
    return this.#marksNull ? mapped : { ...mapped, schema: { ...mapped.schema, optional: true } };
  }

  #item(field: DescField): Mapped {
    const meta = metaParameters(field);
    const type = field.message;
    if (field.enum !== undefined) return this.#loose(this.#enum(field.enum));
    if (type === undefined) return this.#loose(scalar(field.scalar!, meta));
    if (isWrapper(type)) return this.#loose(this.#wrapper(type, meta));
    if (jsonTypes.test(type.typeName)) {
      return this.#loose({ schema: nestedJson, convert: (own) => jsonFormText(jsonOf(own as Fields, type)) });
    }
    if (this.#recursive.contains(type, field.parent)) {
      return this.#loose({ schema: nestedJson, convert: this.#recursive.textOf(type, this.#depth) });
    }
    const logical = logicalMessages.find(({ typeName }) => typeName === type.typeName);
    if (logical === undefined) return this.#loose(this.#struct(type));
    let { schema } = logical;
    if (schema.name === decimalName && meta.scale === undefined) schema = debezium.variableScaleDecimal;
    if (schema.name === decimalName) {
      const precision = meta.precision === undefined ? {} : { [precisionParameter]: meta.precision };
      schema = { ...schema, parameters: { scale: meta.scale!, ...precision } };
    }
    const scale = schema.name === decimalName ? scaleOf(schema) : null;
    const parts = (fields: Fields): unknown[] =>
      type.fields.map((part) => fields.get(part) ?? defaultOf(part));
    const { exact } = logical;
    const mode = this.#options["submillisecond.times"];
    if (exact !== undefined && mode === "keep") {
      return this.#loose({ schema: exact.schema, convert: (own) => exact.fromParts(parts(own as Fields)) });
    }
    const raise = mode === "fail" ? stop : this.#options.raise;
    const convert = (fields: unknown): unknown => {
      const own = parts(fields as Fields);
      if (exact !== undefined && mode !== "truncate" && Number(own.at(-1)) % 1e6 !== 0) {
        const problem = `The Protobuf field ${field.name} loses its digits beyond the millisecond.`;
        raise({ id: "truncated-time", problem, set: ["submillisecond.times", "keep"] });
      }
      return logical.fromParts(own, scale);
    };
    return this.#loose({ schema, convert });
  }

  #enum({ name, values, value: byNumber }: DescEnum): Mapped {
    this.#grow(values.length);
    const symbols = values.map((one) => [`${enumParameter}.${one.name}`, String(one.number)]);
    const parameters = { [enumParameter]: name, ...Object.fromEntries(symbols) };
    if (this.#options["int.for.enums"])
      return { schema: { type: "int32", name, parameters }, convert: Number };
    return {
      schema: { type: "string", name, parameters },
      convert: (number) => byNumber[number as number]?.name ?? `UNKNOWN_ENUM_VALUE_${name}_${number}`,
    };
  }
}

function mapOf(
  entry: string,
  keys: Schema,
  values: Schema,
  pairs: (value: unknown) => [unknown, unknown][],
): Mapped {
  const name = entry
    .replace(/Entry$/, "")
    .replace(/(?!^)[A-Z]/g, "_$&")
    .toLowerCase();
  return {
    schema: { type: "map", name, keys, values },
    convert(value) {
      const entries = pairs(value);
      const isPlain = keys.type === "string" && entries.every(([key]) => key !== null);
      return isPlain ? Object.fromEntries(entries) : new Map(entries);
    },
  };
}

function scalar(code: number, meta: Parameters): Mapped {
  const name = scalarNames.get(code)!;
  const plain = connectTypes.get(name) ?? "int64";
  const small = meta["connect.type"];
  const type = plain === "int32" && (small === "int8" || small === "int16") ? small : plain;
  const bits = type.startsWith("int") ? Number(type.slice(3)) : null;
  return {
    schema: bits === null || name === plain ? { type } : { type, parameters: { [typeParameter]: name } },
    convert(value) {
      if (value instanceof Uint8Array) return Buffer.from(value);
      if (type === "float32") return roundToFloat32(value as number);
      if (bits === null || bits === 32) return value;
      const integer = BigInt(value as number);
      if (BigInt.asIntN(bits, integer) === integer) return exactNumber(integer);
      throw new DataError(`${value} is outside the range of ${type}`);
    },
  };
}
