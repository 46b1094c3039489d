// core: what to check before users or ACLs change: ACLs that can never match, rights that another ACL
// overrides or still grants, and changes after which nobody can change ACLs.
import { FormatError } from "../../../base/formats/format-error.ts";
import { type Access, type Acl, clusterResourceName } from "../../../proto/security/acl.ts";
import {
  aclLine,
  parseHost,
  parseOperation,
  parseOperations,
  parsePrincipal,
  parseResource,
  resourceText,
  sortedAcls,
} from "../../../proto/security/acl-text.ts";
import { Authorizer } from "../../../proto/security/authorizer.ts";
import { parseRole, roleAcls } from "../../../proto/security/roles.ts";
import { type AclFile, type AclPlan, aclsWithout } from "./acl-file.ts";
import type { AuthorizerSettings } from "./broker-settings.ts";
import { whyNeverMatches } from "./never-matches.ts";
import type { AccessQuery } from "./why.ts";

export function aclsOfRoles(principal: string, texts: readonly string[]): AclFile {
  const roles = texts.map((text) => ({ principal, role: parseRole(text) }));
  return { roles, acls: sortedAcls(roles.flatMap(({ role }) => roleAcls(principal, role))) };
}

/** One ACL for each operation and resource. Throws FormatError. */
export function aclsOfRule(
  rule: Pick<Acl, "principal" | "host" | "permission">,
  operations: string,
  resources: readonly string[],
): Acl[] {
  return parseOperations(operations).flatMap((operation) =>
    resources.map((text): Acl => ({ ...rule, operation, ...parseResource(text) })),
  );
}

/** Throws FormatError. The cluster would accept such an ACL, and the mistake would go unnoticed. */
export function checkCanMatch(acls: readonly Acl[]): void {
  for (const acl of acls) {
    const reason = whyNeverMatches(acl);
    if (reason !== null) throw new FormatError(`"${aclLine(acl)}" can never match: ${reason}`);
  }
}

/** Throws FormatError. */
export function checkUserName(name: string): void {
  if (
    !["", "*", "ANONYMOUS"].includes(name) &&
    name === name.trim() &&
    !/[\p{Cc}\u202a-\u202e\u2066-\u2069]/u.test(name)
  )
    return;
  const rule = "*, ANONYMOUS, control characters and spaces at the ends are not allowed";
  throw new FormatError(`${JSON.stringify(name)} cannot be the name of a user: ${rule}`);
}

/** Throws FormatError. */
export function parseAccessQuery(
  name: string,
  operation: string,
  resource: string,
  host?: string,
): AccessQuery {
  const { resourceType, resourceName, patternType } = parseResource(resource);
  if (patternType === "PREFIXED" || resourceName === "*")
    throw new FormatError(`${resource} is a pattern; ask about one resource, such as topic:orders`);
  const query = {
    principal: parsePrincipal(name),
    operation: parseOperation(operation),
    resourceType,
    resourceName,
    host: host === undefined ? undefined : parseHost(host),
  };
  if (query.operation === "ALL") throw new FormatError("no request needs all; ask about one operation");
  return query;
}

/** No topic name has a space, so it stands for all the names with a prefix. */
export function typicalAccess(acl: Acl): Access {
  return acl.patternType === "PREFIXED" ? { ...acl, resourceName: `${acl.resourceName} ` } : acl;
}

export function aclsAfter(existing: readonly Acl[], { missing, extra }: AclPlan): Acl[] {
  return aclsWithout([...existing, ...missing], extra);
}

/** The ACLs that are deleted with a user. DENYs stay: the principal may also come from a certificate. */
export function aclsOfUser(name: string, acls: readonly Acl[]): Acl[] {
  return acls.filter(({ principal, permission }) => principal === `User:${name}` && permission === "ALLOW");
}

const alterCluster = {
  operation: "ALTER",
  resourceType: "CLUSTER",
  resourceName: clusterResourceName,
} as const;

/** True if the ACLs alone let anyone change ACLs. */
function hasAdministrator(acls: readonly Acl[]): boolean {
  const onCluster = acls.filter(({ resourceType }) => resourceType === "CLUSTER");
  const authorizer = new Authorizer(onCluster);
  return onCluster.some(({ principal, host }) => authorizer.isAllowed({ principal, host, ...alterCluster }));
}

export function leavesOnlySuperUsers(existing: readonly Acl[], plan: AclPlan): boolean {
  return hasAdministrator(existing) && !hasAdministrator(aclsAfter(existing, plan));
}

/**
 * True if the principal loses the right to see or change ACLs. Its address is not known, so a loss from any
 * address counts.
 */
export function locksOut(
  principal: string,
  existing: readonly Acl[],
  plan: AclPlan,
  { superUsers, allowIfNoAcl }: AuthorizerSettings,
): boolean {
  const options = { superUsers: superUsers ?? [], allowIfNoAcl: allowIfNoAcl ?? false };
  const before = new Authorizer(existing, options);
  const after = new Authorizer(aclsAfter(existing, plan), options);
  const hosts = new Set(["", ...[...existing, ...plan.missing].map(({ host }) => host)]);
  return [...hosts].some((host) =>
    (["ALTER", "DESCRIBE"] as const).some((operation) => {
      const access = { ...alterCluster, principal, host, operation };
      return before.isAllowed(access) && !after.isAllowed(access);
    }),
  );
}

/** Where a removal takes less away, or opens more, than it seems to. */
export function removalWarnings(removed: readonly Acl[], remaining: readonly Acl[]): string[] {
  const authorizer = new Authorizer(remaining);
  const everyHost = [...new Set(["*", ...remaining.map(({ host }) => host)])];
  return removed.flatMap((acl) => {
    const found = (acl.host === "*" ? everyHost : [acl.host])
      .map((host) => authorizer.explain({ ...typicalAccess(acl), host }))
      .find(({ reason }) => reason === "allowAcl");
    if (found?.reason !== "allowAcl") return [];
    const gone = aclLine(acl);
    const other = aclLine(found.acl);
    return acl.permission === "ALLOW"
      ? `"${other}" still covers "${gone}"`
      : `without "${gone}", "${other}" applies`;
  });
}

/** With allow.everyone.if.no.acl.found, a resource's first ACL closes it, and removing its last opens it. */
export function openResourceWarnings(existing: readonly Acl[], plan: AclPlan): string[] {
  const openAmong = (changed: readonly Acl[], acls: readonly Acl[]): string[] => {
    const authorizer = new Authorizer(acls, { allowIfNoAcl: true });
    const open = changed.filter((acl) => authorizer.explain(typicalAccess(acl)).reason === "noAclFound");
    return [...new Set(open.map(resourceText))];
  };
  const because = "because allow.everyone.if.no.acl.found is true";
  return [
    ...openAmong(plan.extra, aclsAfter(existing, plan)).map(
      (resource) => `without an ACL, ${resource} will be open to everyone, ${because}`,
    ),
    ...openAmong(plan.missing, existing).map(
      (resource) =>
        `${resource} is open to everyone now, ${because}; afterwards every user needs an ACL` +
        (resource.endsWith(":*") ? ". THIS LOCKS OUT every client that uses any of them without one" : ""),
    ),
  ];
}
