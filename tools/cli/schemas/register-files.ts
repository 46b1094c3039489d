// Checks and registers a schema that refers to other files. Each of those gets the name of its
// reference as its subject, as with Confluent's serializers and Ottla's codecs.
import { RegistryError } from "../../../client/errors.ts";
import type { RegistryClient } from "../../../client/schemas/registry-client.ts";
import { orNull } from "../../../client/schemas/registry-client.ts";
import type { NewSchema } from "../../../client/schemas/registry-responses.ts";
import type { SchemaReference } from "../../../proto/schemas/types.ts";
import { contextOf, qualified } from "../../../registry/core/subject-names.ts";
import { reasonIn } from "../../../registry/tools/schema-check.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";
import type { LinkedFile, LinkedSchema } from "./linked-files.ts";
import { emptyRegistry, memoryClient } from "./memory-client.ts";
import { noSubject } from "./read-registry.ts";

export interface Registering {
  readonly subject: string;
  readonly linked: LinkedSchema;
  readonly normalize?: boolean | undefined;
}

export interface Verdict {
  readonly isCompatible: boolean;
  readonly messages: string[];
}

const incompatible = 40901;

const subjectOf = ({ subject }: Registering, file: LinkedFile): string =>
  qualified(file.name, contextOf(subject));

/** The schema with its references. Null if `versionOf` finds no version for one of the other files. */
async function withReferences(
  request: Registering,
  versionOf: (subject: string, schema: NewSchema, file: LinkedFile) => Promise<number | undefined>,
): Promise<NewSchema | null> {
  const { schema, root, files } = request.linked;
  const placed = new Map<LinkedFile, SchemaReference>();
  const schemaOf = ({ text, uses }: LinkedFile): NewSchema => {
    return {
      type: schema.type,
      text,
      references: uses.map((use) => ("path" in use ? placed.get(use)! : use)),
    };
  };
  for (const file of files) {
    const version = await versionOf(subjectOf(request, file), schemaOf(file), file);
    if (version === undefined) return null;
    placed.set(file, { name: file.name, subject: file.name, version });
  }
  return schemaOf(root);
}

function ifRegistered(client: RegistryClient, request: Registering): Promise<NewSchema | null> {
  const { normalize } = request;
  return withReferences(request, async (subject, schema) => {
    return (await client.lookUp(subject, schema, { normalize }))?.version;
  });
}

async function registerOthers(
  client: RegistryClient,
  request: Registering,
  onFile: (file: LinkedFile, subject: string, version: number) => void = () => {},
): Promise<NewSchema> {
  const { normalize } = request;
  const schema = await withReferences(request, async (subject, schema, file) => {
    const version =
      (await client.register(subject, schema, { normalize })).version ??
      (await client.lookUp(subject, schema, { normalize }))!.version;
    onFile(file, subject, version);
    return version;
  });
  return schema!;
}

/** Registers nothing. */
export async function checkFiles(client: RegistryClient, request: Registering): Promise<Verdict> {
  const { subject, normalize } = request;
  const schema = await ifRegistered(client, request);
  if (schema === null) return await rehearse(client, request);
  return await client.checkCompatibility(subject, schema, { normalize });
}

/** Registers the other files, unless the whole would be refused. Returns the schema that refers to them. */
export async function registerReferences(
  client: RegistryClient,
  request: Registering,
  onFile: (file: LinkedFile, subject: string, version: number) => void,
): Promise<NewSchema> {
  const schema = await ifRegistered(client, request);
  if (schema !== null) return schema;
  const { isCompatible, messages } = await rehearse(client, request);
  if (!isCompatible) throw incompatibility(request.linked.root.path, messages);
  return await registerOthers(client, request, onFile);
}

export function incompatibility(file: string, messages: readonly string[]): Error {
  const reasons = messages.map(reasonIn);
  return new ClusterFailure([`${file} is not compatible:`, ...reasons.map(visible)].join("\n  "));
}

/** A registry checks only schemas whose references it has, so this uses a copy of the subjects in memory. */
async function rehearse(client: RegistryClient, request: Registering): Promise<Verdict> {
  const { subject, linked, normalize } = request;
  using copy = memoryClient(emptyRegistry());
  const copied = new Set<string>();
  const copyVersion = async (name: string, number: number): Promise<void> => {
    if (copied.has(`${number} ${name}`)) return;
    copied.add(`${number} ${name}`);
    const found = await client.version(name, number < 0 ? "latest" : number, { deleted: number > 0 });
    for (const each of found.references)
      await copyVersion(qualified(each.subject, contextOf(name)), each.version);
    await copy.register(name, found, { id: found.id, version: found.version, verbatim: true });
  };
  await copy.setMode(null, "IMPORT");
  for (const use of linked.root.uses)
    if (!("path" in use)) await copyVersion(qualified(use.subject, contextOf(subject)), use.version);
  const defaults = await client.config(null);
  for (const name of [subject, ...linked.files.map((file) => subjectOf(request, file))]) {
    for (const number of (await orNull(client.versions(name), noSubject)) ?? [])
      await copyVersion(name, number);
    await copy.setConfig(name, { ...defaults, ...(await client.config(name, { defaultToGlobal: true })) });
  }
  await copy.setMode(null, "READWRITE");
  let accepted = 0;
  try {
    const schema = await registerOthers(copy, request, () => accepted++);
    return await copy.checkCompatibility(subject, schema, { normalize });
  } catch (error) {
    if (!(error instanceof RegistryError) || error.errorCode !== incompatible) throw error;
    const file = linked.files[accepted]!;
    const sharing =
      `${file.path} was checked against the subject ${subjectOf(request, file)}, which all references of ` +
      "that name share. If it is an unrelated schema, rename it, or register it under another subject and " +
      `use --reference ${file.name}=SUBJECT:VERSION`;
    return { isCompatible: false, messages: [error.reason, sharing] };
  }
}
