// shell: the transactional ids of one partition of __transaction_state, during one leadership. Proposes what
// decisions.ts decides, aborts transactions at their timeout, and has the markers written once the outcome of
// a transaction is committed.
import { limits } from "../../../base/limits.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Log } from "../../../base/ports/log.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { TxnPartition } from "../../../proto/peer/peer-api.ts";
import type { ProducerIdentity } from "../shard/coordinator-topic.ts";
import { DeadlineQueue, type Timed } from "../shard/deadline-queue.ts";
import type { Shard } from "../shard/led-shards.ts";
import type { LoadTurns } from "../shard/load-turns.ts";
import type { PacedClock } from "../shard/paced-clock.ts";
import type { LedLog, LoadStats } from "../shard/partition-journal.ts";
import { ShardStore } from "../shard/shard-store.ts";
import {
  abortKeepingProducer,
  complete,
  decideAddPartitions,
  decideEnd,
  decideInit,
  findMissingPartitions,
  hasExpired,
  type InitRequest,
  type Reply,
  reservedProducerId,
} from "./decisions.ts";
import type { EndingTransaction, MarkerSender } from "./marker-sender.ts";
import { isEnding, type Transaction, type TransactionRecord } from "./transaction.ts";
import { createTransactionMachine, type TransactionTable } from "./transaction-machine.ts";
import type { TransactionMetrics } from "./transaction-metrics.ts";

/** How long a change may take to be committed before the client is told to try again. */
const commitTimeoutMs = 5_000;
/** How long a request waits for the previous transaction to end. Clients wait much longer. */
const endingTimeoutMs = 5_000;
/** If the log refuses a change that no request is waiting for, it is retried after this time. */
const retryMs = 500;
/** The number of expired transactional ids to remove per batch. */
const expiredPerBatch = 500;
/** This record has no effect, because a transactional id is never empty. */
const recordWithoutEffect: TransactionRecord = { transactionalId: "", transaction: null };

/** What the shards of a transaction coordinator share. */
export interface TransactionContext {
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly log: Log;
  readonly halt: (reason: string) => never;
  readonly metrics: TransactionMetrics;
  readonly markers: MarkerSender;
  /** For the timeouts of transactions. Call `run` after setting one. */
  readonly pacedClock: PacedClock;
  readonly loadTurns: LoadTurns;
  readonly expirationMs: number;
  newProducerId(): Promise<number>;
  isRecentId(id: number): boolean;
}

type TransactionStore = ShardStore<TransactionTable, TransactionRecord | null, undefined, TransactionRecord>;

interface PartitionsRequest extends ProducerIdentity {
  readonly transactionalId: string;
  readonly partitions: readonly TxnPartition[];
}

/** A request to add partitions that waits for the previous transaction to end. */
interface BlockedAdd {
  /** Includes the partitions of later requests that share this one's record. */
  readonly partitions: TxnPartition[];
  /** Each passes the outcome to one of those requests. */
  readonly joined: ((outcome: Promise<unknown>) => void)[];
}

/** The timeout of the open transaction of an id. `dueMs` is infinite while there is none. */
interface Timeout extends Timed {
  readonly transactionalId: string;
  startedAtMs: number;
}

export class TransactionShard implements Shard {
  readonly store: TransactionStore;
  readonly #context: TransactionContext;
  readonly #timeouts = new DeadlineQueue<Timeout>();
  /** Kept for every id that has had a transaction, so that each new transaction can reuse the queue entry. */
  readonly #timeoutsById = new Map<string, Timeout>();
  /** Transactions whose markers are being written. */
  readonly #ending = new Map<string, EndingTransaction>();
  /** Requests that wait for the end of a transaction, by id. */
  readonly #waiting = new Map<string, Set<() => void>>();
  /** By producer, epoch, version and id. */
  readonly #blockedAdds = new Map<string, BlockedAdd>();

  constructor(
    partition: number,
    log: LedLog,
    context: TransactionContext,
    events: { onLoaded(stats: LoadStats): void; onEnded(reason: string): void },
  ) {
    const { clock, codecs, log: logger, halt } = context;
    this.#context = context;
    this.store = new ShardStore({
      partition,
      log,
      createMachine: (isLoading) => createTransactionMachine(log.name, logger, isLoading),
      pendingMax: limits.transactionChangesPendingMax,
      clock,
      codecs,
      loadTurns: context.loadTurns,
      logger,
      halt,
      events: {
        onLoaded: (stats) => {
          for (const { transactionalId } of this.store.committed.values()) this.#follow(transactionalId);
          events.onLoaded(stats);
        },
        onUnloaded: () => this.#unload(),
        onEnded: events.onEnded,
      },
    });
  }

