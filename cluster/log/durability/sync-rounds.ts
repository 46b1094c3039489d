// shell: fsync in rounds. A round syncs the logs that asked for it since the last round began, several at a
// time. After a failed round the directory goes offline: an fsync that failed is never retried.
//
// Two kinds of rounds run concurrently. One is for logs whose writers wait for stable storage: the state of
// groups and transactions, and topics with the flush policy `durable`. The other is for logs that are synced
// only so that the disk does not fall behind. That is slow, and nobody should wait for it.
//
// Invariants: a log is in one round at a time.
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { SyncRound } from "./disk-backlog.ts";

/**
 * A journaling file system serves many syncs with one journal write, so a thousand logs sync much faster
 * concurrently. A round leaves some of the broker's 64 file threads free.
 */
const syncsAtOnce = 48;

export interface Syncable {
  /**
   * Resolves with the number of bytes that were waiting for it. May call `onWritten` before, when the log
   * only waits for something that it shares with others, such as a checkpoint: the next log can then be
   * synced.
   */
  syncNow(onWritten: () => void): Promise<number>;
}

interface SyncRoundsOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly path: string;
  readonly onFailed: (error: unknown) => void;
  readonly onRound: (round: SyncRound) => void;
  /** See `Host.busyMs`. */
  readonly busyMs?: () => number;
}

export class SyncRounds {
  readonly #awaited: RoundQueue;
  readonly #background: RoundQueue;
  /** Logs that requested an awaited sync while they were in a round of the other kind. */
  readonly #again = new Set<Syncable>();

