// shell: one transaction: its records, its offsets and its outcome. Once any part fails, it can only be
// aborted.
import { BrokerError, type ErrorName } from "../../proto/errors.ts";
import { asError, ClientError, hasClientCode, isRetriable } from "../errors.ts";
import { noteCommitOfCopy } from "../group/copied-metadata.ts";
import { consumerOf, type GroupMetadata, type GroupOffsets, readCommit } from "../group/offset-commit.ts";
import { currentCall, type OffsetClaim, runOf } from "../run/current-call.ts";
import { closedError } from "../timers.ts";
import type { RawPart } from "../topics/codecs.ts";
import { type BatchOptions, isCleanRefusal, type OnBatchDelivered } from "./atomic-group.ts";
import { rejectWithCaller } from "./caller-stack.ts";
import type { Delivery, OnAllDelivered, OnDelivered, ProducerRecord, TopicRecord } from "./record.ts";
import type { TransactionSession } from "./transaction-session.ts";

/** A consumer whose offsets are committed with a transaction. Its `autoCommit` must be off. */
export interface OffsetSource {
  offsetsToCommit(): GroupOffsets;
}

/** What a transaction needs from its producer. */
export interface TransactionHost {
  readonly session: TransactionSession;
  isClosed(): boolean;
  /** Throws ClientError WRONG_TRANSACTION_STATE if another one is open. */
  begin(call: string): void;
  /** The next transaction can begin. */
  end(): void;
  enqueue<Key, Value>(
    record: ProducerRecord<Key, Value>,
    onDelivered: OnDelivered,
  ): Promise<void> | undefined;
  enqueueAll<Key, Value>(
    topic: ProducerRecord<Key, Value>["topic"],
    records: readonly TopicRecord<Key, Value>[],
    onDelivered: OnAllDelivered,
  ): Promise<void> | undefined;
  enqueueBatch<Key, Value>(
    topic: ProducerRecord<Key, Value>["topic"],
    records: readonly TopicRecord<Key, Value>[],
    options: BatchOptions,
    onDelivered: OnBatchDelivered,
  ): Promise<void> | undefined;
  /** Resolves when each record that was given so far has its result. */
  flush(): Promise<void>;
  /** Fails all records that have no result yet. */
  failRecords(error: Error): void;
  /** Resolves when no request with records is in flight. */
  idle(): Promise<void>;
}

type State = "open" | "committing" | "uncertain" | "aborting" | "committed" | "aborted";

const stateTexts: Readonly<Record<State, string>> = {
  open: "is open",
  committing: "is being committed",
  uncertain: "may be committed",
  aborting: "is being aborted",
  committed: "was committed",
  aborted: "was aborted",
};

export class Transaction {
  readonly #host: TransactionHost;
  #state: State = "open";
  #error: ClientError | null = null;
  /** Resolves when all offsets that were given so far have their result. */
  #offsets: Promise<unknown> = Promise.resolve();
  readonly #onCommitted: (() => void)[] = [];
  readonly #claims: OffsetClaim[] = [];
  #mayBeCommitted = false;
  readonly #begunBy = currentCall();
  readonly #onEnded = this.#begunBy?.beginTransaction();
  #aborting: Promise<void> | null = null;

