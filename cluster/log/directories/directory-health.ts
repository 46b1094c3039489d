// core: whether a log directory accepts writes. It may have failed, be full, or have only its reserve left.
// The first failed write or fsync ends its use for this process. A full disk does not: writes are refused
// until there is room again.
import { DiskError, isOutOfDescriptors } from "../../../base/disk-error.ts";
import type { Disk } from "../../../base/ports/disk.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { Metrics } from "../../../base/ports/metrics.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { bytesLeftFree, type ReserveUser } from "./disk-reserve.ts";

/**
 * The disk has no room for an append. Clients get KAFKA_STORAGE_ERROR and retry. Unlike after other storage
 * errors, the log, the replica and the directory remain in use.
 */
export class DiskFullError extends BrokerError {
  constructor(message: string) {
    super("KAFKA_STORAGE_ERROR", message);
    this.name = "DiskFullError";
  }
}

/** A log cannot be opened yet. Retried after a moment, like DiskFullError. */
export class LogNotReadyError extends BrokerError {
  constructor(name: string, why: string) {
    super("KAFKA_STORAGE_ERROR", `log ${name}: ${why}`);
    this.name = "LogNotReadyError";
  }
}

interface HealthOptions {
  readonly path: string;
  readonly log: Log;
  readonly metrics: Metrics;
  nowMs(): number;
  onFailed(reason: string): void;
  halt(reason: string): never;
}

/** Every refusal is counted, but only one per interval is logged. */
const logEveryMs = 10_000;

/** A write that was refused for lack of room. */
export interface Refusal {
  readonly what: string;
  readonly atMs: number;
  /** The size of the refused append, if there was no room for that. */
  readonly bytes?: number | undefined;
}

export class DirectoryHealth {
  readonly #options: HealthOptions;
  #failure: string | null = null;
  #loggedMs = Number.NEGATIVE_INFINITY;
  #lastRefusal: Refusal | null = null;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** Null while the directory works. */
  get failure(): string | null {
    return this.#failure;
  }

  get lastRefusal(): Refusal | null {
    return this.#lastRefusal;
  }

  /** Throws BrokerError KAFKA_STORAGE_ERROR if the directory has failed. */
  check(): void {
    if (this.#failure !== null) throw this.#errorOf(this.#failure);
  }

  /**
   * Marks the directory as failed, and returns the error to throw. If the process cannot open a file even
   * after closing all others, it exits instead: the disk is fine, but a change to a log may be half done.
   */
  failed(error: DiskError): BrokerError {
    if (isOutOfDescriptors(error))
      this.#options.halt(`out of file descriptors (${error.message}); raise ulimit -n or fs.file-max`);
    this.fail(error.message);
    return this.#errorOf(error.message);
  }

  #errorOf(reason: string): BrokerError {
    return new BrokerError(
      "KAFKA_STORAGE_ERROR",
      `log directory ${this.#options.path} has failed: ${reason}`,
    );
  }

  fail(reason: string): void {
    if (this.#failure !== null) return;
    this.#failure = reason;
    const { log, path, onFailed } = this.#options;
    log.error({ directory: path, reason }, "log directory failed; this process stops using it");
    onFailed(reason);
  }

  /** Returns the error to throw. The directory remains in use. */
  full(what: string, bytes?: number): DiskFullError {
    const { path, log, metrics, nowMs } = this.#options;
    metrics.counter("ottla_log_disk_full_refusals_total", "Writes refused because a disk had no room").add(1);
    this.#lastRefusal = { what, atMs: nowMs(), bytes: bytes ?? this.#lastRefusal?.bytes };
    const text = `the disk of log directory ${path} is full, nothing was written: ${what}`;
    if (nowMs() - this.#loggedMs > logEveryMs) {
      this.#loggedMs = nowMs();
      log.error({ directory: path }, `${text}. Writes resume once there is space`);
    }
    return new DiskFullError(text);
  }
}

interface DiskRoomOptions {
  freeBytes(): number;
  nowMs(): number;
  /** Producers must leave this much free. disk-reserve.ts describes who may use it. */
  reserveBytes: number;
}

/** Short, because a leader that notices a full disk late accepts records that its followers refuse. */
const freshForMs = 100;

/**
 * Tracks how much space the disk has for records. It queries the file system only when the last result is
 * stale or half of that space has been used. Other processes may fill the disk in between, so a write can
 * still find it full.
 */
export class DiskRoom {
  readonly #options: DiskRoomOptions;
  #freeBytes = 0;
  #usedBytes = 0;
  #queriedMs = Number.NEGATIVE_INFINITY;

  constructor(options: DiskRoomOptions) {
    this.#options = options;
  }

  /**
   * Whether `bytes` more fit, counting the writer's share of the reserve. If `writer` is false, it has no
   * share.
   */
  has(bytes: number, user: ReserveUser | false): boolean {
    const reserved = bytesLeftFree(this.#options.reserveBytes, user);
    const nowMs = this.#options.nowMs();
    const isFresh =
      nowMs - this.#queriedMs < freshForMs && this.#usedBytes + bytes <= (this.#freeBytes - reserved) / 2;
    if (!isFresh) this.#query(nowMs);
    return this.#usedBytes + bytes <= this.#freeBytes - reserved;
  }

  took(bytes: number): void {
    this.#usedBytes += bytes;
  }

  /** Records that a write found the disk full, regardless of the last query. */
  wasFull(): void {
    this.#queriedMs = Number.NEGATIVE_INFINITY;
  }

  #query(nowMs: number): void {
    this.#queriedMs = nowMs;
    this.#freeBytes = this.#options.freeBytes();
    this.#usedBytes = 0;
  }
}

/** Unlimited if the file system does not report free space. A failed write then reveals that it is full. */
export function freeBytes(disk: Disk, path: string): number {
  try {
    return disk.freeBytes(path);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return Number.MAX_SAFE_INTEGER;
  }
}
