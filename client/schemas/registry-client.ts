// shell: the REST API of a Confluent-compatible schema registry, as typed calls. It neither caches nor
// retries; schema-cache.ts does both. Calls reject with RegistryError if the registry refuses them, and
// otherwise with ClientError REGISTRY_UNAVAILABLE or CLOSED.
import { limits } from "../../base/limits.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { SchemaKey, SchemaReference, SchemaText } from "../../proto/schemas/types.ts";
import { ClientError, RegistryError } from "../errors.ts";
import { type ConnectionConfig, readConnection } from "../options/connection-options.ts";
import { quote } from "../options/read-options.ts";
import { type RegistryRequest, RegistryRequests } from "./registry-requests.ts";
import {
  fieldsOf,
  listOf,
  type NewSchema,
  type Registration,
  type RegistryConfig,
  readCompatibility,
  readConfig,
  readHighestIds,
  readNumber,
  readPlace,
  readRegistration,
  readSchema,
  readText,
  readVersion,
  readWholeConfig,
  type StoredSchema,
  type SubjectVersion,
  type WholeConfig,
} from "./registry-responses.ts";

type Version = number | "latest";

interface Deleted {
  /** Includes what is soft-deleted. */
  readonly deleted?: boolean | undefined;
}

interface Normalize {
  readonly normalize?: boolean | undefined;
}

interface ListOptions extends Deleted {
  /** Ottla's registry then refuses the request if the ACLs hide anything. */
  readonly complete?: boolean;
  readonly subjectPrefix?: string | undefined;
  readonly offset?: number | undefined;
  readonly limit?: number | undefined;
}

const notFound = {
  path: 404,
  subject: 40401,
  version: 40402,
  schema: 40403,
  config: 40408,
  mode: 40409,
} as const;

export class RegistryClient implements Disposable {
  readonly #requests: RegistryRequests;

  /** Connects at the first call. Throws ClientError INVALID_OPTION. */
  constructor(env: ClientEnv, connection: ConnectionConfig) {
    this.#requests = new RegistryRequests(env, readConnection("schema registry", connection));
  }

  /** Rejects with a REGISTRY_UNAVAILABLE that is not `retriable` if the cluster has no registry. */
  urls(): Promise<readonly string[]> {
    return this.#requests.urls();
  }

  async subjects(options: ListOptions = {}): Promise<string[]> {
    return await this.#get("list the subjects", `/subjects${query(options)}`, listOf(readText));
  }

  /** Such as "." and ".eu". Empty if the registry has no contexts. */
  async contexts(): Promise<string[]> {
    const request = { action: "list the contexts", path: "/contexts", read: listOf(readText) };
    const found = this.#requests.send({ ...request, method: "GET", isNewPath: true });
    return (await orNull(found, notFound.path)) ?? [];
  }

