// adapter: what the `ottla bench` commands share: options, starting the systems, and reporting the rows.
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { type Command, Option } from "commander";
import { typedCommand } from "../../base/shell-command.ts";
import { type SystemRound, type Systems, type WantedRounds, withSystems } from "../../bench/both-systems.ts";
import type { Bench } from "../../bench/compare.ts";
import { endOnSignals } from "../../bench/interruption.ts";
import { readAheadKiBOf, touchMemory } from "../../bench/measure/machine.ts";
import type { BenchRow } from "../../bench/measure/row.ts";
import type { BenchCluster, StartBenchCluster } from "../../bench/systems/bench-cluster.ts";
import { kafkaAt } from "../../bench/systems/clusters.ts";
import { type WarmUp, warmUpOf } from "../../bench/warm-up.ts";
import { DevCluster } from "../launch/dev-cluster.ts";
import { freeFirstPort } from "../launch/ports.ts";
import { otherConnectionOf } from "../options/connection.ts";
import { wholeNumber } from "../options/options.ts";
import { checkFiles, printJson, progress, type ReportFiles, writeFiles } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { type KafkaOption, kafkaOption, kafkaStarter } from "./kafka-option.ts";
import { type BenchReport, benchMarkdown } from "./report.ts";
import { showBench, thisMachine } from "./table.ts";

/**
 * Runs `work` and shows its rows. Without rows the exit code is 1. `hasBrokers` is false for measurements
 * without disk and warm-up.
 */
export async function runBench(
  options: BenchCommandOptions,
  command: Command,
  work: (bench: Bench, systems: Systems) => Promise<BenchRow[]>,
  hasBrokers = true,
): Promise<void> {
  checkFiles(filesOf(options));
  endOnSignals();
  const bench = benchOf(options);
  if (options.touchMemory) await touchMemory();
  const systems = systemsOf(options);
  const rows = await work(bench, systems);
  const typed = typedCommand(["ottla", "bench", command.name(), ...process.argv.slice(4)]);
  const isCold = hasBrokers && bench.warmUps.length === 0;
  const warmUps = isCold ? notWarmed(systems, options.data) : bench.warmUps;
  const report = { machine: thisMachine(), command: typed, warmUps, rows, missing: bench.missing };
  deliver([report], report, options);
  if (rows.length === 0) process.exitCode = 1;
}

/** For measurements that start a new cluster in each turn. */
function notWarmed({ startKafka }: Systems, data: string): WarmUp[] {
  const none = { brokers: null, flush: null, limitSeconds: 0, loads: [], readAheadKiB: readAheadKiBOf(data) };
  const names = startKafka === null ? ["ottla"] : ["ottla", "kafka"];
  return names.map((system) => warmUpOf({ system, ...none }));
}

/** Runs `work` on running clusters for each number of brokers and each flush policy. */
export function runRounds(
  options: BenchCommandOptions,
  command: Command,
  wanted: WantedRounds,
  work: (bench: Bench, round: SystemRound) => Promise<BenchRow[]>,
): Promise<void> {
  return runBench(options, command, async (bench, systems) => {
    const rows: BenchRow[] = [];
    await withSystems(bench, systems, wanted, async (round) => {
      rows.push(...(await work(bench, round)));
    });
    return rows;
  });
}

/** Prints tables or JSON, then writes the files that were asked for. */
export function deliver(
  reports: readonly BenchReport[],
  json: unknown,
  options: { json?: boolean; report?: string; save?: string },
): void {
  if (options.json) printJson(json);
  else for (const report of reports) showBench(report);
  writeFiles(filesOf(options), {
    report: () => benchMarkdown(reports),
    save: () => `${JSON.stringify(json, null, 2)}\n`,
  });
}

/** The files that `deliver` writes. */
export function filesOf({ report, save }: { report?: string; save?: string }): ReportFiles {
  return { report, save };
}

/** Flush policies. In Kafka `os` is the default and `durable` means flush.messages=1. */
export const policies = ["os", "durable"] as const;

/** Default limit: on a slow machine three Kafka brokers need five minutes to settle. */
export const warmupSeconds = 360;
export const warmupText = "time limit for the warm-up, in seconds";

export interface BenchCommandOptions {
  pairs?: number;
  seconds?: number;
  warmup?: number;
  connections: number;
  depth: number;
  kafka?: KafkaOption;
  kafkaWarmup?: number;
  ottlaWarmup?: number;
  touchMemory?: boolean;
  against?: string;
  againstConfig?: string;
  data: string;
  built?: boolean;
  quick?: boolean;
  report?: string;
  save?: string;
  json?: boolean;
}