  /** Throws ClientError WRONG_TRANSACTION_STATE, PRODUCER_FENCED. */
  constructor(host: TransactionHost) {
    this.#host = host;
    host.begin("begin a transaction");
    try {
      host.session.begin((error) => this.#fail(error));
    } catch (error) {
      host.end();
      throw error;
    }
  }

  /** False once `commit` or `abort` was called. */
  get isOpen(): boolean {
    return this.#state === "open";
  }

  /**
   * The error that `commit` will reject with, or null if nothing has failed. Once it is set, the transaction
   * can only be aborted.
   */
  get error(): ClientError | null {
    return this.#error;
  }

  /**
   * Writes a record in the transaction. You need not await it, because `commit` does. If it fails, the
   * transaction can only be aborted. Rejects like `producer.send`.
   */
  send<Key = RawPart, Value = RawPart>(record: ProducerRecord<Key, Value>): Promise<Delivery> {
    // The caller may never await this promise, so make sure that a late record does not go unnoticed.
    if (this.#state !== "open") return Promise.reject(this.#stateError("send"));
    const { promise: sent, resolve, reject } = Promise.withResolvers<Delivery>();
    const fail = (error: unknown): void => {
      // `commit` reports the error, too. Added any sooner, this handler would hide the caller from V8.
      sent.catch(() => {});
      reject(error);
    };
    try {
      const accepted = this.enqueue(record, (error, delivery) => {
        if (error === null) resolve(delivery!);
        else rejectWithCaller(error, resolve, fail);
      });
      accepted?.catch((error) => rejectWithCaller(error, resolve, fail));
    } catch (error) {
      fail(error);
    }
    return sent;
  }

  /**
   * Like `producer.enqueue`. If it returns a promise, await it before the next call. Throws `error` if the
   * transaction can only be aborted.
   */
  enqueue<Key = RawPart, Value = RawPart>(
    record: ProducerRecord<Key, Value>,
    onDelivered?: OnDelivered,
  ): Promise<void> | undefined {
    return this.#enqueue(() =>
      this.#host.enqueue(record, (error, delivery) => {
        const reported = error === null ? null : this.#fail(error);
        onDelivered?.(reported, delivery);
      }),
    );
  }

  /** Like `producer.enqueueAll`. If it returns a promise, await it before the next call. */
  enqueueAll<Key = RawPart, Value = RawPart>(
    topic: ProducerRecord<Key, Value>["topic"],
    records: readonly TopicRecord<Key, Value>[],
    onDelivered?: OnAllDelivered,
  ): Promise<void> | undefined {
    return this.#enqueue(() =>
      this.#host.enqueueAll(topic, records, (error, deliveries) => {
        const reported = error === null ? null : this.#fail(error);
        onDelivered?.(reported, deliveries);
      }),
    );
  }

  /**
   * Like `producer.enqueueBatch`. If the broker refuses the records themselves, as too large or invalid, and
   * `onDelivered` learns of it before `commit` is called, the transaction continues without them.
   */
  enqueueBatch<Key = RawPart, Value = RawPart>(
    topic: ProducerRecord<Key, Value>["topic"],
    records: readonly TopicRecord<Key, Value>[],
    options: BatchOptions = {},
    onDelivered?: OnBatchDelivered,
  ): Promise<void> | undefined {
    return this.#enqueue(() =>
      this.#host.enqueueBatch(topic, records, options, (error, deliveries) => {
        const continues =
          error === null || (onDelivered !== undefined && this.isOpen && isCleanRefusal(error));
        const reported = continues ? error : this.#fail(error);
        onDelivered?.(reported, deliveries);
      }),
    );
  }

  #enqueue(enqueue: () => Promise<void> | undefined): Promise<void> | undefined {
    this.#checkOpen("send");
    if (this.#error !== null) throw this.#error;
    try {
      const accepted = enqueue();
      return accepted === undefined ? undefined : this.#noted(accepted);
    } catch (error) {
      throw this.#fail(asError(error));
    }
  }

  /** Returns the same promise, but lets the application ignore it: `commit` reports any failure. */
  #noted(work: Promise<void>): Promise<void> {
    const noted = work.catch((error: unknown) => {
      throw this.#fail(asError(error));
    });
    noted.catch(() => {});
    return noted;
  }

  /**
   * Commits a group's offsets with the transaction. Pass a consumer to commit every record that it has
   * returned so far, or pass explicit offsets. In a `run` handler, the consumer's offsets include the current
   * record or batch. Either form fails if an earlier record of the partition is unfinished.
   *
   * You need not await it, because `commit` does. Rejects with `ClientError` COMMIT_FENCED if another member
   * now owns the partitions, with INVALID_OPTION, or with the broker's error.
   */
  sendOffsets(from: OffsetSource | GroupOffsets): Promise<void> {
    if (this.#state !== "open") return Promise.reject(this.#stateError("sendOffsets"));
    const sent = this.#noted(this.#sendOffsets(from));
    this.#offsets = Promise.allSettled([this.#offsets, sent]);
    return sent;
  }

  async #sendOffsets(from: OffsetSource | GroupOffsets): Promise<void> {
    const given = "offsetsToCommit" in from ? from.offsetsToCommit() : from;
    const { onCommitted } = given;
    const { group, lastMember } = followedGroup(given.group);
    const offsets = given.offsets.map((one) => readCommit(one, "sendOffsets"));
    if (offsets.length === 0) return;
    const claim = runOf(given)?.claim({ offsets, group }, this.#begunBy) ?? null;
    if (claim !== null) this.#claims.push(claim);
    this.#onCommitted.push(() => {
      const consumer = consumerOf(lastMember());
      if (consumer === null) noteCommitOfCopy(lastMember(), offsets);
      else consumer.committed(offsets);
    });
    if (onCommitted !== undefined) this.#onCommitted.push(onCommitted);
    try {
      await this.#host.session.addOffsets(claim ?? { offsets, group }, claim?.ready);
    } finally {
      claim?.sent();
    }
  }

  /**
   * Commits all records and offsets atomically. If anything has failed, it aborts the transaction, and
   * rejects with a `ClientError`:
   *
   * - PRODUCER_FENCED: a newer producer has taken over, or the transactional id has expired. If
   *   `mayHaveBeenWritten` is true, the transaction may be committed.
   * - COMMIT_FENCED: the group has given the partitions to another member.
   * - TRANSACTION_ABORTED: anything else, with the cause. If `retriable` is true, run it again.
   * - COMMIT_UNCERTAIN: no broker could be reached, and it may be committed. To find out, call `commit` again
   *   before the producer begins another transaction.
   */
  async commit(): Promise<void> {
    if (this.#state === "uncertain") this.#host.begin("commit");
    else this.#checkOpen("commit");
    this.#state = "committing";
    try {
      await this.#host.flush();
      if (this.#error === null) await this.#offsets;
      if (this.#error !== null) throw this.#error;
      await this.#host.session.commit();
    } catch (error) {
      if (hasClientCode(error, "COMMIT_UNCERTAIN")) {
        this.#end("uncertain");
        throw error;
      }
      const reason = this.#errorFor(asError(error));
      this.#mayBeCommitted = reason.mayHaveBeenWritten;
      this.#aborting = this.#abort(reason);
      await this.#aborting;
      throw reason;
    }
    this.#end("committed");
    for (const onCommitted of this.#onCommitted) onCommitted();
  }

  /**
   * Discards all records and offsets. Has no effect if `commit` has failed. Rejects with `ClientError`
   * PRODUCER_FENCED or CLOSED, and with WRONG_TRANSACTION_STATE if the transaction is committed.
   */
  async abort(): Promise<void> {
    if (this.#state === "aborted" || this.#state === "uncertain") return;
    if (this.#state === "open") {
      const reason = new ClientError("TRANSACTION_ABORTED", "the application aborted the transaction");
      this.#aborting = this.#abort(reason);
    }
    if (this.#aborting === null) throw this.#stateError("abort");
    await this.#aborting;
  }

  async #abort(reason: ClientError): Promise<void> {
    const { session } = this.#host;
    this.#state = "aborting";
    this.#onEnded?.(false);
    // The caller may be a delivery report, in the middle of the producer's work.
    await Promise.resolve();
    this.#host.failRecords(reason);
    try {
      // With the older protocol, a late batch would get into the next transaction.
      if (!session.isNewProtocol) await this.#host.idle();
      await session.abort();
    } finally {
      this.#end("aborted");
    }
  }

  #end(state: "committed" | "aborted" | "uncertain"): void {
    this.#state = state;
    this.#host.end();
    if (state === "committed") this.#onEnded?.(true);
    // A producer that was fenced while it committed cannot find out the outcome.
    for (const claim of this.#claims)
      claim.ended(this.#mayBeCommitted && state === "aborted" ? "uncertain" : state);
  }

  /**
   * Returns the error to report: the original one for the first failure, and the transaction's failure after
   * that.
   */
  #fail(cause: Error): Error {
    const isRunning = this.#state === "open" || this.#state === "committing";
    if (this.#error !== null || !isRunning) return this.#error ?? cause;
    const error = this.#errorFor(cause);
    this.#error = error;
    // The other records need not be sent. Fail them later, because this may run in the middle of the
    // producer's work.
    void Promise.resolve().then(() => this.#host.failRecords(error));
    return cause;
  }

  #errorFor(cause: Error): ClientError {
    if (hasClientCode(cause, "PRODUCER_FENCED", "COMMIT_FENCED", "CLOSED", "TRANSACTION_ABORTED"))
      return cause;
    const { overdueMs } = this.#host.session;
    const how = overdueMs === null ? "" : ` after ${overdueMs} ms, which is longer than transactionTimeoutMs`;
    const text = `the transaction was aborted${how}: ${cause.message}`;
    return new ClientError("TRANSACTION_ABORTED", text, { cause, retriable: isTransient(cause) });
  }

  #checkOpen(call: string): void {
    if (this.#state !== "open") throw this.#stateError(call);
  }

  #stateError(call: string): ClientError {
    if (this.#host.isClosed()) return closedError();
    const text = `${call}: the transaction ${stateTexts[this.#state]}`;
    return new ClientError("WRONG_TRANSACTION_STATE", text);
  }
}

/** Whether the same transaction can succeed when it is run again. */
function isTransient(cause: Error): boolean {
  if (hasClientCode(cause, "DELIVERY_TIMED_OUT", "SEQUENCE_BROKEN")) return true;
  if (cause instanceof BrokerError && transientErrorNames.includes(cause.errorName)) return true;
  return isRetriable(cause);
}

/** The coordinator has aborted the transaction, or it or a leader has lost the producer's state. */
const transientErrorNames: readonly ErrorName[] = [
  "PRODUCER_FENCED",
  "INVALID_PRODUCER_EPOCH",
  "TRANSACTION_ABORTABLE",
  "INVALID_TXN_STATE",
  "INVALID_PRODUCER_ID_MAPPING",
  "UNKNOWN_PRODUCER_ID",
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
];

/** Replaces metadata that was taken during a join with the member's latest, and remembers what was used. */
function followedGroup(given: GroupOffsets["group"]): {
  readonly group: GroupOffsets["group"];
  lastMember(): GroupMetadata;
} {
  const currentMember = typeof given === "function" ? given : (consumerOf(given)?.current ?? null);
  let last = given as GroupMetadata;
  const group = (): GroupMetadata => {
    last = currentMember!();
    return last;
  };
  return { group: currentMember === null ? given : group, lastMember: () => last };
}
