// test: what the brokers really hold, read from their disks and coordinators without a client: the records of
// every topic, whether their transactions committed, and the groups' offsets.
import type { MetadataImage, TopicImage } from "../../cluster/metadata/image.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { DiskLog } from "../sim/disk-log.ts";
import { dataPath } from "../sim/sim-node.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";

/** A record in a log. Retry and dead-letter topics hold further entries with the same id. */
export interface Entry {
  readonly log: PartitionLog;
  readonly offset: number;
  readonly timestamp: number;
  readonly id: string;
  readonly key: string;
  /** The header `ottla-retry-group`. */
  readonly group: string | null;
  status: "open" | "committed" | "aborted";
}

export const textOf = (bytes: Uint8Array | null): string =>
  bytes === null ? "" : Buffer.from(bytes.subarray(0, 40)).toString().trim();

export const nameOf = ({ log, offset, id }: Entry): string => `${id} (${log.name}@${offset})`;

export class PartitionLog {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly name: string;
  /** n for the nth retry topic, otherwise 0. */
  readonly level: number;
  readonly entries: Entry[] = [];
  end = 0;
  /** Its topic is deleted, or about to be. */
  isDeleted = false;
  readonly #cluster: VirtualBrokers;
  readonly #disk: DiskLog;
  readonly #open = new Map<number, Entry[]>();
  /** Checksums of the first batches of all logs that have had this name. */
  readonly #firstBatches: Set<number>;

  constructor(
    cluster: VirtualBrokers,
    topic: TopicImage,
    partition: number,
    former: PartitionLog | undefined,
  ) {
    this.topic = topic.name;
    this.topicId = topic.topicId;
    this.partition = partition;
    this.name = `${topic.name}-${partition}`;
    this.level = Number(/-retry-(\d+)$/.exec(topic.name)?.[1] ?? 0);
    this.#cluster = cluster;
    const { disk } = cluster.node(topic.partitions[partition]!.replicas[0]!).machine;
    this.#disk = new DiskLog(disk, `${dataPath}/${this.name}`);
    this.#firstBatches = former === undefined ? new Set() : former.#firstBatches;
  }

  refresh(): void {
    if (this.isDeleted) return;
    this.#disk.refresh();
    for (const stored of this.#disk.batches(this.end)) {
      // The folder of a deleted topic remains for a moment.
      if (this.end === 0 && this.#firstBatches.has(stored.crc)) return;
      if (this.end === 0) this.#firstBatches.add(stored.crc);
      this.end = stored.end;
      const [batch] = readBatches(this.#disk.bytesOf(stored), this.#cluster.env.codecs);
      const { records, producerId, isControl, isTransactional } = batch!;
      const open = this.#open.get(producerId) ?? [];
      this.#open.set(producerId, open);
      for (const { offset, timestamp, key, value, headers } of records) {
        if (isControl) {
          for (const entry of open.splice(0)) entry.status = key![3] === 1 ? "committed" : "aborted";
          continue;
        }
        const header = headers.find((one) => one.key === "ottla-retry-group");
        const group = header === undefined ? null : textOf(header.value);
        const status = isTransactional ? "open" : "committed";
        this.entries.push({
          log: this,
          offset,
          timestamp,
          id: textOf(value),
          key: textOf(key),
          group,
          status,
        });
        if (isTransactional) open.push(this.entries.at(-1)!);
      }
    }
  }
}

export interface GroupOffset {
  readonly group: string;
  readonly log: PartitionLog;
  readonly offset: number;
}

export class Logs {
  /** Includes those of deleted topics. */
  readonly all: PartitionLog[] = [];
  readonly #cluster: VirtualBrokers;
  readonly #newest = new Map<string, PartitionLog>();
  readonly #byId = new Map<string, PartitionLog>();
  readonly #offsets = new Map<string, number>();
  readonly #checkedEnds = new WeakMap<object, number>();
  #image: MetadataImage | null = null;

  constructor(cluster: VirtualBrokers) {
    this.#cluster = cluster;
  }

  get wallMs(): number {
    return this.#cluster.env.clock.wallMs();
  }

  refresh(): void {
    for (const { running } of this.#cluster.nodes) {
      const { image } = running!;
      if (this.#image !== null && image.end <= this.#image.end) continue;
      this.#image = image;
      for (const topic of image.topics.values()) if (!topic.name.startsWith("__")) this.#add(topic);
    }
    for (const log of this.all) log.refresh();
  }

  #add(topic: TopicImage): void {
    for (const { partition } of topic.partitions) {
      const id = `${topic.topicId}-${partition}`;
      if (this.#byId.has(id)) continue;
      const former = this.#newest.get(`${topic.name}-${partition}`);
      const log = new PartitionLog(this.#cluster, topic, partition, former);
      this.all.push(log);
      this.#byId.set(id, log);
      this.#newest.set(log.name, log);
    }
  }

  /** Call before the topic is deleted. */
  forget(topic: string): void {
    this.refresh();
    for (const log of this.all) if (log.topic === topic) log.isDeleted = true;
  }

  newest(name: string): PartitionLog | null {
    return this.#newest.get(name) ?? null;
  }

  entriesOf(topic: string): Entry[] {
    return this.all.flatMap((log) => (log.topic === topic ? log.entries : []));
  }

  /** Null if the group has committed nothing. */
  committed(group: string, log: PartitionLog): number | null {
    return this.#offsets.get(`${group} ${log.topicId}-${log.partition}`) ?? null;
  }

  /** The offsets that have been committed since the last call. Cheap enough to call after every event. */
  newOffsets(): GroupOffset[] {
    const found: GroupOffset[] = [];
    for (const { running } of this.#cluster.nodes) {
      for (const { store } of running?.brokerServer?.groups.loadedShards() ?? []) {
        if (this.#checkedEnds.get(store) === store.committedEnd) continue;
        this.#checkedEnds.set(store, store.committedEnd);
        this.refresh();
        for (const { groupId: group, offsets } of store.committed.values()) {
          for (const [partition, { offset, topicId }] of [...offsets.values()].flatMap((one) => [...one])) {
            const log = this.#byId.get(`${topicId}-${partition}`);
            if (log === undefined || this.committed(group, log) === offset) continue;
            this.#offsets.set(`${group} ${log.topicId}-${partition}`, offset);
            found.push({ group, log, offset });
          }
        }
      }
    }
    return found;
  }
}
