// core: the leader's side of replication: entries and snapshots for followers, and what is committed.
//
// Invariants: an entry is committed when a majority of the voters have it on stable storage, and it, or a
// later one, is of the leader's own term (Raft paper 5.4.2: entries of older terms are not committed by
// counting). The leader counts like any other voter, by its own disk. Voters are recorded and changed only
// after that (voter-changes.ts).
//
// A follower that needs entries below the log start gets a snapshot, one piece at a time. It says which piece
// is next, so a transfer that breaks is resumed. A newer snapshot does not interrupt a transfer. Source: Raft
// paper 5.3, 5.4, 7; KIP-630.
import { assert } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import { advanceTransfer, becomeFollower, tickTransfer } from "./election.ts";
import type { LeaderContent } from "./events.ts";
import { agreementWith, spansOf } from "./log-matching.ts";
import { noBytes } from "./messages.ts";
import { FollowerProgress } from "./progress.ts";
import type { RaftState } from "./state.ts";
import { onVotersAppended, onVotersCommitted, tickVoters } from "./voter-changes.ts";
import { VoterSet } from "./voters.ts";

/** Silence after which an observer is forgotten, in election timeouts. */
const observerSilenceTimeouts = 5;

export function tickLeader(state: RaftState): void {
  state.electionElapsed += 1;
  tickTransfer(state);
  if (state.electionElapsed >= state.ticks.election) {
    state.electionElapsed = 0;
    if (!hasQuorum(state)) {
      state.note("warn", "no contact with a majority of the voters for an election timeout: stepping down");
      becomeFollower(state, state.term, -1);
      return;
    }
  }
  forgetSilentObservers(state);
  tickVoters(state);
  if (state.role !== "leader") return;
  for (const progress of state.progress.values()) tickSnapshot(state, progress);
  tickHeartbeats(state, 1);
}

export function tickHeartbeats(state: RaftState, ticks: number): void {
  state.heartbeatElapsed += ticks;
  if (state.heartbeatElapsed < state.ticks.heartbeat) return;
  state.heartbeatElapsed = 0;
  for (const progress of state.progress.values()) heartbeat(state, progress);
}

/** Whether a majority of the voters has responded since the last call. */
function hasQuorum(state: RaftState): boolean {
  let heard = state.isVoter ? 1 : 0;
  for (const progress of state.progress.values()) {
    if (progress.activeChecks > 0 && state.counts(progress)) heard += 1;
    progress.activeChecks = Math.max(0, progress.activeChecks - 1);
  }
  return heard >= state.voterSet.majority;
}

function forgetSilentObservers(state: RaftState): void {
  const ticksMax = observerSilenceTimeouts * state.ticks.election;
  for (const progress of state.progress.values()) {
    progress.ticksSilent += 1;
    if (progress.ticksSilent <= ticksMax || state.voterSet.get(progress.id) !== null) continue;
    state.progress.delete(progress.id);
    state.note("info", "forgetting a silent observer", { id: progress.id });
  }
}

// ---- Sending ----

function heartbeat(state: RaftState, progress: FollowerProgress): void {
  if (progress.state === "snapshot") {
    sendPing(state, progress);
  } else if (state.canSendFrom(progress.next)) {
    sendOne(state, progress, noBytes);
  } else {
    // The log start has passed the entries that a probe was sent for, so its reply would not help.
    progress.isPaused = false;
    sendEntries(state, progress, { evenEmpty: true });
  }
}

/**
 * Sends as much as the window allows. With `evenEmpty`, sends at least one message to convey the commit end.
 * A node that needs entries below the log start gets a snapshot.
 */
