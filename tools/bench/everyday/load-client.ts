// Runs the everyday load with Kafka's Java client or with librdkafka, in a process that stays warm between
// turns. The process reads one command per line: a job as JSON, `count` or `stop`. It answers each with the
// number of operations that the job has completed, and exits at the first failed one. Works only in a clone.
//
//   await using client = await startClient("java");
//   const cluster = runningCluster({ bootstrap: "127.0.0.1:9092,127.0.0.1:9102,127.0.0.1:9112" });
//   console.log(await client.turn(cluster, { work: "commits" }, { warmupMs: 3_000, measureMs: 10_000 }));
import { execFile, spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Child, scratchFolder } from "../child.ts";
import { cpuSecondsOfAll } from "../measure/machine.ts";
import { kafkaLibs } from "../systems/apache-kafka.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import { type Job, jobOf, type Library, type Load, orderEvents, usualPartitions } from "./jobs.ts";

export interface TurnTimes {
  /** The lead-in, in which a broker compiles the code again that it dropped while it was idle. */
  warmupMs: number;
  measureMs: number;
}

export interface Turn {
  /** Per second: acknowledged records, records read by all consumers, transactions or commits. */
  rate: number;
  /** CPU time of all brokers per operation. */
  cpuMicros: number;
  /** Including those before and after the measured time. */
  operations: number;
}

/** An operation has failed, or the load has stalled. */
export class LoadFailure extends Error {}

const stalledMs = 180_000;
const run = promisify(execFile);
const here = (name: string): string => join(import.meta.dirname, name);

export class LoadClient extends Child {
  readonly #library: Library;
  readonly #answers: AsyncIterator<string>;

  constructor(library: Library, command: string, args: readonly string[]) {
    super(`the ${library} client`, spawn(command, args, { stdio: ["pipe", "pipe", "inherit"] }));
    this.#library = library;
    this.#answers = createInterface({ input: this.process.stdout! })[Symbol.asyncIterator]();
    // A process that has ended is noticed by its missing answer.
    this.process.stdin!.on("error", () => {});
  }

  /** Measures the load on a new topic with three replicas, which is deleted afterwards. */
  turn(cluster: BenchCluster, load: Load, times: TurnTimes): Promise<Turn> {
    // With `os` the topic gets no flush setting, so each system keeps its own policy.
    const shape = { partitions: load.partitions ?? usualPartitions, replicas: 3, flush: "os" };
    const pids = [...cluster.pids().values()];
    return withTopic(cluster, shape, (topic) =>
      this.measure(jobOf(this.#library, load, cluster.connection.bootstrap, topic), pids, times),
    );
  }

  /** `pids` are those of the brokers. */
  async measure(job: Job, pids: readonly number[], { warmupMs, measureMs }: TurnTimes): Promise<Turn> {
    using _watchdog = setTimeout(() => void this.stop(), warmupMs + measureMs + stalledMs);
    const sampleAbove = async (least: number): Promise<{ count: number; ms: number; cpu: number }> => {
      for (; ; await sleep(20)) {
        const count = await this.#ask("count");
        if (count > least) return { count, ms: performance.now(), cpu: cpuSecondsOfAll(pids) };
      }
    };
    await this.#ask(JSON.stringify(job));
    await sampleAbove(0);
    await sleep(warmupMs);
    const first = await sampleAbove(0);
    await sleep(measureMs);
    const last = await sampleAbove(first.count);
    const count = last.count - first.count;
    return {
      rate: (1_000 * count) / (last.ms - first.ms),
      cpuMicros: (1e6 * (last.cpu - first.cpu)) / count,
      operations: await this.#ask("stop"),
    };
  }

  async #ask(command: string): Promise<number> {
    this.process.stdin!.write(`${command}\n`);
    const { value = "it has stalled or exited; see any error above" } = await this.#answers.next();
    if (/^\d+$/.test(value)) return Number(value);
    await this.stop();
    throw new LoadFailure(`the ${this.#library} client failed: ${value}`);
  }
}

export async function startClient(library: Library): Promise<LoadClient> {
  const folder = scratchFolder(tmpdir(), "ottla-everyday-");
  const events = join(folder.path, "events.jsonl");
  writeFileSync(events, orderEvents().join("\n"));
  const [command, ...args] =
    library === "java"
      ? await javaCommand(folder.path, here("EverydayLoad.java"), ["-Xmx1g"])
      : [await python(), here("librdkafka_load.py")];
  const client = new LoadClient(library, command!, [...args, events]);
  client.ended.addEventListener("abort", folder[Symbol.dispose]);
  return client;
}

/** Compiles a program that uses Kafka's client into `folder`, and returns the command that runs it. */
export async function javaCommand(folder: string, source: string, jvmFlags: string[]): Promise<string[]> {
  const jars = join(await kafkaLibs(), "*");
  await run("javac", ["-proc:none", "-cp", jars, "-d", folder, source]);
  // Log4j would write between the answers. The codecs unpack their native code into the temporary folder.
  const flags = [...jvmFlags, "-Dlog4j2.level=OFF", `-Djava.io.tmpdir=${folder}`];
  return ["java", ...flags, "-cp", `${folder}:${jars}`, basename(source, ".java")];
}

/** The conformance tests pin confluent-kafka, whose wheel contains librdkafka. */
export async function python(): Promise<string> {
  return (await run("bash", [here("../../../test/conformance/python/install.sh")])).stdout.trim();
}

/** Installs the library if it is missing. */
export async function librdkafkaVersion(): Promise<string> {
  const script = "import confluent_kafka; print(confluent_kafka.libversion()[0])";
  return (await run(await python(), ["-c", script])).stdout.trim();
}
