// core: the .proto text for a Connect schema, as Confluent's converter generates it.
import type { DescMessage } from "@bufbuild/protobuf";
import { limits } from "../../../base/limits.ts";
import { quoted } from "../../../base/quoted.ts";
import { printProto } from "../../../registry/formats/protobuf/print.ts";
import {
  emptyFile,
  emptyMessage,
  type OptionValue,
  type ProtoEnum,
  type ProtoField,
  type ProtoMessage,
  type ProtoOption,
  plainField,
  scalarCodes,
  stringValue,
} from "../../../registry/formats/protobuf/syntax.ts";
import { DataError } from "../../errors.ts";
import { scaleOf } from "../json-payload.ts";
import { checkSchemaDepth, decimalName, entrySchema, type Schema } from "../schema.ts";
import { logicalMessageFor } from "./protobuf-logical-types.ts";
import {
  enumParameter,
  type ProtobufOptions,
  precisionParameter,
  tagParameter,
  typeParameter,
  unionPrefix,
} from "./protobuf-options.ts";

const scalars = new Map<string, readonly [type: string, wrapper: string]>([
  ["int8", ["int32", "Int32Value"]],
  ["int16", ["int32", "Int32Value"]],
  ["int32", ["int32", "Int32Value"]],
  ["int64", ["int64", "Int64Value"]],
  ["float32", ["float", "FloatValue"]],
  ["float64", ["double", "DoubleValue"]],
  ["boolean", ["bool", "BoolValue"]],
  ["string", ["string", "StringValue"]],
  ["bytes", ["bytes", "BytesValue"]],
]);

export function protobufName(name: string, options: ProtobufOptions): string {
  if (/^[A-Za-z_]\w*$/.test(name)) return name;
  if (!options["scrub.invalid.names"]) {
    throw new DataError(
      `${quoted(name)} is not a valid Protobuf name. Rename it, or set scrub.invalid.names=true`,
    );
  }
  const encoded = new URLSearchParams({ n: name }).toString().slice(2);
  return (/^[A-Za-z]/.test(encoded) ? encoded : `x${encoded}`).replace(/\W/g, "_");
}

export const isUnion = ({ type, name }: Schema): boolean =>
  type === "struct" && name?.startsWith(unionPrefix) === true;

/** The first message is the record's. Throws DataError and SchemaError. */
export function toProtobufSchema(schema: Schema, options: ProtobufOptions, earlier?: DescMessage): string {
  return new Generator(options).file(schema, earlier);
}

/** Numbers go by position, unless that gives a field the number of another, as after a column is dropped. */
function keepNumbers(message: ProtoMessage, earlier: DescMessage): void {
  const numbers = new Map(earlier.fields.map(({ name, number }) => [name, number]));
  let last = Math.max(0, ...numbers.values());
  const lists = [message.fields, ...message.oneofs.map(({ fields }) => fields)];
  const hasMoved = lists.flat().some(({ name, number }) => (numbers.get(name) ?? number) !== number);
  if (hasMoved || last > numbers.size) {
    for (const list of lists) {
      for (const [at, field] of list.entries())
        list[at] = { ...field, number: numbers.get(field.name) ?? ++last };
    }
  }
  for (const nested of message.messages) {
    const old = earlier.nestedMessages.find(({ name }) => name === nested.name);
    if (old !== undefined) keepNumbers(nested, old);
  }
}

/** The order of `key` and `value` differs between the uses, and is part of the schema's identity. */
function meta(parameters: [string, string][], isKeyFirst: boolean): ProtoOption[] {
  const items = parameters.map(([key, value]): OptionValue => {
    const entries = [
      { name: "key", value: stringValue(key) },
      { name: "value", value: stringValue(value) },
    ];
    return { kind: "message", entries: isKeyFirst ? entries : entries.reverse() };
  });
  const params: ProtoOption = { name: "params", value: { kind: "list", items } };
  return [{ name: "(confluent.field_meta)", value: { kind: "message", entries: [params] } }];
}

function fieldOptions(schema: Schema): ProtoOption[] {
  if (schema.type === "int8" || schema.type === "int16") return meta([["connect.type", schema.type]], true);
  if (schema.name !== decimalName) return [];
  const precision = schema.parameters?.[precisionParameter];
  const scale: [string, string] = ["scale", String(scaleOf(schema))];
  return meta(precision === undefined ? [scale] : [["precision", precision], scale], false);
}

class Generator {
  readonly #options: ProtobufOptions;
  readonly #imports = new Set<string>();
  #unnamed = 0;
  #fields = 0;
  /** Whether the records came from Protobuf, and have numbers of their own. */
  #hasTags = false;

  constructor(options: ProtobufOptions) {
    this.#options = options;
  }

