// adapter: the two systems of a comparison. Ottla is restarted for each number of brokers and flush
// policy. Apache Kafka is started once for each number of brokers and keeps running. Both are warmed up
// before the first measurement.
import type { Bench, BenchSide } from "./compare.ts";
import type { Measurement } from "./measure/row.ts";
import type { BenchCluster, BenchClusterOptions, StartBenchCluster } from "./systems/bench-cluster.ts";
import { type WarmLoad, type WarmOptions, warmCluster } from "./warm-cluster.ts";
import { warmUpText } from "./warm-up.ts";

export interface Systems {
  startOttla: StartBenchCluster;
  /** Null when only Ottla is measured. */
  startKafka: StartBenchCluster | null;
  /**
   * Time limit for the warm-up. Both systems are slow until their JIT compilers have optimized the hot code.
   */
  warmupMs: Readonly<Record<"ottla" | "kafka", number>>;
  /** Names for the reports, if they differ from the names of the systems. */
  names?: Readonly<Record<"ottla" | "kafka", string>>;
}

export interface SystemRound {
  brokers: number;
  flush: string;
  clusters: readonly BenchCluster[];
}

export interface WantedRounds {
  brokers: readonly number[];
  flush: readonly string[];
  warmReplicas?: number;
  warmLoads?: readonly WarmLoad[];
  /** Server settings that exist in both systems. */
  settings?: Readonly<Record<string, string>>;
  connection?: BenchClusterOptions["connection"];
}

export async function withSystems(
  bench: Bench,
  systems: Systems,
  wanted: WantedRounds,
  work: (round: SystemRound) => Promise<void>,
): Promise<void> {
  const { names, warmupMs } = systems;
  const { connection } = wanted;
  for (const brokers of wanted.brokers) {
    const warm = {
      brokers,
      replicas: wanted.warmReplicas ?? brokers,
      ...(wanted.warmLoads === undefined ? {} : { loads: wanted.warmLoads }),
    };
    const startKafka = systems.startKafka?.bind(null, {
      brokers,
      settings: wanted.settings ?? {},
      connection,
    });
    const ofKafka = { ...warm, system: names?.kafka ?? "kafka", flush: null, limitMs: warmupMs.kafka };
    const kafka = startKafka ? await startWarm(bench, ofKafka, startKafka) : null;
    try {
      for (const flush of wanted.flush) {
        bench.progress(`${brokers} broker(s), flush ${flush}`);
        const settings = { ...wanted.settings, "ottla.flush.policy": flush };
        const startOttla = systems.startOttla.bind(null, { brokers, settings, connection });
        const ofOttla = { ...warm, system: names?.ottla ?? "ottla", flush, limitMs: warmupMs.ottla };
        const ottla = await startWarm(bench, ofOttla, startOttla);
        try {
          await work({ brokers, flush, clusters: kafka === null ? [ottla] : [ottla, kafka] });
        } finally {
          await ottla.stop();
        }
      }
    } finally {
      await kafka?.stop();
    }
  }
}

async function startWarm(
  bench: Bench,
  options: Omit<WarmOptions, "connections" | "depth" | "progress">,
  start: () => Promise<BenchCluster>,
): Promise<BenchCluster> {
  const { connections, depth, warming: progress } = bench;
  progress(`${options.system} starts`);
  const cluster = await start();
  try {
    const warmUp = await warmCluster(cluster, { ...options, connections, depth, progress });
    bench.warmUps.push(warmUp);
    bench.progress(warmUpText(warmUp));
    return cluster;
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

/** `settings` are for Ottla; Kafka runs with its defaults. */
export function sidesOf<Key extends string>(
  { startOttla, startKafka }: Systems,
  settings: Readonly<Record<string, string>>,
  measure: (
    start: StartBenchCluster,
    settings: Readonly<Record<string, string>>,
  ) => Promise<Record<Key, Measurement>>,
): BenchSide<Key>[] {
  const sides: BenchSide<Key>[] = [{ name: "ottla", measure: () => measure(startOttla, settings) }];
  if (startKafka !== null) sides.push({ name: "kafka", measure: () => measure(startKafka, {}) });
  return sides;
}
