// `ottla acl list | add | remove | plan | apply | why | learn`.
import type { Command } from "commander";
import { typedCommand } from "../../../base/shell-command.ts";
import type { Acl, AclFilter } from "../../../proto/security/acl.ts";
import {
  aclIdentity,
  aclLines,
  parseHost,
  parsePrincipal,
  parseResource,
} from "../../../proto/security/acl-text.ts";
import { canonicalAddress } from "../../../proto/security/host-address.ts";
import { changeAcls, readAuthorizerSettings } from "../../operations/access/access-calls.ts";
import {
  aclsAfter,
  aclsOfRoles,
  aclsOfRule,
  checkCanMatch,
  parseAccessQuery,
  removalWarnings,
} from "../../operations/access/acl-checks.ts";
import { type AclFile, aclsWithout } from "../../operations/access/acl-file.ts";
import { decisionLines, explainAccess } from "../../operations/access/why.ts";
import { connectionArguments } from "../options/connection.ts";
import {
  type ConnectionFlags,
  repeated,
  withAdmin,
  withCluster,
  withExecute,
  withReader,
} from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import {
  changeLines,
  checkNoLockOut,
  forceHelp,
  noteUnknownUser,
  readAcls,
  rolesHelp,
  warn,
  warnAbout,
  warnIfOpen,
} from "./acl-changes.ts";
import { apply, plan } from "./acl-files.ts";
import { learn } from "./acl-learn.ts";

interface RuleOptions extends ConnectionFlags {
  role?: string[];
  deny?: boolean;
  host?: string;
  all?: boolean;
  force?: boolean;
}

const resourceHelp = "topic:NAME, group:NAME, transactional-id:NAME or cluster";
const principalHelp = "such as User:bob, or just bob";

function withRule(command: Command): Command {
  return withCluster(command)
    .argument("<principal>", principalHelp)
    .argument("[operations]", "such as read,describe")
    .argument("[resources...]", `${resourceHelp}; a name that ends in * is a prefix`)
    .option("--role <role>", "the ACLs of a role; may be repeated", repeated)
    .option("--deny", "ACLs that deny instead of allow")
    .option("--host <address>", "ACLs for clients with this IP address (default: any)")
    .option("--force", forceHelp)
    .addHelpText("after", rolesHelp);
}

function withFiles(command: Command): Command {
  return withCluster(command)
    .argument("<files...>", "files in the format that acl list prints")
    .option("--principal <principal>", "only the ACLs of this principal; may be repeated", repeated);
}

export function addAclCommands(program: Command): void {
  const acl = program.command("acl").description("list, change and explain access rights (ACLs)");
  withCluster(acl.command("list"))
    .description("list ACLs, in the format that plan and apply read")
    .argument("[principal]", "only those that apply to this principal")
    .option("--resource <resource>", `only those that apply to ${resourceHelp}`)
    .action(list);
  withRule(acl.command("add")).description("add ACLs").action(add);
  withRule(acl.command("remove"))
    .description("remove ACLs")
    .option("--all", "every ACL of the principal")
    .action(remove);
  withFiles(acl.command("plan"))
    .description("compare files of ACLs with the cluster")
    .option("--check", "exit with code 1 if they differ")
    .action(plan);
  withFiles(acl.command("apply"))
    .description("add the ACLs in files")
    .option("--delete", "also remove the ACLs that are not in the files")
    .option("--force", forceHelp)
    .action(apply);
  withCluster(acl.command("why"))
    .description("explain why an access is allowed or denied; exit code 1 if it is denied")
    .argument("<principal>", principalHelp)
    .argument("<operation>", "such as read")
    .argument("<resource>", resourceHelp)
    .option("--host <address>", "the client's IP address")
    .action(why);
  withExecute(acl.command("learn"))
    .description("propose ACLs for what an application did while the authorizer was in audit mode")
    .argument("[principal]", "(default: every principal in the logs)")
    .requiredOption("--log <file...>", "the audit log of each broker, or - for standard input")
    .option("--include-denied", "also use denials that were enforced")
    .option("--exact", "do not turn generated names into prefixes")
    .action(learn);
}

async function list(
  name: string | undefined,
  options: ConnectionFlags & { resource?: string },
): Promise<void> {
  const principals = name === undefined ? null : [parsePrincipal(name), "User:*"];
  let filter: AclFilter = {};
  if (options.resource !== undefined) {
    const pattern = parseResource(options.resource);
    filter = pattern.patternType === "LITERAL" ? { ...pattern, patternType: "MATCH" } : pattern;
  }
  const found = await withReader(options, (admin) => readAcls(admin, filter));
  const acls = found.filter(({ principal }) => principals?.includes(principal) ?? true);
  if (options.json) printJson(acls);
  else if (acls.length === 0) progress("no ACLs");
  else print(aclLines(acls).join("\n"));
}

