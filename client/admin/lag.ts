// core: the lag of a committed offset in one partition.

/** Deleted records do not count, and an offset past the end has no lag. */
export function lagOf(committed: number, start: number, end: number): number {
  return Math.max(0, end - Math.max(start, committed));
}
