// adapter: measurements of group coordinators: commits of many small groups (how many per second, and their
// latency at a fixed rate), the gap in commits when the coordinator is killed, how many idle groups with
// their heartbeats a cluster can have, and how long a broker loads its groups after a restart. A commit is
// one request with one offset. Both systems acknowledge it when all in-sync replicas have it; Ottla also
// waits until it is on their disks, whatever the flush policy.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Admin } from "../../client/index.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { type Bench, compare, compareSides } from "../compare.ts";
import { steadyController } from "../failover/gaps.ts";
import { withOutage } from "../failover/outage.ts";
import { interruption, until } from "../interruption.ts";
import type { CommitLoad, LoadResult } from "../load/load-spec.ts";
import { bootstrapAddresses } from "../load/open-socket.ts";
import { runLoad } from "../load/run-load.ts";
import { ask } from "../load/wire.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import type { BenchRow, Measurement } from "../measure/row.ts";
import { Gaps } from "../measure/waits.ts";
import type { BenchCluster, BenchConnection, SystemName } from "../systems/bench-cluster.ts";
import { createTopic, withTopic } from "../topics.ts";

interface CommitShape {
  groups: number;
  /** Commits in flight on each connection, in the closed loop. */
  depth: number;
  /** Rate of the open loop. */
  perSecond: number;
  flush: string;
}

const topicShape = { partitions: 1, replicas: 3 };

export async function measureCommits(
  bench: Bench,
  clusters: readonly BenchCluster[],
  { groups, depth, perSecond, flush }: CommitShape,
): Promise<BenchRow[]> {
  const what = `commits of ${groups} groups, ${bench.connections} connections`;
  const most = {
    name: `${what}, ${depth} under way on each`,
    unit: "commits/s",
    flush,
    isLowerBetter: false,
  };
  const rows = await compare(bench, clusters, most, async (cluster) => {
    const result = await commitOnce(bench, cluster, { groups, depth, flush });
    return { value: result.requests / result.seconds, also: commitCosts(result) };
  });
  const name = `${what}, open loop at ${perSecond} commits/s`;
  const waits = { name, unit: "ms p99", flush, isLowerBetter: true };
  const open = await compare(bench, clusters, waits, async (cluster) => {
    const result = await commitOnce(bench, cluster, { groups, depth, flush, perSecond });
    return { value: result.waits.p99Ms, also: commitCosts(result) };
  });
  return [...rows, ...open];
}

async function commitOnce(
  bench: Bench,
  cluster: BenchCluster,
  { flush, ...more }: { groups: number; depth: number; flush: string; perSecond?: number },
): Promise<LoadResult> {
  return await withTopic(cluster, { ...topicShape, flush }, (topic) =>
    runLoad({ ...commitLoad(bench, cluster, topic), ...more }),
  );
}

/** Commits one offset at a time. */
function commitLoad(bench: Bench, cluster: BenchCluster, topic: string): CommitLoad {
  const { warmupMs, measureMs, connections } = bench;
  return {
    kind: "commits",
    connection: cluster.connection,
    topic,
    warmupMs,
    measureMs,
    connections,
    serverPids: [...cluster.pids().values()],
    groups: 1,
    groupPrefix: `commits-of-${topic}`,
    partitionsPerCommit: 1,
    depth: 1,
    perSecond: null,
    isEachOnce: false,
  };
}

function commitCosts({ requests, seconds, waits, serverCpuSeconds }: LoadResult): Record<string, number> {
  return {
    "commits/s": requests / seconds,
    "p50 ms": waits.p50Ms,
    "p99 ms": waits.p99Ms,
    "max ms": waits.maxMs,
    ...(serverCpuSeconds === null ? {} : { "server CPU us/commit": (serverCpuSeconds / requests) * 1e6 }),
  };
}

const brokers = 3;
const commitsAround = 50;
const readyMs = 120_000;
const retryMs = 5;
/** Short retries, so that the gap reflects the brokers rather than client back-off. */
const timings = { requestTimeoutMs: 1_000, connectTimeoutMs: 500, retryBackoffMs: 10 };

export function measureCoordinator(
  bench: Bench,
  clusters: readonly BenchCluster[],
  flush: string,
): Promise<BenchRow[]> {
  const name = "longest gap between commits, kill -9 of the coordinator of a group";
  const head = { name, unit: "ms", flush, isLowerBetter: true };
  return compare(bench, clusters, head, (cluster) =>
    withTopic(cluster, { partitions: 1, replicas: brokers, flush }, async (topic, admin) => {
      const { group, coordinator } = await groupBesideController(admin, topic);
      const value = await withOutage(cluster, { broker: coordinator }, (strike) =>
        gapOf(cluster, { topic, group, strike }),
      );
      await until("the offsets of all groups are in sync", readyMs, () => areOffsetsInSync(admin));
      await admin.deleteGroups([group]);
      return { value, also: {} };
    }),
  );
}

