// core: the follower's side of replication, for voters and observers: appends and snapshots from the leader.
//
// Invariants: entries below the commit end are never truncated, and others only where the leader's log
// differs; entries are acknowledged only when they are on disk. `agreedEnd` is how far the log is known to
// agree with the leader's. Entries are committed up to the smaller of `agreedEnd` and the leader's commit
// end.
//
// A snapshot comes in pieces, in order, and each reply says which piece is next. The pieces already received
// stay valid if the stream breaks or the leader changes, as long as the same node continues with the same
// snapshot. The log is replaced when the whole snapshot is verified and stored. Source: Raft paper 5.3, 7;
// KIP-101, KIP-595, KIP-630.
import { assert } from "../../../base/assert.ts";
import { batch } from "../../../proto/batch/header.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { FollowerAppend, Voter } from "./events.ts";
import { countSeekers } from "./leader-discovery.ts";
import { type BatchSpan, largestAgreement, spansOf } from "./log-matching.ts";
import type { RaftState, SnapshotReceiving } from "./state.ts";

/** Handles an append from the leader of the current term. */
export function onAppend(state: RaftState, message: RaftMessage): void {
  const spans = spansOf(message.payload, message.previousEnd);
  if (spans === null || spans.some(({ epoch }) => epoch > message.term)) {
    state.note("warn", "ignoring an append whose batches are not contiguous", { from: message.fromId });
    return;
  }
  state.lastRound = Math.max(state.lastRound, message.round);
  // Committed entries are in every leader's log, so there is nothing to compare below the commit end.
  const isOld = message.previousEnd < state.commitEnd;
  const fresh = isOld ? spans.filter(({ next }) => next > state.commitEnd) : spans;
  const from = isOld ? state.commitEnd : message.previousEnd;
  if (isOld && fresh.length > 0 && fresh[0]!.base !== from) {
    state.note("warn", "ignoring an append with a batch across the commit end", { from: message.fromId });
    return;
  }
  if (!isOld && state.epochBefore(from) !== message.previousEpoch) {
    refuse(state, message);
    return;
  }
  const agreed = fresh.at(-1)?.next ?? from;
  const firstNew = fresh.find((span) => !holds(state, span));
  if (firstNew !== undefined) {
    appendFrom(state, message, { first: firstNew, agreedEnd: agreed });
    return;
  }
  advanceAgreedEnd(state, agreed, message.commitEnd);
  acknowledge(state);
}

function advanceAgreedEnd(state: RaftState, agreedEnd: number, leaderCommitEnd: number): void {
  state.agreedEnd = Math.max(state.agreedEnd, agreedEnd);
  advanceCommitEnd(state, leaderCommitEnd);
}

function holds(state: RaftState, { next, epoch }: BatchSpan): boolean {
  return next <= state.log.end && state.epochBefore(next) === epoch;
}

/**
 * Emits the append of everything from `first` on, after a truncation if the log differs there. `agreedEnd`
 * rises only after the append (onFollowerAppended): if the disk is full, the leader sends the entries again.
 */
function appendFrom(
  state: RaftState,
  message: RaftMessage,
  { first, agreedEnd }: { first: BatchSpan; agreedEnd: number },
): void {
  const { end } = state.log;
  if (first.base < end) {
    const { base } = first;
    assert(
      base >= state.commitEnd && base >= state.agreedEnd,
      `a leader of term ${state.term} should not change what is committed: ` +
        `cut to ${base}, commit end ${state.commitEnd}, agreed end ${state.agreedEnd}, log end ${end}`,
    );
    state.voters.truncate(base);
    state.emit({ kind: "truncate", to: base });
    state.note("info", "truncating entries that the leader does not have", { from: base, logEnd: end });
  }
  const { commitEnd, term } = message;
  const batches = message.payload.subarray(first.at);
  state.emit({ kind: "appendAsFollower", append: { batches, term, agreedEnd, commitEnd } });
}

/** The entries are acknowledged once they are on disk (onFollowerDurable). */
export function onFollowerAppended(state: RaftState, append: FollowerAppend): void {
  assert(append.term === state.term, `entries of term ${append.term} came into term ${state.term}`);
  for (const { at } of walkBatches(append.batches))
    state.noteVoters(append.batches, at, batch.baseOffset(append.batches, at));
  advanceAgreedEnd(state, append.agreedEnd, append.commitEnd);
}

function refuse(state: RaftState, message: RaftMessage): void {
  const requested = { end: message.previousEnd, epoch: message.previousEpoch };
  const hint = largestAgreement(state.log, state.snapshot, requested);
  state.send({
    kind: "appendReply",
    toId: message.fromId,
    term: state.term,
    round: message.round,
    previousEnd: hint.end,
    previousEpoch: hint.epoch,
  });
}

/** Commits what the leader has committed, as far as the logs are known to agree. */
function advanceCommitEnd(state: RaftState, leaderCommitEnd: number): void {
  const end = Math.min(leaderCommitEnd, state.agreedEnd);
  if (end <= state.commitEnd) return;
  state.commitEnd = end;
  state.emit({ kind: "commit", end });
}

