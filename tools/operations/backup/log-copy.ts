// core: extends the stored log of one partition to where the source's ended at a cut. Whenever what is stored
// may no longer be a part of the source's history, it begins a new copy; earlier checkpoints keep the old
// one.
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { fingerprintOf, isIntact, maybeSameBatch } from "../../../proto/batch/fingerprint.ts";
import { batch } from "../../../proto/batch/header.ts";
import { verifyCrc } from "../../../proto/batch/walk.ts";
import { newLog, type Span, type StoredLog, startingAt, withSpan } from "./stored-log.ts";

export interface CopyGoal extends TopicPartition {
  readonly topicId: string;
  readonly start: number;
  readonly end: number;
  /** Unix time of the cut. */
  readonly takenMs: number;
  /** How long tombstones are sure to be kept; Infinity if the topic is not compacted. */
  readonly tombstoneMs: number;
  /** The same at the previous checkpoint. Raising it does not bring tombstones back. */
  readonly earlierTombstoneMs: number;
  /** A copy that began at this unix time or earlier is not continued. */
  readonly recopyUpToMs: number;
}

export interface CopyDeps {
  readonly codecs: Codecs;
  /** A compacted partition is not copied again for fewer added bytes than this. */
  readonly recopyBytesMin: number;
  wallMs(): number;
  /** These begin an upload, and return the object's id. */
  storeBatches(batches: Uint8Array, base: number, end: number): string;
  storePage(spans: readonly Span[]): string;
}

/**
 * truncated: the source has lost records that were stored. missed: it has deleted records before they were.
 */
type CopyEvent = "truncated" | "missed";

/** A compacted partition that changes is copied again this often, so that erased values leave the backup. */
const recopyMs = 7 * 24 * 3_600_000;

export class LogCopy {
  readonly topic: string;
  readonly partition: number;
  readonly topicId: string;
  readonly events = new Set<CopyEvent>();
  log: StoredLog;
  /**
   * True if records may have been removed since the cut, because of records or commits that came after it.
   */
  isOvertaken = false;
  readonly #goal: CopyGoal;
  readonly #deps: CopyDeps;
  /** False until the source has shown that it has the last stored batch. */
  #isChecked = false;

  constructor(goal: CopyGoal, earlier: StoredLog | undefined, deps: CopyDeps) {
    ({ topic: this.topic, partition: this.partition, topicId: this.topicId } = goal);
    this.#goal = goal;
    this.#deps = deps;
    this.log = newLog(goal.start, goal.end, goal.takenMs);
    if (earlier === undefined) return;
    const { full, addedBytes } = earlier;
    const isOutdated =
      addedBytes > Math.max(full.bytes, deps.recopyBytesMin) ||
      (addedBytes > 0 && goal.takenMs - full.takenMs > recopyMs);
    const isReplaced = full.takenMs <= goal.recopyUpToMs || (isOutdated && Number.isFinite(goal.tombstoneMs));
    if (earlier.end > goal.end) this.events.add("truncated");
    else if (earlier.end < goal.start) this.events.add("missed");
    else if (!isReplaced) this.log = startingAt(earlier, goal.start);
    this.#noteEnd();
  }

  get isDone(): boolean {
    return this.log.end >= this.#goal.end;
  }

  get fetchOffset(): number {
    return this.log.end - Number(this.#unchecked !== null);
  }

  get #unchecked(): string | null {
    return this.#isChecked || this.log.end === this.log.start ? null : this.log.lastBatch;
  }

  interrupt(): void {
    this.#isChecked = false;
  }

  skipTo(start: number): void {
    if (start > this.log.end) this.events.add("missed");
    this.isOvertaken = true;
    this.#begin(start);
  }

  /** Throws if a batch is damaged. */
  take(fetched: Uint8Array): void {
    const { codecs } = this.#deps;
    const from = this.#afterCheck(fetched);
    if (from === null) return;
    const { end: goalEnd, tombstoneMs, earlierTombstoneMs, takenMs } = this.#goal;
    let next = this.log.end;
    let last = -1;
    let hasGaps = false;
    let at = from;
    for (; at < fetched.length && next < goalEnd; at += batch.byteLength(fetched, at)) {
      const base = batch.baseOffset(fetched, at);
      hasGaps ||= base > next || !isIntact(fetched, at);
      if (base >= goalEnd) break;
      if (!verifyCrc(fetched, at, codecs))
        throw new Error(`the batch at offset ${base} is damaged; make another replica the leader`);
      next = batch.nextOffset(fetched, at);
      last = at;
    }
    this.isOvertaken ||= hasGaps;
    const nowMs = this.#deps.wallMs();
    const { spans, currentMs } = this.log;
    const mayLackTombstones = (keptMs: number): boolean => hasGaps && nowMs - currentMs > keptMs;
    if (spans.length === 0) this.log = { ...this.log, currentMs: nowMs };
    else if (currentMs < takenMs && mayLackTombstones(Math.min(tombstoneMs, earlierTombstoneMs)))
      return void this.#begin(this.#goal.start);
    // A new copy that takes longer than tombstones last would begin again forever.
    else if (mayLackTombstones(tombstoneMs)) this.log = { ...this.log, isStale: true };
    if (last >= 0) this.#store(fetched.subarray(from, at), next, fingerprintOf(fetched, last, codecs));
    // Compaction has left nothing up to the end.
    if (at < fetched.length && next < goalEnd) this.log = { ...this.log, end: goalEnd, lastBatch: null };
    this.#noteEnd();
  }

  /** Where the new batches begin; null if the copy has begun again. */
  #afterCheck(fetched: Uint8Array): number | null {
    const last = this.#unchecked;
    this.#isChecked = true;
    // If there was a batch to check, compaction has removed it.
    if (batch.baseOffset(fetched, 0) >= this.log.end || this.log.spans.length === 0) return 0;
    const found = fingerprintOf(fetched, 0, this.#deps.codecs);
    if (last !== null && maybeSameBatch(Buffer.from(last, "base64"), found))
      return batch.byteLength(fetched, 0);
    this.events.add("truncated");
    this.#begin(this.#goal.start);
    return null;
  }

  #begin(start: number): void {
    this.log = newLog(start, Math.max(start, this.#goal.end), this.#goal.takenMs);
  }

  #store(batches: Uint8Array, end: number, fingerprint: Uint8Array): void {
    const base = this.log.end;
    const span = {
      id: this.#deps.storeBatches(batches, base, end),
      level: 0,
      base,
      end,
      bytes: batches.length,
    };
    const lastBatch = Buffer.from(fingerprint).toString("base64");
    this.log = { ...withSpan(this.log, span, this.#deps.storePage), lastBatch };
  }

  #noteEnd(): void {
    if (this.isDone) this.log = { ...this.log, currentMs: Math.max(this.log.currentMs, this.#goal.takenMs) };
  }
}
