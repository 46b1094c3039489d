// adapter: `ottla bench connect`: how fast a worker moves records, and its memory and startup time.
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { type ConnectShape, measureConnect } from "../../bench/connect.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { wholeNumber } from "../options/options.ts";
import { type BenchCommandOptions, runBench, withBench } from "./run.ts";

interface ConnectOptions extends BenchCommandOptions {
  lines?: number;
  passes?: number;
}

/** In the built package, this file is one level deeper, in dist/. */
const root = import.meta.url.endsWith(".ts") ? "../.." : "../../..";
const command = fileURLToPath(new URL(`${root}/bin/ottla.mjs`, import.meta.url));

export function addConnectBenchCommand(bench: Command): void {
  const count = wholeNumber(1);
  withBench(bench.command("connect"))
    .description("Connect: file source and sink throughput, worker memory and startup time")
    .option("--lines <n>", "number of 200-byte lines (2,000,000; with --quick 100,000)", count)
    .option("--passes <n>", "warm-up passes (6; with --quick 1)", count)
    .action(benchConnect);
}

function benchConnect(options: ConnectOptions, given: Command): Promise<void> {
  const { quick = false, built: isBuilt = false } = options;
  const shape: ConnectShape = {
    lines: options.lines ?? (quick ? 100_000 : 2_000_000),
    warmPasses: options.passes ?? (quick ? 1 : 6),
    command,
    isBuilt,
  };
  return runBench(
    options,
    given,
    async (bench, { startOttla, startKafka }) => {
      const clusters: BenchCluster[] = [await startOttla({ brokers: 1, settings: {} })];
      try {
        if (startKafka !== null) clusters.push(await startKafka({ brokers: 1, settings: {} }));
        return await measureConnect(bench, clusters, shape);
      } finally {
        await Promise.all(clusters.map((cluster) => cluster.stop()));
      }
    },
    false,
  );
}
