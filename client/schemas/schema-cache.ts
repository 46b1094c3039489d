// shell: the schemas that a client has fetched or registered. It shares requests, and repeats them until the
// registry answers or the cache is closed. schema-source.ts has the contract.
import { Backoff } from "../../base/backoff.ts";
import { limits } from "../../base/limits.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { RegisteredSchema, SchemaKey } from "../../proto/schemas/types.ts";
import { ClientError, hasClientCode, RegistryError } from "../errors.ts";
import { emitEvent, type OnClientEvent } from "../events.ts";
import type { ConnectionConfig } from "../options/connection-options.ts";
import { Sleeper } from "../timers.ts";
import { RegistryClient } from "./registry-client.ts";
import { hasRules, type StoredSchema } from "./registry-responses.ts";
import type { SchemaSource, WriterRequest } from "./schema-source.ts";
import { findWriter } from "./writer-schemas.ts";
import { WriterWatch } from "./writer-watch.ts";

const backoffTimes = { baseMs: 100, maxMs: 2_000 };
/** How long to remember that an id is unknown. */
const unknownMs = 5_000;
/** A node of Confluent's registry can lag behind the one that has just assigned an id. */
const lagMs = 300;

/** Results by key, of which the oldest make room for new ones, and the requests for missing ones. */
class Results<Key, Value> {
  readonly #values = new Map<Key, Value>();
  readonly #pending = new Map<Key, Promise<Value>>();

  get(key: Key): Value | undefined {
    return this.#values.get(key);
  }

  fetch(key: Key, request: () => Promise<Value>): Promise<Value> {
    let pending = this.#pending.get(key);
    if (pending !== undefined) return pending;
    pending = request()
      .then((value) => {
        this.#values.delete(key);
        if (this.#values.size >= limits.schemasCachedMax)
          this.#values.delete(this.#values.keys().next().value!);
        this.#values.set(key, value);
        return value;
      })
      .finally(() => this.#pending.delete(key));
    this.#pending.set(key, pending);
    return pending;
  }
}

/** Connects when a schema is first needed. The caller closes it. Throws ClientError INVALID_OPTION. */
export function openSchemaCache(
  env: ClientEnv,
  connection: ConnectionConfig,
  options: { readonly waitsIfDenied?: boolean } = {},
): SchemaCache {
  const client = new RegistryClient(env, connection);
  return new SchemaCache(env, client, connection.onEvent ?? null, options.waitsIfDenied);
}

/** The registry has answered that the login may not do this. */
export const isDenial = (error: Error): boolean => Object(error.cause).status === 403;

export class SchemaCache implements SchemaSource, Disposable {
  /** For calls that must not be cached or retried. */
  readonly client: RegistryClient;
  readonly #env: Pick<ClientEnv, "clock" | "random" | "log">;
  readonly #onEvent: OnClientEvent | null;
  /**
   * Whether a denied lookup is retried. False for tools that display arbitrary bytes, which may name somebody
   * else's schema by chance.
   */
  readonly #waitsIfDenied: boolean;
  readonly #sleeper: Sleeper;
  /** A number is the monotonic time until which the key counts as unknown. */
  readonly #schemas = new Results<SchemaKey, RegisteredSchema | number>();
  readonly #writers = new Results<string, RegisteredSchema>();
  readonly #watch: WriterWatch;
  readonly #versions = new Results<string, number | null>();
  /** The last error of each request that is being retried. */
  readonly #problems = new Map<object, Error>();
  #outageSinceMs = 0;
  #lastUnknownMs = Number.NEGATIVE_INFINITY;

  constructor(
    env: Pick<ClientEnv, "clock" | "random" | "log">,
    client: RegistryClient,
    onEvent: OnClientEvent | null,
    waitsIfDenied = true,
  ) {
    this.client = client;
    this.#env = env;
    this.#onEvent = onEvent;
    this.#waitsIfDenied = waitsIfDenied;
    this.#sleeper = new Sleeper(env.clock);
    this.#watch = new WriterWatch(env.clock, client);
  }

  get problem(): Error | null {
    return this.#problems.values().next().value ?? null;
  }

  known(key: SchemaKey): RegisteredSchema | null | undefined {
    const found = this.#schemas.get(key);
    if (typeof found !== "number") return found;
    return this.#env.clock.monotonicMs() < found ? null : undefined;
  }

  load(key: SchemaKey): Promise<void> | undefined {
    if (this.known(key) !== undefined) return undefined;
    return this.#schemas.fetch(key, () => this.#retry(() => this.#fetch(key).catch(asOutage))).then(() => {});
  }

  versionIn(subject: string, schema: RegisteredSchema): number | null | Promise<number | null> {
    // A schema that was fetched by its guid has no id.
    if (schema.id < 0) return null;
    const key = `${schema.id} ${subject}`;
    const known = this.#versions.get(key);
    if (known !== undefined) return known;
    const find = async (): Promise<number | null> => {
      const uses = await this.client.usesOf(schema.id, { deleted: true }).catch((error: unknown) => {
        if (error instanceof RegistryError) return [];
        throw error;
      });
      return uses.findLast((use) => use.subject === subject)?.version ?? null;
    };
    return this.#versions.fetch(key, () => this.#retry(find));
  }

  writer(request: WriterRequest): RegisteredSchema | Promise<RegisteredSchema> {
    const key = JSON.stringify(request);
    const known = this.#writers.get(key);
    if (known !== undefined && this.refusalOf(known) === undefined) return known;
    return this.#writers.fetch(key, async () => {
      const found = await this.#retry(() => findWriter(this.client, request));
      this.#watch.add(request.subject, found);
      return found;
    });
  }

