// Writing with 1 and 3 replicas and both flush policies, with batches of 16 and 64 KiB of records of
// 1 KiB, and with one record in each request: throughput in a closed loop, latency in an open one.
import { type Bench, compare } from "./compare.ts";
import type { LoadResult, ProduceLoad } from "./load/load-spec.ts";
import { costs, latencies, megabytesPerSecond, rateShortfall } from "./load/results.ts";
import { runLoad, targetOf } from "./load/run-load.ts";
import type { BenchRow, Measurement, RowHead } from "./measure/row.ts";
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

export function produceOnce(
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
  const { connections, depth } = bench;
  const { recordsPerBatch, valueBytes } = batches[shape.batch];
  const acks = shape.replicas === 1 ? 1 : -1;
  const target = targetOf(bench, cluster, topic);
  return runLoad({
    kind: "produce",
    ...target,
    acks,
    recordsPerBatch,
    valueBytes,
    connections,
    depth,
    ...more,
  });
}

/** Fills a topic that has one replica with 16 KiB batches; resolves with the number of records. */
export async function fillTopic(
  bench: LoadTimes,
  cluster: BenchCluster,
  topic: string,
  mebibytes: number,
): Promise<number> {
  const { recordsPerBatch, valueBytes } = batches[16];
  const requestsMax = Math.ceil((mebibytes * 2 ** 20) / (recordsPerBatch * valueBytes));
  await produceTo(bench, cluster, topic, { batch: "16", replicas: 1 }, { requestsMax });
  return requestsMax * recordsPerBatch;
}

export function throughput(result: LoadResult, batch: BatchName): Measurement {
  const value = batch === "single" ? result.requests / result.seconds : megabytesPerSecond(result);
  return { value, also: costs(result) };
}

export function latency(result: LoadResult): Measurement {
  const { p99Ms, p999Ms } = result.waits;
  return { value: p99Ms, also: { "p99.9 ms": p999Ms, ...latencies(result), ...costs(result) } };
}

export function acksText(replicas: number): string {
  return replicas === 1 ? "1 replica acks=1" : `${replicas} replicas acks=all`;
}

export function throughputHead({ batch, replicas, partitions, flush }: ProduceShape, prefix = ""): RowHead {
  const name = `${prefix}${acksText(replicas)}, ${batches[batch].name}, ${partitions} partitions`;
  return { name, unit: batch === "single" ? "requests/s" : "MB/s", flush };
}

/** `prefix` goes before the name of the row. */
export function measureThroughput(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: ProduceShape,
  prefix = "",
): Promise<BenchRow[]> {
  return compare(bench, clusters, throughputHead(shape, prefix), async (cluster) =>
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
    bench.progress(`  ${cluster.name}: at most ${Math.round(requests / seconds)} requests/s`);
  }
  requestsPerSecond = Math.round(requestsPerSecond);
  const name = `${throughputHead(shape).name}, open loop at ${requestsPerSecond} requests/s`;
  return compare(bench, clusters, { name, unit: "ms p99", flush: shape.flush }, async (cluster) => {
    const result = await produceOnce(bench, cluster, shape, { requestsPerSecond });
    const { recordsPerBatch } = batches[shape.batch];
    // Only a rate that the user gave must be reached. At a computed one, a stall near the end is a result.
    const short = rateShortfall({
      ...result,
      recordsPerBatch,
      requested: (fixedRate ?? 0) * recordsPerBatch,
    });
    if (short !== null) throw new Error(short);
    return latency(result);
  });
}
