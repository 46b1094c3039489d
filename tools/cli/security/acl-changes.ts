// Reads and changes the ACLs of a cluster for `ottla acl` and `ottla user`.
import type { Admin } from "../../../client/index.ts";
import type { Acl, AclFilter } from "../../../proto/security/acl.ts";
import { aclLines } from "../../../proto/security/acl-text.ts";
import { roleHelp } from "../../../proto/security/roles.ts";
import {
  aclsIfAny,
  grantWarnings,
  openWarnings,
  unknownUserNote,
} from "../../operations/access/access-calls.ts";
import { aclsAfter, leavesOnlySuperUsers } from "../../operations/access/acl-checks.ts";
import type { AclFile, AclPlan } from "../../operations/access/acl-file.ts";
import { progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";

export async function readAcls(admin: Admin, filter: AclFilter = {}): Promise<Acl[]> {
  const acls = await aclsIfAny(admin, filter);
  if (acls !== null) return acls;
  throw new ClusterFailure(
    "the cluster has no authorizer, so it has no ACLs and allows everything; start every node with " +
      "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  );
}

export const rolesHelp = [
  "\nRoles (options may be repeated; a name that ends in * is a prefix):",
  ...roleHelp.map(({ usage, about }) => `  ${usage}\n      ${about}`),
].join("\n");

export function warn(text: string): void {
  progress(`warning: ${visible(text)}`);
}

export async function noteUnknownUser(admin: Admin, name: string): Promise<void> {
  const note = await unknownUserNote(admin, name);
  if (note !== null) progress(visible(`note: ${note}`));
}

export async function warnIfOpen(admin: Admin, existing: readonly Acl[], plan: AclPlan): Promise<void> {
  (await openWarnings(admin, existing, plan)).forEach(warn);
}

export async function warnAbout(
  admin: Admin,
  wanted: AclFile,
  existing: readonly Acl[],
  plan: AclPlan,
): Promise<void> {
  await warnIfOpen(admin, existing, plan);
  (await grantWarnings(admin, wanted, aclsAfter(existing, plan))).forEach(warn);
}

export const forceHelp = "even if only super users can change ACLs afterwards";

export function checkNoLockOut(existing: readonly Acl[], plan: AclPlan): void {
  if (!leavesOnlySuperUsers(existing, plan)) return;
  throw new ClusterFailure(
    "this would leave only super users able to change users and ACLs; add --force to do it anyway",
  );
}

export function changeLines({ missing, extra }: AclPlan): string[] {
  return [...aclLines(missing).map((line) => `+ ${line}`), ...aclLines(extra).map((line) => `- ${line}`)];
}

export const countOfAcls = (count: number): string => `${count} ${count === 1 ? "ACL" : "ACLs"}`;
