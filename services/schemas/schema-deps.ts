// port: what the schema registry needs from the rest of its broker.
import type { Env } from "../../base/ports/env.ts";
import type { ReplicaSet } from "../../cluster/replication/replica-set.ts";
import type { PeerCaller } from "../../proto/peer/peer-api.ts";
import type { ControllerPort, MetadataPort } from "../broker/deps.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { LeadershipCheck } from "../membership/leadership-check.ts";
import type { Audit } from "../security/audit-event.ts";

export interface SchemaDeps {
  readonly config: NodeConfig;
  readonly env: Env;
  readonly directories: { readonly clusterId: string };
  readonly metadata: MetadataPort;
  readonly controller: ControllerPort;
  readonly replicas: Pick<ReplicaSet, "partition">;
  readonly leadership: Pick<LeadershipCheck, "confirm" | "catchUpWithController">;
  readonly audit: Audit;
  /** Throws if the address of the node is not known. */
  connect(nodeId: number): Pick<PeerCaller, "readSchemas" | "writeSchemas">;
}

export interface RegistryCaller {
  readonly principal: string;
  /** The IP address. */
  readonly host: string;
}
