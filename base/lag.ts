// core: the definition of consumer lag, shared by the clients, the tools and the broker's metrics.

export interface LagInput {
  /** Offset of the next record to read; -1 if there is none, such as before a group's first commit. */
  readonly offset: number;
  readonly logStartOffset: number;
  /** -1 if unknown. */
  readonly highWatermark: number;
  /** Whether a consumer is meant to read the partition. */
  readonly isAssigned: boolean;
}

/**
 * Deleted records do not count, and an offset past the end has no lag. An assigned partition without an
 * offset counts in full. That is an upper bound, since only the consumer knows whether it started at the end.
 * Null if the end is unknown, or if the partition has neither an offset nor a consumer.
 */
export function lagOf({ offset, logStartOffset, highWatermark, isAssigned }: LagInput): number | null {
  if (highWatermark < 0 || (offset < 0 && !isAssigned)) return null;
  return Math.max(0, highWatermark - Math.max(0, logStartOffset, offset));
}
