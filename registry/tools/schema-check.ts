// adapter: what there is to say about a schema before it is registered.

import { RegistryError } from "../../client/errors.ts";
import type { NewSchema } from "../../client/schemas/registry-answers.ts";
import type { RegistryClient } from "../../client/schemas/registry-client.ts";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { logicalChanges } from "../formats/avro/compatibility.ts";
import { parseAvro } from "../formats/avro/parse.ts";
import { SchemaError } from "../formats/schema-error.ts";

/** The sentence inside one of the registry's messages about compatibility. */
export function reasonIn(message: string): string {
  return /description:'(.*)'\}$/s.exec(message)?.[1] ?? message;
}

/** A registry accepts another decimal scale or time unit, although most readers then get wrong values. */
export async function logicalWarnings(
  client: RegistryClient,
  subject: string,
  schema: NewSchema | SchemaText,
): Promise<string[]> {
  if (schema.type !== "AVRO") return [];
  const rootOf = async (one: NewSchema | SchemaText) =>
    parseAvro("imports" in one ? one : await client.withImports(one)).root;
  try {
    const latest = await client.version(subject);
    if (latest.type !== "AVRO") return [];
    return logicalChanges(await rootOf(latest), await rootOf(schema)).map(
      (change) => `${change}; readers other than Ottla's get wrong values from older records`,
    );
  } catch (error) {
    // The subject is new, or the registry is about to say what is wrong.
    if (error instanceof RegistryError || error instanceof SchemaError) return [];
    throw error;
  }
}
