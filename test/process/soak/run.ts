// test: a soak: three broker processes behind proxies, with producers and consumers, and a fault every ten
// seconds. At the end a new consumer reads everything. The report has a bounded size.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createTopic, inSync, type ProxiedCluster, runProxiedCluster } from "../running-cluster.ts";
import { nextFault, seededRandom } from "./faults.ts";
import { MixedLoad } from "./load.ts";
import { brokerMemory, MemorySeries, ownMemory } from "./memory.ts";
import type { Findings, ReaderCheck } from "./reader-check.ts";

export interface SoakOptions {
  minutes: number;
  seed: number;
  perSecond: number;
  faultEveryMs: number;
  /** Memory growth counts from this time on. */
  warmUpMinutes: number;
  onRow(row: SoakRow): void;
}

export interface SoakRow {
  second: number;
  fault: string;
  acknowledged: number;
  /** Longest time without an acknowledgement since the last row. */
  gapMs: number;
  /** Megabytes after garbage collection: of the broker that is never killed, and of this process. */
  memoryMb: (number | null)[];
}

export interface SoakReport {
  holds: boolean;
  seed: number;
  minutes: number;
  sent: number;
  acknowledged: number;
  missing: number[];
  readers: Findings[];
  failures: Record<string, number>;
  faults: { kill: number; pause: number; cut: number };
  /** Brokers that ended by themselves. */
  died: string[];
  /** The growth of memory after garbage collection in bytes, by process; null if the run was too short. */
  memoryGrowth: Record<string, number | null>;
  longestGapMs: number;
}

export const memoryGrowthMax = 5 * 1024 * 1024;

const topic = "soak";
const spared = 3;
const numbering = { producers: 2, keys: 64 };

export async function runSoak(options: SoakOptions): Promise<SoakReport> {
  const path = mkdtempSync(join(tmpdir(), "ottla-soak-"));
  const preload = fileURLToPath(new URL("../heap-signal.ts", import.meta.url));
  try {
    await using running = await runProxiedCluster({
      brokers: 3,
      path,
      environment: { NODE_OPTIONS: `--import=${preload}`, OTTLA_TEST_HEAP_FOLDER: path },
    });
    return await new Soak(running, path, options).run();
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
}

class Soak {
  readonly #running: ProxiedCluster;
  readonly #path: string;
  readonly #options: SoakOptions;
  readonly #load: MixedLoad;
  readonly #faults = { kill: 0, pause: 0, cut: 0 };
  readonly #died: string[] = [];
  readonly #memory = { [`broker ${spared}`]: new MemorySeries(), clients: new MemorySeries() };
  readonly #began = performance.now();
  #killing = 0;
  #longestGapMs = 0;

  constructor(running: ProxiedCluster, path: string, options: SoakOptions) {
    this.#running = running;
    this.#path = path;
    this.#options = options;
    this.#load = new MixedLoad({
      bootstrap: running.bootstrap,
      topic,
      numbering,
      readers: 2,
      perSecond: options.perSecond,
      capacity: Math.ceil(options.perSecond * (options.minutes * 60 + 120)),
    });
  }

  async run(): Promise<SoakReport> {
    const { cluster, admin } = this.#running;
    await createTopic(admin, topic, 6, 3);
    checkLinks(this.#running);
    cluster.onBrokerDied = (id, text) => {
      if (id !== this.#killing) this.#died.push(`broker ${id}: ${text}`);
    };
    this.#load.begin();
    await this.#runFaults();
    this.#running.proxy.restoreAll();
    await cluster.ready({ timeoutMs: 120_000 });
    await inSync(admin, topic, 3);
    await this.#load.finish(120_000);
    return this.#report(await this.#load.readAgain());
  }

  async #runFaults(): Promise<void> {
    const { minutes, seed, faultEveryMs, onRow } = this.#options;
    const random = seededRandom(seed);
    const endMs = minutes * 60_000;
    for (let round = 1; this.#elapsed() < endMs; round++) {
      const fault = nextFault(this.#running, { random, spared });
      this.#faults[fault.kind]++;
      if (fault.kind === "kill") this.#killing = Number(fault.text.at(-1));
      await fault.begin();
      await sleep(fault.lastsMs);
      await fault.end();
      this.#killing = 0;
      await sleep(Math.max(1_000, round * faultEveryMs - 3_000 - this.#elapsed()));
      await this.#measure();
      await sleep(Math.max(0, round * faultEveryMs - this.#elapsed()));
      const gapMs = this.#load.takeGap();
      this.#longestGapMs = Math.max(this.#longestGapMs, gapMs);
      onRow({
        second: Math.round(this.#elapsed() / 1_000),
        fault: `${fault.text}, ${fault.lastsMs} ms`,
        acknowledged: this.#load.acknowledged.size,
        gapMs,
        memoryMb: Object.values(this.#memory).map(({ last }) => last && Math.round(last / 104_857.6) / 10),
      });
    }
  }

  async #measure(): Promise<void> {
    const pid = this.#running.cluster.broker(spared).pid;
    this.#memory[`broker ${spared}`]!.add(this.#elapsed(), await brokerMemory(this.#path, pid));
    this.#memory.clients!.add(this.#elapsed(), await ownMemory());
  }

  #elapsed(): number {
    return performance.now() - this.#began;
  }

  #report(again: ReaderCheck): SoakReport {
    const load = this.#load;
    const checks = [...load.checks, again];
    const missing = checks.flatMap((check) => load.missingIn(check, 20));
    const fromMs = this.#options.warmUpMinutes * 60_000;
    const memoryGrowth = Object.fromEntries(
      Object.entries(this.#memory).map(([name, series]) => [name, series.growthFrom(fromMs)]),
    );
    const clean = checks.every(
      ({ findings }) => findings.duplicated + findings.outOfOrder + findings.foreign === 0,
    );
    const small = Object.values(memoryGrowth).every((bytes) => (bytes ?? 0) < memoryGrowthMax);
    return {
      holds: clean && small && missing.length === 0 && this.#died.length === 0 && load.acknowledged.size > 0,
      seed: this.#options.seed,
      minutes: this.#options.minutes,
      sent: load.sent,
      acknowledged: load.acknowledged.size,
      missing: missing.slice(0, 20),
      readers: checks.map((check) => check.findings),
      failures: Object.fromEntries(load.failures),
      faults: this.#faults,
      died: this.#died.slice(0, 20),
      memoryGrowth,
      longestGapMs: this.#longestGapMs,
    };
  }
}

/**
 * Without a known link between two brokers, a cut of it would have no effect, and the soak would test less
 * than it reports.
 */
function checkLinks({ proxy, cluster }: ProxiedCluster): void {
  if (process.platform !== "linux") return;
  for (const { id } of cluster.brokers) {
    for (const { id: other } of cluster.brokers) {
      if (other !== id && !proxy.links.has(`${id}>${other}`))
        throw new Error(
          `there is no connection from broker ${id} to ${other}, only ${[...proxy.links].join(" ")}`,
        );
    }
  }
}
