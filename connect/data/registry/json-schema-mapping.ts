// core: the JSON Schema side of JsonSchemaConverter.
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { jsonFormat } from "../../../registry/formats/json/json-format.ts";
import { readJson } from "../json-converter.ts";
import { fromJsonSchema, type ReadOptions } from "./from-json-schema.ts";
import { type NullOption, nullFormat } from "./registry-options.ts";
import type { Encode, SchemaMapping } from "./schema-mapping.ts";
import { toJsonSchema, toJsonText } from "./to-json-schema.ts";

interface JsonSchemaOptions extends ReadOptions, NullOption {
  readonly "decimal.format": "BASE64" | "NUMERIC";
  readonly "object.additional.properties": boolean;
}

/** Both calls throw DataError. */
export type Validation = (schema: SchemaText) => (json: string) => void;

const utf8 = new TextDecoder();

export function jsonSchemaMapping(options: JsonSchemaOptions, validation: Validation | null): SchemaMapping {
  const payloadFormat = { decimals: options["decimal.format"], ...nullFormat(options), hasJavaFloats: true };
  return {
    format: jsonFormat,
    writer(schema) {
      const text = toJsonSchema(schema, payloadFormat, options["object.additional.properties"]);
      const own: SchemaText = { type: "JSON", text, imports: [] };
      // JSON names its properties, so the bytes are the same under any schema.
      const encoderFor = (registered: SchemaText): Encode => {
        const validate = validation?.(registered);
        return (value) => {
          const json = toJsonText(schema, value, payloadFormat);
          validate?.(json);
          return Buffer.from(json);
        };
      };
      return { schema: own, name: schema.name ?? null, encode: encoderFor(own), encoderFor };
    },
    reader(registered) {
      const { root, name } = jsonFormat.parse(registered, { isStrict: false });
      const validate = validation?.(registered);
      const { schema, read } = fromJsonSchema(root, options);
      return {
        name,
        decode(payload) {
          const json = readJson(payload);
          validate?.(utf8.decode(payload));
          return { schema, value: read(json, payload.length) };
        },
      };
    },
  };
}