/** `host` replaces the "*" of roles too. */
function namedAcls(
  principal: string,
  operations: string | undefined,
  resources: readonly string[],
  { role = [], deny, host = "*" }: RuleOptions,
): AclFile {
  if (operations === undefined ? role.length === 0 : resources.length === 0) {
    throw new UsageError("specify operations and a resource, such as: read topic:orders; or --role ROLE");
  }
  if (deny && role.length > 0) throw new UsageError("--deny and --role cannot be combined");
  const permission = deny ? "DENY" : "ALLOW";
  const given =
    operations === undefined ? [] : aclsOfRule({ principal, host, permission }, operations, resources);
  const { acls, roles } = aclsOfRoles(principal, role);
  return { roles, acls: [...given, ...acls.map((acl) => ({ ...acl, host }))] };
}

async function add(
  name: string,
  operations: string | undefined,
  resources: string[],
  options: RuleOptions,
): Promise<void> {
  const host = parseHost(options.host ?? "*");
  const principal = parsePrincipal(name);
  const wanted = namedAcls(principal, operations, resources, { ...options, host });
  checkCanMatch(wanted.acls);
  await withAdmin(options, async (admin) => {
    const existing = await readAcls(admin);
    const changes = { missing: aclsWithout(wanted.acls, existing), extra: [] };
    if (!options.force) checkNoLockOut(existing, changes);
    await warnAbout(admin, wanted, existing, changes);
    if (principal.startsWith("User:")) await noteUnknownUser(admin, principal.slice("User:".length));
    await changeAcls(admin, changes);
    if (options.json) printJson({ added: changes.missing });
    else print(changeLines(changes).join("\n") || "these ACLs already exist");
  });
}

/** Other tools may have written an address in another form. */
const withCanonicalHost = (acl: Acl): Acl => ({ ...acl, host: canonicalAddress(acl.host) ?? acl.host });

async function remove(
  name: string,
  operations: string | undefined,
  resources: string[],
  options: RuleOptions,
): Promise<void> {
  const principal = parsePrincipal(name);
  if (options.all && (operations ?? options.role ?? options.deny ?? options.host) !== undefined) {
    throw new UsageError("--all takes only a principal");
  }
  const named = options.all ? [] : namedAcls(principal, operations, resources, options).acls;
  const identities = new Set(named.map(withCanonicalHost).map(aclIdentity));
  await withAdmin(options, async (admin) => {
    const existing = await readAcls(admin);
    const own = existing.filter((acl) => acl.principal === principal);
    const extra = own.filter((acl) => options.all || identities.has(aclIdentity(withCanonicalHost(acl))));
    // Someone who mistypes a revocation must not believe that it worked.
    if (extra.length === 0) {
      const has = own.length === 0 ? "no ACLs" : `no such ACL, only these:\n${aclLines(own).join("\n")}`;
      throw new ClusterFailure(`${principal} has ${has}`);
    }
    const changes = { missing: [], extra };
    if (!options.force) checkNoLockOut(existing, changes);
    await warnIfOpen(admin, existing, changes);
    await changeAcls(admin, changes);
    if (options.json) printJson({ removed: extra });
    else print(changeLines(changes).join("\n"));
    for (const line of aclLines(aclsWithout(named.map(withCanonicalHost), extra.map(withCanonicalHost)))) {
      warn(`"${line}" did not exist`);
    }
    // Someone who explicitly removes a DENY intends to allow something.
    const revoked = extra.filter(({ permission }) => options.all || permission === "ALLOW");
    removalWarnings(revoked, aclsAfter(existing, changes)).forEach(warn);
  });
}

async function why(name: string, operation: string, resource: string, options: RuleOptions): Promise<void> {
  const query = parseAccessQuery(name, operation, resource, options.host);
  const decision = await withReader(options, async (admin) =>
    explainAccess(query, await readAcls(admin), await readAuthorizerSettings(admin)),
  );
  const remedy = decision.remedy.map((words) =>
    ottlaCommand(typedCommand([...words, ...connectionArguments(options)])),
  );
  if (!decision.isAllowed) process.exitCode = 1;
  if (options.json) return printJson({ ...decision, remedy });
  const lines = [
    ...decisionLines(query, decision),
    ...decision.notes.map((text) => `note: ${text}`),
    ...(remedy.length === 0 ? [] : ["to allow it:", ...remedy.map((command) => `  ${command}`)]),
  ];
  print(lines.map(visible).join("\n"));
}
