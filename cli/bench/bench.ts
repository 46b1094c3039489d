// adapter: `ottla bench`: figures of this machine, for Ottla alone or in turns with Apache Kafka, as tables
// or JSON. Progress goes to stderr.
import type { Command } from "commander";
import { measureCeilings } from "../../bench/ceilings/ceilings.ts";
import { fetching, measureEndToEnd, measureFetch } from "../../bench/fetch.ts";
import type { BenchRow } from "../../bench/measure/row.ts";
import { measureIdle, measureMany } from "../../bench/partitions.ts";
import { type BatchName, measureLatency, measureThroughput } from "../../bench/produce.ts";
import { wholeNumber } from "../options/options.ts";
import { addAllCommand } from "./all.ts";
import { addConnectBenchCommand } from "./connect.ts";
import { addConsoleBenchCommand } from "./console.ts";
import { addCoresCommand } from "./cores.ts";
import { addGroupsCommand } from "./groups.ts";
import { addPartitionsCommand, addRunCommand, addSteadyCommand } from "./load.ts";
import {
  addCatchUpCommand,
  addCleaningCommand,
  addFreshCommands,
  addPackageCommands,
} from "./own-clusters.ts";
import {
  type BenchCommandOptions,
  chosen,
  numbers,
  policies,
  runRounds,
  withBench,
  withFlush,
} from "./run.ts";
import { addSecurityCommand } from "./security.ts";
import { addStreamsBenchCommand } from "./streams.ts";
import { addTransactionsCommand } from "./transactions.ts";
import { checkUnusedFlags } from "./unused-flags.ts";
import { addWorkCommand } from "./work.ts";

interface ProduceOptions extends BenchCommandOptions {
  replicas?: string;
  flush?: string;
  batch?: string;
  partitions: number;
  rate?: number;
}

const batchNames: readonly BatchName[] = ["16", "64", "single"];

export function addBenchCommand(program: Command): void {
  const bench = program
    .command("bench")
    .description("benchmark Ottla on this machine, alone or compared with Apache Kafka")
    .hook("preAction", (_, command) => checkUnusedFlags(command));
  addRunCommand(bench);
  addSteadyCommand(bench);
  withShapes(bench.command("produce"))
    .description("maximum produce throughput")
    .action((options: ProduceOptions, command: Command) =>
      runShapes(options, command, "1,3", measureThroughput),
    );
  withShapes(bench.command("latency"))
    .description("produce latency at a fixed rate, counted from when each request was due")
    .option(
      "--rate <n>",
      "requests per second (default: half of the slower system's maximum)",
      wholeNumber(1),
    )
    .action((options: ProduceOptions, command: Command) =>
      runShapes(options, command, "3", (one, clusters, shape) =>
        measureLatency(one, clusters, shape, options.rate ?? null),
      ),
    );
  withShapes(bench.command("ceilings"))
    .description("throughput compared with minimal TCP and gRPC programs (flush policy os)")
    .action(({ kafka: _, against: __, ...options }: ProduceOptions, command: Command) =>
      runShapes({ ...options, flush: "os" }, command, "1,3", (one, [ottla], shape) =>
        measureCeilings(one, ottla!, shape, options.data),
      ),
    );
  addSteadyCommands(bench);
  addPartitionsCommand(bench);
  addFreshCommands(bench);
  addPackageCommands(bench);
  addGroupsCommand(bench);
  addTransactionsCommand(bench);
  addSecurityCommand(bench);
  addCoresCommand(bench);
  addConsoleBenchCommand(bench);
  addStreamsBenchCommand(bench);
  addConnectBenchCommand(bench);
  addCatchUpCommand(bench);
  addCleaningCommand(bench);
  addWorkCommand(bench);
  addAllCommand(bench);
  for (const command of bench.commands) command.exitOverride();
}

function withShapes(command: Command): Command {
  return withBench(command)
    .option("--replicas <n,...>", "1 (acks=1), 3 (acks=all) or both")
    .option("--flush <policy,...>", "os, durable or both (Kafka: flush.messages=1 for durable)")
    .option("--batch <size,...>", "16, 64 (KiB of 1 KiB records) or single (one 1 KiB record per request)")
    .option("--partitions <n>", "number of partitions", wholeNumber(1), 6);
}

