// core: where a follower's log diverges from its leader's, found by leader epochs, never by high watermarks.
//
// Only one leader writes in each epoch, so two logs that have the same (leader epoch, offset) at one record
// agree on all records before it. The leader compares the epoch of the follower's last record with its own
// epochs. The follower truncates to where the logs may still agree, and asks again. Each round truncates at
// least one record, so the rounds end.
//
// Sources: KIP-101, KIP-279; Kafka, AbstractFetcherThread.getOffsetTruncationState
import type { ReplicaLog } from "../log/replica-log.ts";

type LogEpochs = Pick<ReplicaLog, "startOffset" | "end" | "endOfEpoch" | "epochAt">;

export type EpochCheck =
  | { kind: "agrees" }
  | { kind: "diverges"; epoch: number; end: number }
  /** The position is outside the leader's log, or no epoch is in both logs. */
  | { kind: "outOfRange" };

/** The leader epoch of the last record; -1 if the log has no records. */
export function epochOfLastRecord(log: LogEpochs): number {
  return log.end > log.startOffset ? log.epochAt(log.end - 1) : -1;
}

/**
 * On the leader: `readOffset` is the follower's log end, `lastEpoch` that of its last record (-1 if empty).
 */
export function checkPosition(leader: LogEpochs, readOffset: number, lastEpoch: number): EpochCheck {
  if (readOffset < leader.startOffset) return { kind: "outOfRange" };
  if (lastEpoch < 0) return readOffset > leader.end ? { kind: "outOfRange" } : { kind: "agrees" };
  const found = leader.endOfEpoch(lastEpoch);
  // This includes a leader whose log starts at the follower's end, with nothing to compare. The follower's
  // records may have been truncated on all other replicas, and it could lead before it raises its log start.
  if (found.epoch < 0) return { kind: "outOfRange" };
  if (found.epoch === lastEpoch && found.end >= readOffset) return { kind: "agrees" };
  return { kind: "diverges", epoch: found.epoch, end: found.end };
}

/** On the follower: the offset to truncate to, when the leader's log diverges at the end of `epoch`. */
export function truncationOffset(follower: LogEpochs, epoch: number, end: number): number {
  const own = follower.endOfEpoch(epoch);
  // If there is no such epoch, the leader has none of the follower's epochs.
  const offset = own.epoch < 0 ? follower.startOffset : Math.min(own.end, end);
  return Math.max(follower.startOffset, Math.min(offset, follower.end));
}

type RangeRepair = { kind: "restartEmptyAt"; offset: number } | { kind: "truncateTo"; offset: number };

/** On the follower: what to do when its position is outside the leader's log [leaderStart, leaderEnd). */
export function repairOutOfRange(
  follower: Pick<ReplicaLog, "startOffset" | "end">,
  leaderStart: number,
  leaderEnd: number,
): RangeRepair {
  if (follower.end > leaderEnd && leaderEnd > follower.startOffset)
    return { kind: "truncateTo", offset: leaderEnd };
  // The follower ends below the leader's start, or has no epoch in common with it: its records may be wrong.
  return { kind: "restartEmptyAt", offset: leaderStart };
}
