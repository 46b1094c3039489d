// A worker of Ottla Connect compared with Kafka Connect, each on its own system's broker: file to
// topic and back, memory, startup, and the time until a killed worker's tasks resume.
import { spawn } from "node:child_process";
import { appendFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../base/real/free-ports.ts";
import { pause } from "../../base/real/pause.ts";
import { Admin, Consumer } from "../../client/index.ts";
import { Child, scratchFolder } from "./child.ts";
import { type Bench, compareRows, inSequence } from "./compare.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { kafkaClassPath } from "./systems/apache-kafka.ts";
import type { BenchCluster } from "./systems/bench-cluster.ts";
import type { WarmUpWith } from "./warm-up.ts";

export interface ConnectShape {
  readonly lines: number;
  /** Each of its passes copies the lines in both directions. */
  readonly warmUp: WarmUpWith;
  /** Path of the `ottla` executable. */
  readonly command: string;
  /** Runs the built package instead of the sources. */
  readonly isBuilt: boolean;
}

const lineBytes = 200;
const pollMs = 10;
const timeoutMs = 180_000;
const manyTasks = 10;
const stringConverter = "org.apache.kafka.connect.storage.StringConverter";

/** Polls more often than the other benchmarks, because the time of the wait is the result. */
async function until(isReached: () => boolean | Promise<boolean>, what: string): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  while (!(await isReached())) {
    if (performance.now() > deadline)
      throw new Error(`timed out after ${timeoutMs / 1_000} s waiting for ${what}`);
    await pause(pollMs);
  }
}

class Worker extends Child {
  readonly #url: string;

  constructor([command, ...args]: readonly string[], port: number, isBuilt: boolean) {
    // With this mark, Ottla's worker ends when the IPC channel closes, even if the benchmark was killed.
    const env = { ...process.env, ...(isBuilt && { OTTLA_BUILT: "1" }), OTTLA_CHILD: "command" };
    super("the worker", spawn(command!, args, { stdio: ["ignore", "ignore", "ignore", "ipc"], env }));
    this.#url = `http://127.0.0.1:${port}/connectors`;
  }

  async isUp(): Promise<boolean> {
    this.ended.throwIfAborted();
    return (await fetch(this.#url).catch(() => null))?.ok === true;
  }

  create(name: string, config: object): Promise<void> {
    return this.#request("PUT", `/${name}/config`, JSON.stringify(config));
  }

  delete(name: string): Promise<void> {
    return this.#request("DELETE", `/${name}`, null);
  }

  async #request(method: string, path: string, body: string | null): Promise<void> {
    const response = await fetch(this.#url + path, {
      method,
      body,
      headers: { "content-type": "application/json" },
    });
    if (!response.ok) throw new Error(`${method} /connectors${path}: ${await response.text()}`);
  }
}

/** Resolves when the worker serves requests. */
async function startWorker(
  { name: system, connection }: BenchCluster,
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
    "offset.storage.file.filename": join(folder, `offsets-${system}-${port}`),
  };
  const file = join(folder, `worker-${port}.properties`);
  const text = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(file, text.join(""));
  const java = ["java", "-Xms256M", "-Xmx2G", "-cp"];
  const program =
    system === "ottla"
      ? [process.execPath, command, "connect", "run", "--worker"]
      : [
          ...java,
          await kafkaClassPath(["connect-file"], folder),
          "org.apache.kafka.connect.cli.ConnectStandalone",
        ];
  const worker = new Worker([...program, file], port, isBuilt);
  await until(() => worker.isUp(), "the worker's first response");
  return worker;
}

function writeLines(file: string, lines: number): void {
  const padding = "x".repeat(lineBytes);
  const atATime = 10_000;
  for (let at = 0; at < lines; at += atATime) {
    const some = Array.from({ length: Math.min(atATime, lines - at) }, (_, index) => {
      return `${`${at + index} ${padding}`.slice(0, lineBytes - 1)}\n`;
    });
    appendFileSync(file, some.join(""));
  }
}

let passes = 0;