  /** The highest id that each context has ever had. Null if the registry cannot say; only Ottla's can. */
  async highestIds(): Promise<Record<string, number> | null> {
    const read = (json: unknown) => (Array.isArray(json) ? null : readHighestIds(json));
    const request = { action: "get the highest ids", path: "/contexts?highestIds=true", read };
    return await orNull(this.#requests.send({ ...request, method: "GET", isNewPath: true }), notFound.path);
  }

  /** The versions of all subjects, with their schemas. */
  async schemas(options: ListOptions & { readonly latestOnly?: boolean } = {}): Promise<SubjectVersion[]> {
    return await this.#get("list the schemas", `/schemas${query(options)}`, listOf(readVersion));
  }

  async versions(subject: string, options: Deleted = {}): Promise<number[]> {
    const path = `/subjects/${segment(subject)}/versions${query(options)}`;
    return await this.#get(`list the versions of ${quote(subject)}`, path, listOf(readNumber));
  }

  async version(
    subject: string,
    version: Version = "latest",
    options: Deleted = {},
  ): Promise<SubjectVersion> {
    const path = versionPath(subject, version) + query(options);
    return await this.#get(`get version ${version} of ${quote(subject)}`, path, readVersion);
  }

  /** Null only if the registry itself says that there is no such schema. `subject` selects a context. */
  async schema(key: SchemaKey, options: { readonly subject?: string } = {}): Promise<StoredSchema | null> {
    const path = `/schemas/${typeof key === "number" ? "ids" : "guids"}/${segment(key)}${query(options)}`;
    const action = `get schema ${key}`;
    const isNewPath = typeof key === "string";
    const fetchSchema = (): Promise<StoredSchema> =>
      this.#requests.send({ action, method: "GET", path, read: readSchema, isNewPath });
    try {
      return await orNull(fetchSchema(), notFound.schema);
    } catch (error) {
      if (!(error instanceof RegistryError) || error.errorCode !== notFound.path) throw error;
      // Either the URL is wrong, or the registry has no guids. Only in the second case does this succeed.
      await this.#get(action, "/schemas/types", listOf(readText));
      return await orNull(fetchSchema(), notFound.schema, notFound.path);
    }
  }

  /** The subjects and versions that have this schema. */
  async usesOf(id: number, options: Deleted = {}): Promise<{ subject: string; version: number }[]> {
    const path = `/schemas/ids/${segment(id)}/versions${query(options)}`;
    return await this.#get(`list the subjects of schema ${id}`, path, listOf(readPlace));
  }

  /** The ids of the schemas that refer to this version. */
  async referencedBy(subject: string, version: Version): Promise<number[]> {
    const path = `${versionPath(subject, version)}/referencedby`;
    return await this.#get(`list the references to ${quote(subject)}`, path, listOf(readNumber));
  }

  /** Fetches everything that a schema refers to, which is what a format needs to parse it. */
  async withImports({ type, text, references = [] }: NewSchema): Promise<SchemaText> {
    const imports: { name: string; text: string }[] = [];
    const seen = new Set<string>();
    const visit = async (list: readonly SchemaReference[]): Promise<void> => {
      for (const { name, subject, version } of list) {
        if (seen.has(name)) continue;
        if (seen.add(name).size > limits.schemaReferencesMax) {
          const problem = `the schema refers to more than ${limits.schemaReferencesMax} others`;
          throw new ClientError("REGISTRY_UNAVAILABLE", problem, { retriable: false });
        }
        const found = await this.version(subject, version, { deleted: version > 0 });
        await visit(found.references);
        imports.push({ name, text: found.text });
      }
    };
    await visit(references);
    return { type, text, imports };
  }

  /** The other options are for the mode IMPORT. With `verbatim`, Ottla stores the text as it is. */
  async register(
    subject: string,
    schema: NewSchema,
    options: Normalize & {
      readonly id?: number;
      readonly version?: number;
      readonly verbatim?: boolean;
    } = {},
  ): Promise<Registration> {
    const { normalize, id, version, verbatim } = options;
    return await this.#requests.send({
      action: `register a schema in ${quote(subject)}`,
      method: "POST",
      path: `/subjects/${segment(subject)}/versions${query({ normalize, verbatim })}`,
      body: { ...bodyOf(schema), id, version },
      read: readRegistration,
    });
  }

  /** The version that has this schema. Null if there is none, or no such subject. */
  async lookUp(
    subject: string,
    schema: NewSchema,
    options: Normalize & Deleted = {},
  ): Promise<SubjectVersion | null> {
    const found = this.#requests.send({
      action: `look up a schema in ${quote(subject)}`,
      method: "POST",
      path: `/subjects/${segment(subject)}${query(options)}`,
      body: bodyOf(schema),
      read: readVersion,
    });
    return await orNull(found, notFound.subject, notFound.schema);
  }

  /** Without `version`, it checks what registering would check. */
  async checkCompatibility(
    subject: string,
    schema: NewSchema,
    { version, normalize }: Normalize & { readonly version?: Version | undefined } = {},
  ): Promise<{ isCompatible: boolean; messages: string[] }> {
    const path =
      version === undefined ? `/subjects/${segment(subject)}/versions` : versionPath(subject, version);
    return await this.#requests.send({
      action: `check a schema against ${quote(subject)}`,
      method: "POST",
      path: `/compatibility${path}${query({ verbose: true, normalize })}`,
      body: bodyOf(schema),
      read: readCompatibility,
    });
  }

  /** Returns the deleted versions. A permanent deletion requires a soft one first. */
  async deleteSubject(subject: string, options: { readonly permanent?: boolean } = {}): Promise<number[]> {
    const path = `/subjects/${segment(subject)}${query(options)}`;
    return await this.#delete(`delete ${quote(subject)}`, path, listOf(readNumber));
  }

  async deleteVersion(
    subject: string,
    version: Version,
    options: { readonly permanent?: boolean } = {},
  ): Promise<number> {
    const path = versionPath(subject, version) + query(options);
    return await this.#delete(`delete version ${version} of ${quote(subject)}`, path, readNumber);
  }

  /** Here and below, a null subject means the whole registry. Returns null if the subject has no config. */
  async config(
    subject: string | null = null,
    options: { readonly defaultToGlobal?: boolean } = {},
  ): Promise<RegistryConfig | null> {
    const found = this.#get("get the config", scoped("/config", subject) + query(options), readConfig);
    return await orNull(found, notFound.subject, notFound.config);
  }

  /** Like `config`, with all the fields that the registry has stored. */
  async wholeConfig(subject: string | null): Promise<WholeConfig | null> {
    const found = this.#get("get the config", `${scoped("/config", subject)}?stored=true`, readWholeConfig);
    return await orNull(found, notFound.subject, notFound.config);
  }

  /** Keeps the fields that `config` does not have. */
  async setConfig(subject: string | null, config: RegistryConfig | WholeConfig): Promise<void> {
    const path = scoped("/config", subject);
    await this.#requests.send({
      action: "set the config",
      method: "PUT",
      path,
      body: config,
      read: readConfig,
    });
  }

  /** Removes the subject's own config, so that it inherits again. Rejects if it has none. */
  async deleteConfig(subject: string): Promise<void> {
    const action = `delete the config of ${quote(subject)}`;
    await this.#requests.send({
      action,
      method: "DELETE",
      path: scoped("/config", subject),
      read: () => null,
    });
  }

  /** READWRITE, READONLY or IMPORT. Null if the subject has no mode. */
  async mode(
    subject: string | null = null,
    options: { readonly defaultToGlobal?: boolean; readonly stored?: boolean } = {},
  ): Promise<string | null> {
    const found = this.#get("get the mode", scoped("/mode", subject) + query(options), readMode);
    return await orNull(found, notFound.subject, notFound.mode);
  }

  async setMode(
    subject: string | null,
    mode: string,
    options: { readonly force?: boolean } = {},
  ): Promise<void> {
    const path = scoped("/mode", subject) + query(options);
    await this.#requests.send({
      action: "set the mode",
      method: "PUT",
      path,
      body: { mode },
      read: readMode,
    });
  }

  async deleteMode(subject: string): Promise<void> {
    await this.#delete("delete the mode", scoped("/mode", subject), () => null);
  }

  /** Pending calls reject with CLOSED. */
  close(): void {
    this.#requests.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #get<T>(action: string, path: string, read: RegistryRequest<T>["read"]): Promise<T> {
    return this.#requests.send({ action, method: "GET", path, read });
  }

  #delete<T>(action: string, path: string, read: RegistryRequest<T>["read"]): Promise<T> {
    return this.#requests.send({ action, method: "DELETE", path, read });
  }
}

