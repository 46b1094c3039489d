// `ottla profile set | use | list | delete`: names for clusters and their logins.
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { type Command, Option } from "commander";
import { parseBootstrap } from "../../../client/options/connection-options.ts";
import { withKafkaSpelling } from "../options/connection.ts";
import { withRegistry } from "../options/registry-flags.ts";
import { addSecurityFlags, readCommandConfig } from "../options/security-flags.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import {
  bootstrapOf,
  deleteProfile,
  fileFlags,
  type Profile,
  profileFlags,
  profileNames,
  readProfile,
  storeCurrent,
  writeProfile,
} from "./profile-files.ts";
import { currentProfile, impliedProfile, overridingVariable } from "./profile-flag.ts";

export function addProfileCommands(program: Command): void {
  const profile = program
    .command("profile")
    .description("name clusters and their logins, and switch between them");
  const bootstrap = new Option(
    "--bootstrap <host:port,...>",
    "the cluster's brokers, unless --command-config has them",
  );
  const set = profile.command("set <name>").addOption(withKafkaSpelling(bootstrap));
  withRegistry(addSecurityFlags(set))
    .description("save these flags under a name, replacing any earlier ones; variables are not saved")
    .action((name: string) => save(name, set));
  profile
    .command("use [name]")
    .description("use this profile for all commands that name no other cluster")
    .option("--none", "use no profile")
    .action(use);
  profile
    .command("list")
    .description("list the profiles, and mark the one that commands use")
    .option("--json", "print the output as JSON")
    .action(list);
  profile
    .command("delete <name>")
    .description("delete a profile, but not the files that it names")
    .action((name: string) => {
      deleteProfile(name);
      print(`deleted profile ${name}`);
    });
}

function save(name: string, command: Command): void {
  const given = profileFlags.filter((flag) => command.getOptionValueSource(flag) === "cli");
  const flags: Record<string, string> = Object.fromEntries(
    given.map((one) => [one, command.getOptionValue(one)]),
  );
  for (const flag of fileFlags) {
    if (flags[flag] === undefined) continue;
    flags[flag] = resolve(flags[flag]);
    // The value is not shown, in case it is the secret itself.
    const { long } = command.options.find((option) => option.attributeName() === flag)!;
    if (statSync(flags[flag], { throwIfNoEntry: false })?.isFile() !== true)
      throw new UsageError(`${long} must name a file that exists, because the profile stores its path`);
  }
  if (/(^|,|\/\/)[^/,]*@/.test(flags.schemaRegistry ?? ""))
    throw new UsageError(
      "a profile stores no passwords; use --schema-registry-user instead of a login in the URL",
    );
  if (flags.commandConfig) readCommandConfig("--command-config", flags.commandConfig);
  const bootstrap = bootstrapOf(flags);
  if (bootstrap === "")
    throw new UsageError("name the brokers with --bootstrap, or with bootstrap.servers in --command-config");
  parseBootstrap(bootstrap);
  print(`saved profile ${name} for ${bootstrap} in ${writeProfile(name, flags)}`);
}

function use(name: string | undefined, { none = false }: { none?: boolean }): void {
  if (none === (name !== undefined)) throw new UsageError("either name a profile, or specify --none");
  const profile = name === undefined ? null : readProfile(name);
  storeCurrent(name ?? null);
  print(profile === null ? "using no profile" : `using profile ${name}: ${profile.bootstrap}`);
  const isOverridden = process.env.OTTLA_PROFILE !== undefined && currentProfile() !== (name ?? null);
  const variable = isOverridden ? "OTTLA_PROFILE" : profile && overridingVariable();
  if (variable) progress(`warning: in this shell, ${variable} takes precedence until you unset it`);
}

function list({ json = false }: { json?: boolean }): void {
  const variable = overridingVariable();
  const current = impliedProfile();
  const all = profileNames().flatMap((name): (Profile & { name: string; isCurrent: boolean })[] => {
    try {
      return [{ name, isCurrent: name === current, ...readProfile(name) }];
    } catch (error) {
      progress(`warning: ${(error as Error).message}`);
      return [];
    }
  });
  if (json) printJson(all);
  else if (all.length === 0) progress("there are no profiles; `ottla profile set` creates one");
  else {
    const rows = all.map((one) => [
      one.isCurrent ? "*" : "",
      one.name,
      one.bootstrap,
      one.user ?? one.tokenFile ?? one.commandConfig ?? one.tlsCert ?? null,
    ]);
    print(table(["", "profile", "brokers", "login"], rows));
  }
  if (variable && all.length > 0) progress(`note: ${variable} is set, so only --profile selects a profile`);
}
