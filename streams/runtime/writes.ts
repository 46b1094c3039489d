// shell: how an application writes its results and commits its offsets: plainly, or in transactions.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import { hasClientCode } from "../../client/errors.ts";
import type { OffsetCommit } from "../../client/group/offset-commit.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import type { ProducerOptions } from "../../client/producer/producer-options.ts";
import type { Transaction } from "../../client/producer/transaction.ts";
import type { OutputRecord } from "../topology/operator.ts";

/** Called with the offset after the last record of the call; -1: not known. */
export type OnWritten = (nextOffset: number) => void;

export interface Writes {
  /** Ends what an earlier process has left open. */
  begin(): Promise<void>;
  /** False while a commit ends: records have to wait. */
  readonly canWrite: boolean;
  /** Resolves when there is room for more. */
  write(topic: string, records: readonly OutputRecord[], onWritten?: OnWritten): Promise<void>;
  /**
   * Calls `findOffsets` once all records have been delivered, and commits the result. Rejects if anything
   * that was written since the last commit has failed.
   */
  commit(findOffsets: () => readonly OffsetCommit[]): Promise<void>;
  /** What was written since the last commit does not count. */
  abort(): Promise<void>;
  close(): Promise<void>;
}

const closeTimeoutMs = 5_000;

/** Results are visible at once. */
export class PlainWrites implements Writes {
  readonly canWrite = true;
  readonly #producer: ProducerClient;
  readonly #consumer: ConsumerClient;
  #failure: Error | null = null;

  constructor(env: ClientEnv, options: ProducerOptions, consumer: ConsumerClient) {
    this.#producer = new ProducerClient(env, options);
    this.#consumer = consumer;
  }

  begin(): Promise<void> {
    return Promise.resolve();
  }

  async write(topic: string, records: readonly OutputRecord[], onWritten?: OnWritten): Promise<void> {
    await this.#producer.enqueueAll(topic, records, (error, deliveries) => {
      this.#failure ??= error;
      onWritten?.(error === null ? (deliveries.at(-1)?.lastOffset ?? -2) + 1 : -1);
    });
  }

  async commit(findOffsets: () => readonly OffsetCommit[]): Promise<void> {
    await this.#producer.flush();
    if (this.#failure !== null) throw this.#failure;
    const offsets = findOffsets();
    if (offsets.length > 0) await this.#consumer.commit(offsets);
  }

  async abort(): Promise<void> {
    await this.#producer.flush().catch(() => {});
    this.#failure = null;
  }

  async close(): Promise<void> {
    await this.#producer.close({ timeoutMs: closeTimeoutMs });
  }
}

/** Results, changes of entries and offsets are visible together. */
export class TransactionalWrites implements Writes {
  readonly #env: ClientEnv;
  readonly #options: ProducerOptions & { readonly transactionalId: string };
  readonly #consumer: Pick<ConsumerClient, "groupMetadata" | "withTopicIds">;
  #producer: ProducerClient;
  #open: Transaction | null = null;
  #isCommitting = false;
  /** Grows when an older broker has fenced the producer because a transaction took too long. */
  #fencedTimes = 0;

  constructor(
    env: ClientEnv,
    options: ProducerOptions & { readonly transactionalId: string },
    consumer: Pick<ConsumerClient, "groupMetadata" | "withTopicIds">,
  ) {
    this.#env = env;
    this.#options = options;
    this.#consumer = consumer;
    this.#producer = new ProducerClient(env, options);
  }

  async begin(): Promise<void> {
    await this.#producer.initTransactions();
  }

  get canWrite(): boolean {
    return !this.#isCommitting;
  }

  #transaction(): Transaction {
    this.#open ??= this.#producer.beginTransaction();
    return this.#open;
  }

  async write(topic: string, records: readonly OutputRecord[], onWritten?: OnWritten): Promise<void> {
    await this.#transaction().enqueueAll(topic, records, (error, deliveries) => {
      onWritten?.(error === null ? (deliveries.at(-1)?.lastOffset ?? -2) + 1 : -1);
    });
  }

  async commit(findOffsets: () => readonly OffsetCommit[]): Promise<void> {
    if (this.#open === null && findOffsets().length === 0) return;
    const transaction = this.#transaction();
    this.#open = null;
    this.#isCommitting = true;
    try {
      await this.#producer.flush();
      const offsets = this.#consumer.withTopicIds(findOffsets());
      const group = (): ReturnType<ConsumerClient["groupMetadata"]> => this.#consumer.groupMetadata();
      // `commit` reports what fails.
      transaction.sendOffsets({ offsets, group }).catch(() => {});
      await transaction.commit();
    } finally {
      this.#isCommitting = false;
    }
  }

  async abort(): Promise<void> {
    const open = this.#open;
    this.#open = null;
    try {
      await open?.abort();
    } catch (error) {
      if (!hasClientCode(error, "PRODUCER_FENCED")) throw error;
    }
  }

  /** The group decides who has a task, so another name of the producer does no harm. */
  async replaceProducer(): Promise<void> {
    this.#fencedTimes++;
    this.#open = null;
    const { transactionalId } = this.#options;
    const old = this.#producer;
    this.#producer = new ProducerClient(this.#env, {
      ...this.#options,
      transactionalId: `${transactionalId}-${this.#fencedTimes}`,
    });
    await old.close({ timeoutMs: 0 });
    await this.begin();
  }

  async close(): Promise<void> {
    await this.#producer.close({ timeoutMs: closeTimeoutMs });
  }
}
