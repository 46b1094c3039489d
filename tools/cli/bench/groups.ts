// `ottla bench groups`: rebalances, commits, loading of offsets, idle groups, and the rate at which
// groups read.
import type { Command } from "commander";
import { withSystems } from "../../bench/both-systems.ts";
import { type Bench, inSequence } from "../../bench/compare.ts";
import {
  loadingCluster,
  measureCommits,
  measureCoordinator,
  measureIdleGroups,
  measureLoading,
} from "../../bench/groups/coordinator.ts";
import { type GroupBench, type Move, measureMoves } from "../../bench/groups/moves.ts";
import { measureClients, measureGroupRate, type RateShape, rateName } from "../../bench/groups/rate.ts";
import type { BenchRow } from "../../bench/measure/row.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { wholeNumber } from "../options/options.ts";
import { checkFiles, writeFiles } from "../output/print.ts";
import { type ChartSeries, chartFile } from "./chart.ts";
import { runBench } from "./measure.ts";
import { type BenchCommandOptions, chosen, numbers, withOwnFlush } from "./options.ts";

const moves: readonly Move[] = ["start", "join", "leave", "kill", "growth"];
const steady = ["coordinator", "commits", "idle", "rate", "clients"] as const;
const cases = [...moves, ...steady, "loading"] as const;
const protocols = ["classic", "cooperative", "consumer"] as const;

interface GroupsOptions extends BenchCommandOptions {
  cases?: string;
  protocols: string;
  flush: string;
  members?: number;
  partitions?: number;
  replicas: number;
  session?: number;
  commitGroups?: number;
  commitRate?: number;
  pipeline: number;
  idleGroups?: number;
  loadGroups?: number;
  loadPartitions?: number;
  fill?: number;
  consumers: number[];
  ratePartitions?: number[];
  plot?: string;
}

export function addGroupsCommand(bench: Command): void {
  const count = wholeNumber(1);
  withOwnFlush(bench.command("groups"))
    .description("consumer groups: rebalances, commits, offset loading, idle groups and throughput")
    .option("--cases <name,...>", `any of ${cases.join(", ")} (all)`)
    .option("--protocols <name,...>", `any of ${protocols.join(", ")}`, "classic,consumer")
    .option("--members <n>", "members that start together (10; with --quick 3)", wholeNumber(2))
    .option("--partitions <n>", "partitions that the members share (900; with --quick 30)", count)
    .option("--replicas <n>", "replication factor of those partitions", count, 3)
    .option("--session <n>", "session timeout in seconds (10; with --quick 6)", count)
    .option("--commit-groups <n>", "number of committing groups (1000; with --quick 50)", count)
    .option("--commit-rate <n>", "commits per second when measuring latency (10000; with --quick 500)", count)
    .option("--pipeline <n>", "commits in flight per connection at maximum load", count, 64)
    .option("--idle-groups <n>", "number of groups that only send heartbeats (1000; with --quick 20)", count)
    .option("--load-groups <n>", "groups to load after a restart (10000; with --quick 100)", count)
    .option("--load-partitions <n>", "committed offsets per loaded group (100; with --quick 10)", count)
    .option("--fill <mib>", "topic size for the rate and clients cases (256; with --quick 8)", count)
    .option("--consumers <n,...>", "group sizes for the rate case", numbers(1), [1, 2, 4])
    .option(
      "--rate-partitions <n,...>",
      "partition counts for the rate case (1,6,24,96; with --quick 1,6)",
      numbers(1),
    )
    .option("--plot <file>", "write an SVG chart of the rate case")
    .action(benchGroups);
}

