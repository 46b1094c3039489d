// test: the rows of main.ts that need a history. Broker 1 has its only replicas, and so serves all reads.
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { GetObjectCommand, paginateListObjectsV2, S3Client } from "@aws-sdk/client-s3";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { median } from "../../../tools/bench/measure/row.ts";
import { inSync } from "../../process/running-cluster.ts";
import { until } from "../../support/until.ts";
import { metricSum, topicMetric } from "../real/metrics.ts";
import {
  type Brokers,
  change,
  type DelayedStore,
  inPairs,
  JavaClients,
  listed,
  percentile,
  progress,
  type Row,
  valueBytes,
} from "./rig.ts";

export interface HistoryOptions {
  /** Of the long history. The short one has a tenth. */
  readonly bytes: number;
  readonly pairs: number;
  readonly restarts: number;
  readonly liveSeconds: number;
  readonly replayBytesPerSecond: number;
}

const partitions = [0, 1, 2, 3];
const replayers = 20;
const livePerSecond = 500;
const firstMs = Date.now() - 86_400_000;
const gigabytes = (bytes: number): string => `${bytes / 1e9} GB`;

export class HistoryRows {
  readonly #store: DelayedStore;
  readonly #brokers: Brokers;
  readonly #java: JavaClients;
  readonly #options: HistoryOptions;
  readonly #random = new SeededRandom(1);
  /** In each partition of the long history, the records below this offset are only in the bucket. */
  readonly #remoteRecords: number;

  constructor(store: DelayedStore, brokers: Brokers, java: JavaClients, options: HistoryOptions) {
    this.#store = store;
    this.#brokers = brokers;
    this.#java = java;
    this.#options = options;
    this.#remoteRecords = Math.floor((0.95 * options.bytes) / valueBytes / partitions.length);
  }

