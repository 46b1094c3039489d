// adapter: `ottla bench groups`: rebalances, commits, loading of offsets, idle groups, and the rate at which
// groups read.
import type { Command } from "commander";
import { type Systems, withSystems } from "../../bench/both-systems.ts";
import type { Bench } from "../../bench/compare.ts";
import {
  loadingEnvironment,
  loadingSettings,
  measureCommits,
  measureCoordinator,
  measureIdleGroups,
  measureLoading,
} from "../../bench/groups/coordinator.ts";
import { type GroupBench, type Move, measureMoves } from "../../bench/groups/moves.ts";
import { measureClients, measureGroupRate, type RateShape, rateIn } from "../../bench/groups/rate.ts";
import type { BenchRow } from "../../bench/measure/row.ts";
import type { BenchCluster } from "../../bench/systems/bench-cluster.ts";
import { wholeNumber } from "../options/options.ts";
import { checkFiles, writeFiles } from "../output/print.ts";
import { linePlot } from "./line-plot.ts";
import { type BenchCommandOptions, chosen, runBench, withBench } from "./run.ts";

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
  withBench(bench.command("groups"))
    .description("consumer groups: rebalances, commits, offset loading, idle groups and throughput")
    .option("--cases <name,...>", `any of ${cases.join(", ")} (all)`)
    .option("--protocols <name,...>", `any of ${protocols.join(", ")}`, "classic,consumer")
    .option("--flush <policy>", "Ottla's flush policy; Kafka uses its default", "durable")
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
    .option("--consumers <n,...>", "group sizes for the rate case", numbers, [1, 2, 4])
    .option(
      "--rate-partitions <n,...>",
      "partition counts for the rate case (1,6,24,96; with --quick 1,6)",
      numbers,
    )
    .option("--plot <file>", "write an SVG chart of the rate case")
    .action(benchGroups);
}

function numbers(text: string): number[] {
  return text.split(",").map(wholeNumber(1));
}

type Case = (typeof cases)[number];

async function benchGroups(options: GroupsOptions, command: Command): Promise<void> {
  const { flush, plot } = options;
  const wanted = chosen<Case>(options.cases, cases, "--cases");
  const group = groupOf(options);
  const rows: BenchRow[] = [];
  checkFiles({ plot });
  await runBench(options, command, async (bench, systems) => {
    if (wanted.some((name) => name !== "loading")) {
      const running = withSession(systems, group.sessionTimeoutMs);
      await withSystems(bench, running, { brokers: [3], flush: [flush] }, async ({ clusters }) => {
        const moved = moves.filter((move) => wanted.includes(move));
        rows.push(...(await measureMoves(bench, clusters, group, moved)));
        for (const name of steady.filter((one) => wanted.includes(one))) {
          rows.push(...(await measureSteady(bench, clusters, options, name)));
        }
      });
    }
    if (wanted.includes("loading")) rows.push(...(await loading(bench, systems, options)));
    return rows;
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

async function measureSteady(
  bench: Bench,
  clusters: readonly BenchCluster[],
  options: GroupsOptions,
  name: (typeof steady)[number],
): Promise<BenchRow[]> {
  const { quick = false, flush, pipeline: depth } = options;
  const rows: BenchRow[] = [];
  switch (name) {
    case "coordinator":
      return await measureCoordinator(bench, clusters, flush);
    case "commits": {
      const { commitGroups: groups = quick ? 50 : 1_000 } = options;
      const { commitRate: perSecond = quick ? 500 : 10_000 } = options;
      return await measureCommits(bench, clusters, { groups, depth, perSecond, flush });
    }
    case "idle": {
      const { idleGroups: groups = quick ? 20 : 1_000 } = options;
      for (const protocol of ["classic", "consumer"] as const) {
        if (!groupOf(options).protocols.includes(protocol)) continue;
        rows.push(...(await measureIdleGroups(bench, clusters, { protocol, groups, flush })));
      }
      return rows;
    }
    case "rate":
      return await measureGroupRate(bench, clusters, rateShape(options));
    case "clients": {
      const { mebibytes } = rateShape(options);
      for (const cluster of clusters) {
        rows.push(...(await measureClients(bench, cluster, { partitions: 6, mebibytes, flush })));
      }
      return rows;
    }
  }
}

/** Uses clusters of its own, with a single partition of __consumer_offsets. */
async function loading(bench: Bench, systems: Systems, options: GroupsOptions): Promise<BenchRow[]> {
  const { quick = false, flush } = options;
  const { loadGroups: groups = quick ? 100 : 10_000, loadPartitions: partitions = quick ? 10 : 100 } =
    options;
  const own = withSettings(systems, loadingSettings, {}, loadingEnvironment);
  const rows: BenchRow[] = [];
  await withSystems(bench, own, { brokers: [1], flush: [flush] }, async ({ clusters }) => {
    rows.push(...(await measureLoading(bench, clusters, { groups, partitions, flush })));
  });
  return rows;
}

/** Sets the session timeout for members of the consumer protocol. Kafka has a minimum that must allow it. */
function withSession(systems: Systems, sessionTimeoutMs: number): Systems {
  const session = { "group.consumer.session.timeout.ms": String(sessionTimeoutMs) };
  const least = { "group.consumer.min.session.timeout.ms": String(sessionTimeoutMs) };
  return withSettings(systems, session, least);
}

/** Adds settings to both systems, and further settings and environment to Kafka. */
function withSettings(
  { startOttla, startKafka, warmupMs }: Systems,
  both: Readonly<Record<string, string>>,
  kafkas: Readonly<Record<string, string>>,
  environment: Readonly<Record<string, string>> = {},
): Systems {
  return {
    warmupMs,
    startOttla: (more) => startOttla({ ...more, settings: { ...more.settings, ...both } }),
    startKafka:
      startKafka &&
      ((more) => startKafka({ ...more, settings: { ...more.settings, ...both, ...kafkas }, environment })),
  };
}

const systems = ["ottla", "kafka"] as const;

export function ratePlot(
  rows: readonly BenchRow[],
  { consumers: counts, partitions: at }: { consumers: readonly number[]; partitions: readonly number[] },
): string {
  const lines = systems.flatMap((system) =>
    counts.map((consumers) => ({
      name: `${system}, ${consumers} consumer(s)`,
      values: at.map((partitions) => rateIn(rows, system, { consumers, partitions })),
    })),
  );
  return linePlot({
    title: "A group reads cached 1 KiB records",
    places: "partitions",
    unit: "MB/s",
    at,
    lines: lines.filter(({ values }) => values.some((value) => value !== null)),
  });
}
