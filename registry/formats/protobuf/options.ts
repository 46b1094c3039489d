// core: converts options between their text and the bytes that a descriptor holds.
import type { DescExtension, DescMessage } from "@bufbuild/protobuf";
import { SchemaError } from "../schema-error.ts";
import { integerOf, type OptionValue, type ProtoOption, scalarNames, stringValue } from "./syntax.ts";
import {
  type AnyField,
  type Fields,
  type FindExtension,
  rangeProblem,
  readFields,
  scalarOf,
  zeroOf,
} from "./wire.ts";

export type ExtensionNamed = (name: string) => DescExtension | undefined;

const word = (text: string): OptionValue => ({ kind: "word", text });

/**
 * The registry keeps any option in the text, as Confluent's does. A descriptor can hold only those that are
 * defined and valid, so the others are left out, and added to `misfits`.
 */
export function optionFields(
  type: DescMessage,
  options: readonly ProtoOption[],
  extensionNamed: ExtensionNamed,
  misfits: ProtoOption[] = [],
): Fields {
  const fields: Fields = new Map();
  for (const { name, value } of options) {
    const [first, ...rest] = name.match(/\([^)]*\)|[^.]+/g)!;
    const whole = rest.reduceRight<OptionValue>(
      (inner, part) => ({ kind: "message", entries: [{ name: part, value: inner }] }),
      value,
    );
    try {
      setOption(fields, type, { name: first, value: whole }, extensionNamed);
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      misfits.push({ name, value });
    }
  }
  return fields;
}

/** One instance, because a schema can have many options that do not fit, and stack traces are slow. */
const misfit = new SchemaError("the value does not fit the type");

function setOption(into: Fields, type: DescMessage, option: ProtoOption, named: ExtensionNamed): void {
  const { name, value } = option;
  const field = /^[([]/.test(name) ? named(name.slice(1, -1)) : fieldNamed(type, name);
  if (field === undefined) throw misfit;
  if (field.kind === "extension" && field.extendee.typeName !== type.typeName) throw misfit;
  const items = value.kind === "list" ? value.items : [value];
  if (field.fieldKind === "list") {
    if (!into.has(field)) into.set(field, []);
    for (const item of items) (into.get(field) as unknown[]).push(fieldValue(field, item, undefined, named));
  } else if (field.fieldKind === "map") {
    if (!into.has(field)) into.set(field, new Map());
    for (const item of items) {
      if (item.kind !== "message") throw misfit;
      const [key, inner] = ["key", "value"].map(
        (part) => item.entries.find((one) => one.name === part)?.value,
      );
      const absent = field.message === undefined ? zeroOf(field.scalar ?? 5) : new Map();
      (into.get(field) as Map<unknown, unknown>).set(
        key === undefined ? zeroOf(field.mapKey) : scalarValue(scalarNames.get(field.mapKey)!, key),
        inner === undefined ? absent : fieldValue(field, inner, undefined, named),
      );
    }
  } else {
    // Some versions of Confluent's registry print the dotted options of one message as a list of its parts.
    for (const part of field.message === undefined ? [value] : items) {
      into.set(field, fieldValue(field, part, into.get(field), named));
    }
  }
}

const byName = new WeakMap<object, Map<string, unknown>>();

export function named<Item extends { name: string }>(items: readonly Item[], name: string): Item | undefined {
  if (!byName.has(items)) byName.set(items, new Map(items.map((item) => [item.name, item])));
  return byName.get(items)!.get(name) as Item | undefined;
}

const fieldNamed = (type: DescMessage, name: string): AnyField | undefined => named(type.fields, name);

function fieldValue(field: AnyField, value: OptionValue, earlier: unknown, find: ExtensionNamed): unknown {
  if (field.message !== undefined) {
    if (value.kind !== "message") throw misfit;
    const fields = (earlier as Fields | undefined) ?? new Map();
    for (const entry of value.entries) setOption(fields, field.message, entry, find);
    return fields;
  }
  const type = scalarNames.get(scalarOf(field)!)!;
  if (type === "string" || type === "bytes") return scalarValue(type, value);
  // Some versions of Confluent's registry put quotes around every value inside braces.
  const bare = value.kind === "string" ? word(Buffer.from(value.bytes).toString() || '""') : value;
  const constant = bare.kind === "word" && field.enum ? named(field.enum.values, bare.text) : undefined;
  return constant?.number ?? scalarValue(type, bare);
}

/** Throws SchemaError if the value is not one of this scalar type. */
export function scalarValue(type: string, value: OptionValue): unknown {
  if (type === "string" || type === "bytes") {
    if (value.kind !== "string") throw misfit;
    return type === "bytes" ? value.bytes : Buffer.from(value.bytes).toString();
  }
  if (value.kind !== "word") throw misfit;
  const { text } = value;
  if (type === "bool") {
    if (!/^(?:true|false)$/i.test(text)) throw misfit;
    return text.toLowerCase() === "true";
  }
  const integer = integerOf(text);
  if (type === "float" || type === "double") {
    if (/^-?nan$/i.test(text)) return Number.NaN;
    const spelled = text.replace(/^(-?)inf(?:inity)?$/i, "$1Infinity").replace(/f$/i, "");
    const number = integer === null || integer === 0n ? Number(spelled) : Number(integer);
    if (Number.isNaN(number)) throw misfit;
    return type === "float" && !Number.isFinite(Math.fround(number)) ? Math.fround(number) : number;
  }
  if (integer === null || rangeProblem(type, integer) !== null) throw misfit;
  return type.endsWith("64") ? integer : Number(integer);
}

/** Leaves out the extensions that `findExtension` does not know. */
export function optionsIn(type: DescMessage, bytes: Uint8Array, findExtension: FindExtension): ProtoOption[] {
  return [...readFields(type, bytes, findExtension)].flatMap(([field, value]) => {
    const name = field.kind === "extension" ? `(${field.typeName})` : field.name;
    const written = optionValue(field, value);
    // protoc accepts no list at the top of an option.
    return (written.kind === "list" ? written.items : [written]).map((item) => ({ name, value: item }));
  });
}

function optionValue(field: AnyField, value: unknown): OptionValue {
  if (field.fieldKind === "list") {
    return { kind: "list", items: (value as unknown[]).map((item) => itemValue(field, item)) };
  }
  if (field.fieldKind !== "map") return itemValue(field, value);
  const items = [...(value as Map<unknown, unknown>)].map(([key, item]): OptionValue => {
    const entries = [
      { name: "key", value: literalOf(key) },
      { name: "value", value: itemValue(field, item) },
    ];
    return { kind: "message", entries };
  });
  return { kind: "list", items };
}

function itemValue(field: AnyField, value: unknown): OptionValue {
  if (field.enum !== undefined) return word(field.enum.value[value as number]?.name ?? String(value));
  if (field.message === undefined) return literalOf(value);
  const entries = [...(value as Fields)].map(([inner, item]) => ({
    name: inner.kind === "extension" ? `[${inner.typeName}]` : inner.name,
    value: optionValue(inner, item),
  }));
  return { kind: "message", entries };
}

function literalOf(value: unknown): OptionValue {
  if (typeof value === "string") return stringValue(value);
  return value instanceof Uint8Array ? { kind: "string", bytes: value } : word(numberText(value));
}

export function numberText(value: unknown): string {
  return Object.is(value, -0) ? "-0" : String(value).replace("Infinity", "inf").replace("NaN", "nan");
}
