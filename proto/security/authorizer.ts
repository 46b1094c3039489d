// core: decides an access by the rules of Kafka's StandardAuthorizer. In order: a super user may do anything;
// a matching DENY refuses; a matching ALLOW permits; otherwise the access is refused. A more specific ACL has
// no precedence over a general one.
//
// An Authorizer indexes one set of ACLs and never changes: create a new one when they do.
// Source: KIP-801, KIP-290 (prefixed ACLs), KIP-430 (authorized operations), KIP-679 (write any topic)
import { type Access, type Acl, type AclOperation, aclOperationCodes, type ResourceType } from "./acl.ts";
import { canonicalAddress } from "./host-address.ts";

export interface AuthorizerOptions {
  /** Exact principals, such as "User:admin". */
  readonly superUsers?: Iterable<string>;
  /** `allow.everyone.if.no.acl.found`: opens the resources that no ACL of any principal matches. */
  readonly allowIfNoAcl?: boolean;
}

/** An ALLOW that would permit the access if one of its fields were different. */
export interface NearMiss {
  readonly acl: Acl;
  readonly differsIn: "principal" | "host" | "operation" | "resource";
}

export type Explanation =
  | { readonly isAllowed: true; readonly reason: "superUser" | "noAclFound" }
  | { readonly isAllowed: true; readonly reason: "allowAcl"; readonly acl: Acl }
  | { readonly isAllowed: false; readonly reason: "denyAcl"; readonly acl: Acl }
  | { readonly isAllowed: false; readonly reason: "noAllowAcl"; readonly nearMisses: readonly NearMiss[] };

type Client = Pick<Access, "principal" | "host">;

