// core: when a log directory leaves its logs unsynced for a few seconds, so that a burst of records does not
// compete with their syncs for the CPU.
//
// A burst ends in one long round, and any other fsync on the disk waits behind that round: hundreds of
// milliseconds instead of one. So there are no bursts in a directory where somebody has recently waited for a
// sync. And a load gets only one, at its beginning, since no disk gets faster by being asked later.
import type { Timer } from "../../../base/ports/clock.ts";

const MiB = 1024 * 1024;
/** A burst is at most what the disk writes in this time. */
const diskMsMax = 2_500;
const durationMsMax = 10_000;
/** Linux starts to write at a tenth of the memory, and to block writers soon after. */
const memoryShare = 1 / 20;
/** Longer than the interval at which consumers, Streams and Connect commit by default. */
const awaitedForMs = 120_000;
/** A load has ended if the logs were not synced for this long. */
const quietMs = 1_000;
/** The disk's rate is known once this much has been measured. */
const measuredBytesMin = 64 * MiB;
/** The rate is averaged over about this many milliseconds of rounds. */
const measuredMs = 5_000;

interface BurstOptions {
  readonly nowMs: () => number;
  readonly after: (delayMs: number, run: () => void) => Timer;
  /** Zero allows no bursts. */
  readonly memoryBytes: number;
  /** The time of a burst is over. */
  readonly onTimeout: () => void;
}

export class Bursts {
  readonly #options: BurstOptions;
  /** Null between bursts. */
  #current: { readonly bytesMax: number; readonly timer: Timer } | null = null;
  /** True once the present load has had its burst. */
  #isSpent = false;
  #awaitedMs = Number.NEGATIVE_INFINITY;
  #busyMs = Number.NEGATIVE_INFINITY;
  /** True if the data of the next round is so recent that the kernel cannot have written it already. */
  #isFresh = false;
  #measured = { bytes: 0, ms: 0 };

  constructor(options: BurstOptions) {
    this.#options = options;
  }

  get isOn(): boolean {
    return this.#current !== null;
  }

  /** True if a producer, a consumer or a coordinator has recently waited for a sync. */
  get isAwaited(): boolean {
    return this.#options.nowMs() - this.#awaitedMs < awaitedForMs;
  }

  noteAwaited(): void {
    this.#awaitedMs = this.#options.nowMs();
  }

  /** True if a burst is on, and this backlog is still within it. */
  holds(bytes: number): boolean {
    return this.#current !== null && bytes < this.#current.bytesMax;
  }

  /** Called when a round is due. Returns true if a burst begins instead. */
  tryBegin(): boolean {
    const { nowMs, after, memoryBytes, onTimeout } = this.#options;
    this.#isFresh = nowMs() - this.#busyMs < quietMs;
    this.#busyMs = nowMs();
    if (!this.#isFresh) this.#isSpent = false;
    const { bytes, ms } = this.#measured;
    if (this.#isSpent || bytes < measuredBytesMin || this.isAwaited) return false;
    const bytesMax = Math.min((bytes / ms) * diskMsMax, memoryBytes * memoryShare);
    if (bytesMax < measuredBytesMin) return false;
    this.#isSpent = true;
    this.#current = { bytesMax, timer: after(durationMsMax, onTimeout) };
    return true;
  }

  end(): void {
    this.#current?.timer.cancel();
    this.#current = null;
    this.#busyMs = this.#options.nowMs();
    this.#isFresh = true;
  }

  /** Nothing of the burst is left to sync, so another may follow at once. */
  cancel(): void {
    if (this.#current === null) return;
    this.end();
    this.#isSpent = false;
  }

  roundEnded(round: { readonly bytes: number; readonly ms: number }): void {
    if (!this.#isFresh) return;
    this.#busyMs = this.#options.nowMs();
    const earlier = Math.exp(-round.ms / measuredMs);
    const { bytes, ms } = this.#measured;
    this.#measured = { bytes: earlier * bytes + round.bytes, ms: earlier * ms + Math.max(1, round.ms) };
  }
}
