// adapter: reading from the page cache: one consumer with one connection and one request at a time reads a
// partition that was just written, repeatedly.
import { realCodecs } from "../base/real/codecs.ts";
import { type Bench, compare } from "./compare.ts";
import { makeBatch } from "./load/frames.ts";
import type { LoadResult } from "./load/load-spec.ts";
import { runLoad } from "./load/run-load.ts";
import type { BenchRow } from "./measure/row.ts";
import { batches, costs, type LoadTimes, produceTo } from "./produce.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import { type BenchTopic, withTopic } from "./topics.ts";
import type { WarmLoad } from "./warm-cluster.ts";

interface FetchShape {
  /** Largest size of a response. A batch that is cut off at its end does not count. */
  bytesMax: number;
  /** Size of the partition. */
  mebibytes: number;
  flush: string;
}

/** Four of these batches fit into a response of 64 KiB. */
const batch = batches[16];

export function measureFetch(
  bench: Bench,
  clusters: readonly BenchCluster[],
  { bytesMax, mebibytes, flush }: FetchShape,
): Promise<BenchRow[]> {
  const name = `cached fetch, ${bytesMax / 1_024} KiB requests, one consumer`;
  const head = { name, unit: "MB/s", flush, isLowerBetter: false };
  return compare(bench, clusters, head, async (cluster) => {
    const result = await fetchOnce(bench, cluster, { bytesMax, mebibytes, flush });
    return { value: result.bytes / result.seconds / 1e6, also: costs(result) };
  });
}

/** The load that warms the brokers before this measurement: writing would not warm the code for reading. */
export function fetching(shape: FetchShape): WarmLoad {
  const name = `cached fetch, ${shape.bytesMax / 1_024} KiB requests`;
  return { name, run: (times, cluster) => fetchOnce(times, cluster, shape) };
}

function fetchOnce(
  times: LoadTimes,
  cluster: BenchCluster,
  { bytesMax, mebibytes, flush }: FetchShape,
): Promise<LoadResult> {
  const { recordsPerBatch, valueBytes } = batch;
  const batchBytes = makeBatch({ records: recordsPerBatch, valueBytes }, realCodecs, 0).length;
  return withTopic(cluster, { partitions: 1, replicas: 1, flush }, async (topic) => {
    const { connection } = cluster;
    const serverPids = [...cluster.pids().values()];
    const { warmupMs, measureMs } = times;
    const requestsMax = Math.ceil((mebibytes * 2 ** 20) / batchBytes);
    await produceTo(times, cluster, topic, { batch: "16", replicas: 1 }, { requestsMax });
    const target = { connection, topic, warmupMs, measureMs, serverPids };
    return await runLoad({ kind: "fetch", ...target, bytesMax, batchBytes, recordsPerBatch });
  });
}

const valueBytes = 1_024;

export function measureEndToEnd(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: BenchTopic,
  recordsPerSecond: number,
): Promise<BenchRow[]> {
  const { replicas, partitions, flush } = shape;
  const acks = replicas === 1 ? 1 : -1;
  const shown = acks === 1 ? "1 replica acks=1" : `${replicas} replicas acks=all`;
  const name = `end to end, ${shown}, ${recordsPerSecond} records/s of 1 KiB, ${partitions} partitions`;
  const head = { name, unit: "ms p99", flush, isLowerBetter: true };
  return compare(bench, clusters, head, (cluster) =>
    withTopic(cluster, shape, async (topic) => {
      const { connection } = cluster;
      const { warmupMs, measureMs } = bench;
      const serverPids = [...cluster.pids().values()];
      const target = { connection, topic, warmupMs, measureMs, serverPids };
      const result = await runLoad({ kind: "end-to-end", ...target, acks, valueBytes, recordsPerSecond });
      const { p99Ms, p999Ms, maxMs } = result.waits;
      return { value: p99Ms, also: { "p99.9 ms": p999Ms, "max ms": maxMs, ...costs(result) } };
    }),
  );
}
