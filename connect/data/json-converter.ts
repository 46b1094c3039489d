// core: Kafka Connect's JsonConverter: plain JSON, or an envelope of schema and payload.
import { ConfigError, DataError } from "../errors.ts";
import { jsonForm } from "./json-form.ts";
import { exactJson, jsonText, parseJson } from "./json-text.ts";
import {
  type Data,
  Decimal,
  dateName,
  decimalName,
  exactNumber,
  type Field,
  isObject,
  kindOf,
  type Schema,
  type SchemaType,
  timeName,
  timestampName,
} from "./schema.ts";

const dayMs = 86_400_000;
/** Schemas that are kept after they were read. */
const schemasMax = 1_000;

/** The envelope has names of its own for two types. */
const typeNames: Partial<Record<SchemaType, string>> = { float32: "float", float64: "double" };
const typesByName = new Map<string, SchemaType>(
  (
    [
      "int8",
      "int16",
      "int32",
      "int64",
      "float32",
      "float64",
      "boolean",
      "string",
      "bytes",
      "array",
      "map",
      "struct",
    ] as const
  ).map((type) => [typeNames[type] ?? type, type]),
);

const envelopeText =
  'JsonConverter with schemas.enable requires "schema" and "payload" fields and may not contain additional ' +
  "fields. If you are trying to deserialize plain JSON data, set schemas.enable=false in your converter " +
  "configuration.";

export interface JsonOptions {
  /** "auto" reads both forms, and writes plain JSON. */
  readonly schemas: boolean | "auto";
  readonly decimals: "BASE64" | "NUMERIC";
  /** A null in a field with a default is read as the default. */
  readonly replacesNull: boolean;
}

export class JsonConverter {
  readonly #options: JsonOptions;
  /** By the text before the payload. */
  readonly #schemas = new Map<string, Schema | null>();
  readonly #schemaTexts = new WeakMap<Schema, string>();

  constructor(options: JsonOptions) {
    this.#options = options;
  }

