// core: elections, the changes of role they bring, and leadership transfer.
//
//             timeout            majority of pre-votes          majority of votes
//  follower ----------> preCandidate ---------------> candidate ----------------> leader
//     ^  ^------------------'  hears a leader             |                          |
//     |  ^------------------------------------------------'                          |
//     '---------------------- higher term, or no majority heard --------------------'
//
// Invariants: a node casts one vote per term, and the vote is on disk before the response is sent, including
// its vote for itself. No node is elected whose log lacks a committed entry. A pre-vote changes nothing, so
// that a node that was cut off does not disturb the others with its term when it returns. While a node hears
// from a leader, it refuses votes and pre-votes, except in a leadership transfer. Source: Raft paper 5.2,
// 5.4.1; dissertation 3.10, 4.2.3, 6.2, 9.6.
import { assert } from "../../../base/assert.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { VoterRefusal } from "./events.ts";
import { discoveryTargets } from "./leader-discovery.ts";
import { isUpToDate } from "./log-matching.ts";
import { FollowerProgress } from "./progress.ts";
import type { RaftState } from "./state.ts";

export function tickElection(state: RaftState): void {
  state.electionElapsed += 1;
  state.leaderSilentTicks += 1;
  // A single voter needs no responses.
  const isAlone = state.isVoter && state.voterSet.majority === 1 && !state.lacksHistory;
  if (isAlone && state.log.end === 0 && state.foundingTicks-- > 0) return;
  // It waits for its vote to be written, however long that takes: a new term would need another write.
  if (isAlone && state.role === "candidate") return;
  if (state.electionElapsed < state.electionTimeout && !isAlone) return;
  if (state.mayCampaign) {
    startPreVote(state);
    return;
  }
  if (state.leaderId >= 0) becomeFollower(state, state.term, -1);
}

/** One stall is no sign of silence, because the leader's messages may be waiting to be read. */
export function skipTicks(state: RaftState, ticks: number): void {
  if (state.leaderId < 0) return;
  state.leaderSilentTicks += Math.min(ticks, Math.ceil(state.ticks.election / 3));
  tickHello(state);
}

/**
 * The connection to the leader broke, most likely because its process has ended. So this node campaigns soon
 * instead of waiting for the election timeout. If the leader lives, its next heartbeat undoes that.
 */
export function onLeaderUnreachable(state: RaftState, id: number): void {
  if (state.role !== "follower" || state.leaderId !== id || !state.mayCampaign) return;
  state.campaignSoon();
  state.isLeaderUnreachable = true;
}

/** The first tick may come at any moment, so two ticks give the previous voter at least one. */
const ticksBetweenCampaigns = 2;

/**
 * The leader has been silent since its connection broke, and refuses a new one, so there is no point in
 * waiting for its next heartbeat. All voters learn this at the same time, and campaign in the order of their
 * ids to avoid a split vote. Voters that still hear the leader reject the pre-vote as usual.
 */
export function onLeaderRefused(state: RaftState, id: number): void {
  if (state.role !== "follower" || state.leaderId !== id || !state.mayCampaign) return;
  if (!state.isLeaderUnreachable) return;
  const ahead = state.voterSet.ids.filter((voter) => voter !== id && voter < state.nodeId).length;
  const ticks = ahead * ticksBetweenCampaigns;
  if (ticks === 0) startPreVote(state);
  else state.electionElapsed = Math.max(state.electionElapsed, state.electionTimeout - ticks);
}

/**
 * A voter opened a stream to this node, which has just started and knows no leader. Once a majority of voters
 * is connected, the one with the lowest id asks for pre-votes at once. If there is a leader, or its log is
 * behind, the others refuse, and their election timeouts do not change.
 */
export function onVoterConnected(state: RaftState, message: RaftMessage): void {
  const { connectedVoters, voterSet, nodeId } = state;
  if (connectedVoters === null || state.role !== "follower" || state.leaderId >= 0) return;
  if (!state.isVoter || !state.mayCampaign || !voterSet.has(message.fromId, message.fromDirectoryId)) return;
  connectedVoters.add(message.fromId);
  const present = voterSet.ids.filter((id) => id === nodeId || connectedVoters.has(id));
  if (present.length >= voterSet.majority && Math.min(...present) === nodeId) startPreVote(state);
}

/**
 * A non-voter sends hello until it hears from a leader. A voter finds the leader through its pre-votes, and
 * sends hello only to nodes that its own log lists as non-voters: it may have been removed while it was away,
 * and not know the leader.
 *
 * A new leader does not know the non-voters, and fences their brokers unless they find it soon. So they ask
 * the others as soon as heartbeats are missing. A leader that is just slow would resend entries.
 */