export function withBench(command: Command): Command {
  return command
    .option("--pairs <n>", "turns per system (5; with --quick 1)", wholeNumber(1))
    .option("--seconds <n>", "measured seconds per turn (8; with --quick 2)", wholeNumber(1))
    .option("--warmup <n>", "seconds of unmeasured load before each turn (3; with --quick 1)", wholeNumber(0))
    .option("--connections <n>", "connections of the load generator", wholeNumber(1), 12)
    .option("--depth <n>", "requests in flight per connection at maximum load", wholeNumber(1), 1)
    .addOption(kafkaOption())
    .option("--kafka-warmup <n>", `Kafka: ${warmupText} (${warmupSeconds}; with --quick 4)`, wholeNumber(0))
    .option("--ottla-warmup <n>", `the same for Ottla (${warmupSeconds}; with --quick 2)`, wholeNumber(0))
    .option("--touch-memory", "touch all free memory first; first access is slow on a new VM")
    .addOption(
      new Option("--against <host:port,...>", "compare with a running Kafka cluster").conflicts("kafka"),
    )
    .option("--against-config <file>", "client.properties with the TLS and login settings for --against")
    .option("--data <folder>", "where to keep the temporary data of both systems", tmpdir())
    .option("--built", "run the built package (npm run build) instead of the sources")
    .option("--quick", "run one short turn, to check that the benchmark works")
    .option("--report <file>", "also write the tables to a Markdown file")
    .option("--save <file>", "also write the results to a JSON file")
    .option("--json", "print JSON instead of tables");
}

export function withFlush(command: Command, preset: string): Command {
  const text = "os, durable or both (Kafka: flush.messages=1 for durable)";
  return withBench(command).option("--flush <policy,...>", text, preset);
}

export function numbers(text: string): number[] {
  return text.split(",").map(wholeNumber(0));
}

export function benchOf(options: BenchCommandOptions): Bench {
  const { quick = false, connections, depth } = options;
  return {
    pairs: options.pairs ?? (quick ? 1 : 5),
    measureMs: 1_000 * (options.seconds ?? (quick ? 2 : 8)),
    warmupMs: 1_000 * (options.warmup ?? (quick ? 1 : 3)),
    connections,
    depth,
    isQuick: quick,
    progress,
    warming: (text) => progress(`  ${text}`),
    missing: [],
    warmUps: [],
  };
}

export function systemsOf(options: BenchCommandOptions): Systems {
  const { against, kafka, data, quick = false } = options;
  const startKafka =
    against !== undefined
      ? () => kafkaAt(otherConnectionOf(against, options.againstConfig))
      : kafkaStarter(kafka, data);
  return {
    startOttla: ottlaFrom({ data, isBuilt: options.built ?? false }),
    startKafka,
    warmupMs: {
      kafka: 1_000 * (options.kafkaWarmup ?? (quick ? 4 : warmupSeconds)),
      ottla: 1_000 * (options.ottlaWarmup ?? (quick ? 2 : warmupSeconds)),
    },
  };
}

/** The names in a comma-separated list, or all of them. */
export function chosen<Value extends string>(
  text: string | undefined,
  all: readonly Value[],
  option: string,
): Value[] {
  if (text === undefined) return [...all];
  const names = text.split(",");
  for (const name of names) {
    if (!all.some((one) => one === name)) {
      throw new UsageError(`${option} "${name}" is unknown; expected one of ${all.join(", ")}`);
    }
  }
  return all.filter((one) => names.includes(one));
}

const readyMs = 60_000;
const built = fileURLToPath(new URL("../../dist/run/main.js", import.meta.url));

export function ottlaFrom(options: { data: string; isBuilt: boolean }): StartBenchCluster {
  if (options.isBuilt && import.meta.url.endsWith(".ts") && !existsSync(built)) {
    throw new UsageError("--built: there is no build; run npm run build first");
  }
  return async ({ brokers, settings, environment: further, isColdStart, connection }) => {
    const path = { temporary: "ottla-bench-", within: options.data };
    const firstPort = await freeFirstPort("127.0.0.1", brokers);
    const environment: Record<string, string> = {
      ...further,
      ...(options.isBuilt ? { OTTLA_BUILT: "1" } : {}),
    };
    let spawnedMs = Number.NaN;
    // DevCluster calls this after it formatted the folders and before it starts the first process.
    const settingsOf = (): Record<string, string> => {
      spawnedMs = performance.now();
      return {};
    };
    const cluster = await DevCluster.start({ path, brokers, firstPort, settings, settingsOf, environment });
    if (!isColdStart) {
      await cluster.ready({ timeoutMs: readyMs }).catch(async (error: unknown) => {
        await cluster.stop();
        throw error;
      });
    }
    const handle: BenchCluster = {
      system: "ottla",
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
      stop: () => cluster.stop(),
    };
    return handle;
  };
}
