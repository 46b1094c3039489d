// core: adds and removes voters while the cluster runs, one at a time.
//
//   add:     catch up in rounds (as an observer) --> voters record in the log (in use) --> committed
//   remove:                                          voters record in the log (in use) --> committed
//
// Invariants: two successive voter sets differ by one voter, so that each majority of one overlaps with each
// majority of the other. So a change begins only when the one before is committed, and when this leader has
// committed an entry of its own term. Otherwise an uncommitted change of an earlier leader, which this
// leader's log lacks, could come back and differ by two voters (the error in the first published algorithm).
// A leader that removes itself leads until that is committed, and does not count itself.
//
// A node becomes a voter only when it has nearly the whole log, or the others would have to wait for it. It
// copies the log in rounds. Each round ends where the log ended when the round began. The node is added after
// a round that was shorter than an election timeout. Source: Raft dissertation 4.1, 4.2.1, 4.2.2; Ongaro,
// "bug in single-server membership changes" (raft-dev, 2015); KIP-853.
import { limits } from "../../../base/limits.ts";
import { becomeFollower, startTransfer } from "./election.ts";
import type { VoterChange, VoterRefusal } from "./events.ts";
import type { PendingVoterChange, RaftState } from "./state.ts";
import type { VoterSet } from "./voters.ts";

const roundsMax = 10;

export function onChangeVoters(state: RaftState, request: { number: number; change: VoterChange }): void {
  const { number, change } = request;
  const refusal = refuseChange(state) ?? (change.kind === "add" ? refuseAdding(state, change) : null);
  if (refusal !== null) {
    state.emit({ kind: "voterChangeEnded", number, refusal });
    return;
  }
  const roundEnd = state.log.end;
  state.voterChange = { number, change, ticks: 0, round: 1, roundTicks: 0, roundEnd, recordEnd: null };
  if (change.kind === "remove") remove(state, change);
  else catchUp(state);
}

/** Returns why no change is currently possible, or null if one is. */
function refuseChange(state: RaftState): VoterRefusal | null {
  if (state.role !== "leader" || !state.isEstablished || state.transfer !== null) {
    return {
      error: "NOT_CONTROLLER",
      text: `node ${state.nodeId} does not lead the metadata log, or not yet`,
    };
  }
  if (!state.voters.isRecorded) {
    const unknown = state.voterSet.voters.filter(
      ({ id, directoryId }) => directoryId === null && (state.progress.get(id)?.directoryId ?? null) === null,
    );
    const ids = unknown.map(({ id }) => id).join(", ");
    const text = `the directories of the configured voters are not recorded yet; still waiting for: ${ids}`;
    return { error: "REQUEST_TIMED_OUT", text };
  }
  if (state.voterChange !== null || !state.voters.isCommitted(state.commitEnd)) {
    const text = "another voter change is in progress; only one can run at a time";
    return { error: "REQUEST_TIMED_OUT", text };
  }
  return null;
}

// ---- Adding ----

function refuseAdding(state: RaftState, change: VoterChange & { kind: "add" }): VoterRefusal | null {
  const { id, directoryId } = change.voter;
  const present = state.voterSet.get(id);
  if (present !== null) {
    const text = `node ${id} is already a voter, with directory ${present.directoryId}`;
    const isSame = present.directoryId === directoryId;
    const remedy = isSame ? "" : "; remove that voter first, then add the node with its new directory";
    return { error: "DUPLICATE_VOTER", text: text + remedy };
  }
  if (state.voterSet.voters.length >= limits.raftVotersMax) {
    const text = `there are already ${limits.raftVotersMax} voters, which is the maximum`;
    return { error: "INVALID_REQUEST", text };
  }
  return null;
}

/** Adds the node if it has caught up. */
function catchUp(state: RaftState): void {
  const pending = state.voterChange;
  if (pending === null || pending.change.kind !== "add" || pending.recordEnd !== null) return;
  const { voter } = pending.change;
  const progress = state.progress.get(voter.id);
  if (state.transfer !== null) {
    endChange(state, { error: "NOT_CONTROLLER", text: "leadership is being handed over" });
  } else if (progress === undefined || !state.isReachable(progress)) {
    return;
  } else if (progress.directoryId !== voter.directoryId) {
    const text = `node ${voter.id} follows with directory ${progress.directoryId}, not ${voter.directoryId}`;
    endChange(state, { error: "INVALID_VOTER_KEY", text });
  } else if (!progress.mayVote) {
    const text = `node ${voter.id} cannot vote: its process.roles has no controller`;
    endChange(state, { error: "INVALID_REQUEST", text });
  } else if (progress.match >= pending.roundEnd) {
    endRound(state, pending, voter.id);
  }
}

