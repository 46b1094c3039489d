// core: how a node finds the leader if the voters have changed while it was away, or if it starts with an old
// configuration. It asks every node that it knows. A node that does not lead replies with the voters in its
// own log, and these are asked next. Such a reply never decides who votes; only the node's own log does.
//
// An observer that keeps asking although there is a leader cannot reach it. Followers report how many do.
import { limits } from "../../../base/limits.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { RaftState } from "./state.ts";
import { decodeVoters, encodeVoters } from "./voters.ts";

/** All nodes that may lead or know the leader. */
export function discoveryTargets(state: RaftState): number[] {
  const { voterSet, hint, configuredIds } = state;
  const hinted = hint?.voters.map(({ id }) => id) ?? [];
  return [...new Set([...voterSet.ids, ...hinted, ...configuredIds])].sort((a, b) => a - b);
}

/** Sent by a node that does not lead, to a node that is looking for the leader. */
export function sendVoters(state: RaftState, toId: number): void {
  if (!state.voters.isRecorded) return;
  const { term, commitEnd } = state;
  state.send({ kind: "voters", toId, term, commitEnd, payload: encodeVoters(state.voterSet.voters) });
}

export function onVoters(state: RaftState, message: RaftMessage): void {
  const { payload, fromId } = message;
  // A node forgets its commit end when it restarts, but voters are recorded only after a first commit.
  const commitEnd = state.log.end === 0 ? Math.max(1, message.commitEnd) : message.commitEnd;
  if (state.leaderId >= 0 || commitEnd <= (state.hint?.commitEnd ?? state.commitEnd)) return;
  try {
    const voters = decodeVoters(payload);
    if (voters.length <= limits.raftVotersMax) state.hint = { commitEnd, voters };
  } catch (error) {
    state.note("warn", "ignoring the voters that a node reported", { from: fromId, error: String(error) });
  }
}

/** Drops the voters reported by other nodes once this node's log has caught up with them. */
export function dropOldHint(state: RaftState): void {
  if (state.hint !== null && state.commitEnd >= state.hint.commitEnd) state.hint = null;
}

export function noteSeeker(state: RaftState, id: number): void {
  const { seekers } = state;
  if (state.voterSet.get(id) !== null || seekers.size >= limits.raftObserversMax) return;
  seekers.set(id, { ticks: seekers.get(id)?.ticks ?? 0, ticksSilent: 0 });
}

export function tickSeekers(state: RaftState): void {
  const isFollowing = state.role === "follower" && state.leaderId >= 0;
  for (const [id, seeker] of state.seekers) {
    seeker.ticks += 1;
    seeker.ticksSilent += 1;
    if (!isFollowing || seeker.ticksSilent > 3 * state.ticks.heartbeat) state.seekers.delete(id);
  }
}

/** After an election all observers ask, so only those count that still do an election timeout later. */
export function countSeekers({ seekers, ticks }: RaftState): number {
  let count = 0;
  for (const seeker of seekers.values()) if (seeker.ticks - seeker.ticksSilent >= ticks.election) count++;
  return count;
}

/** For a leader: more observers are looking for it in vain than follow it. */
export function isSoughtInVain(state: RaftState): boolean {
  let seekers = 0;
  let observers = 0;
  for (const progress of state.progress.values()) {
    if (!state.isReachable(progress)) continue;
    if (state.counts(progress)) seekers = Math.max(seekers, progress.seekers);
    else observers++;
  }
  return seekers > observers;
}
