// adapter: writing with 1 and 3 replicas and both flush policies, with batches of 16 and 64 KiB of records of
// 1 KiB, and with one record in each request: throughput in a closed loop, latency in an open one.
import { type Bench, compare } from "./compare.ts";
import type { LoadResult, ProduceLoad } from "./load/load-spec.ts";
import { runLoad } from "./load/run-load.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { rateShortfall } from "./measure/waits.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import { withTopic } from "./topics.ts";

export type BatchName = "16" | "64" | "single";

/** With values of 1,010 bytes, 16 records just fit into 16 KiB, as a producer with `batch.size` fills it. */
export const batches: Record<BatchName, { name: string; recordsPerBatch: number; valueBytes: number }> = {
  16: { name: "16 KiB batches", recordsPerBatch: 16, valueBytes: 1_010 },
  64: { name: "64 KiB batches", recordsPerBatch: 64, valueBytes: 1_010 },
  single: { name: "one 1 KiB record a request", recordsPerBatch: 1, valueBytes: 1_024 },
};

export interface ProduceShape {
  batch: BatchName;
  replicas: number;
  partitions: number;
  flush: string;
}

export type LoadTimes = Pick<Bench, "warmupMs" | "measureMs" | "connections" | "depth">;

export async function produceOnce(
  bench: LoadTimes,
  cluster: BenchCluster,
  shape: ProduceShape,
  more: Partial<ProduceLoad> = {},
): Promise<LoadResult> {
  return withTopic(cluster, shape, (topic) => produceTo(bench, cluster, topic, shape, more));
}

/** Writes to an existing topic. */
export function produceTo(
  bench: LoadTimes,
  cluster: Pick<BenchCluster, "connection" | "pids">,
  topic: string,
  shape: Pick<ProduceShape, "batch" | "replicas">,
  more: Partial<ProduceLoad> = {},
): Promise<LoadResult> {
  const { warmupMs, measureMs, connections, depth } = bench;
  const { recordsPerBatch, valueBytes } = batches[shape.batch];
  return runLoad({
    kind: "produce",
    connection: cluster.connection,
    topic,
    acks: shape.replicas === 1 ? 1 : -1,
    recordsPerBatch,
    valueBytes,
    connections,
    depth,
    warmupMs,
    measureMs,
    requestsPerSecond: null,
    requestsMax: null,
    isEachOnce: false,
    serverPids: [...cluster.pids().values()],
    ...more,
  });
}

export function costs(result: LoadResult): Record<string, number> {
  const { seconds, serverMiB, waits, requests } = result;
  return {
    "requests/s": requests / seconds,
    "p50 ms": waits.p50Ms,
    "p99 ms": waits.p99Ms,
    ...cpuCosts(result),
    ...(serverMiB.length === 0 ? {} : { "MiB a broker": Math.max(...serverMiB) }),
  };
}

export function cpuCosts({ bytes, serverCpuSeconds, loadCpuSeconds }: LoadResult): Record<string, number> {
  return {
    ...(serverCpuSeconds === null ? {} : { "server CPU s/GB": (serverCpuSeconds / bytes) * 1e9 }),
    "load CPU s/GB": (loadCpuSeconds / bytes) * 1e9,
  };
}

export function throughput(result: LoadResult, batch: BatchName): Measurement {
  const { bytes, requests, seconds } = result;
  return { value: batch === "single" ? requests / seconds : bytes / seconds / 1e6, also: costs(result) };
}

export function unitOf(batch: BatchName): string {
  return batch === "single" ? "requests/s" : "MB/s";
}

export function nameOf({ batch, replicas, partitions }: ProduceShape): string {
  const acks = replicas === 1 ? "1 replica acks=1" : `${replicas} replicas acks=all`;
  return `${acks}, ${batches[batch].name}, ${partitions} partitions`;
}

export function measureThroughput(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: ProduceShape,
): Promise<BenchRow[]> {
  const head = { name: nameOf(shape), unit: unitOf(shape.batch), flush: shape.flush, isLowerBetter: false };
  return compare(bench, clusters, head, async (cluster) =>
    throughput(await produceOnce(bench, cluster, shape), shape.batch),
  );
}

/** Latency at half of the highest rate of the slower system, from when each request was due. */
export async function measureLatency(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: ProduceShape,
  fixedRate: number | null,
): Promise<BenchRow[]> {
  let requestsPerSecond = fixedRate ?? Number.POSITIVE_INFINITY;
  for (const cluster of fixedRate === null ? clusters : []) {
    const { requests, seconds } = await produceOnce(bench, cluster, shape);
    requestsPerSecond = Math.min(requestsPerSecond, requests / seconds / 2);
    bench.progress(`  ${cluster.system}: at most ${Math.round(requests / seconds)} requests/s`);
  }
  requestsPerSecond = Math.round(requestsPerSecond);
  const name = `${nameOf(shape)}, open loop at ${requestsPerSecond} requests/s`;
  const head = { name, unit: "ms p99", flush: shape.flush, isLowerBetter: true };
  return compare(bench, clusters, head, async (cluster) => {
    const result = await produceOnce(bench, cluster, shape, { requestsPerSecond });
    const { recordsPerBatch } = batches[shape.batch];
    // For a computed rate `asked` is 0, because a stall near the end is a result and no failure.
    const asked = (fixedRate ?? 0) * recordsPerBatch;
    const short = rateShortfall({ asked, recordsPerBatch, records: result.records, seconds: result.seconds });
    if (short !== null) throw new Error(short);
    const { p50Ms, p99Ms, p999Ms, maxMs } = result.waits;
    const also = { "p99.9 ms": p999Ms, "max ms": maxMs, ...costs(result), "p50 ms": p50Ms };
    return { value: p99Ms, also };
  });
}
