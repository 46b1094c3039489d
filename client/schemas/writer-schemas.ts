// shell: finds or registers the schema that a producer writes with. Each step can safely be repeated.
import type { RegisteredSchema, SchemaReference, SchemaText } from "../../proto/schemas/types.ts";
import { ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { RegistryClient } from "./registry-client.ts";
import { hasRules, type NewSchema, type Registration } from "./registry-responses.ts";
import type { WriterRequest } from "./schema-source.ts";

type OwnSchemaRequest = Extract<WriterRequest, { schema: SchemaText }>;

/** Rejects like `RegistryClient`, and with ClientError SCHEMA_REFUSED. */
export async function findWriter(client: RegistryClient, request: WriterRequest): Promise<RegisteredSchema> {
  const { subject } = request;
  const accept = (schema: SchemaText, found: Registration): RegisteredSchema => {
    if (!hasRules(found)) return { ...schema, id: found.id, version: found.version, hasRules: false };
    const reason = "they may demand encryption or a migration, which Ottla does not carry out";
    throw refused(`schema ${found.id} of ${quote(subject)} has rules; ${reason}`);
  };
  if (request.kind === "latest") {
    const latest = await client.version(subject);
    return accept(await client.withImports(latest), latest);
  }
  if (request.kind === "id") {
    const { id } = request;
    const found = await client.schema(id, { subject });
    if (found === null) throw refused(`the registry has no schema with the id ${id}; correct the option id`);
    return accept(await client.withImports(found), { id, version: null, ruleSet: found.ruleSet });
  }
  const { type, text } = request.schema;
  const references = await referencesOf(client, request);
  return accept(request.schema, await place(client, request, subject, { type, text, references }));
}

function refused(text: string): ClientError {
  return new ClientError("SCHEMA_REFUSED", text);
}

async function place(
  client: RegistryClient,
  { kind, normalize }: OwnSchemaRequest,
  subject: string,
  schema: NewSchema,
): Promise<Registration> {
  if (kind === "register") return await client.register(subject, schema, { normalize });
  const found = await client.lookUp(subject, schema, { normalize });
  if (found !== null) return found;
  const remedy = "register exactly this schema, including docs and defaults, or set useLatest";
  throw refused(`${quote(subject)} does not have this schema, and the option register is false; ${remedy}`);
}

/** Places each import under its name, and returns the references of the schema itself. */
async function referencesOf(client: RegistryClient, request: OwnSchemaRequest): Promise<SchemaReference[]> {
  const { type, text: ownText, imports } = request.schema;
  const placed: SchemaReference[] = [];
  const indirect = new Set<SchemaReference>();
  for (const { name, text } of imports) {
    const references = placed.filter((earlier) => mentions(type, text, earlier.name));
    for (const reference of references) indirect.add(reference);
    const schema = { type, text, references };
    const version =
      (await place(client, request, name, schema)).version ??
      (await place(client, { ...request, kind: "lookUp" }, name, schema)).version!;
    placed.push({ name, subject: name, version });
  }
  return placed.filter((one) => !indirect.has(one) || mentions(type, ownText, one.name));
}

/** References are part of a schema's identity, and other clients list only the direct ones. */
export function mentions(type: SchemaText["type"], text: string, name: string): boolean {
  if (type === "AVRO") return text.includes(`${name.slice(name.lastIndexOf(".") + 1)}"`);
  if (type === "JSON") return text.includes(name);
  const isDescriptor = /^[\w+/=]+$/.test(text);
  if (isDescriptor) return Buffer.from(text, "base64").includes(name);
  return text.includes(`"${name}"`) || text.includes(`'${name}'`);
}
