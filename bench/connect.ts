// adapter: a worker of Ottla Connect compared with Kafka Connect, each on its own system's broker: file to
// topic and back, memory, startup, and the time until a killed worker's tasks resume.
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { freePort } from "../base/real/free-ports.ts";
import { pause } from "../base/real/pause.ts";
import { Admin, Consumer } from "../client/index.ts";
import { type Bench, compareSides } from "./compare.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { kafkaLibs } from "./systems/apache-kafka.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";

export interface ConnectShape {
  readonly lines: number;
  /** Number of warm-up passes in both directions. */
  readonly warmPasses: number;
  /** Path of the `ottla` executable. */
  readonly command: string;
  /** Runs the built package instead of the sources. */
  readonly isBuilt: boolean;
}

const lineBytes = 200;
const lookMs = 10;
const manyTasks = 10;
const stringConverter = "org.apache.kafka.connect.storage.StringConverter";

async function until(
  isReached: () => boolean | Promise<boolean>,
  what: string,
  limitMs = 180_000,
): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!(await isReached())) {
    if (performance.now() > endMs)
      throw new Error(`timed out after ${limitMs / 1_000} s waiting for ${what}`);
    await pause(lookMs);
  }
}

class Worker implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #url: string;

  private constructor(child: ChildProcess, url: string) {
    this.#child = child;
    this.#url = url;
  }

  /** Resolves when the worker answers requests. */
  static async start(
    command: string,
    args: readonly string[],
    port: number,
    environment: Readonly<Record<string, string>> = {},
  ): Promise<Worker> {
    const env = { ...process.env, ...environment, OTTLA_CHILD: "1" };
    const child = spawn(command, args, { stdio: "ignore", env });
    const worker = new Worker(child, `http://127.0.0.1:${port}`);
    const isUp = async (): Promise<boolean> => {
      if (child.exitCode !== null) throw new Error(`the worker exited with code ${child.exitCode}`);
      const answer = await fetch(`${worker.#url}/connectors`).catch(() => null);
      return answer?.ok === true;
    };
    await until(isUp, "the worker's first answer");
    return worker;
  }

  async #ask(method: string, path: string, body?: object): Promise<void> {
    const headers = { "content-type": "application/json" };
    const init = { method, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
    const answer = await fetch(this.#url + path, init);
    if (!answer.ok) throw new Error(`${method} ${path}: ${await answer.text()}`);
  }

  create(name: string, config: object): Promise<void> {
    return this.#ask("PUT", `/connectors/${name}/config`, config);
  }

  delete(name: string): Promise<void> {
    return this.#ask("DELETE", `/connectors/${name}`);
  }

  get megabytes(): number {
    const status = readFileSync(`/proc/${this.#child.pid}/status`, "utf8");
    return Math.round(Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1_024);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exited = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await exited;
  }
}

async function startWorker(
  { system, connection }: BenchCluster,
  folder: string,
  { command, isBuilt }: ConnectShape,
  group: string | null = null,
): Promise<Worker> {
  const port = await freePort();
  const settings = {
    "bootstrap.servers": connection.bootstrap,
    "key.converter": stringConverter,
    "value.converter": stringConverter,
    listeners: `http://127.0.0.1:${port}`,
    ...(group === null ? {} : { "group.id": group }),
    "offset.storage.file.filename": join(folder, `offsets-${port}`),
  };
  const file = join(folder, `worker-${port}.properties`);
  const text = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(file, text.join(""));
  if (system === "ottla") {
    const environment: Record<string, string> = isBuilt ? { OTTLA_BUILT: "1" } : {};
    return await Worker.start(
      process.execPath,
      [command, "connect", "run", "--worker", file],
      port,
      environment,
    );
  }
  const classes = javaClasses(await kafkaLibs(), folder);
  const heap = ["-Xms256M", "-Xmx2G"];
  return await Worker.start(
    "java",
    [...heap, "-cp", classes, "org.apache.kafka.connect.cli.ConnectStandalone", file],
    port,
  );
}

