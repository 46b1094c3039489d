// Opens the schema registry for a command.
import { realClientEnv } from "../../../base/real/client-env.ts";
import { hasClientCode } from "../../../client/errors.ts";
import { openSchemaCache, type SchemaCache } from "../../../client/schemas/schema-cache.ts";
import { reportIfSlow } from "../incident/slow-command.ts";
import { connectionOf } from "../options/connection.ts";
import { type ConnectionFlags, reachCluster } from "../options/options.ts";
import { ClusterFailure } from "../usage-error.ts";

/** A command gives up on a registry after this many attempts, where a program would wait. */
const attemptsMax = 5;

/** Runs `work`, and closes the registry afterwards. Rejects within seconds if it does not respond. */
export async function usingRegistry<T>(
  options: ConnectionFlags,
  work: (registry: SchemaCache) => Promise<T>,
): Promise<T> {
  if (!options.schemaRegistry) await reachCluster(options);
  using _report = options.schemaRegistry ? null : reportIfSlow(connectionOf(options));
  const away = Promise.withResolvers<never>();
  using registry = openSchemaCache(realClientEnv(), {
    ...connectionOf(options),
    onEvent(event) {
      if (event.kind === "registryUnavailable" && event.attempts >= attemptsMax) away.reject(event.error);
    },
  });
  try {
    return await Promise.race([away.promise, work(registry)]);
  } catch (error) {
    if (!hasClientCode(error, "REGISTRY_UNAVAILABLE") || options.schemaRegistry) throw error;
    throw new ClusterFailure(`${error.message}; to name a registry: --schema-registry URL`, error);
  }
}
