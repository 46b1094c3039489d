// How fast an application's committed offsets advance, from those seen while a page was open.
import { topicPartitionKey } from "../../../../client/core.ts";
import type { PartitionLag } from "../../../../client/index.ts";
import { backlogOf } from "../../../../streams/inspect/application.ts";

export interface Flow {
  /** Offsets per second. Null until two readings are far enough apart. */
  readonly rate: number | null;
  /** Null if a partition has no leader. */
  readonly lag: number | null;
}

export type FlowOf = (partitions: readonly PartitionLag[]) => Flow;

/** Instances commit about once a second, so a shorter span would show their rhythm and not their rate. */
const spanMinMs = 1_500;
const spanMaxMs = 12_000;
const applicationsMax = 500;

interface Sample {
  readonly atMs: number;
  readonly committed: ReadonlyMap<string, number>;
}

/** Null if there is nothing to add, or if a part is unknown. */
export function sumOf(parts: readonly (number | null)[]): number | null {
  return parts.length === 0 || parts.includes(null) ? null : parts.reduce((sum, part) => sum! + part!, 0);
}

export class Progress {
  readonly #samples = new Map<string, Sample[]>();

  /** Records a reading, and returns the figures for any subset of its partitions. */
  observe(application: string, all: readonly PartitionLag[], atMs: number): FlowOf {
    const samples = (this.#samples.get(application) ?? []).filter((one) => atMs - one.atMs <= spanMaxMs);
    const older = samples.filter((one) => atMs - one.atMs >= spanMinMs);
    samples.push({ atMs, committed: new Map(all.map((one) => [topicPartitionKey(one), one.committed])) });
    this.#samples.delete(application);
    this.#samples.set(application, samples);
    if (this.#samples.size > applicationsMax) this.#samples.delete(this.#samples.keys().next().value!);
    const rateOf = (partition: PartitionLag): number | null => {
      const key = topicPartitionKey(partition);
      // A first commit says nothing about where the task began.
      const first = older.find(({ committed }) => (committed.get(key) ?? -1) >= 0);
      if (first === undefined) return older.length > 0 && partition.committed < 0 ? 0 : null;
      const advance = partition.committed - first.committed.get(key)!;
      return advance < 0 ? null : (advance * 1_000) / (atMs - first.atMs);
    };
    return (partitions) => ({
      rate: sumOf(partitions.map(rateOf)),
      lag: sumOf(partitions.map(backlogOf).map((lag) => (lag < 0 ? null : lag))),
    });
  }
}
