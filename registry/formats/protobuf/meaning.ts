// core: what a .proto file means, as a text that is equal for all ways to write it, its descriptor included.
//
// Names are resolved, options are compared as the bytes that they stand for, and everything is sorted but
// what has a meaningful order: messages, which records refer to by position; the first value of an enum,
// which is its default; aliases, whose order decides the JSON name; and the items of a repeated option.
import type { DescExtension, DescMessage } from "@bufbuild/protobuf";
import { SchemaError } from "../schema-error.ts";
import { library } from "./library.ts";
import type { Definition, Names } from "./link.ts";
import { numberText, optionFields, scalarValue } from "./options.ts";
import {
  allFields,
  defaultJsonName,
  integerOf,
  mapEntryName,
  mapEntryOf,
  type NumberRange,
  nestedMessages,
  type OptionValue,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOption,
  type Reserved,
} from "./syntax.ts";
import { type AnyField, type Fields, writeFields } from "./wire.ts";

type FindOption = (fullName: string) => DescExtension | undefined;
type Place =
  | "File"
  | "Message"
  | "Field"
  | "Oneof"
  | "Enum"
  | "EnumValue"
  | "Service"
  | "Method"
  | "ExtensionRange";

export function meaningOf(file: ProtoFile, names: Names, findOption: FindOption): string {
  return JSON.stringify(new Meaning(file, names, findOption).file());
}

/** The order of fields and the spelling of their types, which every registry prints as it got them. */
export function outlineOf(parent: ProtoFile | ProtoMessage): string {
  const fields = "fields" in parent ? allFields(parent).map(({ number, type }) => `${number} ${type}`) : [];
  return `{${[...fields, ...nestedMessages(parent).map(outlineOf)].join()}}`;
}

function sortedBy<Item>(items: readonly Item[], key: (item: Item) => string | number): Item[] {
  return items.toSorted((a, b) => (key(a) < key(b) ? -1 : Number(key(a) > key(b))));
}

const byName = <Item extends { name: string }>(items: readonly Item[]): Item[] =>
  sortedBy(items, ({ name }) => name);

/** Joins the ranges that touch each other and have the same options. */
function joined(ranges: readonly (NumberRange & { readonly options?: string })[]): unknown {
  const result: [from: number, to: number, options: string][] = [];
  for (const { from, to, options = "" } of sortedBy(ranges, (range) => range.from)) {
    const last = result.at(-1);
    if (last !== undefined && from <= last[1] + 1 && options === last[2]) last[1] = Math.max(last[1], to);
    else result.push([from, to, options]);
  }
  return result;
}

function reservedIn(statements: readonly Reserved[]): unknown {
  const all = statements.flat();
  const names = new Set(all.filter((item) => typeof item === "string"));
  return [joined(all.filter((item) => typeof item !== "string")), [...names].sort()];
}

/** For a value whose type is not known. */
function asWritten(value: OptionValue): unknown {
  if (value.kind === "word")
    return String(integerOf(value.text) ?? value.text.replace(/^(-?\d+)\.0*$/, "$1"));
  if (value.kind === "string") return `"${Buffer.from(value.bytes).toString("latin1")}`;
  return value.kind === "list" ? value.items.map(asWritten) : { entries: entriesAsWritten(value.entries) };
}

/** `a.b = 1, a.c = 2` is `a = { b: 1, c: 2 }`, and `a: 1, a: 2` is `a: [1, 2]`. */
function entriesAsWritten(options: readonly ProtoOption[]): unknown[] {
  const groups = Map.groupBy(options, ({ name }) => /^(?:\([^)]*\)|\[.*|[^.]*)/.exec(name)![0]);
  return sortedBy([...groups], ([first]) => first).flatMap(([first, members]) => {
    const items: OptionValue[] = [];
    let parts: ProtoOption[] | undefined;
    for (const { name, value } of members) {
      if (name === first) {
        for (const item of value.kind === "list" ? value.items : [value]) items.push(item);
        continue;
      }
      if (parts === undefined) {
        parts = [];
        items.push({ kind: "message", entries: parts });
      }
      parts.push({ name: name.slice(first.length + 1), value });
    }
    return items.length === 0 ? [] : [[first, items.map(asWritten)]];
  });
}

function defaultIn(value: OptionValue, type: string): unknown {
  if (value.kind !== "word" || type.startsWith(".")) return asWritten(value);
  try {
    const scalar = scalarValue(type, value);
    return numberText(type === "float" ? Math.fround(scalar as number) : scalar);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    return asWritten(value);
  }
}

/** Compilers leave such an option out of descriptors. The library does not mark those of ranges. */
function isSourceOnly(field: AnyField): boolean {
  const retentionSource = 2;
  const isOfRange =
    field.kind === "field" && field.parent.typeName === "google.protobuf.ExtensionRangeOptions";
  return isOfRange || field.proto.options?.retention === retentionSource;
}

/** With sorted maps, and without what only the source has. */
function settled(fields: Fields): Fields {
  const kept = [...fields].filter(([field]) => !isSourceOnly(field));
  return new Map(
    kept.map(([field, value]): [AnyField, unknown] => {
      const item = (one: unknown): unknown => (field.message === undefined ? one : settled(one as Fields));
      if (field.fieldKind === "list") return [field, (value as unknown[]).map(item)];
      if (field.fieldKind !== "map") return [field, item(value)];
      const entries = sortedBy([...(value as Map<unknown, unknown>)], ([key]) => String(key));
      return [field, new Map(entries.map(([key, one]) => [key, item(one)]))];
    }),
  );
}

class Meaning {
  readonly #file: ProtoFile;
  readonly #names: Names;
  readonly #findOption: FindOption;

