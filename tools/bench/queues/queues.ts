// How fast a backlog of small jobs is drained: by Java's share consumer on Ottla and on Apache Kafka, and by
// ShareConsumer.run beside a BullMQ worker. The rates differ a hundredfold between cases, so each pass gets
// as many jobs as its side is expected to finish in the measured time.
import { spawn } from "node:child_process";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { type System, type Systems, type WarmLoad, withSystems } from "../both-systems.ts";
import { Child } from "../child.ts";
import { type Bench, compare, inSequence } from "../compare.ts";
import { cpuSecondsOfAll } from "../measure/machine.ts";
import type { BenchRow, Measurement } from "../measure/row.ts";
import { kafkaLibs } from "../systems/apache-kafka.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import {
  type Backlog,
  jobBytes,
  jobsAtATime,
  makeKafkaDurable,
  redisBacklog,
  topicBacklog,
} from "./backlogs.ts";
import { untimedShare } from "./tally.ts";

export interface QueuesShape {
  /** `os` comes first, because Kafka keeps running and is not switched back. */
  flush: readonly string[];
  brokers: readonly number[];
  consumers: readonly number[];
  concurrency: readonly number[];
  /** The largest backlog of a pass. */
  jobs: number;
  window: number;
  data: string;
  built?: boolean;
  /** The folder for CPU profiles. */
  profile?: string;
}

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const rounded = (jobs: number): number => jobsAtATime * Math.ceil(jobs / jobsAtATime);

function profiling({ profile }: QueuesShape, name: string): Record<string, string> {
  if (profile === undefined) return {};
  return { NODE_OPTIONS: `--cpu-prof --cpu-prof-dir=${JSON.stringify(resolve(profile, name))}` };
}

/**
 * A client process that stays warm between passes. It answers each line
 * `ADDRESS GROUP FIRST-ID JOBS CONCURRENCY PARTITIONS` with the jobs per second, or with an error.
 */
class Drainer extends Child {
  readonly #answers: AsyncIterator<string>;
  #passes = 0;

  constructor(command: string, args: string[], environment: Record<string, string> = {}) {
    const env = { ...process.env, ...environment };
    super(command, spawn(command, args, { stdio: ["pipe", "pipe", "inherit"], env }));
    this.#answers = createInterface({ input: this.process.stdout! })[Symbol.asyncIterator]();
  }

  async drain(backlog: Backlog, jobs: number, concurrency: number): Promise<Measurement> {
    const group = `pass-${this.#passes++}`;
    const first = await backlog.offer(group, jobs);
    const pids = [backlog.pids, [this.process.pid!]];
    const before = pids.map(cpuSecondsOfAll);
    this.ended.throwIfAborted();
    this.process.stdin!.write(
      `${[backlog.address, group, first, jobs, concurrency, backlog.partitions].join(" ")}\n`,
    );
    const { value = "the client has exited; see its error above" } = await this.#answers.next();
    if (!(Number(value) > 0)) throw new Error(value);
    const [server, client] = pids.map((some, at) => (1e6 * (cpuSecondsOfAll(some) - before[at]!)) / jobs);
    return {
      value: Number(value),
      also: { jobs, "server CPU µs/job": server!, "client CPU µs/job": client! },
    };
  }

  override [Symbol.asyncDispose](): Promise<void> {
    return this.stop("SIGTERM");
  }
}

type Side = ReturnType<typeof sideOf>;

/** `least` is the smallest backlog. It has to span many fetches, or it would be confirmed all at once. */
function sideOf(bench: Bench, shape: QueuesShape, drainer: Drainer, backlog: Backlog, least: number) {
  const rates = new Map<number, number>();
  const pass = async (concurrency: number): Promise<Measurement> => {
    const wanted = ((rates.get(concurrency) ?? 0) * bench.measureMs) / 1_000 / (1 - 2 * untimedShare);
    const jobs = rounded(Math.min(shape.jobs, Math.max(least, wanted)));
    const measured = await drainer.drain(backlog, jobs, concurrency);
    rates.set(concurrency, measured.value);
    return measured;
  };
  /** Runs each case at least once, and resolves with the highest rate. */
  const warm = async (cases: readonly number[], ms: number): Promise<number> => {
    const endMs = performance.now() + ms;
    do for (const one of cases) await pass(one);
    while (performance.now() < endMs);
    return Math.max(...rates.values());
  };
  return { name: backlog.name, pass, warm };
}

