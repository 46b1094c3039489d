// shell: how an instance writes its results and commits its offsets under each guarantee.
import type { ClientEnv } from "../../../base/ports/env.ts";
import {
  asError,
  encodedTopic,
  type GroupMetadata,
  hasClientCode,
  type OffsetCommit,
  type OnAllDelivered,
  type ProducerOptions,
} from "../../../client/core.ts";
import { type ConsumerClient, ProducerClient, type Transaction } from "../../../client/shells.ts";
import type { OutputRecord } from "../../topology/operator.ts";
import { producerRecordBytesMax } from "../topics/record-limits.ts";

export interface TopicOutput {
  readonly topic: string;
  readonly records: readonly OutputRecord[];
}

/** Records of one partition. */
export interface ChangelogOutput extends TopicOutput {
  /** Called with the offset after the last record. */
  onWritten(nextOffset: number): void;
}

/** Returns records that repeat the offsets of a commit. They belong to its transaction, if it has one. */
export type PositionsOf = (offsets: readonly OffsetCommit[]) => readonly TopicOutput[];

export interface Writes {
  /** Whether the last commit was a transaction, which cannot be continued after a failure. */
  readonly isTransactional: boolean;
  /**
   * If true, records of the topic may be written only right before `commit`. The transaction then lasts no
   * longer than it takes to write it, however long the tasks took.
   */
  waitsForCommit(topic: string): boolean;
  /** Whether internal topics are written in transactions. Rejects if the cluster cannot be reached. */
  hasTransactions(): Promise<boolean>;
  /** Aborts what an earlier process with the same state folder has left open. */
  begin(): Promise<void>;
  /** Resolves when the producer has accepted the records. */
  write(outputs: readonly TopicOutput[]): Promise<void>;
  /** Only if results can be visible before their commit. Resolves when the records are acknowledged. */
  writeAhead?(output: TopicOutput): Promise<void>;
  /**
   * Writes the changelogs, calls `findOffsets` once all records are delivered, and commits the result.
   * The records of `positionsOf` are written between the two. Rejects without committing if any write since
   * the last commit has failed.
   */
  commit(
    changelogs: readonly ChangelogOutput[],
    findOffsets: () => readonly OffsetCommit[],
    positionsOf?: PositionsOf,
  ): Promise<void>;
  /** Abandons what was written since the last commit, because of `error`. */
  abort(error: Error): Promise<void>;
  /** Abandons what is not committed. Never rejects. */
  close(): Promise<void>;
}

export interface GroupMember {
  readonly consumer: ConsumerClient;
  /** Throws if another instance may have one of the tasks. */
  checkOwnership(): void;
}

const closeTimeoutMs = 5_000;
/** The producer's size estimate for a record is slightly higher than the broker's. */
const producerOptions = { lingerMs: 5, maxRequestBytes: producerRecordBytesMax + 1_024 };

/**
 * At least once: results are visible as soon as they are written. Brokers cannot fence these writes, so they
 * are sent only while the instance knows that it owns its tasks.
 */
export class PlainWrites implements Writes {
  readonly isTransactional = false;
  readonly #producer: ProducerClient;
  readonly #member: GroupMember;
  #failure: Error | null = null;

  /**
   * The producer connects to the leaders of `topics` while the instance joins its group. Once the tasks are
   * busy, each step of a handshake would have to wait for the end of their time slice.
   */
  constructor(env: ClientEnv, options: ProducerOptions, member: GroupMember, topics: readonly string[]) {
    this.#producer = new ProducerClient(env, { ...options, ...producerOptions }, topics);
    this.#producer.maySend = () => this.#maySend();
    this.#member = member;
  }

  #maySend(): boolean {
    try {
      this.#member.checkOwnership();
    } catch (error) {
      // The producer is calling this, so its records can only be discarded afterwards.
      void Promise.resolve().then(() => this.#producer.discard(asError(error)));
      return false;
    }
    return this.#member.consumer.isSessionConfirmed;
  }

  waitsForCommit(): boolean {
    return false;
  }

  hasTransactions(): Promise<boolean> {
    return Promise.resolve(false);
  }

  begin(): Promise<void> {
    return Promise.resolve();
  }

  async write(outputs: readonly (TopicOutput | ChangelogOutput)[]): Promise<void> {
    for (const output of outputs) {
      const report = reportTo(output);
      await this.#producer.enqueueAll(encodedTopic(output.topic), output.records, (error, deliveries) => {
        this.#failure ??= error;
        report(error, deliveries);
      });
    }
  }

  async writeAhead({ topic, records }: TopicOutput): Promise<void> {
    const delivered = Promise.withResolvers<Error | null>();
    await this.#producer.enqueueAll(encodedTopic(topic), records, delivered.resolve);
    // This ends the linger time. It is not awaited, because it also waits for earlier results.
    this.#producer.flush().catch(() => {});
    const error = await delivered.promise;
    if (error !== null) throw error;
  }

  async commit(
    changelogs: readonly ChangelogOutput[],
    findOffsets: () => readonly OffsetCommit[],
    positionsOf: PositionsOf = () => [],
  ): Promise<void> {
    // Results go first. A store that has forgotten a closed window would not emit it again after a crash.
    await this.flush();
    await this.write(changelogs);
    if (changelogs.length > 0) await this.flush();
    const offsets = findOffsets();
    const positions = positionsOf(offsets);
    await this.write(positions);
    if (positions.length > 0) await this.flush();
    if (offsets.length > 0) await this.#member.consumer.commit(offsets);
  }

  /** Rejects if any write since the last commit has failed, or the tasks may have another owner. */
  async flush(): Promise<void> {
    await this.#producer.flush();
    if (this.#failure !== null) throw this.#failure;
    this.#member.checkOwnership();
  }

  async abort(error: Error): Promise<void> {
    await this.#producer.discard(error);
    this.#failure = null;
  }

  async close(): Promise<void> {
    await this.#producer.close({ timeoutMs: closeTimeoutMs });
  }
}

