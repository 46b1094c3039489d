// core: Avro, as the registry sees it.
import type { ParsedSchema, SchemaFormat } from "../format.ts";
import { avroProblems } from "./compatibility.ts";
import { parseAvro } from "./parse.ts";
import { lookupKeyOf, printAvro } from "./print.ts";
import { type AvroType, isNamed } from "./schema.ts";

export interface ParsedAvro extends ParsedSchema {
  readonly root: AvroType;
}

export const avroFormat: SchemaFormat<ParsedAvro> = {
  parse(schema, options) {
    const { root, imported } = parseAvro(schema, options);
    return {
      root,
      text: printAvro(root, { imported }),
      name: isNamed(root) ? root.name : null,
      normalizedText: () => printAvro(root, { imported, normalizes: true }),
      lookupKey: () => lookupKeyOf(root),
      formatted: (format) => (format === "resolved" ? printAvro(root) : null),
    };
  },
  problems: (reader, writer, { candidate }) => avroProblems(reader.root, writer.root, candidate),
};
