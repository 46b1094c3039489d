// test: the rows of main.ts that compare writes: with and without tiering, and with an earlier commit.
import { execFileSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { scratchFolder } from "../../../tools/bench/child.ts";
import { median } from "../../../tools/bench/measure/row.ts";
import { inSync } from "../../process/running-cluster.ts";
import {
  Brokers,
  change,
  type DelayedStore,
  inPairs,
  type JavaClients,
  listed,
  progress,
  type Row,
  valueBytes,
} from "./rig.ts";

export interface WriteOptions {
  /** Of each run. */
  readonly bytes: number;
  readonly pairs: number;
  readonly before: string;
}

const root = resolve(import.meta.dirname, "../../..");
const partitions = [0, 1, 2, 3, 4, 5];
let topics = 0;

const recordsPerPartition = (bytes: number): number => Math.round(bytes / valueBytes / partitions.length);
const loadOf = (bytes: number): string =>
  `A Java producer writes ${bytes / 1e6} MB as fast as it can to a new topic with ${partitions.length} ` +
  "partitions and three replicas.";

async function newTopic({ admin }: Brokers, configs: Record<string, boolean> = {}): Promise<string> {
  const name = `written-${++topics}`;
  await admin.createTopics([{ name, partitions: partitions.length, replicationFactor: 3, configs }]);
  await inSync(admin, name, 3);
  return name;
}

export async function cpuRow(
  store: DelayedStore,
  java: JavaClients,
  { bytes, pairs }: WriteOptions,
): Promise<Row> {
  progress("CPU per record; first a warm-up");
  await using brokers = await Brokers.start(store);
  const records = recordsPerPartition(bytes);
  const run = async (isTiered: boolean): Promise<number> => {
    const topic = await newTopic(brokers, { "remote.storage.enable": isTiered });
    const before = brokers.cpuSeconds();
    await java.call("produce", brokers, topic, records);
    if (isTiered) await brokers.uploadAll(topic);
    const micros = (1e6 * (brokers.cpuSeconds() - before)) / (records * partitions.length);
    progress(`  ${isTiered ? "with" : "without"} tiering: ${micros.toFixed(1)} µs`);
    await brokers.deleteTopic(topic);
    return micros;
  };
  await run(true);
  const [plain, tiered] = await inPairs(
    pairs,
    () => run(false),
    () => run(true),
  );
  const ratio = median(tiered.map((micros, pair) => micros / plain[pair]!));
  return {
    name: "Brokers' CPU per produced record, with tiering",
    wanted: "at most 1.25 times that without",
    reached: `${ratio.toFixed(2)} times (${median(tiered).toFixed(1)} and ${median(plain).toFixed(1)} µs)`,
    isMet: ratio <= 1.25,
    method:
      `${loadOf(bytes)} It counts the user and system time of all brokers, until the last record is ` +
      `uploaded. µs: with ${listed(tiered, 1)}; without ${listed(plain, 1)}.`,
  };
}

export async function beforeRow(store: DelayedStore, java: JavaClients, options: WriteOptions): Promise<Row> {
  const { bytes, pairs, before } = options;
  progress(`topics without tiering, beside ${before}; first a warm-up`);
  using folder = scratchFolder(tmpdir(), "ottla-before-");
  const archive = join(folder.path, "commit.tar");
  execFileSync("git", ["archive", "--output", archive, before], { cwd: root });
  execFileSync("tar", ["-xf", archive], { cwd: folder.path });
  symlinkSync(join(root, "node_modules"), join(folder.path, "node_modules"));
  await using earlier = await Brokers.start(store, join(folder.path, "bin/ottla.mjs"));
  await using current = await Brokers.start(store);
  const records = recordsPerPartition(bytes);
  const run = async (brokers: Brokers) => {
    const topic = await newTopic(brokers);
    const cpuBefore = brokers.cpuSeconds();
    const write = bytes / 1_000 / (await java.ms("produce", brokers, topic, records));
    // One pass is too short to be timed.
    const passes: number[] = [];
    while (passes.length < 3) passes.push(await java.ms("read", brokers, topic, records, ...partitions));
    const read = bytes / 1_000 / median(passes);
    const cpu = (1e6 * (brokers.cpuSeconds() - cpuBefore)) / (records * partitions.length);
    const figures = `writes ${write.toFixed(0)} MB/s, reads ${read.toFixed(0)} MB/s, ${cpu.toFixed(1)} µs`;
    progress(`  ${brokers === earlier ? before : "now"}: ${figures}`);
    await brokers.deleteTopic(topic);
    return { write, read, cpu };
  };
  for (const brokers of [earlier, current]) await run(brokers);
  const [then, now] = await inPairs(
    pairs,
    () => run(earlier),
    () => run(current),
  );
  const [write, read, cpu] = (["write", "read", "cpu"] as const).map((figure) => {
    const ratios = now.map((one, pair) => one[figure] / then[pair]![figure]);
    return { ratio: median(ratios), each: listed(ratios, 2) };
  }) as [Ratios, Ratios, Ratios];
  return {
    name: "Topics without tiering",
    wanted: `within 5 % of ${before}`,
    reached: `writes ${change(write.ratio)}, reads ${change(read.ratio)}, CPU ${change(cpu.ratio)}`,
    isMet: Math.min(write.ratio, read.ratio) >= 0.95 && cpu.ratio <= 1.05,
    method:
      `${loadOf(bytes)} A consumer then reads it three times. CPU is the brokers' for all of that. The ` +
      `current brokers have ottla.remote.url. Now divided by before: write rate ${write.each}; read rate ` +
      `${read.each}; CPU ${cpu.each}.`,
  };
}

interface Ratios {
  readonly ratio: number;
  readonly each: string;
}
