// core: encodes a Protobuf message from Protobuf's JSON mapping, with the additions that to-json.ts prints.
import type { DescField, DescMessage, DescOneof, Registry } from "@bufbuild/protobuf";
import { type Json, JsonNumber, type JsonObject, jsonDepthMax, parseJson, printJson } from "../json-text.ts";
import { scalarProblem } from "./check-value.ts";
import { library } from "./library.ts";
import { named } from "./options.ts";
import { scalarNames } from "./syntax.ts";
import {
  durationIn,
  fieldMaskIn,
  fieldsKey,
  type JsonForm,
  jsonFormOf,
  packedKey,
  timestampIn,
  typeNameIn,
  unknownKey,
} from "./well-known.ts";
import {
  type AnyField,
  checkPayload,
  type Fields,
  ProtobufDataError,
  rangeProblem,
  readFields,
  unknownFields,
  writeFields,
} from "./wire.ts";

/** Throws ProtobufDataError, or SchemaError if the text is not JSON. */
export function protobufFromJson(type: DescMessage, text: string, registry: Registry): Uint8Array {
  // The message in an Any has a depth limit of its own.
  const json = parseJson(text, 2 * jsonDepthMax);
  const body = writeFields(new Reader(type.typeName, registry).message(type, json));
  checkPayload(type, body);
  return body;
}

interface Layout {
  /** A field's own name wins over the JSON name of another. */
  readonly byKey: ReadonlyMap<string, DescField>;
  readonly required: readonly DescField[];
}

const layouts = new WeakMap<DescMessage, Layout>();

function layoutOf(type: DescMessage): Layout {
  if (!layouts.has(type)) {
    const by = (key: "name" | "jsonName") => type.fields.map((field) => [field[key], field] as const);
    const legacyRequired = 3;
    const required = type.fields.filter(({ presence }) => presence === legacyRequired);
    layouts.set(type, { byKey: new Map([...by("jsonName"), ...by("name")]), required });
  }
  return layouts.get(type)!;
}

/** Whether null is a value of the field's type. Otherwise it stands for an absent field. */
const holdsNull = (field: AnyField): boolean =>
  /^google\.protobuf\.(?:Null)?Value$/.test((field.message ?? field.enum)?.typeName ?? "");

/** Exact in every spelling, such as `1.5e3`. Null if it is not an integer. */
function integerIn(text: string): bigint | null {
  if (/^0x[\da-f]{1,16}$/i.test(text)) return BigInt(text);
  const [, whole, fraction = "", exponent = "0"] =
    /^([+-]?\d{1,400})(?:\.(\d{0,400}))?(?:e([+-]?\d{1,3}))?$/i.exec(text) ?? [];
  if (whole === undefined) return null;
  const digits = BigInt(whole + fraction);
  const shift = Number(exponent) - fraction.length;
  const scale = 10n ** BigInt(Math.abs(shift));
  if (shift >= 0) return digits * scale;
  return digits % scale === 0n ? digits / scale : null;
}

class Reader {
  readonly #path: string[];
  readonly #registry: Registry;

  constructor(root: string, registry: Registry) {
    this.#path = [root];
    this.#registry = registry;
  }