/** Finds a group whose coordinator is not the active controller, so that all rounds are alike. */
async function groupBesideController(admin: Admin, topic: string) {
  const controller = await steadyController(admin, brokers);
  for (let n = 0; ; n++) {
    const group = `committed-${topic}-${n}`;
    await admin.alterGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
    const [description] = await admin.describeGroups([group]);
    const { id } = description!.coordinator;
    if (id !== controller) return { group, coordinator: id };
    await admin.deleteGroups([group]);
    if (n === 100) throw new Error(`broker ${controller} coordinates each of ${n} groups`);
  }
}

async function gapOf(
  { connection }: BenchCluster,
  { topic, group, strike }: { topic: string; group: string; strike: () => Promise<void> },
): Promise<number> {
  await using admin = new Admin({ ...connection, ...timings });
  const gaps = new Gaps(systemMonotonicMs());
  const stop = new AbortController();
  const committing = (async () => {
    for (let offset = 1; !stop.signal.aborted && !interruption.aborted; offset++) {
      try {
        await admin.alterGroupOffsets(group, [{ topic, partition: 0, offset }]);
        gaps.acknowledge(systemMonotonicMs());
      } catch {
        // The group has no coordinator at the moment; this time is part of the gap.
        await sleep(retryMs);
      }
    }
  })();
  const furtherCommits = async (): Promise<void> => {
    const wanted = gaps.acknowledged + commitsAround;
    await until(
      `${commitsAround} commits are acknowledged`,
      readyMs,
      async () => gaps.acknowledged >= wanted,
    );
  };
  try {
    await furtherCommits();
    gaps.begin();
    await strike();
    await furtherCommits();
    return gaps.longestMs;
  } finally {
    stop.abort();
    await committing;
  }
}

async function areOffsetsInSync(admin: Admin): Promise<boolean> {
  const [offsets] = await admin.describeTopics(["__consumer_offsets"]);
  const partitions = offsets?.partitions ?? [];
  return partitions.length > 0 && partitions.every(({ isr, replicas }) => isr.length === replicas.length);
}

export async function measureIdleGroups(
  bench: Bench,
  clusters: readonly BenchCluster[],
  { protocol, groups, flush }: { protocol: "classic" | "consumer"; groups: number; flush: string },
): Promise<BenchRow[]> {
  const name = `CPU of 3 brokers with ${groups} idle ${protocol} groups of one member`;
  const head = { name, unit: "% of a core", flush, isLowerBetter: true };
  return await compare(bench, clusters, head, (cluster) =>
    withTopic(cluster, { partitions: 1, replicas: 3, flush }, async (topic) => {
      const { connection } = cluster;
      const { warmupMs, measureMs } = bench;
      const serverPids = [...cluster.pids().values()];
      const target = { connection, topic, warmupMs, measureMs, serverPids };
      const groupPrefix = `idle-of-${topic}`;
      const { serverCpuSeconds, seconds, requests, waits, loadCpuSeconds } = await runLoad({
        kind: "heartbeats",
        ...target,
        protocol,
        groups,
        groupPrefix,
      });
      if (serverCpuSeconds === null) throw new Error("the processes of the brokers are not known");
      const also = { "heartbeats/s": requests / seconds, "p50 ms": waits.p50Ms, "p99 ms": waits.p99Ms };
      const load = { "load %": (loadCpuSeconds / seconds) * 100 };
      return { value: (serverCpuSeconds / seconds) * 100, also: { ...also, ...load } };
    }),
  );
}

interface LoadingShape {
  groups: number;
  /** Number of offsets in each group. */
  partitions: number;
  flush: string;
}

/**
 * Settings for the clusters: one partition for all groups, and a heap in Kafka that is large enough for
 * them.
 */
export const loadingSettings = { "offsets.topic.num.partitions": "1" };
export const loadingEnvironment = { KAFKA_ANCHOR_HEAP: "-Xmx2g" };

const topic = "loading";
const broker = 1;
const answeredMs = 300_000;

/** Needs clusters of one broker that were started with `loadingSettings`. They are filled only once. */
export async function measureLoading(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: LoadingShape,
): Promise<BenchRow[]> {
  const { groups, partitions, flush } = shape;
  const what = `${groups * partitions} commits of ${groups} groups in one partition`;
  const head = { unit: "ms", flush, isLowerBetter: true };
  const heads = {
    loaded: { ...head, name: `${what}: loaded after a restart, as the broker tells` },
    answered: { ...head, name: `${what}: start of the process until a commit is told` },
  };
  const filled = new Set<BenchCluster>();
  const sides = clusters.map((cluster) => ({
    name: cluster.system,
    measure: async () => {
      if (!filled.has(cluster)) await fill(bench, cluster, shape);
      filled.add(cluster);
      return await restart(cluster, shape);
    },
  }));
  return await compareSides(bench, heads, sides);
}

