// core: how far the disk of a log directory is behind: bytes that were appended and are not on stable
// storage.
//
// A kernel that is not asked to sync gathers gigabytes of them, and then makes every write wait for the disk.
// So the logs are synced once enough has gathered, even if no producer waits for it, and a disk that still
// falls behind slows the producers down:
//
//     backlog, in rounds of syncs   0 ----------- 2 ----------------------------- 4 -------
//     the broker takes records        at any rate   at about the rate of the disk   not at all
//
// Without the middle range, producers would stall until a round ends, which can take seconds.
//
// Few large rounds cost less CPU than many small ones, but any other fsync on the disk waits behind them. So
// rounds are large only while nobody waits for a sync in this directory. Even then they take a fraction of a
// second, because a round of gigabytes also blocks the writes to its files, for seconds.
import type { MemoryShare } from "../../../base/memory-budget.ts";
import type { Timer } from "../../../base/ports/clock.ts";

const MiB = 1024 * 1024;
/** Bytes to accumulate per log, so that the fixed cost of its sync is small in comparison. */
const gatheredBytesPerLog = MiB / 2;
const gatheredBytesMin = 32 * MiB;
/** The minimum for a disk that cannot write 32 MiB within `gatherMs`. */
const gatheredBytesMinOfSlowDisk = 4 * MiB;
/**
 * Even this little justifies a round if the last one was long ago. A journaling file system such as ext4
 * completes no fsync until it has written the data of all grown files, so shorter rounds mean shorter waits
 * for groups and transactions.
 */
const smallRoundBytes = 4 * MiB;
/**
 * A small round is requested only after this many times the fixed cost of syncing all logs (`syncMs` each)
 * has passed since the last round. That keeps the fixed cost to a tenth of the disk's time.
 */
const smallRoundIntervalFactor = 10;
/** A large round is what the disk writes in this time. */
const largeRoundMs = 150;
const largeRoundBytesMax = 128 * MiB;
/** Large rounds are at most this far apart, or the kernel would write the data and distort their rate. */
const largeRoundIntervalMs = 1_000;
/** Longer than the interval at which consumers, Streams and Connect commit by default. */
const awaitedForMs = 120_000;
/** A round that syncs less than this is too short to show how fast the disk is. */
const measuredBytesMin = 2 * MiB;
const gatherMs = 500;
/** Extra time per log, so that syncing many logs does not take up most of the disk's time. */
const gatherMsPerLog = 1;
/** How long syncing one log takes on a typical disk. */
const syncMs = 0.5;
/** A write that takes longer has waited for the disk, and the next ones may have to wait too. */
const slowWriteMs = 50;
const slowForMs = 1_000;
/**
 * The rate below which any write may block for seconds without warning: 48 MB/s, in bytes per millisecond.
 */
const slowBytesPerMs = 48_000;
/**
 * Rounds must have taken this long together before the disk counts as slow. A round also waits for the CPU,
 * and on a busy machine a single one can take 100 ms without any disk.
 */
const slowEvidenceMs = 500;
/**
 * The rate assumed before the first measurement. It is low, so that the first round does not take minutes on
 * a slow disk.
 */
const assumedBytesPerMs = 30_000;
/**
 * The disk's rate is averaged over about this many milliseconds of rounds. One short round says little,
 * because the kernel or the journal may already have written its data.
 */
const measuredMs = 5_000;
/** A thread that was busy for this share of a round has set its pace. If it is less, the disk has. */
const saturatedShare = 0.95;
/** After this long without a measurement, a disk that was slow gets another chance. */
const staleAfterMs = 10_000;
/** Throttling starts at a backlog of this many rounds, and the throttled range is equally wide. */
const throttledRounds = 2;
/** The throttled range must be larger than the burst of requests that arrives after a pause. */
const throttledBytesMin = 32 * MiB;
/** The share of the disk's rate that producers get at each end of the throttled range. */
const firstShare = 1.5;
const lastShare = 0.3;
/** A shorter pause is not worth a timer. */
const pauseMsMin = 10;

/** Concurrent syncs of several logs. */
export interface SyncRound {
  readonly ms: number;
  readonly logs: number;
  readonly bytes: number;
  /** The part of `ms` in which the round may have waited for the broker's thread instead of the disk. */
  readonly busyMs?: number;
}

interface BacklogTime {
  readonly nowMs: () => number;
  readonly after: (delayMs: number, run: () => void) => Timer;
}

interface DiskBacklogOptions<Log> extends BacklogTime {
  readonly requestSync: (log: Log) => void;
  /** Called after a sync of all logs was requested. */
  readonly onSyncOfAll?: () => void;
  /** For appends that wait in memory. All directories share it. */
  readonly memory?: MemoryShare;
}

