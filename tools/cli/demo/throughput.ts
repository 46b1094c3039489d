// The end of `ottla demo`: a short run of the benchmarks' producer load on 1 to 96 partitions.
import { megabytesPerSecond } from "../../bench/load/results.ts";
import { runStreamLoad } from "../../bench/load/transaction-load.ts";
import { table } from "../output/print.ts";
import type { Stage } from "./failover.ts";

export interface ThroughputRow {
  partitions: number;
  recordsPerSecond: number;
  megabytesPerSecond: number;
  failed: number;
}

const batching = { bufferBytes: 32 * 2 ** 20, batchBytes: 65_536, lingerMs: 5 };

export async function measureRate({ cluster, admin, screen }: Stage): Promise<ThroughputRow[]> {
  screen.title("Throughput against the number of partitions (1 KiB records, 3 replicas, acks=all, durable)");
  const rows: ThroughputRow[] = [];
  for (const partitions of [1, 6, 24, 96]) {
    const topic = `throughput-${partitions}`;
    await admin.createTopics([{ name: topic, partitions, replicationFactor: 3 }]);
    await admin.waitForTopic(topic);
    const target = { connection: cluster.connection, topic, warmupMs: 500, measureMs: 3_000, serverPids: [] };
    const load = { kind: "stream", protocol: null, commitEveryMs: 100, valueBytes: 1_024 } as const;
    const result = await runStreamLoad({ ...target, ...load, batching });
    rows.push({
      partitions,
      recordsPerSecond: Math.round(result.records / result.seconds),
      megabytesPerSecond: Math.round(megabytesPerSecond(result) * 10) / 10,
      failed: Object.values(result.errors).reduce((sum, count) => sum + count, 0),
    });
    screen.line(`${partitions} partitions done`);
    await admin.deleteTopics([topic]);
  }
  return rows;
}

export function throughputTable(rows: readonly ThroughputRow[]): string {
  return table(
    ["partitions", "records/s", "MB/s", "failed"],
    rows.map((row) => [row.partitions, row.recordsPerSecond, row.megabytesPerSecond, row.failed]),
  );
}
