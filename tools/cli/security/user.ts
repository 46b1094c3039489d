// `ottla user add | list | password | delete`, for the SCRAM users in the cluster's metadata.
import { rmSync, writeFileSync } from "node:fs";
import type { Command } from "commander";
import { typedCommand } from "../../../base/shell-command.ts";
import { asError } from "../../../client/errors.ts";
import type { Admin } from "../../../client/index.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { aclLines } from "../../../proto/security/acl-text.ts";
import { type ScramMechanism, scramMechanismCodes } from "../../../proto/security/scram-credential.ts";
import { aclsIfAny, changeAcls, mechanismsOf } from "../../operations/access/access-calls.ts";
import { aclsOfRoles, aclsOfUser, checkCanMatch, checkUserName } from "../../operations/access/acl-checks.ts";
import { aclsWithout } from "../../operations/access/acl-file.ts";
import { connectionArguments, connectionOf } from "../options/connection.ts";
import {
  type ConnectionFlags,
  oneOf,
  repeated,
  withAdmin,
  withCluster,
  withReader,
} from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import {
  changeLines,
  checkNoLockOut,
  readAcls,
  rolesHelp,
  warn,
  warnAbout,
  warnIfOpen,
} from "./acl-changes.ts";
import { clientProperties } from "./client-properties.ts";
import { type NewPassword, newPassword, type PasswordFlags, withNewPassword } from "./new-password.ts";

interface PasswordOptions extends ConnectionFlags, PasswordFlags {
  save?: string;
}

interface AddOptions extends PasswordOptions {
  role?: string[];
  scram?: ScramMechanism[];
}

interface DeleteOptions extends ConnectionFlags {
  keepAcls?: boolean;
  force?: boolean;
}

const allMechanisms = Object.keys(scramMechanismCodes) as ScramMechanism[];

function withPassword(command: Command): Command {
  return withNewPassword(withCluster(command)).option(
    "--save <file>",
    "write the client's settings to a new file instead of printing them",
  );
}

export function addUserCommands(program: Command): void {
  const user = program.command("user").description("add, list and delete users, and change passwords");
  withPassword(user.command("add <name>"))
    .description("create a user with the ACLs of its roles, and print the settings for its clients")
    .option("--role <role>", "what the user may do; may be repeated", repeated)
    .option("--scram <mechanism,...>", `(default: ${allMechanisms.join(" and ")})`, oneOf(allMechanisms))
    .addHelpText("after", rolesHelp)
    .action(add);
  withCluster(user.command("list")).description("list users and their mechanisms").action(list);
  withPassword(user.command("password <name>"))
    .description("replace a user's password; the old one stops working at once")
    .action(changePassword);
  withCluster(user.command("delete <name>"))
    .description("delete a user and the ACLs that allow it anything")
    .option("--keep-acls", "delete only the login")
    .option("--force", "even if it is your own login, or the last one whose ACLs allow changing ACLs")
    .action(remove);
}

/** Other commands take a principal, so "User:bob" is accepted for "bob". */
const userName = (text: string): string => text.replace(/^User:/, "");

const suggested = (options: ConnectionFlags, ...words: string[]): string =>
  ottlaCommand(typedCommand([...words, ...connectionArguments(options)]));

interface Credentials extends NewPassword {
  readonly name: string;
  readonly mechanisms: ScramMechanism[];
}

/** Prefers the mechanism of the command's own login, which the listener is known to accept. */
function settingsFor(user: Credentials, password: string, options: ConnectionFlags): string {
  const connection = connectionOf(options);
  const own = connection.sasl?.mechanism.toUpperCase();
  const mechanism = user.mechanisms.find((one) => one === own) ?? user.mechanisms.toSorted().at(-1)!;
  return clientProperties(connection, { name: user.name, password, mechanism });
}

/**
 * The file is written first, so that a generated password cannot be lost after the cluster has accepted it.
 */
async function storePassword(
  admin: Admin,
  user: Credentials,
  options: PasswordOptions,
  before: () => Promise<void> = async () => {},
): Promise<void> {
  const { name, password, mechanisms } = user;
  const { save } = options;
  try {
    if (save !== undefined)
      writeFileSync(save, settingsFor(user, password, options), { flag: "wx", mode: 0o600 });
  } catch (error) {
    const reason = (error as NodeJS.ErrnoException).code === "EEXIST" ? "it exists" : asError(error).message;
    throw new UsageError(`--save ${save} cannot be created (${reason}); name another file`);
  }
  let isSent = false;
  try {
    await before();
    isSent = true;
    await admin.alterUsers([{ name, password, mechanisms }]);
  } catch (error) {
    if (!isSent || (error instanceof BrokerError && error.errorName !== "REQUEST_TIMED_OUT")) {
      if (save !== undefined) rmSync(save, { force: true });
      throw error;
    }
    const remedy = `to set another: ${suggested(options, "user", "password", name)}`;
    const where = save === undefined ? "" : ` (it is in ${save})`;
    throw new ClusterFailure(`${asError(error).message}; the password may have been set${where}; ${remedy}`);
  }
}

