// `ottla watch`: a live view of a cluster on the terminal.
import type { Command } from "commander";
import { flagsForCluster, readCluster } from "../launch/cluster-folder.ts";
import {
  bootstrapOption,
  type ConnectionFlags,
  connectionOf,
  withConnection,
} from "../options/connection.ts";
import { type HttpFlags, httpAccessOf, httpListenersOption, withHttpAccess } from "../options/http-access.ts";
import { checkLogin, defaultBootstrap, reachCluster } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";

interface WatchCommandOptions extends Partial<ConnectionFlags>, HttpFlags {
  data?: string;
  http?: readonly string[];
  topic?: string;
  canary: boolean;
  json?: boolean;
  plain?: boolean;
  once?: boolean;
}

export function addWatchCommand(program: Command): void {
  const bootstrap = bootstrapOption("brokers to connect to first (default: 127.0.0.1:9092)");
  withHttpAccess(withConnection(program.command("watch"), bootstrap, ({ data }) => data !== undefined))
    .description("show a live view of brokers, partitions, events and write latency")
    .option("--data <dir>", "take all addresses from the data folder of an `ottla dev` cluster")
    .addOption(httpListenersOption())
    .option("--topic <name>", "show only this topic's partitions and events")
    .option("--no-canary", "do not write the ten small test records per second to __ottla_canary")
    .option("--once", "print one snapshot and exit, without writing records")
    .option("--plain", "print events line by line (the default without a terminal)")
    .option("--json", "print a line of JSON every second, or just one with --once")
    .action(run);
}

/** A signal is the normal end of the live view, also this early, when there is nothing to close yet. */
async function checkLoginUntilSignal(flags: ConnectionFlags): Promise<void> {
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  const end = (): never => process.exit(0);
  for (const signal of signals) process.on(signal, end);
  try {
    await checkLogin(flags);
  } finally {
    for (const signal of signals) process.off(signal, end);
  }
}

async function run(options: WatchCommandOptions, command: Command): Promise<void> {
  const { data, http, topic, canary, json = false, plain = false, once = false } = options;
  if (data !== undefined && command.getOptionValueSource("bootstrap") === "cli")
    throw new UsageError(
      "--bootstrap and --data cannot be combined: the folder already has the brokers' addresses",
    );
  const file = data === undefined ? null : readCluster(data);
  const flags =
    data === undefined
      ? { ...options, bootstrap: options.bootstrap ?? (await defaultBootstrap(options)) }
      : flagsForCluster(data, options);
  const httpAccess = await httpAccessOf(options);
  const { watch } = await import("./run.ts");
  // The live view waits for a cluster to start; a single snapshot needs a running one.
  await (once ? reachCluster(flags) : checkLoginUntilSignal(flags));
  await watch({
    connection: connectionOf(flags),
    http: http ?? file?.brokers.map((broker) => broker.http) ?? null,
    httpAccess,
    topic: topic ?? null,
    writes: canary && !once,
    json,
    plain,
    once,
  });
}
