// What each section of the published run measures, apart from those in everyday.ts. The sizes and limits
// keep these sections within about an hour on two cores.
import { setTimeout as sleep } from "node:timers/promises";
import { version } from "../../../../base/version.ts";
import { startCold } from "../../../bench/both-systems.ts";
import { measureChecksum } from "../../../bench/checksum.ts";
import { measureNodeClients, peerVersions } from "../../../bench/clients/clients.ts";
import { inSequence } from "../../../bench/compare.ts";
import { measureConnect } from "../../../bench/connect.ts";
import { measureDelivery } from "../../../bench/delivery/delivery.ts";
import { fetching } from "../../../bench/fetch.ts";
import { megabytesPerSecond } from "../../../bench/load/results.ts";
import { runLoad, targetOf } from "../../../bench/load/run-load.ts";
import { measureDiskSync } from "../../../bench/measure/disk-sync.ts";
import { residentMiBOf, thisMachine } from "../../../bench/measure/machine.ts";
import { createdAndLed } from "../../../bench/partitions.ts";
import { type BatchName, produceOnce, produceTo, throughput } from "../../../bench/produce.ts";
import { measureStart } from "../../../bench/start.ts";
import { measureStreams } from "../../../bench/streams.ts";
import type { BenchCluster } from "../../../bench/systems/bench-cluster.ts";
import { withDeleted, withTopic } from "../../../bench/topics.ts";
import type { WarmUpWith } from "../../../bench/warm-up.ts";
import { launcher } from "../../launch/broker-process.ts";
import { originWithClients } from "./everyday.ts";
import { type EverydaySection, type Section, today, type Variant } from "./results.ts";
import { type Run, type Side, settlingSeconds, type WarmUpTimes } from "./run.ts";

const batchNames: readonly BatchName[] = ["16", "64", "single"];
const partitions = 6;
/** The rates of short runs vary by a third on a shared machine, which is too much for a median of three. */
const ratePairs = 7;
/** Kafka comes first, because it keeps its compiled code while it waits, and V8 may not. */
const defaults: readonly Variant[] = ["kafka", "ottla"];
const withOs: readonly Variant[] = [...defaults, "ottla os"];

/** The sides with this number of brokers, warmed up for producing. */
function warmSides(run: Run, names: readonly Variant[], brokers: number): Promise<Side[]> {
  return inSequence(names, (name) =>
    run.side(name, brokers, async (side) => {
      if (brokers === 3 && defaults.includes(name)) {
        await sleep(run.isQuick ? 0 : 10_000);
        const mebibytes = [...side.cluster.pids().values()].map(residentMiBOf);
        run.record("idle MiB", name, Math.max(...mebibytes), "start");
      }
      await warmProducing(run, side, brokers);
    }),
  );
}

function warmProducing(run: Run, { name, cluster }: Side, replicas: number): Promise<void> {
  const isKafka = cluster.name === "kafka";
  // On two cores Kafka's rate rises so slowly that it can look settled too early.
  const leastSeconds = replicas === 1 ? 75 : 240;
  const kafkaTimes = { leastSeconds, limitSeconds: leastSeconds + settlingSeconds };
  const times = { ...run.bench, warmupMs: 0, measureMs: run.isQuick ? 200 : isKafka ? 3_000 : 1_200 };
  const write = (flush: string, batches: readonly BatchName[]): Promise<number[]> =>
    withTopic(cluster, { partitions, replicas, flush }, (topic) =>
      inSequence(batches, async (batch) =>
        megabytesPerSecond(await produceTo(times, cluster, topic, { batch, replicas })),
      ),
    );
  let passes = 0;
  const title = `${name}, ${replicas === 1 ? "one broker" : "three brokers"}`;
  return run.warmUp(title, isKafka ? kafkaTimes : { limitSeconds: settlingSeconds }, async () => {
    // flush.messages=1 adds little code, and waiting for the disk would slow the rest of the warm-up.
    if (isKafka && replicas === 3 && passes++ % 4 === 0) await write("durable", ["single"]);
    return await write("os", batchNames);
  });
}

