// core: turns a FileDescriptorProto into a syntax tree. As in Confluent's registry, type names stay as the
// descriptor has them and the entries of maps stay messages, so the message indexes do not change.
import type { DescMessage, Message } from "@bufbuild/protobuf";
import type {
  DescriptorProto,
  EnumDescriptorProto,
  FieldDescriptorProto,
  FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { SchemaError } from "../schema-error.ts";
import { library } from "./library.ts";
import { optionsIn } from "./options.ts";
import { editionsRefusal } from "./parse.ts";
import {
  defaultJsonName,
  fieldNumberMax,
  type Label,
  type NumberRange,
  type OptionValue,
  type ProtoEnum,
  type ProtoExtend,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOption,
  scalarNames,
  stringValue,
  typeCode,
} from "./syntax.ts";
import { unescaped } from "./tokens.ts";
import type { FindExtension } from "./wire.ts";

/** Throws SchemaError. */
export function fromDescriptor(file: FileDescriptorProto, findExtension: FindExtension): ProtoFile {
  if (file.syntax === "editions") throw new SchemaError(editionsRefusal);
  if (!["", "proto2", "proto3"].includes(file.syntax)) {
    throw new SchemaError(
      `the descriptor has the unknown syntax ${JSON.stringify(file.syntax.slice(0, 40))}`,
    );
  }
  return new Reader(file.syntax === "proto3", findExtension).file(file);
}

/** Names become part of a text, where anything else could change its meaning. */
function checked(name: string, pattern = /^[A-Za-z_]\w*$/): string {
  if (pattern.test(name)) return name;
  throw new SchemaError(`the descriptor has the invalid name ${JSON.stringify(name.slice(0, 60))}`);
}

const dotted = (name: string): string => checked(name, /^[\w.]+$/);

const halfOpen = ({ start, end }: { start: number; end: number }): NumberRange => ({
  from: start,
  to: Math.min(end - 1, fieldNumberMax),
});

/** The messages that can be the bodies of groups, by name. A group removes its own. */
type Siblings = Map<string, DescriptorProto>;

function siblingsOf(messages: DescriptorProto[]): Siblings {
  const siblings = new Map(messages.map((message) => [message.name, message]));
  if (siblings.size < messages.length) throw new SchemaError("the descriptor defines a message twice");
  return siblings;
}

class Reader {
  readonly #isProto3: boolean;
  readonly #findExtension: FindExtension;

  constructor(isProto3: boolean, findExtension: FindExtension) {
    this.#isProto3 = isProto3;
    this.#findExtension = findExtension;
  }

  file(file: FileDescriptorProto): ProtoFile {
    const siblings = siblingsOf(file.messageType);
    const open = new Set(file.publicDependency);
    const weak = new Set(file.weakDependency);
    return {
      syntax: this.#isProto3 ? "proto3" : "proto2",
      package: file.package === "" ? null : dotted(file.package),
      imports: file.dependency.map((path, index) => ({
        path,
        modifier: open.has(index) ? "public" : weak.has(index) ? "weak" : null,
      })),
      options: this.#options(file.options),
      extends: this.#extends(file.extension, siblings),
      messages: [...siblings.values()].map((message) => this.#message(message)),
      enums: file.enumType.map((one) => this.#enum(one)),
      services: file.service.map((service) => ({
        name: checked(service.name),
        options: this.#options(service.options),
        methods: service.method.map((method) => ({
          name: checked(method.name),
          input: { type: dotted(method.inputType), isStream: method.clientStreaming },
          output: { type: dotted(method.outputType), isStream: method.serverStreaming },
          options: this.#options(method.options),
        })),
      })),
    };
  }

  #options(options: Message | undefined): ProtoOption[] {
    if (options === undefined) return [];
    const { runtime, wellKnown } = library();
    const type: DescMessage = Reflect.get(wellKnown, `${options.$typeName.split(".").at(-1)}Schema`);
    return optionsIn(type, runtime.toBinary(type, options), this.#findExtension);
  }

  #message(message: DescriptorProto): ProtoMessage {
    const siblings = siblingsOf(message.nestedType);
    const fields: ProtoField[] = [];
    const oneofs = message.oneofDecl.map(({ name, options }) => ({
      name: checked(name),
      options: this.#options(options),
      fields: [] as ProtoField[],
    }));
    for (const field of message.field) {
      if (!Object.hasOwn(field, "oneofIndex") || field.proto3Optional) {
        fields.push(this.#field(field, siblings));
        continue;
      }
      const oneof = oneofs[field.oneofIndex];
      if (oneof === undefined) throw new SchemaError(`the oneof of ${checked(field.name)} does not exist`);
      oneof.fields.push({ ...this.#field(field, siblings), label: null });
    }
    return {
      name: checked(message.name),
      options: this.#options(message.options),
      fields,
      oneofs: oneofs.filter((oneof) => oneof.fields.length > 0),
      reserved: [...message.reservedRange.map(halfOpen), ...message.reservedName].map((item) => [item]),
      extensions: message.extensionRange.map((range) => ({
        ranges: [halfOpen(range)],
        options: this.#options(range.options),
      })),
      extends: this.#extends(message.extension, siblings),
      messages: [...siblings.values()].map((nested) => this.#message(nested)),
      enums: message.enumType.map((one) => this.#enum(one)),
    };
  }

  #extends(fields: FieldDescriptorProto[], siblings: Siblings): ProtoExtend[] {
    return [...Map.groupBy(fields, ({ extendee }) => extendee)].map(([extendee, members]) => ({
      extendee: dotted(extendee),
      fields: members.map((field) => this.#field(field, siblings)),
    }));
  }

  #field(field: FieldDescriptorProto, siblings: Siblings): ProtoField {
    const name = checked(field.name);
    let type = field.typeName === "" ? scalarNames.get(field.type) : dotted(field.typeName);
    if (type === undefined) throw new SchemaError(`the field ${name} has no type`);
    let group: ProtoMessage | null = null;
    if (field.type === typeCode.group) {
      type = type.slice(type.lastIndexOf(".") + 1);
      const body = siblings.get(type);
      if (body === undefined) throw new SchemaError(`the group ${name} has no message`);
      siblings.delete(type);
      group = this.#message(body);
    }
    const options = this.#options(field.options);
    if (Object.hasOwn(field, "defaultValue")) {
      options.push({ name: "default", value: defaultOption(field.defaultValue, type) });
    }
    if (field.jsonName !== "" && field.jsonName !== defaultJsonName(name)) {
      options.push({ name: "json_name", value: stringValue(field.jsonName) });
    }
    const optional = this.#isProto3 && !field.proto3Optional ? null : "optional";
    const label: Label | null = field.label === 3 ? "repeated" : field.label === 2 ? "required" : optional;
    return { label, type, mapKey: null, name, number: field.number, options, group };
  }

  #enum(one: EnumDescriptorProto): ProtoEnum {
    const ranges = one.reservedRange.map(({ start, end }) => ({ from: start, to: end }));
    return {
      name: checked(one.name),
      options: this.#options(one.options),
      reserved: [...ranges, ...one.reservedName].map((item) => [item]),
      values: one.value.map(({ name, number, options }) => ({
        name: checked(name),
        number,
        options: this.#options(options),
      })),
    };
  }
}

function defaultOption(text: string, type: string): OptionValue {
  if (type === "string") return stringValue(text);
  if (type === "bytes") return { kind: "string", bytes: unescaped(text) };
  return { kind: "word", text: checked(text, /^[\w.+-]+$/) };
}
