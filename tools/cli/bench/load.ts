// `ottla bench run | steady | partitions`: user-defined loads, on a new or a running cluster, alone
// or compared with another system.
import { type Command, InvalidArgumentError, Option } from "commander";
import { measurePartitions } from "../../bench/partitions.ts";
import { withConnection } from "../options/connection.ts";
import { withHttpAccess } from "../options/http-access.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { byteSize, codecNames } from "./load-shape.ts";
import { runRounds } from "./measure.ts";
import {
  flushOf,
  flushText,
  numbers,
  type Options,
  policies,
  warmupSeconds,
  withFlush,
  withSystemOptions,
} from "./options.ts";
import { type PointsOptions, runPoints } from "./points.ts";

interface TimedOptions extends PointsOptions {
  brokers: number;
  flush?: string;
  duration: number;
  systemWarmup?: number;
}

export function addRunCommand(bench: Command): void {
  const flush =
    "flush policy (durable, or that of a running cluster); for Kafka, durable is flush.messages=1";
  const command = bench
    .command("run")
    .description("measure throughput, latency, CPU and memory under a load that you describe")
    .option("--partitions <n>", "number of partitions", wholeNumber(1, 100_000), 6)
    .addOption(new Option("--flush <policy>", flush).choices(policies))
    .option("--pairs <n>", "runs per system (1; 3 in a comparison)", wholeNumber(1));
  withTimedLoad(withLoad(command), { depth: 1, duration: 10 }).action(
    (options: TimedOptions & { partitions: number }) =>
      runPoints(timed(options), command, {
        title: "Throughput and waits",
        partitions: [options.partitions],
        flush: options.flush === undefined ? null : [options.flush],
        flushPreset: ["durable"],
        brokers: options.brokers,
      }),
  );
}

type SteadyOptions = TimedOptions & { partitions: number[]; againstDuration?: number; keep: number };

export function addSteadyCommand(bench: Command): void {
  const otherDuration = "measured seconds for the other system (default: --duration)";
  const command = bench
    .command("steady")
    .description("sustained heavy load: throughput over time, worst latency and leader changes")
    .option(
      "--partitions <n,...>",
      "partition counts, each measured separately",
      numbers(1, 100_000),
      [6, 1_000],
    )
    .option("--flush <policy,...>", flushText)
    .option("--pairs <n>", "runs per system", wholeNumber(1), 1)
    .option("--against-duration <seconds>", otherDuration, wholeNumber(1))
    .option("--keep <mib>", "about how much of the topic each broker retains", wholeNumber(16), 8_192);
  withLoad(command, { batchBytes: 65_536, producers: 12 });
  withTimedLoad(command, { depth: 5, duration: 600 }).action((options: SteadyOptions) =>
    runPoints(timed(options), command, {
      title: "Under a heavy load for a long time",
      partitions: options.partitions,
      flush: options.flush === undefined ? null : flushOf(options),
      flushPreset: policies,
      brokers: options.brokers,
      otherSeconds: options.againstDuration,
      steady: { keptBytes: options.keep * 2 ** 20 },
    }),
  );
}

/** The options that `run` and `steady` share. */
function withTimedLoad(command: Command, { depth, duration }: { depth: number; duration: number }): Command {
  const texts = {
    replicas: "replication factor (3, or the number of brokers if that is less)",
    depth: "requests in flight per connection, unless --rate is given",
    warmup: `time limit for the warm-up of each system (0; ${warmupSeconds} in a comparison)`,
    data: "where to keep temporary data; or the folder of a running `ottla dev`, to measure that cluster",
  };
  command
    .option("--replicas <n>", texts.replicas, wholeNumber(1, 1_000))
    .option("--depth <n>", texts.depth, wholeNumber(1, 10_000), depth)
    .option("--duration <seconds>", "measured seconds per run", wholeNumber(1), duration)
    .option("--warmup <seconds>", "unmeasured load before each run", wholeNumber(0), 5)
    .option("--brokers <n>", "number of brokers to start", wholeNumber(1, 50), 3)
    .option("--system-warmup <seconds>", texts.warmup, wholeNumber(0));
  return withSystemOptions(withReport(command), texts.data);
}

/** Translates them into the options of the other benchmarks. */
function timed(options: TimedOptions): PointsOptions {
  const isAlone = options.against === undefined && options.kafka === undefined;
  const { duration, pairs = isAlone ? 1 : 3, systemWarmup = isAlone ? 0 : warmupSeconds } = options;
  return { ...options, pairs, seconds: duration, ottlaWarmup: systemWarmup, kafkaWarmup: systemWarmup };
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

type PartitionsOptions = Options<PointsOptions & { partitions: number[]; list?: number[] }>;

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
      numbers(0),
      [10, 100, 1_000],
    );
  const shared = new Set(command.options);
  const ofPrepared = withLoad(command).options.filter((option) => !shared.has(option));
  const events = new Option(
    "--events",
    "send keyed 200-byte JSON events through a producer with default settings, instead of prepared batches",
  ).conflicts([...ofPrepared.map((option) => option.attributeName()), "depth"]);
  withReport(command.addOption(events)).option(
    "--replicas <n>",
    "replication factor (3)",
    wholeNumber(1, 1_000),
  );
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
  const flush = flushOf(options);
  if (list === undefined) {
    return runRounds(options, command, { brokers: [3], flush }, (bench, round) =>
      measurePartitions(bench, round.clusters, { partitions, flush: round.flush }),
    );
  }
  return runPoints(options, command, {
    title: "Throughput against the number of partitions",
    partitions: list,
    flush: command.getOptionValueSource("flush") === "default" ? null : flush,
    flushPreset: flush,
    brokers: 3,
  });
}

function partitionCounts(text: string): number[] {
  const all = numbers(0)(text);
  if (all.some((count) => count < 1)) {
    throw new UsageError(`--list ${text}: expected partition counts of at least 1, such as 1,6,24`);
  }
  return [...new Set(all)];
}
