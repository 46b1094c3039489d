// shell: a compacted topic that a worker reads to its end and then follows, as a table in memory.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SharedRounds } from "../../base/shared-rounds.ts";
import { sleep } from "../../base/with-timeout.ts";
import type { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { asError, hasBrokerCode, isRetriable } from "../../client/errors.ts";
import type { ProducerClient } from "../../client/producer/producer.ts";
import { ConfigError } from "../errors.ts";
import { configRecords } from "../state/config-state.ts";
import { offsetRecord } from "../state/offset-table.ts";
import { workKey } from "../state/status-table.ts";

const pollMs = 10;

/** A barrier is a tombstone for a connector of this name, which does not exist. */
const barrierName = "__ottla-read-barrier";
export const barrierKeys = {
  offsets: offsetRecord(barrierName, {}, null).key,
  configs: configRecords.target(barrierName, "STARTED").key,
  statuses: workKey({ connector: barrierName, task: null }),
};

export interface TableRecord {
  readonly key: string;
  /** Null deletes the key. */
  readonly value: string | null;
}

export interface TableTopicDeps {
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly admin: AdminClient;
  readonly producer: ProducerClient;
  readonly topic: string;
  /** For a new topic. */
  readonly partitions: number;
  /** True for the config topic, whose records depend on their order across keys. */
  readonly needsOnePartition?: boolean;
  /** -1 stands for the broker's default. */
  readonly replicationFactor: number;
  /** A key that is never in use, and whose tombstone Kafka Connect accepts without a warning. */
  readonly barrierKey: string;
  /** Called for each record, barriers included, in order. */
  readonly onRecord: (record: TableRecord, offset: number) => void;
  /** Reading has failed permanently. */
  readonly onError: (error: Error) => void;
}

const decoder = new TextDecoder();

export class TableTopic {
  readonly #deps: TableTopicDeps;
  readonly #consumer: ConsumerClient;
  /** Tasks that start together share a barrier. */
  readonly #barriers = new SharedRounds(() => this.#passBarrier());
  #isClosed = false;
  #following: Promise<void> = Promise.resolve();

  constructor(deps: TableTopicDeps) {
    this.#deps = deps;
    const { env, bootstrap } = deps;
    this.#consumer = new ConsumerClient(env, { bootstrap, isolation: "readCommitted", maxWaitMs: 500 });
  }

  /** Creates the topic if it is missing. Resolves when it has been read to its end. */
  async open(): Promise<void> {
    const { topic } = this.#deps;
    await this.#create();
    await this.#consumer.assign([{ topic }]);
    for await (const record of this.#consumer.readToEnd()) this.#apply(record);
    this.#following = this.#follow();
  }

  async #create(): Promise<void> {
    const { admin, topic, partitions, replicationFactor, needsOnePartition } = this.#deps;
    const known = (await admin.listTopics({ internal: true })).find(({ name }) => name === topic);
    if (known !== undefined) {
      if (!needsOnePartition || known.partitions === 1) return await this.#checkCompaction();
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

  async #checkCompaction(): Promise<void> {
    const { admin, topic, env } = this.#deps;
    const [found] = await admin.describeConfigs([{ type: "topic", name: topic }]).catch(() => []);
    const policy = found?.configs.find(({ name }) => name === "cleanup.policy")?.value;
    if (!policy?.includes("delete")) return;
    env.log.warn(
      {},
      `the topic ${topic} has cleanup.policy=${policy} and will lose state; set it to compact`,
    );
  }

  async #follow(): Promise<void> {
    while (!this.#isClosed) {
      try {
        for await (const record of this.#consumer.records()) this.#apply(record);
      } catch (error) {
        if (this.#isClosed) return;
        if (!isRetriable(error)) return this.#deps.onError(asError(error));
        await sleep(this.#deps.env.clock, 200);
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
    this.#deps.onRecord(read, offset);
  }

  /** Resolves when the records have been written and read back. */
  async append(records: readonly (TableRecord & { readonly partition?: number })[]): Promise<void> {
    if (records.length === 0) return;
    const { producer, topic } = this.#deps;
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
   * Resolves when every record that is in the topic now has been read. That includes waiting for the open
   * transactions of all tasks, because they hold back the records after them.
   *
   * It trusts the ends that the brokers report. In Apache Kafka, a leader that does not know of its successor
   * reports an old one, so use `readToBarrier` before acting on the result.
   */
  async readToEnd(): Promise<void> {
    const { admin, topic } = this.#deps;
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
    const { admin, topic, barrierKey: key } = this.#deps;
    const { partitions } = (await admin.describeTopics([topic]))[0]!;
    await this.append(partitions.map(({ partition }) => ({ key, value: null, partition })));
  }

  async #until(ends: ReadonlyMap<number, number>): Promise<void> {
    const { topic, env } = this.#deps;
    // The position also passes transaction markers, which are never returned.
    const isReached = ([partition, end]: [number, number]): boolean =>
      end <= 0 || this.#consumer.position({ topic, partition }) >= end;
    for (;;) {
      if (this.#isClosed) throw new Error(`the worker stopped before it had read ${topic} to its end`);
      if ([...ends].every(isReached)) return;
      await sleep(env.clock, pollMs);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#consumer.close();
    await this.#following;
  }
}
