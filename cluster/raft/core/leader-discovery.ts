// core: how a node finds the leader if the voters have changed while it was away, or if it starts with an old
// configuration. It asks every node that it knows. A node that does not lead answers with the voters in its
// own log, and these are asked next. Such an answer never decides who votes; only the node's own log does.
import { limits } from "../../../base/limits.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { RaftState } from "./state.ts";
import { decodeVoters, encodeVoters } from "./voters.ts";

/** All nodes that may lead or know the leader. */
export function idsToAsk(state: RaftState): number[] {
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
  const { commitEnd, payload, fromId } = message;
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
