// core: compares logs, together with the snapshots before them: which one is more up to date, and up to which
// point two logs agree.
import { assert } from "../../../base/assert.ts";
import { batch } from "../../../proto/batch/header.ts";
import { wholeBatchBytes } from "../../../proto/batch/walk.ts";
import type { RaftLogView, SnapshotMark } from "./events.ts";

/** A log prefix: everything below `end`. `epoch` is that of its last record, or -1 if it is empty. */
export interface LogPoint {
  readonly end: number;
  readonly epoch: number;
}

/** Where a batch is in a payload, and what it holds. */
export interface BatchSpan {
  readonly at: number;
  readonly base: number;
  readonly next: number;
  readonly epoch: number;
}

/** Epoch of the record before `end`; -1 before the first record, null when this node does not know it. */
export function epochBefore(log: RaftLogView, snapshot: SnapshotMark, end: number): number | null {
  if (end === 0) return -1;
  if (end === snapshot.end) return snapshot.epoch;
  if (end <= log.startOffset || end > log.end) return null;
  const epoch = log.epochAt(end - 1);
  return epoch < 0 ? null : epoch;
}

export function lastPoint(log: RaftLogView, snapshot: SnapshotMark): LogPoint {
  const epoch = epochBefore(log, snapshot, log.end);
  assert(epoch !== null, `the epoch at the log's end ${log.end} (start ${log.startOffset}) should be known`);
  return { end: log.end, epoch };
}

/** True if the log has a later epoch, or the same epoch and at least the same length (Raft paper 5.4.1). */
export function isUpToDate(candidate: LogPoint, own: LogPoint): boolean {
  return candidate.epoch > own.epoch || (candidate.epoch === own.epoch && candidate.end >= own.end);
}

/**
 * For a follower whose log does not have `requested`, a point of the leader's log: the last point up to which
 * the two logs can agree. The follower's records of later epochs, and those above `requested`, are not the
 * leader's.
 */
export function largestAgreement(log: RaftLogView, snapshot: SnapshotMark, requested: LogPoint): LogPoint {
  const { epoch, end } = log.endOfEpoch(requested.epoch);
  // The log has no record of that epoch or an earlier one. What the snapshot covers is committed, so every
  // leader has it.
  if (epoch < 0 || end <= snapshot.end)
    return { end: snapshot.end, epoch: snapshot.end > 0 ? snapshot.epoch : -1 };
  return { end: Math.min(end, requested.end), epoch };
}

/**
 * For a leader: up to where its log agrees with that of a follower which replied with `hint`. All records of
 * an epoch come from one leader, so two logs that both have the epoch agree up to where the shorter one ends
 * it. 0 if the logs differ below the start of this log, so the follower needs the snapshot.
 */
export function agreementWith(log: RaftLogView, snapshot: SnapshotMark, hint: LogPoint): number {
  const own = log.endOfEpoch(hint.epoch);
  if (own.epoch >= 0) return Math.min(hint.end, own.end);
  const reachesSnapshot = hint.epoch >= snapshot.epoch && hint.end >= snapshot.end;
  return reachesSnapshot && snapshot.end === log.startOffset ? snapshot.end : 0;
}

/**
 * Splits a payload into batches. Returns null if one is incomplete, or if they are not contiguous from
 * `from`.
 */
export function spansOf(payload: Uint8Array, from: number): BatchSpan[] | null {
  const spans: BatchSpan[] = [];
  let expected = from;
  let previousEpoch = -1;
  for (let at = 0; at < payload.length; ) {
    const byteLength = wholeBatchBytes(payload, at);
    if (byteLength === 0) return null;
    const base = batch.baseOffset(payload, at);
    const next = batch.nextOffset(payload, at);
    const epoch = batch.leaderEpoch(payload, at);
    if (base !== expected || next <= base || epoch < previousEpoch || epoch < 0) return null;
    spans.push({ at, base, next, epoch });
    expected = next;
    previousEpoch = epoch;
    at += byteLength;
  }
  return spans;
}
