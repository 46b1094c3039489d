// core: keeps the first node of a grown cluster from founding a second one after it has lost its disk. Its
// settings still name it as the only voter, so only the members can tell it: they keep connecting to it, and
// their first message lists their voters. A node that may be in this position listens before it campaigns.
import { assert } from "../../../base/assert.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import { becomeFollower } from "./election.ts";
import { onVoters } from "./leader-discovery.ts";
import type { RaftState } from "./state.ts";
import { decodeVoters, VoterSet } from "./voters.ts";

/** Must see a hello before the leader responds to it: Raft cannot tell two logs with equal terms apart. */
export function checkFounding(state: RaftState, hello: RaftMessage): void {
  const { voters, voterSet, nodeId, directoryId } = state;
  if (hello.payload.length === 0 || !state.isVoter || voterSet.majority > 1 || !voters.isOriginal) return;
  let theirs: VoterSet;
  try {
    theirs = new VoterSet(decodeVoters(hello.payload));
  } catch {
    return;
  }
  if (theirs.has(nodeId, directoryId)) return;
  assert(
    state.role !== "leader" && !voters.isRecorded,
    `this node has started a new cluster, but node ${hello.fromId} belongs to another one with the same ` +
      `cluster.id and the voters ${theirs.ids.join(", ")}. If this node has lost its disk, move its new ` +
      `data away, and start it while the others run. Otherwise stop node ${hello.fromId}`,
  );
  if (state.role !== "follower") becomeFollower(state, state.term, -1);
  if (state.hint === null) {
    const text =
      "this node has no metadata, but its cluster exists, so it waits for the active controller. If most " +
      "voters have lost their data, run `ottla cluster recover` on a survivor";
    state.note("warn", text, { from: hello.fromId, voters: theirs.ids });
  }
  onVoters(state, hello);
}
