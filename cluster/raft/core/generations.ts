// core: keeps the generations of a recovered cluster apart (proto/peer/generations.ts). Their logs have
// different committed entries, which Raft cannot reconcile.
//
// A node that knows of a generation ignores the leaders and candidates of earlier ones. An observer with an
// older log takes the new leader's snapshot. A voter with an older log stops: with other former voters it
// could keep the old cluster running, and it may have the last copy of the latest metadata.
import { generationOf, perGeneration } from "../../../proto/peer/generations.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import { becomeFollower } from "./election.ts";
import { sendVoters } from "./leader-discovery.ts";
import type { RaftState } from "./state.ts";

/** Returns false if the message must be ignored. */
export function checkGeneration(state: RaftState, message: RaftMessage): boolean {
  const generation = senderGeneration(message);
  if (generation === null || generation === state.generation) return true;
  if (generation < state.generation) {
    // A node with an older or empty log says hello to get the snapshot.
    if (message.kind === "hello") return true;
    if (message.kind !== "voters") sendVoters(state, message.fromId);
    return false;
  }
  // A recovery raises the term too, so this offset is not from a real generation.
  if (message.term < generation * perGeneration.epochs) return true;
  const isFormerVoter = state.log.end > 0 && state.isVoter;
  state.generation = generation;
  becomeFollower(state, state.term, -1);
  if (isFormerVoter) state.emit({ kind: "superseded" });
  return !isFormerVoter;
}

/** Null for messages that do not show where the sender's log is. */
function senderGeneration({ kind, commitEnd, previousEnd }: RaftMessage): number | null {
  if (kind === "vote" || kind === "preVote") return generationOf(previousEnd);
  const hasCommitEnd = kind === "append" || kind === "snapshot" || kind === "voters" || kind === "hello";
  return hasCommitEnd ? generationOf(commitEnd) : null;
}