export type TransactionalOptions = ProducerOptions & {
  readonly transactionalId: string;
  readonly transactionTimeoutMs: number;
};

/** Exactly once: results, changelogs and offsets become visible together. */
export class TransactionalWrites implements Writes {
  readonly isTransactional = true;
  /** A change takes effect with the next `abort`. */
  timeoutMs: number;
  readonly #env: ClientEnv;
  #options: TransactionalOptions;
  readonly #member: GroupMember;
  #producer: ProducerClient;
  #open: Transaction | null = null;
  #replacements = 0;
  #isClosed = false;

  constructor(
    env: ClientEnv,
    options: TransactionalOptions,
    member: GroupMember,
    topics: readonly string[] = [],
  ) {
    this.timeoutMs = options.transactionTimeoutMs;
    this.#env = env;
    this.#options = { ...options, ...producerOptions };
    this.#member = member;
    this.#producer = new ProducerClient(env, this.#options, topics);
  }

  waitsForCommit(): boolean {
    return true;
  }

  hasTransactions(): Promise<boolean> {
    return Promise.resolve(true);
  }

  /** Why `begin` has not resolved yet; null if no attempt has failed. */
  get beginProblem(): Error | null {
    return this.#producer.initProblem;
  }

  async begin(): Promise<void> {
    await this.#producer.initTransactions();
  }

  #transaction(): Transaction {
    this.#open ??= this.#producer.beginTransaction();
    return this.#open;
  }

  async write(outputs: readonly (TopicOutput | ChangelogOutput)[]): Promise<void> {
    for (const output of outputs)
      await this.#transaction().enqueueAll(encodedTopic(output.topic), output.records, reportTo(output));
  }

  async commit(
    changelogs: readonly ChangelogOutput[],
    findOffsets: () => readonly OffsetCommit[],
    positionsOf: PositionsOf = () => [],
  ): Promise<void> {
    const { consumer } = this.#member;
    await this.write(changelogs);
    await this.#producer.flush();
    const offsets = consumer.withTopicIds(findOffsets());
    if (this.#open === null && offsets.length === 0) return;
    await this.write(positionsOf(offsets));
    const transaction = this.#transaction();
    // Called for each attempt, so that none is made in a generation in which the tasks have another owner.
    const group = (): GroupMetadata => {
      this.#member.checkOwnership();
      return consumer.groupMetadata();
    };
    // `commit` reports a failure.
    transaction.sendOffsets({ offsets, group }).catch(() => {});
    await transaction.commit();
    this.#open = null;
  }

  async abort(error: Error): Promise<void> {
    const open = this.#open;
    this.#open = null;
    let isFenced = hasClientCode(error, "PRODUCER_FENCED");
    await open?.abort().catch((reason: unknown) => {
      if (!hasClientCode(reason, "PRODUCER_FENCED")) throw reason;
      isFenced = true;
    });
    const needsProducer = isFenced || this.timeoutMs !== this.#options.transactionTimeoutMs;
    if (needsProducer && !this.#isClosed) await this.#replaceProducer(isFenced);
  }

  /**
   * Older brokers fence a producer whose transaction has timed out. Another transactional id is safe,
   * because it is the group that decides who owns a task.
   */
  async #replaceProducer(isFenced: boolean): Promise<void> {
    const old = this.#producer;
    if (isFenced) this.#replacements++;
    const suffix = this.#replacements === 0 ? "" : `-${this.#replacements}`;
    const transactionalId = `${this.#options.transactionalId}${suffix}`;
    this.#options = { ...this.#options, transactionTimeoutMs: this.timeoutMs };
    // Its first transaction initializes it, and reports a refusal.
    this.#producer = new ProducerClient(this.#env, { ...this.#options, transactionalId });
    await old.close({ timeoutMs: 0 });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#producer.close({ timeoutMs: closeTimeoutMs });
  }
}

function reportTo(output: TopicOutput | ChangelogOutput): OnAllDelivered {
  // The callback must not hold on to the records: kept until delivery, they would burden the garbage
  // collector.
  const onWritten = "onWritten" in output ? output.onWritten : null;
  return (error, deliveries) => {
    if (error === null) onWritten?.((deliveries.at(-1)?.lastOffset ?? -2) + 1);
  };
}