async function runShapes(
  options: ProduceOptions,
  command: Command,
  replicasDefault: string,
  measure: typeof measureThroughput,
): Promise<void> {
  const brokers = chosen(options.replicas ?? replicasDefault, ["1", "3"], "--replicas").map(Number);
  const batch = chosen(options.batch, batchNames, "--batch");
  await runRounds(
    options,
    command,
    { brokers, flush: chosen(options.flush, policies, "--flush") },
    async (bench, round) => {
      const rows: BenchRow[] = [];
      for (const one of batch) {
        const { flush, clusters, brokers: replicas } = round;
        const shape = { batch: one, replicas, partitions: options.partitions, flush };
        rows.push(...(await measure(bench, clusters, shape)));
      }
      return rows;
    },
  );
}

interface FlushOptions extends BenchCommandOptions {
  flush?: string;
}

interface FetchOptions extends FlushOptions {
  fill: number;
}

function addSteadyCommands(bench: Command): void {
  withFlush(bench.command("fetch"), "os")
    .description("fetch throughput of one consumer, from the page cache")
    .option("--fill <mib>", "size of the partition, in MiB", wholeNumber(1), 256)
    .action(benchFetch);
  withFlush(bench.command("end-to-end"), "os,durable")
    .description("latency from producer to consumer at a fixed rate")
    .option("--replicas <n,...>", "1 (acks=1), 3 (acks=all) or both", "1,3")
    .option("--partitions <n>", "number of partitions", wholeNumber(1), 6)
    .option("--rate <n>", "records per second; both systems must be able to sustain it", wholeNumber(1), 250)
    .action(benchEndToEnd);
  withFlush(bench.command("many"), "os,durable")
    .description("time to create many partitions and write one record to each")
    .option("--partitions <n>", "number of partitions", wholeNumber(1), 1_000)
    .action((options: FlushOptions & { partitions: number }, command: Command) => {
      const wanted = { brokers: [3], flush: chosen(options.flush, policies, "--flush") };
      const { partitions } = options;
      return runRounds(options, command, wanted, (one, { flush, clusters }) =>
        measureMany(one, clusters, { partitions, replicas: 3, flush }),
      );
    });
  withFlush(bench.command("idle"), "durable")
    .description("CPU use of three idle brokers (--seconds defaults to 20)")
    .option("--partitions <n,...>", "partition counts to measure", numbers, [0, 100, 1_000])
    .option("--settle <n>", "seconds to wait before measuring (10; with --quick 2)", wholeNumber(0))
    .action(benchIdle);
}

interface EndToEndOptions extends FlushOptions {
  replicas: string;
  partitions: number;
  rate: number;
}

function benchEndToEnd(options: EndToEndOptions, command: Command): Promise<void> {
  const { partitions, rate } = options;
  const brokers = chosen(options.replicas, ["1", "3"], "--replicas").map(Number);
  const wanted = { brokers, flush: chosen(options.flush, policies, "--flush") };
  return runRounds(options, command, wanted, (one, { flush, clusters, brokers: replicas }) =>
    measureEndToEnd(one, clusters, { partitions, replicas, flush }, rate),
  );
}

interface IdleOptions extends FlushOptions {
  partitions: number[];
  settle?: number;
}

function benchIdle(options: IdleOptions, command: Command): Promise<void> {
  const { quick = false, partitions, settle = quick ? 2 : 10 } = options;
  const seconds = options.seconds ?? (quick ? 2 : 20);
  const wanted = { brokers: [3], flush: chosen(options.flush, policies, "--flush") };
  return runRounds({ ...options, seconds }, command, wanted, (one, { flush, clusters }) =>
    measureIdle(one, clusters, { partitions, settleMs: settle * 1_000, flush }),
  );
}

function benchFetch(options: FetchOptions, command: Command): Promise<void> {
  const sizes = [2 ** 20, 65_536];
  const shapeOf = (bytesMax: number, flush: string) => ({ bytesMax, mebibytes: options.fill, flush });
  const warmLoads = sizes.map((bytesMax) => fetching(shapeOf(bytesMax, "os")));
  const wanted = { brokers: [1], flush: chosen(options.flush, policies, "--flush"), warmLoads };
  return runRounds(options, command, wanted, async (bench, { flush, clusters }) => {
    const rows: BenchRow[] = [];
    for (const bytesMax of sizes)
      rows.push(...(await measureFetch(bench, clusters, shapeOf(bytesMax, flush))));
    return rows;
  });
}
