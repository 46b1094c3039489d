// `ottla connect`: runs workers, and creates, previews and controls connectors. The code of Connect
// is loaded only by the commands that need it.
import { type Command, Option } from "commander";
import type { Config } from "../../../connect/options.ts";
import type { WorkerConnectionOptions } from "../../../connect/worker.ts";
import { EndSignals } from "../launch/end-signals.ts";
import {
  bootstrapOption,
  type ConnectionFlags,
  connectionOf,
  withConnection,
} from "../options/connection.ts";
import { withHttpAccess } from "../options/http-access.ts";
import { configSetting, defaultBootstrap, repeated, wholeNumber } from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import type { ConnectorFiles } from "./connector-files.ts";
import { setOptions } from "./set-options.ts";
import { snapshot } from "./snapshot.ts";
import { list, logs, status } from "./status.ts";
import { connectorPath, requestWorker, type UrlOptions, workerOf } from "./worker-client.ts";

const defaultUrl = "http://127.0.0.1:8083";
const exitMs = 1_000;

const loadCatalog = () => import("./new-connector.ts");
const loadFiles = () => import("./connector-files.ts");
const loadPlan = () => import("./plan.ts");

export function addConnectCommands(program: Command): void {
  const connect = program.command("connect").description("move data between topics and other systems");
  connect
    .command("new")
    .argument("<connector>", "a name from `ottla connect connectors`, or source or sink to write your own")
    .argument("[file]", "where to write it (default: the connector's name, with .json or .ts)")
    .description("write a starter file for a new connector")
    .action(async (connector: string, file?: string) => (await loadCatalog()).createFile(connector, file));
  connect
    .command("connectors")
    .argument("[name]", "show this connector's options")
    .description("list the built-in connectors")
    .action(async (name?: string) => (await loadCatalog()).listTypes(name));
  withWorker(connect.command("preview"))
    .argument("<file>", "a connector's configuration")
    .description("show what a connector would do with real records, without writing anything")
    .option("--max <n>", "number of records to show", wholeNumber(1, 1_000), 3)
    .option("--json", "print JSON")
    .action(preview);
  withWorker(connect.command("run"))
    .argument("[files...]", "connector configurations, or folders of them")
    .description("run a worker until Ctrl-C, standalone or in a group (--group)")
    .option("--group <id>", "share connectors with the other workers of this group")
    .option(
      "--listen <host:port>",
      "address of the REST API, with https:// for TLS (default: 127.0.0.1:8083)",
    )
    .option("--allow-host <name>", "also accept requests for this host name; may be repeated", repeated)
    .action(run);
  withUrl(connect.command("list")).description("list the connectors of a worker or its group").action(list);
  withUrl(connect.command("status"))
    .argument("[name]", "a connector (default: all)")
    .description("show the state, progress, flags, warnings and errors of connectors and tasks")
    .action(status);
  withUrl(connect.command("logs"))
    .argument("[name]", "a connector (default: all)")
    .description("show the workers' most recent log lines")
    .option("--follow", "keep printing new lines until Ctrl-C")
    .action(logs);
  const control = (name: string, method: string, path: string, description: string): void => {
    withUrl(connect.command(name))
      .argument("<name>", "the connector's name")
      .description(description)
      .action(async (connector: string, options: UrlOptions) => {
        await requestWorker(await workerOf(options), method, connectorPath(connector) + path);
      });
  };
  control("restart", "POST", "/restart?includeTasks=true", "restart a connector and its tasks");
  control("pause", "PUT", "/pause", "pause a connector; its tasks keep their connections");
  control("resume", "PUT", "/resume", "resume a paused or stopped connector");
  control("stop", "PUT", "/stop", "stop a connector's tasks, and keep its configuration and offsets");
  control("delete", "DELETE", "", "delete a connector, but keep its topics and offsets");
  withUrl(connect.command("snapshot"))
    .argument("<name>", "a postgres-changes connector")
    .argument("<table>", "a captured table, as schema.table")
    .description("backfill one table while change capture continues")
    .option("--delete-stale", "also delete the rows downstream that the table no longer has")
    .option("--no-wait", "return as soon as the backfill is scheduled")
    .action(snapshot);
  withUrl(connect.command("set"))
    .argument("<name>", "the connector's name")
    .argument("<option=value...>", "the options to change; option+=value adds to a list", configSetting)
    .description("change some options of a running connector")
    .action(setOptions);
  withUrl(connect.command("dismiss"))
    .argument("<name>", "the connector's name")
    .argument("<flag>", "the flag's id, as `ottla connect status` shows it")
    .description("remove a flag and leave the data as it is")
    .action(async (connector: string, flag: string, options: UrlOptions) => {
      const path = `/ottla${connectorPath(connector)}/dismiss`;
      await requestWorker(await workerOf(options), "POST", path, { flag });
    });
  withUrl(connect.command("plan"))
    .argument("<files...>", "connector configurations, or folders of them")
    .description("compare files with the running connectors")
    .option("--check", "exit with status 1 if they differ")
    .action(async (paths: string[], options) => (await loadPlan()).plan(paths, options));
  withUrl(connect.command("apply"))
    .argument("<files...>", "connector configurations, or folders of them")
    .description("create and update connectors to match the files")
    .option("--delete", "also delete connectors that none of the files define")
    .action(async (paths: string[], options) => (await loadPlan()).apply(paths, options));
}

