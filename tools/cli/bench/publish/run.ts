// The state of the published run: its clusters, which are started and warmed up once and then shared by the
// sections, and the runs that alternate between them.
import { setTimeout as sleep } from "node:timers/promises";
import { type System, type Systems, startCold } from "../../../bench/both-systems.ts";
import { type Bench, runSides } from "../../../bench/compare.ts";
import { LoadFailure } from "../../../bench/everyday/load-client.ts";
import { cpuSecondsOfAll } from "../../../bench/measure/machine.ts";
import type { Measurement } from "../../../bench/measure/row.ts";
import type { BenchCluster } from "../../../bench/systems/bench-cluster.ts";
import { hasSettled } from "../../../bench/warm-up.ts";
import type { Results, Section, Variant } from "./results.ts";

export interface Side {
  name: Variant;
  cluster: BenchCluster;
  /** The flush policy of its topics. */
  flush: "os" | "durable";
}

export interface WarmUpTimes {
  leastSeconds?: number;
  limitSeconds: number;
}

/** Only Kafka reads the heap size. It is that of Kafka's own start script, and 1,000 partitions need it. */
export const environment = { KAFKA_ANCHOR_HEAP: "-Xmx1g" };
const settings = {
  // Ottla's default. Kafka's three seconds would count against its sink connector and its first result.
  "group.initial.rebalance.delay.ms": "100",
};
/** Deletes the output of Streams while it is written, so that the disk does not fill. */
const oneBrokerSettings = { ...settings, "log.retention.check.interval.ms": "1000" };

/** How long a warm-up may continue beyond its minimum. Most settle much sooner. */
export const settlingSeconds = 400;

/** Before a run, all brokers together must use less than `share` of a core for one `sampleMs`. */
const idle = { share: 0.3, sampleMs: 200, limitMs: 3_000 };

export class Run {
  readonly results: Results;
  readonly systems: Systems;
  /** An earlier release of Ottla, for everyday work and latency. */
  earlier: System | null = null;
  readonly isQuick: boolean;
  readonly #bench: Bench;
  readonly #clusters = new Map<string, BenchCluster>();
  readonly #watched = new Set<BenchCluster>();
  #section: Section = "checksum";

  constructor(results: Results, systems: Systems, bench: Bench, isQuick: boolean) {
    this.results = results;
    this.systems = systems;
    this.#bench = bench;
    this.isQuick = isQuick;
  }