  file(schema: Schema, earlier?: DescMessage): string {
    const file = emptyFile();
    file.syntax = "proto3";
    const scalar = logicalMessageFor(schema) === undefined ? scalars.get(schema.type) : undefined;
    if (scalar !== undefined) {
      file.package = "google.protobuf";
      file.messages.push({ ...emptyMessage(scalar[1]), fields: [plainField(scalar[0], "value", 1)] });
    } else if (schema.type === "struct") {
      const parts = (schema.name ?? "").split(".").slice(0, -1);
      if (parts.length > 0) file.package = parts.map((part) => protobufName(part, this.#options)).join(".");
      file.messages.push(this.#message(this.#nameOf(schema), schema, 1));
      if (earlier !== undefined && !this.#hasTags) keepNumbers(file.messages[0]!, earlier);
    } else {
      const remedy = "Wrap it in a struct with the transform HoistField";
      throw new DataError(`a Protobuf record cannot be of the type ${schema.name ?? schema.type}. ${remedy}`);
    }
    for (const path of this.#imports) file.imports.push({ path, modifier: null });
    return printProto(file);
  }

  #nameOf({ name }: Schema): string {
    if (name === undefined) return `ConnectDefault${++this.#unnamed}`;
    return protobufName(name.slice(name.lastIndexOf(".") + 1), this.#options);
  }

  #message(name: string, { fields = [] }: Schema, depth: number): ProtoMessage {
    checkSchemaDepth(depth);
    const message = emptyMessage(name);
    let position = 0;
    const next = ({ field, schema }: { field: string; schema: Schema }): ProtoField => {
      position++;
      this.#hasTags ||= schema.parameters?.[tagParameter] !== undefined;
      const number = Number(schema.parameters?.[tagParameter] ?? position);
      return this.#field(message, field, schema, number, depth);
    };
    for (const one of fields) {
      if (!isUnion(one.schema)) {
        message.fields.push(next(one));
        continue;
      }
      const members = (one.schema.fields ?? []).map(next);
      message.oneofs.push({
        name: protobufName(one.schema.name!.slice(unionPrefix.length), this.#options),
        options: [],
        fields: members.map((member) => (member.label === "optional" ? { ...member, label: null } : member)),
      });
    }
    return message;
  }

  #field(parent: ProtoMessage, name: string, schema: Schema, number: number, depth: number): ProtoField {
    if (++this.#fields > limits.schemaBytesMax / 10) throw new DataError("the schema has too many fields");
    const item = schema.type === "array" ? schema.items! : schema;
    if (item !== schema && (item.type === "array" || item.type === "map")) {
      throw new DataError(`${quoted(name)} is an array of ${item.type}s, which Protobuf cannot hold`);
    }
    const isRepeated = schema.type === "array" || schema.type === "map";
    const isOptional = schema.optional === true && this.#options["optional.for.nullables"];
    return {
      ...plainField(this.#type(parent, item, depth), protobufName(name, this.#options), number),
      label: isRepeated ? "repeated" : isOptional ? "optional" : null,
      options: fieldOptions(item),
    };
  }

  #type(parent: ProtoMessage, schema: Schema, depth: number): string {
    const logical = logicalMessageFor(schema);
    if (logical !== undefined) {
      this.#imports.add(logical.path);
      return logical.typeName;
    }
    if (schema.type === "struct")
      return share(parent.messages, this.#message(this.#nameOf(schema), schema, depth + 1));
    if (schema.type === "map") {
      const name = this.#nameOf(schema).replace(/(?:^|_)([a-z])/g, (_, first: string) => first.toUpperCase());
      return share(parent.messages, this.#message(`${name}Entry`, entrySchema(schema), depth + 1));
    }
    if (schema.parameters?.[enumParameter] !== undefined) return share(parent.enums, this.#enum(schema));
    const [type, wrapper] = scalars.get(schema.type)!;
    if (schema.optional === true && this.#options["wrapper.for.nullables"]) {
      this.#imports.add("google/protobuf/wrappers.proto");
      return `google.protobuf.${wrapper}`;
    }
    const original = schema.parameters?.[typeParameter];
    return original !== undefined && scalarCodes.has(original) ? original : type;
  }

  #enum({ parameters = {} }: Schema): ProtoEnum {
    const values = Object.entries(parameters)
      .filter(([key]) => key.startsWith(`${enumParameter}.`))
      .map(([key, number]) => ({
        name: protobufName(key.slice(enumParameter.length + 1), this.#options),
        number: Number(number),
        options: [],
      }));
    values.sort((a, b) => Number(b.number === 0) - Number(a.number === 0));
    const hasAlias = new Set(values.map(({ number }) => number)).size < values.length;
    return {
      name: this.#nameOf({ type: "string", name: parameters[enumParameter]! }),
      options: hasAlias ? [{ name: "allow_alias", value: { kind: "word", text: "true" } }] : [],
      reserved: [],
      values,
    };
  }
}

/** Fields of one type, such as a change event's `before` and `after`, share its definition. */
function share<Type extends { name: string }>(types: Type[], type: Type): string {
  const earlier = types.find(({ name }) => name === type.name);
  const shape = (one: Type): string => JSON.stringify(one).replace(/ConnectDefault\d+/g, "");
  if (earlier === undefined) types.push(type);
  else if (shape(earlier) !== shape(type)) {
    throw new DataError(`two different types are both named ${type.name}. Rename one of them`);
  }
  return type.name;
}
