// `ottla dev` runs a cluster on this machine, one process per broker, until SIGINT, SIGTERM or
// SIGHUP.
import { dirname } from "node:path";
import { setTimeout } from "node:timers/promises";
import { type Command, Option } from "commander";
import { typedCommand } from "../../../base/shell-command.ts";
import { configSetting, wholeNumber } from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, progress, table } from "../output/print.ts";
import { impliedProfile } from "../profiles/profile-flag.ts";
import { ClusterFailure } from "../usage-error.ts";
import { ClusterFolder } from "./cluster-folder.ts";
import { DevCluster } from "./dev-cluster.ts";
import type { DevConsole } from "./dev-console.ts";
import { EndSignals } from "./end-signals.ts";
import { devDefaults } from "./ports.ts";

/** After the last broker has ended, `ottla chaos start` can start one within this time. */
const allDownGraceMs = 10_000;

interface DevOptions {
  brokers?: number;
  data?: string;
  port: number;
  set?: Record<string, string>;
  restart?: boolean;
  secure?: boolean;
  console: boolean;
  connect?: string;
}

export function addDevCommand(program: Command): void {
  program
    .command("dev")
    .description("run a cluster of brokers on this machine")
    .option(
      "--brokers <n>",
      `number of brokers (default: as many as the --data folder has, or ${devDefaults.brokers})`,
      wholeNumber(1),
    )
    .option(
      "--data <dir>",
      "data folder; reuse it to restart the cluster (default: a temporary folder, removed on exit)",
    )
    .option(
      "--port <port>",
      "first port: broker 1 uses PORT to PORT+2, broker 2 starts at PORT+10, and so on",
      wholeNumber(1, 65_535),
      devDefaults.firstPort,
    )
    .option("--set <name=value>", "a broker setting, for all brokers; may be repeated", configSetting)
    .option("--restart", "restart brokers that exit")
    .option("--secure", "require TLS and a login, deny by default, and write the admin's client settings")
    .option("--no-console", "do not start the web console, which listens on PORT+3")
    .addOption(new Option("--connect <url>", "show this Connect worker in the console").conflicts("console"))
    .action(runDev);
}

async function runDev(options: DevOptions): Promise<void> {
  using signals = new EndSignals();
  const started = performance.now();
  const before = options.data === undefined ? null : new ClusterFolder(options.data).read();
  const brokers = options.brokers ?? before?.brokers.length ?? devDefaults.brokers;
  progress(`starting ${brokers} ${brokers === 1 ? "broker" : "brokers"}, each in its own process`);
  const cluster = await DevCluster.start({
    path: options.data ?? { temporary: "ottla-dev-" },
    brokers,
    firstPort: options.port,
    settings: {
      // Consumers are often stopped with Ctrl-C here. This is over twice the usual heartbeat interval of 3 s.
      "ottla.group.disconnect.grace.ms": "7000",
      // Someone who tries tiered storage writes too little to fill an object.
      "ottla.remote.upload.interval.ms": "10000",
      ...options.set,
    },
    restart: options.restart ?? false,
    secure: options.secure ?? false,
    schemas: true,
    tiering: true,
    // After Ctrl-C, a benchmark of the console still needs the brokers to delete its topic from the folder.
    isApart: options.console && options.data !== undefined,
  });
  let webConsole: DevConsole | null = null;
  const isOver = new AbortController();
  progress(`data and logs are in ${cluster.folder.path}`);
  progress("waiting until the brokers have elected a controller and registered with it");
  try {
    const ready = cluster.ready({ timeoutMs: 60_000 }).then(() => "ready");
    if ((await Promise.race([ready, signals.received])) !== "ready") return;
    announce(cluster, performance.now() - started);
    if (options.console) webConsole = await startConsole(cluster, options);
    await Promise.race([signals.received, allGone(cluster, webConsole, isOver.signal)]);
  } finally {
    isOver.abort();
    progress("stopping");
    cluster.prepareToStop();
    await webConsole?.stop();
    await cluster.stop();
  }
}

async function startConsole(
  { folder }: DevCluster,
  { port, connect }: DevOptions,
): Promise<DevConsole | null> {
  try {
    const { DevConsole } = await import("./dev-console.ts");
    return await DevConsole.start({ data: folder.path, firstPort: port, connect });
  } catch (error) {
    progress(`the console did not start: ${(error as Error).message}; the cluster keeps running`);
    return null;
  }
}

/**
 * Rejects only after all brokers have been down for a while, because `ottla chaos start` needs this process.
 * If one of them was killed from the console, someone is there to start it again, so there is no limit.
 */
async function allGone(
  { running }: DevCluster,
  webConsole: DevConsole | null,
  signal: AbortSignal,
): Promise<void> {
  let sinceMs = Number.NaN;
  let isAttended = false;
  const lastPids = new Map<number, number>();
  while (!signal.aborted) {
    for (const [id, { pid }] of running) lastPids.set(id, pid);
    const wasAttended = isAttended;
    isAttended = running.size === 0 && lastPids.values().some((pid) => webConsole?.hasKilled(pid));
    if (isAttended && !wasAttended)
      progress("no broker is running; ottla dev keeps running, so that you can start one in the console");
    if (running.size > 0 || isAttended) sinceMs = Number.NaN;
    else if (Number.isNaN(sinceMs)) {
      sinceMs = performance.now();
      progress(`no broker is running; ottla dev exits in ${allDownGraceMs / 1_000} s unless one is started`);
    } else if (performance.now() - sinceMs > allDownGraceMs) {
      throw new ClusterFailure("all brokers have exited, and none was restarted");
    }
    await setTimeout(100, undefined, { ref: false });
  }
}

function announce(cluster: DevCluster, tookMs: number): void {
  const rows = cluster.brokers.map((broker) => [
    broker.id,
    broker.pid,
    broker.kafka,
    broker.peer,
    `http://${broker.http}`,
  ]);
  progress(table(["broker", "pid", "kafka", "peers (gRPC)", "http"], rows));
  if (cluster.schemaRegistry !== null) progress(`schema registry: ${cluster.schemaRegistry}`);
  progress(`ready in ${Math.round(tookMs)} ms; Ctrl-C stops all brokers`);
  print(`ready bootstrap=${cluster.bootstrap}`);
  progress(nextSteps(cluster));
  cluster.onBrokerDied = (id, text) => {
    const command = ottlaCommand(`chaos start ${id} --data ${cluster.folder.path}`);
    progress(`broker ${id} ended (${text}); start it again with: ${command}`);
  };
}

/** Commands for a second terminal, with the address of this cluster if it is not the default. */
function nextSteps({ brokers, commandConfig }: DevCluster): string {
  const address = brokers[0]!.kafka;
  const usual = `${devDefaults.host}:${devDefaults.firstPort}`;
  return [
    ...(commandConfig === null
      ? []
      : [`Clients need TLS and a login. The admin's settings are in ${dirname(commandConfig)}.`]),
    "To try it, type in another terminal:",
    ...(commandConfig === null ? [] : [`  export OTTLA_COMMAND_CONFIG=${typedCommand([commandConfig])}`]),
    ...(address === usual && impliedProfile() === null ? [] : [`  export KAFKA_BOOTSTRAP=${address}`]),
    `  ${ottlaCommand("topic create greetings --partitions 6")}`,
    `  echo hello | ${ottlaCommand("produce greetings")}`,
    `  ${ottlaCommand("consume greetings --from-beginning")}`,
  ].join("\n");
}
