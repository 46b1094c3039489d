// shell: runs a producer's transactions one at a time. Concurrent calls to `run` are queued.
import type { Clock } from "../../base/ports/clock.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { ClientError } from "../errors.ts";
import { closedError } from "../timers.ts";
import { Transaction, type TransactionHost } from "./transaction.ts";
import type { TransactionSession } from "./transaction-session.ts";

interface TransactionsDeps extends Omit<TransactionHost, "isClosed" | "begin" | "end"> {
  readonly clock: Clock;
  readonly maxBlockMs: number;
}

/** A call to `run`. */
interface QueuedCall {
  readonly begun: PromiseWithResolvers<void>;
  readonly over: PromiseWithResolvers<void>;
}

/**
 * The share of the close timeout, capped at `abortMsMax`, that is reserved for aborting an open transaction.
 */
const abortShare = 0.2;
const abortMsMax = 2_000;

export class ProducerTransactions {
  readonly #deps: TransactionsDeps;
  readonly #session: TransactionSession;
  /** Resolves when the open transaction has ended; null if none is open. */
  #ended: PromiseWithResolvers<void> | null = null;
  #last: Transaction | null = null;
  #lastCall: QueuedCall | null = null;
  #isClosing = false;
  #isClosed = false;

  constructor(deps: TransactionsDeps) {
    this.#deps = deps;
    this.#session = deps.session;
  }

  get session(): TransactionSession {
    return this.#session;
  }

  /** See `ProducerClient.initTransactions`. */
  async init(): Promise<void> {
    if (this.#isClosing) throw closedError();
    // An open transaction has already initialized the producer, or will with its first record.
    if (this.#ended === null) await this.#session.start();
  }

  /** See `ProducerClient.beginTransaction`. */
  begin(): Transaction {
    if (this.#isClosing) throw closedError();
    return this.#begin();
  }

  #begin(): Transaction {
    if (this.#isClosed) throw closedError();
    const { clock: _clock, maxBlockMs: _maxBlockMs, ...deps } = this.#deps;
    this.#last = new Transaction({
      ...deps,
      isClosed: () => this.#isClosed,
      begin: (call) => {
        if (this.#ended !== null) {
          const text = `${call}: the producer has another transaction that has not ended`;
          throw new ClientError("WRONG_TRANSACTION_STATE", text);
        }
        this.#ended = Promise.withResolvers();
      },
      end: () => {
        this.#ended?.resolve();
        this.#ended = null;
      },
    });
    return this.#last;
  }

  /** See `ProducerClient.transaction`. */
  async run<Result>(work: (transaction: Transaction) => Result | Promise<Result>): Promise<Result> {
    if (this.#isClosing) throw closedError();
    const before = this.#lastCall;
    const call = { begun: Promise.withResolvers<void>(), over: Promise.withResolvers<void>() };
    this.#lastCall = call;
    const end = (): void => {
      call.over.resolve();
      if (this.#lastCall === call) this.#lastCall = null;
    };
    try {
      if (before !== null) await this.#waitFor(before);
      call.begun.resolve();
      return await this.#runNow(work);
    } finally {
      call.begun.resolve();
      // After a timeout, the previous call may still be running.
      if (before === null) end();
      else void before.over.promise.then(end);
    }
  }

  /**
   * Rejects with ClientError TIMED_OUT, because a call nested in another one would otherwise wait forever.
   */
  async #waitFor({ begun, over }: QueuedCall): Promise<void> {
    await begun.promise;
    const { clock, maxBlockMs } = this.#deps;
    await withTimeout(clock, maxBlockMs, over.promise, (): never => {
      const text = `transaction: the previous transaction has not ended within ${maxBlockMs} ms`;
      throw new ClientError("TIMED_OUT", `${text}; transactions cannot be nested`);
    });
  }

  async #runNow<Result>(work: (transaction: Transaction) => Result | Promise<Result>): Promise<Result> {
    const transaction = this.#begin();
    try {
      const result = await work(transaction);
      if (transaction.isOpen) await transaction.commit();
      return result;
    } catch (error) {
      if (transaction.isOpen) {
        // If the function only rethrew the transaction's own failure, `commit` aborts and throws the right
        // error.
        if (isCausedBy(error, transaction.error)) await transaction.commit();
        await transaction.abort().catch(() => {});
      }
      throw error;
    } finally {
      // The function may have ended it without waiting for that.
      await this.#ended?.promise;
    }
  }

  /**
   * Waits for pending `run` calls, then aborts any open transaction, which would otherwise block consumers
   * until its timeout. Takes at most `timeoutMs`. Never rejects.
   */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosing = true;
    const { clock } = this.#deps;
    const untilMs = clock.monotonicMs() + timeoutMs;
    const reservedMs = Math.min(abortMsMax, timeoutMs * abortShare);
    const call = this.#lastCall;
    if (call !== null) await withTimeout(clock, timeoutMs - reservedMs, call.over.promise);
    this.#isClosed = true;
    const ended = this.#ended;
    if (ended === null) return;
    this.#last!.abort().catch(() => {});
    await withTimeout(clock, untilMs - clock.monotonicMs(), ended.promise);
  }
}

/** Whether the function rethrew the error of the transaction or of one of its records. */
function isCausedBy(error: unknown, failure: ClientError | null): boolean {
  return failure !== null && (error === failure || error === failure.cause);
}
