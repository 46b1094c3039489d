// adapter: `ottla bench run | steady | partitions`: loads that options describe, on a cluster of their own or
// on a running one, alone or in turns with another system.
import { tmpdir } from "node:os";
import { type Command, InvalidArgumentError, Option } from "commander";
import { measurePartitions } from "../../bench/partitions.ts";
import { wholeNumber } from "../commands/options.ts";
import { UsageError } from "../usage-error.ts";
import { type PointsOptions, runPoints } from "./bench-points.ts";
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
} from "./bench-run.ts";
import { type KafkaOption, kafkaOption } from "./kafka-option.ts";
import { byteSize, codecNames } from "./load-shape.ts";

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
    .description("a load of your own: throughput, waits, consumers, CPU and memory of the brokers");
  withReport(withLoad(command))
    .option("--partitions <n>", "of the topic", wholeNumber(1, 100_000), 6)
    .option("--replicas <n>", "of each partition (3, or as many as there are brokers)", wholeNumber(1, 1_000))
    .option("--depth <n>", "requests under way on each connection, without --rate", wholeNumber(1, 10_000), 1)
    .option("--duration <seconds>", "measured time of each turn", wholeNumber(1), 10)
    .option("--warmup <seconds>", "load before each turn's clock starts", wholeNumber(0), 5)
    .option("--brokers <n>", "of the cluster that is started for it", wholeNumber(1, 50), 3)
    .addOption(
      new Option(
        "--flush <policy>",
        "durable, unless the cluster runs already (Kafka: flush.messages=1)",
      ).choices(policies),
    )
    .option("--pairs <n>", "turns of each system (1; beside another system 3)", wholeNumber(1))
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
    .option("--record-size <bytes>", "of each record's value (KiB and MiB can be given)", size, 1_000)
    .addOption(
      new Option("--batch-size <bytes>", "as much as fits, before compression")
        .argParser(size)
        .default(presets.batchBytes)
        .conflicts("recordsPerBatch"),
    )
    .option("--records-per-batch <n>", "so many instead", wholeNumber(1, 1_000_000))
    .addOption(new Option("--codec <name>", "batches are compressed").choices(codecNames).default("none"))
    .option("--content <file>", "values are cut from this text (a table of flights)")
    .option(
      "--producers <n>",
      "each with a connection to every leader",
      wholeNumber(1, 10_000),
      presets.producers,
    )
    .option("--rate <n>", "records a second of all producers, instead of as many as it takes", wholeNumber(1))
    .option("--consumers <n>", "who read at the same time, each of them all of it", wholeNumber(0, 10_000), 0)
    .option("--group", "the consumers are one group and share it")
    .addOption(new Option("--acks <who>", "who has it first").choices(["all", "1", "0"]).default("all"));
}

/** Which systems are measured, and what becomes of the report. */
function withSystems(command: Command): void {
  command
    .option(
      "--system-warmup <seconds>",
      `load before the first turn, at most, until a system has settled (0; beside another ${warmupSeconds})`,
      wholeNumber(0),
    )
    .addOption(
      new Option("--against <host:port,...>", "the same load on this cluster, in turns").conflicts("kafka"),
    )
    .addOption(kafkaOption())
    .option(
      "--data <folder>",
      "of `ottla dev`: measure its cluster; else where data go for a while, on the disk to measure",
      tmpdir(),
    )
    .option("--built", "run the built package (npm run build) and not the sources")
    .option("--save <file>", "write the JSON there")
    .option("--report <file>", "write the tables as markdown there")
    .option("--json", "print JSON instead of tables");
}

function withReport(command: Command): Command {
  return command
    .option("--bootstrap <host:port,...>", "measure this cluster, Ottla's or Kafka's, and not one of its own")
    .option("--metrics <host:port,...>", "HTTP listeners of its brokers, by broker id, if they run elsewhere")
    .option("--title <text>", "of the report")
    .option("--name <text>", "what the report calls what is measured (Ottla)")
    .option("--against-name <text>", "what it calls the other system (Apache Kafka)")
    .option("--html <file>", "write the report as one page with charts there")
    .option("--progress", "show progress on standard error with --json too");
}

function size(text: string): number {
  const bytes = byteSize(text);
  if (bytes === null) {
    throw new InvalidArgumentError("it should be a number of bytes up to 100 MiB, like 1000, 16KiB or 1MiB.");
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
    .description("a heavy load for many minutes: rate over time, longest wait, leaders that moved");
  withReport(withLoad(command, heavy))
    .option("--partitions <n,...>", "of the topic, each measured for itself", counts, [6, 1_000])
    .option("--flush <policy,...>", "os, durable or both (Kafka: flush.messages=1 for durable)")
    .option("--replicas <n>", "of each partition (3, or as many as there are brokers)", wholeNumber(1, 1_000))
    .option("--depth <n>", "requests under way on each connection, without --rate", wholeNumber(1, 10_000), 5)
    .option("--duration <seconds>", "measured time of each turn", wholeNumber(1), 600)
    .option("--against-duration <seconds>", "of the other system's turns (as --duration)", wholeNumber(1))
    .option("--warmup <seconds>", "load before each turn's clock starts", wholeNumber(0), 5)
    .option("--pairs <n>", "turns of each system", wholeNumber(1), 1)
    .option(
      "--keep <mib>",
      "what each broker keeps of the topic, about: older segments go while it is written",
      wholeNumber(16),
      8_192,
    )
    .option("--brokers <n>", "of the cluster that is started for it", wholeNumber(1, 50), 3)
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
    .description("throughput of three replicas, 16 KiB batches, with more and more partitions")
    .option(
      "--list <n,...>",
      "how many; tells waits, CPU and memory too, and all from --record-size on is for it",
      partitionCounts,
    )
    .option("--partitions <n,...>", "how many, without --list", numbers, [10, 100, 1_000]);
  const shared = new Set(command.options);
  withReport(withLoad(command)).option("--replicas <n>", "of each partition (3)", wholeNumber(1, 1_000));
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
      ? `${names}: only with --list, which tells of loads that are described; give --list 1,6,24 too`
      : `${names}: not with --list; it says how many partitions there are, and --producers who writes`,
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
    throw new UsageError(`--list ${text}: it should be numbers of partitions of at least 1, like 1,6,24`);
  }
  return [...new Set(all)];
}
