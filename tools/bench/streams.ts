// Ottla Streams compared with Kafka Streams, each on its own system's broker: a stateless map, a
// count by key, and the time from the start of the process to the first result.
import { spawn, spawnSync } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import { Child, scratchFolder } from "./child.ts";
import { type Bench, compareRows, inSequence } from "./compare.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { kafkaLibs } from "./systems/apache-kafka.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import type { WarmUpWith } from "./warm-up.ts";

export interface StreamsShape {
  readonly records: number;
  readonly keys: number;
  readonly partitions: number;
  /** Each of its passes runs both cases. */
  readonly warmUp: WarmUpWith;
  /** Runs the built package instead of the sources. */
  readonly isBuilt: boolean;
}

const inputTopic = "bench-in";
const outputTopic = "bench-out";
const valueBytes = 70;
const extension = import.meta.url.endsWith(".ts") ? "ts" : "js";
const here = (name: string): string => fileURLToPath(new URL(`streams/${name}`, import.meta.url));

/** One application that runs pass after pass, and prints the time of each. */
class Passes extends Child {
  readonly #times: AsyncIterator<string>;
  #number = 0;

  constructor([command, ...args]: readonly string[], { isBuilt }: StreamsShape) {
    const env = { ...process.env, ...(isBuilt ? { OTTLA_BUILT: "1" } : {}) };
    super("the application", spawn(command!, args, { stdio: ["pipe", "pipe", "inherit"], env }));
    this.#times = createInterface({ input: this.process.stdout! })[Symbol.asyncIterator]();
  }

  async run(kind: "map" | "count", records: number): Promise<Measurement> {
    this.process.stdin!.write(`${kind} ${kind}-${this.process.pid}-${this.#number++} ${records}\n`);
    const { value, done } = await this.#times.next();
    if (done === true) throw new Error("the program has exited; see its error above");
    return { value: records / (Number(value) / 1_000), also: { "memory MB": this.mebibytes } };
  }
}

export async function measureStreams(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: StreamsShape,
): Promise<BenchRow[]> {
  const { records, keys, warmUp } = shape;
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(scratchFolder(clusters[0]!.dataFolder ?? "/tmp", "streams-")).path;
  const sides = await inSequence(clusters, async (cluster) => {
    const { name, connection } = cluster;
    bench.progress(`${name}: writing ${records.toLocaleString("en")} records`);
    await fill(cluster, shape);
    const program =
      name === "ottla" ? [process.execPath, here(`ottla-passes.${extension}`)] : await javaProgram(folder);
    const start = (state: string): Passes =>
      new Passes([...program, connection.bootstrap, inputTopic, outputTopic, join(folder, state)], shape);
    const passes = stack.use(start(name));
    const runBoth = async () => ({
      map: await passes.run("map", records),
      count: await passes.run("count", records),
    });
    await warmUp(name, async () => {
      const { map, count } = await runBoth();
      const rates = `map ${Math.round(map.value / 1_000)}, count ${Math.round(count.value / 1_000)}`;
      bench.warming(`${name} warms up: ${rates} thousand records/s`);
      return [map.value, count.value];
    });
    return { name, runBoth, firstResult: () => measureStart(cluster, () => start(`${name}-start`)) };
  });
  // Both systems run with their default flush policy, and the row names Ottla's.
  const head = { unit: "records/s", flush: "durable" };
  const heads = {
    map: { ...head, name: "a stateless step, one instance" },
    count: { ...head, name: `a count of ${keys.toLocaleString("en")} keys, one instance` },
    start: { ...head, name: "first result after the start", unit: "ms" },
  };
  return await compareRows(bench, sides, heads, async (side) => ({
    ...(await side.runBoth()),
    start: await side.firstResult(),
  }));
}

/** Compiles the Kafka Streams application, and returns the command that runs it. */
async function javaProgram(folder: string): Promise<string[]> {
  const jars = join(await kafkaLibs(), "*");
  const classes = join(folder, "classes");
  const source = here("KafkaStreamsPasses.java");
  const { status, stderr } = spawnSync("javac", ["-cp", jars, "-d", classes, source], { encoding: "utf8" });
  if (status !== 0) throw new Error(`javac ${source}: ${stderr}`);
  const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
  return ["java", "-Xmx1g", quiet, "-cp", `${classes}:${jars}`, "KafkaStreamsPasses"];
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
async function measureStart({ connection }: BenchCluster, start: () => Passes): Promise<Measurement> {
  await using consumer = new Consumer(connection);
  await consumer.assign([{ topic: outputTopic, from: "latest" }]);
  const first = consumer.records().next();
  const began = performance.now();
  await using passes = start();
  passes.run("map", Number.MAX_SAFE_INTEGER).catch(() => {});
  await first;
  return { value: performance.now() - began };
}
