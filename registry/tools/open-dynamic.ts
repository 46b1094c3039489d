// shell: opens a schema of any language, and loads the code for that language at first use.
import type { SchemaText } from "../../proto/schemas/types.ts";
import type { DynamicSchema } from "../formats/dynamic-format.ts";

/** Rejects with SchemaError. */
export async function openDynamic(schema: SchemaText): Promise<DynamicSchema> {
  if (schema.type === "AVRO") return (await import("../formats/avro/dynamic.ts")).dynamicAvro.open(schema);
  return (await import("../formats/json/dynamic.ts")).dynamicJson.open(schema);
}
