// shell: detects a reader of a compacted topic that has lagged long enough to miss tombstones.
import type { TopicPartition } from "../../../client/core.ts";
import { type ReaderDeps, readTombstoneRetention } from "./changelog-position.ts";

export const checkMinMs = 1_000;
const checkMaxMs = 60_000;

export interface TopicEnd extends TopicPartition {
  readonly offset: number;
}

export class TombstoneWatch {
  /** When to call `check` again. */
  intervalMs = checkMinMs;
  readonly #deps: ReaderDeps;
  readonly #topic: string;
  readonly #hasRead: (ends: readonly TopicEnd[]) => boolean;
  /** The reader has everything that was written before this time. */
  #caughtUpMs: number;
  /** Once the reader has reached `ends`, it has everything that was written before `atMs`. */
  #goal: { readonly ends: readonly TopicEnd[]; readonly atMs: number } | null = null;

  /** The reader starts now, with no entries. */
  constructor(deps: ReaderDeps, topic: string, hasRead: (ends: readonly TopicEnd[]) => boolean) {
    this.#deps = deps;
    this.#topic = topic;
    this.#hasRead = hasRead;
    this.#caughtUpMs = deps.env.clock.wallMs();
  }

  /** False if `check` is sure to find nothing, whatever the topic's settings. */
  get mayBeLate(): boolean {
    return this.#deps.env.clock.wallMs() - this.#caughtUpMs >= 3 * checkMinMs;
  }

  /** Resolves to true if the entries that were read so far must be compared with the topic. */
  async check(): Promise<boolean> {
    const { clock } = this.#deps.env;
    const atMs = clock.wallMs();
    const topic = await readTombstoneRetention(this.#deps.admin, this.#topic);
    const retentionMs = topic.isCompacted ? topic.retentionMs : Number.POSITIVE_INFINITY;
    this.intervalMs = Math.max(checkMinMs, Math.min(checkMaxMs, retentionMs / 4));
    const ends = await this.listEnds();
    const nowMs = clock.wallMs();
    // Even a reader that keeps up is confirmed only two intervals later. The last quarter of the retention is
    // a margin for clock differences.
    const isLate = this.mayBeLate && nowMs - this.#caughtUpMs >= 0.75 * retentionMs;
    if (isLate) this.#caughtUpMs = nowMs;
    if (this.#goal !== null && !this.#hasRead(this.#goal.ends)) return isLate;
    const reachedMs = this.#hasRead(ends) ? atMs : (this.#goal?.atMs ?? 0);
    this.#caughtUpMs = Math.max(this.#caughtUpMs, reachedMs);
    this.#goal = { ends, atMs };
    return isLate;
  }

  /** Call it when the reader starts again, since the topic may have been replaced by a shorter one. */
  restarted(): void {
    this.#goal = null;
  }

  listEnds(): Promise<readonly TopicEnd[]> {
    const { admin, isolation } = this.#deps;
    return admin.listOffsets({ topic: this.#topic, at: "latest", isolation });
  }
}
