// adapter: `ottla bench streams`: how fast an application processes records.
import type { Command } from "commander";
import { measureStreams, type StreamsShape } from "../../bench/streams.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { wholeNumber } from "../options/options.ts";
import { type BenchCommandOptions, runBench, withBench } from "./run.ts";

interface StreamsOptions extends BenchCommandOptions {
  records?: number;
  keys: number;
  partitions: number;
  passes?: number;
}

/** Results are deleted while others are written, in both systems. */
const settings = { "log.retention.check.interval.ms": "1000" };

export function addStreamsBenchCommand(bench: Command): void {
  const count = wholeNumber(1);
  withBench(bench.command("streams"))
    .description("Streams: stateless map, count by key, and time to the first result")
    .option("--records <n>", "records per pass (2,000,000; with --quick 200,000)", count)
    .option("--keys <n>", "number of distinct keys", count, 10_000)
    .option("--partitions <n>", "number of partitions", count, 4)
    .option("--passes <n>", "warm-up passes per case (12; with --quick 1)", count)
    .action(benchStreams);
}

function benchStreams(options: StreamsOptions, command: Command): Promise<void> {
  const { quick = false, keys, partitions } = options;
  const shape: StreamsShape = {
    records: options.records ?? (quick ? 200_000 : 2_000_000),
    keys,
    partitions,
    warmPasses: options.passes ?? (quick ? 1 : 12),
    isBuilt: options.built ?? false,
  };
  return runBench(
    options,
    command,
    async (bench, { startOttla, startKafka }) => {
      const clusters: BenchCluster[] = [await startOttla({ brokers: 1, settings })];
      try {
        if (startKafka !== null) clusters.push(await startKafka({ brokers: 1, settings }));
        return await measureStreams(bench, clusters, shape);
      } finally {
        await Promise.all(clusters.map((cluster) => cluster.stop()));
      }
    },
    false,
  );
}
