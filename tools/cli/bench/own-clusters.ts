// The benchmarks that start, kill or stop brokers: failover, start, memory, stuck, and the
// background work of catch-up and cleaning.
import { tmpdir } from "node:os";
import type { Command } from "commander";
import {
  type CatchUpResult,
  type CleaningResult,
  measureCatchUp,
  measureCleaning,
} from "../../bench/background-work.ts";
import { withSystems } from "../../bench/both-systems.ts";
import { type Bench, inSequence } from "../../bench/compare.ts";
import {
  failoverCases,
  measureFailover,
  measureStuck,
  stopped,
  stuckDiskEnvironment,
  withoutDisk,
} from "../../bench/failover/failover.ts";
import { endOnSignals } from "../../bench/interruption.ts";
import { measureMemory, measureStart } from "../../bench/start.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { type WarmUp, warmUpText } from "../../bench/warm-up.ts";
import { wholeNumber } from "../options/options.ts";
import { print, printJson, table } from "../output/print.ts";
import { benchOf, runBench } from "./measure.ts";
import {
  type BenchCommandOptions,
  chosen,
  type Options,
  warmupSeconds,
  warmupText,
  withOwnFlush,
} from "./options.ts";
import { systemsOf } from "./systems.ts";

interface FailoverOptions {
  cases?: string;
  rounds?: number;
  kafkaRounds?: number;
  kafkaSession: (number | null)[];
  heavy?: boolean;
}

export function addFailoverCommand(bench: Command): void {
  const sessions = (text: string): (number | null)[] =>
    text.split(",").map((one) => (one === "default" ? null : wholeNumber(100)(one)));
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
}

function benchFailover(options: Options<FailoverOptions>, command: Command): Promise<void> {
  const { quick = false, flush, rounds = quick ? 1 : 20, kafkaRounds = quick ? 1 : 5 } = options;
  const cases = chosen(options.cases, failoverCases, "--cases");
  const { kafkaSession: kafkaSessionsMs, heavy: isLoaded = false } = options;
  return runBench(options, command, (bench, systems) =>
    measureFailover(bench, systems, { cases, rounds, kafkaRounds, flush, kafkaSessionsMs, isLoaded }),
  );
}

export function addRestartCommands(bench: Command): void {
  withOwnFlush(bench.command("start"))
    .description("time from process start to ready, and to the first acknowledged write")
    .option("--brokers <n,...>", "1, 3 or both", "1,3")
    .action((options: Options<{ brokers: string }>, command: Command) => {
      const counts = chosen(options.brokers, ["1", "3"], "--brokers").map(Number);
      const { flush, built: isBuilt = false } = options;
      return runBench(options, command, (one, systems) =>
        inSequence(counts, (brokers) => measureStart(one, systems, { brokers, isBuilt, flush })),
      );
    });
  withOwnFlush(bench.command("memory"))
    .description("resident memory of three brokers, idle and under load")
    .option("--settle <n>", "seconds to wait after startup (10; with --quick 2)", wholeNumber(0))
    .action((options: Options<{ settle?: number }>, command: Command) => {
      const { flush, quick, settle = quick ? 2 : 10 } = options;
      return runBench(options, command, (one, systems) =>
        measureMemory(one, systems, { idleMs: 1_000 * settle, flush }),
      );
    });
  withOwnFlush(bench.command("stuck"))
    .description("longest producer stall when a follower or its disk hangs")
    .action(benchStuck);
  bench
    .command("catch-up")
    .description("catch-up time of a lagging replica, and its effect on produce latency")
    .option("--behind <mib>", "the replica's lag, in MiB", wholeNumber(1), 1_024)
    .option("--rate <mb>", "load in MB/s", wholeNumber(1), 4)
    .option("--ottla-warmup <n>", warmupText, wholeNumber(0), warmupSeconds)
    .option("--json", "print JSON instead of tables")
    .action((options: { behind: number; rate: number; ottlaWarmup: number; json?: boolean }) => {
      const shape = { behindMiB: options.behind, megabytesPerSecond: options.rate };
      return runAlone(options, {}, (one, cluster) => measureCatchUp(one, cluster, shape), showCatchUp);
    });
  bench
    .command("cleaning")
    .description("produce latency with and without log compaction")
    .option("--dirty <mib>", "data to compact in each run, in MiB per replica", wholeNumber(1), 512)
    .option("--keys <n>", "number of distinct keys", wholeNumber(1), 50_000)
    .option("--rate <mb>", "load in MB/s", wholeNumber(1), 4)
    .option("--turns <n>", "number of runs", wholeNumber(1), 5)
    .option("--seconds <n>", "seconds to measure without compaction in each run", wholeNumber(1), 20)
    .option("--ottla-warmup <n>", `${warmupText} (${warmupSeconds}; with --quick 2)`, wholeNumber(0))
    .option("--quick", "make one short run")
    .option("--json", "print JSON instead of tables")
    .action(benchCleaning);
}

