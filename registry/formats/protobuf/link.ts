// core: resolves the type names of a .proto file and its imports, and checks the rules of the language.
import { limits } from "../../../base/limits.ts";
import { SchemaError } from "../schema-error.ts";
import {
  allFields,
  fieldNumberMax,
  isOn,
  mapEntryName,
  mapEntryOf,
  type NumberRange,
  nestedMessages,
  type ProtoEnum,
  type ProtoField,
  type ProtoFile,
  type ProtoMessage,
  type Reserved,
  scalarCodes,
} from "./syntax.ts";

/** Every type carries its full name, so long names would multiply the memory that a schema needs. */
const fullNameMax = 1_000;

/** Of a file and its imports together. Other requests wait for the parser while descriptors are built. */
const partsMax = 50_000;
/** A descriptor spells out the full name of a type at each use. */
const usedNamesLengthMax = 4 * limits.schemaBytesMax;

/** Something with a name: a package, a message, an enum, an extension or a service. */
export interface Definition {
  readonly fullName: string;
  readonly parent: Definition | null;
  readonly children: Map<string, Definition>;
  readonly kind: "package" | "message" | "enum" | "extension" | "service";
  readonly message: ProtoMessage | null;
  /** The file that defines it. Null for a package. */
  readonly file: ProtoFile | null;
  /** The names of an enum's values. */
  symbols?: ReadonlySet<string>;
}

export interface FieldType {
  readonly mapKey: string | null;
  /** The name of a scalar type, or a message or enum. For a map it is the type of the values. */
  readonly type: string | Definition;
}

/** The names that a set of files defines. All methods throw SchemaError. */
export class Names {
  readonly root: Definition = newDefinition("", null, "package", null, null);
  readonly #scopes = new Map<ProtoFile | ProtoMessage, Definition>();
  #parts = 0;
  #usedNamesLength = 0;

  /** Add a file after its imports. `isStrict` also checks the rules that do not affect reading. */
  add(file: ProtoFile, isStrict: boolean): void {
    const parts = file.package?.split(".") ?? [];
    if (parts.length > limits.schemaDepthMax) throw new SchemaError("the package's name has too many parts");
    let scope = this.root;
    for (const part of parts) {
      const known = scope.children.get(part);
      scope = known?.kind === "package" ? known : define(scope, part, "package", null, null);
    }
    this.#declare(file, scope, file);
    for (const { name } of file.services) define(scope, name, "service", null, file);
    this.#check(file, file, isStrict);
    for (const { name, input, output } of file.services.flatMap(({ methods }) => methods)) {
      for (const { type } of [input, output]) this.#use(this.message(type, scope, `the method ${name}`));
    }
  }

  scopeOf(parent: ProtoFile | ProtoMessage): Definition {
    return this.#scopes.get(parent)!;
  }

  /** Searches from the innermost scope outwards. */
  find(name: string, scope: Definition, kinds: readonly Definition["kind"][]): Definition | null {
    const isAbsolute = name.startsWith(".");
    const parts = (isAbsolute ? name.slice(1) : name).split(".");
    for (let from: Definition | null = isAbsolute ? this.root : scope; from !== null; from = from.parent) {
      let found: Definition | undefined = from;
      for (let at = 0; at < parts.length && found !== undefined; at++) found = found.children.get(parts[at]!);
      if (found !== undefined && kinds.includes(found.kind)) return found;
    }
    return null;
  }

  message(name: string, scope: Definition, user: string): Definition {
    const found = this.find(name, scope, ["message"]);
    if (found === null) throw undefinedType(user, name);
    return found;
  }

  /** The type as it is written, even if that is the entry of a map. */
  declaredType(field: ProtoField, scope: Definition): string | Definition {
    if (field.group === null && scalarCodes.has(field.type)) return field.type;
    const found = this.find(field.type, scope, ["message", "enum"]);
    if (found === null) throw undefinedType(`the field ${qualified(scope, field.name)}`, field.type);
    return found;
  }

