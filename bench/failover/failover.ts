// adapter: the longest gap of a producer when a broker is killed or stopped. The producer writes one record
// after the other with acks=all to one partition with 3 replicas, with the same minimal client for both
// systems. Each system runs all of its rounds in one go, and the numbers of rounds may differ. Under heavy
// load the gap is that of the partition that waited longest.
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Admin } from "../../client/index.ts";
import type { Systems } from "../both-systems.ts";
import { type Bench, compare, leaveOut, settleDisk } from "../compare.ts";
import { type BenchRow, type Measurement, makeRow, type RowHead, type SideName } from "../measure/row.ts";
import type { BenchCluster, StartBenchCluster } from "../systems/bench-cluster.ts";
import { inSync, withDeleted, withTopic } from "../topics.ts";
import { caseDescriptions, type FailoverCase, placeFor } from "./cases.ts";
import { gapUnderLoad, gapWhile, heavyTopic, placeTopic, steadyController } from "./gaps.ts";
import { withOutage } from "./outage.ts";

export interface FailoverBenchOptions {
  cases: readonly FailoverCase[];
  rounds: number;
  kafkaRounds: number;
  flush: string;
  /** Session timeouts of Kafka's brokers in ms, with one comparison for each; null is Kafka's default. */
  kafkaSessionsMs: readonly (number | null)[];
  /** Many producers write as much as the cluster accepts, instead of one record at a time. */
  isLoaded: boolean;
}

interface Side {
  name: SideName;
  start: StartBenchCluster;
  settings: Record<string, string>;
  rounds: number;
}

type Gaps = Map<FailoverCase, Measurement[] | Error>;

const brokers = [1, 2, 3];

export async function measureFailover(
  bench: Bench,
  systems: Systems,
  options: FailoverBenchOptions,
): Promise<BenchRow[]> {
  const { flush, rounds, kafkaRounds, kafkaSessionsMs } = options;
  const settings = { "ottla.flush.policy": flush };
  const ottla = await gapsOf(bench, { name: "ottla", start: systems.startOttla, settings, rounds }, options);
  const { startKafka: start } = systems;
  if (start === null) return rowsOf(bench, options, "", new Map([["ottla", ottla]]));
  const rows: BenchRow[] = [];
  for (const sessionMs of kafkaSessionsMs) {
    const settings = sessionMs === null ? {} : { "broker.session.timeout.ms": String(sessionMs) };
    const kafka = await gapsOf(bench, { name: "kafka", start, settings, rounds: kafkaRounds }, options);
    const session =
      sessionMs === null ? "; Kafka's own session" : `; Kafka with a session of ${sessionMs} ms`;
    rows.push(
      ...rowsOf(
        bench,
        options,
        session,
        new Map([
          ["ottla", ottla],
          ["kafka", kafka],
        ]),
      ),
    );
  }
  return rows;
}

function rowsOf(
  bench: Bench,
  { cases, flush, isLoaded }: FailoverBenchOptions,
  session: string,
  sides: ReadonlyMap<SideName, Gaps>,
): BenchRow[] {
  return cases.flatMap((kind) => {
    const load = isLoaded ? ", under a heavy load" : "";
    const name = `longest gap, ${caseDescriptions[kind].name}${load}${session}`;
    const head: RowHead = { name, unit: "ms", flush, isLowerBetter: true };
    const turns = new Map<SideName, Measurement[]>();
    for (const [side, gaps] of sides) {
      const measured = gaps.get(kind)!;
      if (measured instanceof Error) {
        leaveOut(bench, head, side, measured);
        return [];
      }
      turns.set(side, measured);
    }
    return [makeRow(head, turns)];
  });
}

async function gapsOf(bench: Bench, side: Side, options: FailoverBenchOptions): Promise<Gaps> {
  const { name, start, settings, rounds } = side;
  bench.progress(`failover: ${name} ${Object.entries(settings).flat().join(" ")}`.trimEnd());
  const cluster = await start({ brokers: brokers.length, settings });
  const gaps: Gaps = new Map();
  try {
    for (const kind of options.cases) {
      const measured: Measurement[] = [];
      gaps.set(kind, measured);
      try {
        while (measured.length < rounds) {
          await settleDisk();
          const round = options.isLoaded ? oneLoadedRound : oneRound;
          const value = await round(cluster, kind, bench.warmupMs);
          bench.progress(`  ${caseDescriptions[kind].name}: ${name} ${Math.round(value)} ms`);
          measured.push({ value, also: {} });
        }
      } catch (error) {
        gaps.set(kind, error instanceof Error ? error : new Error(String(error)));
      }
    }
  } finally {
    await cluster.stop();
  }
  return gaps;
}

