// shell: a pipeline's sequence of transactions. Each contains the results of some records and the offsets
// that follow them. A transaction commits while the next record is being processed: it never contains only
// part of a record's results, and a slow handler does not keep it open.
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Scope } from "../../base/ports/tracing.ts";
import { asError } from "../errors.ts";
import type { GroupOffsets } from "../group/offset-commit.ts";
import type { ProducerClient } from "../producer/producer.ts";
import type { ProducerRecord } from "../producer/record.ts";
import type { OffsetSource, Transaction } from "../producer/transaction.ts";

/** An idle pipeline checks its offsets at the commit interval, but not more often than this. */
const idleIntervalMinMs = 100;

interface TransactionsDeps {
  readonly clock: Clock;
  readonly producer: () => ProducerClient;
  /** The offsets after the records that are processed. */
  readonly offsets: OffsetSource;
  readonly commitIntervalMs: number;
  readonly onCommitted: () => void;
  /** No more results can be written: their records have to be read again. */
  readonly onFailed: () => void;
}

export class PipelineTransactions {
  readonly #deps: TransactionsDeps;
  #open: Transaction | null = null;
  #timer: Timer | null = null;
  /** The results of a record are being written, and its offset does not count yet. */
  #isWriting = false;
  /** Set if a commit is due as soon as that write has finished. */
  #due: PromiseWithResolvers<void> | null = null;
  #committing: Promise<void> = Promise.resolve();
  #isCommitting = false;
  #failure: Error | null = null;
  #idleTimer: Timer | null = null;

  constructor(deps: TransactionsDeps) {
    this.#deps = deps;
  }

  /** Nothing is committed before `processed` is called. Rejects with the transaction's error. */
  async write(results: readonly ProducerRecord[], scope: Scope | null = null): Promise<void> {
    this.#isWriting = true;
    await this.#committing;
    if (this.#failure !== null) return;
    this.#open ??= this.#begin();
    for (const result of results) {
      const accepted = scope === null ? this.#open.enqueue(result) : enqueueIn(scope, this.#open, result);
      if (accepted !== undefined) await accepted;
    }
  }

  #begin(): Transaction {
    const { clock, producer, commitIntervalMs } = this.#deps;
    this.#timer = clock.after(commitIntervalMs, () => void this.commit());
    return producer().beginTransaction();
  }

  /** The offset of the last record counts from now on. */
  processed(): void {
    this.#isWriting = false;
    const due = this.#due;
    this.#due = null;
    if (due !== null) void this.#commit().then(due.resolve);
  }

  /** Resolves when all results that were written are committed, or have failed. Never rejects. */
  commit(): Promise<void> {
    if (!this.#isWriting) return this.#commit();
    this.#due ??= Promise.withResolvers();
    return this.#due.promise;
  }

  #commit(): Promise<void> {
    const open = this.#open;
    if (open === null) return this.#committing;
    this.#open = null;
    this.#timer?.cancel();
    return this.#commitWith(open, this.#deps.offsets);
  }

  #commitWith(open: Transaction, offsets: OffsetSource | GroupOffsets): Promise<void> {
    // `commit` reports what fails.
    open.sendOffsets(offsets).catch(() => {});
    this.#isCommitting = true;
    this.#committing = open
      .commit()
      .then(this.#deps.onCommitted, (error: unknown) => this.#fail(error))
      .finally(() => {
        this.#isCommitting = false;
      });
    return this.#committing;
  }

  #fail(error: unknown): void {
    this.#failure ??= asError(error);
    this.#deps.onFailed();
  }

  /**
   * Offsets also advance without a record, past markers and aborted transactions. From now on those are
   * committed too, so that the lag reaches 0. Stop it before `takeFailure`: until the consumer has gone back,
   * its offsets cover records whose results were aborted.
   */
  startIdleCommits(): void {
    const { clock, commitIntervalMs } = this.#deps;
    this.#idleTimer = clock.after(Math.max(commitIntervalMs, idleIntervalMinMs), () => {
      this.startIdleCommits();
      this.#commitIfIdle();
    });
  }

  stopIdleCommits(): void {
    this.#idleTimer?.cancel();
  }

  #commitIfIdle(): void {
    if (this.#open !== null || this.#isWriting || this.#isCommitting || this.#failure !== null) return;
    try {
      const due = this.#deps.offsets.offsetsToCommit();
      if (due.offsets.length > 0) void this.#commitWith(this.#deps.producer().beginTransaction(), due);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Why records have to be read again; null if no transaction has failed since the last call. */
  takeFailure(): Error | null {
    const failure = this.#failure;
    this.#failure = null;
    return failure;
  }
}

function enqueueIn(
  scope: Scope,
  transaction: Transaction,
  record: ProducerRecord,
): Promise<void> | undefined {
  return scope(() => transaction.enqueue(record));
}