/** Standard output gets only the settings. A password that the operator chose is never printed. */
function showLogin(user: Credentials, options: PasswordOptions, summary: readonly string[], more = {}): void {
  const { name, mechanisms, password, isGenerated } = user;
  const isShown = isGenerated && options.save === undefined;
  if (options.json) {
    printJson({ name, mechanisms, password: isShown ? password : null, file: options.save ?? null, ...more });
    return;
  }
  progress(summary.map(visible).join("\n"));
  if (options.save !== undefined) progress(`the client's settings are in ${options.save}`);
  else {
    progress(
      isShown ? "the client's settings; the password cannot be shown again:" : "the client's settings:",
    );
    print(settingsFor(user, isShown ? password : "PASSWORD", options).trimEnd());
  }
}

async function add(text: string, options: AddOptions): Promise<void> {
  const name = userName(text);
  checkUserName(name);
  const principal = `User:${name}`;
  const wanted = aclsOfRoles(principal, options.role ?? []);
  checkCanMatch(wanted.acls);
  const mechanisms = [...new Set(options.scram ?? allMechanisms)];
  const user = { name, mechanisms, ...(await newPassword(options)) };
  await withAdmin(options, async (admin) => {
    if ((await mechanismsOf(admin, name)).length > 0) {
      const others = '"ottla acl add" adds roles, and "ottla user password" replaces its password';
      throw new ClusterFailure(`the user ${name} already exists; ${others}`);
    }
    const existing = wanted.acls.length > 0 ? await readAcls(admin) : await aclsIfAny(admin);
    if (existing === null) warn("the cluster has no authorizer, so every user may do everything");
    const changes = { missing: aclsWithout(wanted.acls, existing ?? []), extra: [] };
    await warnAbout(admin, wanted, existing ?? [], changes);
    const own = (existing ?? []).filter((acl) => acl.principal === principal);
    for (const line of aclLines(aclsWithout(own, wanted.acls))) warn(`an existing ACL also applies: ${line}`);
    // The login comes last: if the command fails before that, it can simply be run again.
    await storePassword(admin, user, options, () => changeAcls(admin, changes));
    showLogin(user, options, [`created the user ${name}`, ...changeLines(changes)], { acls: wanted.acls });
  });
}

async function changePassword(text: string, options: PasswordOptions): Promise<void> {
  const name = userName(text);
  const chosen = await newPassword(options);
  await withAdmin(options, async (admin) => {
    const user = { name, mechanisms: await mechanismsOf(admin, name), ...chosen };
    if (user.mechanisms.length === 0) throw noSuchUser(name, options);
    await storePassword(admin, user, options);
    showLogin(user, options, [`replaced the password of ${name}`]);
  });
}

function noSuchUser(name: string, options: ConnectionFlags): ClusterFailure {
  return new ClusterFailure(`there is no user ${name}; to list them: ${suggested(options, "user", "list")}`);
}

async function list(options: ConnectionFlags): Promise<void> {
  const users = await withReader(options, (admin) => admin.describeUsers());
  if (options.json) return printJson(users);
  if (users.length === 0) return progress("no users");
  const rows = users.map(({ name, credentials }) => [
    name,
    credentials.map((one) => one.mechanism).join(" "),
  ]);
  print(table(["user", "mechanisms"], rows));
}

/** DENYs stay: the same principal may also come from a certificate, a token or a JAAS file. */
async function remove(text: string, options: DeleteOptions): Promise<void> {
  const name = userName(text);
  const { sasl } = connectionOf(options);
  const isOwn = sasl !== undefined && sasl !== null && "username" in sasl && sasl.username === name;
  if (isOwn && !options.force) {
    throw new UsageError(`this command logs in as ${name}; add --force to delete that user anyway`);
  }
  await withAdmin(options, async (admin) => {
    if ((await mechanismsOf(admin, name)).length === 0) throw noSuchUser(name, options);
    const existing = (await aclsIfAny(admin)) ?? [];
    const own = existing.filter(({ principal }) => principal === `User:${name}`);
    const allows = aclsOfUser(name, existing);
    if (!options.force) checkNoLockOut(existing, { missing: [], extra: allows });
    // A user that deletes itself keeps its ACLs: without its login it could not remove them, and without them
    // it could not remove its login.
    const removed: Acl[] = options.keepAcls || isOwn ? [] : allows;
    const changes = { missing: [], extra: removed };
    // The login goes last: if the command fails before that, it can simply be run again.
    await warnIfOpen(admin, existing, changes);
    await changeAcls(admin, changes);
    await admin.alterUsers([{ name, delete: true }]);
    const kept = aclsWithout(own, removed);
    if (options.json) return printJson({ name, removed, kept });
    const lines = [`deleted the user ${name}`, ...changeLines(changes)];
    print([...lines, ...aclLines(kept).map((line) => `kept ${line}`)].map(visible).join("\n"));
  });
}
