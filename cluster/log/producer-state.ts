// core: each producer's latest batches in one log, for detecting duplicates, and its open transaction.
//
// Sources: KIP-98, KIP-890; Kafka's ProducerStateEntry, ProducerAppendInfo and ProducerStateManager
import { limits } from "../../base/limits.ts";
import { batch } from "../../proto/batch/header.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { TransactionEnd } from "../../proto/peer/peer-api.ts";
import {
  type EndedTransaction,
  markerOf,
  type TransactionMarker,
  UnstableTransactions,
} from "./open-transactions.ts";
import type { MarkerCheck, ProducerStatus, SequenceCheck } from "./replica-log.ts";

/** Batches remembered per producer, which may have five in flight. */
export const batchesRemembered = 5;
/** Sequence numbers wrap around after 2^31 - 1. */
export const sequences = 0x8000_0000;

export interface WrittenBatch {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly lastOffset: number;
  readonly offsetDelta: number;
  readonly timestamp: number;
}

export interface ProducerEntry {
  epoch: number;
  /** True if a marker has raised the epoch, so the producer restarts at sequence 0. */
  isEpochNew: boolean;
  /** The coordinator epoch of the last marker; -1 if none is known. */
  coordinatorEpoch: number;
  /** The offset of the last marker; -1 if none is known. */
  markerOffset: number;
  /** Oldest first. */
  batches: WrittenBatch[];
  lastSeenMs: number;
}

export class ProducerState {
  readonly transactions: UnstableTransactions;
  readonly #entries: Map<number, ProducerEntry>;

  constructor(entries = new Map<number, ProducerEntry>(), transactions = new UnstableTransactions()) {
    this.#entries = entries;
    this.transactions = transactions;
  }

  /** By producer id. */
  get entries(): ReadonlyMap<number, Readonly<ProducerEntry>> {
    return this.#entries;
  }

  /** Whether the batch at `at` can be appended. Changes nothing. */
  check(bytes: Uint8Array, at: number, followsFailure = false): SequenceCheck {
    const id = batch.producerId(bytes, at);
    if (id < 0) return { kind: "append" };
    const epoch = batch.producerEpoch(bytes, at);
    const first = batch.baseSequence(bytes, at);
    const last = lastSequenceOf(bytes, at);
    const known = this.#entries.get(id);
    if (known === undefined) return withoutHistory(id, followsFailure);
    if (epoch < known.epoch) {
      const message = `producer ${id}: epoch ${known.epoch} has written since and fences epoch ${epoch}`;
      return { kind: "refuse", errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, message };
    }
    // Use the last match: a leader whose log restarted above deleted records may have written the batch
    // twice.
    const isSame = (one: WrittenBatch): boolean => one.firstSequence === first && one.lastSequence === last;
    const same = epoch > known.epoch ? undefined : known.batches.findLast(isSame);
    if (same !== undefined) {
      const { lastOffset, offsetDelta, timestamp } = same;
      return { kind: "duplicate", baseOffset: lastOffset - offsetDelta, lastOffset, timestamp };
    }
    // A later epoch would block the marker, which would then look outdated.
    const isPart = batch.isTransactional(bytes, at) && epoch === known.epoch;
    if (this.transactions.open.has(id) && !isPart) {
      const message = `producer ${id} has an open transaction in epoch ${known.epoch}, without this batch`;
      return { kind: "refuse", errorCode: ErrorCode.INVALID_TXN_STATE, message };
    }
    if (epoch > known.epoch || (known.isEpochNew && known.batches.length === 0)) {
      if (first === 0) return { kind: "append" };
      const message = `producer ${id} starts epoch ${epoch} with sequence ${first}; it should start with 0`;
      return { kind: "refuse", errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, message };
    }
    if (known.batches.length === 0) return withoutHistory(id, followsFailure);
    const expected = (known.batches.at(-1)!.lastSequence + 1) % sequences;
    if (first === expected) return { kind: "append" };
    const message = `producer ${id} epoch ${epoch} sent sequence ${first}; ${expected} should come next`;
    return { kind: "refuse", errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, message };
  }

  hasOpenTransaction(producerId: number, producerEpoch: number): boolean {
    return this.transactions.open.has(producerId) && this.#entries.get(producerId)?.epoch === producerEpoch;
  }

  checkMarker({ producerId, producerEpoch, coordinatorEpoch, raisesEpoch }: TransactionEnd): MarkerCheck {
    const known = this.#entries.get(producerId);
    if (known === undefined) return { kind: "append" };
    if (coordinatorEpoch < known.coordinatorEpoch) {
      const message = `coordinator epoch ${known.coordinatorEpoch} has ended transactions since`;
      return { kind: "refuse", errorCode: ErrorCode.TRANSACTION_COORDINATOR_FENCED, message };
    }
    const isOpen = this.transactions.open.has(producerId);
    if (producerEpoch < known.epoch || (raisesEpoch && isOpen && producerEpoch === known.epoch)) {
      const message = `producer ${producerId} has written in epoch ${known.epoch} since ${producerEpoch}`;
      return { kind: "refuse", errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, message };
    }
    return !isOpen && producerEpoch === known.epoch && raisesEpoch ? { kind: "written" } : { kind: "append" };
  }