async function oneLoadedRound(cluster: BenchCluster, kind: FailoverCase, warmupMs: number): Promise<number> {
  await using admin = new Admin(cluster.connection);
  const { victim: broker } = placeFor(kind, await steadyController(admin, brokers.length), brokers);
  const { isGraceful } = caseDescriptions[kind];
  return await withTopic(cluster, heavyTopic, (topic) =>
    withOutage(cluster, { broker, isGraceful }, (strike) =>
      gapUnderLoad(cluster.connection, topic, warmupMs, strike),
    ),
  );
}

async function oneRound(cluster: BenchCluster, kind: FailoverCase): Promise<number> {
  await using admin = new Admin(cluster.connection);
  const controller = await steadyController(admin, brokers.length);
  const { victim: broker, replicas } = placeFor(kind, controller, brokers);
  const { isGraceful } = caseDescriptions[kind];
  return await withDeleted(cluster, admin, async (topic) => {
    await placeTopic(admin, cluster.system, topic, replicas);
    return await withOutage(cluster, { broker, isGraceful }, (strike) =>
      gapWhile(cluster.connection, topic, broker, strike),
    );
  });
}

/** How to make a follower stop answering, and how to end that. */
interface StuckFollower {
  name: string;
  stick(cluster: BenchCluster, id: number): void;
  release(cluster: BenchCluster, id: number): void;
}

export const stopped: StuckFollower = {
  name: "is stopped (SIGSTOP)",
  stick: (cluster, id) => signal(cluster, id, "SIGSTOP"),
  release: (cluster, id) => signal(cluster, id, "SIGCONT"),
};

/** Works only for brokers that were started with `stuckDiskEnvironment`. */
export const withoutDisk: StuckFollower = {
  name: "runs on a disk that does not answer fsync",
  stick: (cluster, id) => writeFileSync(markerOf(cluster, id), ""),
  release: (cluster, id) => rmSync(markerOf(cluster, id), { force: true }),
};

/** The package contains JavaScript instead of the TypeScript sources. */
const stuckDiskModule = new URL(
  `../systems/stuck-disk.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`,
  import.meta.url,
);
export const stuckDiskEnvironment = { NODE_OPTIONS: `--import=${stuckDiskModule.href}` };

export function measureStuck(
  bench: Bench,
  clusters: readonly BenchCluster[],
  stuck: StuckFollower,
  flush: string,
): Promise<BenchRow[]> {
  const name = `longest gap, a follower in the in-sync set ${stuck.name}`;
  const head = { name, unit: "ms", flush, isLowerBetter: true };
  return compare(bench, clusters, head, async (cluster) => {
    await using admin = new Admin(cluster.connection);
    const { victim, replicas } = placeFor("follower", await steadyController(admin, 3), brokers);
    return await withDeleted(cluster, admin, async (topic) => {
      await placeTopic(admin, cluster.system, topic, replicas);
      try {
        const strike = async (): Promise<void> => stuck.stick(cluster, victim);
        return { value: await gapWhile(cluster.connection, topic, victim, strike), also: {} };
      } finally {
        stuck.release(cluster, victim);
        await inSync(admin, topic, { partitions: 1, replicas: 3 });
      }
    });
  });
}

function markerOf({ dataFolder }: BenchCluster, id: number): string {
  if (dataFolder === null) throw new Error("the folders of the brokers are not known");
  return join(dataFolder, `broker-${id}`, "stuck");
}

function signal(cluster: BenchCluster, id: number, name: NodeJS.Signals): void {
  const pid = cluster.pids().get(id);
  if (pid === undefined) throw new Error(`the process of broker ${id} is not known`);
  process.kill(pid, name);
}
