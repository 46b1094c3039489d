// shell: the rights of one request's sender. Each decision uses the latest ACLs, and denials are recorded.
import type { RequestContext, Rights } from "../../../proto/broker-api.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { RequestError } from "../../../proto/kafka/api.ts";
import {
  type AclOperation,
  aclOperationCodes,
  clusterResourceName,
  type ResourceType,
} from "../../../proto/security/acl.ts";
import { operationsByResourceType } from "../../../proto/security/authorizer.ts";
import type { AuditEvent } from "../audit-event.ts";
import type { Decisions } from "./decisions.ts";

export type Denial = Extract<AuditEvent, { kind: "denied" | "wouldDeny" }>;

const errorCodes: Readonly<Record<ResourceType, number>> = {
  TOPIC: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  GROUP: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  CLUSTER: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  TRANSACTIONAL_ID: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  DELEGATION_TOKEN: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  USER: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
};

/** A message has to fit into a string of the protocol, however long the name is. */
const shownLengthMax = 300;

/** Denials of one request. The audit log keeps no more in ten seconds, and recording one takes a while. */
const recordedMax = 2_000;

type Sender = Pick<RequestContext, "principal" | "clientHost" | "listenerName" | "clientId">;

/** The client's IP address. */
export function hostOf({ clientHost }: Sender): string {
  return clientHost.slice(1);
}

export class RequestRights implements Rights {
  readonly principal: string;
  readonly host: string;
  readonly #decisions: Decisions;
  readonly #record: (denial: Denial) => void;
  readonly #api: string;
  readonly #context: Sender;
  #recorded = 0;

  constructor(decisions: Decisions, record: (denial: Denial) => void, api: string, context: Sender) {
    this.principal = context.principal;
    this.host = hostOf(context);
    this.#decisions = decisions;
    this.#record = record;
    this.#api = api;
    this.#context = context;
  }

  allows(operation: AclOperation, type: ResourceType, name: string): boolean {
    return !this.#decisions.isEnforcing || this.#decisions.isAllowed(this, operation, type, name);
  }

  denial(
    operation: AclOperation,
    resourceType: ResourceType,
    resourceName: string,
    orOnCluster?: AclOperation,
  ): RequestError | null {
    const decisions = this.#decisions;
    if (decisions.isAllowed(this, operation, resourceType, resourceName)) return null;
    if (orOnCluster && decisions.isAllowed(this, orOnCluster, "CLUSTER", clusterResourceName)) return null;
    const { principal, host } = this;
    const { listenerName: listener, clientId } = this.#context;
    const kind = decisions.isEnforcing ? "denied" : "wouldDeny";
    const api = this.#api;
    if (this.#recorded++ < recordedMax)
      this.#record({ kind, principal, host, operation, resourceType, resourceName, api, clientId, listener });
    if (kind === "wouldDeny") return null;
    const name = JSON.stringify(resourceName.slice(0, shownLengthMax));
    const resource =
      resourceType === "CLUSTER" ? "the cluster" : `${resourceType.toLowerCase().replace("_", " ")} ${name}`;
    const message = `${principal.slice(0, shownLengthMax)} is not allowed to ${operation} ${resource}`;
    return { code: errorCodes[resourceType], message };
  }

  operations(type: ResourceType, name: string): number {
    return operationsByResourceType[type]
      .filter((operation) => this.allows(operation, type, name))
      .reduce((bits, operation) => bits | (1 << aclOperationCodes[operation]), 0);
  }

  mayWriteAnyTopic(): boolean {
    return this.#decisions.authorizer.mayWriteAnyTopic(this);
  }
}
