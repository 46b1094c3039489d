// The sections of the published run that measure everyday work. Most of them share one warm cluster per side.
// The times keep them within about 85 minutes on two cores, with an earlier release as the third side.
import { tmpdir } from "node:os";
import { version } from "../../../../base/version.ts";
import type { System } from "../../../bench/both-systems.ts";
import { scratchFolder } from "../../../bench/child.ts";
import { inSequence } from "../../../bench/compare.ts";
import { DelayProxy } from "../../../bench/everyday/delay-proxy.ts";
import { type Library, type Load, type Login, type Work, works } from "../../../bench/everyday/jobs.ts";
import { KafkaRoute, startOttlaBehind, startWithLogin } from "../../../bench/everyday/listeners.ts";
import {
  type LoadClient,
  librdkafkaVersion,
  startClient,
  type Turn,
  type TurnTimes,
} from "../../../bench/everyday/load-client.ts";
import { thisMachine } from "../../../bench/measure/machine.ts";
import { createTlsFiles } from "../../../bench/security/tls-files.ts";
import { kafkaVersions } from "../../../bench/systems/apache-kafka.ts";
import type { BenchCluster } from "../../../bench/systems/bench-cluster.ts";
import { type EverydaySection, type Origin, today } from "./results.ts";
import { environment, type Run, settlingSeconds } from "./run.ts";

/** The work that is repeated with TLS, with librdkafka and with delay. */
export const coreWorks: readonly Work[] = ["plain", "readers", "commits"];
export const partitionCounts: readonly number[] = [1, 10, 100, 1_000];
/**
 * The default buffer holds only two batches for each of 1,000 partitions. The producer then runs out of it,
 * and sends nearly empty batches to any broker. This row shows what the brokers can do with full ones.
 */
export const largeBuffer = { key: "1000 large buffer", partitions: 1_000, mebibytes: 128 } as const;

const long = { warmupMs: 2_000, measureMs: 9_000 };
const short = { warmupMs: 1_500, measureMs: 6_000 };
const quick = { warmupMs: 100, measureMs: 700 };

/** In each direction. */
const delayMs = 1;
/** Two followers receive each event. */
const replicatedBytesLeast = 2 * 180;
/**
 * Kafka's coordinator makes one change to a transaction at a time. A leader that wants to add a partition in
 * the meantime waits this long, 20 ms by default. The setting is static, so it needs another cluster.
 */
const tunedSettings = { "add.partitions.to.txn.retry.backoff.ms": "1" };

interface Side {
  name: string;
  cluster: BenchCluster & { login?: Login };
}

type TakeTurn = (side: Side, load: Load, times: TurnTimes) => Promise<Turn>;

/** For a group that uses the Java client and librdkafka. */
export async function originWithClients(): Promise<Origin> {
  const { kafka, java } = await kafkaVersions();
  const versions = { Ottla: version, Kafka: kafka, JDK: java, librdkafka: await librdkafkaVersion() };
  return { date: today(), machine: thisMachine(), versions };
}

export class Everyday implements AsyncDisposable {
  readonly #run: Run;
  /** Of Ottla, by the name of their side. */
  readonly #releases: ReadonlyMap<string, System>;
  readonly #clusters = new AsyncDisposableStack();
  readonly #clients = new Map<Library, LoadClient>();
  #kafka: Promise<Side> | undefined;
  #shared: Promise<Side[]> | undefined;

