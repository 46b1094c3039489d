// core: the pacing of pull streams: when the next message is sent, when a silent stream is dropped, and how
// fast replicas that are far behind catch up.
import { limits } from "../../base/limits.ts";
import { MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";

// ---- Timers ----

/** Each end of a stream sends an empty message after this much silence. */
export const pullHeartbeatMs = 1000;
/**
 * A new high watermark or log start is sent with the partition's next records, or on its own after this time.
 * A message without records costs both ends nearly as much as one with a batch.
 */
export const offsetsDelayMs = 200;
/** Like `offsetsDelayMs`, if the follower needs them soon. */
export const awaitedOffsetsDelayMs = 5;
/** After this silence a stream is closed: the connection may be dead without being closed. */
export const pullSilenceMaxMs = 5000;
/** The assumed rate of a slow network. While a large batch is in transit, nothing else arrives. */
const slowBytesPerMs = 1_000;
const silenceWithBatchMaxMs = 120_000;

/** `pullSilenceMaxMs` for a follower whose topics allow batches of this size. */
export function silenceMaxMs(batchBytesMax: number): number {
  const batchMs = Math.min(silenceWithBatchMaxMs, batchBytesMax / slowBytesPerMs);
  return Math.max(pullSilenceMaxMs, batchMs);
}

/** The pause between attempts to open a stream grows from min to max. */
export const reconnectMinMs = 30;
export const reconnectMaxMs = 1000;
/** Pause before a partition that its leader could not serve is requested again. */
export const retryPartitionMs = 250;

// ---- Credit and batching ----

/** This many bytes are sent without lingering. */
const fullMessageBytes = 64 * 1024;
/** How long smaller amounts wait while messages are in flight. */
export const lingerMs = 1;

/**
 * What is in flight on one pull stream. The follower's acknowledgements give credit. While two messages are
 * in flight, small appends wait for the acknowledgement of the first, at most `lingerMs`: a message costs
 * both ends the same with one batch or ten, and two in flight keep both ends busy.
 */
export class PullFlow {
  #sentBytes = 0;
  #acknowledgedBytes = 0;
  /** End of the message before the last one. Until it is acknowledged, two messages are in flight. */
  #previousEnd = 0;
  #waitingBytes = 0;
  #lastSentMs = Number.NEGATIVE_INFINITY;
  readonly memory: MemoryHold;

  constructor(budget: MemoryBudget = new MemoryBudget()) {
    this.memory = new MemoryHold(budget.of.replication);
  }

  /** Bytes that the leader can send before the next acknowledgement. Stalled streams cannot take them all. */
  get credit(): number {
    const { bytes, share } = this.memory;
    return Math.max(limits.pullCreditBytesMin - bytes, Math.min(limits.pullCreditBytes - bytes, share.free));
  }

  /** Adds bytes that are waiting to be sent; Infinity if the amount is unknown. */
  addWaiting(bytes: number): void {
    this.#waitingBytes += bytes;
  }

  /** `isAll`: nothing waits after this message. */
  sent(bytes: number, options: { isAll: boolean; nowMs: number }): void {
    this.#waitingBytes = options.isAll ? 0 : Number.POSITIVE_INFINITY;
    if (bytes === 0) return;
    this.#previousEnd = this.#sentBytes;
    this.#sentBytes += bytes;
    this.memory.add(bytes);
    this.#lastSentMs = options.nowMs;
  }

  /** `receivedBytes`: all that the follower has received on this stream. */
  acknowledged(receivedBytes: number): void {
    this.#acknowledgedBytes = receivedBytes;
    this.memory.set(Math.max(0, this.#sentBytes - receivedBytes));
  }

  shouldLinger(nowMs: number): boolean {
    const areTwoInFlight = this.#previousEnd > this.#acknowledgedBytes;
    return areTwoInFlight && this.#waitingBytes < fullMessageBytes && nowMs - this.#lastSentMs < lingerMs;
  }
}

// ---- Catching up ----

/** The window over which the producers' wait is averaged. */
const windowMs = 100;
/**
 * Unused allowance is kept for this time at the current rate; more would be a burst that delays producers.
 */
const burstMs = 20;
/** Like `burstMs`, for the operator's limit. */
const limitBurstMs = 100;
/** After this long without a write, catching up is assumed to disturb no producer. */
const idleMs = 250;
/** The wait of producers that catching up may cause, as a multiple of the wait without it. */
const waitFactorMax = 1.25;
/** Shorter waits are rounded up to this many milliseconds. */
const waitMinMs = 2;
/** The fraction by which the rate grows after a window in which producers waited no longer than usual. */
const growth = 0.1;
/** The largest decrease in a window, as a multiple of `growth`. */
const shrinkMax = -2;
/** Weight of a new window in the moving averages. */
const weight = 0.1;
/** The rate is at least this multiple of what producers write, or the replica would never catch up. */
const writeRateFactor = 2;

const { catchUpBytesPerSecondMin: rateMin, catchUpBytesPerSecondStart: rateStart } = limits;
const rateMax = 2 ** 31;

/**
 * Limits the rate at which this broker sends records to replicas outside the ISR. It adapts to how
 * long producers wait on average until their records are committed: the rate grows while they wait hardly
 * longer than without catching up, and shrinks when they wait longer. Without writes there is no such limit.
 * The operator's rate (leader.replication.throttled.rate) always applies.
 *
 * The rate never falls to zero: a replica that never rejoins the ISR is worse than slow writes.
 */
export class CatchUpThrottle {
  readonly #operatorLimit: () => number;
  #bytesPerSecond: number = rateStart;
  /** Negative after a message that was larger than the allowance. */
  #allowance = 0;
  #allowanceMs = 0;
  /** Like `#allowance`, for the operator's limit. */
  #limitAllowance = 0;
  #limitAllowanceMs = 0;
  #lastWriteMs = Number.NEGATIVE_INFINITY;
  #writtenPerSecond = 0;
  /** Average wait without catching up; null before the first. */
  #normalWaitMs: number | null = null;
  // The current window.
  #windowEndMs = 0;
  #writtenBytes = 0;
  #waitedMs = 0;
  #waits = 0;
  #hasSent = false;

  /** `operatorLimit` returns the current limit in bytes a second. */
  constructor(operatorLimit: () => number = () => Number.POSITIVE_INFINITY) {
    this.#operatorLimit = operatorLimit;
  }

  get bytesPerSecond(): number {
    return this.#bytesPerSecond;
  }

  /** A producer's records were appended. */
  wrote(bytes: number, nowMs: number): void {
    this.#startWindow(nowMs);
    this.#lastWriteMs = nowMs;
    this.#writtenBytes += bytes;
  }

  /** A producer waited this long until its records were committed. */
  committed(waitedMs: number, nowMs: number): void {
    this.#startWindow(nowMs);
    this.#waitedMs += waitedMs;
    this.#waits++;
  }

  /** Records were sent to a replica that catches up. */
  sent(bytes: number): void {
    this.#hasSent = true;
    this.#allowance -= bytes;
    this.#limitAllowance -= bytes;
  }

  /** How long to wait before sending more; 0 if it can be sent now. */
  delayMs(nowMs: number): number {
    return Math.max(this.#rateDelayMs(nowMs), this.#limitDelayMs(nowMs));
  }

  #limitDelayMs(nowMs: number): number {
    const bytesPerMs = this.#operatorLimit() / 1_000;
    const passedMs = nowMs - this.#limitAllowanceMs;
    this.#limitAllowanceMs = nowMs;
    if (!Number.isFinite(bytesPerMs) || bytesPerMs > rateMax) {
      this.#limitAllowance = 0;
      return 0;
    }
    const allowance = this.#limitAllowance + passedMs * bytesPerMs;
    this.#limitAllowance = Math.min(allowance, limitBurstMs * bytesPerMs);
    return this.#limitAllowance > 0 ? 0 : Math.max(1, -this.#limitAllowance / bytesPerMs);
  }

  #rateDelayMs(nowMs: number): number {
    this.#startWindow(nowMs);
    if (nowMs - this.#lastWriteMs > idleMs) return 0;
    const bytesPerMs = this.#bytesPerSecond / 1_000;
    const gained = (nowMs - this.#allowanceMs) * bytesPerMs;
    this.#allowanceMs = nowMs;
    // After a large message the debt is at most one window.
    const kept = Math.max(this.#allowance, -windowMs * bytesPerMs);
    this.#allowance = Math.min(kept + gained, burstMs * bytesPerMs);
    return this.#allowance > 0 ? 0 : Math.max(1, (-this.#allowance / this.#bytesPerSecond) * 1_000);
  }

  #startWindow(nowMs: number): void {
    if (nowMs < this.#windowEndMs) return;
    const lengthMs = windowMs + Math.min(nowMs - this.#windowEndMs, 10 * windowMs);
    this.#writtenPerSecond += weight * ((this.#writtenBytes * 1_000) / lengthMs - this.#writtenPerSecond);
    if (this.#waits > 0) this.#adjustRate(this.#waitedMs / this.#waits);
    this.#windowEndMs = nowMs + windowMs;
    this.#writtenBytes = 0;
    this.#waitedMs = 0;
    this.#waits = 0;
    this.#hasSent = false;
  }

  #adjustRate(waitMs: number): void {
    if (!this.#hasSent) {
      const normalMs = this.#normalWaitMs;
      this.#normalWaitMs = normalMs === null ? waitMs : normalMs + weight * (waitMs - normalMs);
      return;
    }
    // If producers never wrote without catching up, the current wait counts as normal.
    const normalMs = Math.max(waitMinMs, this.#normalWaitMs ?? waitMs);
    // 1 while producers wait as long as usual, 0 at the longest allowed wait, and negative above it.
    const reserve = (waitFactorMax - waitMs / normalMs) / (waitFactorMax - 1);
    const next = this.#bytesPerSecond * (1 + growth * Math.min(1, Math.max(shrinkMax, reserve)));
    const lowest = Math.max(rateMin, writeRateFactor * this.#writtenPerSecond);
    this.#bytesPerSecond = Math.min(rateMax, Math.max(lowest, next));
  }
}
