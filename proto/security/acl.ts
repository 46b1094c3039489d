// core: access control lists as Kafka defines them: operations, resources, ACLs and filters, with their codes
// in the protocol.

export const aclOperationCodes = {
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
} as const;
export const resourceTypeCodes = {
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7,
} as const;
export const patternTypeCodes = { LITERAL: 3, PREFIXED: 4 } as const;
export const permissionCodes = { DENY: 2, ALLOW: 3 } as const;

export type AclOperation = keyof typeof aclOperationCodes;
export type ResourceType = keyof typeof resourceTypeCodes;
export type PatternType = keyof typeof patternTypeCodes;
export type Permission = keyof typeof permissionCodes;

/** The name of the only resource of type CLUSTER. */
export const clusterResourceName = "kafka-cluster";

/** The principal of a connection without a login or a client certificate. */
export const anonymousPrincipal = "User:ANONYMOUS";

export interface Acl {
  /** "User:alice", or "User:*" for everyone. */
  readonly principal: string;
  /** An IP address, or "*". */
  readonly host: string;
  readonly operation: AclOperation;
  readonly permission: Permission;
  readonly resourceType: ResourceType;
  /** With LITERAL, "*" stands for all resources of the type. */
  readonly resourceName: string;
  readonly patternType: PatternType;
}

/** Fields are compared exactly, and a missing one matches everything. */
export interface AclFilter extends Partial<Omit<Acl, "patternType">> {
  /** MATCH also finds the prefixes and the "*" that cover `resourceName`. */
  readonly patternType?: PatternType | "MATCH";
}

/** The input of an authorization decision. */
export interface Access {
  readonly principal: string;
  /** The client's IP address. */
  readonly host: string;
  readonly operation: AclOperation;
  readonly resourceType: ResourceType;
  readonly resourceName: string;
}
