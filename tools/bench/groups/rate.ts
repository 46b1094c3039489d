// How fast a group reads from the page cache, by number of consumers and partitions. Each consumer
// is a separate process and starts again from the first record at the end.
import { setTimeout as sleep } from "node:timers/promises";
import { type Bench, compareRows } from "../compare.ts";
import { cpuCosts, megabytesPerSecond } from "../load/results.ts";
import { runLoad, targetOf } from "../load/run-load.ts";
import { cpuSecondsOfAll } from "../measure/machine.ts";
import type { BenchRow, Measurement, RowHead } from "../measure/row.ts";
import { fillTopic } from "../produce.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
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

export function rateName(consumers: number, partitions: number): string {
  return `a group of ${consumers} consumer(s) reads cached 1 KiB records of ${partitions} partition(s)`;
}

/** Each run measures all group sizes, so that a drift in the machine's speed affects them alike. */
export function measureGroupRate(
  bench: Bench,
  clusters: readonly BenchCluster[],
  { consumers, partitions: counts, mebibytes, sessionTimeoutMs, flush }: RateShape,
): Promise<BenchRow[]> {
  const names = counts.flatMap((partitions) => consumers.map((size) => rateName(size, partitions)));
  const heads = Object.fromEntries(names.map((name) => [name, { name, unit: "MB/s", flush }]));
  return compareRows(bench, clusters, heads, async (cluster) => {
    const measured: Record<string, Measurement> = {};
    const setup = { connection: cluster.connection, protocol: "consumer", sessionTimeoutMs } as const;
    for (const partitions of counts) {
      await withTopic(cluster, { partitions, replicas: 1, flush }, async (topic) => {
        await fillTopic(bench, cluster, topic, mebibytes);
        for (const size of consumers) {
          await using group = new RunningGroup({ ...setup, topic, isEndless: true });
          const processes = await Promise.all(Array.from({ length: size }, () => group.prepare()));
          for (const process of processes) await group.join(process, 1);
          await group.readByAll(partitions);
          measured[rateName(size, partitions)] = await rateOf(bench, cluster, group);
        }
      });
    }
    return measured;
  });
}

async function rateOf(bench: Bench, cluster: BenchCluster, group: RunningGroup): Promise<Measurement> {
  const pids = [...cluster.pids().values()];
  await sleep(bench.warmupMs);
  const before = await group.counts();
  const serversBefore = cpuSecondsOfAll(pids);
  await sleep(bench.measureMs);
  const after = await group.counts();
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

let groups = 0;

/** Compares Ottla's client with KafkaJS, with a handler for each batch and one for each record. */
export function measureClients(
  bench: Bench,
  cluster: BenchCluster,
  { partitions, mebibytes, flush }: { partitions: number; mebibytes: number; flush: string },
): Promise<BenchRow[]> {
  const what = `clients on ${cluster.name}: ${partitions} partitions of cached 1 KiB records`;
  const headOf = (handler: string): RowHead => ({ name: `${what}, each ${handler}`, unit: "MB/s", flush });
  const heads = { batch: headOf("batch"), record: headOf("record") };
  return withTopic(cluster, { partitions, replicas: 1, flush }, async (topic) => {
    const records = await fillTopic(bench, cluster, topic, mebibytes);
    const load = { kind: "group-read", ...targetOf(bench, cluster, topic), records } as const;
    const read = async (client: "ottla" | "kafkajs", handler: "batch" | "record"): Promise<Measurement> => {
      const result = await runLoad({
        ...load,
        client,
        handler,
        groupId: `readers-${process.pid}-${++groups}`,
      });
      const also = { "records/s": result.requests / result.seconds, ...cpuCosts(result) };
      return { value: megabytesPerSecond(result), also };
    };
    return await compareRows(
      bench,
      [{ name: "ottla" }, { name: "kafkajs" }] as const,
      heads,
      async ({ name }) => ({
        batch: await read(name, "batch"),
        record: await read(name, "record"),
      }),
    );
  });
}
