// The benchmarks of what runs beside the brokers: clients, Streams, Connect, the mirror, the console and the
// packages.
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { startCold } from "../../bench/both-systems.ts";
import { measureChecksum } from "../../bench/checksum.ts";
import { measureNodeClients, peerVersions } from "../../bench/clients/clients.ts";
import { type Bench, inSequence } from "../../bench/compare.ts";
import { measureConnect } from "../../bench/connect.ts";
import { measureConsole } from "../../bench/console.ts";
import type { BenchRow } from "../../bench/measure/row.ts";
import { measureMirror } from "../../bench/mirror.ts";
import { measureImport, measureTestCluster, type PackageEntries } from "../../bench/package-costs.ts";
import { measureStreams } from "../../bench/streams.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { fixedPasses } from "../../bench/warm-up.ts";
import { launcher } from "../launch/broker-process.ts";
import { wholeNumber } from "../options/options.ts";
import { UsageError } from "../usage-error.ts";
import { runBench } from "./measure.ts";
import { type BenchCommandOptions, numbers, type Options, withBench } from "./options.ts";

const isClone = import.meta.url.endsWith(".ts");
const count = wholeNumber(1);

export function addApplicationCommands(bench: Command): void {
  withBench(bench.command("clients"))
    .description("Ottla's client and ottla/kafkajs beside kafkajs and @platformatic/kafka")
    .option("--messages <n>", "messages that the consumers read (500,000; with --quick 20,000)", count)
    .action(benchClients);
  withBench(bench.command("streams"))
    .description("Streams: stateless map, count by key, and time to the first result")
    .option("--records <n>", "records per pass (2,000,000; with --quick 200,000)", count)
    .option("--keys <n>", "number of distinct keys", count, 10_000)
    .option("--partitions <n>", "number of partitions", count, 4)
    .option("--passes <n>", "warm-up passes per case (12; with --quick 1)", count)
    .action(benchStreams);
  withBench(bench.command("connect"))
    .description("Connect: file source and sink throughput, worker memory and startup time")
    .option("--lines <n>", "number of 200-byte lines (2,000,000; with --quick 100,000)", count)
    .option("--passes <n>", "warm-up passes (6; with --quick 1)", count)
    .action((options: Options<{ lines?: number; passes?: number }>, command: Command) => {
      const { quick, lines = quick ? 100_000 : 2_000_000, passes = quick ? 1 : 6, built = false } = options;
      const shape = { lines, warmUp: fixedPasses(passes), command: launcher, isBuilt: built };
      return onOneBroker(options, command, (one, clusters) => measureConnect(one, clusters, shape));
    });
  withBench(bench.command("mirror"))
    .description("the mirror: copy rate, memory and promotion time; with --kafka, beside MirrorMaker 2")
    .option("--records <n>", "number of 1,000-byte records (1,000,000; with --quick 300,000)", count)
    .option("--partitions <n,...>", "partition counts (6,1000; with --quick 6)", numbers(1))
    .action(benchMirror);
  withBench(bench.command("console"))
    .description("the web console: time to list topics and groups, and search speed")
    .option("--names <n>", "number of topics, and of groups (1,000; with --quick 50)", count)
    .option("--records <n>", "number of records to search (1,000,000; with --quick 50,000)", count)
    .action((options: Options<{ names?: number; records?: number }>, command: Command) => {
      if (options.against !== undefined)
        throw new UsageError("bench console fills clusters of its own, so use --kafka instead of --against");
      const { quick, names = quick ? 50 : 1_000, records = quick ? 50_000 : 1_000_000 } = options;
      const shape = { names, records, command: launcher, isBuilt: options.built ?? false };
      return onOneBroker(options, command, (one, clusters) => measureConsole(one, clusters, shape));
    });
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
  withBench(bench.command("checksum"))
    .description("speed of the CRC-32C library that verifies every batch, beside Node's zlib.crc32")
    .action(({ kafka: _, against: __, ...options }: BenchCommandOptions, command: Command) =>
      runBench(options, command, measureChecksum, false),
    );
}

function benchClients(options: Options<{ messages?: number }>, command: Command): Promise<void> {
  peerVersions();
  const { quick, messages = quick ? 20_000 : 500_000, built: isBuilt = false } = options;
  const work: Parameters<typeof runBench>[2] = (bench, systems) =>
    inSequence(systems, async (system) => {
      await using cluster = await startCold(system, "os", { brokers: 1 });
      return await measureNodeClients(bench, cluster, { messages, isBuilt });
    });
  return runBench(options, command, work, false);
}

function benchStreams(
  options: Options<{ records?: number; keys: number; partitions: number; passes?: number }>,
  command: Command,
): Promise<void> {
  const { quick, keys, partitions, records = quick ? 200_000 : 2_000_000, passes = quick ? 1 : 12 } = options;
  const shape = { records, keys, partitions, warmUp: fixedPasses(passes), isBuilt: options.built ?? false };
  // Both systems delete old results while new ones are written, so that the disk does not fill.
  const settings = { "log.retention.check.interval.ms": "1000" };
  return onOneBroker(options, command, (bench, clusters) => measureStreams(bench, clusters, shape), settings);
}

function benchMirror(
  options: Options<{ records?: number; partitions?: number[] }>,
  command: Command,
): Promise<void> {
  if (options.against !== undefined)
    throw new UsageError("bench mirror fills a source of its own, so use --kafka instead of --against");
  const { quick, records = quick ? 300_000 : 1_000_000, partitions = quick ? [6] : [6, 1_000] } = options;
  const shape = { records, partitions, command: launcher, isBuilt: options.built ?? false };
  const work: Parameters<typeof runBench>[2] = async (bench, [ottla, kafka]) => {
    await using source = await (kafka ?? ottla).start({ brokers: 1 });
    return await measureMirror(bench, source, ottla.start, shape);
  };
  return runBench(options, command, work, false);
}

/** Starts one broker of each system. The applications do the warm-up themselves. */
function onOneBroker(
  options: BenchCommandOptions,
  command: Command,
  measure: (bench: Bench, clusters: readonly BenchCluster[]) => Promise<BenchRow[]>,
  settings: Record<string, string> = {},
): Promise<void> {
  const work: Parameters<typeof runBench>[2] = async (bench, systems) => {
    await using stack = new AsyncDisposableStack();
    const clusters = await inSequence(systems, async ({ start }) =>
      stack.use(await start({ brokers: 1, settings })),
    );
    return await measure(bench, clusters);
  };
  return runBench(options, command, work, false);
}

const sourceEntries: PackageEntries = {
  ottla: new URL("../../../client/index.ts", import.meta.url),
  "ottla/testing": new URL("../../../testing/index.ts", import.meta.url),
};

/** The files that package.json exports. */
function builtEntries(): PackageEntries {
  const folder = new URL(isClone ? "../../../dist/" : "../../../", import.meta.url);
  const entries = {
    ottla: new URL("client/index.js", folder),
    "ottla/testing": new URL("testing/index.js", folder),
  };
  if (existsSync(entries.ottla)) return entries;
  throw new UsageError("--built: there is no build; run npm run build first");
}