  /** Returns the same result for both ways to write a map. */
  typeOf(field: ProtoField, scope: Definition): FieldType {
    const type = this.declaredType(field, scope);
    if (typeof type === "string" || field.label !== "repeated") return { mapKey: field.mapKey, type };
    const entry = type.message === null ? null : mapEntryOf(type.message);
    if (entry === null) return { mapKey: null, type };
    return { mapKey: entry.key.type, type: this.declaredType(entry.value, type) };
  }

  #count(parts: number): void {
    this.#parts += parts;
    if (this.#parts <= partsMax) return;
    throw new SchemaError(`the schema and its imports have more than ${partsMax} types, fields and values`);
  }

  #use(type: string | Definition, times = 1): void {
    this.#usedNamesLength += typeof type === "string" ? 0 : times * type.fullName.length;
    if (this.#usedNamesLength <= usedNamesLengthMax) return;
    throw new SchemaError(`the full names of the fields' types have more than ${usedNamesLengthMax} bytes`);
  }

  #declare(parent: ProtoFile | ProtoMessage, scope: Definition, file: ProtoFile): void {
    this.#scopes.set(parent, scope);
    this.#count(parent.enums.reduce((sum, { values }) => sum + 1 + values.length, 1));
    for (const message of nestedMessages(parent)) {
      this.#declare(message, define(scope, message.name, "message", message, file), file);
    }
    for (const { name, values } of parent.enums) {
      define(scope, name, "enum", null, file).symbols = new Set(values.map((value) => value.name));
    }
    for (const { name } of parent.extends.flatMap(({ fields }) => fields)) {
      define(scope, name, "extension", null, file);
    }
  }

  #check(parent: ProtoFile | ProtoMessage, file: ProtoFile, isStrict: boolean): void {
    const scope = this.scopeOf(parent);
    for (const { extendee, fields } of parent.extends) {
      this.#use(this.message(extendee, scope, "an extend block"), fields.length);
      for (const field of fields) this.#checkField(field, scope, "extension", file, isStrict);
    }
    for (const one of parent.enums) checkEnum(one, qualified(scope, one.name), file, isStrict);
    if ("fields" in parent) {
      for (const field of parent.fields) this.#checkField(field, scope, "message", file, isStrict);
      for (const { name, fields } of parent.oneofs) {
        if (isStrict && fields.length === 0) {
          throw new SchemaError(`the oneof ${qualified(scope, name)} has no fields`);
        }
        for (const field of fields) this.#checkField(field, scope, "oneof", file, isStrict);
      }
      const fields = allFields(parent);
      checkUnique([...fields, ...parent.oneofs], "name", scope.fullName);
      checkUnique(fields, "number", scope.fullName);
      if (isStrict) checkReserved(fields, parent.reserved, scope.fullName);
    }
    for (const message of nestedMessages(parent)) this.#check(message, file, isStrict);
  }

  #checkField(
    field: ProtoField,
    scope: Definition,
    place: "message" | "oneof" | "extension",
    file: ProtoFile,
    isStrict: boolean,
  ): void {
    const refuse = (problem: string): never => {
      throw new SchemaError(`the field ${qualified(scope, field.name)} ${problem}`);
    };
    const { label, number } = field;
    const { mapKey, type } = this.typeOf(field, scope);
    this.#count(1);
    this.#use(type);
    if (field.mapKey !== null) this.#use(scope);
    if (number < 1 || number > fieldNumberMax) {
      refuse(`has the number ${number}, but numbers go from 1 to ${fieldNumberMax}`);
    }
    if (mapKey !== null && !/^(?:[su]?int(?:32|64)|s?fixed(?:32|64)|bool|string)$/.test(mapKey)) {
      refuse(`has keys of the type ${mapKey}, but the keys of a map are integers, bool or string`);
    }
    if (field.mapKey !== null) {
      if (label !== null) refuse(`is a map, which cannot be ${label}`);
      if (place !== "message") refuse("is a map, which cannot be an extension or part of a oneof");
      const entry = mapEntryName(field.name);
      if (isStrict && scope.children.has(entry)) refuse(`is a map, which needs the name ${entry} for itself`);
    }
    if (place === "oneof" && label !== null) refuse(`is part of a oneof, so it cannot be ${label}`);
    if (!isStrict) return;
    if (number >= 19_000 && number <= 19_999) refuse("has a number from 19000 to 19999, which are reserved");
    if (file.syntax === "proto3") {
      if (label === "required") refuse("is required, which proto3 does not allow");
      if (field.group !== null) refuse("is a group, which proto3 does not allow");
      if (field.options.some(({ name }) => name === "default")) {
        refuse("has a default, which proto3 does not allow");
      }
    } else if (label === null && place !== "oneof" && field.mapKey === null) {
      refuse('needs optional, required or repeated, unless the file begins with syntax = "proto3";');
    }
  }
}

