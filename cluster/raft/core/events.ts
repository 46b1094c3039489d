// port: the interface of the Raft core: events go in, effects come out, and the log is read through a view.
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Uuid } from "../../../base/uuid.ts";
import type { ErrorName } from "../../../proto/errors.ts";
import type { RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { EpochEnd } from "../../log/replica-log.ts";

/** The core reads the log, and its owner writes it. A ReplicaLog can be passed as it is. */
export interface RaftLogView {
  readonly startOffset: number;
  readonly end: number;
  /** Everything below this offset is on stable storage. */
  readonly durableEnd: number;
  endOfEpoch(epoch: number): EpochEnd;
  epochAt(offset: number): number;
  read(options: { from: number; upTo: number; maxBytes: number; minOneBatch: boolean }): Uint8Array;
}

/** The vote of this node in its term. */
export interface Vote {
  readonly id: number;
  readonly directoryId: Uuid;
}

/** What must be on disk before any message that depends on it leaves (Raft paper, figure 2). */
export interface HardState {
  readonly term: number;
  readonly vote: Vote | null;
}

/** Identified by id and directory id: a node with the same id and another directory is not this voter. */
export interface Voter {
  readonly id: number;
  /** Null if it is not known yet, in which case any directory is accepted (see voters.ts). */
  readonly directoryId: Uuid | null;
  readonly host: string;
  readonly port: number;
}

/** Voters change one at a time, because two sets that differ by more could have disjoint majorities. */
export type VoterChange =
  /** `ticksMax`: how long the node may take to catch up with the log. */
  | { kind: "add"; voter: Voter & { readonly directoryId: Uuid }; ticksMax: number }
  | { kind: "remove"; id: number; directoryId: Uuid };

/** Why the voters were not changed, or may not have been. */
export interface VoterRefusal {
  readonly error: ErrorName;
  readonly text: string;
}

/** `end` (exclusive) of a snapshot, and the epoch of its last record. */
export interface SnapshotMark {
  readonly end: number;
  readonly epoch: number;
}

export interface RaftTicks {
  /** Ticks without a leader before an election. The actual timeout is drawn from [this, twice this). */
  readonly election: number;
  readonly heartbeat: number;
  /** The minimum number of ticks between campaigns while there is no reachable leader. */
  readonly seek: number;
}

export interface RaftCoreOptions {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  readonly clusterId: string;
  readonly ticks: RaftTicks;
  readonly log: RaftLogView;
  readonly codecs: Codecs;
  /** Returns a uniformly distributed integer in [0, below). */
  readonly random: (below: number) => number;
  readonly hardState: HardState;
  /** From the configuration; used until the log or a snapshot has a voters record. */
  readonly configuredVoters: readonly Voter[];
  /** Whether the node can be a voter, and lead. Default: true. */
  readonly mayVote?: boolean;
  /** As the only voter with an empty log, it first listens for an existing cluster (founding.ts). */
  readonly mayHaveLostLog?: boolean;
  /** The node has given up its log, and waits for a later generation. Default: false. */
  readonly rejoins?: boolean;
  /** The largest metadata.version that this node supports. Default: 0. */
  readonly versionMax?: number;
  /** `end` is 0 if there is no snapshot. `snapshotVoters` is null if the snapshot has no voters record. */
  readonly snapshot: SnapshotMark;
  readonly snapshotVoters: readonly Voter[] | null;
}

export type RaftEvent =
  /** Several ticks that are due at once count as one. */
  | { kind: "tick" }
  /** Time that counts towards no timeout. The others do count it, so heartbeats still become due. */
  | { kind: "ticksSkipped"; ticks: number }
  | { kind: "message"; message: RaftMessage }
  /** Record batches to append while this node leads in `term`. */
  | { kind: "propose"; term: number; batches: Uint8Array }
  /** The owner has carried out "appendAsLeader". */
  | { kind: "appended"; baseOffset: number; end: number; content: LeaderContent }
  /** The owner has carried out "appendAsFollower". */
  | { kind: "appendedAsFollower"; append: FollowerAppend }
  /** The disk is full, and nothing was appended. */
  | { kind: "noRoom" }
  /** The disk has room again. */
  | { kind: "room" }
  /** The durable end of the log rose. */
  | { kind: "durable" }
  /** The hard state of the "persist" effect with this number, or of a later one, is on disk. */
  | { kind: "persisted"; number: number }
  /** This node has stored a snapshot of its own state. */
  | { kind: "snapshotSaved"; end: number; epoch: number; trailing?: number | undefined }
  /** A snapshot from the leader is complete, verified and on disk. */
  | { kind: "snapshotReceived"; end: number; epoch: number; voters: readonly Voter[] | null }
  /** A snapshot from the leader was damaged, and was dropped. */
  | { kind: "snapshotDamaged"; end: number; epoch: number }
  /** A snapshot piece that was to be sent no longer exists. */
  | { kind: "snapshotUnavailable"; to: number }
  /** The connection to this node broke. Messages to it may be lost. */
  | { kind: "unreachable"; id: number }
  /** After its connection broke, this node refused a new one. */
  | { kind: "refused"; id: number }
  /** Transfer leadership to the most caught-up voter (Raft dissertation 3.10). */
  | { kind: "transfer" }
  /** Campaign against the leader of this term, as if it had asked for that. */
  | { kind: "depose"; term: number }
  /** Add or remove a voter. The effect "voterChangeEnded" with the same number has the result. */
  | { kind: "changeVoters"; number: number; change: VoterChange };

/** Batches to append to a follower's log, and what is true once they are in it. */
export interface FollowerAppend {
  readonly batches: Uint8Array;
  readonly term: number;
  /** After the append, the log matches the leader's up to this offset. */
  readonly agreedEnd: number;
  readonly commitEnd: number;
}

/** The owner builds the control batches, because only it has a clock. */
export type LeaderContent =
  | { kind: "batches"; batches: Uint8Array }
  | { kind: "leaderChange"; voters: readonly number[]; granting: readonly number[] }
  | { kind: "voters"; voters: readonly Voter[] };

/** The owner carries effects out in order, before the next step. */
export type RaftEffect =
  | { kind: "send"; message: RaftMessage }
  | { kind: "persist"; number: number; hardState: HardState }
  | { kind: "truncate"; to: number }
  /** Append, then step with "appendedAsFollower", or with "noRoom". */
  | { kind: "appendAsFollower"; append: FollowerAppend }
  /** Append, then step with "appended", or with "noRoom". */
  | { kind: "appendAsLeader"; term: number; content: LeaderContent }
  | { kind: "commit"; end: number }
  /** This node leads in `term`, and all entries of older terms are committed. */
  | { kind: "leading"; term: number }
  /** This node has lost the leadership of `term`. */
  | { kind: "notLeading"; term: number }
  /** `leaderId` -1: no leader is known. */
  | { kind: "leader"; leaderId: number; term: number }
  /**
   * For the timeline: this node asks for votes in `term`, or for pre-votes for the first time since it heard
   * a leader.
   */
  | { kind: "campaign"; isPre: boolean; term: number }
  /** Read this piece of the snapshot, set `payload` and `lastPiece`, and send the message. */
  | { kind: "sendPiece"; message: RaftMessage }
  /**
   * Store this piece. After the last one verify the snapshot, and step with "snapshotReceived" or
   * "snapshotDamaged".
   */
  | { kind: "storePiece"; end: number; epoch: number; position: number; payload: Uint8Array; last: boolean }
  /** Delete the log, restart it at `end`, and load the stored snapshot into the state machine. */
  | { kind: "installSnapshot"; end: number; epoch: number }
  /** No voter could take over, or the chosen one did not do so in time. */
  | { kind: "transferFailed" }
  /** The quorum was rebuilt without this voter. It must stop, and take no further step. */
  | { kind: "superseded" }
  /** `refusal` is null if the change was committed. */
  | { kind: "voterChangeEnded"; number: number; refusal: VoterRefusal | null }
  | { kind: "note"; level: "info" | "warn" | "error"; text: string; fields: Record<string, unknown> };
