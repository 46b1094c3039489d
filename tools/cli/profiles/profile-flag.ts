// Fills in a command's connection flags from a profile.
//
// A profile is a cluster together with its login, and the two are never mixed with another cluster's. So the
// current profile applies only if nothing else names a cluster, and a profile that applies replaces all
// connection variables. Flags on the command line still override single values.
import { type Command, Option, type OptionValues } from "commander";
import { UsageError } from "../usage-error.ts";
import { profileFlags, readProfile, storedCurrent } from "./profile-files.ts";

/** True if a flag of this command, other than the connection flags, names its cluster. */
export type NamesCluster = (flags: OptionValues) => boolean;

/** The variables that name a cluster, and so take precedence over `ottla profile use`. */
export const clusterVariables: readonly string[] = ["KAFKA_BOOTSTRAP", "OTTLA_COMMAND_CONFIG"];

/** An empty OTTLA_PROFILE turns the stored choice off. */
export function currentProfile(): string | null {
  return (process.env.OTTLA_PROFILE ?? storedCurrent()) || null;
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
    const name = given ?? (usesCurrent && !isNamed ? currentUnlessNamed(command) : null);
    if (name !== null) apply(command, name);
  });
}

function currentUnlessNamed(command: Command): string | null {
  if (["bootstrap", "commandConfig"].some((flag) => command.getOptionValueSource(flag) === "cli"))
    return null;
  const variable = clusterVariables.find((one) => process.env[one]);
  if (variable === undefined) return currentProfile();
  if (!process.env.OTTLA_PROFILE) return null;
  throw new UsageError(`both OTTLA_PROFILE and ${variable} name a cluster; unset one, or pass --profile`);
}

function apply(command: Command, name: string): void {
  const profile = readProfile(name);
  command.setOptionValueWithSource("profile", name, command.getOptionValueSource("profile") ?? "config");
  for (const flag of profileFlags) {
    const isOfCommand = command.options.some((option) => option.attributeName() === flag);
    if (isOfCommand && command.getOptionValueSource(flag) !== "cli")
      command.setOptionValueWithSource(flag, profile[flag], "config");
  }
}
