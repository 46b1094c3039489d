// Works out what a change of users or ACLs would do. The page shows the plan, and the change is made
// only if the plan is still the same.
import { realClientEnv } from "../../../../base/real/client-env.ts";
import type { Acl } from "../../../../client/index.ts";
import { aclIdentity, aclLines, parseHost, parsePrincipal } from "../../../../proto/security/acl-text.ts";
import {
  aclsIfAny,
  grantWarnings,
  mechanismsOf,
  openWarnings,
  readAuthorizerSettings,
  unknownUserNote,
} from "../../../operations/access/access-calls.ts";
import {
  aclsAfter,
  aclsOfRoles,
  aclsOfRule,
  aclsOfUser,
  checkCanMatch,
  leavesOnlySuperUsers,
  locksOut,
  removalWarnings,
} from "../../../operations/access/acl-checks.ts";
import { type AclPlan, aclsWithout } from "../../../operations/access/acl-file.ts";
import { describeOwnLogin, type OwnLogin } from "../../../operations/access/own-login.ts";
import type { Grant } from "../../commands/access.ts";
import { adminTimeouts, type ConsoleContext } from "../context.ts";
import { refuse } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { Source } from "../source.ts";

export interface Preview {
  /** As `ottla acl list` prints them. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly warnings: readonly string[];
  /** Why the change needs a confirmation of its own. */
  readonly lockOut: string | null;
}

export interface Plan {
  readonly acls: AclPlan;
  readonly preview: Preview;
}

export class Planner {
  readonly login: Source<OwnLogin>;
  /** Reads from the controller, so it has connections of its own. */
  readonly admin: ConsoleContext["admin"];
  /** The user as whom the console logs in with a password. */
  readonly ownUser: string | null;

  constructor(context: ConsoleContext) {
    const { connection } = context.options;
    this.admin = context.newAdmin();
    this.login = new Source(
      () => describeOwnLogin(realClientEnv(), { ...connection, ...adminTimeouts }),
      60_000,
    );
    this.ownUser = connection.sasl && "username" in connection.sasl ? connection.sasl.username : null;
  }

  async acls(): Promise<Acl[]> {
    const acls = await aclsIfAny(this.admin);
    if (acls !== null) return acls;
    throw new ProblemError("unsupported", "The cluster has no authorizer, so it allows everything.");
  }

  async grant({ principal: name, role, rule, host: address }: Grant): Promise<Plan> {
    if ((role === undefined) === (rule === undefined)) refuse("The grant", "either a role or a rule");
    const principal = parsePrincipal(name);
    const host = parseHost(address);
    const { roles, acls: ofRole } = aclsOfRoles(principal, role === undefined ? [] : [role]);
    const permission = rule?.isDeny ? "DENY" : "ALLOW";
    const acls = rule
      ? aclsOfRule({ principal, host, permission }, rule.operations, [rule.resource])
      : ofRole.map((acl) => ({ ...acl, host }));
    checkCanMatch(acls);
    const existing = await this.acls();
    const plan = { missing: aclsWithout(acls, existing), extra: [] };
    const warnings = await grantWarnings(this.admin, { roles, acls }, aclsAfter(existing, plan));
    const note = principal.startsWith("User:") ? await unknownUserNote(this.admin, principal.slice(5)) : null;
    return await this.#plan(existing, plan, note === null ? warnings : [note, ...warnings]);
  }

  async revoke(acl: Acl): Promise<Plan> {
    const existing = await this.acls();
    const plan = { missing: [], extra: existing.filter((one) => aclIdentity(one) === aclIdentity(acl)) };
    if (plan.extra.length === 0) throw new ProblemError("missing", "This ACL no longer exists.");
    return await this.#plan(existing, plan, removalWarnings(plan.extra, aclsAfter(existing, plan)));
  }

  async deleteUser(name: string): Promise<Plan> {
    if ((await mechanismsOf(this.admin, name)).length === 0)
      throw new ProblemError("missing", "This user no longer exists.");
    if (name === this.ownUser) {
      // Without its ACLs, the console could not delete the login afterwards.
      const lockOut = "The console logs in as this user, and will stop working. The user's ACLs stay.";
      return { acls: { missing: [], extra: [] }, preview: { added: [], removed: [], warnings: [], lockOut } };
    }
    const existing = (await aclsIfAny(this.admin)) ?? [];
    return await this.#plan(existing, { missing: [], extra: aclsOfUser(name, existing) }, []);
  }

  async #plan(existing: readonly Acl[], acls: AclPlan, notes: readonly string[]): Promise<Plan> {
    const warnings = [...(await openWarnings(this.admin, existing, acls)), ...notes];
    const lockOut = await this.#lockOut(existing, acls);
    return {
      acls,
      preview: { added: aclLines(acls.missing), removed: aclLines(acls.extra), warnings, lockOut },
    };
  }

  async #lockOut(existing: readonly Acl[], plan: AclPlan): Promise<string | null> {
    if (![...plan.missing, ...plan.extra].some(({ resourceType }) => resourceType === "CLUSTER")) return null;
    const { principal } = (await this.login.read()).data;
    const settings = await readAuthorizerSettings(this.admin);
    const unless = settings.superUsers === null ? ", unless it is a super user" : "";
    if (principal !== null && locksOut(principal, existing, plan, settings))
      return `The console's own login, ${principal}, will lose the right to manage users and ACLs${unless}.`;
    return leavesOnlySuperUsers(existing, plan)
      ? "Only super users will be able to change users and ACLs."
      : null;
  }
}
