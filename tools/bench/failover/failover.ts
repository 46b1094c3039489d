// The longest gap of a producer when a broker is killed, stopped or stuck. The producer writes one
// record after the other with acks=all to one partition with 3 replicas, with the same minimal client for
// both systems. Each system runs all of its rounds in one go, and the numbers of rounds may differ. Under
// heavy load the gap is that of the partition that waited longest.
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Admin } from "../../../client/index.ts";
import { gapOf, inSync, placeTopic, steadyController } from "../../operations/canary/failover.ts";
import { OneWriter } from "../../operations/canary/one-writer.ts";
import { placeFor } from "../../operations/canary/outage.ts";
import { PartitionWatch } from "../../operations/canary/partition-watch.ts";
import { type System, type Systems, startCold } from "../both-systems.ts";
import { type Bench, compare, inSequence, rowsOf, runSides } from "../compare.ts";
import { interruption } from "../interruption.ts";
import { LoadProcess, targetOf } from "../load/run-load.ts";
import type { BenchRow } from "../measure/row.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withDeleted, withTopic } from "../topics.ts";

const leader = { role: "leader", who: "a leader that is not the active controller" } as const;
const controller = { role: "controller", who: "the active controller that leads too" } as const;
const failures = {
  leader: { ...leader, isGraceful: false },
  controller: { ...controller, isGraceful: false },
  follower: { role: "follower", who: "a follower in the in-sync set", isGraceful: false },
  stop: { ...leader, isGraceful: true },
  "stop-controller": { ...controller, isGraceful: true },
} as const;

type FailoverCase = keyof typeof failures;
export const failoverCases = Object.keys(failures) as FailoverCase[];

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

const brokers = [1, 2, 3];

export async function measureFailover(
  bench: Bench,
  [ottla, kafka]: Systems,
  { cases, flush, isLoaded, rounds, kafkaRounds, kafkaSessionsMs }: FailoverBenchOptions,
): Promise<BenchRow[]> {
  const headsOf = (kind: FailoverCase, session = "") => {
    const { who, isGraceful } = failures[kind];
    const load = isLoaded ? ", under a heavy load" : "";
    const name = `longest gap, ${isGraceful ? "graceful stop" : "kill -9"} of ${who}${load}${session}`;
    return { gap: { name, unit: "ms", flush } };
  };
  /** Resolves with the runs of each case. */
  const runCases = async (system: System, pairs: number, settings: Record<string, string> = {}) => {
    bench.progress(`failover: ${[system.name, ...Object.entries(settings).flat()].join(" ")}`);
    await using cluster = await startCold(system, flush, { brokers: brokers.length, settings });
    const round = async (kind: FailoverCase) => ({
      gap: { value: await (isLoaded ? loadedRound(cluster, kind, bench.warmupMs) : oneRound(cluster, kind)) },
    });
    return await inSequence(cases, (kind) =>
      runSides({ ...bench, pairs }, [cluster], headsOf(kind), () => round(kind)),
    );
  };
  const own = await runCases(ottla, rounds);
  if (kafka === undefined) return cases.flatMap((kind, at) => rowsOf(bench, headsOf(kind), [own[at]!]));
  return await inSequence(kafkaSessionsMs, async (sessionMs) => {
    const settings = sessionMs === null ? {} : { "broker.session.timeout.ms": String(sessionMs) };
    const other = await runCases(kafka, kafkaRounds, settings);
    const session =
      sessionMs === null ? "; Kafka's own session" : `; Kafka with a session of ${sessionMs} ms`;
    return cases.flatMap((kind, at) => rowsOf(bench, headsOf(kind, session), [own[at]!, other[at]!]));
  });
}

type Strike = () => Promise<void>;

/**
 * Gives `measure` a function that makes the broker fail, and starts the broker again afterwards. It does so
 * after a failed measurement too, because the next one needs all brokers.
 */