export class DiskBacklog<Log> {
  readonly #options: DiskBacklogOptions<Log>;
  /** Logs with bytes that are not on stable storage. */
  readonly #logs = new Set<Log>();
  #bytes = 0;
  /** The part of the backlog that has not even reached the page cache. */
  #queuedBytes = 0;
  #isUpdatePlanned = false;
  /** Bytes appended since the last request to sync all logs. */
  #gatheredBytes = 0;
  /** Measurements of the last rounds. `plainMs` excludes the syncs' fixed cost and the busy thread. */
  #measured = { bytes: 0, ms: 0, plainMs: 0 };
  #measuredAtMs = 0;
  #lastRoundBytes = 0;
  /** When somebody last waited for a sync; null if that was long ago. */
  #awaitedMs: number | null = null;
  #hasLazySyncs = false;
  /** The time of the last request to sync all logs. */
  #syncRequestedMs = 0;
  readonly #throttle: AppendThrottle;
  #isClosed = false;
  /**
   * The backlog at which appends stop altogether. It shrinks only as fast as the backlog does, so that a disk
   * which turns out to be slower than measured does not stop the producers.
   */
  #fullBytes = throttledBytesMin;
  /** Until this time writes count as slow; 0 if they do not. */
  #slowUntilMs = 0;
  #listener: () => void = () => {};

  constructor(options: DiskBacklogOptions<Log>) {
    this.#options = options;
    this.#throttle = new AppendThrottle(options, () => this.#update());
  }

  /** True if the broker should accept no more records until the listener is called. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** True if a producer, a consumer or a coordinator has recently waited for a sync in this directory. */
  get isAwaited(): boolean {
    return this.#awaitedMs !== null;
  }

  noteAwaited(): void {
    this.#awaitedMs = this.nowMs();
  }

  /** Such records are meant to be durable, so they must not gather for large rounds. */
  noteLazySync(): void {
    this.#hasLazySyncs = true;
  }

  /** The listener is called whenever `isClosed` changes. */
  setListener(listener: () => void): void {
    this.#listener = listener;
  }

