// `ottla mirror` compared with MirrorMaker 2. Each run copies the same topic into a new Ottla broker, with a
// new process. Also measures how long a promotion takes.
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { pause } from "../../base/real/pause.ts";
import { Admin, Producer } from "../../client/index.ts";
import { Child, scratchFolder } from "./child.ts";
import { type Bench, compare, compareRows, inSequence } from "./compare.ts";
import { peakResidentMiBOf } from "./measure/machine.ts";
import type { BenchRow, Measurement } from "./measure/row.ts";
import { kafkaClassPath } from "./systems/apache-kafka.ts";
import type { BenchCluster, StartBenchCluster } from "./systems/bench-cluster.ts";

export interface MirrorShape {
  readonly records: number;
  /** Each count is a comparison of its own. */
  readonly partitions: readonly number[];
  /** Path of the `ottla` executable. */
  readonly command: string;
  /** Runs the built package instead of the sources. */
  readonly isBuilt: boolean;
}

export interface Backlog {
  readonly topic: string;
  readonly partitions: number;
  readonly records: number;
}

/** The bootstrap addresses of the source and the target. */
type Ends = Readonly<Record<"from" | "to", string>>;

export const valueBytes = 1_000;
/** About what fits in the default batch of Kafka's producer. */
const batchRecords = 16;
/** The rate leaves out this share of the records, and with it the startup and most JIT compilation. */
const warmUpShare = 0.25;
const pollMs = 100;
const stallMs = 180_000;
const promoted: Backlog = { topic: "promoted", partitions: 100, records: 10_000 };

/** MirrorMaker takes part if the source is Apache Kafka. */
export async function measureMirror(
  bench: Bench,
  source: BenchCluster,
  startTarget: StartBenchCluster,
  shape: MirrorShape,
): Promise<BenchRow[]> {
  using folder = scratchFolder(source.dataFolder ?? tmpdir(), "mirror-");
  const from = source.connection.bootstrap;
  await using admin = new Admin(source.connection);
  const withTarget = async <Result>(work: (ends: Ends) => Promise<Result>): Promise<Result> => {
    await using target = await startTarget({ brokers: 1 });
    return await work({ from, to: target.connection.bootstrap });
  };
  const ottla = {
    name: "ottla",
    start: (ends: Ends, topic: string) => startMirror(ends, topic, shape),
  } as const;
  const sides = source.name === "kafka" ? [ottla, await mirrorMaker(folder.path)] : [ottla];
  const rows = await inSequence(shape.partitions, async (partitions) => {
    const backlog = { topic: `copied-${partitions}`, partitions, records: shape.records };
    const what = `${partitions.toLocaleString("en")} partitions`;
    bench.progress(`${source.name}: writing ${shape.records.toLocaleString("en")} records to ${what}`);
    await fill(admin, from, backlog);
    const heads = {
      rate: { name: `copying ${what}`, unit: "MB/s", flush: "durable" },
      memory: { name: `peak memory, ${what}`, unit: "MB" },
    };
    return await compareRows(bench, sides, heads, ({ start }) =>
      withTarget(async (ends) => {
        await using copier = start(ends, backlog.topic);
        const rate = rateOf(await watchCopy(copier, ends, backlog));
        return { rate, memory: { value: peakResidentMiBOf(copier.process.pid!) } };
      }),
    );
  });
  const head = { name: `promoting ${promoted.partitions} partitions`, unit: "ms", flush: "durable" };
  const promotion = await compare(bench, [ottla], head, () =>
    withTarget((ends) => promote(admin, ends, shape)),
  );
  return [...rows, ...promotion];
}

export async function fill(admin: Admin, bootstrap: string, backlog: Backlog): Promise<void> {
  const { topic, partitions, records } = backlog;
  await admin.createTopics([{ name: topic, partitions, replicationFactor: 1 }]);
  await admin.waitForTopic(topic, { timeoutMs: stallMs });
  await using producer = new Producer({ bootstrap, batchBytes: 16_384 });
  const value = randomBytes(valueBytes);
  for (let at = 0; at < records; at += batchRecords) {
    const record = { partition: (at / batchRecords) % partitions, value };
    await producer.enqueueAll(
      topic,
      Array.from({ length: Math.min(batchRecords, records - at) }, () => record),
    );
  }
  await producer.flush();
}

