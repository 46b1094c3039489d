// adapter: measurements of `ottla bench` that start, kill and stop clusters of their own: start, memory,
// failover, stuck, catch-up, cleaning; and those of the npm package: import, testing.
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import type { Command } from "commander";
import type { CatchUpResult, CleaningResult } from "../../bench/background-work.ts";
import { type Systems, withSystems } from "../../bench/both-systems.ts";
import { type FailoverCase, failoverCases } from "../../bench/failover/cases.ts";
import {
  measureFailover,
  measureStuck,
  stopped,
  stuckDiskEnvironment,
  withoutDisk,
} from "../../bench/failover/failover.ts";
import { endOnSignals } from "../../bench/interruption.ts";
import type { BenchRow } from "../../bench/measure/row.ts";
import { measureImport, measureTestCluster, type PackageEntries } from "../../bench/package-costs.ts";
import { measureMemory, measureStart } from "../../bench/start.ts";
import { warmUpText } from "../../bench/warm-up.ts";
import { wholeNumber } from "../options/options.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import {
  type BenchCommandOptions,
  chosen,
  ottlaFrom,
  runBench,
  warmupSeconds,
  warmupText,
  withBench,
} from "./run.ts";

interface FreshOptions extends BenchCommandOptions {
  flush: string;
}

interface FailoverOptions extends FreshOptions {
  cases?: string;
  rounds?: number;
  kafkaRounds?: number;
  kafkaSession: (number | null)[];
  heavy?: boolean;
}

export function addFreshCommands(bench: Command): void {
  withOwnFlush(bench.command("start"))
    .description("time from process start to ready, and to the first acknowledged write")
    .option("--brokers <n,...>", "1, 3 or both", "1,3")
    .action(benchStart);
  withOwnFlush(bench.command("memory"))
    .description("resident memory of three brokers, idle and under load")
    .option("--settle <n>", "seconds to wait after startup (10; with --quick 2)", wholeNumber(0))
    .action((options: FreshOptions & { settle?: number }, command: Command) =>
      runBench(options, command, (one, systems) => {
        const idleMs = 1_000 * (options.settle ?? (options.quick ? 2 : 10));
        return measureMemory(one, systems, { idleMs, flush: options.flush });
      }),
    );
  withOwnFlush(bench.command("failover"))
    .description("longest producer stall when a broker is killed or stopped (uses --rounds, not --pairs)")
    .option("--cases <name,...>", `any of ${failoverCases.join(", ")} (all)`)
    .option("--rounds <n>", "rounds per case (20; with --quick 1)", wholeNumber(1))
    .option("--kafka-rounds <n>", "rounds per case for Kafka (5; with --quick 1)", wholeNumber(1))
    .option(
      "--kafka-session <ms|default,...>",
      "Kafka's broker.session.timeout.ms; each value is a separate comparison",
      sessions,
      [null, 1_500],
    )
    .option("--heavy", "use the load of `bench steady` instead of one record at a time")
    .action(benchFailover);
  withOwnFlush(bench.command("stuck"))
    .description("longest producer stall when a follower or its disk hangs")
    .action(benchStuck);
}

/** The flush policy applies to Ottla only. */
function withOwnFlush(command: Command): Command {
  return withBench(command).option(
    "--flush <policy>",
    "Ottla's flush policy; Kafka uses its default",
    "durable",
  );
}

function benchStart(options: FreshOptions & { brokers: string }, command: Command): Promise<void> {
  const brokers = chosen(options.brokers, ["1", "3"], "--brokers").map(Number);
  return runBench(options, command, async (bench, systems) => {
    const rows: BenchRow[] = [];
    const { flush, built: isBuilt = false } = options;
    for (const count of brokers) {
      rows.push(...(await measureStart(bench, systems, { brokers: count, isBuilt, flush })));
    }
    return rows;
  });
}

function benchFailover(options: FailoverOptions, command: Command): Promise<void> {
  const { quick = false, flush, rounds = quick ? 1 : 20, kafkaRounds = quick ? 1 : 5 } = options;
  const cases: FailoverCase[] = chosen(options.cases, failoverCases, "--cases");
  const { kafkaSession: kafkaSessionsMs, heavy: isLoaded = false } = options;
  return runBench(options, command, (bench, systems) =>
    measureFailover(bench, systems, { cases, rounds, kafkaRounds, flush, kafkaSessionsMs, isLoaded }),
  );
}