/** Copies the lines of a file to a new topic, and from there to another file. */
async function pass(
  worker: Worker,
  { connection }: BenchCluster,
  input: string,
  lines: number,
): Promise<Record<"read" | "write", Measurement>> {
  const name = `pass-${passes++}`;
  const output = `${input}-${name}`;
  await using admin = new Admin(connection);
  await admin.createTopics([{ name, partitions: 1, replicationFactor: 1 }]);
  await admin.waitForTopic(name);
  const perSecond = (startMs: number): Measurement => ({
    value: lines / ((performance.now() - startMs) / 1_000),
    also: { "memory MB": worker.mebibytes },
  });
  const readMs = performance.now();
  await worker.create(`${name}-in`, { "connector.class": "FileStreamSource", file: input, topic: name });
  const isRead = async (): Promise<boolean> =>
    (await admin.listOffsets({ topic: name, at: "latest" }))[0]!.offset >= lines;
  await until(isRead, "the last line in the topic");
  const read = perSecond(readMs);
  await worker.delete(`${name}-in`);
  const writeMs = performance.now();
  await worker.create(`${name}-out`, { "connector.class": "FileStreamSink", file: output, topics: name });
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
  const start = { value: performance.now() - startMs };
  const file = join(folder, "idle.txt");
  writeFileSync(file, "a line\n");
  const add = (index: number): Promise<void> =>
    worker.create(`idle-${index}`, { "connector.class": "FileStreamSource", file, topic: "idle" });
  await add(0);
  await pause(2_000);
  const one = { value: worker.mebibytes };
  for (let index = 1; index < manyTasks; index++) await add(index);
  await pause(3_000);
  return { start, one, ten: { value: worker.mebibytes } };
}

/**
 * Time from killing a worker until another one produces a record for its task. Not measured for Kafka
 * Connect, which by default waits five minutes for the worker to return.
 */
async function takeover(cluster: BenchCluster, folder: string, shape: ConnectShape): Promise<Measurement> {
  const group = `takeover-${passes++}`;
  await using first = await startWorker(cluster, folder, shape, group);
  await using second = await startWorker(cluster, folder, shape, group);
  const topic = `${group}-records`;
  const config = { "connector.class": "generator", "max.interval": "1", "kafka.topic": topic };
  // With two connectors of one task each, each worker runs a task.
  await first.create(`${group}-a`, config);
  await first.create(`${group}-b`, { ...config, "kafka.topic": `${topic}-b` });
  await using admin = new Admin(cluster.connection);
  const hasRecords = async (name: string): Promise<boolean> =>
    (await admin.listOffsets({ topic: name, at: "latest" }).catch(() => [])).some(({ offset }) => offset > 0);
  await until(
    async () => (await hasRecords(topic)) && (await hasRecords(`${topic}-b`)),
    "records of both tasks",
  );
  // A worker that dies before the others have ever reached its port is noticed only by the session timeout.
  await pause(2_000);
  const killedMs = Date.now();
  await second.stop();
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
  // Without a record after the gap, the gap would go unnoticed.
  const resumed = [...last.values()].filter((timestamp) => timestamp > killedMs + 500);
  if (resumed.length < 2) throw new Error("the task was not taken over within 5 s");
  return { value: longest };
}

export async function measureConnect(
  bench: Bench,
  clusters: readonly BenchCluster[],
  shape: ConnectShape,
): Promise<BenchRow[]> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(scratchFolder(clusters[0]!.dataFolder ?? "/tmp", "connect-")).path;
  const input = join(folder, "lines.txt");
  writeLines(input, shape.lines);
  const sides = await inSequence(clusters, async (cluster) => {
    const worker = stack.use(await startWorker(cluster, folder, shape));
    await shape.warmUp(cluster.name, async () => {
      const { read, write } = await pass(worker, cluster, input, shape.lines);
      const rates = `source ${Math.round(read.value / 1_000)}, sink ${Math.round(write.value / 1_000)}`;
      bench.warming(`${cluster.name} warms up: ${rates} thousand lines/s`);
      return [read.value, write.value];
    });
    return { name: cluster.name, cluster, worker };
  });
  // Both systems run with their default flush policy, and the row names Ottla's.
  const heads = {
    read: { name: "a file to a topic, one task", unit: "lines/s", flush: "durable" },
    write: { name: "a topic to a file, one task", unit: "lines/s", flush: "durable" },
    one: { name: "memory of a worker with one task", unit: "MB" },
    ten: { name: "memory of a worker with ten tasks", unit: "MB" },
    start: { name: "start of a worker", unit: "ms" },
  };
  const rows = await compareRows(bench, sides, heads, async ({ cluster, worker }) => ({
    ...(await pass(worker, cluster, input, shape.lines)),
    ...(await memory(cluster, folder, shape)),
  }));
  const alone = { takeover: { name: "takeover of a killed worker's task", unit: "ms" } };
  const last = await compareRows(bench, [clusters[0]!], alone, async (ottla) => ({
    takeover: await takeover(ottla, folder, shape),
  }));
  return [...rows, ...last];
}
