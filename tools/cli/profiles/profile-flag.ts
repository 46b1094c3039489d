// Fills in a command's connection flags from a profile.
//
// A profile is a cluster together with its login, and the two are never mixed with another cluster's. So the
// current profile applies only if nothing else names a cluster, and a profile that applies replaces all
// connection variables. Flags on the command line still override single values.
import { type Command, Option, type OptionValues } from "commander";
import { setAdviceNote } from "../output/advice-note.ts";
import { UsageError } from "../usage-error.ts";
import { type Profile, profileFlags, readProfile, storedCurrent } from "./profile-files.ts";

/** True if a flag of this command, other than the connection flags, names its cluster. */
export type NamesCluster = (flags: OptionValues) => boolean;

/** The variables that name a cluster, and so take precedence over `ottla profile use`. */
const clusterVariables = ["KAFKA_BOOTSTRAP", "OTTLA_COMMAND_CONFIG"];

export const overridingVariable = (): string | undefined => clusterVariables.find((one) => process.env[one]);

const isGiven = (command: Command, flag: string): boolean => command.getOptionValueSource(flag) === "cli";

/** An empty OTTLA_PROFILE turns the stored choice off. */
export function currentProfile(): string | null {
  return (process.env.OTTLA_PROFILE ?? storedCurrent()) || null;
}

/** The profile of a command that has no connection flags. */
export function impliedProfile(): string | null {
  return overridingVariable() === undefined ? currentProfile() : null;
}

export function withProfile(command: Command, bootstrap: Option, namesCluster?: NamesCluster): Command {
  // Commands that ignore KAFKA_BOOTSTRAP, such as benchmarks, must not be led to a cluster unasked either.
  const usesCurrent = bootstrap.envVar !== undefined;
  const fallback = usesCurrent ? " (default: OTTLA_PROFILE, or the current one)" : "";
  const about = `use the cluster and login of this profile${fallback}`;
  return command.addOption(new Option("--profile <name>", about)).hook("preAction", () => {
    const given: string | undefined = command.getOptionValue("profile");
    const isNamed = namesCluster?.(command.opts()) === true;
    if (given !== undefined && isNamed)
      throw new UsageError("--profile cannot be combined with another option that names a cluster");
    if (given !== undefined && isGiven(command, "commandConfig")) {
      const remedy = "pass only one, or save the file with `ottla profile set`";
      throw new UsageError(`both --profile and --command-config name a cluster and a login; ${remedy}`);
    }
    const name = given ?? (usesCurrent && !isNamed ? currentUnlessNamed(command) : null);
    if (name !== null) apply(command, name);
    setAdviceNote(adviceNoteOf(command, name));
  });
}

function currentUnlessNamed(command: Command): string | null {
  if (isGiven(command, "bootstrap") || isGiven(command, "commandConfig")) return null;
  const variable = overridingVariable();
  if (variable !== undefined && process.env.OTTLA_PROFILE)
    throw new UsageError(`both OTTLA_PROFILE and ${variable} name a cluster; unset one, or pass --profile`);
  const name = impliedProfile();
  if (name === null) return null;
  const profile: OptionValues = readProfile(name);
  // Such a variable may be meant for another cluster, or may limit a script's rights on this one.
  const other = command.options.find((option) => {
    const flag = option.attributeName();
    const isOfProfiles = profileFlags.some((one) => one === flag);
    const value = command.getOptionValueSource(flag) === "env" && command.getOptionValue(flag);
    return isOfProfiles && value && value !== profile[flag];
  });
  if (other === undefined) return name;
  const remedy = `unset it, or choose between them with --profile ${name} or --bootstrap`;
  throw new UsageError(`${other.envVar} differs from the current profile; ${remedy}`);
}

/** Null if a command without flags would reach the same cluster, or if profiles play no part. */
function adviceNoteOf(command: Command, applied: string | null): string | null {
  const implied = impliedProfile();
  const isOfProfile = applied !== null && !isGiven(command, "bootstrap");
  if (isOfProfile ? applied === implied : implied === null) return null;
  const flags = isOfProfile ? `--profile ${applied}` : "this cluster's --bootstrap";
  const other = implied === null ? "another cluster" : `profile ${implied}`;
  return `add ${flags} to a suggested command, or it goes to ${other}`;
}

/** A registry's secret comes only from the environment, where it may be meant for another registry. */
function checkRegistrySecret(name: string, { schemaRegistry, schemaRegistryUser }: Profile): void {
  const other = process.env.OTTLA_SCHEMA_REGISTRY;
  const secret = `OTTLA_SCHEMA_REGISTRY_${schemaRegistryUser ? "PASSWORD" : "TOKEN"}`;
  if (!schemaRegistry || !other || other === schemaRegistry || !process.env[secret]) return;
  throw new UsageError(
    `${secret} would be sent to the registry of profile ${name}, but OTTLA_SCHEMA_REGISTRY names another ` +
      "one; unset the secret, or OTTLA_SCHEMA_REGISTRY if the secret is meant for the profile",
  );
}

function apply(command: Command, name: string): void {
  const profile = readProfile(name);
  command.setOptionValueWithSource("profile", name, command.getOptionValueSource("profile") ?? "config");
  const isOtherRegistry =
    isGiven(command, "schemaRegistry") && command.getOptionValue("schemaRegistry") !== profile.schemaRegistry;
  const usesRegistry = command.options.some((option) => option.attributeName() === "schemaRegistry");
  if (usesRegistry && !isGiven(command, "schemaRegistry")) checkRegistrySecret(name, profile);
  const isOtherLogin = ["user", "tokenFile"].some(
    (flag) => isGiven(command, flag) && command.getOptionValue(flag) !== profile[flag as keyof Profile],
  );
  const none = { user: undefined, passwordFile: undefined, tokenFile: undefined };
  const values = isOtherLogin ? { ...profile, ...none } : profile;
  for (const flag of profileFlags) {
    if (isOtherRegistry && flag.startsWith("schemaRegistry")) continue;
    const isOfCommand = command.options.some((option) => option.attributeName() === flag);
    if (isOfCommand && !isGiven(command, flag))
      command.setOptionValueWithSource(flag, values[flag], "config");
  }
}