export function sendEntries(
  state: RaftState,
  progress: FollowerProgress,
  options: { evenEmpty: boolean },
): void {
  let mustSend = options.evenEmpty;
  for (;;) {
    if (progress.state === "snapshot" || (progress.state === "probe" && progress.isPaused)) return;
    if (!state.canSendFrom(progress.next)) {
      if (state.isReachable(progress)) startSnapshot(state, progress);
      else if (mustSend) sendPing(state, progress);
      return;
    }
    const { next } = progress;
    const { log } = state;
    const maxBytes = limits.raftMessageBytesMax;
    const hasMore = next < log.end && (progress.state === "probe" || progress.isWindowOpen);
    const payload = hasMore ? log.read({ from: next, upTo: log.end, maxBytes, minOneBatch: true }) : noBytes;
    if (payload.length === 0 && !mustSend) return;
    mustSend = false;
    sendOne(state, progress, payload);
    if (payload.length === 0) return;
    if (progress.state === "probe") progress.isPaused = true;
    else progress.sent(endOf(payload, next), payload.length);
  }
}

function endOf(payload: Uint8Array, from: number): number {
  const last = spansOf(payload, from)?.at(-1);
  assert(last !== undefined, `the log should give whole batches from ${from} on`);
  return last.next;
}

function sendOne(state: RaftState, progress: FollowerProgress, payload: Uint8Array): void {
  const previousEpoch = state.epochBefore(progress.next);
  assert(previousEpoch !== null, `the epoch before ${progress.next} should be known`);
  progress.sentCommitEnd = state.commitEnd;
  state.send({
    kind: "append",
    toId: progress.id,
    term: state.term,
    previousEnd: progress.next,
    previousEpoch,
    payload,
    commitEnd: state.commitEnd,
    round: ++state.round,
  });
}

/** Sends an append that every log accepts, to find out whether the node is alive. */
function sendPing(state: RaftState, progress: FollowerProgress): void {
  state.send({
    kind: "append",
    toId: progress.id,
    term: state.term,
    previousEpoch: -1,
    commitEnd: state.commitEnd,
    round: ++state.round,
  });
}

function broadcast(state: RaftState, options: { evenEmpty: boolean }): void {
  for (const progress of state.progress.values()) sendEntries(state, progress, options);
}

// ---- The leader's own log ----

/** Called when an entry from this leader has been appended to its log. */
export function onAppended(
  state: RaftState,
  appended: { baseOffset: number; end: number; content: LeaderContent },
): void {
  const { baseOffset, end, content } = appended;
  if (content.kind === "voters") state.voters.add(baseOffset, new VoterSet(content.voters));
  if (state.role !== "leader") return;
  if (content.kind === "leaderChange") state.termEntryEnd = end;
  if (content.kind === "voters") {
    state.isRecordingVoters = false;
    onVotersAppended(state, end);
    for (const { id, directoryId } of content.voters) {
      if (id === state.nodeId || state.progress.has(id)) continue;
      state.progress.set(id, new FollowerProgress(id, directoryId, state.log.end));
    }
  }
  broadcast(state, { evenEmpty: content.kind === "leaderChange" });
  advanceCommit(state);
}

// ---- What is committed ----

export function advanceCommit(state: RaftState): void {
  const { voters, majority } = state.voterSet;
  const ends = voters.map(({ id }) => durableEndOf(state, id)).sort((a, b) => b - a);
  const end = ends[majority - 1] ?? 0;
  if (end <= state.commitEnd || state.epochBefore(end) !== state.term) return;
  state.commitEnd = end;
  state.emit({ kind: "commit", end });
  onVotersCommitted(state);
  if (!state.isEstablished) {
    assert(
      state.termEntryEnd !== null && state.termEntryEnd <= end,
      `term ${state.term} began before ${end}`,
    );
    state.isEstablished = true;
    state.emit({ kind: "leading", term: state.term });
  }
  broadcast(state, { evenEmpty: true });
  recordVoters(state);
}

function durableEndOf(state: RaftState, id: number): number {
  if (id === state.nodeId) return state.isVoter ? state.log.durableEnd : 0;
  const progress = state.progress.get(id);
  return progress !== undefined && state.counts(progress) ? progress.match : 0;
}