  async fill(): Promise<void> {
    const { bytes } = this.#options;
    const { admin, cluster } = this.#brokers;
    // The local tail is about a quarter of the short history.
    const tailBytes = bytes / 40 / partitions.length;
    const segmentBytes = Math.max(2 ** 20, Math.round(tailBytes / 8));
    const configs = {
      "remote.storage.enable": true,
      "local.retention.bytes": Math.round(tailBytes),
      "segment.bytes": segmentBytes,
      "file.delete.delay.ms": 0,
    };
    for (const [name, size] of Object.entries({ short: bytes / 10, long: bytes })) {
      progress(`writing ${gigabytes(size)} of history`);
      await admin.createTopics([{ name, replicaAssignments: partitions.map(() => [1]), configs }]);
      await inSync(admin, name, 1);
      using _ = setInterval(async () => {
        const uploaded = await topicMetric(cluster, "bytes", name).catch(() => 0);
        progress(`  ${(uploaded / 1e9).toFixed(1)} GB are uploaded`);
      }, 15_000);
      await this.#java.call(
        "fill",
        this.#brokers,
        name,
        Math.round(size / valueBytes / partitions.length),
        firstMs,
      );
      await this.#brokers.uploadAll(name);
      const isTrimmed = async () =>
        (await topicMetric(cluster, "local_bytes", name)) <= (tailBytes + segmentBytes) * partitions.length;
      await until(`only the tail of ${name} is local`, isTrimmed, { timeoutMs: 360_000, intervalMs: 500 });
    }
  }

  async read(): Promise<Row> {
    const { bytes, pairs } = this.#options;
    const { bucket: Bucket } = this.#brokers;
    const client = new S3Client({
      endpoint: `http://127.0.0.1:${this.#store.port}`,
      region: "us-east-1",
      forcePathStyle: true,
      credentials: await this.#store.s3.client.config.credentials(),
      responseChecksumValidation: "WHEN_REQUIRED",
    });
    using _ = { [Symbol.dispose]: () => client.destroy() };
    const all = await Array.fromAsync(paginateListObjectsV2({ client }, { Bucket }));
    // A key ends with TOPIC_ID.TIER/PARTITION/END-..., and only the long history has such high offsets.
    const objects = all
      .flatMap(({ Contents = [] }) => Contents)
      .map(({ Key = "", Size = 0 }) => {
        const [, tier, partition, end] = /([^/]+)\/(\d+)\/(\d{16})-/.exec(Key) ?? [];
        return { Key, Size, tier, partition: Number(partition), end: Number(end) };
      });
    const long = objects.find(({ end }) => end > this.#remoteRecords)!.tier;
    const stretchOf = (pair: number) => {
      const own = objects.filter(
        ({ tier, partition }) => tier === long && partition === pair % partitions.length,
      );
      const some = own.slice(0, 1 + own.findIndex(({ end }) => end * valueBytes >= bytes / 10));
      return { some, megabytes: some.reduce((sum, { Size }) => sum + Size, 0) / 1e6 };
    };
    const download = async (pair: number): Promise<number> => {
      const { some, megabytes } = stretchOf(pair);
      const startMs = performance.now();
      for (const { Key } of some)
        for await (const _ of (await client.send(new GetObjectCommand({ Bucket, Key }))).Body as Readable);
      return report("the SDK", megabytes, performance.now() - startMs);
    };
    const consume = async (pair: number): Promise<number> => {
      const { some, megabytes } = stretchOf(pair);
      const { end, partition } = some.at(-1)!;
      return report(
        "the consumer",
        megabytes,
        await this.#java.ms("read", this.#brokers, "long", end, partition),
      );
    };
    const report = (who: string, megabytes: number, ms: number): number => {
      progress(`  ${who}: ${((1_000 * megabytes) / ms).toFixed(0)} MB/s`);
      return (1_000 * megabytes) / ms;
    };
    progress("reading history; first a warm-up");
    await download(partitions.length - 1);
    await this.#java.call(
      "read",
      this.#brokers,
      "short",
      Math.floor(this.#remoteRecords / 10),
      ...partitions,
    );
    const [sdk, consumer] = await inPairs(Math.min(pairs, partitions.length), download, consume);
    const share = median(consumer.map((rate, pair) => rate / sdk[pair]!));
    const rates = `${median(consumer).toFixed(0)} of ${median(sdk).toFixed(0)}`;
    return {
      name: "One consumer reads history",
      wanted: "70 % of the SDK's rate",
      reached: `${(100 * share).toFixed(0)} % (${rates} MB/s)`,
      isMet: share >= 0.7,
      method:
        `A Java consumer reads the first ${gigabytes(bytes / 10)} of one partition, which the broker has ` +
        `not read before. The SDK downloads the same ${stretchOf(0).some.length} objects whole, one after ` +
        `another, through the same relay, and discards them. MB/s: consumer ${listed(consumer)}; SDK ` +
        `${listed(sdk)}.`,
    };
  }

  async lookups(): Promise<Row> {
    const { cluster, admin } = this.#brokers;
    const { restarts } = this.#options;
    const times = { findOffset: [] as number[], findTime: [] as number[] };
    progress("looking up old offsets and times");
    for (let round = 0; round < restarts; round++) {
      await cluster.stopBroker(1);
      cluster.startBroker(1);
      await cluster.ready({ timeoutMs: 60_000, only: 1 });
      for (const topic of ["short", "long"]) await inSync(admin, topic, 1);
      await this.#java.call("findTime", this.#brokers, "short", 0, 0, firstMs);
      for (const partition of partitions) {
        // The broker may still be reading ahead for the previous consumer.
        await sleep(300);
        const command = (round + partition) % 2 === 0 ? "findOffset" : "findTime";
        const offset = Math.floor(this.#random.float() * this.#remoteRecords);
        times[command].push(
          await this.#java.ms(command, this.#brokers, "long", partition, offset, firstMs + offset),
        );
      }
      progress(
        `  ms by offset: ${listed(times.findOffset.slice(-2))}; by time: ${listed(times.findTime.slice(-2))}`,
      );
    }
    const figures = (some: number[]) => `${median(some).toFixed(0)} ms, max ${Math.max(...some).toFixed(0)}`;
    return {
      name: "First record at a random old offset or time",
      wanted: "300 ms",
      reached: `offset ${figures(times.findOffset)}; time ${figures(times.findTime)}`,
      isMet: Math.max(median(times.findOffset), median(times.findTime)) <= 300,
      method:
        `Median and maximum of ${2 * restarts} lookups of each kind; the medians decide. Each is the first ` +
        "read of its partition since the broker's restart, so neither records nor indexes are cached. One " +
        "lookup in another topic comes first. The time runs from seek or offsetsForTimes, on a new Java " +
        "consumer that is connected, until poll returns the record.",
    };
  }

  async live(): Promise<Row> {
    const { pairs, liveSeconds, replayBytesPerSecond } = this.#options;
    const { admin, cluster } = this.#brokers;
    await admin.createTopics([
      { name: "live", replicaAssignments: [[1, 2, 3]], configs: { "remote.storage.enable": true } },
    ]);
    await inSync(admin, "live", 3);
    await using _ = await this.#brokers.withSetting(
      "remote.log.manager.fetch.max.bytes.per.second",
      replayBytesPerSecond,
    );
    // In a process of its own, it does not wait for the garbage collections of the others.
    await using java = new JavaClients();
    const p99 = async (what: string): Promise<number> => {
      const ms = percentile(await java.call("live", this.#brokers, "live", livePerSecond, liveSeconds), 0.99);
      progress(`  ${what}: p99 ${ms.toFixed(1)} ms`);
      return ms;
    };
    const rates = { replayed: [] as number[], downloaded: [] as number[] };
    const totals = async () => ({
      replayed: (await this.#java.ms("replayed", this.#brokers, "long")) * valueBytes,
      downloaded: await metricSum(cluster, "ottla_remote_downloaded_bytes_total"),
      atMs: performance.now(),
    });
    const beside = async (): Promise<number> => {
      const starts = Array.from({ length: replayers }, (_, n) => [
        n % partitions.length,
        Math.floor(0.8 * this.#random.float() * this.#remoteRecords),
      ]);
      await this.#java.call("startReplays", this.#brokers, "long", ...starts.flat());
      await sleep(2_000);
      const before = await totals();
      const ms = await p99("beside replays");
      const after = await totals();
      for (const kind of ["replayed", "downloaded"] as const)
        rates[kind].push((after[kind] - before[kind]) / (after.atMs - before.atMs) / 1_000);
      await this.#java.call("stopReplays", this.#brokers, "long");
      await sleep(1_000);
      return ms;
    };
    progress("a live consumer");
    await java.call("live", this.#brokers, "live", 4 * livePerSecond, liveSeconds);
    await beside();
    rates.replayed.length = rates.downloaded.length = 0;
    const [usual, loaded] = await inPairs(pairs, () => p99("alone"), beside);
    const ratio = median(loaded.map((ms, pair) => ms / usual[pair]!));
    const limit = replayBytesPerSecond / 1e6;
    return {
      name: `p99 of a live consumer, while ${replayers} others replay`,
      wanted: "at most 2 times its usual",
      reached: `${ratio.toFixed(2)} times (${median(loaded).toFixed(1)} and ${median(usual).toFixed(1)} ms)`,
      // Replays that starve would disturb nobody.
      isMet: ratio <= 2 && median(rates.replayed) >= limit / 2,
      method:
        `${livePerSecond} records per second for ${liveSeconds} s, with linger.ms=0, to three replicas; ` +
        "the delay runs from when a record is due until it is consumed. Its leader also serves the " +
        "replays, which start at random offsets, with remote.log.manager.fetch.max.bytes.per.second at " +
        `${limit} MB/s. They must get half of that, and got ${listed(rates.replayed)} MB/s, for which the ` +
        `broker downloaded ${listed(rates.downloaded)}. p99 in ms: alone ${listed(usual, 1)}; beside them ` +
        `${listed(loaded, 1)}.`,
    };
  }

  async replica(): Promise<Row> {
    const { bytes, pairs } = this.#options;
    const { admin, cluster } = this.#brokers;
    const moveTo = async (topic: string, replicas: number[]): Promise<void> => {
      await admin.alterPartitionReassignments(
        partitions.map((partition) => ({ topic, partition, replicas })),
      );
      await inSync(admin, topic, replicas.length);
    };
    const copy = async (topic: string): Promise<number> => {
      const startMs = performance.now();
      await moveTo(topic, [1, 2]);
      const seconds = (performance.now() - startMs) / 1_000;
      progress(`  with the ${topic} history: ${seconds.toFixed(2)} s`);
      await moveTo(topic, [1]);
      await sleep(1_000);
      return seconds;
    };
    progress("adding replicas; first a warm-up");
    await copy("short");
    const [short, long] = await inPairs(
      2 * pairs - 1,
      () => copy("short"),
      () => copy("long"),
    );
    const ratio = median(long.map((seconds, pair) => seconds / short[pair]!));
    const tails = await Promise.all(
      ["short", "long"].map((topic) => topicMetric(cluster, "local_bytes", topic)),
    );
    return {
      name: `A new replica is in sync, with ${gigabytes(bytes / 10)} and ${gigabytes(bytes)} of history`,
      wanted: "the same time, within 30 %",
      reached: `${change(ratio)} (${median(short).toFixed(2)} and ${median(long).toFixed(2)} s)`,
      isMet: Math.abs(ratio - 1) <= 0.3,
      method:
        `From the reassignment until a second replica of all ${partitions.length} partitions is in the ` +
        "ISR. Both topics have the same local retention, and keep " +
        `${listed(tails.map((tail) => tail / 1e6))} MB. Seconds: short ${listed(short, 2)}; long ` +
        `${listed(long, 2)}.`,
    };
  }
}