function readMode(json: unknown): string | undefined {
  return readText(fieldsOf(json).mode);
}

/** Resolves with null if the registry refuses the call with one of these codes. */
export async function orNull<T>(call: Promise<T>, ...codes: readonly number[]): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof RegistryError && codes.includes(error.errorCode)) return null;
    throw error;
  }
}

function bodyOf({ type, text, references = [], metadata, ruleSet }: NewSchema): object {
  return {
    schema: text,
    // The oldest registries know only Avro, and refuse the field.
    ...(type !== "AVRO" && { schemaType: type }),
    ...(references.length > 0 && { references }),
    ...(metadata && { metadata }),
    ...(ruleSet && { ruleSet }),
  };
}

/** URLs resolve "." and ".." even if they are encoded, which would address something else. */
function segment(name: string | number): string {
  const text = String(name);
  if (!/^\.{0,2}$/.test(text) && text.isWellFormed()) return encodeURIComponent(text);
  throw new ClientError("INVALID_OPTION", `${quote(text)} cannot be the name of a subject`);
}

function versionPath(subject: string, version: Version): string {
  return `/subjects/${segment(subject)}/versions/${segment(version)}`;
}

function scoped(path: string, subject: string | null): string {
  return subject === null ? path : `${path}/${segment(subject)}`;
}

function query(parameters: object): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== false);
  const pairs = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value).toWellFormed())}`);
  return pairs.length === 0 ? "" : `?${pairs.join("&")}`;
}