function benchStuck(options: Options, command: Command): Promise<void> {
  const wanted = { brokers: [3], flush: [options.flush] };
  const hanging = { ...wanted, environment: stuckDiskEnvironment };
  return runBench(options, command, async (bench, systems) => [
    ...(await withSystems(bench, systems, wanted, ({ clusters, flush }) =>
      measureStuck(bench, clusters, stopped, flush),
    )),
    // Only Ottla's brokers can run with a disk that hangs.
    ...(await withSystems(bench, [systems[0]], hanging, ({ clusters, flush }) =>
      measureStuck(bench, clusters, withoutDisk, flush),
    )),
  ]);
}

/** Measures three warm brokers of Ottla, for a benchmark that has a report of its own. */
async function runAlone<Result extends object>(
  options: Partial<BenchCommandOptions>,
  settings: Record<string, string>,
  measure: (bench: Bench, cluster: BenchCluster) => Promise<Result>,
  show: (result: Result, warmUp: WarmUp) => void,
): Promise<void> {
  endOnSignals();
  const bench = benchOf(options);
  const wanted = { brokers: [3], flush: ["durable"], settings };
  await withSystems(bench, systemsOf({ ...options, data: tmpdir() }), wanted, async ({ clusters }) => {
    const result = await measure(bench, clusters[0]!);
    const warmUp = bench.warmUps[0]!;
    if (options.json) printJson({ warmUp, ...result });
    else show(result, warmUp);
    return [];
  });
}

function showCatchUp(result: CatchUpResult, warmUp: WarmUp): void {
  const { behindMiB, megabytesPerSecond, before, away, during, underLoadMs, plainCopyMs } = result;
  print(`a replica ${behindMiB} MiB behind; acks=all, ${megabytesPerSecond} MB/s in an open loop`);
  print(`${warmUpText(warmUp)}\n`);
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

type CleaningOptions = Partial<BenchCommandOptions> & Record<"dirty" | "keys" | "rate" | "turns", number>;

function benchCleaning(options: CleaningOptions): Promise<void> {
  const { quick = false, keys, rate: megabytesPerSecond } = options;
  // With a quick run's few records each key would occur once, and there would be nothing to clean.
  const size = quick ? { keys: Math.min(keys, 5_000), dirtyMiB: 40 } : { keys, dirtyMiB: options.dirty };
  return runAlone(
    { ...options, ...(quick ? { pairs: 1, seconds: 2 } : { pairs: options.turns }) },
    { "log.cleaner.backoff.ms": "500" },
    (bench, cluster) => measureCleaning(bench, cluster, { ...size, megabytesPerSecond }),
    showCleaning,
  );
}

function showCleaning(result: CleaningResult, warmUp: WarmUp): void {
  const { dirtyMiB, keys, megabytesPerSecond, turns: runs, p99Ratio } = result;
  print(`${dirtyMiB} MiB to clean, ${keys} keys; acks=all, ${megabytesPerSecond} MB/s in an open loop`);
  print(`${warmUpText(warmUp)}\n`);
  const cells = runs.map(({ quiet, cleaning, cleanedMs, beforeMiB, afterMiB }) => {
    const waits = [quiet.p50Ms, quiet.p99Ms, cleaning.p50Ms, cleaning.p99Ms];
    return [...waits, quiet.failed + cleaning.failed, cleanedMs, beforeMiB, afterMiB];
  });
  const heads = ["quiet p50 ms", "quiet p99 ms", "cleaning p50 ms", "cleaning p99 ms", "failed"];
  print(`${table([...heads, "cleaned in ms", "MiB before", "MiB after"], cells)}\n`);
  print(`p99 while cleaning ${p99Ratio}x of quiet (median of ${runs.length} runs)`);
}