  // ---- Requests. All reject with BrokerError. ----

  async init(request: InitRequest): Promise<ProducerIdentity> {
    const { producerId, producerEpoch } = await this.#decide(request.transactionalId, (current, options) =>
      decideInit(current, request, { ...options, isRecentId: this.#context.isRecentId }),
    );
    return { producerId, producerEpoch };
  }

  /**
   * In `version` 2, the request comes from the partitions' leader instead of the client. Several leaders then
   * usually wait for the producer's previous transaction to end, and their requests share one record.
   */
  async addPartitions(request: PartitionsRequest, version: number): Promise<void> {
    const { transactionalId, producerId, producerEpoch } = request;
    const key = `${producerId} ${producerEpoch} ${version} ${transactionalId}`;
    const blocked = this.#blockedAdds.get(key);
    if (blocked !== undefined) {
      for (const at of request.partitions) blocked.partitions.push(at);
      const { promise, resolve } = Promise.withResolvers<unknown>();
      blocked.joined.push(resolve);
      await promise;
      return;
    }
    const own: BlockedAdd = { partitions: [...request.partitions], joined: [] };
    const close = (): void => {
      if (this.#blockedAdds.get(key) === own) this.#blockedAdds.delete(key);
    };
    const merged = { ...request, partitions: own.partitions };
    const added = this.#decide<object>(transactionalId, (current, { nowMs }) => {
      // A request that joined after the final decision would be confirmed without its partitions.
      close();
      const decided = decideAddPartitions(current, merged, { nowMs, version });
      if (decided.reply.kind === "ending") this.#blockedAdds.set(key, own);
      return decided;
    });
    try {
      await added;
    } finally {
      close();
      for (const resolve of own.joined) resolve(added);
    }
  }

  /** The partitions that the open transaction does not have. */
  async missingPartitions(request: PartitionsRequest): Promise<readonly TxnPartition[]> {
    const find = (current: Transaction | null) => {
      return { next: null, reply: findMissingPartitions(current, request) };
    };
    const { missing } = await this.#decide(request.transactionalId, find, { writesAlways: false });
    return missing.length === 0 ? missing : (await this.#decide(request.transactionalId, find)).missing;
  }

  async end(
    request: ProducerIdentity & { transactionalId: string; isCommit: boolean; version: number },
  ): Promise<ProducerIdentity> {
    const { producerId, producerEpoch } = await this.#decide(request.transactionalId, (current, options) =>
      decideEnd(current, request, options),
    );
    return { producerId, producerEpoch };
  }