async function produce(run: Run, replicas: number, names: readonly Variant[]): Promise<void> {
  const sides = await warmSides(run, names, replicas);
  for (const batch of batchNames) {
    const units = { [batch]: batch === "single" ? "requests/s" : "MB/s", [`${batch} MiB`]: "MiB" };
    const measure = async ({ cluster, flush }: Side): Promise<Record<string, number>> => {
      const result = await produceOnce(run.bench, cluster, { batch, replicas, partitions, flush });
      return { [batch]: throughput(result, batch).value, [`${batch} MiB`]: Math.max(...result.serverMiB) };
    };
    await run.alternate(sides, units, measure, ratePairs);
  }
}

async function fetch(run: Run): Promise<void> {
  const sides = await warmSides(run, ["kafka", "ottla os"], 1);
  const mebibytes = run.isQuick ? 16 : 256;
  const rateOf = async (cluster: BenchCluster, sizeKiB: number, times = run.bench): Promise<number> =>
    megabytesPerSecond(
      await fetching({ bytesMax: sizeKiB * 1_024, mebibytes, flush: "os" }).run(times, cluster, 1),
    );
  const sizesKiB = [64, 1_024];
  for (const { name, cluster } of sides) {
    const times = { ...run.bench, warmupMs: 0, measureMs: name === "kafka" ? 2_500 : 1_000 };
    await run.warmUp(`${name}, fetching`, { limitSeconds: settlingSeconds }, () =>
      inSequence(sizesKiB, (size) => rateOf(cluster, size, times)),
    );
  }
  for (const size of sizesKiB) {
    const measure = async ({ cluster }: Side) => ({ [size]: await rateOf(cluster, size) });
    await run.alternate(sides, { [size]: "MB/s" }, measure, ratePairs);
  }
}

/** Has its own broker, which the clients warm up, so that it measures the same when it runs by itself. */
async function clients(run: Run): Promise<void> {
  const versions = { Ottla: version, ...peerVersions() };
  run.results.clients = { date: today(), machine: thisMachine(), versions };
  await using cluster = await startCold(run.systems[0], "os", { brokers: 1 });
  // Many short turns, because single sends differ by less than the machine drifts in a few seconds.
  const times = run.isQuick ? {} : { pairs: 11, warmupMs: 1_500, measureMs: 500 };
  const shape = { messages: run.isQuick ? 20_000 : 300_000, isBuilt: true };
  await measureNodeClients({ ...run.bench, ...times }, cluster, shape);
}

/** Streams and Connect expect Ottla's cluster first. */
async function applicationClusters(run: Run): Promise<BenchCluster[]> {
  return (await warmSides(run, defaults, 1)).map(({ cluster }) => cluster).reverse();
}

function warmApplication(run: Run, what: string, times: WarmUpTimes): WarmUpWith {
  return (system, pass) => run.warmUp(`${system}, ${what}`, times, pass);
}

async function streams(run: Run): Promise<void> {
  const warmUp = warmApplication(run, "Streams", { limitSeconds: settlingSeconds });
  const shape = { records: run.isQuick ? 50_000 : 1_000_000, keys: 10_000, partitions: 4, isBuilt: true };
  await measureStreams(run.bench, await applicationClusters(run), { ...shape, warmUp });
}

async function connect(run: Run): Promise<void> {
  const warmUp = warmApplication(run, "Connect", { limitSeconds: settlingSeconds });
  const shape = { lines: run.isQuick ? 50_000 : 1_000_000, command: launcher, isBuilt: true };
  await measureConnect(run.bench, await applicationClusters(run), { ...shape, warmUp });
}

/** Low enough for the slowest side, so that the figures show latency and not a queue. */
const latencyRate = 500;

