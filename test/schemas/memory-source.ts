// test: a schema source over a registry in memory. It never returns a promise, and `writer` throws where
// another source would reject.
import { realHashes } from "../../base/real/hashes.ts";
import { ClientError, RegistryError } from "../../client/errors.ts";
import { hasRules } from "../../client/schemas/registry-responses.ts";
import type { SchemaSource, WriterRequest } from "../../client/schemas/schema-source.ts";
import { mentions } from "../../client/schemas/writer-schemas.ts";
import type { RegisteredSchema, SchemaKey, SchemaReference } from "../../proto/schemas/types.ts";
import { withImports } from "../../registry/core/job-steps.ts";
import { MemoryRegistry } from "../../registry/core/memory-registry.ts";
import { idKey, type StoredSchema, versionsOf } from "../../registry/core/state.ts";
import { contextOf, defaultContext, qualified } from "../../registry/core/subject-names.ts";

type OwnSchemaRequest = Extract<WriterRequest, { kind: "register" | "lookUp" }>;

interface Placed {
  readonly id: number;
  readonly version: number;
}

export const md5 = (data: Uint8Array): Uint8Array => realHashes.hash("md5", data);

/** Its `registry` is empty unless one is given. */
export function memorySource(registry: MemoryRegistry = new MemoryRegistry(md5)): MemorySource {
  return new MemorySource(registry);
}

export class MemorySource implements SchemaSource {
  readonly registry: MemoryRegistry;
  readonly problem = null;
  /** Codecs cache their readers by the identity of these objects. */
  readonly #known = new WeakMap<StoredSchema, RegisteredSchema>();
  readonly #writers = new Map<string, RegisteredSchema>();

  constructor(registry: MemoryRegistry) {
    this.registry = registry;
  }

  known(key: SchemaKey): RegisteredSchema | null {
    const { ids, guids } = this.registry.state;
    const stored =
      typeof key === "number" ? ids.get(idKey(defaultContext, key))?.schema : guids.get(key)?.[0];
    return stored === undefined ? null : this.#resolved(stored);
  }

  load(_key: SchemaKey): undefined {}

  versionIn(subject: string, schema: RegisteredSchema): number | null {
    const versions = versionsOf(this.registry.state, qualified(subject), true);
    return versions.findLast((each) => each.schema.id === schema.id)?.version ?? null;
  }

  /** Throws ClientError SCHEMA_REFUSED. */
  writer(request: WriterRequest): RegisteredSchema {
    const key = JSON.stringify(request);
    const writer = this.#writers.get(key) ?? this.#findWriter(request);
    this.#writers.set(key, writer);
    return writer;
  }

  #resolved(stored: StoredSchema): RegisteredSchema {
    const schema = this.#known.get(stored) ?? {
      ...withImports(this.registry.state, stored, stored.context),
      id: stored.id,
      version: null,
      hasRules: hasStoredRules(stored),
    };
    this.#known.set(stored, schema);
    return schema;
  }

  #findWriter(request: WriterRequest): RegisteredSchema {
    const { subject } = request;
    let found: { id: number; version: number | null };
    if (request.kind === "id") found = { id: request.id, version: null };
    else if (request.kind === "latest") found = this.#call("GET", subject, "/versions/latest");
    else found = this.#placeWithImports(request);
    const { id, version } = found;
    const stored = this.registry.state.ids.get(idKey(contextOf(subject), id))?.schema;
    if (stored === undefined) {
      throw new ClientError("SCHEMA_REFUSED", `the registry has no schema with the id ${id}`);
    }
    if (hasStoredRules(stored)) {
      throw new ClientError("SCHEMA_REFUSED", `schema ${id} has rules, which Ottla does not carry out`);
    }
    return { ...this.#resolved(stored), ...("schema" in request ? request.schema : {}), version };
  }

  #placeWithImports({ kind, subject, schema, normalize }: OwnSchemaRequest): Placed {
    const { type } = schema;
    const path = `${kind === "register" ? "/versions" : ""}?normalize=${normalize}`;
    const placed: SchemaReference[] = [];
    const indirect = new Set<SchemaReference>();
    for (const { name, text } of schema.imports) {
      const references = placed.filter((earlier) => mentions(type, text, earlier.name));
      for (const reference of references) indirect.add(reference);
      const { version } = this.#call("POST", name, path, { schemaType: type, schema: text, references });
      placed.push({ name, subject: name, version });
    }
    const references = placed.filter((one) => !indirect.has(one) || mentions(type, schema.text, one.name));
    return this.#call("POST", subject, path, { schemaType: type, schema: schema.text, references });
  }

  #call(method: string, subject: string, path: string, body?: unknown): Placed {
    const target = `/subjects/${encodeURIComponent(subject.toWellFormed())}${path}`;
    type ResponseBody = Placed & { error_code: number; message: string };
    const { status, json } = this.registry.call<ResponseBody>(method, target, body);
    if (status === 200) return json;
    throw new RegistryError(`cannot write with ${JSON.stringify(subject)}`, json.error_code, json.message);
  }
}

function hasStoredRules({ ruleSet }: StoredSchema): boolean {
  return ruleSet !== null && hasRules({ ruleSet: JSON.parse(ruleSet) });
}
