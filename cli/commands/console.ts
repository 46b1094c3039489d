// adapter: `ottla console`: serves the web console until SIGINT, SIGTERM or SIGHUP.
import { type Command, InvalidArgumentError, Option } from "commander";
import type { ConsoleFlags } from "../console/run.ts";
import { UsageError } from "../usage-error.ts";
import { withConnection } from "./connection.ts";
import { httpAddresses, withHttpAccess } from "./http-access.ts";

export function addConsoleCommand(program: Command): void {
  const bootstrap = new Option(
    "--bootstrap <host:port,...>",
    "brokers to connect to first (default: 127.0.0.1:9092)",
  ).env("KAFKA_BOOTSTRAP");
  withHttpAccess(withConnection(program.command("console"), bootstrap))
    .description("serve the web console for an Ottla or Apache Kafka cluster")
    .addOption(
      new Option("--listen <host:port>", "where to serve the console; port 0 picks a free one")
        .argParser(listenAddress)
        .default({ host: "127.0.0.1", port: 9095 }, "127.0.0.1:9095"),
    )
    .option("--data <dir>", "watch the `ottla dev` cluster in this folder, with buttons to fail its brokers")
    .option(
      "--http <host:port,...>",
      "the brokers' HTTP listeners (ottla.http.listener; default: each client port + 2)",
      httpAddresses,
    )
    .option("--connect <url>", "URL of an Ottla or Kafka Connect worker")
    .option("--edit-connectors", "allow creating connectors and changing their settings (on with --data)")
    .option("--read-only", "refuse every change")
    .option("--allow-host <name>", "a host name under which the console is opened; may be repeated", collect)
    .option(
      "--console-token-file <file>",
      "file with the token that visitors need (or set OTTLA_CONSOLE_TOKEN; default: a new one at each start)",
    )
    .action(async (flags: ConsoleFlags, command: Command) => {
      if (flags.data !== undefined && command.getOptionValueSource("bootstrap") === "cli")
        throw new UsageError(
          "--bootstrap and --data cannot be combined: the folder already has the brokers' addresses",
        );
      await (await import("../console/run.ts")).runConsole(flags);
    });
}

function collect(name: string, names: readonly string[] = []): string[] {
  if (!/^[\w.-]+$/.test(name))
    throw new InvalidArgumentError("it should be a name without a port, such as console.example.com.");
  return [...names, name];
}

function listenAddress(text: string): { host: string; port: number } {
  const [, host, port] = /^(\[[\da-f:.]+\]|[^\s:/]+):(\d{1,5})$/i.exec(text) ?? [];
  if (host === undefined || Number(port) > 65_535)
    throw new InvalidArgumentError("it should be HOST:PORT, such as 127.0.0.1:9095.");
  return { host, port: Number(port) };
}
