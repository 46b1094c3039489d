// core: the syntax tree of a .proto file. It keeps what Confluent's registry keeps: no comments, no layout.

export type OptionValue =
  | { readonly kind: "string"; readonly bytes: Uint8Array }
  /** A number or an identifier, as written. */
  | { readonly kind: "word"; readonly text: string }
  | { readonly kind: "list"; readonly items: readonly OptionValue[] }
  | { readonly kind: "message"; readonly entries: readonly ProtoOption[] };

export interface ProtoOption {
  /** As written, such as `deprecated` or `(my.rules).max`. */
  readonly name: string;
  readonly value: OptionValue;
}

export type Label = "optional" | "required" | "repeated";

export interface ProtoField {
  readonly label: Label | null;
  /** As written. For a map it is the type of the values. */
  readonly type: string;
  readonly mapKey: string | null;
  readonly name: string;
  readonly number: number;
  /** Includes `default` and `json_name`. */
  readonly options: readonly ProtoOption[];
  /** The body of a proto2 group. */
  readonly group: ProtoMessage | null;
}

export interface ProtoOneof {
  readonly name: string;
  readonly options: ProtoOption[];
  readonly fields: ProtoField[];
}

/** Both ends are included. */
export interface NumberRange {
  readonly from: number;
  readonly to: number;
}

/** One `reserved` statement. */
export type Reserved = readonly (NumberRange | string)[];

export interface ProtoExtend {
  readonly extendee: string;
  readonly fields: ProtoField[];
}

/** What both files and messages can declare. */
export interface Declarations {
  readonly options: ProtoOption[];
  readonly messages: ProtoMessage[];
  readonly enums: ProtoEnum[];
  readonly extends: ProtoExtend[];
}

export interface ProtoMessage extends Declarations {
  readonly name: string;
  /** Those outside of oneofs. */
  readonly fields: ProtoField[];
  readonly oneofs: ProtoOneof[];
  readonly reserved: Reserved[];
  readonly extensions: { readonly ranges: readonly NumberRange[]; readonly options: ProtoOption[] }[];
}

export interface ProtoEnum {
  readonly name: string;
  readonly options: ProtoOption[];
  readonly reserved: Reserved[];
  readonly values: { readonly name: string; readonly number: number; readonly options: ProtoOption[] }[];
}

export interface ProtoMethod {
  readonly name: string;
  readonly input: { readonly type: string; readonly isStream: boolean };
  readonly output: { readonly type: string; readonly isStream: boolean };
  readonly options: ProtoOption[];
}

export interface ProtoService {
  readonly name: string;
  readonly options: ProtoOption[];
  readonly methods: ProtoMethod[];
}

export interface ProtoFile extends Declarations {
  /** Null if the file does not say, which means proto2. */
  syntax: "proto2" | "proto3" | null;
  package: string | null;
  readonly imports: { readonly path: string; readonly modifier: "public" | "weak" | null }[];
  readonly services: ProtoService[];
}

export const fieldNumberMax = 536_870_911;
export const enumNumberMax = 2_147_483_647;

/** The numbers that descriptors use for field types. */
export const typeCode = {
  double: 1,
  float: 2,
  int64: 3,
  uint64: 4,
  int32: 5,
  fixed64: 6,
  fixed32: 7,
  bool: 8,
  string: 9,
  group: 10,
  message: 11,
  bytes: 12,
  uint32: 13,
  enum: 14,
  sfixed32: 15,
  sfixed64: 16,
  sint32: 17,
  sint64: 18,
} as const;

export const scalarCodes: ReadonlyMap<string, number> = new Map(
  Object.entries(typeCode).filter(([name]) => name !== "group" && name !== "message" && name !== "enum"),
);
export const scalarNames: ReadonlyMap<number, string> = new Map(
  [...scalarCodes].map(([name, code]) => [code, name]),
);

export function emptyFile(): ProtoFile {
  const declarations = { options: [], messages: [], enums: [], extends: [] };
  return { syntax: null, package: null, imports: [], services: [], ...declarations };
}

export function emptyMessage(name: string): ProtoMessage {
  const declarations = { options: [], messages: [], enums: [], extends: [] };
  return { name, fields: [], oneofs: [], reserved: [], extensions: [], ...declarations };
}

export function plainField(type: string, name: string, number: number): ProtoField {
  return { label: null, type, mapKey: null, name, number, options: [], group: null };
}

export function stringValue(text: string): OptionValue {
  return { kind: "string", bytes: Buffer.from(text) };
}

export function allFields(message: ProtoMessage): ProtoField[] {
  return [...message.fields, ...message.oneofs.flatMap(({ fields }) => fields)];
}

/** The declared messages and then the groups: the order that message indexes count in. */
export function nestedMessages(parent: ProtoMessage | ProtoFile): ProtoMessage[] {
  const own = "fields" in parent ? allFields(parent) : [];
  const fields = [...own, ...parent.extends.flatMap((extend) => extend.fields)];
  return [...parent.messages, ...fields.flatMap(({ group }) => group ?? [])];
}

export function isOn(options: readonly ProtoOption[], option: string): boolean {
  return options.some(({ name, value }) => name === option && value.kind === "word" && value.text === "true");
}

/** The key and value of a message that spells out the entry of a map, as text made from a descriptor does. */
export function mapEntryOf(message: ProtoMessage): { key: ProtoField; value: ProtoField } | null {
  // This runs for each use of a message, so it does not search a long list of options.
  if (message.fields.length !== 2 || message.options.length > 10 || !isOn(message.options, "map_entry"))
    return null;
  const [key, value] = message.fields.toSorted((a, b) => a.number - b.number) as [ProtoField, ProtoField];
  return key.number === 1 && value.number === 2 ? { key, value } : null;
}

export function defaultJsonName(name: string): string {
  return name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase());
}

/** What protoc calls the hidden message of a map field. */
export function mapEntryName(field: string): string {
  return `${defaultJsonName(`_${field}`)}Entry`;
}

/** Reads a decimal, octal or hexadecimal integer. Null for any other text. */
export function integerOf(text: string): bigint | null {
  const found = /^(-?)(0[xX][0-9a-fA-F]{1,32}|0[0-7]{0,32}|[1-9]\d{0,32})$/.exec(text);
  if (found === null) return null;
  const size = BigInt(/^0\d/.test(found[2]!) ? `0o${found[2]}` : found[2]!);
  return found[1] === "" ? size : -size;
}
