// `ottla start` runs one node in the foreground. `ottla container` does the same in the container image,
// configured as Apache Kafka's image is: by the environment, which overrides a mounted server.properties.
import { createHash } from "node:crypto";
import { lookup } from "node:dns/promises";
import { accessSync, constants, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { hostname, networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { collectForBuffers } from "../../../base/real/garbage-collection.ts";
import type { NodeOptions } from "../../../services/start.ts";
import { configSetting } from "../options/options.ts";
import { print } from "../output/print.ts";

interface StartOptions {
  config?: string;
  set?: Record<string, string>;
}

export function addStartCommand(program: Command): void {
  program
    .command("start")
    .description("run one broker and/or controller in the foreground")
    .option("--config <file>", "properties file with Kafka's setting names")
    .option(
      "--set <name=value>",
      "a setting that overrides the file and the environment; may be repeated",
      configSetting,
    )
    .action(async (options: StartOptions) => {
      collectForBuffers();
      const { runNode } = await import("../../../services/start.ts");
      await runNode({
        configFile: options.config ?? null,
        settings: options.set ?? {},
        environment: process.env,
      });
    });
}

interface ContainerOptions {
  config: string;
  data: string;
  check?: boolean;
}

/** The path that Apache Kafka's image uses. */
const mountedFile = "/mnt/shared/config/server.properties";
/** deploy/healthcheck.mjs reads the HTTP address here, because only the node knows it. */
const httpAddressFile = join(tmpdir(), "ottla-http.json");

export function addContainerCommand(program: Command): void {
  program
    .command("container")
    .description("run one node as the container image does: settings from KAFKA_* and CLUSTER_ID")
    .option(
      "--config <file>",
      "properties file, read if it exists; the environment overrides it",
      mountedFile,
    )
    .option(
      "--data <folder>",
      "data folder to use if log.dirs is not set and no volume is mounted",
      "/var/lib/ottla",
    )
    .option("--check", "only check the names and values of the settings; exit code 2 if one is invalid")
    .action((options: ContainerOptions) => (options.check ? check(options) : run(options)));
}

async function check(options: ContainerOptions): Promise<void> {
  const { resolveConfig } = await import("../../../services/config/node-config.ts");
  const { configFile, environment, variables, warnings = [] } = await nodeOptionsOf(options);
  const readFile = (path: string): string => readFileSync(path, "utf8");
  const file = configFile === null ? undefined : { name: configFile, text: readFile(configFile) };
  const config = resolveConfig({ file, environment, variables, readFile });
  for (const warning of [...warnings, ...config.warnings]) print(`warning: ${warning}`);
  print("the settings are valid");
}

async function run(options: ContainerOptions): Promise<void> {
  const stopRequested = new Promise<string>((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      // Replaces the handlers of bin/ottla.mjs, which end the process at once.
      process.removeAllListeners(signal);
      process.once(signal, () => resolve(signal));
    }
  });
  collectForBuffers();
  // Removes the file of the previous run.
  saveHttpAddress(null);
  const [{ runNode }, node] = await Promise.all([
    import("../../../services/start.ts"),
    nodeOptionsOf(options),
  ]);
  await runNode({ ...node, stopRequested, httpListens: saveHttpAddress });
}

async function nodeOptionsOf({ config, data }: ContainerOptions): Promise<NodeOptions> {
  const { containerEnvironment } = await import("../../../services/config/container-environment.ts");
  const isMounted = existsSync(config);
  const { environment, notes, warnings } = containerEnvironment({
    environment: process.env,
    file: isMounted ? readFileSync(config, "utf8") : null,
    hostname: await nameInNetwork(process.env),
    dataFolder: data,
    mounted: mountPoints(),
    isWritable,
    isFormatted: (folder) => existsSync(join(folder, "meta.properties")),
    sha256: (text) => createHash("sha256").update(text).digest(),
  });
  const configFile = isMounted ? config : null;
  return { configFile, settings: {}, environment, variables: process.env, notes, warnings };
}

function saveHttpAddress(address: { host: string; port: number } | null): void {
  try {
    rmSync(httpAddressFile, { force: true });
    if (address !== null) writeFileSync(httpAddressFile, JSON.stringify(address), { flag: "wx" });
  } catch {
    // On a read-only file system without /tmp the health check uses the environment.
  }
}

/**
 * A container does not know the name of its compose service. If the settings name a single bootstrap
 * controller and its address belongs to this container, that name is used.
 */
async function nameInNetwork(environment: NodeJS.ProcessEnv): Promise<string> {
  const { KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS, KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS } =
    environment;
  const servers = KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS ?? KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS;
  const name = /^([^:,]+):\d+$/.exec(servers ?? "")?.[1];
  if (name === undefined) return hostname();
  const own = Object.values(networkInterfaces()).flatMap((all) => all ?? []);
  const found = await lookup(name, { all: true }).catch(() => []);
  const isThis = own.some((one) => !one.internal && found.some(({ address }) => address === one.address));
  return isThis ? name : hostname();
}

/** Empty without /proc. */
function mountPoints(): string[] {
  let table: string;
  try {
    table = readFileSync("/proc/self/mountinfo", "utf8");
  } catch {
    return [];
  }
  // Spaces and some other characters are written as octal numbers (proc(5)).
  const unescaped = (text: string): string =>
    text.replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
  return table
    .split("\n")
    .flatMap((line) => line.split(" ")[4] ?? [])
    .map(unescaped);
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
