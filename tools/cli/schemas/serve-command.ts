// `ottla schemas serve`: the flags of a schema registry that runs outside the brokers.
import { type Command, InvalidArgumentError, Option } from "commander";
import { collect, listenAddress } from "../console/command.ts";
import { bootstrapOption, withConnection } from "../options/connection.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import type { ServeFlags } from "./serve.ts";

export function addSchemasServeCommand(schemas: Command): void {
  const command = withConnection(schemas.command("serve"), bootstrapOption())
    .description("run a schema registry for an Apache Kafka or Ottla cluster")
    .addOption(
      new Option("--listen <host:port>", "where to serve the REST API; port 0 picks a free one")
        .argParser(listenAddress)
        .default({ host: "127.0.0.1", port: 8081 }, "127.0.0.1:8081"),
    )
    .option("--advertise <host:port>", "where other nodes reach this one (default: --listen)", listenAddress)
    .option("--allow-host <name>", "another host name under which it is called; may be repeated", collect)
    .option("--topic <name>", "the topic that stores the schemas", "_schemas")
    .option("--group <id>", "the group in which the nodes choose their writer", "schema-registry")
    .option("--replication-factor <n>", "for a new topic (default: up to 3)", wholeNumber(1, 32_767))
    .action(async (flags: ServeFlags) => {
      if (flags.bootstrap === undefined)
        throw new UsageError("name the cluster with --bootstrap or --profile");
      await (await import("./serve.ts")).serve(flags);
    });
  const security = [
    new Option("--listen-cert <file>", "serve HTTPS, with this PEM certificate"),
    new Option("--listen-key <file>", "that certificate's PEM key"),
    new Option("--listen-ca <file>", "the CA of the other nodes' and the callers' certificates"),
    new Option("--listen-client-auth <mode>", "whether callers need a certificate (default: none)").choices([
      "none",
      "requested",
      "required",
    ]),
    new Option("--listen-password-file <file>", "file with a line user=password for each Basic login"),
    new Option("--listen-token-file <file>", "file with a line name=token for each bearer token"),
    new Option("--writers <name,...>", "the logins that may make changes (default: all)").argParser(names),
    new Option("--allow-anonymous", "listen beyond loopback without logins, although TLS or SASL is in use"),
  ];
  for (const option of security) command.addOption(option.helpGroup("Securing the REST API:"));
}

function names(text: string): string[] {
  const all = text.split(",").map((name) => name.trim());
  if (all.includes("")) throw new InvalidArgumentError("it should be a list of names, such as ada,pipeline.");
  return all;
}