async function benchGroups(options: GroupsOptions, command: Command): Promise<void> {
  const { quick = false, flush, plot } = options;
  const wanted = chosen(options.cases, cases, "--cases");
  const group = groupOf(options);
  const session = String(group.sessionTimeoutMs);
  const running = {
    brokers: wanted.some((name) => name !== "loading") ? [3] : [],
    flush: [flush],
    // In the consumer protocol the broker sets the session timeout, and Kafka has a minimum for it.
    settings: { "group.consumer.session.timeout.ms": session },
    kafkaSettings: { "group.consumer.min.session.timeout.ms": session },
  };
  const restarted = { ...loadingCluster, brokers: wanted.includes("loading") ? [1] : [], flush: [flush] };
  const { loadGroups: groups = quick ? 100 : 10_000, loadPartitions: partitions = quick ? 10 : 100 } =
    options;
  const isWanted = (name: (typeof cases)[number]): boolean => wanted.includes(name);
  let rows: BenchRow[] = [];
  checkFiles({ plot });
  await runBench(options, command, async (bench, systems) => {
    rows = await withSystems(bench, systems, running, async ({ clusters }) => [
      ...(await measureMoves(bench, clusters, group, moves.filter(isWanted))),
      ...(await inSequence(steady.filter(isWanted), (name) => measureSteady(bench, clusters, options, name))),
    ]);
    const loaded = await withSystems(bench, systems, restarted, ({ clusters }) =>
      measureLoading(bench, clusters, { groups, partitions, flush }),
    );
    return [...rows, ...loaded];
  });
  writeFiles({ plot }, { plot: () => ratePlot(rows, rateShape(options)) });
}

function groupOf(options: GroupsOptions): GroupBench {
  const { quick = false, flush, replicas } = options;
  const { members = quick ? 3 : 10, partitions = quick ? 30 : 900, session = quick ? 6 : 10 } = options;
  const sessionTimeoutMs = 1_000 * session;
  const named = chosen(options.protocols, protocols, "--protocols");
  return { protocols: named, members, partitions, replicas, sessionTimeoutMs, flush };
}

function rateShape(options: GroupsOptions): RateShape {
  const { quick = false, flush, consumers } = options;
  const { fill: mebibytes = quick ? 8 : 256, ratePartitions = quick ? [1, 6] : [1, 6, 24, 96] } = options;
  const { sessionTimeoutMs } = groupOf(options);
  return { consumers, partitions: ratePartitions, mebibytes, sessionTimeoutMs, flush };
}

function measureSteady(
  bench: Bench,
  clusters: readonly BenchCluster[],
  options: GroupsOptions,
  name: (typeof steady)[number],
): Promise<BenchRow[]> {
  const { quick = false, flush, pipeline: depth, idleGroups = quick ? 20 : 1_000 } = options;
  const { commitGroups = quick ? 50 : 1_000, commitRate: perSecond = quick ? 500 : 10_000 } = options;
  switch (name) {
    case "coordinator":
      return measureCoordinator(bench, clusters, flush);
    case "commits":
      return measureCommits(bench, clusters, { groups: commitGroups, depth, perSecond, flush });
    case "idle": {
      const named = groupOf(options).protocols.filter((protocol) => protocol !== "cooperative");
      return inSequence(named, (protocol) =>
        measureIdleGroups(bench, clusters, { protocol, groups: idleGroups, flush }),
      );
    }
    case "rate":
      return measureGroupRate(bench, clusters, rateShape(options));
    case "clients":
      return inSequence(clusters, (cluster) =>
        measureClients(bench, cluster, { ...rateShape(options), partitions: 6 }),
      );
  }
}

export function ratePlot(
  rows: readonly BenchRow[],
  shape: Pick<RateShape, "consumers" | "partitions">,
): string {
  const series = (["ottla", "kafka"] as const).flatMap((system, dash) =>
    shape.consumers.map((size, colour): ChartSeries => {
      const points = shape.partitions.map((x) => {
        const row = rows.find(({ name }) => name === rateName(size, x));
        return { x, y: row?.sides[system]?.value.median ?? null };
      });
      return { name: `${system}, ${size} consumer(s)`, colour: colour % 6, dash, points, hasDots: true };
    }),
  );
  const ticks = shape.partitions.map((at) => ({ at, label: String(at) }));
  return chartFile({
    title: "A group reads cached 1 KiB records",
    x: { label: "partitions (log scale)", scale: "log", ticks },
    y: { label: "MB/s", scale: "linear" },
    series: series.filter(({ points }) => points.some(({ y }) => y !== null)),
  });
}
