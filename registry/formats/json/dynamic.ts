// core: reads and writes records of any JSON Schema. Reading does not validate; writing does.
import { limits } from "../../../base/limits.ts";
import type { DynamicFormat } from "../format.ts";
import { type Json, parseJson, printJson } from "../json-text.ts";
import { ValueChecker, violationText } from "./check-value.ts";
import { exactValue } from "./nodes.ts";
import { readJsonSchema } from "./read-schema.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true });

function parseValue(text: string): Json {
  try {
    return parseJson(text, limits.schemaDepthMax);
  } catch (error) {
    // A SchemaError would blame the schema.
    throw new Error((error as Error).message, { cause: error });
  }
}

function parsePayload(payload: Uint8Array): Json {
  let text: string;
  try {
    text = utf8.decode(payload);
  } catch {
    throw new Error("invalid JSON: the bytes are not UTF-8");
  }
  return parseValue(text);
}

export const dynamicJson: DynamicFormat = {
  open(schema) {
    const checker = new ValueChecker(readJsonSchema(schema, false).root);
    return {
      decode: (payload) => exactValue(parsePayload(payload)),
      toJson: (payload) => printJson(parsePayload(payload)),
      fromJson(text) {
        const json = parseValue(text);
        const found = checker.check(exactValue(json));
        if (found !== null) throw new Error(violationText(found));
        return Buffer.from(printJson(json));
      },
    };
  },
};
