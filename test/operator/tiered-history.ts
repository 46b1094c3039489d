// test: a cluster in this process with a folder as its store, and topics whose records are mostly remote.
import { renameSync } from "node:fs";
import { join } from "node:path";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { Cluster, type ClusterOptions } from "../../testing/index.ts";
import type { PartitionTier } from "../../tools/operations/status/tier-totals.ts";
import { testSeed } from "../parts/seed.ts";
import { ottla, ottlaJson } from "../process/command.ts";
import { until } from "../support/until.ts";

export const recordCount = 600;
export const recordBytes = 5_000;
export const firstMs = Date.now() - 3_600_000;

export const tiered = {
  "remote.storage.enable": "true",
  "local.retention.bytes": "100000",
  "segment.bytes": "100000",
};

export interface Site extends AsyncDisposable {
  readonly cluster: Cluster;
  readonly store: string;
}

export async function startSite(folder: string, options: ClusterOptions = {}): Promise<Site> {
  const store = join(folder, "store");
  const settings = {
    "ottla.remote.url": store,
    "ottla.remote.upload.interval.ms": 1_000,
    "log.retention.check.interval.ms": 200,
    ...options.settings,
  };
  const cluster = await Cluster.start({ brokers: 1, ...options, settings });
  return { cluster, store, [Symbol.asyncDispose]: () => cluster.stop() };
}

export const run = ({ bootstrap }: Pick<Cluster, "bootstrap">, command: string) =>
  ottla([...command.split(" "), "--bootstrap", bootstrap]);

/** By partition, as `ottla topic describe` has them. Empty if the topic is not tiered. */
export async function tiersOf({ bootstrap }: Pick<Cluster, "bootstrap">, name: string) {
  type Described = { partitions: { tier?: PartitionTier | null }[] }[];
  const [topic] = await ottlaJson<Described>(["topic", "describe", name, "--bootstrap", bootstrap]);
  return topic!.partitions.flatMap(({ tier }) => (tier === undefined ? [] : [tier]));
}

/** Waits until all records are uploaded, and at most a third of them are still local. */
export function mostlyRemote(cluster: Cluster, name: string): Promise<PartitionTier[]> {
  let tiers: (PartitionTier | null)[] = [];
  const isDone = async () => {
    tiers = await tiersOf(cluster, name);
    const are = tiers.every((one) => one?.uploadLagBytes === 0 && one.localBytes * 3 < one.remoteBytes);
    return tiers.length > 0 && are && (tiers as PartitionTier[]);
  };
  const state = (): string => JSON.stringify(tiers);
  return until(`${name} is mostly remote`, isDone, { intervalMs: 500, retriesErrors: true, state });
}

/** Record N has the key "N", the time `firstMs + N`, and is in partition N % 2. */
export async function writeHistory({ cluster }: Site, name: string): Promise<PartitionTier[]> {
  await cluster.createTopic(name, { partitions: 2, configs: tiered });
  await using producer = cluster.producer();
  const random = new SeededRandom(testSeed);
  for (let first = 0; first < recordCount; first += 10) {
    const sent = Array.from({ length: 10 }, (_, at) => first + at).map((n) => {
      const record = { key: String(n), value: random.bytes(recordBytes), timestamp: firstMs + n };
      return producer.send({ topic: name, partition: n % 2, ...record });
    });
    await Promise.all(sent);
  }
  return await mostlyRemote(cluster, name);
}

export const allKeys = Array.from({ length: recordCount }, (_, n) => n);
export const sortedKeys = (records: readonly { key: Uint8Array | string | null }[]): number[] =>
  records.map(({ key }) => Number(Buffer.from(key!).toString())).sort((one, other) => one - other);

export async function keysIn(cluster: Cluster, topic: string): Promise<number[]> {
  await using consumer = cluster.consumer();
  return sortedKeys(await Array.fromAsync(consumer.range({ topic })));
}

/** Takes the folder away, as if it were unmounted. Returns a function that brings it back. */
export function hideStore({ store }: Pick<Site, "store">): () => void {
  let isHidden = true;
  renameSync(store, `${store}-away`);
  return () => {
    if (isHidden) renameSync(`${store}-away`, store);
    isHidden = false;
  };
}
