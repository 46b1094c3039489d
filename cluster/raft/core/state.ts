// core: the state of one Raft node, and the operations that all rules share: sending messages, emitting
// effects and looking up voters. The rules themselves are in the other files.
import { assert } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import { batch } from "../../../proto/batch/header.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import { generationOf } from "../../../proto/peer/generations.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import type {
  RaftCoreOptions,
  RaftEffect,
  RaftLogView,
  RaftTicks,
  SnapshotMark,
  Vote,
  Voter,
  VoterChange,
} from "./events.ts";
import { epochBefore, type LogPoint, lastPoint } from "./log-matching.ts";
import { type MessageFields, makeMessage } from "./messages.ts";
import type { FollowerProgress } from "./progress.ts";
import { VoterHistory, VoterSet, votersInBatch } from "./voters.ts";

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

/** The change of the voters that this leader works on. */
export interface PendingVoterChange {
  readonly number: number;
  readonly change: VoterChange;
  ticks: number;
  /** The catch-up round of a voter that is being added (voter-changes.ts). */
  round: number;
  roundTicks: number;
  roundEnd: number;
  /** End of the voters record in the log; null before it was appended. */
  recordEnd: number | null;
}

/** Voters in the log of another node, whose commit end is `commitEnd`. */
interface VoterHint {
  readonly commitEnd: number;
  readonly voters: readonly Voter[];
}

interface LeaderTransfer {
  readonly target: number;
  ticks: number;
  /** True once the target has been asked to take over. */
  isTimeoutNowSent: boolean;
}

/** A snapshot that arrives from another node in pieces. */
export interface SnapshotReceiving extends SnapshotMark {
  readonly fromId: number;
  readonly fromDirectoryId: string;
  position: number;
  /** All pieces are here, and the snapshot is being verified and stored. */
  isWhole: boolean;
  /** The round of the last piece, for the reply. */
  round: number;
}

export class RaftState {
  readonly nodeId: number;
  readonly directoryId: string;
  readonly clusterId: string;
  /** The largest metadata.version that this node supports. Every message has it. */
  readonly versionMax: number;
  readonly ticks: RaftTicks;
  /** Ticks left until the only voter may start a new log (founding.ts). */
  foundingTicks: number;
  readonly log: RaftLogView;
  readonly codecs: Codecs;
  private readonly random: (below: number) => number;

  role: Role = "follower";
  term: number;
  vote: Vote | null;
  /** -1 when no leader is known. */
  leaderId = -1;
  snapshot: SnapshotMark;
  commitEnd: number;
  readonly voters: VoterHistory;
  /** The latest generation that this node knows of (generations.ts). */
  generation: number;

  /** Follower: ticks since it heard a leader or voted. Leader: since it checked the quorum. */
  electionElapsed = 0;
  /** Ticks since the leader's last message, including those that a stalling node does not count. */
  leaderSilentTicks = 0;
  electionTimeout = 0;
  /** The number of campaigns since this node last heard from a leader. */
  campaigns = 0;
  /** Pre-candidate: the ballots of its election in this term, which has timed out; null if it had none. */
  overdueBallots: Map<number, boolean> | null = null;
  /**
   * Voters that have connected to this node since its start; null once it has heard a leader or campaigned.
   */
  connectedVoters: Set<number> | null = new Set();
  /** The connection to the leader broke, and no message came from it since. */
  isLeaderUnreachable = false;
  heartbeatElapsed = 0;
  /** True after an append found the disk full. The node does not campaign until there is space. */
  lacksRoom = false;

  /**
   * Hard states are numbered as they are handed out to be written. Those up to `persistedNumber` are on disk.
   */
  persistNumber = 0;
  persistedNumber = 0;
  private held: { number: number; message: RaftMessage }[] = [];

  /** For a campaign: the vote responses by node id. */
  readonly ballots = new Map<number, boolean>();

  /** Leader: the other nodes, voters and observers. */
  readonly progress = new Map<number, FollowerProgress>();
  /** Leader: number of the last append or snapshot message of this term. */
  round = 0;
  /** Leader: end of the first entry of its term; null before it was appended. */
  termEntryEnd: number | null = null;
  /** Leader: the first entry of its term is committed. */
  isEstablished = false;
  /** Leader: the first voters record is being appended. */
  isRecordingVoters = false;
  transfer: LeaderTransfer | null = null;
  /** Leader: the voter change in progress. */
  voterChange: PendingVoterChange | null = null;
  /** Leader: it was removed from the voters, and transfers its leadership. */
  isRetiring = false;