export function qualified(scope: Definition, name: string): string {
  return scope.fullName === "" ? name : `${scope.fullName}.${name}`;
}

function newDefinition(
  fullName: string,
  parent: Definition | null,
  kind: Definition["kind"],
  message: ProtoMessage | null,
  file: ProtoFile | null,
): Definition {
  return { fullName, parent, kind, message, file, children: new Map() };
}

function define(
  scope: Definition,
  name: string,
  kind: Definition["kind"],
  message: ProtoMessage | null,
  file: ProtoFile | null,
): Definition {
  const fullName = qualified(scope, name);
  if (fullName.length > fullNameMax) {
    throw new SchemaError(`the name ${fullName.slice(0, 60)}... has more than ${fullNameMax} characters`);
  }
  if (scope.children.has(name)) throw new SchemaError(`${fullName} is defined twice`);
  const definition = newDefinition(fullName, scope, kind, message, file);
  scope.children.set(name, definition);
  return definition;
}

function undefinedType(user: string, type: string): SchemaError {
  const remedy = "Define it, or import its file and add a reference";
  return new SchemaError(`${user} uses the type ${type.slice(0, 200)}, which is not defined. ${remedy}`);
}

function checkUnique<Key extends string>(items: Record<Key, unknown>[], key: Key, owner: string): void {
  const seen = new Set<unknown>();
  for (const item of items) {
    if (seen.has(item[key])) throw new SchemaError(`${owner} uses the ${key} ${item[key]} twice`);
    seen.add(item[key]);
  }
}

function checkReserved(items: { name: string; number: number }[], reserved: Reserved[], owner: string): void {
  const all = reserved.flat();
  const names = new Set(all.filter((item) => typeof item === "string"));
  const ranges = all.filter((item): item is NumberRange => typeof item !== "string");
  ranges.sort((a, b) => a.from - b.from);
  let at = 0;
  for (const { name, number } of items.toSorted((a, b) => a.number - b.number)) {
    while (at < ranges.length && ranges[at]!.to < number) at++;
    if (names.has(name)) throw new SchemaError(`${owner}.${name} has a reserved name`);
    if (at < ranges.length && ranges[at]!.from <= number) {
      throw new SchemaError(`${owner}.${name} has the reserved number ${number}`);
    }
  }
}

function checkEnum(one: ProtoEnum, name: string, file: ProtoFile, isStrict: boolean): void {
  if (one.values.length === 0) throw new SchemaError(`the enum ${name} has no values`);
  checkUnique(one.values, "name", name);
  if (!isStrict) return;
  if (!isOn(one.options, "allow_alias")) checkUnique(one.values, "number", name);
  checkReserved(one.values, one.reserved, name);
  if (file.syntax === "proto3" && one.values[0]!.number !== 0) {
    throw new SchemaError(`the first value of the enum ${name} must be 0 in proto3`);
  }
}
