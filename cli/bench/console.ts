// adapter: `ottla bench console`: how fast the web console lists and searches.
import type { Command } from "commander";
import { measureConsole } from "../../bench/console.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { launcher } from "../launch/broker-process.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { type BenchCommandOptions, runBench, withBench } from "./run.ts";

interface ConsoleOptions extends BenchCommandOptions {
  names?: number;
  records?: number;
}

export function addConsoleBenchCommand(bench: Command): void {
  withBench(bench.command("console"))
    .description("the web console: time to list topics and groups, and search speed")
    .option("--names <n>", "number of topics, and of groups (1,000; with --quick 50)", wholeNumber(1))
    .option("--records <n>", "number of records to search (1,000,000; with --quick 50,000)", wholeNumber(1))
    .action(benchConsole);
}

function benchConsole(options: ConsoleOptions, command: Command): Promise<void> {
  if (options.against !== undefined)
    throw new UsageError("bench console fills clusters of its own, so use --kafka instead of --against");
  const shape = {
    names: options.names ?? (options.quick ? 50 : 1_000),
    records: options.records ?? (options.quick ? 50_000 : 1_000_000),
    command: launcher,
    isBuilt: options.built ?? false,
  };
  return runBench(
    options,
    command,
    async (bench, { startOttla, startKafka }) => {
      const clusters: BenchCluster[] = [await startOttla({ brokers: 1, settings: {} })];
      try {
        if (startKafka !== null) clusters.push(await startKafka({ brokers: 1, settings: {} }));
        return await measureConsole(bench, clusters, shape);
      } finally {
        await Promise.all(clusters.map((cluster) => cluster.stop()));
      }
    },
    false,
  );
}