  /** Throws DataError. */
  read(bytes: Uint8Array | null): Data {
    const { schemas } = this.#options;
    if (bytes === null || (bytes.length === 0 && schemas !== true)) return { schema: null, value: null };
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("utf8");
    if (schemas !== false) {
      const known = this.#readKnown(text);
      if (known !== null) return known;
    }
    let json: unknown;
    try {
      json = parseJson(text);
    } catch (error) {
      throw new DataError(`not valid JSON: ${(error as Error).message}`, { cause: error });
    }
    if (schemas === false) return { schema: null, value: json };
    if (!isEnvelope(json)) {
      if (schemas === "auto") return { schema: null, value: json };
      throw new DataError(envelopeText);
    }
    const schema = this.schemaFrom(json.schema);
    const end = text.indexOf(',"payload":');
    if (end > 0 && isWholeSchema(text.slice(0, end)) && this.#schemas.size < schemasMax) {
      this.#schemas.set(text.slice(0, end), schema);
    }
    return { schema, value: this.#fromJson(schema, json.payload) };
  }

  /** Most records have the schema of the one before, so only the payload has to be read. */
  #readKnown(text: string): Data | null {
    const end = text.indexOf(',"payload":');
    const schema = end > 0 ? this.#schemas.get(text.slice(0, end)) : undefined;
    if (schema === undefined || !text.endsWith("}")) return null;
    let payload: unknown;
    try {
      payload = parseJson(text.slice(end + 11, -1));
    } catch {
      return null;
    }
    return { schema, value: this.#fromJson(schema, payload) };
  }

  /** Throws DataError. */
  write({ schema, value }: Data): Uint8Array | null {
    const isNull = value === null || value === undefined;
    if (schema === null && isNull) return null;
    const payload = jsonText(this.toJson(schema, value));
    if (this.#options.schemas !== true) return Buffer.from(payload);
    return Buffer.from(`{"schema":${this.#schemaText(schema)},"payload":${payload}}`);
  }

  #schemaText(schema: Schema | null): string {
    if (schema === null) return "null";
    let text = this.#schemaTexts.get(schema);
    if (text === undefined) {
      text = jsonText(this.schemaToJson(schema));
      this.#schemaTexts.set(schema, text);
    }
    return text;
  }

  /** Throws DataError. */
  schemaFrom(json: unknown): Schema | null {
    if (json === null) return null;
    if (!isObject(json)) throw new DataError(`a schema should be an object, not ${kindOf(json)}`);
    const type = typesByName.get(String(json.type));
    if (type === undefined) throw new DataError(`the schema has the unknown type ${String(json.type)}`);
    const plain: Schema = {
      type,
      ...(json.optional === true ? { optional: true } : {}),
      ...(typeof json.name === "string" ? { name: json.name } : {}),
      ...(typeof json.version === "number" ? { version: json.version } : {}),
      ...(typeof json.doc === "string" ? { doc: json.doc } : {}),
      ...(isObject(json.parameters) ? { parameters: json.parameters as Record<string, string> } : {}),
      ...this.#partsFrom(type, json),
    };
    if (json.default === undefined || json.default === null) return plain;
    return { ...plain, default: this.#fromJson(plain, json.default) };
  }

  #partsFrom(type: SchemaType, json: Readonly<Record<string, unknown>>): Partial<Schema> {
    const need = (name: string): Schema => {
      const schema = json[name] === undefined ? null : this.schemaFrom(json[name]);
      if (schema === null) throw new DataError(`the schema of type ${type} has no "${name}"`);
      return schema;
    };
    if (type === "array") return { items: need("items") };
    if (type === "map") return { keys: need("keys"), values: need("values") };
    if (type !== "struct") return {};
    if (!Array.isArray(json.fields)) throw new DataError('the schema of type struct has no "fields"');
    const fields = (json.fields as Record<string, unknown>[]).map((item): Field => {
      const schema = this.schemaFrom(item);
      if (typeof item.field !== "string" || schema === null) {
        throw new DataError('a field of the schema has no name: "field" is missing');
      }
      return { field: item.field, schema };
    });
    return { fields };
  }

  schemaToJson(schema: Schema): Record<string, unknown> {
    const { type, optional = false, name, version, doc, parameters } = schema;
    return {
      type: typeNames[type] ?? type,
      ...(schema.items === undefined ? {} : { items: this.schemaToJson(schema.items) }),
      ...(schema.keys === undefined ? {} : { keys: this.schemaToJson(schema.keys) }),
      ...(schema.values === undefined ? {} : { values: this.schemaToJson(schema.values) }),
      ...(schema.fields === undefined
        ? {}
        : {
            fields: schema.fields.map((item) => ({ ...this.schemaToJson(item.schema), field: item.field })),
          }),
      optional,
      ...(name === undefined ? {} : { name }),
      ...(version === undefined ? {} : { version }),
      ...(doc === undefined ? {} : { doc }),
      ...(parameters === undefined ? {} : { parameters }),
      ...(schema.default === undefined ? {} : { default: this.toJson(schema, schema.default) }),
    };
  }

  #fromJson(schema: Schema | null, json: unknown): unknown {
    if (schema === null) return json;
    if (json === null || json === undefined) {
      if (schema.default !== undefined && this.#options.replacesNull) return schema.default;
      if (schema.optional === true) return null;
      throw new DataError(`Invalid null value for required ${schema.type.toUpperCase()} field`);
    }
    return logicalFrom(schema, json) ?? this.#plainFrom(schema, json);
  }

  #plainFrom(schema: Schema, json: unknown): unknown {
    const refuse = (): never => {
      throw new DataError(`${kindOf(json)} does not fit the type ${schema.type} of its schema`);
    };
    const { type } = schema;
    if (type === "string") return typeof json === "string" ? json : refuse();
    if (type === "boolean") return typeof json === "boolean" ? json : refuse();
    if (type === "bytes") return typeof json === "string" ? Buffer.from(json, "base64") : refuse();
    if (type === "array") {
      return Array.isArray(json) ? json.map((item) => this.#fromJson(schema.items!, item)) : refuse();
    }
    if (type === "map") return this.#mapFrom(schema, json) ?? refuse();
    if (type === "struct") {
      if (!isObject(json)) return refuse();
      return Object.fromEntries(
        schema.fields!.map(({ field, schema: own }) => {
          const value = Object.hasOwn(json, field) ? json[field] : null;
          try {
            return [field, this.#fromJson(own, value)];
          } catch (error) {
            if (schema.name === undefined && !(error as Error).message.startsWith("Invalid null")) {
              throw new DataError(`field ${field}: ${(error as Error).message}`);
            }
            throw error;
          }
        }),
      );
    }
    if (json instanceof Decimal && type.startsWith("float")) return json.toNumber();
    return typeof json === "number" || typeof json === "bigint" ? json : refuse();
  }

  #mapFrom(schema: Schema, json: unknown): unknown {
    const values = schema.values!;
    if (schema.keys!.type === "string" && isObject(json)) {
      return Object.fromEntries(
        Object.entries(json).map(([key, value]) => [key, this.#fromJson(values, value)]),
      );
    }
    if (!Array.isArray(json) || !json.every((pair) => Array.isArray(pair) && pair.length === 2)) return null;
    return new Map(
      (json as [unknown, unknown][]).map(([key, value]) => [
        this.#fromJson(schema.keys!, key),
        this.#fromJson(values, value),
      ]),
    );
  }

  /** Throws DataError. */
  toJson(schema: Schema | null, value: unknown): unknown {
    if (value === null || value === undefined) {
      if (schema === null || schema.optional === true) return null;
      if (schema.default !== undefined) return this.toJson(schema, schema.default);
      throw new DataError(`null for a field of type ${schema.type} that is not optional`);
    }
    if (schema === null) return jsonForm(value);
    const known = this.#logicalToJson(schema, value);
    if (known !== undefined) return known;
    switch (schema.type) {
      case "bytes":
        if (value instanceof Uint8Array) return base64(value);
        break;
      case "array":
        if (Array.isArray(value)) return value.map((item) => this.toJson(schema.items ?? null, item));
        break;
      case "map":
        return this.#mapToJson(schema, value);
      case "struct":
        if (isObject(value)) {
          return Object.fromEntries(
            schema.fields!.map(({ field, schema: own }) => [field, this.toJson(own, value[field])]),
          );
        }
        break;
      case "string":
        if (typeof value === "string") return value;
        break;
      case "boolean":
        if (typeof value === "boolean") return value;
        break;
      default:
        if (typeof value === "number" || typeof value === "bigint") return value;
    }
    throw new DataError(`${kindOf(value)} does not fit the type ${schema.type} of its schema`);
  }

  #mapToJson(schema: Schema, value: unknown): unknown {
    const values = schema.values ?? null;
    const pairs = value instanceof Map ? [...value] : isObject(value) ? Object.entries(value) : null;
    if (pairs === null) throw new DataError(`${kindOf(value)} does not fit the type map of its schema`);
    const written = pairs.map(([key, item]) => [key, this.toJson(values, item)]);
    return schema.keys?.type === "string" ? Object.fromEntries(written) : written;
  }

  #logicalToJson(schema: Schema, value: unknown): unknown {
    if (schema.name === decimalName) {
      const decimal = value instanceof Decimal ? value : Decimal.parse(String(value));
      const exact = decimal.withScale(scaleOf(schema));
      return this.#options.decimals === "NUMERIC" ? exactJson(String(exact)) : base64(exact.toBytes());
    }
    if (!(value instanceof Date)) return undefined;
    if (schema.name === dateName) return Math.floor(value.getTime() / dayMs);
    if (schema.name === timeName) return ((value.getTime() % dayMs) + dayMs) % dayMs;
    if (schema.name === timestampName) return value.getTime();
    return schema.type === "string" ? value.toISOString() : value.getTime();
  }
}

function logicalFrom(schema: Schema, json: unknown): unknown {
  if (schema.name === undefined) return null;
  if (schema.name === decimalName) {
    if (typeof json === "string") return Decimal.fromBytes(Buffer.from(json, "base64"), scaleOf(schema));
    return Decimal.parse(String(json)).withScale(scaleOf(schema));
  }
  if (typeof json !== "number") return null;
  if (schema.name === dateName) return new Date(json * dayMs);
  return schema.name === timeName || schema.name === timestampName ? new Date(json) : null;
}

function scaleOf(schema: Schema): number {
  const scale = Number(schema.parameters?.scale ?? Number.NaN);
  if (Number.isInteger(scale)) return scale;
  throw new DataError("the schema of a Decimal has no parameter scale");
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}

function isEnvelope(json: unknown): json is { readonly schema: unknown; readonly payload: unknown } {
  return isObject(json) && Object.keys(json).length === 2 && "schema" in json && "payload" in json;
}

/** Whether `text` is an envelope up to the end of its schema. */
function isWholeSchema(text: string): boolean {
  try {
    return isEnvelope(JSON.parse(`${text},"payload":null}`));
  } catch {
    return false;
  }
}

/** Throws ConfigError. */
export function readJsonOptions(config: Readonly<Record<string, string>>): JsonOptions {
  const flag = (name: string, fallback: boolean): boolean => {
    const text = config[name]?.trim().toLowerCase();
    if (text === undefined) return fallback;
    if (text === "true" || text === "false") return text === "true";
    throw new ConfigError(
      `Invalid value ${config[name]} for configuration ${name}: Expected true or false`,
      name,
    );
  };
  const decimals = (config["decimal.format"] ?? "BASE64").toUpperCase();
  if (decimals !== "BASE64" && decimals !== "NUMERIC") {
    throw new ConfigError(`decimal.format is ${decimals}; it should be BASE64 or NUMERIC`, "decimal.format");
  }
  return {
    schemas: flag("schemas.enable", true),
    decimals,
    replacesNull: flag("replace.null.with.default", true),
  };
}

export function textToNumber(text: string): number | bigint {
  return exactNumber(BigInt(text));
}
