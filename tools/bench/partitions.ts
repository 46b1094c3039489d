// Measurements with many partitions: throughput with three replicas for growing numbers of
// partitions, compared with the smallest number; how fast partitions are created; and what partitions cost
// that nobody uses. Each partition is written before the clock starts.
import { setTimeout as sleep } from "node:timers/promises";
import { ErrorCode, errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { BrokerWire, bootstrapAddresses } from "../operations/canary/wire.ts";
import { type Bench, compareRows, inSequence } from "./compare.ts";
import { interruption, until } from "./interruption.ts";
import { costs } from "./load/results.ts";
import { cpuSecondsOfAll } from "./measure/machine.ts";
import type { BenchRow, Measurement, RowHead } from "./measure/row.ts";
import { produceOnce, produceTo, throughput, throughputHead } from "./produce.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import { type BenchTopic, benchTopicSettings, withDeleted, withTopic } from "./topics.ts";

const batch = "16";
const replicas = 3;

/** Each run measures all partition counts, so that a drift in the machine's speed affects them alike. */
export function measurePartitions(
  bench: Bench,
  clusters: readonly BenchCluster[],
  { partitions: counts, flush }: { partitions: readonly number[]; flush: string },
): Promise<BenchRow[]> {
  const [first = 0, ...others] = counts;
  const heads: Record<string, RowHead> = {};
  for (const partitions of counts) heads[partitions] = throughputHead({ batch, replicas, partitions, flush });
  for (const count of others) {
    const name = `3 replicas, 16 KiB: ${count} over ${first} partitions`;
    heads[`${count}/${first}`] = { name, unit: "of the rate", flush };
  }
  return compareRows(bench, clusters, heads, async (cluster) => {
    const measured: Record<string, Measurement> = {};
    for (const partitions of counts) {
      const one = throughput(
        await produceOnce(bench, cluster, { batch, replicas, partitions, flush }),
        batch,
      );
      measured[partitions] = one;
      measured[`${partitions}/${first}`] = { ...one, value: one.value / measured[first]!.value };
    }
    return measured;
  });
}

const readyMs = 120_000;

export function measureMany(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: BenchTopic,
): Promise<BenchRow[]> {
  const { partitions, replicas, flush } = shape;
  const what = `${partitions} partitions at ${replicas} replicas`;
  const head = { unit: "ms", flush };
  const heads = {
    led: { ...head, name: `${what}: created, and led for every broker` },
    written: { ...head, name: `${what}: one record to each, acks=all, ${bench.connections} connections` },
    // A system may name leaders before they are ready, which moves time from the first row to the second.
    both: { ...head, name: `${what}: both together` },
  };
  return compareRows(bench, clusters, heads, (cluster) =>
    withDeleted(cluster, async (topic) => {
      const led = { value: await createdAndLed(cluster, topic, shape) };
      const result = await produceTo(
        bench,
        cluster,
        topic,
        { batch: "single", replicas },
        { isEachOnce: true },
      );
      const written = { value: result.seconds * 1_000, also: costs(result) };
      return { led, written, both: { value: led.value + written.value } };
    }),
  );
}

/** Resolves with the time in ms until every broker knows all leaders of the new topic. */
export async function createdAndLed(
  { connection, name: system }: BenchCluster,
  name: string,
  shape: BenchTopic,
): Promise<number> {
  const { partitions: numPartitions, replicas: replicationFactor } = shape;
  const configs = Object.entries(benchTopicSettings(system, shape)).map(([name, value]) => ({ name, value }));
  using stack = new DisposableStack();
  const wires = await inSequence(bootstrapAddresses(connection), async (address) =>
    stack.use(await BrokerWire.open(connection, address)),
  );
  const began = performance.now();
  const { topics } = await wires[0]!.request(apis.CreateTopics, 5, {
    topics: [{ name, numPartitions, replicationFactor, assignments: [], configs }],
    timeoutMs: readyMs,
    validateOnly: false,
  });
  const code = topics[0]?.errorCode ?? -1;
  // The name is new, but the topic may exist if a broker forwarded the request twice.
  if (code !== ErrorCode.NONE && code !== ErrorCode.TOPIC_ALREADY_EXISTS)
    throw new Error(`${name} was not created: ${errorName(code)}`);
  await Promise.all(wires.map((wire) => allLed(wire, name, numPartitions)));
  return performance.now() - began;
}

/** Waits until this broker knows a leader for every partition. */
function allLed(wire: BrokerWire, name: string, partitions: number): Promise<void> {
  return until(`${wire.address} knows the leaders of ${partitions} partitions`, readyMs, async () => {
    const { topics } = await wire.request(apis.Metadata, 7, { topics: [{ name }] });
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
  const heads: Record<string, RowHead> = {};
  for (const count of partitions) {
    const name = `CPU of ${replicas} idle brokers, ${count} partitions at ${replicas} replicas`;
    heads[count] = { name, unit: "% of a core", flush };
  }
  return compareRows(bench, clusters, heads, async (cluster) => {
    const measured: Record<string, Measurement> = {};
    const idle = async (): Promise<Measurement> => {
      await sleep(settleMs, undefined, { signal: interruption });
      return await cpuWhile([...cluster.pids().values()], bench.measureMs);
    };
    for (const count of partitions) {
      measured[count] = await (count === 0
        ? idle()
        : withTopic(cluster, { partitions: count, replicas, flush }, idle));
    }
    return measured;
  });
}

async function cpuWhile(pids: readonly number[], durationMs: number): Promise<Measurement> {
  if (pids.length === 0) throw new Error("the processes of the brokers are not known");
  const beganMs = performance.now();
  const before = cpuSecondsOfAll(pids);
  await sleep(durationMs, undefined, { signal: interruption });
  const spent = cpuSecondsOfAll(pids) - before;
  return { value: (spent / (performance.now() - beganMs)) * 100_000 };
}
