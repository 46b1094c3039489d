// `ottla console`: serves the web console until SIGINT, SIGTERM or SIGHUP.
import { type Command, InvalidArgumentError, Option } from "commander";
import { bootstrapOption, withConnection } from "../options/connection.ts";
import { httpListenersOption, withHttpAccess } from "../options/http-access.ts";
import { withRegistry } from "../options/registry-flags.ts";
import { UsageError } from "../usage-error.ts";
import type { ConsoleFlags } from "./run.ts";

export function addConsoleCommand(program: Command): void {
  const bootstrap = bootstrapOption("brokers to connect to first (default: 127.0.0.1:9092)");
  withWorkerLogin(
    withHttpAccess(
      withRegistry(withConnection(program.command("console"), bootstrap, ({ data }) => data !== undefined)),
    ),
  )
    .description("serve the web console for an Ottla or Apache Kafka cluster")
    .addOption(
      new Option("--listen <host:port>", "where to serve the console; port 0 picks a free one")
        .argParser(listenAddress)
        .default({ host: "127.0.0.1", port: 9095 }, "127.0.0.1:9095"),
    )
    .option("--listen-cert <file>", "serve the console over HTTPS, with this PEM certificate")
    .option("--listen-key <file>", "that certificate's PEM key")
    .option("--data <dir>", "watch the `ottla dev` cluster in this folder, with buttons to fail its brokers")
    .addOption(httpListenersOption())
    .option("--connect <url>", "URL of an Ottla or Kafka Connect worker")
    .option("--edit-connectors", "allow creating connectors and changing their settings (on with --data)")
    .option("--read-only", "refuse every change")
    .option("--allow-host <name>", "a host name under which the console is opened; may be repeated", collect)
    .option(
      "--console-token-file <file>",
      "file with the token that visitors need (or set OTTLA_CONSOLE_TOKEN; default: a new one at each start)",
    )
    .action(async (flags: ConsoleFlags, command: Command) => {
      checkFlags(command);
      await (await import("./run.ts")).runConsole(flags);
    });
}

const workerLogin = {
  "--connect-user <name>": "user for Basic authentication",
  "--connect-password-file <file>": "file with that user's password (or set OTTLA_CONNECT_PASSWORD)",
  "--connect-token-file <file>": "file with a bearer token (or set OTTLA_CONNECT_TOKEN)",
  "--connect-ca <file>": "use HTTPS, and trust the CA in this PEM file",
  "--connect-cert <file>": "PEM client certificate for HTTPS",
  "--connect-key <file>": "that certificate's PEM key",
};

function withWorkerLogin(command: Command): Command {
  for (const [flag, about] of Object.entries(workerLogin))
    command.addOption(new Option(flag, about).helpGroup("Access to the Connect worker:"));
  return command;
}

/** Refuses flags that would have no effect, but not variables, which may be meant for other commands. */
function checkFlags(command: Command): void {
  const given = command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
    .map((option) => option.long!);
  const excludes = (one: string, other: string, reason = ""): void => {
    if (given.includes(one) && given.includes(other))
      throw new UsageError(`${one} and ${other} cannot be combined${reason}`);
  };
  const requires = (needed: string, flags: RegExp, reason = ""): void => {
    const flag = given.find((one) => flags.test(one));
    if (flag !== undefined && !given.includes(needed))
      throw new UsageError(`${flag} requires ${needed}${reason}`);
  };
  excludes("--bootstrap", "--data", ": the folder already has the brokers' addresses");
  excludes("--edit-connectors", "--read-only");
  excludes("--http-user", "--http-token-file");
  excludes("--connect-user", "--connect-token-file");
  requires("--connect", /^--(connect-|edit-connectors)/);
  const whose = ": this login is for the brokers' HTTP listeners; a worker's flags start with --connect-";
  requires("--http", /^--http-(user|password-file|token-file)$/, whose);
  requires("--listen-key", /^--listen-cert$/);
  requires("--listen-cert", /^--listen-key$/);
}

export function collect(name: string, names: readonly string[] = []): string[] {
  if (!/^[\w.-]+$/.test(name))
    throw new InvalidArgumentError("it should be a name without a port, such as console.example.com.");
  return [...names, name];
}

export function listenAddress(text: string): { host: string; port: number } {
  const [, host, port] = /^(\[[\da-f:.]+\]|[^\s:/]+):(\d{1,5})$/i.exec(text) ?? [];
  if (host === undefined || Number(port) > 65_535)
    throw new InvalidArgumentError("it should be HOST:PORT, such as 127.0.0.1:9095.");
  return { host, port: Number(port) };
}
