// core: how a node divides the file descriptors of its process (`ulimit -n`).
import { limits } from "./limits.ts";

/** For Node itself, the cleaner's thread, the store of metadata snapshots, and connections to other nodes. */
const runtimeDescriptors = 64;
/** Log files get this many however low the limit is. */
export const fileDescriptorsMin = 8;

export interface DescriptorBudget {
  readonly httpConnectionsMax: number;
  /** For log files and client connections together. Files use what connections leave. */
  readonly shared: number;
  /** Leaves a quarter of `shared` to log files. */
  readonly clientConnectionsMax: number;
}

/** `limit` is Infinity where the system has none. */
export function descriptorBudget(limit: number): DescriptorBudget {
  const httpConnectionsMax = Math.min(limits.httpConnectionsMax, Math.ceil(limit / 16));
  // A large cluster has more connections between its nodes.
  const runtime = Math.max(runtimeDescriptors, Math.min(2 * limits.brokersMax, Math.ceil(limit / 16)));
  const shared = Math.max(4 * fileDescriptorsMin, limit - runtime - httpConnectionsMax);
  return { httpConnectionsMax, shared, clientConnectionsMax: Math.floor(shared * 0.75) };
}