async function latency(run: Run): Promise<void> {
  const sides = await warmSides(run, run.earlier ? [...withOs, "earlier"] : withOs, 3);
  // The p99 of a shorter turn would rest on a handful of records.
  const bench = run.isQuick ? run.bench : { ...run.bench, measureMs: 6_000 };
  const shape = { batch: "single", replicas: 3, partitions } as const;
  const load = { kind: "end-to-end", acks: -1, valueBytes: 1_024, recordsPerSecond: latencyRate } as const;
  // The brokers have served followers so far, but no consumer. A fixed rate has nothing that could settle.
  for (const { cluster, flush } of run.isQuick ? [] : sides) {
    const times = { warmupMs: 0, measureMs: cluster.name === "kafka" ? 10_000 : 3_000 };
    await withTopic(cluster, { ...shape, flush }, (topic) =>
      runLoad({ ...load, ...targetOf(times, cluster, topic), recordsPerSecond: 4 * latencyRate }),
    );
  }
  const units = { "produce p50": "ms", "produce p99": "ms", "end to end p50": "ms", "end to end p99": "ms" };
  const measure = ({ cluster, flush }: Side): Promise<Record<string, number>> =>
    withTopic(cluster, { ...shape, flush }, async (topic) => {
      const produced = await produceTo(bench, cluster, topic, shape, { requestsPerSecond: latencyRate });
      const consumed = await runLoad({ ...load, ...targetOf(bench, cluster, topic) });
      return {
        "produce p50": produced.waits.p50Ms,
        "produce p99": produced.waits.p99Ms,
        "end to end p50": consumed.waits.p50Ms,
        "end to end p99": consumed.waits.p99Ms,
      };
    });
  await run.alternate(sides, units, measure, 5);
  for (let turn = 0; turn < (run.isQuick ? 1 : 5); turn++) {
    const sync = await measureDiskSync(sides[0]!.cluster.dataFolder!, { ...bench, perSecond: latencyRate });
    run.record("sync p50", "disk", sync.p50Ms);
    run.record("sync p99", "disk", sync.p99Ms);
  }
}

/** The figures for 6 partitions are those of `produce-3`. */
async function manyPartitions(run: Run): Promise<void> {
  const sides = await warmSides(run, withOs, 3);
  const { bench } = run;
  const shape = { batch: "16", replicas: 3 } as const;
  const many = run.isQuick ? 100 : 1_000;
  // The brokers are still busy with new partitions for a moment.
  const times = { ...bench, warmupMs: 3 * bench.warmupMs };
  await run.alternate(sides, { 96: "MB/s" }, async ({ cluster, flush }) => ({
    96: megabytesPerSecond(await produceOnce(times, cluster, { ...shape, partitions: 96, flush })),
  }));
  await run.alternate(sides, { 1000: "MB/s", created: "ms", written: "ms" }, ({ cluster, flush }) =>
    withDeleted(cluster, async (topic) => {
      const created = await createdAndLed(cluster, topic, { ...shape, partitions: many, flush });
      const first = await produceTo(
        bench,
        cluster,
        topic,
        { ...shape, batch: "single" },
        { isEachOnce: true },
      );
      const rate = megabytesPerSecond(await produceTo(times, cluster, topic, shape));
      return { 1000: rate, created, written: first.seconds * 1_000 };
    }),
  );
}

/** Runs last, because it needs the machine for its own clusters. */
async function failover(run: Run): Promise<void> {
  await run.stopClusters(3);
  run.results.failover = await originWithClients();
  for (const system of run.systems) {
    await measureDelivery(system, {
      isQuick: run.isQuick,
      progress: run.bench.progress,
      record: (fault, client, delayMs) => run.record(`${fault} ${client}`, system.name, delayMs),
    });
  }
}

export const measurements: Record<Exclude<Section, EverydaySection>, (run: Run) => Promise<unknown>> = {
  checksum: (run) => measureChecksum(run.bench),
  start: (run) => measureStart(run.bench, run.systems, { brokers: 3, isBuilt: true, flush: "durable" }),
  clients,
  "produce-1": (run) => produce(run, 1, withOs),
  fetch,
  streams,
  connect,
  "produce-3": (run) => produce(run, 3, ["kafka", "ottla", "ottla os", "kafka flush"]),
  latency,
  partitions: manyPartitions,
  failover,
};
