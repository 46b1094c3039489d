// core: the schema registry of the test driver. It gives out ids and responds synchronously. It parses no
// schema and so checks no compatibility: that would load every format into each Streams application.
import { ClientError, type SchemaSource, type WriterRequest } from "../../client/core.ts";
import type { RegisteredSchema, SchemaKey, SchemaText } from "../../proto/schemas/types.ts";

export class DriverRegistry implements SchemaSource {
  /** Why the last call of `writer` has failed. */
  problem: Error | null = null;
  /** The first has the id 1. */
  readonly #schemas: RegisteredSchema[] = [];
  readonly #byText = new Map<string, RegisteredSchema>();
  readonly #subjects = new Map<string, RegisteredSchema[]>();

  known(key: SchemaKey): RegisteredSchema | null {
    return typeof key === "number" ? (this.#schemas[key - 1] ?? null) : null;
  }

  load(): undefined {
    return undefined;
  }

  versionIn(subject: string, { id }: RegisteredSchema): number | null {
    const index = this.#subjects.get(subject)?.findIndex((each) => each.id === id) ?? -1;
    return index < 0 ? null : index + 1;
  }

  /** A schema that should only be looked up is registered too, as if a deployment had done that. */
  writer(request: WriterRequest): RegisteredSchema {
    const { subject } = request;
    this.problem = null;
    if ("schema" in request) return this.#register(subject, request.schema);
    const found = request.kind === "id" ? this.known(request.id) : this.#subjects.get(subject)?.at(-1);
    if (found) return found;
    const what = request.kind === "id" ? `with the id ${request.id}` : `in the subject ${subject}`;
    const text = `the test driver has no schema ${what}; register one with its option schemas`;
    this.problem = new ClientError("SCHEMA_REFUSED", text);
    throw this.problem;
  }

  #register(subject: string, { type, text, imports }: SchemaText): RegisteredSchema {
    const identity = JSON.stringify([type, text, imports]);
    let schema = this.#byText.get(identity);
    if (schema === undefined) {
      schema = { type, text, imports, id: this.#schemas.length + 1, version: null, hasRules: false };
      this.#schemas.push(schema);
      this.#byText.set(identity, schema);
    }
    const versions = this.#subjects.get(subject) ?? [];
    if (!versions.includes(schema)) this.#subjects.set(subject, [...versions, schema]);
    return schema;
  }
}