async function fill(bench: Bench, cluster: BenchCluster, shape: LoadingShape): Promise<void> {
  const { groups, partitions, flush } = shape;
  const beganMs = systemMonotonicMs();
  {
    await using admin = new Admin(cluster.connection);
    await createTopic(admin, cluster.system, topic, { partitions, replicas: 1, flush });
  }
  await runLoad({
    ...commitLoad(bench, cluster, topic),
    groups,
    partitionsPerCommit: partitions,
    depth: 4,
    isEachOnce: true,
  });
  const seconds = Math.round((systemMonotonicMs() - beganMs) / 1_000);
  bench.progress(`  ${cluster.system}: ${groups * partitions} commits written in ${seconds} s`);
}

async function restart(
  cluster: BenchCluster,
  { groups, partitions }: LoadingShape,
): Promise<Record<"loaded" | "answered", Measurement>> {
  // Kafka starts a new log file at each start; Ottla appends to the old one.
  await cluster.terminate(broker);
  const before = cluster.system === "ottla" ? loadsOf(cluster).length : 0;
  const beganMs = systemMonotonicMs();
  await cluster.revive(broker);
  await until("the broker returns a committed offset", answeredMs, () => hasFirstOffset(cluster.connection));
  const answeredAfterMs = systemMonotonicMs() - beganMs;
  const loaded = await lastLoad(cluster, before);
  if (loaded.records < groups * partitions) {
    throw new Error(`${loaded.records} records were loaded; expected at least ${groups * partitions}`);
  }
  const also = { records: loaded.records };
  return { loaded: { value: loaded.tookMs, also }, answered: { value: answeredAfterMs, also } };
}

/** Whether the broker answers with the offset of the first group, which was committed before the restart. */
async function hasFirstOffset(connection: BenchConnection): Promise<boolean> {
  const groups = [{ groupId: `commits-of-${topic}-0`, topics: [{ name: topic, partitionIndexes: [0] }] }];
  const answer = await ask(connection, bootstrapAddresses(connection)[0]!, apis.OffsetFetch, 8, {
    groups,
    requireStable: false,
  });
  const group = answer.groups[0];
  return group?.errorCode === 0 && (group.topics[0]?.partitions[0]?.committedOffset ?? -1) >= 0;
}

async function lastLoad(cluster: BenchCluster, before: number): Promise<GroupLoading> {
  // The line may appear in the log shortly after the response.
  for (let tries = 0; tries < 100; tries++) {
    const loadings = loadsOf(cluster).slice(before);
    if (loadings.length > 0) return loadings.at(-1)!;
    await sleep(50);
  }
  throw new Error("the broker's log does not report loading any groups");
}

function loadsOf({ system, dataFolder }: BenchCluster): GroupLoading[] {
  if (dataFolder === null)
    throw new Error("the broker's log file is unknown; use --kafka for this measurement");
  const ottla = join(`broker-${broker}`, "broker.log");
  const kafka = join(`node${broker}`, "out.log");
  const path = join(dataFolder, system === "ottla" ? ottla : kafka);
  return existsSync(path) ? loadsIn(system, readFileSync(path, "utf8").split("\n")) : [];
}

interface GroupLoading {
  partition: number;
  records: number;
  tookMs: number;
}

const kafkaLine =
  /loading of metadata from __consumer_offsets-(\d+) .*? in (\d+) ?ms\b.*? Loaded (\d+) records/;

/** The loading times in these lines, in order. Other lines are skipped. */
export function loadsIn(system: SystemName, lines: readonly string[]): GroupLoading[] {
  return lines.flatMap((line) => (system === "ottla" ? ottlaLoad(line) : kafkaLoad(line)) ?? []);
}

function kafkaLoad(line: string): GroupLoading | null {
  const found = kafkaLine.exec(line);
  if (found === null) return null;
  const [partition, tookMs, records] = found.slice(1).map(Number);
  return { partition: partition!, records: records!, tookMs: tookMs! };
}

function ottlaLoad(line: string): GroupLoading | null {
  if (!line.includes("groups were loaded")) return null;
  try {
    const { partition, records, ms } = JSON.parse(line) as Record<string, unknown>;
    const isWhole = [partition, records, ms].every((value) => typeof value === "number");
    return isWhole
      ? { partition: partition as number, records: records as number, tookMs: ms as number }
      : null;
  } catch {
    // The line is not complete yet, or is not JSON.
    return null;
  }
}