  statuses(): ProducerStatus[] {
    return [...this.#entries].map(([producerId, { epoch, batches, coordinatorEpoch }]) => ({
      producerId,
      producerEpoch: epoch,
      lastSequence: batches.at(-1)?.lastSequence ?? -1,
      lastTimestamp: batches.at(-1)?.timestamp ?? -1,
      coordinatorEpoch,
      transactionStart: this.transactions.open.firstOffsetOf(producerId),
    }));
  }

  /**
   * Adds a batch that was appended, with its offsets set. `seenMs` (unix ms) is when this process saw it.
   * Record timestamps are arbitrary, and do not show whether the producer is still active. The header is
   * enough, except that a control batch must be whole if its `marker` is not given. Returns the transaction
   * that the batch ends.
   */
  append(
    bytes: Uint8Array,
    at: number,
    seenMs: number,
    marker?: TransactionMarker | null,
  ): EndedTransaction | null {
    const id = batch.producerId(bytes, at);
    if (id < 0) return null;
    const end = marker === undefined ? markerOf(bytes, at) : marker;
    const epoch = batch.producerEpoch(bytes, at);
    let entry = this.#entries.get(id);
    if (entry === undefined || epoch > entry.epoch) {
      const { coordinatorEpoch = -1, markerOffset = -1 } = entry ?? {};
      const isEpochNew = entry !== undefined && end !== null;
      entry = { epoch, isEpochNew, coordinatorEpoch, markerOffset, batches: [], lastSeenMs: seenMs };
      this.#entries.delete(id);
      this.#entries.set(id, entry);
      this.#enforceLimit();
    }
    entry.lastSeenMs = Math.max(entry.lastSeenMs, seenMs);
    if (end !== null) {
      entry.coordinatorEpoch = Math.max(entry.coordinatorEpoch, end.coordinatorEpoch);
      entry.markerOffset = batch.baseOffset(bytes, at);
    }
    const ended = this.transactions.note(bytes, at, end);
    // Markers have no sequence numbers, and neither have offsets that a group coordinator writes.
    if (batch.baseSequence(bytes, at) < 0) return ended;
    const written = {
      firstSequence: batch.baseSequence(bytes, at),
      lastSequence: lastSequenceOf(bytes, at),
      lastOffset: batch.lastOffset(bytes, at),
      offsetDelta: batch.lastOffsetDelta(bytes, at),
      timestamp: batch.maxTimestamp(bytes, at),
    };
    // A first `push` would reserve room for 17 batches, and most short-lived producers write only one.
    if (entry.batches.length === 0) entry.batches = [written];
    else if (entry.batches.push(written) > batchesRemembered) entry.batches.shift();
    return ended;
  }

  /**
   * Producers seen since `sinceMs` (unix ms). `lastOffset` is the offset of their last batch with a sequence
   * number, or else of their last marker; -1 if unknown.
   */
  activeSince(sinceMs: number): { id: number; epoch: number; lastOffset: number }[] {
    const found: { id: number; epoch: number; lastOffset: number }[] = [];
    for (const [id, { epoch, batches, markerOffset, lastSeenMs }] of this.#entries)
      if (lastSeenMs >= sinceMs)
        found.push({ id, epoch, lastOffset: batches.at(-1)?.lastOffset ?? markerOffset });
    return found;
  }

  /**
   * What a log that begins at `offset` cannot learn from its own batches. It omits transactions, because
   * tiered storage takes records only after their transaction has ended.
   */
  below(offset: number): ProducerState {
    const entries = new Map<number, ProducerEntry>();
    for (const [id, entry] of this.#entries) {
      const batches = entry.batches.filter(({ lastOffset }) => lastOffset < offset);
      const markerOffset = entry.markerOffset < offset ? entry.markerOffset : -1;
      if (batches.length > 0 || lastOffsetOf(entry) < offset)
        entries.set(id, { ...entry, batches, markerOffset });
    }
    return new ProducerState(entries);
  }

  /** The offset after the last batch of those producers that were last seen before `beforeMs` (unix ms). */
  endOfIdle(beforeMs: number): number {
    let end = 0;
    for (const entry of this.#entries.values())
      if (entry.lastSeenMs < beforeMs) end = Math.max(end, lastOffsetOf(entry) + 1);
    return end;
  }

  /** Forgets the producers that have written nothing from `end` on, unless they have an open transaction. */
  expire(end: number): void {
    if (end === 0) return;
    for (const [id, entry] of this.#entries)
      if (lastOffsetOf(entry) < end && !this.transactions.open.has(id)) this.#entries.delete(id);
  }

  /**
   * Forgets the oldest producer when there are too many. Its next batch then counts as that of a new
   * producer.
   */
  #enforceLimit(): void {
    if (this.#entries.size <= limits.producersPerPartitionMax) return;
    for (const id of this.#entries.keys()) {
      if (this.transactions.open.has(id)) continue;
      this.#entries.delete(id);
      return;
    }
  }
}

/** Any sequence number may come first, unless a gap is likely. Every client retries after this error. */
function withoutHistory(id: number, followsFailure: boolean): SequenceCheck {
  if (!followsFailure) return { kind: "append" };
  const message = `an earlier batch of producer ${id} failed, and must be stored first`;
  return { kind: "refuse", errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, message };
}

function lastOffsetOf({ batches, markerOffset }: ProducerEntry): number {
  return Math.max(markerOffset, batches.at(-1)?.lastOffset ?? -1);
}

function lastSequenceOf(bytes: Uint8Array, at: number): number {
  return (batch.baseSequence(bytes, at) + batch.lastOffsetDelta(bytes, at)) % sequences;
}