  /** Records the figures that are measured with it under the current section. */
  get bench(): Bench {
    return { ...this.#bench, onFigure: (key, side, { value }) => this.record(key, side, value) };
  }

  record(key: string, side: string, value: number, section = this.#section): void {
    const row = (this.results.figures[`${section} ${key}`] ??= {});
    (row[side] ??= []).push(Number(value.toPrecision(4)));
  }

  /** Records how long the section took, and its error instead of throwing it. */
  async section(name: Section, work: (run: Run) => Promise<unknown>): Promise<void> {
    this.#section = name;
    const beganMs = performance.now();
    try {
      await work(this);
      const [missing] = this.#bench.missing;
      if (missing !== undefined) throw new Error(missing.reason);
    } catch (error) {
      this.results.failed[name] = error instanceof Error ? error.message : String(error);
      this.#bench.progress(`${name} failed: ${this.results.failed[name]}`);
    }
    this.#bench.missing.length = 0;
    this.results.seconds[name] = secondsSince(beganMs);
  }

  /** Starts the cluster at its first use, and then calls `prepare`. Kafka's variants share a cluster. */
  async side(name: Variant, brokers: number, prepare: (side: Side) => Promise<void>): Promise<Side> {
    const isKafka = name.startsWith("kafka");
    const flush = name === "kafka" || name === "ottla os" ? "os" : "durable";
    const key = `${isKafka ? "kafka" : name} ${brokers}`;
    const running = this.#clusters.get(key);
    if (running !== undefined) return { name, flush, cluster: running };
    this.#bench.progress(`${name} starts ${brokers} broker(s)`);
    const options = { brokers, environment, settings: brokers === 1 ? oneBrokerSettings : settings };
    const system = name === "earlier" ? this.earlier : this.systems[isKafka ? 1 : 0];
    const cluster = await startCold(system!, flush, options);
    try {
      await prepare({ name, flush, cluster });
    } catch (error) {
      // The next section must not take it for a warm cluster.
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    this.#clusters.set(key, cluster);
    return { name, flush, cluster };
  }

  /** Includes a cluster that the caller has started in the checks for idleness, until it is disposed of. */
  watch(cluster: BenchCluster): Disposable {
    this.#watched.add(cluster);
    return { [Symbol.dispose]: () => void this.#watched.delete(cluster) };
  }

  /** Stops those with this number of brokers. */
  async stopClusters(brokers: number): Promise<void> {
    for (const [key, cluster] of this.#clusters) {
      if (!key.endsWith(` ${brokers}`)) continue;
      this.#clusters.delete(key);
      await cluster[Symbol.asyncDispose]();
    }
  }

  /** Repeats `pass` until the rates that it resolves with have stopped rising, or the time is up. */
  async warmUp(name: string, times: WarmUpTimes, pass: () => Promise<number[]>): Promise<void> {
    const { leastSeconds = 0, limitSeconds } = this.isQuick ? { limitSeconds: 0 } : times;
    const beganMs = performance.now();
    const rates: number[] = [];
    let isSettled = false;
    do {
      const all = await pass();
      const mean = all.reduce((product, rate) => product * rate) ** (1 / all.length);
      rates.push(Number(mean.toPrecision(3)));
      isSettled = hasSettled(rates) && secondsSince(beganMs) >= leastSeconds;
      this.#bench.warming(`${name} warms up: ${secondsSince(beganMs)} s, mean rate ${rates.at(-1)}`);
    } while (!isSettled && secondsSince(beganMs) < limitSeconds);
    const ended = isSettled ? "settled" : "limit";
    this.results.warmUps.push({ section: this.#section, name, seconds: secondsSince(beganMs), ended, rates });
  }

  /**
   * Measures the sides alternately; `units` has the keys of the rows. A run that fails is repeated once, and
   * the page mentions that. The CPU use of the idle clusters is recorded too, to show what they take away.
   */
  async alternate<One extends { name: string; cluster: BenchCluster }>(
    sides: readonly One[],
    units: Record<string, string>,
    measure: (side: One) => Promise<Record<string, number>>,
    pairs = this.#bench.pairs,
  ): Promise<void> {
    const heads = Object.fromEntries(Object.entries(units).map(([name, unit]) => [name, { name, unit }]));
    const once = async (side: One): Promise<Record<string, Measurement>> => {
      await this.#untilIdle();
      const others = this.#pids().filter((pid) => ![...side.cluster.pids().values()].includes(pid));
      const share = cpuMeter(others);
      const values = Object.entries(await measure(side));
      this.record("others' CPU %", side.name, Math.round(100 * share()));
      return Object.fromEntries(values.map(([key, value]) => [key, { value }]));
    };
    const runs = await runSides({ ...this.bench, pairs: this.isQuick ? 1 : pairs }, sides, heads, (side) =>
      once(side).catch((error: unknown) => {
        // A failed send is a finding, which a second attempt would hide.
        if (error instanceof LoadFailure) throw error;
        this.results.repeated.push(`${this.#section}, ${side.name}: ${error}`);
        this.#bench.progress(`  repeating a run that failed: ${this.results.repeated.at(-1)}`);
        return once(side);
      }),
    );
    const broken = runs.find(({ failed }) => failed !== null);
    if (broken !== undefined) throw new Error(`${broken.name}: ${broken.failed}`);
  }

  /** After a run, brokers still compile code, collect garbage and close the files of the deleted topic. */
  async #untilIdle(): Promise<void> {
    for (let waitedMs = 0; waitedMs < idle.limitMs; waitedMs += idle.sampleMs) {
      const share = cpuMeter(this.#pids());
      await sleep(idle.sampleMs);
      if (share() < idle.share) return;
    }
    this.#bench.progress(`  the brokers are still busy after ${idle.limitMs} ms without load`);
  }

  #pids(): number[] {
    return [...this.#clusters.values(), ...this.#watched].flatMap((cluster) => [...cluster.pids().values()]);
  }
}

/** The returned function gives the share of a core that the processes have used since this call. */
function cpuMeter(pids: readonly number[]): () => number {
  const beganMs = performance.now();
  const before = cpuSecondsOfAll(pids);
  return () => ((cpuSecondsOfAll(pids) - before) * 1_000) / (performance.now() - beganMs);
}

export function secondsSince(beganMs: number): number {
  return Math.round((performance.now() - beganMs) / 1_000);
}
