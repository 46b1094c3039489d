// Turns the command line into the connection value. Every command calls `connectionOf` and passes
// the whole result to its clients and raw connections, so a new connection flag is added only in this file.
import { type Command, Option } from "commander";
import { type ConnectionConfig, pickConnection } from "../../../client/options/connection-options.ts";
import { type NamesCluster, withProfile } from "../profiles/profile-flag.ts";
import { type RegistryFlags, registryOf } from "./registry-flags.ts";
import {
  addSecurityFlags,
  readCommandConfig,
  type SecurityFlags,
  securityArguments,
  securityOf,
} from "./security-flags.ts";

export interface ConnectionFlags extends SecurityFlags, RegistryFlags {
  bootstrap: string;
}

export type CommandConnection = ConnectionConfig & { readonly bootstrap: string };

export function bootstrapOption(description = "brokers to connect to first"): Option {
  return new Option("--bootstrap <host:port,...>", description).env("KAFKA_BOOTSTRAP");
}

/** Kafka's own tools call the flag --bootstrap-server. */
export function withKafkaSpelling(bootstrap: Option): Option {
  bootstrap.short = "--bootstrap-server";
  bootstrap.description += " (also --bootstrap-server)";
  return bootstrap;
}

/**
 * Adds the connection flags. Commands differ in the description and default of --bootstrap, and in their
 * other ways to name a cluster, such as a data folder.
 */
export function withConnection(command: Command, bootstrap: Option, namesCluster?: NamesCluster): Command {
  command.addOption(withKafkaSpelling(bootstrap));
  return withProfile(addSecurityFlags(command), bootstrap, namesCluster);
}

/**
 * Takes all parsed options of a command; a flag named like a connection option sets that option. A command
 * that finds its brokers elsewhere, such as in a data folder, passes `{ ...options, bootstrap }`.
 */
export function connectionOf(flags: ConnectionFlags): CommandConnection {
  const { schemaRegistry: _url, ...others } = flags;
  const named = pickConnection(others);
  const schemaRegistry = registryOf(flags);
  return {
    ...securityOf(flags),
    ...named,
    ...(schemaRegistry && { schemaRegistry }),
    bootstrap: flags.bootstrap,
  };
}

/** For the second cluster of a benchmark, to which the connection flags do not apply. */
export function otherConnectionOf(bootstrap: string, configFile: string | undefined): CommandConnection {
  return {
    ...(configFile === undefined ? {} : readCommandConfig("--against-config", configFile)),
    bootstrap,
  };
}

/** The connection flags as arguments, for a command that a message suggests. */
export function connectionArguments(flags: ConnectionFlags): string[] {
  return ["--bootstrap", flags.bootstrap, ...securityArguments(flags)];
}
