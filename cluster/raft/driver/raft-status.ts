// core: the state of a Raft node for `cluster quorum`, readiness and tests, and its metrics.
import type { Counter, Gauge, Metrics } from "../../../base/ports/metrics.ts";
import type { Uuid } from "../../../base/uuid.ts";
import type { FollowerProgress } from "../core/progress.ts";
import type { RaftState, Role } from "../core/state.ts";

export interface FollowerStatus {
  readonly id: number;
  /** Null when it is not known. */
  readonly directoryId: Uuid | null;
  /** Null for observers. */
  readonly host: string | null;
  readonly port: number | null;
  /** End of what it has on disk; -1 when this node does not lead. */
  readonly matchEnd: number;
  /**
   * The largest metadata.version that it supports; null when this node does not lead, or has not heard it.
   */
  readonly versionMax: number | null;
  /** True if it was heard from within an election timeout. False if this node does not lead. */
  readonly isReachable: boolean;
  /** Ticks since its last message; null when this node does not lead, or has not heard it in this term. */
  readonly ticksSilent: number | null;
  /** How the leader sends to it; "self" for this node, "unknown" when this node does not lead. */
  readonly state: "self" | "unknown" | "probe" | "replicate" | "snapshot";
}

export interface RaftStatus {
  readonly nodeId: number;
  readonly role: Role;
  /** True if the node is a voter with its current directory. */
  readonly isVoter: boolean;
  readonly term: number;
  /** -1 when no leader is known. */
  readonly leaderId: number;
  readonly commitEnd: number;
  readonly appliedEnd: number;
  readonly logStart: number;
  readonly logEnd: number;
  readonly durableEnd: number;
  readonly snapshotEnd: number;
  /** The log or a snapshot has a voters record. */
  readonly votersAreRecorded: boolean;
  /**
   * Offset of the latest committed voters record with this node that is not in a snapshot; -1 if there is
   * none.
   */
  readonly lastVoterOffset: number;
  readonly voters: readonly FollowerStatus[];
  readonly observers: readonly FollowerStatus[];
}

export function statusOf(
  state: RaftState,
  appliedEnd: number,
  addressOf: (voterId: number) => { host: string; port: number } | null,
): RaftStatus {
  const { log, voterSet } = state;
  const isTwin = ({ id, directoryId }: FollowerProgress): boolean =>
    directoryId !== null && voterSet.get(id) !== null && !voterSet.has(id, directoryId);
  const follower = (id: number, address: { host: string; port: number } | null): FollowerStatus => {
    const known = state.progress.get(id);
    const isSelf = id === state.nodeId;
    // A voter that has returned with another directory is listed twice: as the missing voter, and as an
    // observer.
    const isOther = address !== null && known !== undefined && isTwin(known);
    const progress = isOther ? undefined : known;
    return {
      id,
      directoryId: isSelf
        ? state.directoryId
        : (progress?.directoryId ?? voterSet.get(id)?.directoryId ?? null),
      host: address?.host ?? null,
      port: address?.port ?? null,
      matchEnd: isSelf ? log.durableEnd : (progress?.match ?? -1),
      versionMax: isSelf ? state.versionMax : (progress?.versionMax ?? null),
      isReachable: isSelf || (progress !== undefined && state.isReachable(progress)),
      ticksSilent: isSelf ? 0 : progress?.isHeard ? progress.ticksSilent : null,
      state: isSelf ? "self" : (progress?.state ?? "unknown"),
    };
  };
  // Observers that have gone are not listed.
  const isObserver = (one: FollowerProgress): boolean =>
    (voterSet.get(one.id) === null || isTwin(one)) && state.isReachable(one);
  const observers = [...state.progress.values()].filter(isObserver).map(({ id }) => id);
  return {
    nodeId: state.nodeId,
    role: state.role,
    isVoter: state.isVoter,
    term: state.term,
    leaderId: state.leaderId,
    commitEnd: state.commitEnd,
    appliedEnd,
    logStart: log.startOffset,
    logEnd: log.end,
    durableEnd: log.durableEnd,
    snapshotEnd: state.snapshot.end,
    votersAreRecorded: state.voters.isRecorded,
    lastVoterOffset: state.voters.lastOffsetWith(state.nodeId, state.directoryId, state.commitEnd),
    voters: voterSet.voters.map((voter) => follower(voter.id, addressOf(voter.id) ?? voter)),
    observers: observers.map((id) => follower(id, null)),
  };
}

interface VoterContact {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  readonly state: "present" | "silent" | "otherDisk" | "olderCluster" | "noController";
}

export interface QuorumContact {
  readonly voters: readonly VoterContact[];
  /** The node waits for a later generation, whose voters it may not know. */
  readonly isOutdated: boolean;
}

export function contactOf(
  state: RaftState,
  links: {
    directoryOf(id: number): Uuid | null;
    addressOf(id: number): { host: string; port: number } | null;
  },
): QuorumContact {
  const stateOf = (id: number, recorded: Uuid | null): VoterContact["state"] => {
    if (id === state.nodeId && !state.mayVote) return "noController";
    const found = id === state.nodeId ? state.directoryId : links.directoryOf(id);
    if (state.olderVoterIds.has(id)) return "olderCluster";
    if (found === null) return "silent";
    return recorded === null || recorded === found ? "present" : "otherDisk";
  };
  const voters = (state.hint ?? state.voterSet).voters.map((voter) => {
    const { host, port } = links.addressOf(voter.id) ?? voter;
    return { id: voter.id, host, port, state: stateOf(voter.id, voter.directoryId) };
  });
  return { voters, isOutdated: state.isOutdated };
}

export class RaftMetrics {
  private readonly term: Gauge;
  private readonly leads: Gauge;
  private readonly commitEnd: Gauge;
  private readonly logEnd: Gauge;
  private readonly appliedEnd: Gauge;
  private readonly elections: Counter;
  private electedTerm = -1;

  constructor(metrics: Metrics) {
    this.term = metrics.gauge("kafka_server_raft_metrics_current_epoch", "Raft term of the metadata log.");
    this.leads = metrics.gauge("ottla_raft_is_leader", "1 on the leader of the metadata quorum.");
    this.commitEnd = metrics.gauge(
      "kafka_server_raft_metrics_high_watermark",
      "End (exclusive) of the committed metadata log.",
    );
    this.logEnd = metrics.gauge("kafka_server_raft_metrics_log_end_offset", "End of the metadata log here.");
    this.appliedEnd = metrics.gauge(
      "ottla_raft_applied_end",
      "End (exclusive) of the metadata applied here.",
    );
    this.elections = metrics.counter("ottla_raft_elections_won_total", "Elections that this node won.");
  }

  update(state: RaftState, appliedEnd: number): void {
    const isLeader = state.role === "leader";
    if (isLeader && state.term !== this.electedTerm) this.elections.add(1);
    if (isLeader) this.electedTerm = state.term;
    this.term.set(state.term);
    this.leads.set(isLeader ? 1 : 0);
    this.commitEnd.set(state.commitEnd);
    this.logEnd.set(state.log.end);
    this.appliedEnd.set(appliedEnd);
  }
}