/** Kafka's class path. A broker does not need the file connectors' jar, so it is fetched if missing. */
function javaClasses(libs: string, folder: string): string {
  const [runtime = ""] = globSync(join(libs, "connect-runtime-*.jar"));
  const version = /connect-runtime-(.*)\.jar$/.exec(runtime)?.[1];
  if (version === undefined) throw new Error(`${libs} contains no Kafka Connect jar`);
  const own = join(libs, `connect-file-${version}.jar`);
  const fetched = join(folder, `connect-file-${version}.jar`);
  if (!existsSync(own) && !existsSync(fetched)) {
    const artifact = `-Dartifact=org.apache.kafka:connect-file:${version}`;
    const { status, stdout } = spawnSync(
      "mvn",
      ["-q", "dependency:copy", artifact, `-DoutputDirectory=${folder}`],
      { encoding: "utf8" },
    );
    if (status !== 0) throw new Error(`Maven could not download Kafka's file connectors: ${stdout}`);
  }
  return `${existsSync(own) ? own : fetched}:${join(libs, "*")}`;
}

function writeLines(file: string, lines: number): void {
  const target = openSync(file, "w");
  const padding = "x".repeat(lineBytes);
  const atATime = 10_000;
  for (let at = 0; at < lines; at += atATime) {
    const some = Array.from({ length: Math.min(atATime, lines - at) }, (_, index) => {
      return `${`${at + index} ${padding}`.slice(0, lineBytes - 1)}\n`;
    });
    writeSync(target, some.join(""));
  }
  closeSync(target);
}

let passes = 0;

interface Pass {
  readonly read: Measurement;
  readonly write: Measurement;
}

/** Copies the lines of a file to a new topic, and from there to another file. */
async function pass(
  worker: Worker,
  { connection }: BenchCluster,
  input: string,
  lines: number,
): Promise<Pass> {
  const name = `pass-${passes++}`;
  const output = `${input}-${name}`;
  await using admin = new Admin(connection);
  await admin.createTopics([{ name, partitions: 1, replicationFactor: 1 }]);
  await admin.waitForTopic(name);
  const perSecond = (startMs: number): Measurement => ({
    value: lines / ((performance.now() - startMs) / 1_000),
    also: { "memory MB": worker.megabytes },
  });
  const readMs = performance.now();
  await worker.create(`${name}-in`, {
    "connector.class": "FileStreamSource",
    file: input,
    topic: name,
    "tasks.max": "1",
  });
  const isRead = async (): Promise<boolean> =>
    (await admin.listOffsets({ topic: name, at: "latest" }))[0]!.offset >= lines;
  await until(isRead, "the last line in the topic");
  const read = perSecond(readMs);
  await worker.delete(`${name}-in`);
  const writeMs = performance.now();
  await worker.create(`${name}-out`, {
    "connector.class": "FileStreamSink",
    file: output,
    topics: name,
    "tasks.max": "1",
  });
  const isWritten = (): boolean =>
    (statSync(output, { throwIfNoEntry: false })?.size ?? 0) >= lines * lineBytes;
  await until(isWritten, "the last line in the file");
  const write = perSecond(writeMs);
  await worker.delete(`${name}-out`);
  await admin.deleteTopics([name]);
  rmSync(output);
  return { read, write };
}

/** Measures a new worker's startup time, and its memory with one and with ten idle tasks. */
async function memory(
  cluster: BenchCluster,
  folder: string,
  shape: ConnectShape,
): Promise<Record<"one" | "ten" | "start", Measurement>> {
  const startMs = performance.now();
  await using worker = await startWorker(cluster, folder, shape);
  const start = { value: performance.now() - startMs, also: {} };
  const file = join(folder, "idle.txt");
  writeFileSync(file, "a line\n");
  const add = (index: number): Promise<void> =>
    worker.create(`idle-${index}`, { "connector.class": "FileStreamSource", file, topic: "idle" });
  await add(0);
  await pause(2_000);
  const one = { value: worker.megabytes, also: {} };
  for (let index = 1; index < manyTasks; index++) await add(index);
  await pause(3_000);
  return { start, one, ten: { value: worker.megabytes, also: {} } };
}