/** The operations that have a meaning for each type of resource. */
export const operationsByResourceType: Readonly<Record<ResourceType, readonly AclOperation[]>> = {
  TOPIC: ["READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"],
  GROUP: ["READ", "DELETE", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"],
  CLUSTER: [
    "CREATE",
    "ALTER",
    "DESCRIBE",
    "CLUSTER_ACTION",
    "DESCRIBE_CONFIGS",
    "ALTER_CONFIGS",
    "IDEMPOTENT_WRITE",
  ],
  TRANSACTIONAL_ID: ["WRITE", "DESCRIBE"],
  DELEGATION_TOKEN: ["DESCRIBE"],
  USER: ["CREATE_TOKENS", "DESCRIBE_TOKENS"],
};

const impliedBy: Partial<Record<AclOperation, readonly AclOperation[]>> = {
  DESCRIBE: ["READ", "WRITE", "DELETE", "ALTER"],
  DESCRIBE_CONFIGS: ["ALTER_CONFIGS"],
};

const everyone = "User:*";

/** Whether an ALLOW of `granted` permits `asked`. A DENY implies nothing. */
export function allowCovers(granted: AclOperation, asked: AclOperation): boolean {
  return granted === asked || granted === "ALL" || impliedBy[asked]?.includes(granted) === true;
}

/** The principals in a value of `super.users`. Semicolons separate them, since subjects contain commas. */
export function parseSuperUsers(text: string): string[] {
  return text
    .split(";")
    .map((principal) => principal.trim())
    .filter((principal) => principal !== "");
}

/** The ACLs of one resource pattern, by principal. */
type PatternAcls = Map<string, Acl[]>;

interface TypeIndex {
  readonly literal: Map<string, PatternAcls>;
  readonly prefixed: Map<string, PatternAcls>;
  readonly prefixLengths: Set<number>;
  readonly byPrincipal: Map<string, Acl[]>;
}

export class Authorizer {
  readonly #types = new Map<ResourceType, TypeIndex>();
  readonly #superUsers: ReadonlySet<string>;
  readonly #allowIfNoAcl: boolean;

  constructor(acls: Iterable<Acl>, options: AuthorizerOptions = {}) {
    this.#superUsers = new Set(options.superUsers);
    this.#allowIfNoAcl = options.allowIfNoAcl ?? false;
    for (const acl of acls) this.#add(acl);
  }

  isAllowed(access: Access): boolean {
    const decider = this.#decider(access);
    return typeof decider === "string" ? decider !== "noAllowAcl" : decider.permission === "ALLOW";
  }

  /** Like `isAllowed`, with the reason. A refusal reads all ACLs of the resource type. */
  explain(access: Access): Explanation {
    const decider = this.#decider(access);
    if (decider === "noAllowAcl")
      return { isAllowed: false, reason: decider, nearMisses: this.#nearMisses(access) };
    if (typeof decider === "string") return { isAllowed: true, reason: decider };
    return decider.permission === "ALLOW"
      ? { isAllowed: true, reason: "allowAcl", acl: decider }
      : { isAllowed: false, reason: "denyAcl", acl: decider };
  }

  /** Whether the client may write at least one topic, existing or not. */
  mayWriteAnyTopic({ principal, host }: Client): boolean {
    const mayWrite = (resourceName: string): boolean =>
      this.isAllowed({ principal, host, operation: "WRITE", resourceType: "TOPIC", resourceName });
    // No topic name contains a space. So the space stands for the names that no longer pattern matches.
    if (mayWrite(" ")) return true;
    const byPrincipal = this.#types.get("TOPIC")?.byPrincipal;
    return [principal, everyone].some((one) =>
      byPrincipal
        ?.get(one)
        ?.some(
          ({ permission, patternType, resourceName }) =>
            permission === "ALLOW" &&
            mayWrite(patternType === "PREFIXED" ? `${resourceName} ` : resourceName),
        ),
    );
  }

  /** The bit field of Metadata, DescribeGroups and DescribeCluster: bit n is the operation with code n. */
  authorizedOperations(resource: Omit<Access, "operation">): number {
    let bits = 0;
    for (const operation of operationsByResourceType[resource.resourceType]) {
      if (this.isAllowed({ ...resource, operation })) bits |= 1 << aclOperationCodes[operation];
    }
    return bits;
  }

  #add(acl: Acl): void {
    const index = entryOf(this.#types, acl.resourceType, () => ({
      literal: new Map(),
      prefixed: new Map(),
      prefixLengths: new Set<number>(),
      byPrincipal: new Map(),
    }));
    const isPrefix = acl.patternType === "PREFIXED";
    if (isPrefix) index.prefixLengths.add(acl.resourceName.length);
    const pattern = entryOf(isPrefix ? index.prefixed : index.literal, acl.resourceName, () => new Map());
    entryOf(pattern, acl.principal, (): Acl[] => []).push(acl);
    entryOf(index.byPrincipal, acl.principal, (): Acl[] => []).push(acl);
  }

  #decider(access: Access): Acl | "superUser" | "noAclFound" | "noAllowAcl" {
    if (this.#superUsers.has(access.principal)) return "superUser";
    const patterns = this.#patternsCovering(access);
    if (patterns.length === 0 && this.#allowIfNoAcl) return "noAclFound";
    let allow: Acl | undefined;
    for (const pattern of patterns) {
      for (const principal of [access.principal, everyone]) {
        for (const acl of pattern.get(principal) ?? []) {
          if (!coversOperation(acl, access) || !coversHost(acl, access)) continue;
          if (acl.permission === "DENY") return acl;
          allow ??= acl;
        }
      }
    }
    return allow ?? "noAllowAcl";
  }

  #patternsCovering({ resourceType, resourceName }: Access): PatternAcls[] {
    const index = this.#types.get(resourceType);
    if (index === undefined) return [];
    const found = [index.literal.get(resourceName), index.literal.get("*")];
    for (const length of index.prefixLengths) {
      if (length <= resourceName.length) found.push(index.prefixed.get(resourceName.slice(0, length)));
    }
    return found.filter((pattern) => pattern !== undefined);
  }

  /** The client's own ACLs come first. */
  #nearMisses(access: Access): NearMiss[] {
    const allows = [...(this.#types.get(access.resourceType)?.byPrincipal.values() ?? [])]
      .flat()
      .filter(({ permission }) => permission === "ALLOW");
    const fields = [
      ["host", coversHost],
      ["operation", coversOperation],
      ["resource", coversResource],
      ["principal", coversPrincipal],
    ] as const;
    return fields.flatMap(([differsIn]) =>
      allows
        .filter((acl) => fields.every(([field, covers]) => covers(acl, access) === (field !== differsIn)))
        .map((acl) => ({ acl, differsIn })),
    );
  }
}

function coversPrincipal(acl: Acl, { principal }: Access): boolean {
  return acl.principal === principal || acl.principal === everyone;
}

function coversHost(acl: Acl, { host }: Access): boolean {
  if (acl.host === "*" || acl.host === host) return true;
  const address = canonicalAddress(acl.host);
  return address !== null && address === canonicalAddress(host);
}

function coversOperation(acl: Acl, { operation }: Access): boolean {
  if (acl.permission === "ALLOW") return allowCovers(acl.operation, operation);
  return acl.operation === operation || acl.operation === "ALL";
}

function coversResource(acl: Acl, { resourceName }: Access): boolean {
  if (acl.patternType === "PREFIXED") return resourceName.startsWith(acl.resourceName);
  return acl.resourceName === resourceName || acl.resourceName === "*";
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  let value = map.get(key);
  if (value === undefined) {
    value = create();
    map.set(key, value);
  }
  return value;
}
