// core: the form that a registry stores with `normalize`: sorted, with full type names, and with maps written
// as `map<>`. Messages keep their order, because records refer to them by position.
import { compareText } from "../../../base/text.ts";
import type { Definition, Names } from "./link.ts";
import {
  type Declarations,
  defaultJsonName,
  mapEntryOf,
  type OptionValue,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOption,
  type Reserved,
} from "./syntax.ts";

export function normalized(file: ProtoFile, names: Names): ProtoFile {
  const scope = names.scopeOf(file);
  const side = <Side extends { type: string }>(one: Side): Side => ({
    ...one,
    type: `.${names.message(one.type, scope, "a method").fullName}`,
  });
  const imports = [...new Map(file.imports.map((one) => [one.path, one])).values()];
  return {
    ...file,
    ...declarations(file, file, names),
    // The default syntax has one spelling.
    syntax: file.syntax === "proto3" ? "proto3" : null,
    imports: imports.sort((a, b) => compareText(a.path, b.path)),
    services: file.services.map(({ name, options, methods }) => ({
      name,
      options: sorted(options),
      methods: methods.map((method) => ({
        name: method.name,
        input: side(method.input),
        output: side(method.output),
        options: sorted(method.options),
      })),
    })),
  };
}

function declarations(parent: ProtoFile | ProtoMessage, file: ProtoFile, names: Names): Declarations {
  const scope = names.scopeOf(parent);
  return {
    options: sorted(parent.options),
    messages: parent.messages
      .filter((one) => mapEntryOf(one) === null)
      .map((one) => message(one, file, names)),
    enums: parent.enums.map((one) => sortedEnum(one, file)),
    extends: parent.extends.map((extend) => ({
      extendee: `.${names.message(extend.extendee, scope, "an extend block").fullName}`,
      fields: fields(extend.fields, scope, file, names),
    })),
  };
}

function message(one: ProtoMessage, file: ProtoFile, names: Names): ProtoMessage {
  const scope = names.scopeOf(one);
  const oneofs = one.oneofs.map((oneof) => ({
    name: oneof.name,
    options: sorted(oneof.options),
    fields: fields(oneof.fields, scope, file, names),
  }));
  const extensions = one.extensions.flatMap((statement) => {
    const options = sorted(statement.options);
    return statement.ranges.map((range) => ({ ranges: [range], options }));
  });
  return {
    name: one.name,
    ...declarations(one, file, names),
    fields: fields(one.fields, scope, file, names),
    oneofs: oneofs.sort((a, b) => (a.fields[0]?.number ?? 0) - (b.fields[0]?.number ?? 0)),
    reserved: split(one.reserved),
    extensions: extensions.sort((a, b) => a.ranges[0]!.from - b.ranges[0]!.from),
  };
}

function fields(all: ProtoField[], scope: Definition, file: ProtoFile, names: Names): ProtoField[] {
  const changed = all.map((field): ProtoField => {
    const isRedundant = ({ name, value }: ProtoOption): boolean =>
      name === "json_name" &&
      value.kind === "string" &&
      Buffer.from(value.bytes).toString() === defaultJsonName(field.name);
    const options = sorted(field.options.filter((option) => !isRedundant(option)));
    if (field.group !== null) return { ...field, options, group: message(field.group, file, names) };
    const { mapKey, type } = names.typeOf(field, scope);
    const label = mapKey === null ? field.label : null;
    return { ...field, label, mapKey, options, type: typeof type === "string" ? type : `.${type.fullName}` };
  });
  return changed.sort((a, b) => a.number - b.number);
}

function sortedEnum(one: ProtoEnum, file: ProtoFile): ProtoEnum {
  // proto3 needs zero first, even if there are negative values.
  const rank = (number: number): number => (number === 0 && file.syntax === "proto3" ? -(2 ** 32) : number);
  const values = one.values.map((value) => ({ ...value, options: sorted(value.options) }));
  values.sort((a, b) => rank(a.number) - rank(b.number) || compareText(a.name, b.name));
  return { name: one.name, options: sorted(one.options), reserved: split(one.reserved), values };
}

function split(reserved: Reserved[]): Reserved[] {
  const all = reserved.flat();
  const ranges = all.filter((item) => typeof item !== "string").sort((a, b) => a.from - b.from);
  return [...ranges, ...all.filter((item) => typeof item === "string").sort()].map((item) => [item]);
}

function sorted(options: readonly ProtoOption[]): ProtoOption[] {
  const inner = options.map(({ name, value }) => ({ name, value: sortedValue(value) }));
  return inner.sort((a, b) => compareText(a.name, b.name));
}

function sortedValue(value: OptionValue): OptionValue {
  if (value.kind === "message") return { kind: "message", entries: sorted(value.entries) };
  return value.kind === "list" ? { kind: "list", items: value.items.map(sortedValue) } : value;
}
