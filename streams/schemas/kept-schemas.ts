// core: the schemas of one codec in stores and internal topics. Stores are read synchronously, so a schema
// that the codec has used once is kept, whatever the client's cache evicts.
import { limits } from "../../base/limits.ts";
import { hasClientCode, type SchemaSource, type WriterRequest } from "../../client/core.ts";
import type { RegisteredSchema, SchemaKey } from "../../proto/schemas/types.ts";

type Writer = RegisteredSchema | Promise<RegisteredSchema>;

export type KeptSchema = readonly [SchemaKey, RegisteredSchema];

export interface WriterRules {
  /**
   * Set if the codec's subject is that of a topic which the application only reads. That subject belongs to
   * the producers, so a schema that it lacks is registered under this one instead.
   */
  readonly ownSubject: string | null;
  /** False for a dry run, which only looks schemas up. */
  readonly registers: boolean;
}

export class KeptSchemas implements SchemaSource {
  readonly #source: SchemaSource;
  readonly #rules: WriterRules;
  readonly #kept = new Map<SchemaKey, RegisteredSchema>();
  /** The bytes of stored keys contain its id, so it never changes while the instance runs. */
  #writer: RegisteredSchema | null = null;

  constructor(source: SchemaSource, rules: WriterRules) {
    this.#source = source;
    this.#rules = rules;
  }

  get problem(): Error | null {
    return this.#source.problem;
  }

  /** Null until the codec has requested a schema to write with. */
  get writerId(): number | null {
    return this.#writer?.id ?? null;
  }

  /** It only grows. */
  get kept(): ReadonlyMap<SchemaKey, RegisteredSchema> {
    return this.#kept;
  }

  /** Beyond the limit, schemas are fetched again when they are needed. */
  keep(key: SchemaKey, schema: RegisteredSchema): void {
    if (!this.#kept.has(key) && this.#kept.size < limits.schemasCachedMax) this.#kept.set(key, schema);
  }

  known(key: SchemaKey): RegisteredSchema | null | undefined {
    const schema = this.#kept.get(key) ?? this.#source.known(key);
    if (schema) this.keep(key, schema);
    return schema;
  }

  load(key: SchemaKey): Promise<void> | undefined {
    return this.known(key) === undefined ? this.#source.load(key) : undefined;
  }

  versionIn(subject: string, schema: RegisteredSchema): number | null | Promise<number | null> {
    return this.#source.versionIn(subject, schema);
  }

  refusalOf(writer: RegisteredSchema): Error | undefined {
    return this.#source.refusalOf?.(writer);
  }

  writer(request: WriterRequest): Writer {
    if (this.#writer !== null) return this.#writer;
    const keep = (schema: RegisteredSchema): RegisteredSchema => {
      this.#writer ??= schema;
      this.keep(schema.id, schema);
      return this.#writer;
    };
    const found = this.#findWriter(request);
    return found instanceof Promise ? found.then(keep) : keep(found);
  }

  #findWriter(request: WriterRequest): Writer {
    const source = this.#source;
    if (request.kind !== "register") return source.writer(request);
    const { ownSubject, registers } = this.#rules;
    const kind = registers ? "register" : "lookUp";
    if (ownSubject === null) return source.writer({ ...request, kind });
    const useOwnSubject = (error: unknown): Writer => {
      if (!hasClientCode(error, "SCHEMA_REFUSED")) throw error;
      return source.writer({ ...request, kind, subject: ownSubject });
    };
    try {
      const found = source.writer({ ...request, kind: "lookUp" });
      return found instanceof Promise ? found.catch(useOwnSubject) : found;
    } catch (error) {
      return useOwnSubject(error);
    }
  }
}