export function tickHello(state: RaftState): void {
  const isOverdue = !state.isVoter && state.leaderSilentTicks > state.ticks.heartbeat;
  if (state.leaderId >= 0 && !isOverdue) return;
  state.heartbeatElapsed += 1;
  if (state.heartbeatElapsed < state.ticks.heartbeat) return;
  state.heartbeatElapsed = 0;
  const { voterSet } = state;
  const isVoter = state.isVoter && !state.lacksHistory;
  for (const id of discoveryTargets(state)) {
    if (id === state.nodeId || id === state.leaderId || (isVoter && voterSet.get(id) !== null)) continue;
    state.send({ kind: "hello", toId: id, term: state.term, granted: state.mayVote });
  }
}

function startPreVote(state: RaftState): void {
  if (state.lacksRoom) {
    // The leader could not write the first entry of its term.
    becomeFollower(state, state.term, -1);
    return;
  }
  becomePreCandidate(state);
  if (countVotes(state) >= state.voterSet.majority) startElection(state, { transfer: false });
  else requestVotes(state, { kind: "preVote", term: state.term + 1, transfer: false });
}

function startElection(state: RaftState, options: { transfer: boolean }): void {
  becomeCandidate(state);
  // The vote for itself counts once it is on disk (onPersisted), and the requests are sent only then.
  requestVotes(state, { kind: "vote", term: state.term, transfer: options.transfer });
}

function requestVotes(
  state: RaftState,
  request: { kind: "vote" | "preVote"; term: number; transfer: boolean },
): void {
  const { end, epoch } = state.lastPoint();
  for (const id of state.voterSet.ids) {
    if (id === state.nodeId) continue;
    state.send({ ...request, toId: id, previousEnd: end, previousEpoch: epoch });
  }
}

/** Counts granted votes or pre-votes. This node's own counts only if it is a voter. */
function countVotes(state: RaftState): number {
  const granted = [...state.ballots].filter(([id, isGranted]) => isGranted && id !== state.nodeId).length;
  return granted + (state.isVoter && state.ballots.get(state.nodeId) === true ? 1 : 0);
}

/** Called once the current term and vote are on disk. */
export function onPersisted(state: RaftState, number: number): void {
  state.persistedUpTo(number);
  const isDurable = state.persistNumber === state.persistedNumber;
  if (state.role !== "candidate" || !isDurable) return;
  state.ballots.set(state.nodeId, true);
  if (countVotes(state) >= state.voterSet.majority) becomeLeader(state);
}

/** A request for a vote or pre-vote, of any term. */
export function onVoteRequest(state: RaftState, message: RaftMessage): void {
  const isPreVote = message.kind === "preVote";
  if (message.term >= state.term && state.hearsLeader && !message.transfer) {
    if (isPreVote) replyToVote(state, message, false);
    return;
  }
  if (message.term > state.term && !isPreVote) becomeFollower(state, message.term, -1);
  const isGranted = mayVoteFor(state, message);
  replyToVote(state, message, isGranted);
  if (isPreVote || !isGranted) return;
  state.electionElapsed = 0;
  state.vote ??= { id: message.fromId, directoryId: message.fromDirectoryId };
}

function mayVoteFor(state: RaftState, message: RaftMessage): boolean {
  const { fromId, fromDirectoryId, term } = message;
  const { voterSet, nodeId } = state;
  if (term < state.term || (state.lacksHistory && message.previousEnd === 0)) return false;
  // A node votes even if its own log says that it is not a voter: the candidate may have a later record that
  // makes it one, and may need its vote (dissertation 4.1). The candidate counts votes according to its own
  // log. A node never votes in place of a voter with the same id and another directory.
  if (voterSet.get(nodeId) !== null && !state.isVoter) return false;
  const own = state.lastPoint();
  const candidateLog = { end: message.previousEnd, epoch: message.previousEpoch };
  // A voter with a new directory has lost its votes and its log, unless it has a voter record that this node
  // lacks.
  const isTwin = voterSet.get(fromId) !== null && !voterSet.has(fromId, fromDirectoryId);
  if (isTwin && isUpToDate(own, candidateLog)) return false;
  const { vote } = state;
  const isSame = vote !== null && vote.id === fromId && vote.directoryId === fromDirectoryId;
  const isFree = vote === null && state.leaderId < 0;
  const isLater = message.kind === "preVote" && term > state.term;
  if (!isSame && !isFree && !isLater) return false;
  return isUpToDate(candidateLog, own);
}