  #fail(problem: string): never {
    throw new ProtobufDataError(`${this.#path.slice(0, 12).join("")}: ${problem}`);
  }

  #expected(what: string, json: Json): never {
    const found = json instanceof Map ? "an object" : Array.isArray(json) ? "an array" : printJson(json);
    this.#fail(`expected ${what}, found ${found.slice(0, 100)}`);
  }

  #at<Result>(step: string | number, read: () => Result): Result {
    this.#path.push(typeof step === "number" ? `[${step}]` : `.${step.slice(0, 100)}`);
    const result = read();
    this.#path.pop();
    return result;
  }

  #object(json: Json): JsonObject {
    return json instanceof Map ? json : this.#expected("an object", json);
  }

  message(type: DescMessage, json: Json): Fields {
    const form = jsonFormOf(type);
    if (form === null) return this.#fields(type, json);
    const isSpelledOut = json instanceof Map && json.size === 1 && json.has(fieldsKey);
    if (isSpelledOut) return this.#fields(type, json.get(fieldsKey)!);
    if (form === "Value") return this.#value(type, json);
    return new Map(this.#parts(form, type, json).map((part, at) => [type.fields[at]!, part]));
  }

  #fields(type: DescMessage, json: Json): Fields {
    const fields: Fields = new Map();
    const { byKey, required } = layoutOf(type);
    const taken = new Map<AnyField | DescOneof, string>();
    const take = (field: AnyField, key: string): void => {
      const other = taken.get(field.oneof ?? field);
      if (other !== undefined) this.#fail(`only one of "${other}" and "${key}" can be set`);
      taken.set(field.oneof ?? field, key);
    };
    for (const [key, item] of this.#object(json)) {
      const field = byKey.get(key) ?? this.#extension(type, key);
      if (key === unknownKey) {
        const bytes = this.#at(key, () => this.#bytes(item));
        // A later version of the schema may have these fields.
        for (const known of readFields(type, bytes).keys()) take(known, key);
        fields.set(unknownFields, [bytes]);
      } else if (field === undefined) this.#fail(`the key ${JSON.stringify(key.slice(0, 100))} is unknown`);
      else if (item !== null || (holdsNull(field) && /^(?:enum|message)$/.test(field.fieldKind))) {
        take(field, key);
        const value = this.#at(key, () => this.#field(field, item));
        fields.set(field, value);
      }
    }
    const missing = required.find((field) => !taken.has(field));
    if (missing !== undefined) this.#fail(`the required field ${missing.name} is not set`);
    return fields;
  }

  #extension(type: DescMessage, key: string): AnyField | undefined {
    const found = /^\[.*\]$/.test(key) ? this.#registry.getExtension(key.slice(1, -1)) : undefined;
    return found?.extendee.typeName === type.typeName ? found : undefined;
  }

  #field(field: AnyField, json: Json): unknown {
    if (field.fieldKind === "list") {
      if (!Array.isArray(json)) this.#expected("an array", json);
      return json.map((item, index) => this.#at(index, () => this.#item(field, item)));
    }
    if (field.fieldKind !== "map") return this.#item(field, json);
    const keyType = scalarNames.get(field.mapKey)!;
    const entries = new Map<unknown, unknown>();
    for (const [text, item] of this.#object(json)) {
      this.#at(text, () => {
        const isBool = keyType === "bool" && /^(?:true|false)$/.test(text);
        const key = isBool ? text === "true" : this.#scalar(keyType, text);
        if (entries.has(key)) this.#fail("the map has this key twice");
        entries.set(key, this.#item(field, item));
      });
    }
    return entries;
  }

  #item(field: AnyField, json: Json): unknown {
    if (field.message !== undefined) return this.message(field.message, json);
    if (field.enum === undefined) return this.#scalar(scalarNames.get(field.scalar!)!, json);
    if (json instanceof JsonNumber) return this.#scalar("int32", json);
    if (json === null && holdsNull(field)) return 0;
    const constant = typeof json === "string" ? named(field.enum.values, json) : undefined;
    return constant?.number ?? this.#expected(`a value of ${field.enum.typeName}`, json);
  }

  #bytes(json: Json): Uint8Array {
    try {
      if (typeof json === "string") return library().wire.base64Decode(json);
    } catch {
      // Reported below.
    }
    this.#expected("base64", json);
  }

  #scalar(type: string, json: Json): unknown {
    if (type === "bytes") return this.#bytes(json);
    if (type === "bool") return typeof json === "boolean" ? json : this.#expected("true or false", json);
    if (type === "string") {
      return typeof json === "string" ? this.#checked(type, json) : this.#expected("a string", json);
    }
    const text = json instanceof JsonNumber ? json.text : typeof json === "string" ? json : "";
    if (type === "double" || type === "float") {
      const isNumber = /^(?:NaN|-?Infinity)$/.test(text) || (/^\S+$/.test(text) && Number.isFinite(+text));
      return isNumber ? this.#checked(type, Number(text)) : this.#expected("a number", json);
    }
    const integer = integerIn(text.trim()) ?? this.#expected("an integer", json);
    const problem = rangeProblem(type, integer);
    if (problem !== null) this.#fail(problem);
    return type.endsWith("64") ? integer : Number(integer);
  }

  #checked(type: string, value: unknown): unknown {
    const problem = scalarProblem(type, value);
    return problem === null ? value : this.#fail(problem);
  }

  /** The values of a well-known type's fields, in their order. */
  #parts(form: JsonForm, type: DescMessage, json: Json): readonly unknown[] {
    const parsed = <Parts>(parse: (text: string) => Parts | null, example: string): Parts =>
      (typeof json === "string" ? parse(json) : null) ??
      this.#expected(`a ${form} such as "${example}"`, json);
    if (form === "Timestamp") return parsed(timestampIn, "2026-01-31T12:00:00Z");
    if (form === "Duration") return parsed(durationIn, "1.5s");
    if (form === "FieldMask") return [parsed(fieldMaskIn, "parcelId,to.zip")];
    if (form === "Any") return this.#any(this.#object(json));
    return form === "wrapper" && json === null ? [] : [this.#field(type.fields[0]!, json)];
  }

  #value(type: DescMessage, json: Json): Fields {
    if (json instanceof JsonNumber && json.isInteger && !Number.isSafeInteger(json.value)) {
      const isKept = [String(json.value), Number.isFinite(json.value) && String(BigInt(json.value))];
      if (!isKept.includes(json.text)) {
        this.#fail(
          `a Value holds a double, which would round ${json.text.slice(0, 100)}. Write it as a string`,
        );
      }
    }
    const kinds = [json === null, json instanceof JsonNumber, typeof json === "string"];
    const at = [...kinds, typeof json === "boolean", json instanceof Map, true].indexOf(true);
    const field = type.fields[at]!;
    return new Map([[field, this.#item(field, json)]]);
  }

  #any(json: JsonObject): readonly unknown[] {
    if (json.size === 0) return [];
    const url = this.#at("@type", () => this.#scalar("string", json.get("@type") ?? null)) as string;
    const rest = new Map([...json].filter(([key]) => key !== "@type"));
    const only = (key: string): Json | undefined => (rest.size === 1 ? rest.get(key) : undefined);
    const packed = only(packedKey);
    if (packed !== undefined) return [url, this.#at(packedKey, () => this.#bytes(packed))];
    const type = this.#registry.getMessage(typeNameIn(url));
    if (type === undefined) {
      const remedy = `Import its file, or give its bytes in base64 as "${packedKey}"`;
      this.#fail(`the schema has no type ${JSON.stringify(url.slice(0, 200))}. ${remedy}`);
    }
    const value = jsonFormOf(type) === null ? undefined : only("value");
    return [url, writeFields(this.message(type, value === undefined ? rest : value))];
  }
}
