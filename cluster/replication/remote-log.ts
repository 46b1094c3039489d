// core: what a partition knows of tiered storage: the leader's remote log, and how the local log and the
// committed pointer fit together. cluster/tiering implements the remote log.
import { BrokerError } from "../../proto/errors.ts";
import type { AbortedTransaction, EpochEnd, ReplicaLog, TimestampHit } from "../log/replica-log.ts";
import type { TierPointer } from "../metadata/tiers.ts";

export interface RemoteBatches {
  /** Whole batches, of which the first has or follows the offset. They must be copied within this turn. */
  readonly records: Uint8Array;
  readonly abortedTransactions: AbortedTransaction[];
}

/** Reads answer from memory. Otherwise they start a download, and throw NotLoadedError. */
export interface RemoteLog {
  /** Returns at least one batch. `from` must be retained, and below the local log. */
  read(range: { readonly from: number; readonly upTo: number; readonly maxBytes: number }): RemoteBatches;
  /** The first record with at least this timestamp. Null if none is below the local log. */
  findTimestamp(timestamp: number): TimestampHit | null;
  /** The largest timestamp in the store; -1 if there is none. */
  maxTimestamp(): number;
  /** Resolves once the committed log start is at least `offset`. Rejects with BrokerError. */
  raiseStart(offset: number): Promise<void>;
}

/** Every Kafka client retries after this code, at the same offset. */
export class NotLoadedError extends BrokerError {
  /** True if a download has just failed; false if it is still in progress. */
  readonly hasFailed: boolean;
  readonly #listeners = new Set<() => void>();
  #isOver = false;

  constructor(failure: string | null = null) {
    super("REPLICA_NOT_AVAILABLE", failure ?? "the records are being loaded from tiered storage");
    this.hasFailed = failure !== null;
  }

  /** Calls `listener` when another attempt is worthwhile, unless the returned function was called. */
  watch(listener: () => void): () => void {
    if (this.#isOver) listener();
    else this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  end(): void {
    this.#isOver = true;
    for (const listener of [...this.#listeners]) listener();
    this.#listeners.clear();
  }
}

/** Where an epoch ends that is older than the local log. An unknown one gets the latest possible end. */
export function endOfRemoteEpoch(
  { epochs, start }: TierPointer,
  epoch: number,
  localStart: number,
): EpochEnd {
  const at = epochs.findLastIndex((one) => one.epoch <= epoch);
  const next = epochs[at + 1];
  const end = Math.max(start, next?.start ?? localStart);
  return { epoch: at < 0 || next === undefined ? epoch : epochs[at]!.epoch, end };
}

/** -1 if the pointer no longer knows it. */
export function remoteEpochAt({ epochs }: TierPointer, offset: number): number {
  return epochs.findLast(({ start }) => start <= offset)?.epoch ?? -1;
}

/**
 * Null if a new leader's log continues the remote records. Otherwise the log must restart at their end, and
 * this is the offset from which it may have records that the store lacks. An unclean election can cause
 * that, or a power cut with the flush policy `os`.
 */
export function divergenceFromRemote(
  log: Pick<ReplicaLog, "startOffset" | "end" | "epochAt" | "endOfEpoch">,
  pointer: TierPointer,
): number | null {
  const { end, epochs, key } = pointer;
  if (log.startOffset >= end) return null;
  if (key === "") return log.end < end ? log.end : null;
  if (log.epochAt(end - 1) === remoteEpochAt(pointer, end - 1)) return null;
  for (let at = epochs.length - 1; at >= 0; at--) {
    const own = log.endOfEpoch(epochs[at]!.epoch);
    if (own.epoch === epochs[at]!.epoch) return Math.min(own.end, epochs[at + 1]?.start ?? end);
  }
  return Math.max(log.startOffset, pointer.start);
}
