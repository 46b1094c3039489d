// `ottla schemas register | check`, and the schema files of `ottla produce`.
import { RegistryError } from "../../../client/errors.ts";
import type { RegistryClient } from "../../../client/schemas/registry-client.ts";
import { contextOf, qualified } from "../../../registry/core/subject-names.ts";
import { logicalWarnings } from "../../../registry/tools/schema-check.ts";
import type { ConnectionFlags } from "../options/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";
import { type LinkedSchema, type LinkOptions, linkFiles } from "./linked-files.ts";
import { checkFiles, incompatibility, type Registering, registerReferences } from "./register-files.ts";
import { usingRegistry } from "./registry-access.ts";
import { readSchemaFile, type SchemaFileFlags } from "./schema-file.ts";

interface CandidateOptions extends ConnectionFlags, SchemaFileFlags {
  normalize?: boolean;
  include?: string[];
}

const invalidSchema = 42201;

export async function register(subject: string, file: string, options: CandidateOptions): Promise<void> {
  const { id, version } = await withCandidate(subject, file, options, registerAll);
  if (options.json) printJson({ subject, version, id });
  else print(`${file} is version ${version} of ${visible(subject)}, with the id ${id}`);
}

export async function check(subject: string, file: string, options: CandidateOptions): Promise<void> {
  const { isCompatible, messages } = await withCandidate(subject, file, options, async (client, request) => {
    // Any schema fits a new subject, so a mistyped name would always pass.
    if (!(await client.subjects({ subjectPrefix: subject })).includes(subject))
      progress(`note: ${visible(subject)} does not exist yet, so every valid schema is compatible`);
    return await checkFiles(client, request);
  });
  if (options.json) printJson({ subject, compatible: isCompatible, messages });
  else if (isCompatible) print(`${file} is compatible with ${visible(subject)}`);
  if (!isCompatible) throw incompatibility(file, messages);
}

/** Registers a file that refers to others, and returns its id. Returns any other source as it is. */
export async function encodingSource(
  client: RegistryClient,
  subject: string,
  source: string,
  { include }: LinkOptions,
): Promise<string> {
  if (/^(latest|\d+)$/.test(source)) return source;
  const linked = await linkFiles(source, await readSchemaFile(source), { include });
  if (linked.files.length === 0 && linked.hint === "") return source;
  return String((await blamingFile(linked, registerAll(client, { subject, linked }))).id);
}

async function registerAll(
  client: RegistryClient,
  request: Registering,
): Promise<{ id: number; version: number | null }> {
  const { subject, normalize } = request;
  const schema = await registerReferences(client, request, (file, own, version) =>
    progress(visible(`${file.path} is version ${version} of ${own}`)),
  );
  const registered = await client.register(subject, schema, { normalize });
  return registered.version
    ? registered
    : ((await client.lookUp(subject, schema, { normalize })) ?? registered);
}

async function withCandidate<T>(
  subject: string,
  file: string,
  options: CandidateOptions,
  work: (client: RegistryClient, request: Registering) => Promise<T>,
): Promise<T> {
  const schema = await readSchemaFile(file, options);
  const { normalize, include } = options;
  if (include !== undefined && schema.type === "JSON")
    throw new UsageError("--include is for Avro and Protobuf; a $ref is relative to its file");
  return await usingRegistry(options, async ({ client }) => {
    const given: NonNullable<LinkOptions["given"]>[number][] = [];
    for (const reference of schema.references ?? []) {
      const references = [{ ...reference, subject: qualified(reference.subject, contextOf(subject)) }];
      const found = await client.withImports({ ...schema, references }).catch((error: unknown) => {
        // The registry reports the problem when it gets the schema.
        if (error instanceof RegistryError) return { imports: [{ name: reference.name, text: "" }] };
        throw error;
      });
      given.push({ reference, imports: found.imports });
    }
    const linked = await linkFiles(file, schema, { include, given });
    for (const warning of await logicalWarnings(client, subject, linked.schema))
      progress(`warning: ${visible(warning)}`);
    return await blamingFile(linked, work(client, { subject, linked, normalize }));
  });
}

async function blamingFile<T>({ root, hint }: LinkedSchema, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof RegistryError) || error.errorCode !== invalidSchema) throw error;
    throw new UsageError(`${root.path}: ${error.reason}${hint}`);
  }
}
