// Reading from the page cache, where one consumer reads a partition that was just written again and
// again; and the time from writing a record until a consumer has it.
import { realCodecs } from "../../base/real/codecs.ts";
import { makeBatch } from "../operations/canary/produce-frame.ts";
import type { WarmLoad } from "./both-systems.ts";
import { type Bench, compare } from "./compare.ts";
import { costs, megabytesPerSecond } from "./load/results.ts";
import { runLoad, targetOf } from "./load/run-load.ts";
import type { BenchRow } from "./measure/row.ts";
import { acksText, batches, fillTopic, latency } from "./produce.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import { type BenchTopic, withTopic } from "./topics.ts";

interface FetchShape {
  /** Largest size of a response. A batch that is cut off at its end does not count. */
  bytesMax: number;
  /** Size of the partition. */
  mebibytes: number;
  flush: string;
}

/** The measured load. It also warms the brokers, because writing would not warm the code for reading. */
export function fetching({ bytesMax, mebibytes, flush }: FetchShape): WarmLoad {
  // Four of these batches fit into a response of 64 KiB.
  const { recordsPerBatch, valueBytes } = batches[16];
  const batchBytes = makeBatch({ records: recordsPerBatch, valueBytes }, realCodecs, 0).length;
  return {
    name: `cached fetch, ${bytesMax / 1_024} KiB requests`,
    run: (times, cluster) =>
      withTopic(cluster, { partitions: 1, replicas: 1, flush }, async (topic) => {
        await fillTopic(times, cluster, topic, mebibytes);
        const target = targetOf(times, cluster, topic);
        return await runLoad({ kind: "fetch", ...target, bytesMax, batchBytes, recordsPerBatch });
      }),
  };
}

export function measureFetch(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: FetchShape,
): Promise<BenchRow[]> {
  const load = fetching(shape);
  const head = { name: `${load.name}, one consumer`, unit: "MB/s", flush: shape.flush };
  return compare(bench, clusters, head, async (cluster) => {
    const result = await load.run(bench, cluster, 1);
    return { value: megabytesPerSecond(result), also: costs(result) };
  });
}

export function measureEndToEnd(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: BenchTopic,
  recordsPerSecond: number,
): Promise<BenchRow[]> {
  const { replicas, partitions, flush } = shape;
  const rate = `${recordsPerSecond} records/s of 1 KiB`;
  const name = `end to end, ${acksText(replicas)}, ${rate}, ${partitions} partitions`;
  const load = {
    kind: "end-to-end",
    acks: replicas === 1 ? 1 : -1,
    valueBytes: 1_024,
    recordsPerSecond,
  } as const;
  return compare(bench, clusters, { name, unit: "ms p99", flush }, (cluster) =>
    withTopic(cluster, shape, async (topic) =>
      latency(await runLoad({ ...load, ...targetOf(bench, cluster, topic) })),
    ),
  );
}
