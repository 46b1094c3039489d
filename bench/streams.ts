// adapter: Ottla Streams compared with Kafka Streams, each on its own system's broker: a stateless map, a
// count by key, and the time from the start of the process to the first result.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { Admin, Consumer, Producer } from "../client/index.ts";
import { type Bench, compareSides } from "./compare.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { kafkaLibs } from "./systems/apache-kafka.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";

export interface StreamsShape {
  readonly records: number;
  readonly keys: number;
  readonly partitions: number;
  /** Number of warm-up passes of both cases. */
  readonly warmPasses: number;
  /** Runs the built package instead of the sources. */
  readonly isBuilt: boolean;
}

const inputTopic = "bench-in";
const outputTopic = "bench-out";
const valueBytes = 70;
const extension = import.meta.url.endsWith(".ts") ? "ts" : "js";
const here = (name: string): string => fileURLToPath(new URL(`streams/${name}`, import.meta.url));

/** One program that runs pass after pass. */
class Passes implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #answers: AsyncIterator<string>;
  #number = 0;

  constructor({ command, args, isBuilt }: Program) {
    const env = { ...process.env, ...(isBuilt ? { OTTLA_BUILT: "1" } : {}) };
    this.#child = spawn(command, args, { stdio: ["pipe", "pipe", "inherit"], env });
    this.#answers = createInterface({ input: this.#child.stdout! })[Symbol.asyncIterator]();
  }

  async run(kind: "map" | "count", records: number): Promise<Measurement> {
    this.#child.stdin!.write(`${kind} ${kind}-${this.#child.pid}-${this.#number++} ${records}\n`);
    const { value, done } = await this.#answers.next();
    if (done === true) throw new Error("the program has exited; see its error above");
    return { value: records / (Number(value) / 1_000), also: { "memory MB": this.#megabytes() } };
  }

  #megabytes(): number {
    const status = readFileSync(`/proc/${this.#child.pid}/status`, "utf8");
    return Math.round(Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1_024);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exited = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await exited;
  }
}

export async function measureStreams(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: StreamsShape,
): Promise<BenchRow[]> {
  const folder = mkdtempSync(join(clusters[0]!.dataFolder ?? "/tmp", "streams-"));
  const open: Passes[] = [];
  try {
    const sides = [];
    for (const cluster of clusters) {
      bench.progress(`${cluster.system}: writing ${shape.records.toLocaleString("en")} records`);
      await fill(cluster, shape);
      const passes = new Passes(await programFor(cluster, join(folder, cluster.system), folder, shape));
      open.push(passes);
      for (let pass = 1; pass <= shape.warmPasses; pass++) {
        const mapped = await passes.run("map", shape.records);
        const counted = await passes.run("count", shape.records);
        const rates = `map ${Math.round(mapped.value / 1_000)}, count ${Math.round(counted.value / 1_000)}`;
        bench.warming(`${cluster.system} warms up: ${rates} thousand records/s`);
      }
      const measure = async () => ({
        map: await passes.run("map", shape.records),
        count: await passes.run("count", shape.records),
        start: await measureStart(
          cluster,
          await programFor(cluster, join(folder, `${cluster.system}-start`), folder, shape),
        ),
      });
      sides.push({ name: cluster.system, measure });
    }
    // Both systems run with their defaults, and the row names Ottla's.
    const head = { unit: "records/s", flush: "durable", isLowerBetter: false };
    const heads = {
      map: { ...head, name: "a stateless step, one instance" },
      count: { ...head, name: `a count of ${shape.keys.toLocaleString("en")} keys, one instance` },
      start: { ...head, name: "first result after the start", unit: "ms", isLowerBetter: true },
    };
    return await compareSides(bench, heads, sides);
  } finally {
    await Promise.all(open.map((passes) => passes[Symbol.asyncDispose]()));
    rmSync(folder, { recursive: true, force: true });
  }
}

interface Program {
  readonly command: string;
  readonly args: readonly string[];
  readonly isBuilt: boolean;
}

async function programFor(
  { system, connection }: BenchCluster,
  state: string,
  folder: string,
  { isBuilt }: StreamsShape,
): Promise<Program> {
  const args = [connection.bootstrap, inputTopic, outputTopic, state];
  if (system === "ottla")
    return { command: process.execPath, args: [here(`ottla-passes.${extension}`), ...args], isBuilt };
  const jars = join(await kafkaLibs(), "*");
  const classes = join(folder, "classes");
  if (!existsSync(classes)) compile(jars, classes);
  const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
  return {
    isBuilt,
    command: "java",
    args: ["-Xmx1g", quiet, "-cp", `${classes}:${jars}`, "KafkaStreamsPasses", ...args],
  };
}

function compile(jars: string, classes: string): void {
  const source = here("KafkaStreamsPasses.java");
  const { status, stderr } = spawnSync("javac", ["-cp", jars, "-d", classes, source], { encoding: "utf8" });
  if (status !== 0) throw new Error(`javac ${source}: ${stderr}`);
}

async function fill(
  { connection }: BenchCluster,
  { records, keys, partitions }: StreamsShape,
): Promise<void> {
  await using admin = new Admin(connection);
  const shape = { partitions, replicationFactor: 1 };
  const configs = { "retention.bytes": 50_000_000, "segment.bytes": 50_000_000 };
  await admin.createTopics([
    { name: inputTopic, ...shape },
    { name: outputTopic, ...shape, configs },
  ]);
  await using producer = new Producer({ ...connection, lingerMs: 5 });
  const padding = "x".repeat(valueBytes);
  const atATime = 1_000;
  for (let at = 0; at < records; at += atATime) {
    const batch = Array.from({ length: atATime }, (_, index) => ({
      key: `key-${((at + index) * 7_919) % keys}`,
      value: `${at + index}${padding}`.slice(0, valueBytes),
    }));
    await producer.enqueueAll(inputTopic, batch);
  }
  await producer.flush();
}

/** From the start of the process until a reader has the first result. */
async function measureStart({ connection }: BenchCluster, program: Program): Promise<Measurement> {
  await using consumer = new Consumer(connection);
  await consumer.assign([{ topic: outputTopic, from: "latest" }]);
  const first = consumer.records().next();
  const began = performance.now();
  const passes = new Passes(program);
  try {
    passes.run("map", Number.MAX_SAFE_INTEGER).catch(() => {});
    await first;
    return { value: performance.now() - began, also: {} };
  } finally {
    await passes[Symbol.asyncDispose]();
  }
}
