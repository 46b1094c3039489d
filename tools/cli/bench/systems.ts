// Turns the options of a benchmark into the systems that it measures: new clusters or running ones.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import type { System, Systems } from "../../bench/both-systems.ts";
import { kafkaFrom } from "../../bench/systems/apache-kafka.ts";
import type { BenchNode, StartBenchCluster } from "../../bench/systems/bench-cluster.ts";
import { type ExistingCluster, existingCluster, runningCluster } from "../../bench/systems/clusters.ts";
import { ClusterFolder } from "../launch/cluster-folder.ts";
import { DevCluster } from "../launch/dev-cluster.ts";
import { type CommandConnection, connectionOf, otherConnectionOf } from "../options/connection.ts";
import { type HttpFlags, httpAccessOf } from "../options/http-access.ts";
import { UsageError } from "../usage-error.ts";
import { type BenchCommandOptions, type SystemOptions, warmupSeconds } from "./options.ts";

type WarmupOptions = Pick<BenchCommandOptions, "quick" | "kafkaWarmup" | "ottlaWarmup">;

export function systemsOf(options: SystemOptions & WarmupOptions): Systems {
  const { kafka, against, quick = false } = options;
  const { ottlaWarmup = quick ? 2 : warmupSeconds, kafkaWarmup = quick ? 4 : warmupSeconds } = options;
  const other = (start: StartBenchCluster): System => ({
    name: "kafka",
    start,
    warmupMs: 1_000 * kafkaWarmup,
  });
  const ottla: System = { name: "ottla", start: ottlaFrom(options), warmupMs: 1_000 * ottlaWarmup };
  if (against !== undefined) {
    return [ottla, other(async () => runningCluster(otherConnectionOf(against, options.againstConfig)))];
  }
  if (kafka === undefined) return [ottla];
  if (kafka !== true && !existsSync(join(kafka, "up.sh"))) {
    throw new UsageError(
      `--kafka ${kafka}: there is no up.sh in this folder; omit the folder to use the built-in scripts`,
    );
  }
  return [ottla, other(kafkaFrom(kafka === true ? null : kafka, options.data))];
}

const readyMs = 60_000;
const built = fileURLToPath(new URL("../../../dist/cli/main.js", import.meta.url));

/** `launcher` is the bin/ottla.mjs of another release, which must accept folders that this one formats. */
export function ottlaFrom(options: SystemOptions, launcher?: string): StartBenchCluster {
  if (options.built && import.meta.url.endsWith(".ts") && !existsSync(built)) {
    throw new UsageError("--built: there is no build; run npm run build first");
  }
  return async ({
    brokers,
    settings = {},
    settingsOf: own,
    environment: further,
    isColdStart,
    connection,
  }) => {
    const path = { temporary: "ottla-bench-", within: options.data };
    const firstPort = await freeFirstPort("127.0.0.1", brokers);
    const environment: Record<string, string> = {
      ...further,
      ...(options.built ? { OTTLA_BUILT: "1" } : {}),
    };
    let spawnedMs = Number.NaN;
    // DevCluster calls this after it formatted the folders and before it starts the first process.
    const settingsOf = (node: BenchNode, all: readonly BenchNode[]): Record<string, string> => {
      spawnedMs = performance.now();
      return own?.(node, all) ?? {};
    };
    const cluster = await DevCluster.start({
      path,
      brokers,
      firstPort,
      settings,
      settingsOf,
      environment,
      launcherOf: () => launcher,
    });
    if (!isColdStart) {
      await cluster.ready({ timeoutMs: readyMs }).catch(async (error: unknown) => {
        await cluster.stop();
        throw error;
      });
    }
    return {
      name: "ottla",
      connection: { ...connection, bootstrap: cluster.bootstrap },
      spawnedMs,
      dataFolder: cluster.folder.path,
      metrics: new Map([...cluster.running.keys()].map((id) => [id, cluster.broker(id).http])),
      pids: () => new Map([...cluster.running].map(([id, { pid }]) => [id, pid])),
      kill: (id) => cluster.kill(id),
      terminate: (id) => cluster.stopBroker(id),
      async revive(id) {
        cluster.startBroker(id);
        await cluster.ready({ timeoutMs: readyMs, only: id });
      },
      [Symbol.asyncDispose]: () => cluster.stop(),
    };
  };
}

export interface PlaceOptions extends SystemOptions, HttpFlags {
  bootstrap?: string;
  metrics?: string;
}

/** The running cluster to measure, and the one to compare it with; null where a new one is to be started. */
export async function runningOf(
  options: PlaceOptions,
): Promise<[ExistingCluster | null, ExistingCluster | null]> {
  const { against, againstConfig } = options;
  const first = await existingOf(options);
  return [first, against === undefined ? null : await reached(otherConnectionOf(against, againstConfig), {})];
}

async function existingOf(options: PlaceOptions): Promise<ExistingCluster | null> {
  const { bootstrap, data, metrics } = options;
  const file = new ClusterFolder(data).read();
  const at = bootstrap ?? file?.bootstrap;
  if (at === undefined) return null;
  return await reached(connectionOf({ ...options, bootstrap: at }), {
    known: file?.brokers ?? [],
    httpAccess: await httpAccessOf(options),
    ...(metrics === undefined ? {} : { metrics: metrics.split(",") }),
    ...(file?.bootstrap === at ? { folder: data } : {}),
  });
}

async function reached(
  connection: CommandConnection,
  options: Parameters<typeof existingCluster>[1],
): Promise<ExistingCluster> {
  try {
    return await existingCluster(connection, options);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`no cluster answers at ${connection.bootstrap}: ${reason}; check the address`);
  }
}