  /** The voters according to another node's log, used to find the leader. */
  hint: VoterHint | null = null;
  /** Follower: the observers that ask it for the leader, with the ticks since their first and last hello. */
  readonly seekers = new Map<number, { ticks: number; ticksSilent: number }>();
  readonly configuredIds: readonly number[];
  readonly mayVote: boolean;

  /** Follower: up to here its log agrees with that of the leader of `term`. */
  agreedEnd = 0;
  /** Follower: the durable end that it has acknowledged to this leader. */
  acknowledgedEnd = 0;
  /** Follower: the last round of the leader's appends. */
  lastRound = 0;
  receiving: SnapshotReceiving | null = null;

  /** A node of another cluster with the same id has been reported (founding.ts). */
  hasMetOtherCluster = false;
  /** The voters whose last message came from an older one. */
  readonly olderVoterIds = new Set<number>();
  private firstTimestamp: number | null = null;

  private effects: RaftEffect[] = [];
  private outbox: RaftMessage[] = [];
  /** The last hard state that was handed to the owner for writing. It may not be on disk yet. */
  private lastHardState: { term: number; vote: Vote | null };

  constructor(options: RaftCoreOptions) {
    this.nodeId = options.nodeId;
    this.directoryId = options.directoryId;
    this.clusterId = options.clusterId;
    this.versionMax = options.versionMax ?? 0;
    this.ticks = options.ticks;
    this.log = options.log;
    this.codecs = options.codecs;
    this.random = options.random;
    this.mayVote = options.mayVote ?? true;
    this.configuredIds = options.configuredVoters.map(({ id }) => id);
    this.foundingTicks = options.mayHaveLostLog === true ? 2 * options.ticks.election : 0;
    this.snapshot = options.snapshot;
    this.commitEnd = options.snapshot.end;
    this.agreedEnd = this.commitEnd;
    this.generation = generationOf(this.commitEnd) + (options.rejoins === true ? 1 : 0);
    const recorded = options.snapshotVoters;
    this.voters = new VoterHistory(new VoterSet(recorded ?? options.configuredVoters), recorded !== null);
    this.findVoters();
    const lastEpoch = this.lastPoint().epoch;
    const { term, vote } = options.hardState;
    // After a crash the log can have an entry of a term that is not in the vote file. No message of that term
    // was sent.
    const isBehind = lastEpoch > term;
    this.term = isBehind ? lastEpoch : term;
    this.vote = isBehind ? null : vote;
    this.lastHardState = options.hardState;
    this.resetElection();
    this.campaignSoon();
  }

  // ---- Who votes ----

  get voterSet(): VoterSet {
    return this.voters.latest;
  }

  get isVoter(): boolean {
    return !this.isOutdated && this.voterSet.has(this.nodeId, this.directoryId);
  }

  /** True until the snapshot of a later generation has replaced this node's log. */
  get isOutdated(): boolean {
    return generationOf(this.commitEnd) < this.generation;
  }

  /**
   * True if this node's log is empty, although another node has shown that the cluster exists. Voters that
   * have lost their disks must not found a second cluster, even if they are a majority.
   */
  get lacksHistory(): boolean {
    return this.log.end === 0 && this.hint !== null;
  }

  /**
   * This includes a voter that an uncommitted record has removed. If no other voter has that record, this
   * node may be the only one that can be elected (Raft dissertation 4.2.2).
   */
  get mayCampaign(): boolean {
    if (!this.mayVote || this.isOutdated || this.lacksHistory) return false;
    if (this.isVoter) return true;
    const { voters, commitEnd, nodeId, directoryId } = this;
    return !voters.isCommitted(commitEnd) && voters.committed(commitEnd).has(nodeId, directoryId);
  }

  /** True if the node is a voter and uses that voter's directory. */
  counts(progress: FollowerProgress): boolean {
    return progress.directoryId !== null && this.voterSet.has(progress.id, progress.directoryId);
  }

  /** True if a message has arrived within an election timeout. */
  isReachable(progress: FollowerProgress): boolean {
    return progress.isHeard && progress.ticksSilent < this.ticks.election;
  }

  // ---- The log ----

