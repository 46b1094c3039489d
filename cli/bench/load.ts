// adapter: `ottla bench run | steady | partitions`: user-defined loads, on a new or a running cluster, alone
// or compared with another system.

import { tmpdir } from "node:os";
import { type Command, InvalidArgumentError, Option } from "commander";
import { measurePartitions } from "../../bench/partitions.ts";
import { withConnection } from "../options/connection.ts";
import { withHttpAccess } from "../options/http-access.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { type KafkaOption, kafkaOption } from "./kafka-option.ts";
import { byteSize, codecNames } from "./load-shape.ts";
import { type PointsOptions, runPoints } from "./points.ts";
import {
  type BenchCommandOptions,
  benchOf,
  chosen,
  numbers,
  policies,
  runRounds,
  systemsOf,
  warmupSeconds,
  withFlush,
} from "./run.ts";

interface RunOptions extends PointsOptions {
  partitions: number;
  brokers: number;
  flush?: string;
  duration: number;
  warmup: number;
  systemWarmup?: number;
  pairs?: number;
  against?: string;
  kafka?: KafkaOption;
  data: string;
  built?: boolean;
}

export function addRunCommand(bench: Command): void {
  const command = bench
    .command("run")
    .description("measure throughput, latency, CPU and memory under a load that you describe");
  withReport(withLoad(command))
    .option("--partitions <n>", "number of partitions", wholeNumber(1, 100_000), 6)
    .option(
      "--replicas <n>",
      "replication factor (3, or the number of brokers if that is less)",
      wholeNumber(1, 1_000),
    )
    .option(
      "--depth <n>",
      "requests in flight per connection, unless --rate is given",
      wholeNumber(1, 10_000),
      1,
    )
    .option("--duration <seconds>", "measured seconds per turn", wholeNumber(1), 10)
    .option("--warmup <seconds>", "unmeasured load before each turn", wholeNumber(0), 5)
    .option("--brokers <n>", "number of brokers to start", wholeNumber(1, 50), 3)
    .addOption(
      new Option(
        "--flush <policy>",
        "flush policy (durable, or that of a running cluster); for Kafka, durable is flush.messages=1",
      ).choices(policies),
    )
    .option("--pairs <n>", "turns per system (1; 3 in a comparison)", wholeNumber(1))
    .action(benchRun);
  withSystems(command);
}

function benchRun(options: RunOptions, command: Command): Promise<void> {
  const { against, kafka, duration, warmup, partitions } = options;
  const isAlone = against === undefined && kafka === undefined;
  const systemWarmupMs = 1_000 * (options.systemWarmup ?? (isAlone ? 0 : warmupSeconds));
  return runPoints(options, command, {
    partitions: [partitions],
    flush: options.flush === undefined ? null : [options.flush],
    flushPreset: ["durable"],
    brokers: options.brokers,
    pairs: options.pairs ?? (isAlone ? 1 : 3),
    times: { warmupMs: warmup * 1_000, measureMs: duration * 1_000 },
    systemWarmupMs: { ottla: systemWarmupMs, kafka: systemWarmupMs },
    title: "Throughput and waits",
  });
}

/** `presets` are the defaults of the load. */
function withLoad(command: Command, presets = { batchBytes: 16_384, producers: 4 }): Command {
  return command
    .option("--record-size <bytes>", "size of each value; accepts KiB and MiB", size, 1_000)
    .addOption(
      new Option("--batch-size <bytes>", "maximum batch size, before compression")
        .argParser(size)
        .default(presets.batchBytes)
        .conflicts("recordsPerBatch"),
    )
    .option(
      "--records-per-batch <n>",
      "batch size in records, instead of --batch-size",
      wholeNumber(1, 1_000_000),
    )
    .addOption(new Option("--codec <name>", "compression codec").choices(codecNames).default("none"))
    .option("--content <file>", "text to cut the values from (default: sample flight data)")
    .option(
      "--producers <n>",
      "number of producers, each connected to every leader",
      wholeNumber(1, 10_000),
      presets.producers,
    )
    .option("--rate <n>", "total records per second (default: as fast as possible)", wholeNumber(1))
    .option("--consumers <n>", "number of consumers, each reading the whole topic", wholeNumber(0, 10_000), 0)
    .option("--group", "make the consumers share the topic as one group")
    .addOption(
      new Option("--acks <who>", "acknowledgements that producers wait for")
        .choices(["all", "1", "0"])
        .default("all"),
    );
}