  constructor(options: SyncRoundsOptions) {
    const onFailed = (error: unknown): void => {
      this.fail();
      // In a separate turn: if this handler threw, the rejection might be unhandled and end the process.
      options.clock.endOfTurn(() => options.onFailed(error));
    };
    const onSynced = (log: Syncable): void => {
      if (this.#again.delete(log)) this.#awaited.add(log);
    };
    this.#awaited = new RoundQueue({ ...options, onFailed, onSynced: () => {} });
    this.#background = new RoundQueue({ ...options, onFailed, onSynced });
  }

  /** Requests a sync that a writer is waiting for. */
  request(log: Syncable): void {
    this.#background.forget(log);
    if (this.#background.isSyncing(log)) this.#again.add(log);
    else this.#awaited.add(log);
  }

  /** Requests a sync that only keeps the disk from falling behind. */
  requestInBackground(log: Syncable): void {
    if (this.#again.has(log)) return;
    if (this.#awaited.has(log)) this.#awaited.add(log);
    else this.#background.add(log);
  }

  forget(log: Syncable): void {
    this.#awaited.forget(log);
    this.#background.forget(log);
    this.#again.delete(log);
  }

  /**
   * For how long a round has been running without completing the sync of any log. A background round counts
   * half, because it is large by design.
   */
  get stalledMs(): number {
    return Math.max(this.#awaited.slowSyncs.stalledMs, this.#background.slowSyncs.stalledMs / 2);
  }

  /** Resolves when no round runs and no log waits for one. */
  async idle(): Promise<void> {
    while (!this.#awaited.isIdle || !this.#background.isIdle) {
      await this.#background.idle();
      await this.#awaited.idle();
    }
  }

  fail(): void {
    this.#again.clear();
    this.#awaited.fail();
    this.#background.fail();
  }
}

interface RoundQueueOptions extends SyncRoundsOptions {
  readonly onSynced: (log: Syncable) => void;
}

/** Rounds of one kind, one at a time. */
class RoundQueue {
  readonly slowSyncs: SlowSyncLog;
  readonly #options: RoundQueueOptions;
  readonly #waiting = new Set<Syncable>();
  /** The logs in the running round that are not synced yet. */
  readonly #syncing = new Set<Syncable>();
  #running: Promise<void> | null = null;
  #isScheduled = false;
  #hasFailed = false;

  constructor(options: RoundQueueOptions) {
    this.#options = options;
    this.slowSyncs = new SlowSyncLog(options);
  }

  add(log: Syncable): void {
    this.#waiting.add(log);
    if (this.#isScheduled || this.#running !== null || this.#hasFailed) return;
    this.#isScheduled = true;
    this.#options.clock.endOfTurn(() => {
      this.#isScheduled = false;
      this.#begin();
    });
  }

  /** A sync that is already running continues. */
  forget(log: Syncable): void {
    this.#waiting.delete(log);
  }

  isSyncing(log: Syncable): boolean {
    return this.#syncing.has(log);
  }

  has(log: Syncable): boolean {
    return this.#waiting.has(log) || this.#syncing.has(log);
  }

  get isIdle(): boolean {
    return this.#hasFailed || (this.#running === null && this.#waiting.size === 0);
  }

  async idle(): Promise<void> {
    while (!this.isIdle) {
      if (this.#running === null) this.#begin();
      await this.#running;
    }
  }

  fail(): void {
    this.#hasFailed = true;
    this.#waiting.clear();
  }

  #begin(): void {
    if (this.#running !== null || this.#hasFailed || this.#waiting.size === 0) return;
    const { clock, onRound, onFailed, busyMs = () => 0 } = this.#options;
    const logs = [...this.#waiting];
    this.#waiting.clear();
    for (const log of logs) this.#syncing.add(log);
    const beganMs = clock.monotonicMs();
    // Further logs are begun by this thread as earlier ones end, so such a round also waits for the thread.
    const busyBeforeMs = logs.length > syncsAtOnce ? busyMs() : null;
    this.slowSyncs.began(logs.length);
    const ended = (): number => {
      this.#running = null;
      this.#syncing.clear();
      const ms = clock.monotonicMs() - beganMs;
      this.slowSyncs.ended(ms);
      return ms;
    };
    this.#running = this.#round(logs).then(
      (bytes) => {
        const busy = busyBeforeMs !== null && { busyMs: busyMs() - busyBeforeMs };
        onRound({ ms: ended(), logs: logs.length, bytes, ...busy });
        this.#begin();
      },
      (error) => {
        ended();
        onFailed(error);
      },
    );
  }

  async #round(logs: readonly Syncable[]): Promise<number> {
    let next = 0;
    let bytes = 0;
    const ends: Promise<void>[] = [];
    const sync = async (log: Syncable, onWritten: () => void): Promise<void> => {
      const synced = await log.syncNow(onWritten);
      bytes += synced;
      this.#syncing.delete(log);
      this.slowSyncs.progressed();
      this.#options.onSynced(log);
    };
    const worker = async (): Promise<void> => {
      while (next < logs.length && !this.#hasFailed) {
        const log = logs[next++]!;
        await new Promise<void>((resolve, reject) => {
          const end = sync(log, resolve);
          ends.push(end);
          end.then(resolve, reject);
        });
      }
    };
    await Promise.all(Array.from({ length: Math.min(syncsAtOnce, logs.length) }, worker));
    await Promise.all(ends);
    return bytes;
  }
}

const slowMs = 1_000;

/**
 * Logs a message when a round takes longer than a second, and another when it completes. No write in the
 * round is acknowledged meanwhile, and nothing else would explain why.
 */
export class SlowSyncLog {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #path: string;
  #timer: Timer | null = null;
  #isLogged = false;
  #beganMs = 0;
  #logs = 0;
  /** Null between rounds. */
  #progressedMs: number | null = null;

  constructor(options: { clock: Clock; log: Log; path: string }) {
    this.#clock = options.clock;
    this.#log = options.log;
    this.#path = options.path;
  }

  get stalledMs(): number {
    return this.#progressedMs === null ? 0 : this.#clock.monotonicMs() - this.#progressedMs;
  }

  progressed(): void {
    if (this.#progressedMs !== null) this.#progressedMs = this.#clock.monotonicMs();
  }

  began(logs: number): void {
    this.#beganMs = this.#progressedMs = this.#clock.monotonicMs();
    this.#logs = logs;
    this.#timer ??= this.#clock.after(slowMs, this.#check);
  }

  /** One timer serves all rounds of a second, of which there can be thousands. */
  readonly #check = (): void => {
    this.#timer = null;
    if (this.#progressedMs === null) return;
    const leftMs = this.#beganMs + slowMs - this.#clock.monotonicMs();
    if (leftMs >= 1) {
      this.#timer = this.#clock.after(leftMs, this.#check);
      return;
    }
    this.#isLogged = true;
    this.#log.warn(
      { directory: this.#path, logs: this.#logs, slowMs },
      "the disk is slow: an fsync has not finished, and writes are waiting for it",
    );
  };

  ended(ms: number): void {
    this.#progressedMs = null;
    if (!this.#isLogged) return;
    this.#isLogged = false;
    this.#log.info({ directory: this.#path, ms: Math.round(ms) }, "the slow fsync has finished");
  }
}
