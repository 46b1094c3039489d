// shell: the shards of a coordinator's topic that this broker leads. A shard lives as long as one leadership
// of its partition. Only the committed metadata determines who leads.
import type { Clock } from "../../../base/ports/clock.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { MetadataImage, TopicImage } from "../../metadata/image.ts";
import { coordinatorPartition } from "./coordinator-topic.ts";
import { PacedClock } from "./paced-clock.ts";
import type { LedLog } from "./partition-journal.ts";
import type { ShardStore } from "./shard-store.ts";

/** A log that could not be read is opened again after this time. */
const reopenAfterMs = 1_000;

export interface Shard {
  readonly store: Pick<
    ShardStore<unknown, unknown, unknown, unknown>,
    "partition" | "leaderEpoch" | "isLoaded" | "requireLoaded" | "start" | "stop"
  >;
  readonly hasDeadlines: boolean;
  /** Handles all deadlines that have passed. */
  tick(): void;
}

interface LedShardsOptions<S extends Shard> {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly topic: string;
  /** What the ids in this topic identify, for error messages, such as "group". */
  readonly keyName: string;
  image(): MetadataImage;
  /** Null if this broker does not lead the partition. */
  ledLog(topicId: string, partition: number): LedLog | null;
  createShard(partition: number, log: LedLog): S;
}

export class LedShards<S extends Shard> {
  /** Ticks while any shard has deadlines. A shard calls `run` when it sets one. */
  readonly pacedClock: PacedClock;
  readonly #options: LedShardsOptions<S>;
  readonly #shards = new Map<number, S>();
  #topic: TopicImage | null = null;
  #isStopped = false;

  constructor(options: LedShardsOptions<S>) {
    this.#options = options;
    this.pacedClock = new PacedClock(options.clock, () => this.#tick());
  }

  stop(): void {
    this.#isStopped = true;
    this.pacedClock.stop();
    this.#dropAll();
  }

  /** Call this once the broker's replicas match the image. */
  imageChanged(): void {
    if (this.#isStopped) return;
    const image = this.#options.image();
    const topicId = image.topicIdsByName.get(this.#options.topic);
    const topic = topicId === undefined ? null : (image.topics.get(topicId) ?? null);
    if (topic === this.#topic) return;
    if (topic?.topicId !== this.#topic?.topicId) this.#dropAll();
    this.#topic = topic;
    for (const { partition } of topic?.partitions ?? []) this.#openOrDrop(partition);
  }

  /** Opens or drops the shard as the metadata says. */
  #openOrDrop(partition: number): void {
    const image = this.#topic?.partitions[partition];
    // The topic was deleted and created again with fewer partitions.
    if (image === undefined) return;
    const isLeader = image.leader === this.#options.nodeId;
    const shard = this.#shards.get(partition);
    if (shard !== undefined && isLeader && shard.store.leaderEpoch === image.leaderEpoch) return;
    if (shard !== undefined) this.#drop(shard);
    if (isLeader) this.#open(partition);
  }

  #open(partition: number): void {
    const log = this.#options.ledLog(this.#topic!.topicId, partition);
    // The log directory failed, or the leadership has already ended. A later image will reflect that.
    if (log === null) return;
    const shard = this.#options.createShard(partition, log);
    this.#shards.set(partition, shard);
    shard.store.start();
  }

  /** The shard stopped on its own. If this broker still leads the partition, the shard is reloaded. */
  ended(shard: S): void {
    const { partition } = shard.store;
    if (this.#shards.get(partition) !== shard) return;
    this.#shards.delete(partition);
    if (this.#isStopped || this.#topic === null) return;
    this.#options.clock.after(reopenAfterMs, () => {
      if (!this.#isStopped && !this.#shards.has(partition)) this.#openOrDrop(partition);
    });
  }

  #drop(shard: S): void {
    this.#shards.delete(shard.store.partition);
    shard.store.stop();
  }

  #dropAll(): void {
    for (const shard of [...this.#shards.values()]) this.#drop(shard);
  }

  #tick(): void {
    let hasDeadlines = false;
    for (const shard of this.#shards.values()) {
      shard.tick();
      if (shard.hasDeadlines) hasDeadlines = true;
    }
    if (!hasDeadlines) this.pacedClock.stop();
  }

  /** Includes shards that are still loading. */
  all(): Iterable<S> {
    return this.#shards.values();
  }

  *loaded(): Generator<S> {
    for (const shard of this.#shards.values()) if (shard.store.isLoaded) yield shard;
  }

  /** Throws NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS. */
  shardFor(id: string): S {
    const topic = this.#topic;
    const { nodeId, keyName } = this.#options;
    if (topic === null) {
      const text = `${keyName} "${id}" has no coordinator: topic ${this.#options.topic} does not exist yet`;
      throw new BrokerError("NOT_COORDINATOR", text);
    }
    const partition = coordinatorPartition(id, topic.partitions.length);
    if (!this.#shards.has(partition)) {
      const { leader } = topic.partitions[partition]!;
      const text = `${keyName} "${id}" is coordinated by broker ${leader}, not by broker ${nodeId}`;
      throw new BrokerError("NOT_COORDINATOR", text);
    }
    return this.shardOf(partition);
  }

  /** Throws NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS. */
  shardOf(partition: number): S {
    const shard = this.#shards.get(partition);
    if (shard === undefined) {
      const text = `broker ${this.#options.nodeId} does not lead ${this.#options.topic}-${partition}`;
      throw new BrokerError("NOT_COORDINATOR", text);
    }
    shard.store.requireLoaded();
    return shard;
  }
}