/** Options that select the systems and the report's output. */
function withSystems(command: Command): void {
  command
    .option(
      "--system-warmup <seconds>",
      `time limit for warming up each system before its first turn (0; ${warmupSeconds} in a comparison)`,
      wholeNumber(0),
    )
    .addOption(
      new Option("--against <host:port,...>", "compare with this running cluster").conflicts("kafka"),
    )
    .option("--against-config <file>", "client.properties with the TLS and login settings for --against")
    .addOption(kafkaOption())
    .option(
      "--data <folder>",
      "where to keep temporary data; or the folder of a running `ottla dev`, to measure that cluster",
      tmpdir(),
    )
    .option("--built", "run the built package (npm run build) instead of the sources")
    .option("--save <file>", "also write the results to a JSON file")
    .option("--report <file>", "also write the tables to a Markdown file")
    .option("--json", "print JSON instead of tables");
}

function withReport(command: Command): Command {
  const bootstrap = new Option(
    "--bootstrap <host:port,...>",
    "measure this Ottla or Kafka cluster instead of starting one",
  );
  return withHttpAccess(withConnection(command, bootstrap))
    .option("--metrics <host:port,...>", "HTTP listeners of remote brokers, in order of broker id")
    .option("--title <text>", "title of the report")
    .option("--name <text>", "name of the measured system in the report (Ottla)")
    .option("--against-name <text>", "name of the other system in the report (Apache Kafka)")
    .option("--html <file>", "also write an HTML report with charts")
    .option("--progress", "show progress on standard error even with --json");
}

function size(text: string): number {
  const bytes = byteSize(text);
  if (bytes === null) {
    throw new InvalidArgumentError("expected a size of at most 100 MiB, such as 1000, 16KiB or 1MiB.");
  }
  return bytes;
}

interface SteadyOptions extends PointsOptions {
  partitions: number[];
  flush?: string;
  duration: number;
  againstDuration?: number;
  warmup: number;
  systemWarmup?: number;
  keep: number;
  pairs: number;
  brokers: number;
  against?: string;
  kafka?: KafkaOption;
  data: string;
  built?: boolean;
}

const heavy = { batchBytes: 65_536, producers: 12 };

export function addSteadyCommand(bench: Command): void {
  const command = bench
    .command("steady")
    .description("sustained heavy load: throughput over time, worst latency and leader changes");
  withReport(withLoad(command, heavy))
    .option("--partitions <n,...>", "partition counts, each measured separately", counts, [6, 1_000])
    .option("--flush <policy,...>", "os, durable or both (Kafka: flush.messages=1 for durable)")
    .option(
      "--replicas <n>",
      "replication factor (3, or the number of brokers if that is less)",
      wholeNumber(1, 1_000),
    )
    .option(
      "--depth <n>",
      "requests in flight per connection, unless --rate is given",
      wholeNumber(1, 10_000),
      5,
    )
    .option("--duration <seconds>", "measured seconds per turn", wholeNumber(1), 600)
    .option(
      "--against-duration <seconds>",
      "measured seconds for the other system (default: --duration)",
      wholeNumber(1),
    )
    .option("--warmup <seconds>", "unmeasured load before each turn", wholeNumber(0), 5)
    .option("--pairs <n>", "turns per system", wholeNumber(1), 1)
    .option(
      "--keep <mib>",
      "approximate amount of the topic that each broker retains",
      wholeNumber(16),
      8_192,
    )
    .option("--brokers <n>", "number of brokers to start", wholeNumber(1, 50), 3)
    .action(benchSteady);
  withSystems(command);
}