/** Writes the first voters record, once the directories of all voters are known (see voters.ts). */
function recordVoters(state: RaftState): void {
  if (state.voters.isRecorded || state.isRecordingVoters || !state.isEstablished) return;
  const voters = state.voterSet.voters.map((voter) => {
    const heard =
      voter.id === state.nodeId ? state.directoryId : (state.progress.get(voter.id)?.directoryId ?? null);
    return { ...voter, directoryId: voter.directoryId ?? heard };
  });
  if (voters.some((voter) => voter.directoryId === null)) return;
  state.isRecordingVoters = true;
  state.emit({ kind: "appendAsLeader", term: state.term, content: { kind: "voters", voters } });
}

// ---- Messages from followers ----

/** Notes a message from a node. Returns its progress; null if the leader does not know the node. */
export function noteMessage(state: RaftState, message: RaftMessage): FollowerProgress | null {
  const progress = state.progress.get(message.fromId);
  if (progress === undefined) return null;
  progress.ticksSilent = 0;
  progress.isHeard = true;
  progress.versionMax = message.versionMax;
  if (progress.noteDirectory(message.fromDirectoryId)) {
    const fields = { id: progress.id, directoryId: message.fromDirectoryId };
    state.note("warn", "a node came back with another directory", fields);
  }
  return progress;
}

/** Called when a node opens a stream or is looking for the leader. */
export function onHello(state: RaftState, message: RaftMessage): void {
  if (state.role !== "leader") return;
  const isKnown = state.progress.has(message.fromId);
  if (!isKnown) {
    if (state.progress.size >= limits.raftObserversMax) return;
    const { fromId, fromDirectoryId } = message;
    state.progress.set(fromId, new FollowerProgress(fromId, fromDirectoryId, state.log.end));
    state.note("info", "an observer follows", { id: fromId, directoryId: fromDirectoryId });
  }
  const progress = noteMessage(state, message)!;
  if (message.kind === "hello") progress.mayVote = message.granted || state.counts(progress);
  // Messages that were sent before this stream may be lost.
  if (progress.state === "replicate") progress.probe(progress.match);
  else progress.isPaused = false;
  sendEntries(state, progress, { evenEmpty: true });
  recordVoters(state);
}

/** The connection to a node broke. Messages in flight may be lost. */
export function onUnreachable(state: RaftState, id: number): void {
  const progress = state.progress.get(id);
  if (progress?.state === "replicate") progress.probe(progress.match);
}

/** Handles a reply in this leader's term. */
export function onAppendReply(state: RaftState, message: RaftMessage): void {
  const progress = state.role === "leader" ? noteMessage(state, message) : null;
  if (progress === null) return;
  progress.activeChecks = Math.max(1, message.slowdown);
  progress.seekers = message.seekers;
  if (message.granted) onAccepted(state, progress, message);
  else onRefused(state, progress, message);
  recordVoters(state);
}

function onAccepted(state: RaftState, progress: FollowerProgress, message: RaftMessage): void {
  const { durableEnd, previousEnd: agreedEnd, round } = message;
  const { end } = state.log;
  assert(
    durableEnd <= agreedEnd,
    `node ${progress.id} has ${durableEnd} on disk, and agrees to ${agreedEnd}`,
  );
  assert(
    agreedEnd <= end,
    `node ${progress.id} has committed metadata up to offset ${agreedEnd}, and this controller's ends at ` +
      `${end}: its metadata directory is new, or from an older backup. Start it with its latest one. ` +
      "If most voters have lost theirs, run `ottla cluster recover` on a node that still has its own",
  );
  progress.acknowledged(durableEnd, state.round);
  progress.refusalsFromRound = Math.max(progress.refusalsFromRound, round + 1);
  if (progress.state === "probe") progress.replicate(Math.max(agreedEnd, progress.match));
  else if (progress.state === "snapshot" && progress.match >= progress.sending!.end) {
    progress.probe(progress.match);
  }
  advanceCommit(state);
  sendEntries(state, progress, { evenEmpty: progress.sentCommitEnd < state.commitEnd });
  advanceTransfer(state, progress);
}

