// A dev cluster's folder outlives its brokers, and another cluster can take over their ports. So the
// console checks whose they are before it writes a canary, samples or a benchmark.
import type { ConsoleContext } from "../context.ts";
import { ProblemError } from "../problem.ts";
import { ClusterState } from "./cluster-state.ts";

export const otherCluster = "Another cluster answers at the addresses in the --data folder.";

export function isOtherCluster({ options: { dev } }: ConsoleContext, clusterId: string | null): boolean {
  if (dev === null || clusterId === null) return false;
  try {
    return dev.clusterId() !== clusterId;
  } catch {
    // Without its folder, nothing shows that it is the dev cluster.
    return true;
  }
}

/** Rejects unless the folder's own cluster answers now. */
export async function checkDevCluster(context: ConsoleContext): Promise<void> {
  const { clusterId, unreachable } = await context.shared(ClusterState).probe.brokers();
  if (unreachable !== null) throw new ProblemError("unavailable", unreachable);
  if (isOtherCluster(context, clusterId)) throw new ProblemError("conflict", otherCluster);
}