function endRound(state: RaftState, pending: PendingVoterChange, id: number): void {
  if (pending.roundTicks < state.ticks.election) {
    appendVoters(state, state.voterSet.with((pending.change as VoterChange & { kind: "add" }).voter));
    return;
  }
  if (pending.round >= roundsMax) {
    const text = `node ${id} cannot catch up with the metadata log: ${roundsMax} rounds were all too slow`;
    endChange(state, { error: "REQUEST_TIMED_OUT", text });
    return;
  }
  pending.round += 1;
  pending.roundTicks = 0;
  pending.roundEnd = state.log.end;
}

function tickCatchUp(state: RaftState): void {
  const pending = state.voterChange;
  if (pending === null || pending.change.kind !== "add" || pending.recordEnd !== null) return;
  pending.ticks += 1;
  pending.roundTicks += 1;
  catchUp(state);
  if (state.voterChange !== pending || pending.recordEnd !== null) return;
  const { voter, ticksMax } = pending.change;
  if (pending.ticks < ticksMax) return;
  const progress = state.progress.get(voter.id);
  const isFollowing = progress !== undefined && state.isReachable(progress);
  const detail = isFollowing
    ? `it holds the log up to ${progress.match}, but needs it up to ${pending.roundEnd}`
    : "it does not follow the metadata log; start it, with these voters in controller.quorum.voters";
  const text = `node ${voter.id} (directory ${voter.directoryId}) did not catch up in time: ${detail}`;
  endChange(state, { error: "REQUEST_TIMED_OUT", text });
}

// ---- Removing ----

function remove(state: RaftState, { id, directoryId }: VoterChange & { kind: "remove" }): void {
  const present = state.voterSet.get(id);
  if (present === null || present.directoryId !== directoryId) {
    const detail =
      present === null
        ? `the voters are ${state.voterSet.ids.join(", ")}`
        : `voter ${id} has directory ${present.directoryId}`;
    endChange(state, {
      error: "VOTER_NOT_FOUND",
      text: `there is no voter ${id} with directory ${directoryId}: ${detail}`,
    });
  } else if (state.voterSet.voters.length === 1) {
    endChange(state, { error: "INVALID_REQUEST", text: `voter ${id} is the only one; add another first` });
  } else {
    appendVoters(state, state.voterSet.without(id));
  }
}

// ---- Adding and removing ----

function appendVoters(state: RaftState, set: VoterSet): void {
  const reachable = set.voters.filter(({ id }) => {
    const progress = state.progress.get(id);
    return id === state.nodeId || (progress !== undefined && state.isReachable(progress));
  });
  if (reachable.length < set.majority) {
    // Neither this record nor any later entry could be committed.
    const text = `only ${reachable.length} of the resulting voters ${set.ids.join(", ")} are reachable`;
    endChange(state, { error: "INVALID_REQUEST", text: `${text}; a majority is required` });
    return;
  }
  state.emit({ kind: "appendAsLeader", term: state.term, content: { kind: "voters", voters: set.voters } });
}

/** Called once the voters record is in this leader's log. */
export function onVotersAppended(state: RaftState, recordEnd: number): void {
  if (state.voterChange !== null) state.voterChange.recordEnd = recordEnd;
}

/** The commit end rose. */
export function onVotersCommitted(state: RaftState): void {
  const recordEnd = state.voterChange?.recordEnd ?? null;
  if (recordEnd !== null && recordEnd <= state.commitEnd) endChange(state, null);
}

function endChange(state: RaftState, refusal: VoterRefusal | null): void {
  const { number } = state.voterChange!;
  state.voterChange = null;
  state.emit({ kind: "voterChangeEnded", number, refusal });
}

/**
 * Runs on each leader tick. Once a leader knows that it is no longer a voter, it transfers its leadership, or
 * steps down if no voter takes over.
 */
export function tickVoters(state: RaftState): void {
  tickCatchUp(state);
  if (state.isVoter || !state.isEstablished || !state.voters.isCommitted(state.commitEnd)) return;
  if (state.transfer !== null) return;
  if (!state.isRetiring) {
    state.isRetiring = true;
    state.note("info", "this node was removed from the voters, and is transferring its leadership");
    startTransfer(state);
  }
  if (state.transfer === null) becomeFollower(state, state.term, -1);
}