function withUrl(command: Command): Command {
  command
    .addOption(
      new Option("--url <url>", "URL of an Ottla or Kafka Connect worker")
        .env("OTTLA_CONNECT_URL")
        .default(defaultUrl),
    )
    .option("--json", "print JSON instead of a table");
  return withHttpAccess(command);
}

interface WorkerOptions extends Partial<ConnectionFlags> {
  worker?: string;
  set?: Record<string, string>;
  connectors?: string[];
  group?: string;
  listen?: string;
  allowHost?: string[];
}

function withWorker(command: Command): Command {
  const namesCluster = ({ worker, set }: WorkerOptions): boolean =>
    worker !== undefined || set?.["bootstrap.servers"] !== undefined;
  return withConnection(command, bootstrapOption(), namesCluster)
    .option("--worker <file>", "a worker.properties file in Kafka Connect's format")
    .option("--set <name=value>", "a worker setting; may be repeated", configSetting)
    .option("--connectors <module>", "a module with your own connectors; may be repeated", repeated);
}

/** `--listen` changes the address, but must not turn off the TLS of the worker's file. */
const schemeOf = (worker: Config): string => (/https:/i.test(worker.listeners ?? "") ? "https" : "http");

/** Flags take precedence over the worker's file. Lists from both are combined. */
async function workerConfig(options: WorkerOptions, files: ConnectorFiles): Promise<Config> {
  const { readWorkerFile } = await loadFiles();
  const ofFile = options.worker === undefined ? {} : readWorkerFile(options.worker);
  const bootstrap = options.bootstrap ?? ofFile["bootstrap.servers"] ?? (await defaultBootstrap(options));
  const given: Config = { ...ofFile, "bootstrap.servers": bootstrap, ...options.set };
  const combined = (key: string, more: readonly string[] = []): Config =>
    more.length === 0 ? {} : { [key]: [given[key] ?? "", ...more].join(",") };
  return {
    ...given,
    ...combined("connectors", [...(options.connectors ?? []), ...files.modules]),
    ...combined("rest.allowed.hosts", options.allowHost),
    ...(options.group !== undefined && { "group.id": options.group }),
    ...(options.listen !== undefined && {
      listeners: options.listen.includes("://") ? options.listen : `${schemeOf(given)}://${options.listen}`,
    }),
  };
}

/** TLS and the login from the flags. The worker's own `security.protocol` takes precedence. */
function flagConnection(options: WorkerOptions): WorkerConnectionOptions {
  const { bootstrap: _, ...connection } = connectionOf({ ...options, bootstrap: "" });
  return connection;
}

/** A user's module may hold a connection or a timer, which would keep the command from ending. */
function exitSoon(worker: Config): void {
  if (worker.connectors === undefined) return;
  setTimeout(() => process.stdout.write("", () => process.exit()), exitMs).unref();
}

async function preview(
  path: string,
  options: WorkerOptions & { max: number; json?: boolean },
): Promise<void> {
  const files = (await loadFiles()).readConnectorFiles([path]);
  const [connector, ...others] = files.connectors;
  if (connector === undefined) throw new UsageError(`${path} describes no connector`);
  if (others.length > 0) progress(`${path} describes several connectors; this is ${visible(connector.name)}`);
  const { previewWith, previewText } = await import("./preview.ts");
  const worker = await workerConfig(options, files);
  const found = await previewWith(worker, flagConnection(options), connector.config, options.max).finally(
    () => exitSoon(worker),
  );
  if (options.json) return printJson(found);
  for (const warning of found.warnings) progress(`warning: ${visible(warning)}`);
  print(previewText(found));
}

async function run(paths: string[], options: WorkerOptions): Promise<void> {
  using signals = new EndSignals();
  const files = (await loadFiles()).readConnectorFiles(paths);
  const settings = await workerConfig(options, files);
  const { ConnectWorker } = await import("../../../connect/worker.ts");
  const failed = Promise.withResolvers<never>();
  failed.promise.catch(() => {});
  using _exit = { [Symbol.dispose]: () => exitSoon(settings) };
  await using worker = await ConnectWorker.start({
    settings,
    connection: flagConnection(options),
    onError: failed.reject,
  }).catch((error) => {
    if ((error as { code?: unknown }).code !== "EADDRINUSE") throw error;
    const advice = "choose another address with --listen 127.0.0.1:8084";
    throw new ClusterFailure(`the REST API cannot listen: ${(error as Error).message}; ${advice}`);
  });
  const group = settings["group.id"];
  progress(`the worker is ready: ${worker.localUrl}${group === undefined ? "" : `, group ${group}`}`);
  for (const connector of files.connectors) {
    const name = visible(connector.name);
    await worker.put(connector).catch((error: Error) => {
      throw new UsageError(`${name}: ${error.message}`);
    });
    const target = worker.herder.state.configs.get(connector.name)?.target ?? "STARTED";
    const state = target === "STARTED" ? "running" : target.toLowerCase();
    progress(`${name} is ${state}; check its tasks with ${ottlaCommand("connect status")}`);
  }
  await Promise.race([signals.received, failed.promise]);
}
