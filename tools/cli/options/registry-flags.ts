// The flags that name a schema registry other than the one in Ottla's brokers.
import { type Command, Option } from "commander";
import type { SchemaRegistryOptions } from "../../../client/options/registry-options.ts";
import { UsageError } from "../usage-error.ts";

export interface RegistryFlags {
  schemaRegistry?: string | undefined;
  schemaRegistryUser?: string | undefined;
  schemaRegistryCa?: string | undefined;
}

export function registryFlagsOf(flags: RegistryFlags): RegistryFlags {
  const { schemaRegistry, schemaRegistryUser, schemaRegistryCa } = flags;
  return { schemaRegistry, schemaRegistryUser, schemaRegistryCa };
}

const variable = "OTTLA_SCHEMA_REGISTRY";

export function withRegistry(command: Command): Command {
  const options = [
    new Option("--schema-registry <url,...>", "use this registry instead of the brokers' own").env(variable),
    new Option(
      "--schema-registry-user <name>",
      `its user, with the password in ${variable}_PASSWORD (or set ${variable}_TOKEN)`,
    ).env(`${variable}_USER`),
    new Option("--schema-registry-ca <file>", "the CA to trust for it, as PEM").env(`${variable}_CA`),
  ];
  for (const option of options) command.addOption(option.helpGroup("Schema registry:"));
  return command;
}

/** Undefined for the brokers' own registry. Throws UsageError. */
export function registryOf(flags: RegistryFlags): SchemaRegistryOptions | undefined {
  const { schemaRegistry: url, schemaRegistryUser: username, schemaRegistryCa: caFile } = flags;
  if (!url) {
    if (!username && !caFile) return undefined;
    const own = "the brokers' own registry uses the cluster's login and certificates";
    throw new UsageError(`--schema-registry-${username ? "user" : "ca"} requires --schema-registry; ${own}`);
  }
  const password = process.env[`${variable}_PASSWORD`];
  const token = process.env[`${variable}_TOKEN`]?.trim();
  if (username && !password) throw new UsageError(`--schema-registry-user requires ${variable}_PASSWORD`);
  return {
    url,
    ...(username ? { username, password } : token && { token }),
    ...(caFile && { ssl: { caFile } }),
  };
}
