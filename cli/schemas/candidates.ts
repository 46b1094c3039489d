// adapter: `ottla schemas register | check`.
import { RegistryError } from "../../client/errors.ts";
import type { NewSchema } from "../../client/schemas/registry-answers.ts";
import type { RegistryClient } from "../../client/schemas/registry-client.ts";
import { logicalChanges } from "../../registry/formats/avro/compatibility.ts";
import { parseAvro } from "../../registry/formats/avro/parse.ts";
import { SchemaError } from "../../registry/formats/schema-error.ts";
import type { ConnectionFlags } from "../commands/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { usingRegistry } from "./registry-access.ts";
import { readSchemaFile, type SchemaFileFlags } from "./schema-file.ts";

interface CandidateOptions extends ConnectionFlags, SchemaFileFlags {
  normalize?: boolean;
}

const invalidSchema = 42201;

export async function register(subject: string, file: string, options: CandidateOptions): Promise<void> {
  const { normalize } = options;
  const { id, version } = await withCandidate(subject, file, options, async (client, schema) => {
    const registered = await client.register(subject, schema, { normalize });
    const found = registered.version ? registered : await client.lookUp(subject, schema, { normalize });
    return found ?? registered;
  });
  if (options.json) printJson({ subject, version, id });
  else print(`${file} is version ${version} of ${visible(subject)}, with the id ${id}`);
}

export async function check(subject: string, file: string, options: CandidateOptions): Promise<void> {
  const { isCompatible, messages } = await withCandidate(subject, file, options, async (client, schema) => {
    // Any schema fits a new subject, so a mistyped name would always pass.
    if (!(await client.subjects({ subjectPrefix: subject })).includes(subject))
      progress(`note: ${visible(subject)} does not exist yet, so every valid schema is compatible`);
    return await client.checkCompatibility(subject, schema, { normalize: options.normalize });
  });
  if (options.json) printJson({ subject, compatible: isCompatible, messages });
  else if (isCompatible) print(`${file} is compatible with ${visible(subject)}`);
  if (isCompatible) return;
  const reasons = messages.map((text) => /description:'(.*)'\}$/s.exec(text)?.[1] ?? text);
  throw new ClusterFailure([`${file} is not compatible:`, ...reasons.map(visible)].join("\n  "));
}

async function withCandidate<T>(
  subject: string,
  file: string,
  options: CandidateOptions,
  work: (client: RegistryClient, schema: NewSchema) => Promise<T>,
): Promise<T> {
  const schema = await readSchemaFile(file, options);
  try {
    return await usingRegistry(options, async ({ client }) => {
      if (schema.type === "AVRO") await warnOfLogicalChanges(client, subject, schema);
      return await work(client, schema);
    });
  } catch (error) {
    if (!(error instanceof RegistryError) || error.errorCode !== invalidSchema) throw error;
    throw new UsageError(`${file}: ${error.reason}`);
  }
}

/** A registry accepts another decimal scale or time unit, although most readers then get wrong values. */
async function warnOfLogicalChanges(
  client: RegistryClient,
  subject: string,
  schema: NewSchema,
): Promise<void> {
  const rootOf = async (one: NewSchema) => parseAvro(await client.withImports(one), { isStrict: false }).root;
  try {
    const latest = await client.version(subject);
    if (latest.type !== "AVRO") return;
    for (const change of logicalChanges(await rootOf(latest), await rootOf(schema)))
      progress(`warning: ${visible(change)}; readers other than Ottla's get wrong values from older records`);
  } catch (error) {
    // The subject is new, or the registry is about to say what is wrong.
    if (!(error instanceof RegistryError || error instanceof SchemaError)) throw error;
  }
}
