// core: one Raft node as a pure state machine, in the style of etcd's raft: each step takes an event and
// returns effects. The owner carries the effects out in order, right after the step, and reports their
// results as new events. Time comes as ticks and random numbers from the owner, and the log is only read, so
// the same events give the same effects.
//
// Invariants: no message is sent before the term and vote that it depends on are on disk (it waits for the
// "persisted" event). The other rules are in election.ts, leader.ts and follower.ts. Source: Ongaro and
// Ousterhout, "In Search of an Understandable Consensus Algorithm"; Ongaro's dissertation.
import { assert, unreachable } from "../../../base/assert.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import {
  becomeFollower,
  deposeLeader,
  onBallot,
  onLeaderRefused,
  onLeaderUnreachable,
  onNoRoom,
  onPersisted,
  onTimeoutNow,
  onVoteRequest,
  onVoterConnected,
  skipTicks,
  startTransfer,
  tickElection,
  tickHello,
} from "./election.ts";
import type { RaftCoreOptions, RaftEffect, RaftEvent } from "./events.ts";
import {
  onAppend,
  onFollowerAppended,
  onFollowerDurable,
  onSnapshotDamaged,
  onSnapshotPiece,
  onSnapshotReceived,
  replyToOldLeader,
} from "./follower.ts";
import { checkFounding } from "./founding.ts";
import { checkGeneration } from "./generations.ts";
import {
  advanceCommit,
  noteMessage,
  onAppended,
  onAppendReply,
  onHello,
  onSnapshotReply,
  onSnapshotUnavailable,
  onUnreachable,
  sendEntries,
  tickHeartbeats,
  tickLeader,
} from "./leader.ts";
import { dropOldHint, noteSeeker, onVoters, sendVoters, tickSeekers } from "./leader-discovery.ts";
import { isFromLeader, reasonToReject } from "./messages.ts";
import { RaftState } from "./state.ts";
import { onChangeVoters } from "./voter-changes.ts";
import { encodeVoters, type VoterSet } from "./voters.ts";

export class RaftCore {
  /** For status and tests. Only steps change it. */
  readonly state: RaftState;

  constructor(options: RaftCoreOptions) {
    this.state = new RaftState(options);
  }

  /**
   * Whether proposals of `term` are accepted: the leader is established, and does not transfer its
   * leadership.
   */
  accepts(term: number): boolean {
    const { state } = this;
    return state.isEstablished && state.term === term && state.transfer === null;
  }

  /** The voters record below `end`, for a snapshot; null when there is none. */
  recordedVotersAt(end: number): VoterSet | null {
    return this.state.voters.recordedAt(end);
  }

  /** The first message on a stream. */
  hello(toId: number): RaftMessage {
    const { term, commitEnd, mayVote, voters } = this.state;
    const known = voters.isRecorded ? { payload: encodeVoters(voters.latest.voters) } : {};
    return this.state.message({ kind: "hello", toId, term, commitEnd, granted: mayVote, ...known });
  }

  step(event: RaftEvent): RaftEffect[] {
    this.take(event);
    dropOldHint(this.state);
    return this.state.finishStep();
  }

  private take(event: RaftEvent): void {
    const { state } = this;
    switch (event.kind) {
      case "ticksSkipped":
        if (state.role === "leader") tickHeartbeats(state, event.ticks);
        else skipTicks(state, event.ticks);
        break;
      case "tick":
        this.tick();
        break;
      case "message":
        this.receive(event.message);
        break;
      case "propose":
        this.propose(event.term, event.batches);
        break;
      case "appended":
        onAppended(state, event);
        break;
      case "appendedAsFollower":
        onFollowerAppended(state, event.append);
        break;
      case "noRoom":
        onNoRoom(state);
        break;
      case "room":
        state.lacksRoom = false;
        break;
      case "durable":
        if (state.role === "leader") advanceCommit(state);
        else onFollowerDurable(state);
        break;
      case "persisted":
        onPersisted(state, event.number);
        break;
      case "snapshotSaved":
        this.snapshotSaved(event);
        break;
      case "snapshotReceived":
        onSnapshotReceived(state, event);
        break;
      case "snapshotDamaged":
        onSnapshotDamaged(state);
        break;
      case "snapshotUnavailable":
        onSnapshotUnavailable(state, event.to);
        break;
      case "unreachable":
        onUnreachable(state, event.id);
        onLeaderUnreachable(state, event.id);
        break;
      case "refused":
        onLeaderRefused(state, event.id);
        break;
      case "transfer":
        startTransfer(state);
        break;
      case "depose":
        deposeLeader(state, event.term);
        break;
      case "changeVoters":
        onChangeVoters(state, event);
        break;
      default:
        unreachable(event);
    }
  }

