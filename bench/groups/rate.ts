// adapter: how fast a group reads from the page cache, by number of consumers and partitions. Each consumer
// is a separate process and starts again from the first record at the end.
import { setTimeout as sleep } from "node:timers/promises";
import { type Bench, compareSides } from "../compare.ts";
import type { GroupReadLoad, LoadResult } from "../load/load-spec.ts";
import { runLoad } from "../load/run-load.ts";
import { cpuSecondsOfAll } from "../measure/machine.ts";
import type { BenchRow, Measurement, RowHead } from "../measure/row.ts";
import { batches, cpuCosts, produceTo } from "../produce.ts";
import type { BenchCluster, SystemName } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import type { MemberCount } from "./members.ts";
import { RunningGroup } from "./running-group.ts";

export interface RateShape {
  consumers: readonly number[];
  partitions: readonly number[];
  /** Size of the topic. */
  mebibytes: number;
  sessionTimeoutMs: number;
  flush: string;
}

/**
 * Each turn of a side measures all numbers of consumers, so that drifts in the machine's speed affect them
 * alike.
 */
export function measureGroupRate(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: RateShape,
): Promise<BenchRow[]> {
  const { flush } = shape;
  const heads: Record<string, RowHead> = {};
  for (const partitions of shape.partitions) {
    for (const consumers of shape.consumers) {
      const name = rateName(consumers, partitions);
      heads[`${consumers}/${partitions}`] = { name, unit: "MB/s", flush, isLowerBetter: false };
    }
  }
  const sides = clusters.map((cluster) => ({
    name: cluster.system,
    measure: async () => {
      const measured: Record<string, Measurement> = {};
      for (const partitions of shape.partitions) await ratesOf(bench, cluster, shape, partitions, measured);
      return measured;
    },
  }));
  return compareSides(bench, heads, sides);
}

async function ratesOf(
  bench: Bench,
  cluster: BenchCluster,
  { consumers, mebibytes, sessionTimeoutMs, flush }: RateShape,
  partitions: number,
  measured: Record<string, Measurement>,
): Promise<void> {
  await withTopic(cluster, { partitions, replicas: 1, flush }, async (topic) => {
    await fillTopic(bench, cluster, topic, mebibytes);
    for (const count of consumers) {
      const shape = { topic, protocol: "consumer", sessionTimeoutMs, isEndless: true } as const;
      const group = new RunningGroup(cluster, shape);
      try {
        const processes = await Promise.all(Array.from({ length: count }, () => group.prepare()));
        for (const process of processes) await group.join(process, 1);
        await group.readByAll(partitions);
        measured[`${count}/${partitions}`] = await rateOf(bench, cluster, group);
      } finally {
        await group.stop();
      }
    }
  });
}

async function rateOf(bench: Bench, cluster: BenchCluster, group: RunningGroup): Promise<Measurement> {
  const pids = [...cluster.pids().values()];
  const countAll = (): Promise<MemberCount[]> => Promise.all(group.processes.map((one) => one.count()));
  await sleep(bench.warmupMs);
  const before = await countAll();
  const serversBefore = cpuSecondsOfAll(pids);
  await sleep(bench.measureMs);
  const after = await countAll();
  const serversAfter = cpuSecondsOfAll(pids);
  const sum = (of: (end: MemberCount, begin: MemberCount) => number): number =>
    after.reduce((total, end, at) => total + of(end, before[at]!), 0);
  const perSecond = (key: "bytes" | "records"): number =>
    sum((end, begin) => ((end[key] - begin[key]) / (end.atMs - begin.atMs)) * 1_000);
  const gigabytes = sum((end, begin) => end.bytes - begin.bytes) / 1e9;
  const cpu = sum((end, begin) => end.cpuSeconds - begin.cpuSeconds);
  return {
    value: perSecond("bytes") / 1e6,
    also: {
      "records/s": perSecond("records"),
      "server CPU s/GB": (serversAfter - serversBefore) / gigabytes,
      "load CPU s/GB": cpu / gigabytes,
    },
  };
}

/** Writes batches of 16 records of 1 KiB; resolves with the number of records. */
async function fillTopic(
  bench: Bench,
  cluster: BenchCluster,
  topic: string,
  mebibytes: number,
): Promise<number> {
  const { recordsPerBatch, valueBytes } = batches[16];
  const requestsMax = Math.ceil((mebibytes * 2 ** 20) / (recordsPerBatch * valueBytes));
  await produceTo(bench, cluster, topic, { batch: "16", replicas: 1 }, { requestsMax });
  return requestsMax * recordsPerBatch;
}

const clients = ["ottla", "kafkajs"] as const;
const handlers = ["batch", "record"] as const;

type Handler = (typeof handlers)[number];

let groups = 0;

export async function measureClients(
  bench: Bench,
  cluster: BenchCluster,
  { partitions, mebibytes, flush }: { partitions: number; mebibytes: number; flush: string },
): Promise<BenchRow[]> {
  return await withTopic(cluster, { partitions, replicas: 1, flush }, async (topic) => {
    const records = await fillTopic(bench, cluster, topic, mebibytes);
    const headOf = (handler: Handler) => ({
      name: `clients on ${cluster.system}: ${partitions} partitions of cached 1 KiB records, each ${handler}`,
      unit: "MB/s",
      flush,
      isLowerBetter: false,
    });
    const sides = clients.map((client) => ({
      name: client,
      measure: async () => {
        const measured: Partial<Record<Handler, Measurement>> = {};
        for (const handler of handlers) {
          measured[handler] = rateOfClient(await readOnce(cluster, { client, handler, topic, records }));
        }
        return measured as Record<Handler, Measurement>;
      },
    }));
    return await compareSides(bench, { batch: headOf("batch"), record: headOf("record") }, sides);
  });
}

function readOnce(
  cluster: BenchCluster,
  more: Pick<GroupReadLoad, "client" | "handler" | "topic" | "records">,
): Promise<LoadResult> {
  return runLoad({
    kind: "group-read",
    connection: cluster.connection,
    groupId: `readers-${process.pid}-${++groups}`,
    warmupMs: 0,
    measureMs: 0,
    serverPids: [...cluster.pids().values()],
    ...more,
  });
}

function rateOfClient(result: LoadResult): Measurement {
  const { bytes, requests, seconds } = result;
  return { value: bytes / seconds / 1e6, also: { "records/s": requests / seconds, ...cpuCosts(result) } };
}

export function rateName(consumers: number, partitions: number): string {
  return `a group of ${consumers} consumer(s) reads cached 1 KiB records of ${partitions} partition(s)`;
}

/** Null if it was not measured. */
export function rateIn(
  rows: readonly BenchRow[],
  system: SystemName,
  { consumers, partitions }: { consumers: number; partitions: number },
): number | null {
  const row = rows.find(({ name }) => name === rateName(consumers, partitions));
  return row?.sides[system]?.value.median ?? null;
}
