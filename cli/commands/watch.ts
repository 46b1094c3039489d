// adapter: `ottla watch`: a live view of a cluster on the terminal.

import { type Command, InvalidArgumentError, Option } from "commander";
import { readCluster } from "../launch/cluster-folder.ts";
import { UsageError } from "../usage-error.ts";
import { type ConnectionFlags, connectionOf, withConnection } from "./connection.ts";
import { defaultBootstrap, reachCluster } from "./options.ts";

interface WatchCommandOptions extends Partial<ConnectionFlags> {
  data?: string;
  http?: readonly string[];
  topic?: string;
  canary: boolean;
  json?: boolean;
  plain?: boolean;
  once?: boolean;
}

export function addWatchCommand(program: Command): void {
  const bootstrap = new Option(
    "--bootstrap <host:port,...>",
    "brokers to connect to first (default: 127.0.0.1:9092)",
  ).env("KAFKA_BOOTSTRAP");
  withConnection(program.command("watch"), bootstrap)
    .description("show a live view of brokers, partitions, events and write latency")
    .option("--data <dir>", "the folder of an `ottla dev`, which says where everything is")
    .option("--http <host:port,...>", "the HTTP listeners of the brokers (ottla.http.listener)", addresses)
    .option("--topic <name>", "partitions and events of this topic only")
    .option("--no-canary", "write nothing: without it ten small records a second go to __ottla_canary")
    .option("--once", "show one picture and end; nothing is written")
    .option("--plain", "tell what happens line by line, as it does where there is no terminal")
    .option("--json", "a line of JSON every second, or one with --once")
    .action(run);
}

function addresses(text: string): string[] {
  const all = text.split(",").map((address) => address.trim().replace(/^http:\/\//, ""));
  for (const address of all)
    if (!/^\S+:\d{1,5}$/.test(address))
      throw new InvalidArgumentError(`"${address}" should be HOST:PORT, as 127.0.0.1:9094.`);
  return all;
}

async function run(options: WatchCommandOptions, command: Command): Promise<void> {
  const { data, http, topic, canary, json = false, plain = false, once = false } = options;
  if (data !== undefined && command.getOptionValueSource("bootstrap") === "cli")
    throw new UsageError(
      "--bootstrap and --data were given; the folder says where the brokers are: give one",
    );
  const file = data === undefined ? null : readCluster(data);
  const bootstrap = file?.bootstrap ?? options.bootstrap ?? (await defaultBootstrap(options));
  // The live view waits for a cluster to start; a single snapshot needs a running one.
  if (once) await reachCluster({ ...options, bootstrap });
  const { watch } = await import("../watch/run.ts");
  await watch({
    connection: connectionOf({ ...options, bootstrap }),
    http: http ?? file?.brokers.map((broker) => broker.http) ?? null,
    topic: topic ?? null,
    writes: canary && !once,
    json,
    plain,
    once,
  });
}
