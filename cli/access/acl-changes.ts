// adapter: reads and changes the ACLs of a cluster for `ottla acl` and `ottla user`.
import { hasBrokerCode } from "../../client/errors.ts";
import type { Admin } from "../../client/index.ts";
import { type AclFile, type AclPlan, aclsWithout } from "../../client/operations/access/acl-file.ts";
import { aclLine, aclLines, sortedAcls } from "../../client/operations/access/acl-text.ts";
import { whyNeverMatches } from "../../client/operations/access/never-matches.ts";
import { parseRole, roleAcls, roleHelp, roleWarnings } from "../../client/operations/access/roles.ts";
import { type Access, type Acl, type AclFilter, clusterResourceName } from "../../proto/security/acl.ts";
import { Authorizer } from "../../proto/security/authorizer.ts";
import { progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";

/** Null if the cluster has no authorizer. */
export async function aclsIfAny(admin: Admin, filter: AclFilter = {}): Promise<Acl[] | null> {
  try {
    return sortedAcls(await admin.describeAcls(filter));
  } catch (error) {
    if (hasBrokerCode(error, "SECURITY_DISABLED")) return null;
    throw error;
  }
}

export async function readAcls(admin: Admin, filter: AclFilter = {}): Promise<Acl[]> {
  const acls = await aclsIfAny(admin, filter);
  if (acls !== null) return acls;
  throw new ClusterFailure(
    "the cluster has no authorizer, so it has no ACLs and allows everything; start every node with " +
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  );
}

export const repeated = (value: string, before: string[] = []): string[] => [...before, value];

export const rolesHelp = [
  "\nRoles (options may be repeated; a name that ends in * is a prefix):",
  ...roleHelp.map(({ usage, about }) => `  ${usage}\n      ${about}`),
].join("\n");

export function aclsOfRoles(principal: string, texts: readonly string[]): AclFile {
  const roles = texts.map((text) => ({ principal, role: parseRole(text) }));
  return { roles, acls: sortedAcls(roles.flatMap(({ role }) => roleAcls(principal, role))) };
}

/** Throws UsageError. The cluster would accept such an ACL, and the mistake would go unnoticed. */
export function checkCanMatch(acls: readonly Acl[]): void {
  for (const acl of acls) {
    const reason = whyNeverMatches(acl);
    if (reason !== null) throw new UsageError(`"${aclLine(acl)}" can never match: ${reason}`);
  }
}

export function warn(text: string): void {
  progress(`warning: ${visible(text)}`);
}

/**
 * Points out a likely typo. Certificates, tokens and JAAS files need no user, so this is not an error, and
 * nothing is said if the cluster has no users or does not show them.
 */
export async function noteUnknownUser(admin: Admin, name: string): Promise<void> {
  if (name === "*" || name === "ANONYMOUS" || /\bCN=/.test(name)) return;
  const users = await admin.describeUsers().catch(() => []);
  if (users.length === 0 || users.some((user) => user.name === name)) return;
  const unless = "that is fine if it logs in with a certificate, a token or a JAAS file";
  progress(visible(`note: there is no user ${JSON.stringify(name)}; ${unless}`));
}

/** No topic name has a space, so it stands for all the names with a prefix. */
export function typicalAccess(acl: Acl): Access {
  return acl.patternType === "PREFIXED" ? { ...acl, resourceName: `${acl.resourceName} ` } : acl;
}

/** `acls` are those of the cluster after the change. */
export async function warnAbout(admin: Admin, wanted: AclFile, acls: readonly Acl[]): Promise<void> {
  if (wanted.roles.length > 0) {
    const topics = (await admin.listTopics()).map(({ name }) => name);
    for (const { principal, role } of wanted.roles)
      roleWarnings(principal, role, { acls, topics }).forEach(warn);
  }
  // Apache Kafka can have other types, through a principal builder.
  for (const principal of new Set(wanted.acls.map((acl) => acl.principal))) {
    if (principal.startsWith("User:")) continue;
    warn(`${principal} matches no login or certificate; for a user of that name, write User:${principal}`);
  }
  const denials = new Authorizer(acls.filter(({ permission }) => permission === "DENY"));
  for (const acl of wanted.acls) {
    const found = acl.permission === "ALLOW" ? denials.explain(typicalAccess(acl)) : null;
    if (found?.reason === "denyAcl") warn(`"${aclLine(found.acl)}" overrides "${aclLine(acl)}"`);
  }
}

/** True if the ACLs alone let anyone change ACLs. */
function hasAdministrator(acls: readonly Acl[]): boolean {
  const onCluster = acls.filter(({ resourceType }) => resourceType === "CLUSTER");
  const authorizer = new Authorizer(onCluster);
  const alter = { operation: "ALTER", resourceType: "CLUSTER", resourceName: clusterResourceName } as const;
  return onCluster.some(({ principal, host }) => authorizer.isAllowed({ principal, host, ...alter }));
}

export const forceHelp = "even if only super users can change ACLs afterwards";

export function aclsAfter(existing: readonly Acl[], { missing, extra }: AclPlan): Acl[] {
  return aclsWithout([...existing, ...missing], extra);
}

export function checkNoLockOut(existing: readonly Acl[], plan: AclPlan): void {
  if (!hasAdministrator(existing) || hasAdministrator(aclsAfter(existing, plan))) return;
  throw new ClusterFailure(
    "this would leave only super users able to change users and ACLs; add --force to do it anyway",
  );
}

/**
 * Adds before it removes, so that an application keeps its access while one ACL replaces another. New DENYs
 * come first and old ones go last, so that an interrupted command opens nothing that should stay closed.
 * Running it again completes the change.
 */
export async function changeAcls(admin: Admin, { missing, extra }: AclPlan): Promise<void> {
  const withPermission = (acls: readonly Acl[], wanted: Acl["permission"]): Acl[] =>
    acls.filter(({ permission }) => permission === wanted);
  const added = [...withPermission(missing, "DENY"), ...withPermission(missing, "ALLOW")];
  if (added.length > 0) await admin.createAcls(added);
  const removed = [...withPermission(extra, "ALLOW"), ...withPermission(extra, "DENY")];
  if (removed.length > 0) await admin.deleteAcls(removed);
}

export function changeLines({ missing, extra }: AclPlan): string[] {
  return [...aclLines(missing).map((line) => `+ ${line}`), ...aclLines(extra).map((line) => `- ${line}`)];
}

export const countOfAcls = (count: number): string => `${count} ${count === 1 ? "ACL" : "ACLs"}`;
