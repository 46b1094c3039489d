// Measurements of group coordinators: commits of many small groups (how many per second, and their
// latency at a fixed rate), the gap in commits when the coordinator is killed, how many idle groups with
// their heartbeats a cluster can have, and how long a broker loads its groups after a restart. A commit is
// one request with one offset. Both systems acknowledge it when all in-sync replicas have it; Ottla also
// waits until it is on their disks, whatever the flush policy.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Admin } from "../../../client/index.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { steadyController } from "../../operations/canary/failover.ts";
import { Gaps } from "../../operations/canary/outage.ts";
import { bootstrapAddresses, requestOnce } from "../../operations/canary/wire.ts";
import { type Bench, compare, compareRows } from "../compare.ts";
import { withOutage } from "../failover/failover.ts";
import { interruption, until } from "../interruption.ts";
import type { CommitLoad, LoadResult } from "../load/load-spec.ts";
import { latencies } from "../load/results.ts";
import { runLoad, targetOf } from "../load/run-load.ts";
import type { BenchRow, Measurement } from "../measure/row.ts";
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

export async function measureCommits(
  bench: Bench,
  clusters: readonly BenchCluster[],
  { groups, depth, perSecond, flush }: CommitShape,
): Promise<BenchRow[]> {
  const what = `commits of ${groups} groups, ${bench.connections} connections`;
  const measure = (name: string, unit: string, rate: { perSecond?: number }): Promise<BenchRow[]> =>
    compare(bench, clusters, { name: `${what}, ${name}`, unit, flush }, async (cluster) => {
      const result = await withTopic(cluster, { partitions: 1, replicas: 3, flush }, (topic) =>
        commit(bench, cluster, topic, { groups, depth, partitionsPerCommit: 1, ...rate }),
      );
      const { requests, seconds, waits, serverCpuSeconds: cpu } = result;
      const cost = cpu === null ? {} : { "server CPU us/commit": (cpu / requests) * 1e6 };
      const also = { "commits/s": requests / seconds, ...latencies(result), ...cost };
      return { value: rate.perSecond === undefined ? requests / seconds : waits.p99Ms, also };
    });
  return [
    ...(await measure(`${depth} under way on each`, "commits/s", {})),
    ...(await measure(`open loop at ${perSecond} commits/s`, "ms p99", { perSecond })),
  ];
}

function commit(
  bench: Bench,
  cluster: BenchCluster,
  topic: string,
  load: Pick<CommitLoad, "groups" | "depth" | "partitionsPerCommit" | "perSecond" | "isEachOnce">,
): Promise<LoadResult> {
  const groups = { groupPrefix: `commits-of-${topic}`, connections: bench.connections };
  return runLoad({ kind: "commits", ...targetOf(bench, cluster, topic), ...groups, ...load });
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
  const head = { name, unit: "ms", flush };
  return compare(bench, clusters, head, (cluster) =>
    withTopic(cluster, { partitions: 1, replicas: brokers, flush }, async (topic, admin) => {
      const { group, coordinator } = await groupBesideController(admin, topic);
      const value = await withOutage(cluster, { broker: coordinator }, (strike) =>
        gapOf(cluster, { topic, group, strike }),
      );
      await until("the offsets of all groups are in sync", readyMs, () => areOffsetsInSync(admin));
      await admin.deleteGroups([group]);
      return { value };
    }),
  );
}

