// shell: what tracers may know about a client and its cluster.
import type { TracedClient } from "../../base/ports/tracing.ts";
import type { MetadataCache } from "../cluster/metadata-cache.ts";

export function tracedClient(clientId: string, cache: MetadataCache): TracedClient {
  return {
    clientId,
    clusterId: () => cache.clusterId,
    hasTopic: (topic) => cache.topic(topic) !== null,
    leaderOf: (topic, partition) => cache.broker(cache.partition(topic, partition)?.leader ?? -1),
  };
}
