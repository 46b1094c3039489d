// core: turns the syntax tree of a linked file into a FileDescriptorProto, as protoc would.
import type { DescExtension, DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type {
  DescriptorProtoSchema,
  EnumDescriptorProtoSchema,
  FieldDescriptorProtoSchema,
  FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { SchemaError } from "../schema-error.ts";
import { library } from "./library.ts";
import { type Definition, type Names, qualified } from "./link.ts";
import { numberText, optionFields, scalarValue } from "./options.ts";
import { escaped } from "./print.ts";
import {
  allFields,
  defaultJsonName,
  mapEntryName,
  type NumberRange,
  nestedMessages,
  type OptionValue,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type ProtoOption,
  plainField,
  type Reserved,
  scalarCodes,
  typeCode,
} from "./syntax.ts";
import { writeFields } from "./wire.ts";

type FieldInit = Exclude<MessageInitShape<typeof FieldDescriptorProtoSchema>, { $typeName: string }>;
type MessageInit = MessageInitShape<typeof DescriptorProtoSchema>;

const labelCodes = { optional: 1, required: 2, repeated: 3 } as const;

const rangesIn = (reserved: Reserved[]): NumberRange[] =>
  reserved.flat().filter((item) => typeof item !== "string");
const namesIn = (reserved: Reserved[]): string[] =>
  reserved.flat().filter((item) => typeof item === "string");

/** `extension` finds the definition of a custom option by its full name. Throws SchemaError. */
export function toDescriptor(
  path: string,
  file: ProtoFile,
  names: Names,
  extension: (fullName: string) => DescExtension | undefined,
): FileDescriptorProto {
  return new Builder(file, names, extension).file(path);
}

class Builder {
  readonly #file: ProtoFile;
  readonly #names: Names;
  readonly #extension: (fullName: string) => DescExtension | undefined;
  readonly #types = library().wellKnown;

  constructor(file: ProtoFile, names: Names, extension: (fullName: string) => DescExtension | undefined) {
    this.#file = file;
    this.#names = names;
    this.#extension = extension;
  }

  file(path: string): FileDescriptorProto {
    const file = this.#file;
    const scope = this.#names.scopeOf(file);
    const imports = [...new Map(file.imports.map((one) => [one.path, one])).values()];
    const positions = (kind: string): number[] =>
      imports.flatMap(({ modifier }, index) => (modifier === kind ? [index] : []));
    return library().runtime.create(this.#types.FileDescriptorProtoSchema, {
      name: path,
      ...(file.package !== null && { package: file.package }),
      ...(file.syntax === "proto3" && { syntax: "proto3" }),
      dependency: imports.map((one) => one.path),
      publicDependency: positions("public"),
      weakDependency: positions("weak"),
      messageType: nestedMessages(file).map((message) => this.#message(message)),
      enumType: file.enums.map((one) => this.#enum(one, scope)),
      extension: this.#extensions(file),
      service: file.services.map(({ name, options, methods }) => ({
        name,
        ...this.#options(this.#types.ServiceOptionsSchema, options, scope),
        method: methods.map((method) => ({
          name: method.name,
          inputType: this.#messageName(method.input.type, scope),
          outputType: this.#messageName(method.output.type, scope),
          ...(method.input.isStream && { clientStreaming: true }),
          ...(method.output.isStream && { serverStreaming: true }),
          ...this.#options(this.#types.MethodOptionsSchema, method.options, scope),
        })),
      })),
      ...this.#options(this.#types.FileOptionsSchema, file.options, scope),
    });
  }

  #messageName(name: string, scope: Definition): string {
    return `.${this.#names.message(name, scope, "the schema").fullName}`;
  }

  #options<Type extends DescMessage>(
    type: Type,
    options: readonly ProtoOption[],
    scope: Definition,
  ): { options?: MessageShape<Type> } {
    if (options.length === 0) return {};
    const fields = optionFields(type, options, (name) =>
      this.#extension(this.#names.find(name, scope, ["extension"])?.fullName ?? name.replace(/^\./, "")),
    );
    return fields.size === 0 ? {} : { options: library().runtime.fromBinary(type, writeFields(fields)) };
  }

  #message(message: ProtoMessage): MessageInit {
    const scope = this.#names.scopeOf(message);
    const oneofDecl = message.oneofs.map(({ name, options }) => ({
      name,
      ...this.#options(this.#types.OneofOptionsSchema, options, scope),
    }));
    const taken = new Set([...allFields(message), ...message.oneofs].map(({ name }) => name));
    const entries: MessageInit[] = [];
    const plain = message.fields.map((field): FieldInit => {
      const init = this.#field(field, scope);
      if (field.mapKey !== null) {
        const name = mapEntryName(field.name);
        const parts = [plainField(field.mapKey, "key", 1), plainField(field.type, "value", 2)];
        entries.push({
          name,
          field: parts.map((one) => this.#field(one, scope)),
          options: { mapEntry: true },
        });
        const typeName = `.${qualified(scope, name)}`;
        return { ...init, label: labelCodes.repeated, type: typeCode.message, typeName };
      }
      if (init.proto3Optional !== true) return init;
      let name = field.name.startsWith("_") ? field.name : `_${field.name}`;
      while (taken.has(name)) name = `X${name}`;
      taken.add(name);
      return { ...init, oneofIndex: oneofDecl.push({ name }) - 1 };
    });
    const members = message.oneofs.flatMap(({ fields }, oneofIndex) =>
      fields.map((field) => ({ ...this.#field(field, scope), oneofIndex })),
    );
    return {
      name: message.name,
      field: [...plain, ...members],
      oneofDecl,
      nestedType: [...nestedMessages(message).map((nested) => this.#message(nested)), ...entries],
      enumType: message.enums.map((one) => this.#enum(one, scope)),
      extension: this.#extensions(message),
      extensionRange: message.extensions.flatMap((statement) => {
        const options = this.#options(this.#types.ExtensionRangeOptionsSchema, statement.options, scope);
        return statement.ranges.map(({ from, to }) => ({ start: from, end: to + 1, ...options }));
      }),
      reservedRange: rangesIn(message.reserved).map(({ from, to }) => ({ start: from, end: to + 1 })),
      reservedName: namesIn(message.reserved),
      ...this.#options(this.#types.MessageOptionsSchema, message.options, scope),
    };
  }

  #extensions(parent: ProtoFile | ProtoMessage): FieldInit[] {
    const scope = this.#names.scopeOf(parent);
    return parent.extends.flatMap(({ extendee, fields }) =>
      fields.map((field) => ({ ...this.#field(field, scope), extendee: this.#messageName(extendee, scope) })),
    );
  }

  #field(field: ProtoField, scope: Definition): FieldInit {
    const type = this.#names.declaredType(field, scope);
    const [jsonName, fallback] = ["json_name", "default"].map(
      (wanted) => field.options.find(({ name }) => name === wanted)?.value,
    );
    const kind = typeof type !== "string" && type.kind === "enum" ? "enum" : "message";
    return {
      name: field.name,
      number: field.number,
      label: labelCodes[field.label ?? "optional"],
      ...(typeof type === "string"
        ? { type: scalarCodes.get(type)! }
        : { type: typeCode[field.group === null ? kind : "group"], typeName: `.${type.fullName}` }),
      jsonName:
        jsonName?.kind === "string" ? Buffer.from(jsonName.bytes).toString() : defaultJsonName(field.name),
      ...(fallback !== undefined && {
        defaultValue: defaultText(fallback, type, qualified(scope, field.name)),
      }),
      ...(field.label === "optional" && this.#file.syntax === "proto3" && { proto3Optional: true }),
      ...this.#options(this.#types.FieldOptionsSchema, field.options, scope),
    };
  }

  #enum(one: ProtoEnum, scope: Definition): MessageInitShape<typeof EnumDescriptorProtoSchema> {
    return {
      name: one.name,
      value: one.values.map(({ name, number, options }) => ({
        name,
        number,
        ...this.#options(this.#types.EnumValueOptionsSchema, options, scope),
      })),
      reservedRange: rangesIn(one.reserved).map(({ from, to }) => ({ start: from, end: to })),
      reservedName: namesIn(one.reserved),
      ...this.#options(this.#types.EnumOptionsSchema, one.options, scope),
    };
  }
}

function defaultText(value: OptionValue, type: string | Definition, field: string): string {
  const refusal = (): SchemaError => new SchemaError(`the default of ${field} does not fit its type`);
  if (typeof type !== "string") {
    if (value.kind !== "word" || type.symbols?.has(value.text) !== true) throw refusal();
    return value.text;
  }
  try {
    const scalar = scalarValue(type, value);
    if (scalar instanceof Uint8Array) return escaped(scalar, true);
    return typeof scalar === "string" ? scalar : numberText(scalar);
  } catch {
    throw refusal();
  }
}