  /** The timestamp of the log's first entry; 0 if that is deleted, or not known to be committed. */
  get foundedMs(): number {
    const { log } = this;
    if (log.startOffset > 0 || (this.commitEnd === 0 && !this.voters.isRecorded)) return 0;
    if (this.firstTimestamp === null && log.end > 0)
      this.firstTimestamp = batch.maxTimestamp(
        log.read({ from: 0, upTo: log.end, maxBytes: 1, minOneBatch: true }),
        0,
      );
    return this.firstTimestamp ?? 0;
  }

  lastPoint(): LogPoint {
    return lastPoint(this.log, this.snapshot);
  }

  epochBefore(end: number): number | null {
    return epochBefore(this.log, this.snapshot, end);
  }

  /** True if the log has everything from `from` onwards, and knows the preceding epoch. */
  canSendFrom(from: number): boolean {
    return from >= this.log.startOffset && this.epochBefore(from) !== null;
  }

  noteVoters(bytes: Uint8Array, at: number, offset: number): void {
    const voters = votersInBatch(bytes, at, this.codecs);
    if (voters !== null) this.voters.add(offset, new VoterSet(voters));
  }

  // ---- Time ----

  resetElection(): void {
    this.electionElapsed = 0;
    this.isLeaderUnreachable = false;
    this.electionTimeout = this.ticks.election + this.random(this.ticks.election);
  }

  /**
   * For a node without a leader: campaigns soon, at a random time. The delay grows with every campaign that
   * fails, up to the election timeout. Pre-votes do not disturb the others.
   */
  campaignSoon(): void {
    const { heartbeat, seek } = this.ticks;
    const ticks = seek + this.random(2 * heartbeat * 2 ** Math.min(8, this.campaigns));
    this.electionElapsed = Math.max(this.electionElapsed, this.electionTimeout - ticks);
  }

  /**
   * True if this node has heard from a leader within the minimum election timeout. That one is not stretched:
   * a slow node would keep the healthy ones from electing a leader.
   */
  get hearsLeader(): boolean {
    if (this.role === "leader") return true;
    if (this.isLeaderUnreachable) return false;
    return this.leaderId >= 0 && Math.max(this.electionElapsed, this.leaderSilentTicks) < this.ticks.election;
  }

  // ---- Effects ----

  emit(effect: RaftEffect): void {
    this.effects.push(effect);
  }

  note(level: "info" | "warn" | "error", text: string, fields: Record<string, unknown> = {}): void {
    this.effects.push({ kind: "note", level, text, fields: { term: this.term, ...fields } });
  }

  /** The message is held back until the current term and vote are on disk. */
  send(fields: MessageFields): void {
    this.outbox.push(this.message(fields));
  }

  message(fields: MessageFields): RaftMessage {
    return makeMessage(this, fields);
  }

  /** The hard state with this number is on disk: sends the messages that waited for it. */
  persistedUpTo(number: number): void {
    this.persistedNumber = Math.max(this.persistedNumber, number);
    const { held } = this;
    this.held = held.filter((one) => one.number > this.persistedNumber);
    for (const { number: needed, message } of held) {
      // Messages of an earlier term are dropped.
      if (needed <= this.persistedNumber && message.term >= this.term) {
        this.effects.push({ kind: "send", message });
      }
    }
  }

  /** Ends the step, and returns its effects in order. */
  finishStep(): RaftEffect[] {
    const { lastHardState, term, vote } = this;
    if (lastHardState.term !== term || lastHardState.vote !== vote) {
      this.lastHardState = { term, vote };
      this.effects.push({ kind: "persist", number: ++this.persistNumber, hardState: this.lastHardState });
    }
    for (const message of this.outbox) {
      if (this.persistNumber <= this.persistedNumber) this.effects.push({ kind: "send", message });
      else if (this.held.length < limits.raftMessagesHeldMax) {
        this.held.push({ number: this.persistNumber, message });
      }
    }
    this.outbox = [];
    const { effects } = this;
    this.effects = [];
    return effects;
  }

  /** At startup, reads the voters records that are not in the snapshot. */
  private findVoters(): void {
    const { log } = this;
    for (let from = Math.max(log.startOffset, this.snapshot.end); from < log.end; ) {
      const maxBytes = limits.raftMessageBytesMax;
      const bytes = log.read({ from, upTo: log.end, maxBytes, minOneBatch: true });
      assert(bytes.length > 0, `the log should hold a batch at ${from}: it ends at ${log.end}`);
      for (const { at } of walkBatches(bytes)) {
        this.noteVoters(bytes, at, batch.baseOffset(bytes, at));
        from = batch.nextOffset(bytes, at);
      }
    }
  }
}
