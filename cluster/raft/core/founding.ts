// core: keeps voters that have lost their disks from founding a second cluster, and keeps the two apart if
// they have. The first node of a grown cluster is most at risk, because its settings still name it as the
// only voter. Only the members can tell it: they keep connecting to it, and their first message lists their
// voters. A node that may be in this position listens before it campaigns.
import { assert } from "../../../base/assert.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import { becomeFollower } from "./election.ts";
import { onVoters } from "./leader-discovery.ts";
import type { RaftState } from "./state.ts";
import { decodeVoters, VoterSet } from "./voters.ts";

/** Returns false if the message must be ignored. Raft itself cannot tell two logs with equal terms apart. */
export function checkFounding(state: RaftState, message: RaftMessage): boolean {
  const { fromId, foundedMs } = message;
  const theirs = votersOfOtherCluster(state, message);
  if (theirs !== null && state.role !== "leader" && !state.voters.isRecorded) awaitCluster(state, message);
  else if (hasReplacedVoter(state, message)) {
    assert(
      false,
      `this node has started a new cluster, but node ${fromId} belongs to another one with the same ` +
        `cluster.id and the voters ${theirs!.ids.join(", ")}. If this node has lost its disk, move its new ` +
        `data away, and start it while the others run. Otherwise stop node ${fromId}`,
    );
  }
  state.olderVoterIds.delete(fromId);
  if (foundedMs === 0 || state.foundedMs === 0 || foundedMs === state.foundedMs) return true;
  if (foundedMs < state.foundedMs && state.voterSet.get(fromId) !== null) state.olderVoterIds.add(fromId);
  if (!state.hasMetOtherCluster) {
    const text =
      `node ${fromId} belongs to ${foundedMs < state.foundedMs ? "an older" : "a newer"} cluster with the ` +
      "same cluster.id, and is ignored. If most voters have started with empty directories, stop them, and " +
      "give them their data back or run `ottla cluster recover` on a node of the older cluster";
    state.note("error", text);
  }
  state.hasMetOtherCluster = true;
  return false;
}

/** True if this node has begun a log of its own, while an older cluster still counts on it as a voter. */
export function hasReplacedVoter(state: RaftState, hello: RaftMessage): boolean {
  const isListed = votersOfOtherCluster(state, hello)?.ids.includes(state.nodeId) ?? false;
  return (
    isListed && hello.toId === state.nodeId && (state.foundedMs === 0 || hello.foundedMs < state.foundedMs)
  );
}

/** Null unless this node has always been its own only voter, and the sender knows other voters. */
function votersOfOtherCluster(state: RaftState, { kind, payload }: RaftMessage): VoterSet | null {
  if (kind !== "hello" || payload.length === 0) return null;
  if (!state.isVoter || state.voterSet.majority > 1 || !state.voters.isOriginal) return null;
  try {
    const theirs = new VoterSet(decodeVoters(payload));
    return theirs.has(state.nodeId, state.directoryId) ? null : theirs;
  } catch {
    return null;
  }
}

function awaitCluster(state: RaftState, hello: RaftMessage): void {
  if (state.role !== "follower") becomeFollower(state, state.term, -1);
  if (state.hint === null) {
    const text =
      "this node has no metadata, but its cluster exists, so it waits for the active controller. If most " +
      "voters have lost their data, run `ottla cluster recover` on a survivor";
    state.note("warn", text, { from: hello.fromId });
  }
  onVoters(state, hello);
}
