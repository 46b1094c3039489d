// test: a fake cluster with groups and transactions, in either protocol of transactions, and clients on it.
import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import type { ConsumerOptions } from "../../../client/consumer/consumer-options.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import type { ProducerOptions } from "../../../client/producer/producer-options.ts";
import type { RawTopic } from "../../../client/topics/topic.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import type { ApiName } from "../../../proto/kafka/apis.ts";
import { runUntil } from "../until.ts";
import { FakeCluster, type FakeOptions } from "./fake-cluster.ts";
import { FakeTransactions } from "./fake-transactions.ts";
import { type Protocol, versionsFor } from "./group-fixture.ts";

/** With `transaction.version` 2, or before (KIP-890). */
export type TransactionProtocol = "newer" | "older";

/** The highest versions of a broker without the newer protocol. */
const olderVersions: Partial<Record<ApiName, number>> = { Produce: 11, EndTxn: 4, TxnOffsetCommit: 4 };

interface FixtureOptions extends Omit<FakeOptions, "more" | "features" | "versions"> {
  readonly partitions?: number;
  readonly groupProtocol?: Protocol;
}

export class TransactionFixture {
  readonly cluster: FakeCluster;
  readonly transactions = new FakeTransactions();

  /** Has the topics "in" and "out". */
  constructor(protocol: TransactionProtocol, options: FixtureOptions = {}) {
    const { partitions = 2, groupProtocol = "classic", ...own } = options;
    const isNewer = protocol === "newer";
    this.cluster = new FakeCluster({
      brokers: 3,
      ...own,
      features: isNewer ? { "transaction.version": 2 } : {},
      versions: { ...versionsFor(groupProtocol), ...(isNewer ? {} : olderVersions) },
      more: this.transactions.handlers(),
    });
    this.transactions.attach(this.cluster);
    for (const name of ["in", "out"]) this.cluster.addTopic(name, partitions);
  }

  get groups() {
    return this.cluster.groups;
  }

  get world() {
    return this.cluster.world;
  }

  run<T>(work: () => Promise<T>): Promise<T> {
    return this.world.run(work());
  }

  producer(options: Partial<ProducerOptions> = {}): ProducerClient {
    const { bootstrap, client } = this.cluster;
    return new ProducerClient(client, { bootstrap, transactionalId: "tx", ...options });
  }

  consumer(options: Partial<ConsumerOptions<RawTopic>> = {}): ConsumerClient {
    return new ConsumerClient(this.cluster.client, {
      bootstrap: this.cluster.bootstrap,
      groupId: "g",
      offsetReset: "earliest",
      autoCommit: false,
      isolation: "readCommitted",
      heartbeatIntervalMs: 200,
      sessionTimeoutMs: 3_000,
      rebalanceTimeoutMs: 4_000,
      ...options,
    });
  }

  /** Appends records without a producer. */
  write(topic: string, partition: number, values: readonly string[]): void {
    const { codecs } = this.cluster.client;
    const records = values.map((value) => ({ key: null, value: Buffer.from(value), timestamp: 1 }));
    this.cluster.log(topic, partition).append(buildBatch({ records, codecs }));
  }

  /** The values that readers of committed records see in all partitions, in the order of the log. */
  committed(topic = "out"): string[] {
    const { logs } = this.cluster.topics.get(topic)!;
    return logs.flatMap((log) =>
      log.committedRecords().map(({ value }) => Buffer.from(value ?? []).toString()),
    );
  }

  /** Whether a transaction is open in a partition of the topic. */
  isOpen(topic = "out"): boolean {
    return this.cluster.topics.get(topic)!.logs.some((log) => log.lastStableOffset < log.endOffset);
  }

  until(condition: () => boolean, withinMs = 60_000): Promise<void> {
    return runUntil(this.world, condition, withinMs);
  }
}