function onRefused(state: RaftState, progress: FollowerProgress, message: RaftMessage): void {
  if (progress.state === "snapshot" || message.round < progress.refusalsFromRound) return;
  const hint = { end: message.previousEnd, epoch: message.previousEpoch };
  // If the node refuses entries after acknowledging them, it has lost them. An earlier refusal is just out of
  // date.
  if (hint.end < progress.match && message.round > progress.matchRound) {
    const fields = { id: progress.id, acknowledgedEnd: progress.match, end: hint.end };
    state.note("error", "a node has lost entries that it had on disk", fields);
    progress.match = hint.end;
  }
  const next = Math.max(progress.match, agreementWith(state.log, state.snapshot, hint));
  progress.refusalsFromRound = state.round + 1;
  progress.probe(next);
  sendEntries(state, progress, { evenEmpty: true });
}

function startSnapshot(state: RaftState, progress: FollowerProgress): void {
  const { snapshot } = state;
  if (snapshot.end === 0) {
    const fields = { id: progress.id, next: progress.next, logStart: state.log.startOffset };
    state.note("error", "a node needs entries that the log has deleted, and there is no snapshot", fields);
    return;
  }
  progress.snapshot(snapshot);
  state.note("info", "sending a snapshot", { id: progress.id, snapshotEnd: snapshot.end });
  sendPiece(state, progress);
}

function sendPiece(state: RaftState, progress: FollowerProgress): void {
  const sending = progress.sending!;
  sending.round = ++state.round;
  sending.ticksSinceSent = 0;
  const message = state.message({
    kind: "snapshot",
    toId: progress.id,
    term: state.term,
    commitEnd: state.commitEnd,
    round: sending.round,
    snapshotEnd: sending.end,
    snapshotEpoch: sending.epoch,
    piecePosition: sending.position,
  });
  state.emit({ kind: "sendPiece", message });
}

/** Sends the piece again if there is no reply within an election timeout. */
function tickSnapshot(state: RaftState, progress: FollowerProgress): void {
  const { sending } = progress;
  if (sending === null) return;
  sending.ticksSinceSent += 1;
  if (sending.ticksSinceSent >= state.ticks.election) sendPiece(state, progress);
}

/**
 * Handles a reply in this leader's term. Returns true if the node has the snapshot and needs entries next.
 */
export function onSnapshotReply(state: RaftState, progress: FollowerProgress, message: RaftMessage): boolean {
  const { sending } = progress;
  progress.activeChecks = Math.max(1, message.slowdown);
  if (message.granted && message.durableEnd <= state.log.end) {
    progress.acknowledged(message.durableEnd, state.round);
  }
  if (sending === null || sending.end !== message.snapshotEnd || sending.epoch !== message.snapshotEpoch) {
    return false;
  }
  if (message.granted) {
    progress.probe(Math.max(sending.end, progress.match));
    state.note("info", "a snapshot has arrived", { id: progress.id, snapshotEnd: sending.end });
    return true;
  }
  // A reply to a piece that was sent twice must not start a second transfer.
  if (message.round !== sending.round) return false;
  sending.position = message.piecePosition;
  sendPiece(state, progress);
  return false;
}

/** The snapshot that was being sent no longer exists, so the latest one is sent from its beginning. */
export function onSnapshotUnavailable(state: RaftState, id: number): void {
  const progress = state.progress.get(id);
  if (progress === undefined || progress.sending === null) return;
  const { end, position } = progress.sending;
  progress.probe(progress.match);
  // If the latest snapshot itself cannot be read from its beginning, the next heartbeat tries again.
  if (end !== state.snapshot.end || position > 0) startSnapshot(state, progress);
}
