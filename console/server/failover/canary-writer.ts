// port: the canary of `ottla watch`. It writes through the load generator's own connections, which the
// console may not import, so that a client's back-off does not add to the waits.
import type { ConnectionConfig } from "../../../client/core.ts";
import type { Admin } from "../../../client/index.ts";

/** Times are Unix ms. */
export interface CanaryListener {
  /** Called again for each retry of the same record. */
  sent(atMs: number): void;
  acknowledged(atMs: number): void;
  refused(reason: string): void;
  /** The login lacks a right, so retries will not help. */
  denied(message: string): void;
}

export interface CanaryWriter {
  stop(): Promise<void>;
}

/** `connection.bootstrap` lists every broker. `admin` creates the topic. */
export type StartCanary = (
  admin: Admin,
  connection: ConnectionConfig & { readonly bootstrap: string },
  listener: CanaryListener,
) => CanaryWriter;
