// test: a tiered topic "t" on brokers in virtual time, written and read with raw requests. Each record is a
// batch of about 1 KB, and its value begins with a label.
import type { VirtualBucket } from "../../base/virtual/object-store.ts";
import { Connection } from "../../client/connection/connection.ts";
import { findTopic, type MetadataImage, type PartitionImage } from "../../cluster/metadata/image.ts";
import { emptyPointer, type TierPointer } from "../../cluster/metadata/tiers.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import { parseKey } from "../../cluster/tiering/objects.ts";
import { type BatchToBuild, buildBatch } from "../../proto/batch/build.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { errorName } from "../../proto/errors.ts";
import { type ApiName, apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import { planRecovery } from "../../services/recovery/recovery-plan.ts";
import { StoredMetadata } from "../../services/recovery/stored-metadata.ts";
import { dataPath, kafkaPort } from "../sim/sim-node.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

type Settings = Record<string, string | number | null>;

export const storeUrl = "history";

export const tieredTopic = {
  "remote.storage.enable": "true",
  "local.retention.bytes": "1",
  "segment.bytes": "4000",
  "file.delete.delay.ms": "3000",
};

interface Options {
  readonly brokers?: number;
  readonly broker?: Settings | ((id: number) => Settings);
  readonly topic?: Record<string, string>;
  /** By partition. */
  readonly replicas?: number[][];
}

export interface Fetched {
  readonly error: string;
  readonly offsets: number[];
  readonly result: ResponseOf<"Fetch">["responses"][number]["partitions"][number];
}

export class TieredFixture {
  readonly cluster: VirtualBrokers;

  private constructor(cluster: VirtualBrokers) {
    this.cluster = cluster;
  }

  static async start({ brokers = 3, broker = {}, topic, replicas }: Options = {}): Promise<TieredFixture> {
    const cluster = await VirtualBrokers.start(brokers, (id) => ({
      "ottla.remote.url": storeUrl,
      "ottla.remote.upload.interval.ms": 0,
      "log.retention.check.interval.ms": 1_000,
      "offsets.topic.num.partitions": 1,
      "transaction.state.log.num.partitions": 1,
      "auto.leader.rebalance.enable": "false",
      ...(typeof broker === "function" ? broker(id) : broker),
    }));
    const replicaAssignments = replicas ?? [cluster.nodes.slice(0, 3).map(({ id }) => id)];
    const configs = { ...tieredTopic, ...topic };
    await cluster.run(cluster.admin.createTopics([{ name: "t", replicaAssignments, configs }]));
    await cluster.world.runFor(4_000);
    return new TieredFixture(cluster);
  }

  // ---- State ----

  get bucket(): VirtualBucket {
    return this.cluster.buckets.get(storeUrl)!;
  }

  get image(): MetadataImage {
    const images = this.cluster.nodes.flatMap(({ running }) => running?.image ?? []);
    return images.sort((one, other) => other.end - one.end)[0]!;
  }

  get nowMs(): number {
    return Math.floor(this.cluster.env.clock.wallMs());
  }

  partition(index = 0): PartitionImage {
    return findTopic(this.image, "t")!.partitions[index]!;
  }

  pointer(index = 0): TierPointer {
    return this.image.tiers.get(this.partition().topicId)?.pointers.get(index) ?? emptyPointer(0);
  }

  replica(id = this.partition().leader, index = 0): Partition {
    return this.cluster.node(id).running!.brokerServer!.replicas.partition(this.partition().topicId, index)!;
  }

  /** The objects with records, in the order of their keys. */
  objects(): { key: string; base: number; end: number }[] {
    return [...this.bucket.objects.keys()].sort().flatMap((key) => {
      const parsed = parseKey(key.split("/").at(-1)!);
      return parsed === null ? [] : [{ key, ...parsed }];
    });
  }

  /** The kinds of problems that a broker reports, apart from folders that were set aside. */
  problems(id = this.partition().leader): string[] {
    const kinds = (this.cluster.node(id).running?.problems.list() ?? []).map(({ kind }) => kind);
    return kinds.filter((kind) => kind !== "logs-set-aside");
  }

  // ---- Requests ----

  async request<Name extends ApiName>(
    id: number,
    name: Name,
    body: Input<RequestOf<Name>>,
  ): Promise<ResponseOf<Name>> {
    const settings = { clientId: "raw", connectTimeoutMs: 10_000, requestTimeoutMs: 100_000 };
    const { cluster } = this;
    const connection = await cluster.run(
      Connection.open(cluster.env, { host: `n${id}`, port: kafkaPort }, settings),
    );
    const response = await cluster.run(connection.request(apis[name] as never, body as never));
    connection.close();
    return response as ResponseOf<Name>;
  }

  /** Returns the offset. */
  async append(
    label: string,
    {
      partition = 0,
      timestamp = this.nowMs,
      ...producer
    }: Partial<BatchToBuild> & { partition?: number; timestamp?: number } = {},
  ): Promise<number> {
    const value = Buffer.from(label.padEnd(930));
    const records = buildBatch({
      codecs: this.cluster.env.codecs,
      records: [{ key: null, value, timestamp, headers: [] }],
      ...producer,
    });
    const { topicId, leader } = this.partition(partition);
    const topicData = [{ name: "t", topicId, partitionData: [{ index: partition, records }] }];
    const { responses } = await this.request(leader, "Produce", { acks: -1, timeoutMs: 10_000, topicData });
    const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!;
    if (errorCode !== 0) throw new Error(`the append failed with ${errorName(errorCode)}`);
    return baseOffset;
  }

  async write(count: number, options: { partition?: number; timestamp?: number } = {}): Promise<void> {
    for (let at = 0; at < count; at++) await this.append(`record ${at}`, options);
  }

  /** Waits until everything is uploaded, and the local log is as short as it gets. */
  async uploaded(index = 0): Promise<void> {
    const leader = (): Partition => this.replica(this.partition(index).leader, index);
    await this.cluster.until("all is uploaded", () => this.pointer(index).end === leader().logEndOffset);
    await this.cluster.world.runFor(1_500);
  }

  /** Writes objects of ten records each. */
  async writeObjects(count: number, options: { partition?: number; timestamp?: number } = {}): Promise<void> {
    for (let at = 0; at < count; at++) {
      await this.configure({ "remote.log.copy.disable": "true" });
      await this.write(10, options);
      await this.configure({ "remote.log.copy.disable": "false" });
      await this.uploaded(options.partition);
    }
  }

  async configure(set: Record<string, string | number>, name = "t"): Promise<void> {
    await this.cluster.run(this.cluster.admin.alterConfigs([{ subject: { type: "topic", name }, set }]));
    await this.cluster.world.runFor(100);
  }

  /** One request, with an offset for each of the first partitions. */
  async fetch(
    offsets: number[],
    {
      from = this.partition().leader,
      lastFetchedEpoch = -1,
      ...fields
    }: Input<RequestOf<"Fetch">> & { from?: number; lastFetchedEpoch?: number } = {},
  ): Promise<Fetched[]> {
    const partitions = offsets.map((fetchOffset, partition) => ({
      partition,
      fetchOffset,
      lastFetchedEpoch,
      partitionMaxBytes: 1_000_000,
    }));
    const topics = [{ topic: "t", topicId: this.partition().topicId, partitions }];
    const { responses } = await this.request(from, "Fetch", { maxWaitMs: 0, minBytes: 1, topics, ...fields });
    return responses[0]!.partitions.map((result) => ({
      error: errorName(result.errorCode),
      offsets: [...readBatches(result.records ?? new Uint8Array(0), this.cluster.env.codecs)].map(
        ({ baseOffset }) => baseOffset,
      ),
      result,
    }));
  }

  /** All offsets from `from` on. It throws at the first error. */
  async readAll(from = 0): Promise<number[]> {
    const all: number[] = [];
    for (;;) {
      const [{ error, offsets }] = (await this.fetch([(all.at(-1) ?? from - 1) + 1])) as [Fetched];
      if (error !== "NONE") throw new Error(`${error} after ${all.length} records`);
      if (offsets.length === 0) return all;
      all.push(...offsets);
    }
  }

  /** The offset, or the name of an error. */
  async offsetAt(timestamp: number): Promise<number | string> {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }] }];
    const response = await this.request(this.partition().leader, "ListOffsets", { replicaId: -1, topics });
    const { errorCode, offset } = response.topics[0]!.partitions[0]!;
    return errorCode === 0 ? offset : errorName(errorCode);
  }

  async deleteRecords(before: number | "all"): Promise<number> {
    const [deleted] = await this.cluster.run(
      this.cluster.admin.deleteRecords([{ topic: "t", partition: 0, before }]),
    );
    return deleted!.lowWatermark;
  }

  // ---- Faults ----

  /** Restarts the leader, whose successor has nothing of the store in memory. */
  async changeLeader(): Promise<void> {
    const { cluster } = this;
    const { leader, replicas } = this.partition();
    cluster.node(leader).crash({ kind: "process" });
    await cluster.until("another broker leads", () => ![leader, -1].includes(this.partition().leader));
    cluster.node(leader).start();
    await cluster.world.runFor(1_000);
    await cluster.until("all are in sync", () => this.partition().isr.length === replicas.length);
    await cluster.world.runFor(3_000);
  }

  /** Loses the other nodes, and rebuilds the quorum. `edit` runs while the survivor is down. */
  async recoverFirstNode(edit: () => void = () => {}): Promise<void> {
    const { cluster } = this;
    for (const node of cluster.nodes) node.crash({ kind: "process" });
    edit();
    const survivor = cluster.node(1);
    const stored = await cluster.run(
      StoredMetadata.open(survivor.machine.start(), [...new Set([dataPath, ...survivor.config.logDirs])]),
    );
    await cluster.run(stored.recover(planRecovery(stored.survivor, [2, 3])));
    await cluster.restartWith(1, {});
  }

  async moveTo(replicas: number[]): Promise<void> {
    const { cluster } = this;
    await cluster.run(cluster.admin.alterPartitionReassignments([{ topic: "t", partition: 0, replicas }]));
    await cluster.until(
      "it has moved",
      () => `${this.partition().replicas}` === `${replicas}` && this.partition().adding.length === 0,
    );
    await cluster.world.runFor(1_000);
  }
}

/** The offsets [from, end). */
export function range(from: number, end: number): number[] {
  return Array.from({ length: end - from }, (_, at) => from + at);
}
