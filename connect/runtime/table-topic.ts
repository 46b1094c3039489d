// shell: a compacted topic that a worker reads to its end and then follows, as a table in memory.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SharedRounds } from "../../base/shared-rounds.ts";
import { sleep } from "../../base/with-timeout.ts";
import type { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { asError, hasBrokerCode, isRetriable } from "../../client/errors.ts";
import type { ProducerClient } from "../../client/producer/producer.ts";
import { ConfigError } from "../errors.ts";

/** Time between two looks whether the end was reached. */
const lookMs = 10;

export interface TableRecord {
  readonly key: string;
  /** Null deletes the key. */
  readonly value: string | null;
}

export interface TableTopicParts {
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly admin: AdminClient;
  readonly producer: ProducerClient;
  readonly topic: string;
  readonly partitions: number;
  /** -1: the broker's default. */
  readonly replicationFactor: number;
  /** A key that is never in use, and whose tombstone Kafka Connect accepts without a warning. */
  readonly barrierKey: string;
  /** Called for each record, barriers included, in order. */
  readonly onRecord: (record: TableRecord, offset: number) => void;
  /** Reading has failed for good. */
  readonly onError: (error: Error) => void;
}

const decoder = new TextDecoder();

export class TableTopic {
  readonly #parts: TableTopicParts;
  readonly #consumer: ConsumerClient;
  /** Tasks that start together share a barrier. */
  readonly #barriers = new SharedRounds(() => this.#passBarrier());
  #isClosed = false;
  #following: Promise<void> = Promise.resolve();

  constructor(parts: TableTopicParts) {
    this.#parts = parts;
    const { env, bootstrap } = parts;
    this.#consumer = new ConsumerClient(env, { bootstrap, isolation: "readCommitted", maxWaitMs: 500 });
  }

  /** Creates the topic if there is none. Resolves when all of it was read. */
  async open(): Promise<void> {
    const { topic } = this.#parts;
    await this.#create();
    await this.#consumer.assign([{ topic }]);
    for await (const record of this.#consumer.readToEnd()) this.#apply(record);
    this.#following = this.#follow();
  }

  async #create(): Promise<void> {
    const { admin, topic, partitions, replicationFactor } = this.#parts;
    const known = (await admin.listTopics({ internal: true })).find(({ name }) => name === topic);
    if (known !== undefined) {
      if (partitions !== 1 || known.partitions === 1) return;
      const text = `the topic ${topic} has ${known.partitions} partitions, and configurations need exactly 1`;
      throw new ConfigError(`${text}; set config.storage.topic to another name`, "config.storage.topic");
    }
    const configs = { "cleanup.policy": "compact" };
    try {
      await admin.createTopics([{ name: topic, partitions, replicationFactor, configs }]);
    } catch (error) {
      // Another worker was faster.
      if (!hasBrokerCode(error, "TOPIC_ALREADY_EXISTS")) throw error;
    }
    await admin.waitForTopic(topic);
  }

  async #follow(): Promise<void> {
    while (!this.#isClosed) {
      try {
        for await (const record of this.#consumer.records()) this.#apply(record);
      } catch (error) {
        if (this.#isClosed) return;
        if (!isRetriable(error)) return this.#parts.onError(asError(error));
        await sleep(this.#parts.env.clock, 200);
      }
    }
  }

  #apply(record: {
    readonly offset: number;
    readonly key: Uint8Array | null;
    readonly value: Uint8Array | null;
  }): void {
    const { offset, key, value } = record;
    if (key === null) return;
    const read = { key: decoder.decode(key), value: value === null ? null : decoder.decode(value) };
    this.#parts.onRecord(read, offset);
  }

  /** Resolves when the records are written, and were read here again. */
  async append(records: readonly (TableRecord & { readonly partition?: number })[]): Promise<void> {
    if (records.length === 0) return;
    const { producer, topic } = this.#parts;
    const ends = await new Promise<Map<number, number>>((resolve, reject) => {
      const accepted = producer.enqueueAll(topic, records, (error, deliveries) => {
        if (error !== null) reject(error);
        else resolve(new Map(deliveries.map(({ partition, lastOffset }) => [partition, lastOffset + 1])));
      });
      accepted?.catch(reject);
    });
    await this.#until(ends);
  }

  /**
   * Resolves when everything was read that is in the topic at the time of the call. Records after the begin
   * of an open transaction of any task can only be read once that has ended, so it waits for this too.
   *
   * It trusts the ends that the brokers report. In Apache Kafka, a leader that does not know of its successor
   * reports an old one, so use `readToBarrier` before acting on the result.
   */
  async readToEnd(): Promise<void> {
    const { admin, topic } = this.#parts;
    const ends = await admin.listOffsets({ topic, at: "latest" });
    await this.#until(new Map(ends.map(({ partition, offset }) => [partition, offset])));
  }

  /**
   * As `readToEnd`, but the ends are the offsets of a tombstone that is written to each partition: only the
   * current leader can acknowledge a write.
   */
  readToBarrier(): Promise<void> {
    return this.#barriers.join();
  }

  async #passBarrier(): Promise<void> {
    const { admin, topic, barrierKey: key } = this.#parts;
    const { partitions } = (await admin.describeTopics([topic]))[0]!;
    await this.append(partitions.map(({ partition }) => ({ key, value: null, partition })));
  }

  async #until(ends: ReadonlyMap<number, number>): Promise<void> {
    const { topic, env } = this.#parts;
    // The position also passes the markers of transactions, which no reader gets.
    const isReached = ([partition, end]: [number, number]): boolean =>
      end <= 0 || this.#consumer.position({ topic, partition }) >= end;
    while (!this.#isClosed && ![...ends].every(isReached)) await sleep(env.clock, lookMs);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#consumer.close();
    await this.#following;
  }
}