  appended(log: Log, bytes: number): void {
    this.#logs.add(log);
    this.#bytes += bytes;
    this.#gatheredBytes += bytes;
    if (this.#gatheredBytes >= this.#roundBytes || this.#isSmallRoundDue()) this.requestSyncOfAll();
    const { from, width } = this.#throttledRange;
    this.#fullBytes = Math.max(this.#fullBytes, from + width);
    if (this.#isOutOfMemory) this.#update();
    if (this.#bytes < from) return;
    const share = firstShare + (lastShare - firstShare) * Math.min(1, (this.#bytes - from) / width);
    this.#throttle.add(bytes / (share * this.#bytesPerMs));
    // The intake must not open here, because the listener would start other appends in the middle of this
    // one.
    if (this.#isFull) this.#update();
  }

  /**
   * Called when these bytes are on stable storage, the disk is full, or their log was deleted. `isAll` is
   * true if the log has no other unsynced bytes.
   */
  settled(log: Log, bytes: number, isAll: boolean): void {
    if (isAll) this.#logs.delete(log);
    this.#bytes = Math.max(0, this.#bytes - bytes);
    const { from, width } = this.#throttledRange;
    this.#fullBytes = Math.min(this.#fullBytes, this.#bytes + width);
    if (this.#bytes < from) this.#throttle.clear();
    this.#update();
  }

  roundEnded(round: SyncRound): void {
    this.#measure(round);
    if (this.#awaitedMs !== null && this.nowMs() - this.#awaitedMs >= awaitedForMs) this.#awaitedMs = null;
    // While producers are paused, no append would request a sync for the data that arrived during the round.
    if (this.#isClosed) this.requestSyncOfAll();
  }

  /** The directory has failed: nothing will be synced, and no producer should wait for it. */
  giveUp(): void {
    this.#logs.clear();
    this.#bytes = 0;
    this.#gatheredBytes = 0;
    this.#throttle.clear();
    this.#update();
  }

  // ---- Write pacing for segment files ----

  /** Writes may have to wait for the disk, so they should not run on the main thread. */
  get isSlow(): boolean {
    if (this.#isFull || this.#isMeasuredSlow) return true;
    return this.#slowUntilMs > 0 && this.#isStillSlow();
  }

  /**
   * One bad measurement must not last forever. With a small backlog no round would correct it, and the kernel
   * has no reason to block a write.
   */
  get #isMeasuredSlow(): boolean {
    if (this.#measured.plainMs < slowEvidenceMs || this.#plainBytesPerMs >= slowBytesPerMs) return false;
    return this.#bytes >= smallRoundBytes * 2 || this.nowMs() - this.#measuredAtMs < staleAfterMs;
  }

  /** Reads the clock only after a slow write, since every append comes here. */
  #isStillSlow(): boolean {
    if (this.nowMs() >= this.#slowUntilMs) this.#slowUntilMs = 0;
    return this.#slowUntilMs > 0;
  }

  nowMs(): number {
    return this.#options.nowMs();
  }

  /** A write on the main thread took this long. */
  tookMs(ms: number): void {
    if (ms > slowWriteMs) this.#slowUntilMs = this.nowMs() + slowForMs;
  }

  /**
   * A write on the thread pool failed. The next sync of its log retries it, or finds that the disk has
   * failed.
   */
  writeFailed(): void {
    this.requestSyncOfAll();
  }

  queued(bytes: number): void {
    this.#queuedBytes += bytes;
    this.#options.memory?.add(bytes);
    if (bytes >= 0 || !this.#isClosed || this.#isUpdatePlanned) return;
    // The intake opens in a turn of its own, because the listener starts other appends.
    this.#isUpdatePlanned = true;
    this.#options.after(0, () => {
      this.#isUpdatePlanned = false;
      this.#update();
    });
  }

  requestSyncOfAll(): void {
    this.#gatheredBytes = 0;
    this.#syncRequestedMs = this.nowMs();
    for (const log of this.#logs) this.#options.requestSync(log);
    this.#options.onSyncOfAll?.();
  }

  // ---- Internals ----

  #isSmallRoundDue(): boolean {
    if (this.#gatheredBytes < smallRoundBytes) return false;
    const intervalMs = smallRoundIntervalFactor * syncMs * this.#logs.size;
    const leastMs = this.isAwaited || !this.#isMeasured ? 0 : largeRoundIntervalMs;
    return this.nowMs() - this.#syncRequestedMs >= Math.max(intervalMs, leastMs);
  }

  #measure({ bytes, ms, logs, busyMs = 0 }: SyncRound): void {
    if (bytes < measuredBytesMin) return;
    const isStale = this.nowMs() - ms - this.#measuredAtMs >= staleAfterMs;
    const earlier = isStale ? 0 : Math.exp(-ms / measuredMs);
    this.#measuredAtMs = this.nowMs();
    this.#lastRoundBytes = bytes;
    // A thread that never rests must not look like a slow disk. Such a disk loses its journal, and syncing
    // every log instead would keep the thread even busier.
    const plainMs = Math.max(1, ms / 10, busyMs > saturatedShare * ms ? 0 : ms - syncMs * logs);
    this.#measured = {
      bytes: earlier * this.#measured.bytes + bytes,
      ms: earlier * this.#measured.ms + Math.max(1, ms),
      plainMs: earlier * this.#measured.plainMs + plainMs,
    };
  }

  get #isMeasured(): boolean {
    return this.#measured.bytes > 0;
  }

  get #bytesPerMs(): number {
    return this.#isMeasured ? this.#measured.bytes / this.#measured.ms : assumedBytesPerMs;
  }

  get #plainBytesPerMs(): number {
    return this.#isMeasured ? this.#measured.bytes / this.#measured.plainMs : assumedBytesPerMs;
  }

  /** The number of bytes that justifies a round of syncs. */
  get #roundBytes(): number {
    const wanted = Math.max(gatheredBytesMin, gatheredBytesPerLog * this.#logs.size);
    const ms = gatherMs + gatherMsPerLog * this.#logs.size;
    return Math.max(
      gatheredBytesMinOfSlowDisk,
      Math.min(wanted, this.#bytesPerMs * ms),
      this.#largeRoundBytes,
    );
  }

  /** It grows step by step, because the rate of a small round may be that of a cache. */
  get #largeRoundBytes(): number {
    if (this.isAwaited || this.#hasLazySyncs) return 0;
    return Math.min(this.#bytesPerMs * largeRoundMs, 2 * this.#lastRoundBytes, largeRoundBytesMax);
  }

  get #throttledRange(): { from: number; width: number } {
    const from = throttledRounds * this.#roundBytes;
    return { from, width: Math.max(from, throttledBytesMin) };
  }

  get #isFull(): boolean {
    return this.#bytes >= this.#fullBytes;
  }

  /** Writes that a full disk has refused stay queued, but are settled: producers must get their error. */
  get #isOutOfMemory(): boolean {
    return this.#queuedBytes > 0 && this.#bytes > 0 && (this.#options.memory?.free ?? 0) < 0;
  }

  #update(): void {
    const isClosed = this.#isFull || this.#isOutOfMemory || this.#throttle.isPaused;
    if (isClosed === this.#isClosed) return;
    this.#isClosed = isClosed;
    this.#listener();
  }
}

/** Pauses appends until the time that the earlier ones should have taken has passed. */
class AppendThrottle {
  isPaused = false;
  readonly #time: BacklogTime;
  readonly #onChange: () => void;
  #untilMs = 0;
  #timer: Timer | null = null;

  constructor(time: BacklogTime, onChange: () => void) {
    this.#time = time;
    this.#onChange = onChange;
  }

  /** Adds the time that an append should have taken. */
  add(ms: number): void {
    const nowMs = this.#time.nowMs();
    this.#untilMs = Math.max(this.#untilMs, nowMs) + ms;
    // The pause begins in a later turn, so that every producer that waited in the last one is served first.
    if (this.#untilMs - nowMs >= pauseMsMin) this.#timer ??= this.#time.after(0, () => this.#pause());
  }

  clear(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#untilMs = 0;
    this.isPaused = false;
  }

  #pause(): void {
    this.isPaused = true;
    this.#timer = this.#time.after(Math.max(0, this.#untilMs - this.#time.nowMs()), () => {
      this.#timer = null;
      this.isPaused = false;
      this.#onChange();
    });
    this.#onChange();
  }
}
