// core: prints a Protobuf message in Protobuf's JSON mapping, with the field names of the .proto file. What
// the mapping cannot express goes under the keys of well-known.ts, so that from-json.ts restores every value.
import type { DescMessage, Registry } from "@bufbuild/protobuf";
import { limits } from "../../../base/limits.ts";
import {
  durationText,
  fieldMaskText,
  fieldsKey,
  type JsonForm,
  jsonFormOf,
  packedKey,
  timestampText,
  typeNameIn,
  unknownKey,
} from "./well-known.ts";
import {
  type AnyField,
  defaultOf,
  type Fields,
  hasPresence,
  ProtobufDataError,
  readAllFields,
  unknownFields,
} from "./wire.ts";

/** Throws ProtobufDataError. */
export function protobufToJson(type: DescMessage, body: Uint8Array, registry: Registry): string {
  return new Printer(registry).message(type, readAllFields(type, body, registry));
}

const member = (key: string, json: string): string => `${JSON.stringify(key)}:${json}`;
const object = (members: readonly string[]): string => `{${members.join(",")}}`;
const textOrNull = (text: string | null): string | null => (text === null ? null : JSON.stringify(text));

function scalar(value: unknown): string {
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString("base64")}"`;
  if (typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value)))
    return `"${value}"`;
  return Object.is(value, -0) ? "-0.0" : JSON.stringify(value);
}

/** Whether the JSON of a Struct would be read as something else. */
function isAmbiguous(type: DescMessage, fields: Fields): boolean {
  const entries = fields.get(type.fields[0]!) as Map<string, unknown> | undefined;
  return entries?.size === 1 && entries.has(fieldsKey);
}

class Printer {
  readonly #registry: Registry;
  #depth = 0;
  /** The decoder counts the items of each Any apart. */
  #items = 0;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  message(type: DescMessage, fields: Fields): string {
    const form = jsonFormOf(type);
    if (form === null) return object(this.#members(type, fields));
    this.#depth++;
    const own = fields.has(unknownFields) ? null : this.#ownForm(form, type, fields);
    this.#depth--;
    return own ?? object([member(fieldsKey, object(this.#members(type, fields)))]);
  }

  #count(items: number): void {
    this.#items += items;
    if (this.#items <= limits.schemaItemsMax) return;
    throw new ProtobufDataError(`the value has more than ${limits.schemaItemsMax} items`);
  }

  #members(type: DescMessage, fields: Fields): string[] {
    this.#count(type.fields.length >> 4);
    this.#depth++;
    const members = type.fields
      .filter((field) => fields.has(field) || !hasPresence(field))
      .sort((a, b) => a.number - b.number)
      .map((field) => member(field.name, this.#field(field, fields.get(field))));
    for (const [field, value] of fields) {
      if (field.kind === "extension") members.push(member(`[${field.typeName}]`, this.#field(field, value)));
    }
    const unknown = fields.get(unknownFields) as Uint8Array[] | undefined;
    if (unknown !== undefined) members.push(member(unknownKey, scalar(Buffer.concat(unknown))));
    this.#depth--;
    return members;
  }

  #field(field: AnyField, value: unknown): string {
    if (field.fieldKind !== "list" && field.fieldKind !== "map") {
      return this.#item(field, value ?? (field.kind === "field" ? defaultOf(field) : null));
    }
    const items = [...((value ?? []) as Iterable<unknown>)];
    this.#count(items.length);
    if (field.fieldKind === "list") return `[${items.map((item) => this.#item(field, item)).join(",")}]`;
    const entries = items as [unknown, unknown][];
    return object(entries.map(([key, item]) => member(String(key), this.#item(field, item))));
  }

  #item(field: AnyField, value: unknown): string {
    if (field.message !== undefined) return this.message(field.message, value as Fields);
    if (field.enum?.typeName === "google.protobuf.NullValue" && value === 0) return "null";
    return scalar(field.enum?.value[value as number]?.name ?? value);
  }

  /** Null if the form cannot express these fields. */
  #ownForm(form: JsonForm, type: DescMessage, fields: Fields): string | null {
    const first = type.fields[0]!;
    const parts = <Parts>(): Parts => type.fields.map((one) => fields.get(one) ?? defaultOf(one)) as Parts;
    if (form === "Any") return this.#any(...parts<[string, Uint8Array]>());
    if (form === "Timestamp") return textOrNull(timestampText(parts()));
    if (form === "Duration") return textOrNull(durationText(parts()));
    if (form === "FieldMask") return textOrNull(fieldMaskText((fields.get(first) ?? []) as string[]));
    if (form === "Value") return this.#value(fields);
    return form === "Struct" && isAmbiguous(type, fields) ? null : this.#field(first, fields.get(first));
  }

  #value(fields: Fields): string | null {
    const [field, value] = [...fields][0] ?? [];
    if (field === undefined || (field.enum !== undefined && value !== 0)) return null;
    if (typeof value === "number" && !Number.isFinite(value)) return null;
    if (field.message === undefined) return this.#item(field, value);
    const inner = value as Fields;
    const isStruct = jsonFormOf(field.message) === "Struct";
    if (inner.has(unknownFields) || (isStruct && isAmbiguous(field.message, inner))) return null;
    return this.#item(field, inner);
  }

  #any(url: string, bytes: Uint8Array): string {
    if (url === "" && bytes.length === 0) return "{}";
    const type = this.#registry.getMessage(typeNameIn(url));
    const fields = type === undefined ? null : this.#unpacked(type, bytes);
    let members: string[];
    if (fields === null) members = [member(packedKey, scalar(bytes))];
    else if (jsonFormOf(type!) === null) members = this.#members(type!, fields);
    else members = [member("value", this.message(type!, fields))];
    return object([...members, member("@type", scalar(url))]);
  }

  /** The bytes may be those of another version of the type, which is no fault of the record. */
  #unpacked(type: DescMessage, bytes: Uint8Array): Fields | null {
    try {
      return this.#depth < limits.schemaDepthMax ? readAllFields(type, bytes, this.#registry) : null;
    } catch (error) {
      if (error instanceof ProtobufDataError) return null;
      throw error;
    }
  }
}