function benchStuck(options: FreshOptions, command: Command): Promise<void> {
  const wanted = { brokers: [3], flush: [options.flush] };
  return runBench(options, command, async (bench, systems) => {
    const rows: BenchRow[] = [];
    await withSystems(bench, systems, wanted, async ({ clusters, flush }) => {
      rows.push(...(await measureStuck(bench, clusters, stopped, flush)));
    });
    // Only Ottla's brokers can run with a disk that hangs.
    const alone: Systems = {
      ...systems,
      startOttla: (more) => systems.startOttla({ ...more, environment: stuckDiskEnvironment }),
      startKafka: null,
    };
    await withSystems(bench, alone, wanted, async ({ clusters, flush }) => {
      rows.push(...(await measureStuck(bench, clusters, withoutDisk, flush)));
    });
    return rows;
  });
}

function sessions(text: string): (number | null)[] {
  return text.split(",").map((one) => (one === "default" ? null : wholeNumber(100)(one)));
}

const isClone = import.meta.url.endsWith(".ts");

export function addPackageCommands(bench: Command): void {
  withBench(bench.command("import"))
    .description("CPU time to import ottla and ottla/testing")
    .action(({ kafka: _, against: __, ...options }: BenchCommandOptions, command: Command) => {
      const isBuilt = options.built ?? !isClone;
      const entries = isBuilt ? builtEntries() : sourceEntries;
      const what = isBuilt ? "the built package" : "the sources";
      return runBench(options, command, (one) => measureImport(one, entries, what), false);
    });
  withBench(bench.command("testing"))
    .description("time to start an in-process test cluster and to form groups in it")
    .action(({ kafka: _, against: __, ...options }: BenchCommandOptions, command: Command) =>
      runBench(options, command, measureTestCluster, false),
    );
}

const sourceEntries: PackageEntries = {
  ottla: new URL("../../client/index.ts", import.meta.url),
  "ottla/testing": new URL("../../testing/index.ts", import.meta.url),
};

/** The files that package.json exports. */
function builtEntries(): PackageEntries {
  const folder = new URL(isClone ? "../../dist/lib/" : "../../lib/", import.meta.url);
  const entries = { ottla: new URL("client.js", folder), "ottla/testing": new URL("testing.js", folder) };
  if (existsSync(entries.ottla)) return entries;
  throw new UsageError("--built: there is no build; run npm run build first");
}

interface CatchUpOptions {
  behind: number;
  rate: number;
  ottlaWarmup: number;
  json?: boolean;
}

export function addCatchUpCommand(bench: Command): void {
  bench
    .command("catch-up")
    .description("catch-up time of a lagging replica, and its effect on produce latency")
    .option("--behind <mib>", "the replica's lag, in MiB", wholeNumber(1), 1_024)
    .option("--rate <mb>", "load in MB/s", wholeNumber(1), 4)
    .option("--ottla-warmup <n>", warmupText, wholeNumber(0), warmupSeconds)
    .option("--json", "print JSON instead of tables")
    .action(benchCatchUp);
}

async function benchCatchUp(options: CatchUpOptions): Promise<void> {
  const { behind: behindMiB, rate: megabytesPerSecond, ottlaWarmup, json } = options;
  const warmupMs = 1_000 * ottlaWarmup;
  endOnSignals();
  const { measureCatchUp } = await import("../../bench/background-work.ts");
  const cluster = await ottlaFrom({ data: tmpdir(), isBuilt: false })({ brokers: 3, settings: {} });
  try {
    const result = await measureCatchUp(cluster, { behindMiB, megabytesPerSecond, warmupMs, progress });
    if (json) printJson(result);
    else showCatchUp(result);
  } finally {
    await cluster.stop();
  }
}

