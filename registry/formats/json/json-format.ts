// core: JSON Schema for the registry. read-schema.ts turns the text into a graph of nodes, which
// comparison.ts compares for compatibility and check-value.ts checks values against.
import type { ParsedSchema, SchemaFormat } from "../format.ts";
import { printJson } from "../json-text.ts";
import { jsonProblems } from "./comparison.ts";
import type { SchemaNode } from "./nodes.ts";
import { readJsonSchema } from "./read-schema.ts";

export interface ParsedJsonSchema extends ParsedSchema {
  readonly root: SchemaNode;
}

export const jsonFormat: SchemaFormat<ParsedJsonSchema> = {
  parse(schema, { isStrict }) {
    const { json, root } = readJsonSchema(schema, isStrict);
    const title = root.source.get("title");
    const text = printJson(json);
    return {
      root,
      text,
      name: typeof title === "string" ? title : null,
      normalizedText: () => printJson(json, { sortsKeys: true }),
      lookupKey: () => printJson(json, { sortsKeys: true }),
      formatted: () => null,
    };
  },
  problems: (reader, writer, options) => jsonProblems(reader.root, writer.root, options),
};