function replyToVote(state: RaftState, message: RaftMessage, granted: boolean): void {
  const kind = message.kind === "preVote" ? "preVoteReply" : "voteReply";
  const term = granted ? message.term : state.term;
  state.send({ kind, toId: message.fromId, term, granted });
}

/** Handles a vote response for the current term, or a granted pre-vote for the next one. */
export function onBallot(state: RaftState, message: RaftMessage): void {
  const isPre = message.kind === "preVoteReply";
  if (!isPre && message.granted) resumeElection(state);
  if (state.role !== (isPre ? "preCandidate" : "candidate")) return;
  if (isPre && message.granted && message.term !== state.term + 1) return;
  if (state.lacksHistory || !state.voterSet.has(message.fromId, message.fromDirectoryId)) return;
  state.ballots.set(message.fromId, message.granted);
  const { majority, voters } = state.voterSet;
  if (countVotes(state) >= majority) {
    if (isPre) startElection(state, { transfer: false });
    else becomeLeader(state);
    // A voter that keeps stalling may not reply again before the first quorum check.
    const progress = state.progress.get(message.fromId);
    if (progress !== undefined) progress.activeChecks = message.slowdown;
    return;
  }
  const refused = [...state.ballots.values()].filter((isGranted) => !isGranted).length;
  if (refused > voters.length - majority) becomeFollower(state, state.term, -1);
}

/**
 * A vote counts even after the election has timed out, as long as the term is the same. Otherwise a voter
 * that needs longer than the timeout to store its vote could never help to elect a leader.
 */
function resumeElection(state: RaftState): void {
  const ballots = state.overdueBallots;
  if (state.role !== "preCandidate" || ballots === null) return;
  leaveRole(state);
  state.role = "candidate";
  for (const [id, isGranted] of ballots) state.ballots.set(id, isGranted);
  if (state.persistNumber === state.persistedNumber) state.ballots.set(state.nodeId, true);
}

/** The leader asks this node to take over. */
export function onTimeoutNow(state: RaftState, message: RaftMessage): void {
  if (!state.isVoter || state.role === "leader" || state.role === "candidate") return;
  if (state.lacksRoom) return;
  state.note("info", "asked by the leader to take over", { leaderId: message.fromId });
  startElection(state, { transfer: true });
}

/** For a leader that is too slow to complete a transfer. The usual rules decide who gets the votes. */
export function deposeLeader(state: RaftState, term: number): void {
  if (!state.isVoter || state.role !== "follower" || state.term !== term || state.leaderId < 0) return;
  if (state.lacksRoom || state.lacksHistory) return;
  state.note("info", "taking over from a slow leader", { leaderId: state.leaderId });
  startElection(state, { transfer: true });
}

export function becomeFollower(state: RaftState, term: number, leaderId: number): void {
  assert(term >= state.term, `term ${term} should not go back from ${state.term}`);
  leaveRole(state);
  if (term > state.term) {
    state.term = term;
    state.vote = null;
    // Only committed entries are known to be in a new leader's log.
    state.agreedEnd = state.commitEnd;
    state.acknowledgedEnd = 0;
    state.lastRound = 0;
  }
  state.role = "follower";
  setLeader(state, leaderId);
  if (leaderId >= 0) {
    state.campaigns = 0;
    state.connectedVoters = null;
  }
  state.resetElection();
}

function becomePreCandidate(state: RaftState): void {
  if (state.role !== "preCandidate")
    state.overdueBallots = state.role === "candidate" ? new Map(state.ballots) : null;
  leaveRole(state);
  state.role = "preCandidate";
  state.connectedVoters = null;
  setLeader(state, -1);
  state.resetElection();
  if (state.campaigns === 0) state.emit({ kind: "campaign", isPre: true, term: state.term + 1 });
  state.campaigns += 1;
  state.campaignSoon();
  state.ballots.set(state.nodeId, true);
}

function becomeCandidate(state: RaftState): void {
  leaveRole(state);
  state.role = "candidate";
  state.term += 1;
  state.vote = { id: state.nodeId, directoryId: state.directoryId };
  setLeader(state, -1);
  state.resetElection();
  state.campaignSoon();
  state.agreedEnd = state.commitEnd;
  state.acknowledgedEnd = 0;
  state.lastRound = 0;
  state.emit({ kind: "campaign", isPre: false, term: state.term });
}

