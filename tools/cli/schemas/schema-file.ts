// Reads a schema from a file that a command names.
import { extname } from "node:path";
import { readTextFile } from "../../../base/formats/read-input.ts";
import type { NewSchema } from "../../../client/schemas/registry-responses.ts";
import type { SchemaReference, SchemaType } from "../../../proto/schemas/types.ts";
import { UsageError } from "../usage-error.ts";

export interface SchemaFileFlags {
  type?: "avro" | "json" | "protobuf";
  reference?: SchemaReference[];
}

const typesByExtension = new Map<string, SchemaType>([
  [".avsc", "AVRO"],
  [".json", "JSON"],
  [".proto", "PROTOBUF"],
]);

export async function readSchemaFile(path: string, flags: SchemaFileFlags = {}): Promise<NewSchema> {
  const type = flags.type?.toUpperCase() ?? typesByExtension.get(extname(path).toLowerCase());
  if (type === undefined)
    throw new UsageError(`the format of ${path} is unknown: its name should end in .avsc, .json or .proto`);
  const text = await readTextFile(path, "the schema");
  // Avro schemas are often saved as .json, and a JSON Schema would ignore their fields.
  if (flags.type === undefined && type === "JSON" && /^\s*\{/.test(text) && isAvro(text))
    return { type: "AVRO", text, references: flags.reference };
  return { type: type as SchemaType, text, references: flags.reference };
}

function isAvro(text: string): boolean {
  try {
    return ["record", "enum", "fixed", "map"].includes(JSON.parse(text).type);
  } catch {
    return false;
  }
}