function showCatchUp(result: CatchUpResult): void {
  const { behindMiB, megabytesPerSecond, before, away, during, underLoadMs, plainCopyMs } = result;
  print(`a replica ${behindMiB} MiB behind; acks=all, ${megabytesPerSecond} MB/s in an open loop`);
  print(`${warmUpText(result.warmUp)}\n`);
  const rows = Object.entries({ "all in sync": before, "one away": away, "one catching up": during });
  const cells = rows.map(([name, row]) => [name, row.records, row.failed, row.p50Ms, row.p99Ms, row.maxMs]);
  print(`${table(["", "records", "failed", "p50 ms", "p99 ms", "max ms"], cells)}\n`);
  print(`in sync again after ${underLoadMs} ms; a plain copy takes ${plainCopyMs} ms`);
  const wait = ratio(during.p99Ms, before.p99Ms);
  const time = ratio(underLoadMs, plainCopyMs);
  print(`p99 ${wait} of before; time ${time} of a plain copy`);
}

function ratio(one: number, other: number): string {
  return other === 0 ? "?" : `${Math.round((one / other) * 100) / 100}x`;
}

interface CleaningCommandOptions {
  dirty: number;
  keys: number;
  rate: number;
  turns: number;
  seconds: number;
  ottlaWarmup?: number;
  quick?: boolean;
  json?: boolean;
}

export function addCleaningCommand(bench: Command): void {
  bench
    .command("cleaning")
    .description("produce latency with and without log compaction")
    .option("--dirty <mib>", "data to compact in each turn, in MiB per replica", wholeNumber(1), 512)
    .option("--keys <n>", "number of distinct keys", wholeNumber(1), 50_000)
    .option("--rate <mb>", "load in MB/s", wholeNumber(1), 4)
    .option("--turns <n>", "number of turns", wholeNumber(1), 5)
    .option("--seconds <n>", "seconds to measure without compaction in each turn", wholeNumber(1), 20)
    .option("--ottla-warmup <n>", `${warmupText} (${warmupSeconds}; with --quick 2)`, wholeNumber(0))
    .option("--quick", "run one short turn")
    .option("--json", "print JSON instead of tables")
    .action(benchCleaning);
}

async function benchCleaning(options: CleaningCommandOptions): Promise<void> {
  const { quick = false, keys, rate: megabytesPerSecond, json } = options;
  endOnSignals();
  const { measureCleaning } = await import("../../bench/background-work.ts");
  const settings = { "log.cleaner.backoff.ms": "500" };
  const cluster = await ottlaFrom({ data: tmpdir(), isBuilt: false })({ brokers: 3, settings });
  try {
    const result = await measureCleaning(cluster, {
      megabytesPerSecond,
      progress,
      // With a quick run's few records each key would occur once, and there would be nothing to clean.
      keys: quick ? Math.min(keys, 5_000) : keys,
      dirtyMiB: quick ? 40 : options.dirty,
      turns: quick ? 1 : options.turns,
      warmupMs: 1_000 * (options.ottlaWarmup ?? (quick ? 2 : warmupSeconds)),
      measureMs: 1_000 * (quick ? 2 : options.seconds),
    });
    if (json) printJson(result);
    else showCleaning(result);
  } finally {
    await cluster.stop();
  }
}

function showCleaning(result: CleaningResult): void {
  const { warmUp, dirtyMiB, keys, megabytesPerSecond, turns, p99Ratio } = result;
  print(`${dirtyMiB} MiB to clean, ${keys} keys; acks=all, ${megabytesPerSecond} MB/s in an open loop`);
  print(`${warmUpText(warmUp)}\n`);
  const cells = turns.map(({ quiet, cleaning, cleanedMs, beforeMiB, afterMiB }) => {
    const waits = [quiet.p50Ms, quiet.p99Ms, cleaning.p50Ms, cleaning.p99Ms];
    return [...waits, quiet.failed + cleaning.failed, cleanedMs, beforeMiB, afterMiB];
  });
  const heads = ["quiet p50 ms", "quiet p99 ms", "cleaning p50 ms", "cleaning p99 ms", "failed"];
  print(`${table([...heads, "cleaned in ms", "MiB before", "MiB after"], cells)}\n`);
  print(`p99 while cleaning ${p99Ratio}x of quiet (median of ${turns.length} turns)`);
}