  refusalOf(writer: RegisteredSchema): Error | undefined {
    return this.#watch.refusalOf(writer);
  }

  /** Pending promises reject with CLOSED. */
  close(): void {
    this.#sleeper.close();
    this.#watch.close();
    this.client.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #fetch(key: SchemaKey): Promise<RegisteredSchema | number> {
    const found = (await this.client.schema(key)) ?? (await this.#fetchAgain(key));
    if (found === null) {
      this.#lastUnknownMs = this.#env.clock.monotonicMs();
      return this.#lastUnknownMs + unknownMs;
    }
    const id = typeof key === "number" ? key : -1;
    return { ...(await this.client.withImports(found)), id, version: null, hasRules: hasRules(found) };
  }

  /** Does not wait during a run of unknown ids, which means records in another format rather than lag. */
  async #fetchAgain(key: SchemaKey): Promise<StoredSchema | null> {
    if (this.#env.clock.monotonicMs() - this.#lastUnknownMs < lagMs) return null;
    await this.#sleeper.sleep(lagMs);
    return await this.client.schema(key);
  }

  async #retry<T>(attempt: () => Promise<T>): Promise<T> {
    const backoff = new Backoff(backoffTimes, this.#env.random);
    let hasResponded = true;
    try {
      for (;;) {
        try {
          return await attempt();
        } catch (error) {
          if (!hasClientCode(error, "REGISTRY_UNAVAILABLE") || !error.retriable) {
            hasResponded = hasClientCode(error, "SCHEMA_REFUSED");
            throw error;
          }
          if (!this.#waitsIfDenied && isDenial(error)) throw error;
          this.#failed(backoff, error);
        }
        await this.#sleeper.sleep(backoff.nextMs());
      }
    } finally {
      const isOver = this.#problems.delete(backoff) && this.#problems.size === 0;
      if (isOver && hasResponded && !this.#sleeper.isClosed) {
        const afterMs = Math.round(this.#env.clock.monotonicMs() - this.#outageSinceMs);
        emitEvent(this.#onEvent, { kind: "registryAvailable", afterMs });
      }
    }
  }

  #failed(request: Backoff, error: Error): void {
    if (this.#problems.size === 0) {
      this.#outageSinceMs = this.#env.clock.monotonicMs();
      this.#env.log.warn({ reason: error.message }, "waiting for the schema registry");
    }
    this.#problems.set(request, error);
    emitEvent(this.#onEvent, { kind: "registryUnavailable", attempts: request.failures + 1, error });
  }
}

/** A refusal other than "no such schema", such as a missing reference, says nothing about the record. */
function asOutage(error: unknown): never {
  if (!(error instanceof RegistryError)) throw error;
  throw new ClientError("REGISTRY_UNAVAILABLE", error.message, { cause: error });
}