  /**
   * Repeats the decision until nothing blocks it, such as an earlier transaction that is still ending, or a
   * missing producer id.
   *
   * Even a reply that changes nothing waits for a record to commit. Otherwise a deposed coordinator could
   * respond from stale state, and for example report a transaction as committed when it means the previous
   * one.
   */
  async #decide<Done>(
    transactionalId: string,
    decide: (
      current: Transaction | null,
      options: { nowMs: number; newProducerId: number | null },
    ) => { next: Transaction | null; reply: Reply<Done> },
    { writesAlways = true } = {},
  ): Promise<Done> {
    const { clock } = this.#context;
    const untilMs = clock.monotonicMs() + endingTimeoutMs;
    let newProducerId: number | null = null;
    for (;;) {
      const changed = this.#change(transactionalId, (current, nowMs) => {
        const { next, reply } = orRefusal(() => decide(current, { nowMs, newProducerId }));
        if (next !== null) return { record: { transactionalId, transaction: next }, reply };
        const needsRecord = reply.kind === "refused" || (reply.kind === "done" && writesAlways);
        return { record: needsRecord ? recordWithoutEffect : null, reply };
      });
      const reply = await withTimeout(clock, commitTimeoutMs, changed, (): never => {
        const text = `a change of "${transactionalId}" was not committed within ${commitTimeoutMs} ms`;
        throw new BrokerError("COORDINATOR_NOT_AVAILABLE", text);
      });
      if (reply.kind === "done") return reply;
      if (reply.kind === "refused") throw reply.error;
      if (reply.kind === "needsProducerId") newProducerId = await this.#takeProducerId();
      else await this.#untilOver(transactionalId, untilMs - clock.monotonicMs());
    }
  }

  async #takeProducerId(): Promise<number> {
    const producerId = await this.#context.newProducerId();
    return producerId === reservedProducerId ? await this.#context.newProducerId() : producerId;
  }

  async #change<R>(
    transactionalId: string,
    decide: (current: Transaction | null, nowMs: number) => { record: TransactionRecord | null; reply: R },
  ): Promise<R> {
    const reply = await this.store.propose((transactions, { wallMs }) => {
      const { record, reply: decided } = decide(transactions.get(transactionalId), wallMs);
      return { records: record === null ? [] : [record], reply: decided };
    });
    this.#follow(transactionalId);
    return reply;
  }

  /** Throws CONCURRENT_TRANSACTIONS if the transaction does not end in time. */
  async #untilOver(transactionalId: string, timeoutMs: number): Promise<void> {
    const current = this.store.speculative?.get(transactionalId) ?? null;
    if (current === null || !isEnding(current.state)) return;
    const waiting = this.#waiting.get(transactionalId) ?? new Set();
    this.#waiting.set(transactionalId, waiting);
    const { promise, resolve } = Promise.withResolvers<void>();
    waiting.add(resolve);
    await withTimeout(this.#context.clock, timeoutMs, promise, (): never => {
      waiting.delete(resolve);
      const text = `the previous transaction of "${transactionalId}" is still ending`;
      throw new BrokerError("CONCURRENT_TRANSACTIONS", text);
    });
  }

  // ---- Reacting to the committed state ----

  /**
   * Call this after each committed change. By then the state may have changed again, so it may be called more
   * than once for one state, and not at all for others.
   */
  #follow(transactionalId: string): void {
    if (!this.store.isLoaded) return;
    const current = this.store.committed.get(transactionalId);
    if (current !== null && isEnding(current.state)) {
      this.#endTimeout(transactionalId);
      this.#writeMarkers(current);
      return;
    }
    // This also applies if the next transaction has begun, because both changes may be committed together.
    this.#wake(transactionalId);
    if (current?.state === "Ongoing") {
      this.#startTimeout(current);
      return;
    }
    this.#endTimeout(transactionalId);
    if (current === null) this.#forgetTimeout(transactionalId);
  }

  /**
   * If the markers of the id's previous transaction are written but `#complete` has not resumed yet, it will
   * follow the state again when it does.
   */
  #writeMarkers(transaction: Transaction): void {
    const { transactionalId, producerId, producerEpoch, partitions, state, version } = transaction;
    if (this.#ending.has(transactionalId)) return;
    const marker = {
      producerId,
      producerEpoch,
      coordinatorEpoch: this.store.leaderEpoch,
      isCommit: state === "PrepareCommit",
      raisesEpoch: version >= 2,
    };
    const onWritten = (): void => void this.#complete(transactionalId);
    const ending = this.#context.markers.send(transactionalId, marker, partitions, onWritten);
    this.#ending.set(transactionalId, ending);
  }

  async #complete(transactionalId: string): Promise<void> {
    try {
      const completed = this.store.propose((transactions, { wallMs }) => {
        const current = transactions.get(transactionalId)!;
        return {
          records: [{ transactionalId, transaction: complete(current, wallMs) }],
          reply: current.state,
        };
      });
      // The next transaction follows in the log, so it need not wait until this record is committed.
      this.#wake(transactionalId);
      const state = await completed;
      this.#context.metrics.ended(state === "PrepareCommit" ? "committed" : "aborted");
      this.#ending.delete(transactionalId);
      this.#follow(transactionalId);
    } catch (error) {
      this.#retry(error, () => void this.#complete(transactionalId));
    }
  }

  #retry(error: unknown, run: () => void): void {
    if (!(error instanceof BrokerError)) throw error;
    this.#context.clock.after(retryMs, () => {
      if (this.store.isLoaded) run();
    });
  }

  #wake(transactionalId: string): void {
    const waiting = this.#waiting.get(transactionalId);
    if (waiting === undefined) return;
    this.#waiting.delete(transactionalId);
    for (const resolve of waiting) resolve();
  }

  #unload(): void {
    for (const ending of this.#ending.values()) ending.isDropped = true;
    this.#ending.clear();
    for (const transactionalId of [...this.#timeoutsById.keys()]) this.#forgetTimeout(transactionalId);
    // The waiting requests wake up and find that this broker does not coordinate the id.
    for (const transactionalId of [...this.#waiting.keys()]) this.#wake(transactionalId);
  }

  // ---- Time ----

  get hasDeadlines(): boolean {
    return !this.#timeouts.isEmpty;
  }

  tick(): void {
    for (;;) {
      const due = this.#timeouts.takeDue(this.#context.pacedClock.nowMs);
      if (due === null) return;
      this.#abortLate(due);
    }
  }

  #startTimeout({ transactionalId, startedAtMs, timeoutMs }: Transaction): void {
    const known = this.#timeoutsById.get(transactionalId);
    if (known !== undefined && known.dueMs < Number.POSITIVE_INFINITY && known.startedAtMs === startedAtMs)
      return;
    const { clock, pacedClock } = this.#context;
    // After a load, the wall clock may have been adjusted, or the timestamp may come from another broker.
    const leftMs = Math.min(timeoutMs, Math.max(0, startedAtMs + timeoutMs - clock.wallMs()));
    const timeout = known ?? { transactionalId, startedAtMs, dueMs: 0 };
    timeout.startedAtMs = startedAtMs;
    timeout.dueMs = pacedClock.nowMs + leftMs;
    this.#timeoutsById.set(transactionalId, timeout);
    this.#timeouts.schedule(timeout);
    pacedClock.run();
  }

  #endTimeout(transactionalId: string): void {
    const timeout = this.#timeoutsById.get(transactionalId);
    if (timeout !== undefined) timeout.dueMs = Number.POSITIVE_INFINITY;
  }

  #forgetTimeout(transactionalId: string): void {
    const timeout = this.#timeoutsById.get(transactionalId);
    if (timeout === undefined) return;
    this.#timeoutsById.delete(transactionalId);
    this.#timeouts.remove(timeout);
  }

  #abortLate(timeout: Timeout): void {
    const { transactionalId, startedAtMs, dueMs } = timeout;
    // The transaction has ended meanwhile, and there may be another one.
    if (dueMs > this.#context.pacedClock.nowMs) return;
    const aborted = this.#change(transactionalId, (current, nowMs) => {
      const isSame = current?.state === "Ongoing" && current.startedAtMs === startedAtMs;
      const transaction = isSame ? abortKeepingProducer(current, nowMs) : null;
      return { record: transaction && { transactionalId, transaction }, reply: isSame };
    });
    aborted.then(
      (isAborted) => {
        if (!isAborted) return;
        this.#context.metrics.timedOut();
        this.#context.log.info(
          { transactionalId },
          "a transaction was aborted: it took longer than its timeout",
        );
      },
      (error: unknown) => this.#retry(error, () => this.#abortLate(timeout)),
    );
  }

  /** Removes ids that have long been unused. Resolves after the last one, or when the leadership ends. */
  async expire(): Promise<void> {
    const { clock, expirationMs, log } = this.#context;
    const isExpired = (one: Transaction | null, nowMs: number): boolean =>
      one !== null && hasExpired(one, nowMs, expirationMs);
    const found = [...this.store.committed.values()].filter((one) => isExpired(one, clock.wallMs()));
    for (let from = 0; from < found.length; from += expiredPerBatch) {
      const ids = found.slice(from, from + expiredPerBatch).map(({ transactionalId }) => transactionalId);
      try {
        const count = await this.store.propose((transactions, { wallMs }) => {
          // A request may have used an id since.
          const expired = ids.filter((id) => isExpired(transactions.get(id), wallMs));
          const records = expired.map((transactionalId) => ({ transactionalId, transaction: null }));
          return { records, reply: records.length };
        });
        if (count > 0) log.info({ partition: this.store.partition, ids: count }, "transactional ids expired");
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        return;
      }
      for (const transactionalId of ids) this.#follow(transactionalId);
    }
  }
}

interface Refusal {
  readonly next: null;
  readonly reply: { readonly kind: "refused"; readonly error: BrokerError };
}

function orRefusal<T>(decide: () => T): T | Refusal {
  try {
    return decide();
  } catch (error) {
    if (error instanceof BrokerError) return { next: null, reply: { kind: "refused", error } };
    throw error;
  }
}