function becomeLeader(state: RaftState): void {
  assert(state.role === "candidate", `a ${state.role} should not become leader`);
  const granting = [...state.ballots].filter(([, isGranted]) => isGranted).map(([id]) => id);
  leaveRole(state);
  state.role = "leader";
  state.campaigns = 0;
  state.resetElection();
  state.heartbeatElapsed = 0;
  state.round = 0;
  for (const { id, directoryId } of state.voterSet.voters) {
    // Followers most likely have the same log. If not, they refuse and report how far theirs matches.
    if (id !== state.nodeId) state.progress.set(id, new FollowerProgress(id, directoryId, state.log.end));
  }
  setLeader(state, state.nodeId);
  granting.sort((one, other) => one - other);
  const content = { kind: "leaderChange", voters: state.voterSet.ids, granting } as const;
  state.emit({ kind: "appendAsLeader", term: state.term, content });
}

function setLeader(state: RaftState, leaderId: number): void {
  if (state.leaderId === leaderId) return;
  state.leaderId = leaderId;
  state.emit({ kind: "leader", leaderId, term: state.term });
}

function leaveRole(state: RaftState): void {
  state.ballots.clear();
  if (state.role !== "leader") return;
  state.emit({ kind: "notLeading", term: state.term });
  state.transfer = null;
  abortVoterChange(state);
  state.progress.clear();
  state.termEntryEnd = null;
  state.isEstablished = false;
  state.isRecordingVoters = false;
  state.isRetiring = false;
}

/** The change may or may not have been made. The caller has to check. */
function abortVoterChange(state: RaftState): void {
  const { voterChange } = state;
  if (voterChange === null) return;
  state.voterChange = null;
  const { number, recordEnd } = voterChange;
  const refusal: VoterRefusal =
    recordEnd === null
      ? { error: "NOT_CONTROLLER", text: "leadership was lost before the change began" }
      : {
          error: "REQUEST_TIMED_OUT",
          text: "leadership was lost before the change was committed; it may or may not have been made",
        };
  state.emit({ kind: "voterChangeEnded", number, refusal });
}

/**
 * Leadership transfer: the most caught-up voter gets the rest of the log, and is then asked to campaign.
 * Until it leads, or an election timeout has passed, no proposals are accepted.
 */
export function startTransfer(state: RaftState): void {
  if (state.role !== "leader" || state.transfer !== null) {
    if (state.transfer === null) state.emit({ kind: "transferFailed" });
    return;
  }
  const target = mostCaughtUp(state);
  if (target === undefined) {
    state.emit({ kind: "transferFailed" });
    return;
  }
  state.transfer = { target: target.id, ticks: 0, isTimeoutNowSent: false };
  state.note("info", "transferring leadership", { to: target.id });
  advanceTransfer(state, target);
}

/**
 * An append found the disk full. The leader steps down, and asks the most caught-up voter to take over. Its
 * proposals are lost with the leadership.
 */
export function onNoRoom(state: RaftState): void {
  state.lacksRoom = true;
  if (state.role !== "leader") return;
  const successor = mostCaughtUp(state);
  const to = successor?.id ?? -1;
  state.note("warn", "the disk has no room for the metadata log: stepping down as its leader", { to });
  if (successor !== undefined) state.send({ kind: "timeoutNow", toId: successor.id, term: state.term });
  becomeFollower(state, state.term, -1);
}

/** Observers that look for the leader can reach the voter that they ask, so that one is preferred. */
function mostCaughtUp(state: RaftState): FollowerProgress | undefined {
  const candidates = [...state.progress.values()].filter(
    (progress) => state.counts(progress) && state.isReachable(progress),
  );
  const seekersOf = ({ match, seekers }: FollowerProgress): number =>
    match >= state.commitEnd ? seekers : 0;
  return candidates.sort((a, b) => seekersOf(b) - seekersOf(a) || b.match - a.match || a.id - b.id)[0];
}

/** After an acknowledgement: asks the chosen voter to take over once it has the whole log. */
export function advanceTransfer(state: RaftState, progress: FollowerProgress): void {
  const { transfer } = state;
  if (transfer === null || transfer.target !== progress.id || transfer.isTimeoutNowSent) return;
  if (progress.match < state.log.end) return;
  transfer.isTimeoutNowSent = true;
  state.send({ kind: "timeoutNow", toId: progress.id, term: state.term });
}

export function tickTransfer(state: RaftState): void {
  const { transfer } = state;
  if (transfer === null) return;
  transfer.ticks += 1;
  if (transfer.ticks < state.ticks.election) return;
  state.transfer = null;
  state.note("warn", "the chosen voter did not take over in time", { target: transfer.target });
  state.emit({ kind: "transferFailed" });
}