export async function withOutage<Result>(
  cluster: Pick<BenchCluster, "kill" | "terminate" | "revive">,
  { broker, isGraceful = false }: { broker: number; isGraceful?: boolean },
  measure: (strike: Strike) => Promise<Result>,
): Promise<Result> {
  let struck: Promise<void> | null = null;
  const strike = (): Promise<void> => {
    struck ??= isGraceful ? cluster.terminate(broker) : cluster.kill(broker);
    return struck;
  };
  const revive = async (): Promise<void> => {
    // A broker that is still shutting down cannot be started.
    await struck?.catch(() => undefined);
    if (struck !== null) await cluster.revive(broker);
  };
  let result: Result;
  try {
    result = await measure(strike);
  } catch (error) {
    // The first error says what went wrong.
    await revive().catch(() => undefined);
    throw error;
  }
  await revive();
  return result;
}

/** Resolves with the longest gap in ms, once the broker is back and in sync. */
export function oneRound(cluster: BenchCluster, kind: FailoverCase): Promise<number> {
  const { role, isGraceful } = failures[kind];
  return withWriter(cluster, role, (broker, gapWhile) =>
    withOutage(cluster, { broker, isGraceful }, gapWhile),
  );
}

/** Writes to a new topic on which one broker has the given role, and lets `work` make that broker fail. */
function withWriter(
  cluster: BenchCluster,
  role: Parameters<typeof placeFor>[0],
  work: (victim: number, gapWhile: (strike: Strike) => Promise<number>) => Promise<number>,
): Promise<number> {
  return withDeleted(cluster, async (topic, admin) => {
    const { victim, replicas } = placeFor(role, await steadyController(admin, 3, interruption), brokers);
    await placeTopic(admin, topic, replicas, interruption);
    const gapMs = await work(victim, async (strike) => {
      using watch = new PartitionWatch(cluster.connection, topic);
      const writer = new OneWriter(cluster.connection, topic);
      return await gapOf({ writer, watch, victim, strike, signal: interruption }).finally(() =>
        writer.stop(),
      );
    });
    await inSync(admin, topic, { partitions: 1, replicas: 3 }, interruption);
    return gapMs;
  });
}

/** The load of `bench steady` with its defaults. */
const heavy = { recordsPerBatch: 64, valueBytes: 1_000, connections: 12, connectionsPerLeader: 12, depth: 5 };
const heavyTopic = { partitions: 6, replicas: 3, flush: "os", keptBytes: 2 ** 32 };
/** Time from the start of the measurement until the failure. */
const beforeMs = 1_000;
/** Longer than the session timeout of a broker in both systems. */
const measureMs = 15_000;

/** The longest time in which one partition of the topic acknowledged nothing. */
async function loadedRound(cluster: BenchCluster, kind: FailoverCase, warmupMs: number): Promise<number> {
  await using admin = new Admin(cluster.connection);
  const { role, isGraceful } = failures[kind];
  const { victim: broker } = placeFor(role, await steadyController(admin, 3, interruption), brokers);
  return await withTopic(cluster, heavyTopic, (topic) =>
    withOutage(cluster, { broker, isGraceful }, async (strike) => {
      const target = { ...targetOf({ warmupMs, measureMs }, cluster, topic), serverPids: [] };
      const spec = { kind: "produce", ...target, ...heavy, acks: -1, isRetrying: true } as const;
      const began = Promise.withResolvers<void>();
      await using load = new LoadProcess([spec], ({ event }) => event === "began" && began.resolve());
      await Promise.race([began.promise, load.results]);
      await sleep(beforeMs);
      await strike();
      return (await load.result()).partitionSilenceMs;
    }),
  );
}

/** How to make a follower hang, and how to end that. */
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
  const head = { name: `longest gap, a follower in the in-sync set ${stuck.name}`, unit: "ms", flush };
  return compare(bench, clusters, head, async (cluster) => ({
    value: await withWriter(cluster, "follower", (victim, gapWhile) =>
      gapWhile(async () => stuck.stick(cluster, victim)).finally(() => stuck.release(cluster, victim)),
    ),
  }));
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