/** Sends the latest `round`, so that the leader ignores earlier refusals that arrive late. */
function acknowledge(state: RaftState): void {
  const { agreedEnd } = state;
  state.acknowledgedEnd = Math.min(state.log.durableEnd, agreedEnd);
  state.send({
    kind: "appendReply",
    toId: state.leaderId,
    term: state.term,
    round: state.lastRound,
    granted: true,
    durableEnd: state.acknowledgedEnd,
    previousEnd: agreedEnd,
    seekers: countSeekers(state),
  });
}

/** The durable end of the log rose. */
export function onFollowerDurable(state: RaftState): void {
  if (state.role !== "follower" || state.leaderId < 0) return;
  if (Math.min(state.log.durableEnd, state.agreedEnd) > state.acknowledgedEnd) {
    acknowledge(state);
  }
}

/** A reply with the current term makes the old leader step down. */
export function replyToOldLeader(state: RaftState, message: RaftMessage): void {
  state.send({ kind: "appendReply", toId: message.fromId, term: state.term, round: message.round });
}

/** Handles a snapshot piece from the leader of the current term. */
export function onSnapshotPiece(state: RaftState, message: RaftMessage): void {
  const { snapshotEnd: end, snapshotEpoch: epoch } = message;
  if (state.receiving?.isWhole) {
    // The snapshot is being stored, and the reply follows after that.
    if (isSame(state.receiving, message)) state.receiving.round = message.round;
    return;
  }
  if (end <= state.commitEnd || state.epochBefore(end) === epoch) {
    state.receiving = null;
    if (end > state.commitEnd) commitUpTo(state, end);
    replyToPiece(state, message, { granted: true, piecePosition: 0 });
    return;
  }
  const receiving = receivingOf(state, message);
  if (message.piecePosition === receiving.position && message.payload.length > 0) {
    const { piecePosition: position, payload, lastPiece: last } = message;
    receiving.position += payload.length;
    state.emit({ kind: "storePiece", end, epoch, position, payload, last });
    if (last) {
      receiving.isWhole = true;
      receiving.round = message.round;
      return;
    }
  }
  replyToPiece(state, message, { granted: false, piecePosition: receiving.position });
}

function isSame(receiving: SnapshotReceiving, message: RaftMessage): boolean {
  return (
    receiving.fromId === message.fromId &&
    receiving.fromDirectoryId === message.fromDirectoryId &&
    receiving.end === message.snapshotEnd &&
    receiving.epoch === message.snapshotEpoch
  );
}

function receivingOf(state: RaftState, message: RaftMessage): SnapshotReceiving {
  if (state.receiving !== null && isSame(state.receiving, message)) return state.receiving;
  state.receiving = {
    end: message.snapshotEnd,
    epoch: message.snapshotEpoch,
    fromId: message.fromId,
    fromDirectoryId: message.fromDirectoryId,
    position: 0,
    isWhole: false,
    round: message.round,
  };
  return state.receiving;
}

/** The log already has everything that the snapshot covers. */
function commitUpTo(state: RaftState, end: number): void {
  state.commitEnd = end;
  state.agreedEnd = Math.max(state.agreedEnd, end);
  state.emit({ kind: "commit", end });
}

function replyToPiece(
  state: RaftState,
  message: Pick<RaftMessage, "fromId" | "snapshotEnd" | "snapshotEpoch" | "round">,
  reply: { granted: boolean; piecePosition: number; durableEnd?: number },
): void {
  const { granted, piecePosition } = reply;
  const durableEnd = reply.durableEnd ?? (granted ? Math.min(state.log.durableEnd, state.agreedEnd) : 0);
  state.send({
    kind: "snapshotReply",
    toId: message.fromId,
    term: state.term,
    round: message.round,
    granted,
    durableEnd,
    snapshotEnd: message.snapshotEnd,
    snapshotEpoch: message.snapshotEpoch,
    piecePosition,
  });
}

/** The snapshot is verified and on disk. */
export function onSnapshotReceived(
  state: RaftState,
  mark: { end: number; epoch: number; voters: readonly Voter[] | null },
): void {
  const { receiving } = state;
  state.receiving = null;
  const { end, epoch, voters } = mark;
  if (end <= state.commitEnd) return;
  const holdsAll = state.epochBefore(end) === epoch;
  assert(holdsAll || state.role !== "leader", `a leader should hold what is committed, up to ${end}`);
  state.snapshot = { end, epoch };
  state.commitEnd = end;
  if (holdsAll) {
    // The entries have arrived in another way. The log stays, and the state machine applies the entries.
    state.voters.fold(end);
    state.emit({ kind: "commit", end });
  } else {
    state.voters.replace(voters);
    state.emit({ kind: "installSnapshot", end, epoch });
  }
  state.agreedEnd = Math.max(state.agreedEnd, end);
  if (receiving === null || state.leaderId !== receiving.fromId) return;
  const { fromId, round } = receiving;
  // The snapshot is on disk, and replaces the entries below its end.
  state.acknowledgedEnd = end;
  const request = { fromId, round, snapshotEnd: end, snapshotEpoch: epoch };
  replyToPiece(state, request, { granted: true, piecePosition: 0, durableEnd: end });
}

export function onSnapshotDamaged(state: RaftState): void {
  const { receiving } = state;
  state.receiving = null;
  if (receiving === null || state.leaderId !== receiving.fromId) return;
  const { fromId, round, end, epoch } = receiving;
  const request = { fromId, round, snapshotEnd: end, snapshotEpoch: epoch };
  replyToPiece(state, request, { granted: false, piecePosition: 0 });
}