  readonly measurements: Record<EverydaySection, () => Promise<void>> = {
    everyday: async () => this.#compare(await this.#sharedSides(), works, this.#java, long),
    "everyday-tls": () =>
      this.#variation(3, (side, load, times) =>
        this.#java(side, { ...load, login: side.cluster.login }, times),
      ),
    "everyday-librdkafka": () => this.#variation(1, this.#turnWith("librdkafka")),
    "everyday-tuned": () => this.#tuned(),
    "everyday-partitions": () => this.#partitions(),
    "everyday-delay": () => this.#delayed(),
  };

  constructor(run: Run) {
    const { earlier } = run;
    this.#run = run;
    this.#releases = new Map(Object.entries({ ...(earlier && { earlier }), ottla: run.systems[0] }));
  }

  #turnWith(library: Library): TakeTurn {
    return async ({ cluster }, load, times) => {
      // A client exits when an operation fails, and the next section needs a new one.
      if (this.#clients.get(library)?.ended.aborted !== false)
        this.#clients.set(library, await startClient(library));
      return await this.#clients.get(library)!.turn(cluster, load, this.#run.isQuick ? quick : times);
    };
  }

  readonly #java = this.#turnWith("java");

  async #recordOrigin(): Promise<void> {
    const earlier = this.#releases.get("earlier")?.label;
    this.#run.results.everyday = { ...(await originWithClients()), earlier };
  }

  #sharedSides(): Promise<Side[]> {
    this.#shared ??= this.#startShared();
    return this.#shared;
  }

  async #startShared(): Promise<Side[]> {
    const kafka = await (this.#kafka ??= this.#startKafka());
    const others = await inSequence(this.#releases, async ([name, system]) => {
      const tls = this.#clusters.use(await createTlsFiles(tmpdir()));
      const side = await this.#adopt(this.#clusters, name, startWithLogin(system, tls));
      await this.#warmUp(side, "everyday work", works, 120);
      return side;
    });
    const sides = [kafka, ...others];
    // Their code is compiled only after thousands of operations, which the mixed load does not reach.
    for (const side of sides) await this.#warmUp(side, "small writes", ["transactions", "commits"], 120);
    return sides;
  }

  /** Kafka is warmed up first, because it keeps its compiled code while it waits. */
  async #startKafka(prepare?: (route: KafkaRoute, cluster: BenchCluster) => Promise<unknown>): Promise<Side> {
    await this.#recordOrigin();
    const folder = this.#clusters.use(scratchFolder(tmpdir(), "ottla-everyday-")).path;
    const tls = this.#clusters.use(await createTlsFiles(folder));
    const route = new KafkaRoute(folder);
    const options = {
      environment: { KAFKA_ANCHOR_HEAP: `${environment.KAFKA_ANCHOR_HEAP} ${route.jvmFlags}` },
    };
    const side = await this.#adopt(
      this.#clusters,
      "kafka",
      startWithLogin(this.#run.systems[1]!, tls, options),
    );
    await prepare?.(route, side.cluster);
    await this.#warmUp(side, "everyday work", works, 270);
    return side;
  }

  async #adopt(owner: AsyncDisposableStack, name: string, starting: Promise<BenchCluster>): Promise<Side> {
    this.#run.bench.progress(`${name} starts 3 brokers`);
    const cluster = owner.use(await starting);
    owner.use(this.#run.watch(cluster));
    return { name, cluster };
  }

  /** A rate rises so slowly that it can look settled too early, hence `leastSeconds`. */
  async #warmUp(side: Side, what: string, wanted: readonly Work[], leastSeconds: number): Promise<void> {
    if (this.#run.isQuick) return;
    const isKafka = side.name === "kafka";
    const limits = { leastSeconds, limitSeconds: leastSeconds + settlingSeconds };
    // Transactions are so few that their code takes the longest to be compiled.
    const msOf = (work: Work): number => (isKafka ? 3_500 : 2_000) * (work === "transactions" ? 3 : 1);
    await this.#run.warmUp(`${side.name}, ${what}`, limits, () =>
      inSequence(
        wanted,
        async (work) => (await this.#java(side, { work }, { warmupMs: 0, measureMs: msOf(work) })).rate,
      ),
    );
  }

  async #compare(
    sides: readonly Side[],
    wanted: readonly Work[],
    turn: TakeTurn,
    times = short,
  ): Promise<void> {
    for (const work of wanted) await this.#row(sides, work, (side) => turn(side, { work }, times));
  }

  #row(
    sides: readonly Side[],
    key: string,
    turn: (side: Side) => Promise<Turn>,
    pairs?: number,
  ): Promise<void> {
    const measure = async (side: Side): Promise<Record<string, number>> => {
      const { rate, cpuMicros } = await turn(side);
      return { [key]: rate, [`${key} CPU`]: cpuMicros };
    };
    return this.#run.alternate(sides, { [key]: "per second", [`${key} CPU`]: "µs" }, measure, pairs);
  }

  /** The clusters are warm, except for the code that the variation adds. TLS is Java code in Kafka. */
  async #variation(kafkaPasses: number, turn: TakeTurn): Promise<void> {
    const sides = await this.#sharedSides();
    for (const side of this.#run.isQuick ? [] : sides) {
      this.#run.bench.warming(`${side.name} warms up`);
      const [passes, measureMs] = side.name === "kafka" ? [kafkaPasses, 5_000] : [1, 1_500];
      for (let pass = 0; pass < passes; pass++)
        for (const work of coreWorks) await turn(side, { work }, { warmupMs: 0, measureMs });
    }
    await this.#compare(sides, coreWorks, turn);
  }

  async #tuned(): Promise<void> {
    const [, ...others] = await this.#sharedSides();
    await using clusters = new AsyncDisposableStack();
    const options = { brokers: 3, environment, settings: tunedSettings };
    const kafka = await this.#adopt(clusters, "kafka", this.#run.systems[1]!.start(options));
    await this.#warmUp(kafka, "tuned transactions", ["transactions"], 165);
    await this.#compare([kafka, ...others], ["transactions"], this.#java);
  }

  async #partitions(): Promise<void> {
    const sides = await this.#sharedSides();
    const pass = (side: Side): Promise<number[]> =>
      inSequence([1, 100], async (partitions) => {
        const times = { warmupMs: 0, measureMs: 3_000 };
        return (await this.#java(side, { work: "plain", partitions }, times)).rate;
      });
    for (const side of sides)
      await this.#run.warmUp(`${side.name}, partitions`, { limitSeconds: settlingSeconds }, () => pass(side));
    const measure = (key: string, partitions: number, producer = {}): Promise<void> => {
      // The brokers are still busy with many new partitions for a while.
      const times = { ...short, warmupMs: 4_000 + 24 * partitions };
      const turn = (side: Side): Promise<Turn> =>
        this.#java(side, { work: "plain", partitions, producer }, times);
      return this.#row(sides, key, turn, partitions > 100 ? 3 : 5);
    };
    for (const partitions of partitionCounts) await measure(String(partitions), partitions);
    const { key, partitions, mebibytes } = largeBuffer;
    await measure(key, partitions, { "buffer.memory": String(mebibytes * 1024 * 1024) });
  }

  /** Comes first, because Kafka can leave the proxy later, but cannot join it. Ottla gets extra clusters. */
  async #delayed(): Promise<void> {
    using proxy = new DelayProxy(delayMs);
    this.#run.record("round trip", "proxy", await proxy.addedRoundTripMs());
    await using behind = new AsyncDisposableStack();
    this.#kafka = this.#startKafka(async (route, cluster) => behind.use(await route.through(proxy, cluster)));
    const sides = [await this.#kafka];
    for (const [name, system] of this.#releases) {
      const side = await this.#adopt(behind, name, startOttlaBehind(system, proxy));
      await this.#warmUp(side, "with delay", coreWorks, 50);
      sides.push(side);
    }
    await this.#compare(sides, coreWorks, async (side, load, times) => {
      const before = { ...proxy.forwarded };
      const turn = await this.#java(side, load, times);
      const added = (total: keyof typeof before): number => proxy.forwarded[total] - before[total];
      const bytes = added("bytes") / turn.operations;
      if (load.work === "plain" && bytes < replicatedBytesLeast)
        throw new Error(`replication bypasses the proxy, which saw ${Math.round(bytes)} bytes per record`);
      this.#run.record(`${load.work} proxied bytes`, side.name, bytes);
      this.#run.record(`${load.work} held ms`, side.name, added("heldMs") / added("chunks"));
      return turn;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients.values()) await client.stop();
    await this.#clusters.disposeAsync();
  }
}