/** The sides of clusters, which are filled on first use, and the load that warms them up. */
function clusterSides(
  bench: Bench,
  shape: QueuesShape,
  drainer: Drainer,
  cases: readonly number[],
  least: number,
) {
  const sides = new Map<BenchCluster, Side>();
  const on = async (cluster: BenchCluster): Promise<Side> => {
    if (!sides.has(cluster)) {
      sides.set(
        cluster,
        sideOf(bench, shape, drainer, await topicBacklog(cluster, rounded(shape.jobs)), least),
      );
      await sides.get(cluster)!.warm(cases, 0);
    }
    return sides.get(cluster)!;
  };
  const run: WarmLoad<number>["run"] = async ({ measureMs }, cluster) =>
    ((await (await on(cluster)).warm(cases, measureMs)) * jobBytes) / 1e6;
  return { on, warmLoads: [{ name: "a backlog of jobs", run }] };
}

export async function measureJavaQueues(
  bench: Bench,
  systems: Systems,
  shape: QueuesShape,
): Promise<BenchRow[]> {
  // One JVM serves both systems, so that neither has the warmer client.
  const flags = ["-Xmx1g", "-Dlog4j2.level=OFF", "-cp", join(await kafkaLibs(), "*")];
  await using java = new Drainer("java", [...flags, here("SharePasses.java")]);
  // The last window is confirmed only when an empty fetch returns, so it must fall into the untimed end.
  const least = (1.5 * shape.window * Math.max(...shape.brokers)) / untimedShare;
  const { on, warmLoads } = clusterSides(bench, shape, java, shape.consumers, least);
  const settings = {
    "group.share.partition.max.record.locks": String(shape.window),
    "group.share.max.partition.max.record.locks": "10000",
    // With Kafka's defaults, a pass would be over before all consumers had their assignments.
    "group.share.heartbeat.interval.ms": "100",
    "group.share.min.heartbeat.interval.ms": "100",
    "group.share.assignment.interval.ms": "0",
  };
  const wanted = { ...shape, settings, warmLoads, environment: profiling(shape, "java-brokers") };
  return await withSystems(bench, systems, wanted, async ({ brokers, flush, clusters }) => {
    const sides = await inSequence(clusters, on);
    if (flush === "durable" && clusters[1] !== undefined) {
      await makeKafkaDurable(clusters[1]);
      await sides[1]!.warm(shape.consumers, 0);
    }
    return await inSequence(shape.consumers, (consumers) => {
      const name = `Java, ${consumers} consumer(s), ${brokers} broker(s)`;
      return compare(bench, sides, { name, unit: "jobs/s", flush }, (side) => side.pass(consumers));
    });
  });
}

export async function measureWorkers(bench: Bench, ottla: System, shape: QueuesShape): Promise<BenchRow[]> {
  const inClone = shape.built ? "../../../dist/tools/bench/queues/worker-main.js" : "worker-main.ts";
  const main = here(import.meta.url.endsWith(".ts") ? inClone : "worker-main.js");
  await using ours = new Drainer(process.execPath, [main, "ottla"], profiling(shape, "worker"));
  await using theirs = new Drainer(process.execPath, [main, "BullMQ"]);
  const { on, warmLoads } = clusterSides(bench, shape, ours, shape.concurrency, 20 * jobsAtATime);
  const wanted = { ...shape, brokers: [1], warmLoads, environment: profiling(shape, "worker-broker") };
  return await withSystems(bench, [ottla], wanted, async ({ flush, clusters }) => {
    await using stack = new AsyncDisposableStack();
    const bull = sideOf(bench, shape, theirs, await redisBacklog(stack, shape.data, flush), jobsAtATime);
    bench.warming("BullMQ warms up");
    await bull.warm(shape.concurrency, ottla.warmupMs);
    const sides = [await on(clusters[0]!), bull];
    return await inSequence(shape.concurrency, (concurrency) => {
      const name = `Node worker, concurrency ${concurrency}`;
      return compare(bench, sides, { name, unit: "jobs/s", flush }, (side) => side.pass(concurrency));
    });
  });
}
