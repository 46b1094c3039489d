// core: turns the state of a topic's partitions into what the mirror reports about it.
//
// A compacted topic that was behind for longer than delete.retention.ms may have missed tombstones. It does
// not count as caught up until a comparison with the source has shown that it missed none. A restart or a
// promotion therefore finds the same doubt in the stored `caughtUpMs`.
import type { TopicMirror } from "../../../proto/mirror.ts";
import type { PartitionCopy } from "./partition-copy.ts";

/** Trouble is reported, and a suspicion believed, after this time. Elections end sooner. */
export const patienceMs = 30_000;
const problemLengthMax = 1_000;

export function mayHaveMissedTombstones(mirror: TopicMirror, nowMs: number, tombstoneMs: number): boolean {
  return nowMs - (mirror.caughtUpMs || mirror.sinceMs) > tombstoneMs;
}

export function failedText(name: string, reason: string): string {
  return (
    `${reason}. The copy is kept, and may be the only one. To use or restore it, run ` +
    `\`ottla mirror failover ${name}\`. To empty it and copy what the source has now, run ` +
    `\`ottla mirror recover ${name}\`. If you need neither, delete it`
  );
}

export class TopicProgress {
  readonly #copies: readonly PartitionCopy[];
  /** The compactions that are known to be harmless; -1 while those of earlier processes are not. */
  #cleared = -1;
  #missedBefore: number | undefined;
  #isDoubtful = false;
  #doubtSinceMs = 0;

  constructor(copies: readonly PartitionCopy[]) {
    this.#copies = copies;
  }

  get compactions(): number {
    return this.#sum(({ compactions }) => compactions);
  }

  get needsComparison(): boolean {
    return this.#isDoubtful && this.#caughtUpMs >= this.#doubtSinceMs;
  }

  /** Takes the value that `compactions` had before the comparison. */
  compared(compactions: number): void {
    this.#cleared = compactions;
    this.#isDoubtful = false;
  }

  /** `nowMs` on the brokers' clock is `monotonicMs` on that of the partitions. */
  report(
    stored: TopicMirror,
    { nowMs, monotonicMs, tombstoneMs }: Record<"nowMs" | "monotonicMs" | "tombstoneMs", number>,
  ): Partial<TopicMirror> {
    if (!this.#isDoubtful) {
      this.#isDoubtful =
        this.compactions > this.#cleared && mayHaveMissedTombstones(stored, nowMs, tombstoneMs);
      this.#doubtSinceMs = monotonicMs;
      this.#cleared = this.compactions;
    }
    this.#missedBefore ??= stored.missed;
    const caughtUpMs = this.#isDoubtful ? 0 : Math.floor(nowMs - monotonicMs + this.#caughtUpMs);
    return {
      reportedMs: nowMs,
      caughtUpMs: Math.max(stored.caughtUpMs, caughtUpMs),
      lag: this.#copies.some(({ lag }) => lag < 0) ? -1 : this.#sum(({ lag }) => lag),
      missed: Math.max(stored.missed, this.#missedBefore + this.#sum(({ missed }) => missed)),
      ...this.#trouble(monotonicMs),
    };
  }

  #trouble(nowMs: number): Partial<TopicMirror> {
    const lasting = this.#copies.filter(
      ({ trouble }) =>
        trouble !== null && (trouble.kind === "certain" || nowMs - trouble.sinceMs >= patienceMs),
    );
    const failed = lasting.find(({ trouble }) => trouble!.kind !== "transient");
    const first = failed ?? lasting[0];
    if (first === undefined) return { problem: "" };
    const place = lasting.length === this.#copies.length ? "" : `partition ${first.partition}: `;
    const text = `${place}${first.trouble!.text}`.slice(0, problemLengthMax);
    if (failed !== undefined) return { state: "FAILED", problem: failedText(first.topic.name, text) };
    return { problem: `copying fails, and is being retried: ${text}` };
  }

  get #caughtUpMs(): number {
    return this.#copies.reduce(
      (least, { caughtUpMs }) => Math.min(least, caughtUpMs),
      Number.POSITIVE_INFINITY,
    );
  }

  #sum(of: (copy: PartitionCopy) => number): number {
    return this.#copies.reduce((sum, copy) => sum + of(copy), 0);
  }
}