  constructor(file: ProtoFile, names: Names, findOption: FindOption) {
    this.#file = file;
    this.#names = names;
    this.#findOption = findOption;
  }

  file(): unknown {
    const file = this.#file;
    const scope = this.#names.scopeOf(file);
    const imports = new Set(file.imports.map(({ path, modifier }) => `${modifier} ${path}`));
    const services = byName(file.services).map(({ name, options, methods }) => [
      name,
      this.#options("Service", options, scope),
      byName(methods).map((method) => [
        method.name,
        [method.input, method.output].map((side) => [this.#messageName(side.type, scope), side.isStream]),
        this.#options("Method", method.options, scope),
      ]),
    ]);
    const head = [file.syntax ?? "proto2", file.package, [...imports].sort()];
    return [
      ...head,
      this.#options("File", file.options, scope),
      this.#declarations(file, new Set()),
      services,
    ];
  }

  #messageName(name: string, scope: Definition): string {
    return this.#names.message(name, scope, "the schema").fullName;
  }

  /** The entries of maps are part of their fields, but they count in the positions of other messages. */
  #declarations(parent: ProtoFile | ProtoMessage, entries: ReadonlySet<ProtoMessage | null>): unknown {
    const scope = this.#names.scopeOf(parent);
    const extensions = parent.extends.flatMap(({ extendee, fields }) =>
      fields.map((field) => ({ ...field, extendee: this.#messageName(extendee, scope) })),
    );
    return [
      nestedMessages(parent).flatMap((one, index) => (entries.has(one) ? [] : [index, this.#message(one)])),
      byName(parent.enums).map((one) => this.#enum(one, scope)),
      byName(extensions).map((field) => [field.extendee, this.#field(field, scope)]),
    ];
  }

  #message(message: ProtoMessage): unknown {
    const scope = this.#names.scopeOf(message);
    const fields = (all: ProtoField[]): unknown => byName(all).map((field) => this.#field(field, scope));
    const ranges = message.extensions.flatMap((statement) => {
      const options = JSON.stringify(this.#options("ExtensionRange", statement.options, scope));
      return statement.ranges.map((range) => ({ ...range, options }));
    });
    return [
      message.name,
      this.#options("Message", message.options, scope),
      fields(message.fields),
      byName(message.oneofs).map((one) => [
        one.name,
        this.#options("Oneof", one.options, scope),
        fields(one.fields),
      ]),
      reservedIn(message.reserved),
      joined(ranges),
      this.#declarations(message, new Set(message.fields.map((field) => this.#entryOf(field, scope)))),
    ];
  }

  /** The message of a field that spells out a map, if `map<>` would stand for exactly that message. */
  #entryOf(field: ProtoField, scope: Definition): ProtoMessage | null {
    const type = field.label === "repeated" ? this.#names.declaredType(field, scope) : "";
    if (typeof type === "string" || type.parent !== scope || type.message === null) return null;
    const { message } = type;
    const entry = message.name === mapEntryName(field.name) ? mapEntryOf(message) : null;
    if (entry?.key.name !== "key" || entry.value.name !== "value") return null;
    const isBare = ({ label, options }: ProtoField): boolean =>
      (label ?? "optional") === "optional" && options.every(({ name }) => name === "json_name");
    const extras = type.children.size + message.oneofs.length + message.options.length - 1;
    return extras === 0 && message.fields.every(isBare) ? message : null;
  }

  #field(field: ProtoField, scope: Definition): unknown {
    const isSpelledOut = this.#entryOf(field, scope) !== null;
    const { mapKey, type } = isSpelledOut
      ? this.#names.typeOf(field, scope)
      : { mapKey: field.mapKey, type: this.#names.declaredType(field, scope) };
    const typeName = typeof type === "string" ? type : `.${type.fullName}`;
    const label = mapKey === null ? field.label : `map ${mapKey}`;
    const valuesOf = (wanted: string): OptionValue[] =>
      field.options.filter(({ name }) => name === wanted).map(({ value }) => value);
    const others = field.options.filter(({ name }) => name !== "json_name" && name !== "default");
    const jsonNames = valuesOf("json_name").map(asWritten);
    return [
      field.name,
      field.number,
      label === "optional" && this.#file.syntax !== "proto3" ? null : label,
      field.group === null ? typeName : `group ${typeName}`,
      jsonNames.filter((name) => name !== `"${defaultJsonName(field.name)}`),
      valuesOf("default").map((value) => defaultIn(value, typeName)),
      this.#options("Field", others, scope),
    ];
  }

  #enum(one: ProtoEnum, scope: Definition): unknown {
    const values = sortedBy(one.values, ({ number }) => number).map(({ name, number, options }) => [
      name,
      number,
      this.#options("EnumValue", options, scope),
    ]);
    const options = this.#options("Enum", one.options, scope);
    return [one.name, options, one.values[0]!.number, values, reservedIn(one.reserved)];
  }

  #options(place: Place, options: readonly ProtoOption[], scope: Definition): unknown[] {
    if (options.length === 0) return [];
    const type: DescMessage = library().wellKnown[`${place}OptionsSchema`];
    const fullName = (name: string): string =>
      this.#names.find(name, scope, ["extension"])?.fullName ?? name.replace(/^\./, "");
    const misfits: ProtoOption[] = [];
    const fields = optionFields(type, options, (name) => this.#findOption(fullName(name)), misfits);
    const bytes = writeFields(settled(fields));
    const rest = entriesAsWritten(
      misfits.map(({ name, value }) => ({
        name: name.replace(/^\(([^)]*)\)/, (_, own: string) => `(${fullName(own)})`),
        value,
      })),
    );
    return bytes.length === 0 ? rest : [Buffer.from(bytes).toString("base64"), ...rest];
  }
}