  private propose(term: number, batches: Uint8Array): void {
    const { state } = this;
    if (!state.isEstablished || state.term !== term) return;
    state.emit({ kind: "appendAsLeader", term, content: { kind: "batches", batches } });
  }

  private tick(): void {
    const { state } = this;
    tickSeekers(state);
    if (state.role === "leader") {
      tickLeader(state);
      return;
    }
    tickElection(state);
    tickHello(state);
  }

  private snapshotSaved(mark: { end: number; epoch: number }): void {
    const { state } = this;
    const { end, epoch } = mark;
    assert(
      end <= state.commitEnd,
      `a snapshot up to ${end} should be committed; commit end ${state.commitEnd}`,
    );
    if (end <= state.snapshot.end) return;
    state.snapshot = { end, epoch };
    state.voters.fold(end);
  }

  private receive(message: RaftMessage): void {
    const { state } = this;
    const why = reasonToReject(message, state);
    if (why !== null) {
      const fields = { kind: message.kind, from: message.fromId };
      state.note("warn", `ignoring a message: ${why}`, fields);
      return;
    }
    if (!checkGeneration(state, message) || !checkFounding(state, message)) return;
    if (message.kind === "vote" || message.kind === "preVote") {
      // Bypasses `receiveInTerm`, because a node that hears from a leader ignores a candidate's term.
      onVoteRequest(state, message);
      const isVoter = state.voterSet.has(message.fromId, message.fromDirectoryId);
      if (message.kind === "preVote" && !isVoter) this.replyToHello(message);
    } else if (message.kind === "hello") {
      this.replyToHello(message);
      noteSeeker(state, message.fromId);
      onVoterConnected(state, message);
    } else if (message.kind === "voters") {
      // The leader that this observer knows is out of date, even if it was elected again.
      const isOutdated = !state.isVoter && state.leaderId >= 0 && message.term > state.term;
      if (isOutdated) becomeFollower(state, message.term, -1);
      onVoters(state, message);
    } else {
      this.receiveInTerm(message);
    }
  }

  /** A node opened a stream or looks for the leader. A removed voter does so by asking for pre-votes. */
  private replyToHello(message: RaftMessage): void {
    const { state } = this;
    if (state.role === "leader") onHello(state, message);
    else sendVoters(state, message.fromId);
  }

  private receiveInTerm(message: RaftMessage): void {
    const { state } = this;
    if (message.term < state.term) {
      if (message.kind === "append" || message.kind === "snapshot") replyToOldLeader(state, message);
      return;
    }
    // A pre-vote carries the term of an election that has not started.
    const isGrantedPreVote = message.kind === "preVoteReply" && message.granted;
    if (message.term > state.term && !isGrantedPreVote) {
      becomeFollower(state, message.term, isFromLeader(message) ? message.fromId : -1);
    }
    this.dispatch(message);
  }

  /** Handles a message of the current term. */
  private dispatch(message: RaftMessage): void {
    const { state } = this;
    if (isFromLeader(message)) this.noteLeader(message);
    switch (message.kind) {
      case "append":
        onAppend(state, message);
        break;
      case "snapshot":
        onSnapshotPiece(state, message);
        break;
      case "timeoutNow":
        onTimeoutNow(state, message);
        break;
      case "voteReply":
      case "preVoteReply":
        onBallot(state, message);
        break;
      case "appendReply":
        onAppendReply(state, message);
        break;
      case "snapshotReply":
        this.receiveSnapshotReply(message);
        break;
    }
  }

  private receiveSnapshotReply(message: RaftMessage): void {
    const { state } = this;
    const progress = state.role === "leader" ? noteMessage(state, message) : null;
    if (progress === null) return;
    const isDone = onSnapshotReply(state, progress, message);
    if (message.granted) advanceCommit(state);
    if (isDone) sendEntries(state, progress, { evenEmpty: true });
  }

  private noteLeader(message: RaftMessage): void {
    const { state } = this;
    assert(
      state.role !== "leader",
      `node ${message.fromId} should not lead in term ${state.term} as node ${state.nodeId} does`,
    );
    if (state.role !== "follower" || state.leaderId !== message.fromId) {
      assert(
        state.leaderId < 0 || state.leaderId === message.fromId,
        `term ${state.term} should have one leader, not ${state.leaderId} and ${message.fromId}`,
      );
      becomeFollower(state, state.term, message.fromId);
    }
    state.electionElapsed = 0;
    state.leaderSilentTicks = 0;
    state.heartbeatElapsed = 0;
    state.isLeaderUnreachable = false;
  }
}