function mirrorCommand({ from, to }: Ends, { command, isBuilt }: MirrorShape, words: readonly string[]) {
  const env = { ...process.env, ...(isBuilt && { OTTLA_BUILT: "1" }) };
  return { args: [command, "mirror", ...words, "--from", from, "--bootstrap", to], env };
}

function startMirror(ends: Ends, topic: string, shape: MirrorShape): Child {
  const { args, env } = mirrorCommand(ends, shape, ["run", "--topics", topic]);
  return new Child(
    "the mirror",
    spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit"], env }),
  );
}

/** Tuned for throughput, with a task per core and large batches. The heap is that of Kafka's start script. */
async function mirrorMaker(folder: string) {
  const classes = await kafkaClassPath(["connect-mirror", "connect-mirror-client"], folder);
  const replicated = [
    "offset-syncs.topic",
    "checkpoints.topic",
    "config.storage",
    "offset.storage",
    "status.storage",
  ];
  const start = ({ from, to }: Ends, topic: string): Child => {
    const settings = {
      clusters: "old, new",
      "old.bootstrap.servers": from,
      "new.bootstrap.servers": to,
      "old->new.enabled": true,
      "old->new.topics": topic,
      "emit.heartbeats.enabled": false,
      "offset-syncs.topic.location": "target",
      "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
      "replication.factor": 1,
      ...Object.fromEntries(replicated.map((name) => [`${name}.replication.factor`, 1])),
      "tasks.max": availableParallelism(),
      "old.consumer.max.poll.records": 5_000,
      "old.consumer.receive.buffer.bytes": -1,
      "new.producer.send.buffer.bytes": -1,
      "new.producer.batch.size": 262_144,
      "new.producer.max.request.size": 8_388_608,
      "new.producer.linger.ms": 20,
    };
    const file = join(folder, "mirror-maker.properties");
    const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
    writeFileSync(file, lines.join(""));
    const args = ["-Xms256M", "-Xmx2G", "-cp", classes, "org.apache.kafka.connect.mirror.MirrorMaker", file];
    return new Child("MirrorMaker", spawn("java", args, { stdio: "ignore" }));
  };
  return { name: "MirrorMaker 2", start } as const;
}

interface Sample {
  readonly atMs: number;
  readonly records: number;
}

/** Samples the target whenever it has grown, until it has all records. */
export async function watchCopy(copier: Child, { to }: Ends, backlog: Backlog): Promise<Sample[]> {
  await using admin = new Admin({ bootstrap: to });
  let last = { atMs: performance.now(), records: 0 };
  const samples: Sample[] = [];
  while (last.records < backlog.records) {
    copier.ended.throwIfAborted();
    if (performance.now() - last.atMs > stallMs)
      throw new Error(`the copy has stalled at ${last.records} of ${backlog.records} records`);
    await pause(pollMs);
    // Asking for the offsets of a missing topic would back off, and miss the start of the copy.
    if (last.records === 0 && !(await admin.listTopics()).some(({ name }) => name === backlog.topic))
      continue;
    const ends = await admin.listOffsets({ topic: backlog.topic, at: "latest" });
    const records = ends.reduce((sum, { offset }) => sum + offset, 0);
    if (records > last.records) samples.push((last = { atMs: performance.now(), records }));
  }
  return samples;
}

function rateOf(samples: readonly Sample[]): Measurement {
  const last = samples.at(-1)!;
  const first = samples.find(({ records }) => records >= warmUpShare * last.records)!;
  if (first === last) throw new Error("the copy was too short to measure; raise --records");
  return { value: ((last.records - first.records) * valueBytes) / 1_000 / (last.atMs - first.atMs) };
}

let promotions = 0;

/** Times the whole command, with its wait for a quiet source, for a caught-up topic with a group. */
async function promote(source: Admin, ends: Ends, shape: MirrorShape): Promise<Measurement> {
  // At an Ottla source, a promotion leaves the topic read-only.
  const topic = `${promoted.topic}-${promotions++}`;
  const backlog = { ...promoted, topic };
  await fill(source, ends.from, backlog);
  const offsets = Array.from({ length: backlog.partitions }, (_, partition) => ({
    topic,
    partition,
    offset: 1,
  }));
  await source.alterGroupOffsets(topic, offsets);
  await using mirror = startMirror(ends, topic, shape);
  await watchCopy(mirror, ends, backlog);
  const { args, env } = mirrorCommand(ends, shape, ["promote", topic, "--execute"]);
  const startMs = performance.now();
  await promisify(execFile)(process.execPath, args, { env });
  return { value: performance.now() - startMs };
}
