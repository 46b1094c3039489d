// adapter: measurements with many partitions: throughput with three replicas for growing numbers of
// partitions, compared with the smallest number; how fast partitions are created; and what partitions cost
// that nobody uses. Each partition is written before the clock starts.
import { setTimeout as sleep } from "node:timers/promises";
import { Admin } from "../client/index.ts";
import { ErrorCode, errorName } from "../proto/errors.ts";
import { apis } from "../proto/kafka/apis.ts";
import { type Bench, compareSides } from "./compare.ts";
import { interruption, until } from "./interruption.ts";
import { bootstrapAddresses } from "./load/open-socket.ts";
import { BrokerWire } from "./load/wire.ts";
import { cpuSecondsOfAll } from "./measure/machine.ts";
import { type BenchRow, type Measurement, type RowHead, withShares } from "./measure/row.ts";
import { costs, nameOf, produceOnce, produceTo, throughput } from "./produce.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import { type BenchTopic, benchTopicSettings, withDeleted, withTopic } from "./topics.ts";

const batch = "16";
const replicas = 3;

/**
 * Each turn of a side measures all numbers of partitions, so that drifts in the machine's speed affect them
 * alike.
 */
export function measurePartitions(
  bench: Bench,
  clusters: readonly BenchCluster[],
  { partitions: counts, flush }: { partitions: readonly number[]; flush: string },
): Promise<BenchRow[]> {
  const heads: Record<string, RowHead> = {};
  for (const partitions of counts) {
    const name = nameOf({ batch, replicas, partitions, flush });
    heads[partitions] = { name, unit: "MB/s", flush, isLowerBetter: false };
  }
  for (const partitions of counts.slice(1)) {
    const name = `3 replicas, 16 KiB: ${partitions} over ${counts[0]} partitions`;
    heads[`${partitions}/${counts[0]}`] = { name, unit: "of the rate", flush, isLowerBetter: false };
  }
  const sides = clusters.map((cluster) => ({
    name: cluster.system,
    measure: async () => {
      const measured = new Map<number, Measurement>();
      for (const partitions of counts) {
        const result = await produceOnce(bench, cluster, { batch, replicas, partitions, flush });
        measured.set(partitions, throughput(result, batch));
      }
      return withShares(measured);
    },
  }));
  return compareSides(bench, heads, sides);
}

const readyMs = 120_000;

export function measureMany(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: BenchTopic,
): Promise<BenchRow[]> {
  const { partitions, replicas, flush } = shape;
  const what = `${partitions} partitions at ${replicas} replicas`;
  const head = { unit: "ms", flush, isLowerBetter: true };
  const heads = {
    led: { ...head, name: `${what}: created, and led for every broker` },
    written: { ...head, name: `${what}: one record to each, acks=all, ${bench.connections} connections` },
    // A system may answer before the leaders are ready; then the second row contains the time that the first
    // one lacks.
    both: { ...head, name: `${what}: both together` },
  };
  const sides = clusters.map((cluster) => ({
    name: cluster.system,
    measure: async () => {
      await using admin = new Admin(cluster.connection);
      return await withDeleted(cluster, admin, async (topic) => {
        const led = { value: await createdAndLed(cluster, topic, shape), also: {} };
        const more = { isEachOnce: true } as const;
        const result = await produceTo(bench, cluster, topic, { batch: "single", replicas }, more);
        const written = { value: result.seconds * 1_000, also: costs(result) };
        return { led, written, both: { value: led.value + written.value, also: {} } };
      });
    },
  }));
  return compareSides(bench, heads, sides);
}

async function createdAndLed(
  { connection, system }: BenchCluster,
  name: string,
  shape: BenchTopic,
): Promise<number> {
  const { partitions: numPartitions, replicas: replicationFactor } = shape;
  const configs = Object.entries(benchTopicSettings(system, shape)).map(([name, value]) => ({ name, value }));
  const wires = await Promise.all(
    bootstrapAddresses(connection).map((address) => BrokerWire.open(connection, address)),
  );
  try {
    const began = performance.now();
    const { topics } = await wires[0]!.ask(apis.CreateTopics, 5, {
      topics: [{ name, numPartitions, replicationFactor, assignments: [], configs }],
      timeoutMs: readyMs,
      validateOnly: false,
    });
    const code = topics[0]?.errorCode ?? -1;
    // The name is new. A broker has forwarded the request twice, and the first one created the topic.
    if (code !== ErrorCode.NONE && code !== ErrorCode.TOPIC_ALREADY_EXISTS)
      throw new Error(`${name} was not created: ${errorName(code)}`);
    await Promise.all(wires.map((wire) => allLed(wire, name, numPartitions)));
    return performance.now() - began;
  } finally {
    for (const wire of wires) wire.close();
  }
}

/** Whether this broker knows a leader for every partition. */
function allLed(wire: BrokerWire, name: string, partitions: number): Promise<void> {
  return until(`${wire.address} knows the leaders of ${partitions} partitions`, readyMs, async () => {
    const { topics } = await wire.ask(apis.Metadata, 7, { topics: [{ name }] });
    const found = topics[0]?.partitions ?? [];
    return found.length === partitions && found.every(({ leaderId }) => leaderId >= 0);
  });
}

export function measureIdle(
  bench: Bench,
  clusters: readonly BenchCluster[],
  options: { partitions: readonly number[]; settleMs: number; flush: string },
): Promise<BenchRow[]> {
  const { partitions, settleMs, flush } = options;
  const headOf = (count: number) => ({
    name: `CPU of ${replicas} idle brokers, ${count} partitions at ${replicas} replicas`,
    unit: "% of a core",
    flush,
    isLowerBetter: true,
  });
  const heads = Object.fromEntries(partitions.map((count) => [count, headOf(count)]));
  const sides = clusters.map((cluster) => ({
    name: cluster.system,
    measure: async () => {
      const measured: Record<string, Measurement> = {};
      const idle = async (): Promise<Measurement> => {
        await sleep(settleMs, undefined, { signal: interruption });
        return await cpuWhile([...cluster.pids().values()], bench.measureMs);
      };
      for (const count of partitions) {
        const shape = { partitions: count, replicas, flush };
        measured[count] = count === 0 ? await idle() : await withTopic(cluster, shape, idle);
      }
      return measured;
    },
  }));
  return compareSides(bench, heads, sides);
}

async function cpuWhile(pids: readonly number[], durationMs: number): Promise<Measurement> {
  if (pids.length === 0) throw new Error("the processes of the brokers are not known");
  const beganMs = performance.now();
  const before = cpuSecondsOfAll(pids);
  await sleep(durationMs, undefined, { signal: interruption });
  const spent = cpuSecondsOfAll(pids) - before;
  return { value: (spent / (performance.now() - beganMs)) * 100_000, also: {} };
}
