// The two systems of a comparison. Ottla is restarted for each number of brokers and flush
// policy. Apache Kafka is started once for each number of brokers and keeps running. Both are warmed up
// before the first measurement, in windows that each write to a new topic, so that the disk does not fill.
import { type Bench, inSequence } from "./compare.ts";
import type { LoadResult, ProduceLoad } from "./load/load-spec.ts";
import { megabytesPerSecond } from "./load/results.ts";
import { readAheadKiBOf } from "./measure/machine.ts";
import { type BatchName, type LoadTimes, produceOnce } from "./produce.ts";
import type {
  BenchCluster,
  BenchClusterOptions,
  StartBenchCluster,
  SystemName,
} from "./systems/bench-cluster.ts";
import {
  limitOf,
  nextWindowSeconds,
  type RateWindow,
  secondsOf,
  type WarmedLoad,
  warmUpOf,
  warmUpText,
  warmUpVerdict,
} from "./warm-up.ts";

export interface System {
  name: SystemName;
  /** Its name in the report, if that differs. */
  label?: string;
  start: StartBenchCluster;
  /** Time limit for the warm-up. Both systems are slow until their JIT compilers have done their work. */
  warmupMs: number;
}

/** Ottla, and the system that it is compared with, if any. */
export type Systems = readonly [System] | readonly [System, System];

export interface SystemRound {
  brokers: number;
  flush: string;
  clusters: readonly BenchCluster[];
}

export interface WantedRounds extends Omit<BenchClusterOptions, "brokers"> {
  brokers: readonly number[];
  flush: readonly string[];
  warmReplicas?: number;
  warmLoads?: readonly WarmLoad<LoadResult | number>[];
  /** Further settings, which only Kafka knows. */
  kafkaSettings?: Readonly<Record<string, string>>;
}

/** Calls `work` with warm clusters for each number of brokers and each flush policy. */
export function withSystems<Result>(
  bench: Bench,
  [ottla, other]: Systems,
  wanted: WantedRounds,
  work: (round: SystemRound) => Promise<Result[]>,
): Promise<Result[]> {
  const start = (system: System, brokers: number, settings = wanted.kafkaSettings) => {
    bench.warming(`${system.label ?? system.name} starts`);
    return system.start({ ...wanted, brokers, settings: { ...wanted.settings, ...settings } });
  };
  return inSequence(wanted.brokers, async (brokers) => {
    await using kafka = other && (await start(other, brokers));
    if (other && kafka) await warmUp(bench, other, kafka, { ...wanted, brokers, flush: null });
    return await inSequence(wanted.flush, async (flush) => {
      bench.progress(`${brokers} broker(s), flush ${flush}`);
      await using cluster = await start(ottla, brokers, { "ottla.flush.policy": flush });
      await warmUp(bench, ottla, cluster, { ...wanted, brokers, flush });
      return await work({ brokers, flush, clusters: kafka ? [cluster, kafka] : [cluster] });
    });
  });
}

/** Starts a cluster without warm-up. The flush policy is Ottla's; Kafka runs with its defaults. */
export function startCold(
  system: System,
  flush: string,
  options: BenchClusterOptions,
): Promise<BenchCluster> {
  const own = system.name === "ottla" ? { "ottla.flush.policy": flush } : {};
  return system.start({ ...options, settings: { ...own, ...options.settings } });
}

export interface WarmLoad<Result = LoadResult> {
  name: string;
  /** Runs one window of the load, without filling the disk. A number is its rate in MB/s. */
  run(times: LoadTimes, cluster: BenchCluster, replicas: number): Promise<Result>;
}

/** `more` contains the differences from the default load of `batch`. */
export function writing(name: string, batch: BatchName, more: Partial<ProduceLoad> = {}): WarmLoad {
  const run: WarmLoad["run"] = (times, cluster, replicas) =>
    produceOnce(times, cluster, { batch, replicas, partitions: 6, flush: "os" }, more);
  return { name, run };
}

/** Large batches and small requests use different code. */
const usualLoads = [writing("16 KiB batches", "16"), writing("one record a request", "single")];

/** Runs each load until the cluster's rate has settled, or the load has used its share of the time. */
async function warmUp(
  bench: Bench,
  { name, label: system = name, warmupMs }: System,
  cluster: BenchCluster,
  round: Pick<WantedRounds, "warmLoads" | "warmReplicas"> & { brokers: number; flush: string | null },
): Promise<void> {
  const { brokers, flush, warmLoads = usualLoads, warmReplicas = brokers } = round;
  const limitSeconds = warmupMs / 1_000;
  const loads: WarmedLoad[] = [];
  let spent = 0;
  for (const [index, load] of warmLoads.entries()) {
    if (spent >= limitSeconds) break;
    const ownLimit = limitOf(limitSeconds - spent, warmLoads.length - 1 - index);
    const windows: RateWindow[] = [];
    let ended = warmUpVerdict(windows, ownLimit);
    for (; ended === "continue"; ended = warmUpVerdict(windows, ownLimit)) {
      const last = windows.at(-1)?.megabytesPerSecond;
      const rate = last === undefined ? "" : `, ${Number(last.toPrecision(3))} MB/s`;
      const time = `${Math.round(spent + secondsOf(windows))} s of at most ${limitSeconds} s`;
      bench.warming(`${system} warms up with ${load.name}: ${time}${rate}`);
      const seconds = nextWindowSeconds(windows, ownLimit);
      const result = await load.run(
        { ...bench, warmupMs: 0, measureMs: seconds * 1_000 },
        cluster,
        warmReplicas,
      );
      windows.push({
        seconds,
        megabytesPerSecond: typeof result === "number" ? result : megabytesPerSecond(result),
      });
    }
    loads.push({ name: load.name, windows, ended });
    spent += secondsOf(windows);
  }
  const readAheadKiB = readAheadKiBOf(cluster.dataFolder ?? cluster.diskFolder ?? null);
  const warmed = warmUpOf({ system, brokers, flush, limitSeconds, loads, readAheadKiB });
  bench.warmUps.push(warmed);
  bench.progress(warmUpText(warmed));
}
