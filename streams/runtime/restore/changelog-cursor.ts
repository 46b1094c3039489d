// shell: applies the batches of a changelog to one replica, and tracks when the replica was last caught up.
// Reading continues while the disk is written, so that the batches which arrive meanwhile share one write.
import type { ConsumerBatch, RawTopic, TopicPartition } from "../../../client/core.ts";
import type { MissingRange, ReaderDeps } from "./changelog-position.ts";
import type { ChangelogRecord, Lease } from "./task-state.ts";

/** Reading waits for the disk once this much is unwritten. */
const unwrittenBytesMax = 256 * 1024;
const recordOverheadBytes = 100;
/** Compaction cannot remove a value and then its tombstone in less time, whatever the topic's settings. */
const tombstoneLifeMinMs = 1_000;

export class ChangelogCursor {
  readonly lease: Lease;
  readonly place: TopicPartition;
  readonly range: MissingRange;
  /** Called if a write fails. `apply` and `flush` then reject. */
  onFailure: () => void = () => {};
  readonly #deps: ReaderDeps;
  readonly #signal: AbortSignal;
  /** Once the replica reaches `offset`, it has everything that was written before `atMs`. */
  #goal: { readonly offset: number; readonly atMs: number };
  #caughtUpMs: number;
  #unwritten: ChangelogRecord[] = [];
  #unwrittenBytes = 0;
  /** The offset after the unwritten records; null if there is nothing to write. */
  #nextOffset: number | null = null;
  /** Stays set if it rejects, so that no later batch is written. */
  #writing: Promise<void> | null = null;

  constructor(deps: ReaderDeps, range: MissingRange, signal: AbortSignal) {
    const { lease, first, end, listedMs } = range;
    this.lease = lease;
    this.place = { topic: lease.replica.changelog, partition: lease.replica.partition };
    this.range = range;
    this.#deps = deps;
    this.#signal = signal;
    this.#goal = { offset: end, atMs: listedMs };
    this.#caughtUpMs = first + 1 >= end ? listedMs : lease.replica.caughtUpMs;
  }

  async apply({ records, nextOffset, highWatermark }: ConsumerBatch<RawTopic>): Promise<void> {
    await this.#advance(nextOffset, highWatermark);
    for (const record of records) {
      this.#unwritten.push(record);
      this.#unwrittenBytes += recordOverheadBytes + (record.key?.length ?? 0) + (record.value?.length ?? 0);
    }
    this.#write(nextOffset);
    if (this.#unwrittenBytes >= unwrittenBytesMax) await this.flush();
  }

  /** Call it when no records are left before the end of the range. Resolves when all are on disk. */
  async skipToEnd(): Promise<void> {
    const { end } = this.range;
    if (this.#goal.offset <= end) {
      await this.#advance(end, end);
      this.#write(end);
    }
    await this.flush();
  }

  async flush(): Promise<void> {
    await this.#writing;
  }

  async #advance(nextOffset: number, highWatermark: number): Promise<void> {
    const { replica } = this.lease;
    const nowMs = this.#deps.env.clock.wallMs();
    // state-upkeep.ts may have confirmed that an idle replica is caught up.
    this.#caughtUpMs = Math.max(this.#caughtUpMs, Math.min(nowMs, replica.caughtUpMs));
    const behindMs = nowMs - this.#caughtUpMs;
    if (behindMs >= tombstoneLifeMinMs && !replica.mayLackTombstones) {
      // The last quarter of the retention is a margin for clock differences.
      if (behindMs >= 0.75 * (await this.range.tombstoneRetentionMs()))
        replica.markMayLackTombstones(this.lease);
    }
    if (nextOffset < this.#goal.offset) return;
    this.#caughtUpMs = Math.max(this.#caughtUpMs, this.#goal.atMs);
    this.#goal = { offset: highWatermark, atMs: nowMs };
  }

  #write(nextOffset: number): void {
    this.#nextOffset = nextOffset;
    if (this.#writing !== null) return;
    this.#writing = this.#writeAll();
    this.#writing.catch(() => this.onFailure());
  }

  async #writeAll(): Promise<void> {
    const { lease } = this;
    while (this.#nextOffset !== null) {
      const records = this.#unwritten;
      const nextOffset = this.#nextOffset;
      this.#unwritten = [];
      this.#unwrittenBytes = 0;
      this.#nextOffset = null;
      await lease.replica.restore(lease, records, nextOffset, this.#caughtUpMs, this.#signal);
    }
    this.#writing = null;
  }
}
