// core: Kafka Connect's JsonConverter: plain JSON, or an envelope of schema and payload.
import { DataError, orElse } from "../errors.ts";
import { fromUtf8 } from "./bytes.ts";
import { fromPayload, type PayloadFormat, toPayload } from "./json-payload.ts";
import { isSchemaJson, schemaFromJson, schemaToJson } from "./json-schema.ts";
import { parseJson } from "./json-text.ts";
import { type Data, isObject, type Schema } from "./schema.ts";

const payloadKey = ',"payload":';

const envelopeRequired =
  'JsonConverter with schemas.enable requires "schema" and "payload" fields and may not contain additional ' +
  "fields. If you are trying to deserialize plain JSON data, set schemas.enable=false in your converter " +
  "configuration.";

export interface JsonOptions extends PayloadFormat {
  /** Whether to use the envelope. "auto" reads both forms, and writes plain JSON. */
  readonly schemas: boolean | "auto";
  /** The schema of all records that are read, which then have no envelope. */
  readonly fixedSchema?: Schema | null;
  /** How many parsed schemas to keep. @default 1000 */
  readonly cacheSize?: number;
}

/** Skips a byte order mark. Throws DataError. */
function jsonSource(bytes: Uint8Array): string {
  const text = fromUtf8(bytes);
  if (text === null) throw new DataError("not valid JSON: the bytes are not UTF-8");
  return text.charCodeAt(0) === 0xfeff ? text.slice(1) : text;
}

function parsed(text: string): unknown {
  try {
    return parseJson(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new DataError(`not valid JSON: ${error.message}`, { cause: error });
  }
}

/** Throws DataError. */
export function readJson(bytes: Uint8Array): unknown {
  return parsed(jsonSource(bytes));
}

export function isEnvelope(json: unknown): json is { readonly schema: unknown; readonly payload: unknown } {
  if (!isObject(json) || !Object.hasOwn(json, "payload")) return false;
  return Object.keys(json).length === 2 && isSchemaJson(json.schema);
}

export class JsonConverter {
  readonly #options: JsonOptions;
  /** Keyed by the text of the envelope up to its payload. */
  readonly #schemas = new Map<string, Schema | null>();
  readonly #schemaTexts = new WeakMap<Schema, string>();

  constructor(options: JsonOptions) {
    this.#options = options;
  }

  /** Throws DataError. */
  read(bytes: Uint8Array | null): Data {
    const { schemas, fixedSchema = null } = this.#options;
    if (bytes === null || (bytes.length === 0 && schemas !== true)) return { schema: null, value: null };
    if (schemas === false) return { schema: null, value: readJson(bytes) };
    if (fixedSchema !== null) return this.#typed(fixedSchema, readJson(bytes));
    const text = jsonSource(bytes);
    const prefix = text.startsWith('{"schema":') ? text.slice(0, Math.max(text.indexOf(payloadKey), 0)) : "";
    const known = prefix === "" ? null : this.#readWithCachedSchema(text, prefix);
    if (known !== null) return known;
    const json = parsed(text);
    if (!isEnvelope(json)) {
      if (schemas === "auto") return { schema: null, value: json };
      throw new DataError(envelopeRequired);
    }
    const schema = schemaFromJson(json.schema, this.#options);
    if (endsAfterSchema(prefix)) this.#cache(prefix, schema);
    return this.#typed(schema, json.payload);
  }

  #typed(schema: Schema | null, payload: unknown): Data {
    return { schema, value: fromPayload(schema, payload, this.#options) };
  }

  #cache(prefix: string, schema: Schema | null): void {
    if (this.#schemas.size >= (this.#options.cacheSize ?? 1_000)) this.#schemas.clear();
    // A slice would keep its whole record in memory.
    this.#schemas.set(Buffer.from(prefix).toString(), schema);
  }

  /** Most records share their schema, so only the payload has to be parsed. */
  #readWithCachedSchema(text: string, prefix: string): Data | null {
    const schema = this.#schemas.get(prefix);
    if (schema === undefined || !text.endsWith("}")) return null;
    const payload = orElse(() => parseJson(text.slice(prefix.length + payloadKey.length, -1)), undefined);
    return payload === undefined ? null : this.#typed(schema, payload);
  }

  /** Throws DataError. */
  write({ schema, value }: Data): Uint8Array | null {
    if (schema === null && (value === null || value === undefined)) return null;
    const payload = JSON.stringify(toPayload(schema, value, this.#options));
    if (payload === undefined) throw new DataError(`a ${typeof value} cannot be written as JSON`);
    if (this.#options.schemas !== true) return Buffer.from(payload);
    return Buffer.from(`{"schema":${this.#schemaText(schema)}${payloadKey}${payload}}`);
  }

  #schemaText(schema: Schema | null): string {
    if (schema === null) return "null";
    let text = this.#schemaTexts.get(schema);
    if (text === undefined) {
      text = JSON.stringify(schemaToJson(schema, this.#options));
      this.#schemaTexts.set(schema, text);
    }
    return text;
  }
}

/** False if the first `"payload"` of the text was inside the schema. */
function endsAfterSchema(prefix: string): boolean {
  return orElse(() => isEnvelope(JSON.parse(`${prefix}${payloadKey}null}`)), false);
}
