// port: how a node secures its connections with other nodes.
import type { Address } from "../../base/ports/network.ts";
import type { ClientTls, ServerTls } from "../../base/ports/tls.ts";

export interface PeerTls {
  readonly server: ServerTls;
  /** Null: this node still connects in plain text. */
  readonly client: ClientTls | null;
  readonly acceptsPlainText: boolean;
  /** Why the holder of a verified certificate is not one of the nodes. Null: it is one. */
  readonly refusalOf: (subject: string | null) => string | null;
  onRefused(remote: Address, reason: string): void;
  onConnectFailure(peer: Address, reason: string): void;
}