function counts(text: string): number[] {
  return text.split(",").map(wholeNumber(1, 100_000));
}

function benchSteady(options: SteadyOptions, command: Command): Promise<void> {
  const { against, kafka, duration, warmup, partitions, flush, brokers, pairs, keep } = options;
  const isAlone = against === undefined && kafka === undefined;
  const systemWarmupMs = 1_000 * (options.systemWarmup ?? (isAlone ? 0 : warmupSeconds));
  return runPoints(options, command, {
    partitions,
    brokers,
    pairs,
    flush: flush === undefined ? null : chosen(flush, policies, "--flush"),
    flushPreset: policies,
    times: { warmupMs: warmup * 1_000, measureMs: duration * 1_000 },
    otherMeasureMs: (options.againstDuration ?? duration) * 1_000,
    systemWarmupMs: { ottla: systemWarmupMs, kafka: systemWarmupMs },
    title: "Under a heavy load for a long time",
    steady: { keptBytes: keep * 2 ** 20 },
  });
}

interface PartitionsOptions extends BenchCommandOptions, Omit<PointsOptions, keyof BenchCommandOptions> {
  flush: string;
  partitions: number[];
  list?: number[];
}

const brokers = 3;

export function addPartitionsCommand(bench: Command): void {
  const command = withFlush(bench.command("partitions"), "os,durable")
    .description("throughput by partition count (three replicas, 16 KiB batches)")
    .option(
      "--list <n,...>",
      "partition counts for a full report with latency, CPU and memory; enables --record-size and below",
      partitionCounts,
    )
    .option(
      "--partitions <n,...>",
      "partition counts for a throughput table, without --list",
      numbers,
      [10, 100, 1_000],
    );
  const shared = new Set(command.options);
  withReport(withLoad(command)).option("--replicas <n>", "replication factor (3)", wholeNumber(1, 1_000));
  const ofList = command.options.filter((option) => !shared.has(option));
  const ofTable = command.options.filter(({ long }) => long === "--partitions" || long === "--connections");
  command.action((options: PartitionsOptions) => {
    refuseUnused(command, options.list === undefined ? ofList : ofTable, options.list === undefined);
    return benchPartitions(options, command);
  });
}

/** An option that has no effect on the measurement is refused, since the figures would be misread. */
function refuseUnused(command: Command, unused: readonly Option[], isTable: boolean): void {
  const given = unused.filter((option) => command.getOptionValueSource(option.attributeName()) === "cli");
  if (given.length === 0) return;
  const names = given.map(({ long }) => long).join(", ");
  throw new UsageError(
    isTable
      ? `${names}: only with --list; add it, for example --list 1,6,24`
      : `${names}: not with --list, which takes the partition counts itself and uses --producers`,
  );
}

function benchPartitions(options: PartitionsOptions, command: Command): Promise<void> {
  const { partitions, list } = options;
  const flush = chosen(options.flush, policies, "--flush");
  if (list === undefined) {
    return runRounds(options, command, { brokers: [brokers], flush }, (one, round) =>
      measurePartitions(one, round.clusters, { partitions, flush: round.flush }),
    );
  }
  const { pairs, warmupMs, measureMs } = benchOf(options);
  return runPoints(options, command, {
    partitions: list,
    flush: command.getOptionValueSource("flush") === "default" ? null : flush,
    flushPreset: flush,
    brokers,
    pairs,
    times: { warmupMs, measureMs },
    systemWarmupMs: systemsOf(options).warmupMs,
    title: "Throughput against the number of partitions",
  });
}

function partitionCounts(text: string): number[] {
  const all = numbers(text);
  if (all.some((count) => count < 1)) {
    throw new UsageError(`--list ${text}: expected partition counts of at least 1, such as 1,6,24`);
  }
  return [...new Set(all)];
}
