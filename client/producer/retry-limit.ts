// core: the option `retryDelayMs`, which limits retries by their number instead of by time.
//
// Each batch has a schedule of attempts. An attempt also fails if the leader cannot be reached. A batch may
// be sent ahead of its schedule, as when there is a new leader; if that fails, it does not count. So a quick
// reaction never makes the producer give up sooner.
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { ClientError } from "../errors.ts";
import type { Batch } from "./batch.ts";
import { actionOf } from "./batch-errors.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import type { RetryDelay } from "./producer-options.ts";

/** Enough for the former leader, and for a new one that learns of its role after the client. */
const quickRetriesMax = 3;

interface RetryLimitDeps {
  readonly delayMs: RetryDelay;
  readonly maxBlockMs: number;
  /** Removes a batch that is not in flight, and reports the error. */
  readonly fail: (queue: PartitionQueue, batch: Batch, error: Error) => void;
}

export class RetryLimit {
  readonly #deps: RetryLimitDeps;
  /** Since when a queue has had no leader or no producer id. */
  #stalledSinceMs = new Map<PartitionQueue, number>();

  constructor(deps: RetryLimitDeps) {
    this.#deps = deps;
  }

  /** A batch was sent, and has failed with its `lastError`. Returns false if it is given up. */
  afterFailure(queue: PartitionQueue, batch: Batch, nowMs: number): boolean {
    // The batches behind it use up their retries too, or an outage would last longer for each of them.
    for (const other of waitingIn(queue)) this.#count(other, nowMs);
    if (this.#count(batch, nowMs)) return true;
    this.#giveUp(queue, batch);
    return false;
  }

  /** When to send a failed batch again. During a change of leader, that is `quickAtMs` at the latest. */
  retryAtMs({ lastError, sentCount, nextAttemptMs }: Batch, quickAtMs: number): number {
    const isMoving = lastError instanceof BrokerError && lastError.code === ErrorCode.NOT_LEADER_OR_FOLLOWER;
    return isMoving && sentCount <= quickRetriesMax ? Math.min(quickAtMs, nextAttemptMs) : nextAttemptMs;
  }

  afterConnectFailure(queue: PartitionQueue, error: Error, nowMs: number): void {
    for (const batch of waitingIn(queue)) {
      batch.lastError = error;
      if (!this.#count(batch, nowMs)) this.#giveUp(queue, batch);
    }
  }

  /** Call it after each metadata refresh, with the queues that cannot attempt anything. */
  afterRefresh(stalled: readonly PartitionQueue[], problem: Error | null, nowMs: number): void {
    const { maxBlockMs, fail } = this.#deps;
    const before = this.#stalledSinceMs;
    this.#stalledSinceMs = new Map(stalled.map((queue) => [queue, before.get(queue) ?? nowMs]));
    for (const [queue, sinceMs] of this.#stalledSinceMs) {
      for (const batch of waitingIn(queue)) {
        if (nowMs - Math.max(sinceMs, batch.createdAtMs) < maxBlockMs) break;
        const cause = problem ?? new ClientError("NO_LEADER", "the partition has no leader");
        const text = `${actionOf(batch)}: not sent within ${maxBlockMs} ms: ${cause.message}`;
        const { mayHaveBeenWritten } = batch;
        fail(queue, batch, new ClientError("TIMED_OUT", text, { cause, mayHaveBeenWritten }));
      }
    }
  }

  /** Returns false if the batch has no retry left. */
  #count(batch: Batch, nowMs: number): boolean {
    if (nowMs < batch.nextAttemptMs) return true;
    const delayMs = this.#deps.delayMs(batch.failures + 1);
    if (delayMs === null) return false;
    batch.failures++;
    batch.nextAttemptMs = nowMs + delayMs;
    // Later records have all their retries.
    batch.isClosed = true;
    return true;
  }

  #giveUp(queue: PartitionQueue, batch: Batch): void {
    const { lastError: cause, mayHaveBeenWritten, failures } = batch;
    const text = `${actionOf(batch)}: given up after ${failures} retries: ${cause?.message}`;
    this.#deps.fail(queue, batch, new ClientError("RETRIES_EXCEEDED", text, { cause, mayHaveBeenWritten }));
  }
}

function waitingIn(queue: PartitionQueue): Batch[] {
  return queue.batches.filter(({ connection }) => connection === null);
}