/**
 * Time from killing a worker until another one produces a record for its task. Not measured for Kafka
 * Connect, which by default waits five minutes for the worker to return.
 */
async function takeover(cluster: BenchCluster, folder: string, shape: ConnectShape): Promise<number> {
  const group = `takeover-${passes++}`;
  await using first = await startWorker(cluster, folder, shape, group);
  await using second = await startWorker(cluster, folder, shape, group);
  const topic = `${group}-records`;
  const config = { "connector.class": "generator", "max.interval": "1", "kafka.topic": topic };
  // Two connectors with a task each: both workers have one.
  await first.create(`${group}-a`, config);
  await first.create(`${group}-b`, { ...config, "kafka.topic": `${topic}-b` });
  await using admin = new Admin(cluster.connection);
  const hasRecords = async (name: string): Promise<boolean> =>
    (await admin.listOffsets({ topic: name, at: "latest" }).catch(() => [])).some(({ offset }) => offset > 0);
  await until(
    async () => (await hasRecords(topic)) && (await hasRecords(`${topic}-b`)),
    "records of both tasks",
  );
  const killedMs = Date.now();
  await second[Symbol.asyncDispose]();
  await pause(5_000);
  await using consumer = new Consumer(cluster.connection);
  await consumer.assign(
    [topic, `${topic}-b`].map((name) => ({ topic: name, from: { timestamp: killedMs - 200 } })),
  );
  const last = new Map<string, number>();
  let longest = 0;
  for await (const record of consumer.readToEnd()) {
    longest = Math.max(longest, record.timestamp - (last.get(record.topic) ?? record.timestamp));
    last.set(record.topic, record.timestamp);
  }
  return longest;
}

export async function measureConnect(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: ConnectShape,
): Promise<BenchRow[]> {
  const folder = mkdtempSync(join(clusters[0]!.dataFolder ?? "/tmp", "connect-"));
  const input = join(folder, "lines.txt");
  const open: Worker[] = [];
  try {
    writeLines(input, shape.lines);
    const sides = [];
    for (const cluster of clusters) {
      const own = join(folder, cluster.system);
      mkdirSync(own);
      const worker = await startWorker(cluster, own, shape);
      open.push(worker);
      for (let done = 1; done <= shape.warmPasses; done++) {
        const { read, write } = await pass(worker, cluster, input, shape.lines);
        const rates = `source ${Math.round(read.value / 1_000)}, sink ${Math.round(write.value / 1_000)}`;
        bench.warming(`${cluster.system} warms up: ${rates} thousand lines/s`);
      }
      const measure = async () => ({
        ...(await pass(worker, cluster, input, shape.lines)),
        ...(await memory(cluster, own, shape)),
      });
      sides.push({ name: cluster.system, measure });
    }
    // Both systems run with their defaults, and the row names Ottla's.
    const rate = { unit: "lines/s", flush: "durable", isLowerBetter: false };
    const size = { unit: "MB", flush: "", isLowerBetter: true };
    const heads = {
      read: { ...rate, name: "a file to a topic, one task" },
      write: { ...rate, name: "a topic to a file, one task" },
      one: { ...size, name: "memory of a worker with one task" },
      ten: { ...size, name: "memory of a worker with ten tasks" },
      start: { name: "start of a worker", unit: "ms", flush: "", isLowerBetter: true },
    };
    const rows = await compareSides(bench, heads, sides);
    const head = {
      name: "takeover of a killed worker's task",
      unit: "ms",
      flush: "",
      isLowerBetter: true,
    };
    const ottla = clusters[0]!;
    const measure = async () => ({
      row: { value: await takeover(ottla, join(folder, ottla.system), shape), also: {} },
    });
    return [...rows, ...(await compareSides(bench, { row: head }, [{ name: ottla.system, measure }]))];
  } finally {
    await Promise.all(open.map((worker) => worker[Symbol.asyncDispose]()));
    rmSync(folder, { recursive: true, force: true });
  }
}
