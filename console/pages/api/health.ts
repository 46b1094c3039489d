// adapter: the state of the cluster, polled once for the banner and for the figures that depend on it.
import type { Health } from "../../server/cluster/health.ts";
import { api } from "./client.ts";
import { usePolled } from "./polling.ts";

/** Undefined while it is unknown. */
export function useHealth(): Health | undefined {
  const { data, error } = usePolled(["health"], () => api.cluster.health.$get());
  return error === null ? data : undefined;
}
