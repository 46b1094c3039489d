// shell: connects the converters of a task to their schema registries, and waits for them. Such a wait has no
// timeout, and ends only when the registry responds or the task stops.
import type { ClientEnv } from "../../base/ports/env.ts";
import { untilAborted, withTimeout } from "../../base/with-timeout.ts";
import { type ConnectionConfig, hasClientCode } from "../../client/core.ts";
import { openSchemaCache, type SchemaCache } from "../../client/shells.ts";
import { connectionOf } from "../config/client-settings.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import type { RegistryUse } from "../data/converter.ts";
import type { Stalls } from "./stalls.ts";
import type { TaskDeps } from "./task.ts";

const checkMs = 1_000;

/** Without an address, it uses the registry of the connector's cluster. The caller closes the cache. */
export function openRegistry(
  env: ClientEnv,
  worker: ConnectionConfig,
  { clients, type }: ConnectorSettings,
  { address }: RegistryUse,
): SchemaCache {
  const client = type.connector.kind === "source" ? "producer" : "consumer";
  const connection = connectionOf(clients, client, worker);
  if (address !== null) return openSchemaCache(env, { ...connection, schemaRegistry: address });
  // A program may have given the worker a registry, which belongs to the worker's cluster.
  const isSameCluster = connection.bootstrap === worker.bootstrap;
  return openSchemaCache(env, isSameCluster ? connection : { ...connection, schemaRegistry: null });
}

export class SchemaWaits {
  readonly #task: TaskDeps;
  readonly #stalls: Stalls;
  readonly #stopping: AbortSignal;
  readonly #caches: SchemaCache[] = [];
  #waits = 0;

  constructor(task: TaskDeps, stalls: Stalls, stopping: AbortSignal) {
    this.#task = task;
    this.#stalls = stalls;
    this.#stopping = stopping;
    for (const { registry } of [task.steps.key, task.steps.value]) {
      if (registry === undefined) continue;
      const cache = openRegistry(task.env, task.connection, task.settings, registry);
      this.#caches.push(cache);
      registry.attach(cache);
    }
  }

  /** Shows the wait in the task's status, and calls `meanwhile` every second. Rejects when the task stops. */
  async wait(ready: Promise<void>, meanwhile?: () => Promise<void>): Promise<void> {
    const key = `schema ${this.#waits++}`;
    const done = untilAborted(this.#stopping, ready).then(() => true);
    try {
      while (!(await withTimeout(this.#task.env.clock, checkMs, done))) {
        const problem = this.#caches.find((cache) => cache.problem !== null)?.problem;
        this.#stalls.set(key, `waiting for the schema registry${problem ? `: ${problem.message}` : ""}`);
        await meanwhile?.();
      }
    } catch (error) {
      if (!hasClientCode(error, "REGISTRY_UNAVAILABLE")) throw error;
      const problem = "the converter cannot use the schema registry; check its schema.registry.url";
      throw new Error(problem, { cause: error });
    } finally {
      this.#stalls.set(key, null);
    }
    this.#stopping.throwIfAborted();
  }

  close(): void {
    for (const cache of this.#caches) cache.close();
  }
}
