// kafkajs' transactions, on those of the native producer.
import assert from "node:assert";
import type { ProducerBatch, RecordMetadata, Transaction } from "kafkajs";
import { withTimeout } from "../../../base/with-timeout.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { Transaction as NativeTransaction } from "../../producer/transaction.ts";
import { protocolError } from "../error-translation.ts";
import { KafkaJSNonRetriableError } from "../errors.ts";
import { isFenced, producerError } from "./failures.ts";
import { asBatch } from "./messages.ts";
import type { Call, Session, SessionDeps } from "./session.ts";

interface TransactionDeps extends Pick<SessionDeps, "kafka" | "options" | "link"> {
  /** Connects if necessary. */
  session(): Promise<Session>;
  /** Throws for a wrong call, and unless the producer is connected. */
  readCall(batch: ProducerBatch): Call;
}

/** The names appear in kafkajs' messages. */
type State = "TRANSACTING" | "COMMITTING" | "ABORTING" | "READY";

const sendsBeforeAbortMs = 5_000;

export class Transactions {
  readonly #deps: TransactionDeps;
  #current: { state: State } = { state: "READY" };
  /** Outlasts `disconnect`: a fenced producer that connects again must not fence its successor. */
  #fencing: unknown = null;

  constructor(deps: TransactionDeps) {
    this.#deps = deps;
  }

  async begin(): Promise<Transaction> {
    const { transactionalId, transactionTimeout } = this.#deps.options;
    if (!transactionalId)
      throw new KafkaJSNonRetriableError("Must provide transactional id for transactional producer");
    if (this.#current.state === "TRANSACTING") {
      throw new KafkaJSNonRetriableError(
        "There is already an ongoing transaction for this producer. " +
          "Please end the transaction before beginning another.",
      );
    }
    if (!((transactionTimeout ?? 1) > 0)) throw protocolError(ErrorCode.INVALID_TRANSACTION_TIMEOUT);
    this.#checkReady();
    return await this.#translated(async () => {
      if (this.#fencing !== null) throw this.#fencing;
      const session = await this.#deps.session();
      await session.transactional.initTransactions();
      this.#checkReady();
      return this.#wrap(session, session.transactional.beginTransaction());
    });
  }

  /** Closing the native producer has aborted the open transaction. */
  onDisconnected(): void {
    this.#current.state = "READY";
  }

  #checkReady(): void {
    const { state } = this.#current;
    if (state === "READY") return;
    const text = `Transaction state exception: Cannot call "beginTransaction" in state "${state}"`;
    throw new KafkaJSNonRetriableError(text);
  }

  async #translated<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (isFenced(error)) this.#fencing = error;
      throw producerError(error, this.#deps.options.retry);
    }
  }

  #wrap(session: Session, native: NativeTransaction): Transaction {
    const own: { state: State } = { state: "TRANSACTING" };
    this.#current = own;
    const sends = new Set<Promise<unknown>>();
    let hasWritten = false;
    const isActive = (): boolean => own.state === "TRANSACTING";
    const checkActive = (): void => {
      if (!isActive()) throw new KafkaJSNonRetriableError("Cannot continue to use transaction once ended");
    };
    const sendBatch = async (batch: ProducerBatch): Promise<RecordMetadata[]> => {
      checkActive();
      const sent = session.send(native, this.#deps.readCall(batch));
      sends.add(sent);
      try {
        const results = await sent;
        hasWritten = true;
        return results;
      } finally {
        sends.delete(sent);
      }
    };
    const end = async (state: State, work: () => Promise<void>): Promise<void> => {
      checkActive();
      own.state = state;
      try {
        await session.track(this.#translated(work));
      } finally {
        own.state = "READY";
      }
    };
    const commit = async (): Promise<void> => {
      // The program has not seen the outcome of these sends, so it expects them to be in the transaction.
      await Promise.all(sends).catch(async (error: unknown) => {
        await native.abort();
        throw error;
      });
      await native.commit();
    };
    const abort = async (): Promise<void> => {
      // A send that was not awaited would otherwise reject, and end the process.
      await withTimeout(this.#deps.link.env.clock, sendsBeforeAbortMs, Promise.allSettled(sends));
      // With nothing to abort, a fenced producer has only the error of its send, as in kafkajs.
      await native.abort().catch((error: unknown) => {
        if (hasWritten || !isFenced(error)) throw error;
        this.#fencing = error;
      });
    };
    return {
      sendBatch,
      send: async (record) => {
        checkActive();
        return await sendBatch(asBatch(record));
      },
      abort: () => end("ABORTING", abort),
      commit: () => end("COMMITTING", commit),
      sendOffsets: async (given) => {
        checkActive();
        await session.track(this.#sendOffsets(native, given));
        hasWritten = true;
      },
      isActive,
    };
  }

  async #sendOffsets(
    native: NativeTransaction,
    { consumerGroupId: groupId, topics }: Parameters<Transaction["sendOffsets"]>[0],
  ): Promise<void> {
    assert(groupId, "Missing consumerGroupId");
    assert(topics, "Missing offset topics");
    const offsets = topics.flatMap(({ topic, partitions }) =>
      partitions.map((one: { partition: number; offset: string; metadata?: string | null }) => ({
        topic,
        partition: Number(one.partition),
        offset: Number(BigInt(one.offset)),
        metadata: one.metadata ?? null,
      })),
    );
    const group = { groupId, generationOrMemberEpoch: -1, memberId: "", groupInstanceId: null };
    await this.#translated(() => native.sendOffsets({ group, offsets }));
    this.#deps.kafka.committedByTransaction(groupId, topics);
  }
}
