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
// Without the range in the middle, producers would stand still until a round ends, which can take seconds.
import type { Timer } from "../../base/ports/clock.ts";

const MiB = 1024 * 1024;
/** For each log, so that its sync costs little beside its bytes. */
const gatheredBytesPerLog = MiB / 2;
const gatheredBytesMin = 32 * MiB;
/** The same for a disk that does not write 32 MiB in `gatherMs`. */
const gatheredBytesMinOfSlowDisk = 4 * MiB;
/**
 * So little is worth a round if the last one is long ago. A file system with a journal, such as ext4, answers
 * no fsync before it has written the data of all files that have grown: the shorter a round, the shorter is
 * the wait of groups and transactions for theirs.
 */
const smallRoundBytes = 4 * MiB;
/** The syncs themselves, without the bytes, then take at most one part of so many of the time. */
const timesOfSyncs = 10;
/** The duration of a smaller round does not show how fast the disk is. */
const measuredBytesMin = 2 * MiB;
const gatherMs = 500;
/** More for each log, so that the syncs of many logs do not take most of the disk's time. */
const gatherMsPerLog = 1;
/** The sync of a log on a normal disk. */
const syncMs = 0.5;
/** A longer write has waited for the disk, and the next ones may have to wait, too. */
const slowWriteMs = 50;
const slowForMs = 1_000;
/** On a slower disk any write may wait for seconds, without a warning. In bytes per ms: 48 MB/s. */
const slowBytesPerMs = 48_000;
/** Before the first measurement: on a slow disk the first round of syncs must not take minutes. */
const assumedBytesPerMs = 30_000;
/**
 * The rate of the disk is that of about so many ms of rounds. A short round says little: it may have found
 * its data written, by the kernel or with the journal.
 */
const measuredMs = 5_000;
/** The throttled range begins at so many rounds, and is as wide. */
const throttledRounds = 2;
/** It must be wider than the requests that arrive together after a pause. */
const throttledBytesMin = 32 * MiB;
/** What producers get of the disk's rate at the two ends of the throttled range. */
const firstShare = 1.5;
const lastShare = 0.3;
/** A shorter pause is not worth a timer. */
const pauseMsMin = 10;

/** Syncs of several logs, side by side. */
export interface SyncRound {
  readonly ms: number;
  readonly logs: number;
  readonly bytes: number;
}

interface BacklogTime {
  readonly nowMs: () => number;
  readonly after: (delayMs: number, run: () => void) => Timer;
}

interface DiskBacklogOptions<Log> extends BacklogTime {
  readonly requestSync: (log: Log) => void;
}

export class DiskBacklog<Log> {
  readonly #options: DiskBacklogOptions<Log>;
  /** Logs with bytes that are not on stable storage. */
  readonly #logs = new Set<Log>();
  #bytes = 0;
  /** Appended since all logs were asked to sync. */
  #gatheredBytes = 0;
  /** Of the last rounds. `plainMs`: without the time for the syncs themselves. */
  #measured = { bytes: 0, ms: 0, plainMs: 0 };
  /** When all logs were asked to sync. */
  #askedMs = 0;
  readonly #throttle: AppendThrottle;
  #isClosed = false;
  /** Falls only as the backlog does: a disk that turns out to be slower must not stop the producers. */
  #fullBytes = throttledBytesMin;
  /** 0: writes are not slow. */
  #slowUntilMs = 0;
  #listener: () => void = () => {};

  constructor(options: DiskBacklogOptions<Log>) {
    this.#options = options;
    this.#throttle = new AppendThrottle(options, () => this.#update());
  }

  /** The broker should take no more records until the listener is called. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Called whenever `isClosed` has changed. */
  setListener(listener: () => void): void {
    this.#listener = listener;
  }

  appended(log: Log, bytes: number): void {
    this.#logs.add(log);
    this.#bytes += bytes;
    this.#gatheredBytes += bytes;
    if (this.#gatheredBytes >= this.#roundBytes || this.#isSmallRoundDue()) this.#requestSyncOfAll();
    const { from, width } = this.#throttledRange;
    this.#fullBytes = Math.max(this.#fullBytes, from + width);
    if (this.#bytes < from) return;
    const share = firstShare + (lastShare - firstShare) * Math.min(1, (this.#bytes - from) / width);
    this.#throttle.add(bytes / (share * this.#bytesPerMs));
    // It must not open here: the listener would start other appends in the middle of this one.
    if (this.#isFull) this.#update();
  }

  /**
   * These bytes are on stable storage, the disk is full, or their log was deleted. `isAll`: no others of this
   * log are waiting.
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
    // While producers wait, no append asks for the sync of what came during the round.
    if (this.#isClosed) this.#requestSyncOfAll();
  }

  /** The directory has failed: nothing will be synced, and no producer should wait for it. */
  giveUp(): void {
    this.#logs.clear();
    this.#bytes = 0;
    this.#gatheredBytes = 0;
    this.#throttle.clear();
    this.#update();
  }

  // ---- The pace of writes, for the files of segments ----

  /** Writes may have to wait for the disk, so they should not run on the main thread. */
  get isSlow(): boolean {
    if (this.#isFull || (this.#isMeasured && this.#plainBytesPerMs < slowBytesPerMs)) return true;
    return this.#slowUntilMs > 0 && this.#isStillSlow();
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
    this.#requestSyncOfAll();
  }

  // ---- Inside ----

  #requestSyncOfAll(): void {
    this.#gatheredBytes = 0;
    this.#askedMs = this.nowMs();
    for (const log of this.#logs) this.#options.requestSync(log);
  }

  #isSmallRoundDue(): boolean {
    if (this.#gatheredBytes < smallRoundBytes) return false;
    return this.nowMs() - this.#askedMs >= timesOfSyncs * syncMs * this.#logs.size;
  }

  #measure({ bytes, ms, logs }: SyncRound): void {
    if (bytes < measuredBytesMin) return;
    const earlier = Math.exp(-ms / measuredMs);
    const plainMs = Math.max(1, ms / 10, ms - syncMs * logs);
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

  /** So much is worth a round of syncs. */
  get #roundBytes(): number {
    const wanted = Math.max(gatheredBytesMin, gatheredBytesPerLog * this.#logs.size);
    const ms = gatherMs + gatherMsPerLog * this.#logs.size;
    return Math.max(gatheredBytesMinOfSlowDisk, Math.min(wanted, this.#bytesPerMs * ms));
  }

  get #throttledRange(): { from: number; width: number } {
    const from = throttledRounds * this.#roundBytes;
    return { from, width: Math.max(from, throttledBytesMin) };
  }

  get #isFull(): boolean {
    return this.#bytes >= this.#fullBytes;
  }

  #update(): void {
    const isClosed = this.#isFull || this.#throttle.isPaused;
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

  /** An append should have taken this long. */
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