/** Finds a group whose coordinator is not the active controller, so that all rounds are alike. */
async function groupBesideController(admin: Admin, topic: string) {
  const controller = await steadyController(admin, brokers, interruption);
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
  const gaps = new Gaps(performance.now());
  const stop = new AbortController();
  const committing = (async () => {
    for (let offset = 1; !stop.signal.aborted && !interruption.aborted; offset++) {
      try {
        await admin.alterGroupOffsets(group, [{ topic, partition: 0, offset }]);
        gaps.acknowledge(performance.now());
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
  const head = { name, unit: "% of a core", flush };
  return await compare(bench, clusters, head, (cluster) =>
    withTopic(cluster, { partitions: 1, replicas: 3, flush }, async (topic) => {
      const load = { kind: "heartbeats", protocol, groups, groupPrefix: `idle-of-${topic}` } as const;
      const result = await runLoad({ ...load, ...targetOf(bench, cluster, topic) });
      const { serverCpuSeconds, seconds, requests, waits, loadCpuSeconds } = result;
      if (serverCpuSeconds === null) throw new Error("the processes of the brokers are not known");
      const also = { "heartbeats/s": requests / seconds, "p50 ms": waits.p50Ms, "p99 ms": waits.p99Ms };
      const ofLoad = { "load %": (loadCpuSeconds / seconds) * 100 };
      return { value: (serverCpuSeconds / seconds) * 100, also: { ...also, ...ofLoad } };
    }),
  );
}

interface LoadingShape {
  groups: number;
  /** Number of offsets in each group. */
  partitions: number;
  flush: string;
}

/** One partition holds the offsets of all groups, and Kafka's heap is large enough for them. */
export const loadingCluster = {
  settings: { "offsets.topic.num.partitions": "1" },
  environment: { KAFKA_ANCHOR_HEAP: "-Xmx2g" },
};

const topic = "loading";
const broker = 1;
const servedMs = 300_000;

/** Needs clusters of one broker that were started with `loadingCluster`. They are filled only once. */
export async function measureLoading(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: LoadingShape,
): Promise<BenchRow[]> {
  const { groups, partitions, flush } = shape;
  const what = `${groups * partitions} commits of ${groups} groups in one partition`;
  const head = { unit: "ms", flush };
  const heads = {
    loaded: { ...head, name: `${what}: loaded after a restart, as the broker tells` },
    served: { ...head, name: `${what}: start of the process until a commit is told` },
  };
  const filled = new Set<SystemName>();
  return await compareRows(bench, clusters, heads, async (cluster) => {
    if (cluster.dataFolder === null) throw new Error("this case restarts a broker; use --kafka for it");
    if (!filled.has(cluster.name)) {
      await using admin = new Admin(cluster.connection);
      await createTopic(admin, cluster.name, topic, { partitions, replicas: 1, flush });
      const load = { groups, partitionsPerCommit: partitions, depth: 4, isEachOnce: true };
      const { seconds } = await commit(bench, cluster, topic, load);
      bench.progress(`  ${cluster.name}: ${groups * partitions} commits written in ${Math.round(seconds)} s`);
      filled.add(cluster.name);
    }
    return await restart(cluster, shape);
  });
}

async function restart(
  cluster: BenchCluster,
  { groups, partitions }: LoadingShape,
): Promise<Record<"loaded" | "served", Measurement>> {
  // Kafka starts a new log file at each start; Ottla appends to the old one.
  await cluster.terminate(broker);
  const before = cluster.name === "ottla" ? loadsOf(cluster).length : 0;
  const beganMs = performance.now();
  await cluster.revive(broker);
  await until("the broker returns a committed offset", servedMs, () => hasFirstOffset(cluster.connection));
  const servedAfterMs = performance.now() - beganMs;
  // The line may appear in the log shortly after the response.
  await until(
    "the broker's log reports loading the groups",
    5_000,
    async () => loadsOf(cluster).length > before,
  );
  const loaded = loadsOf(cluster).at(-1)!;
  if (loaded.records < groups * partitions) {
    throw new Error(`${loaded.records} records were loaded; expected at least ${groups * partitions}`);
  }
  const also = { records: loaded.records };
  return { loaded: { value: loaded.tookMs, also }, served: { value: servedAfterMs, also } };
}

/** Whether the broker returns the offset of the first group, which was committed before the restart. */
async function hasFirstOffset(connection: BenchConnection): Promise<boolean> {
  const groups = [{ groupId: `commits-of-${topic}-0`, topics: [{ name: topic, partitionIndexes: [0] }] }];
  const response = await requestOnce(connection, bootstrapAddresses(connection)[0]!, apis.OffsetFetch, 8, {
    groups,
    requireStable: false,
  });
  const group = response.groups[0];
  return group?.errorCode === 0 && (group.topics[0]?.partitions[0]?.committedOffset ?? -1) >= 0;
}

function loadsOf({ name: system, dataFolder }: BenchCluster): GroupLoading[] {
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
    const { partition, records, ms: tookMs } = JSON.parse(line);
    const loading = { partition, records, tookMs };
    return Object.values(loading).every((value) => typeof value === "number") ? loading : null;
  } catch {
    // The line is not complete yet, or is not JSON.
    return null;
  }
}
