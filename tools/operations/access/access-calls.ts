// shell: reads and changes users and ACLs, for the commands and the console.

import type { AdminClient } from "../../../client/admin/admin.ts";
import { hasBrokerCode } from "../../../client/errors.ts";
import type { Acl, AclFilter } from "../../../proto/security/acl.ts";
import { aclLine, sortedAcls } from "../../../proto/security/acl-text.ts";
import { Authorizer } from "../../../proto/security/authorizer.ts";
import { roleWarnings } from "../../../proto/security/roles.ts";
import type { ScramMechanism } from "../../../proto/security/scram-credential.ts";
import { openResourceWarnings, typicalAccess } from "./acl-checks.ts";
import type { AclFile, AclPlan } from "./acl-file.ts";
import { type AuthorizerSettings, authorizerSettings, brokerSettingsOf } from "./broker-settings.ts";

/** Null if the cluster has no authorizer. */
export async function aclsIfAny(admin: AdminClient, filter: AclFilter = {}): Promise<Acl[] | null> {
  try {
    return sortedAcls(await admin.describeAcls(filter));
  } catch (error) {
    if (hasBrokerCode(error, "SECURITY_DISABLED")) return null;
    throw error;
  }
}

export async function mechanismsOf(admin: AdminClient, name: string): Promise<ScramMechanism[]> {
  const [found] = await admin.describeUsers([name]);
  return found?.credentials.map(({ mechanism }) => mechanism) ?? [];
}

/** Reading ACLs needs DESCRIBE on the cluster, but reading settings needs DESCRIBE_CONFIGS. */
export async function readAuthorizerSettings(admin: AdminClient): Promise<AuthorizerSettings> {
  const { brokers } = await admin.describeCluster();
  try {
    const [found] = await admin.describeConfigs([{ type: "broker", id: brokers[0]!.id }]);
    return authorizerSettings(brokerSettingsOf(found!.configs));
  } catch (error) {
    if (!hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED")) throw error;
    return { isOn: true, isEnforced: true, superUsers: null, allowIfNoAcl: null };
  }
}

/**
 * Adds before it removes, so that an application keeps its access while one ACL replaces another. New DENYs
 * come first and old ones go last, so that an interrupted command opens nothing that should stay closed.
 * Running it again completes the change.
 */
export async function changeAcls(admin: AdminClient, { missing, extra }: AclPlan): Promise<void> {
  const withPermission = (acls: readonly Acl[], wanted: Acl["permission"]): Acl[] =>
    acls.filter(({ permission }) => permission === wanted);
  const added = [...withPermission(missing, "DENY"), ...withPermission(missing, "ALLOW")];
  if (added.length > 0) await admin.createAcls(added);
  const removed = [...withPermission(extra, "ALLOW"), ...withPermission(extra, "DENY")];
  if (removed.length > 0) await admin.deleteAcls(removed);
}

/**
 * Points out a likely typo. Certificates, tokens and JAAS files need no user, so this is not an error, and
 * nothing is said if the cluster has no users or does not show them.
 */
export async function unknownUserNote(admin: AdminClient, name: string): Promise<string | null> {
  if (name === "*" || name === "ANONYMOUS" || /\bCN=/.test(name)) return null;
  const users = await admin.describeUsers().catch(() => []);
  if (users.length === 0 || users.some((user) => user.name === name)) return null;
  const unless = "that is fine if it logs in with a certificate, a token or a JAAS file";
  return `there is no user ${JSON.stringify(name)}; ${unless}`;
}

/** The resources that the change closes or opens, if the cluster has allow.everyone.if.no.acl.found. */
export async function openWarnings(
  admin: AdminClient,
  existing: readonly Acl[],
  plan: AclPlan,
): Promise<string[]> {
  const open = openResourceWarnings(existing, plan);
  return open.length > 0 && (await readAuthorizerSettings(admin)).allowIfNoAcl ? open : [];
}

/** Where new ACLs give more or less than they seem to. `acls` are those of the cluster after the change. */
export async function grantWarnings(
  admin: AdminClient,
  wanted: AclFile,
  acls: readonly Acl[],
): Promise<string[]> {
  const topics = wanted.roles.length > 0 ? (await admin.listTopics()).map(({ name }) => name) : [];
  const found = wanted.roles.flatMap(({ principal, role }) =>
    roleWarnings(principal, role, { acls, topics }),
  );
  // Apache Kafka can have other types, through a principal builder.
  for (const principal of new Set(wanted.acls.map((acl) => acl.principal))) {
    if (principal.startsWith("User:")) continue;
    found.push(
      `${principal} matches no login or certificate; for a user of that name, write User:${principal}`,
    );
  }
  const denials = new Authorizer(acls.filter(({ permission }) => permission === "DENY"));
  for (const acl of wanted.acls) {
    const denial = acl.permission === "ALLOW" ? denials.explain(typicalAccess(acl)) : null;
    if (denial?.reason === "denyAcl") found.push(`"${aclLine(denial.acl)}" overrides "${aclLine(acl)}"`);
  }
  return found;
}
