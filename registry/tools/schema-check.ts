// adapter: what there is to say about a schema before it is registered.

import { RegistryError } from "../../client/errors.ts";
import type { RegistryClient } from "../../client/schemas/registry-client.ts";
import type { NewSchema } from "../../client/schemas/registry-responses.ts";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { logicalChanges } from "../formats/avro/compatibility.ts";
import { parseAvro } from "../formats/avro/parse.ts";
import { type AvroType, decimalOf } from "../formats/avro/schema.ts";
import { SchemaError } from "../formats/schema-error.ts";

/** The sentence inside one of the registry's messages about compatibility. */
export function reasonIn(message: string): string {
  return /description:'(.*)'\}$/s.exec(message)?.[1] ?? message;
}

/** The default of a decimal is a string of bytes, so "0.00" is valid, but is not zero. */
function defaultWarnings(root: AvroType): string[] {
  const warnings: string[] = [];
  const types = new Set([root]);
  for (const type of types) {
    if (type.kind === "union") for (const branch of type.branches) types.add(branch);
    else if (type.kind === "array") types.add(type.items);
    else if (type.kind === "map") types.add(type.values);
    if (type.kind !== "record") continue;
    for (const { name, type: own, default: given } of type.fields) {
      types.add(own);
      if (typeof given !== "string" || !/^[-+]?\d{1,40}(\.\d{1,40})?$/.test(given)) continue;
      const branches = own.kind === "union" ? own.branches : [own];
      const first = branches.find(({ kind }) => ["string", "bytes", "fixed"].includes(kind));
      if (first === undefined || decimalOf(first) === null) continue;
      warnings.push(
        `the default "${given}" of ${type.name}.${name} is not the number ${given}: the characters of a ` +
          `decimal's default are the bytes of its unscaled value, and for zero each byte is "\\u0000"`,
      );
    }
  }
  return warnings;
}

/** What a registry accepts, although readers then get wrong values, such as another scale or time unit. */
export async function logicalWarnings(
  client: RegistryClient,
  subject: string,
  schema: NewSchema | SchemaText,
): Promise<string[]> {
  if (schema.type !== "AVRO") return [];
  const rootOf = async (one: NewSchema | SchemaText) =>
    parseAvro("imports" in one ? one : await client.withImports(one)).root;
  const warnings: string[] = [];
  try {
    const root = await rootOf(schema);
    warnings.push(...defaultWarnings(root));
    const latest = await client.version(subject);
    if (latest.type !== "AVRO") return warnings;
    for (const change of logicalChanges(await rootOf(latest), root))
      warnings.push(`${change}; readers other than Ottla's get wrong values from older records`);
  } catch (error) {
    // The subject is new, or the registry is about to say what is wrong.
    if (!(error instanceof RegistryError || error instanceof SchemaError)) throw error;
  }
  return warnings;
}
