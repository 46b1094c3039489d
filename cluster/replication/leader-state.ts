// core: a partition as its leader sees it in one leader epoch: the followers' positions, the ISR, the
// change of it that the leader has proposed to the controller, and the high watermark.
//
// The ISR changes only with a committed record. The high watermark waits for the maximal ISR:
// the committed one, which includes members whose removal is only proposed, and all members that a proposal
// may still add. It does not move below min.insync.replicas, and it never goes back.
//
//   none --propose--> sent --committed record with a new partition epoch--> none
//                      |--accepted, or stale: a record is on its way--> settled --that record--> none
//                      |--refused--> none (the next proposal follows after a pause)
//
// Sources: KIP-497 (AlterPartition), KIP-966 (min ISR), Kafka, Partition.maybeIncrementLeaderHW.
import { assert } from "../../base/assert.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { IsrMember } from "../../proto/peer/peer-api.ts";
import { directoryOf } from "../metadata/image.ts";
import { type BrokerStatus, RemoteReplica, type ReportedPosition, unknownOffset } from "./remote-replica.ts";

/** The parts of a committed partition image that a leader needs. */
export interface CommittedPartition {
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly replicas: readonly number[];
  /** Replicas that a reassignment adds. min.insync.replicas does not count them. */
  readonly adding: readonly number[];
  /** Replicas that leave when the reassignment completes; none by default. */
  readonly removing?: readonly number[];
  readonly isr: readonly number[];
  /** Eligible leader replicas (KIP-966); none by default. */
  readonly elr?: readonly number[];
  /** Log directory of each replica, in the order of `replicas`; the zero uuid while it is unknown. */
  readonly directories: readonly Uuid[];
}

interface LeaderSettings {
  /** As configured. */
  minInsyncReplicas: number;
  /** True if the high watermark counts offsets on disk instead of offsets in the page cache. */
  countsDurable: boolean;
  lagTimeMaxMs: number;
}

interface LeaderStart {
  nodeId: number;
  committed: CommittedPartition;
  settings: LeaderSettings;
  brokerStatus(nodeId: number): BrokerStatus;
  /** Log end offset when this leader epoch began. */
  epochStart: number;
  end: number;
  durableEnd: number;
  /** Default: `end`. */
  writtenEnd?: number;
  highWatermark: number;
  nowMs: number;
}

export interface IsrProposal {
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly isr: readonly IsrMember[];
}

/**
 * accepted, stale: a record with a newer partition epoch is on its way. refused: the proposal has no effect.
 * unknown: the call failed, and the proposal may still take effect.
 */
export type ProposalOutcome = "accepted" | "stale" | "refused" | "unknown";

/** Pause after a refused proposal. */
const refusedPauseMs = 500;
/** After this time without the expected record, the proposal is sent again. */
const recordOverdueMs = 10_000;
/** How long a failed call may still take effect. */
const lateEffectMs = 10_000;
/** The high watermark waits for a follower that is about to join if it is at most this far behind. */
const joiningLagMsMax = 500;
/** A follower that has reached this many goals is as close as its network lets it get. */
const goalsToConverge = 6;
/** A slow follower stays in an ISR that would otherwise be smaller, whatever min.insync.replicas is. */
const copiesMin = 2;

interface SentProposal {
  readonly proposal: IsrProposal;
  state: "sent" | "settled";
  settledMs: number;
}

export class LeaderState {
  readonly nodeId: number;
  readonly leaderEpoch: number;
  readonly epochStart: number;
  readonly #brokerStatus: (nodeId: number) => BrokerStatus;
  readonly #followers = new Map<number, RemoteReplica>();
  #committed: CommittedPartition;
  #settings: LeaderSettings;
  #end: number;
  #durableEnd: number;
  #writtenEnd: number;
  #highWatermark: number;
  #pending: SentProposal | null = null;
  #nextProposalMs = 0;
  /** True if an earlier call for the pending proposal had an unknown outcome. */
  #hasFailedCall = false;
  /** Members that a failed call may still add, though a later call was refused. The high watermark waits. */
  readonly #lateMembers = new Map<number, { brokerEpoch: number; untilMs: number }>();

  constructor(start: LeaderStart) {
    this.nodeId = start.nodeId;
    this.leaderEpoch = start.committed.leaderEpoch;
    this.epochStart = start.epochStart;
    this.#brokerStatus = start.brokerStatus;
    this.#committed = start.committed;
    this.#settings = start.settings;
    this.#end = start.end;
    this.#durableEnd = start.durableEnd;
    this.#writtenEnd = start.writtenEnd ?? start.end;
    this.#highWatermark = Math.min(start.highWatermark, start.end);
    this.#updateFollowers(start.nowMs);
  }

  get isr(): readonly number[] {
    return this.#committed.isr;
  }

  get partitionEpoch(): number {
    return this.#committed.partitionEpoch;
  }

  get highWatermark(): number {
    return this.#highWatermark;
  }

  /** min.insync.replicas, capped at the number of replicas that are not being added. */
  get minInsyncReplicas(): number {
    const { replicas, adding } = this.#committed;
    return Math.min(this.#settings.minInsyncReplicas, replicas.length - adding.length);
  }

  get isBelowMinIsr(): boolean {
    return this.#committed.isr.length < this.minInsyncReplicas;
  }

  /** As in Kafka, replicas that a reassignment is still adding do not count as missing. */
  get isUnderReplicated(): boolean {
    const { isr, replicas, adding } = this.#committed;
    return isr.length < replicas.length - adding.length;
  }

  get isAddingReplicas(): boolean {
    return this.#committed.adding.length > 0;
  }

  /** Until this is true, an earlier leader may have shown readers a higher high watermark (KIP-207). */
  get knowsLatest(): boolean {
    return this.#highWatermark >= this.epochStart;
  }

  isFollower(nodeId: number): boolean {
    return this.#followers.has(nodeId);
  }

  /** True if this process has all committed records. A process that registered later may have lost some. */
  isElectable({ nodeId, brokerEpoch }: IsrMember): boolean {
    const { isr, elr = [] } = this.#committed;
    return (isr.includes(nodeId) || elr.includes(nodeId)) && this.#brokerStatus(nodeId).epoch === brokerEpoch;
  }

  setSettings(settings: LeaderSettings): void {
    this.#settings = settings;
  }

  /** Applies a committed record of this leader epoch. Returns who left and who joined the ISR. */
  applyCommitted(committed: CommittedPartition, nowMs: number): { left: number[]; joined: number[] } {
    assert(
      committed.leaderEpoch === this.leaderEpoch,
      `the leader of epoch ${this.leaderEpoch} got a record of epoch ${committed.leaderEpoch}`,
    );
    const before = this.#committed;
    if (committed.partitionEpoch <= before.partitionEpoch) return { left: [], joined: [] };
    this.#committed = committed;
    this.#pending = null;
    this.#hasFailedCall = false;
    this.#lateMembers.clear();
    this.#updateFollowers(nowMs);
    const joined = committed.isr.filter((id) => !before.isr.includes(id));
    for (const id of joined) this.#followers.get(id)?.joinedIsr(nowMs);
    return { left: before.isr.filter((id) => !committed.isr.includes(id)), joined };
  }

  #updateFollowers(nowMs: number): void {
    const { replicas, isr } = this.#committed;
    for (const id of this.#followers.keys()) if (!replicas.includes(id)) this.#followers.delete(id);
    for (const id of replicas) {
      if (id === this.nodeId || this.#followers.has(id)) continue;
      // A member starts with the full lag allowance. Other replicas must catch up before they join.
      const lastCaughtUpMs = isr.includes(id) ? nowMs : Number.NEGATIVE_INFINITY;
      this.#followers.set(id, new RemoteReplica(id, { lastCaughtUpMs, nowMs }));
    }
  }

  // ---- Positions ----

  /** `writtenEnd`: end of what is in the page cache; all of it by default. */
  appended(end: number, nowMs: number, writtenEnd: number = end): void {
    for (const follower of this.#followers.values()) follower.leaderAppends(this.#end, nowMs);
    this.#end = end;
    this.#writtenEnd = writtenEnd;
  }

  durable(durableEnd: number, writtenEnd: number = this.#end): void {
    this.#durableEnd = durableEnd;
    this.#writtenEnd = writtenEnd;
  }

  /** The follower's pull stream ended. It joins no ISR before its next report. */
  disconnect(nodeId: number): void {
    this.#followers.get(nodeId)?.disconnect();
  }

  /**
   * Records a position whose log matches this leader's epochs. Returns false if the sender is not a replica.
   */
  report(nodeId: number, position: ReportedPosition, nowMs: number): boolean {
    const follower = this.#followers.get(nodeId);
    if (follower === undefined) return false;
    if (position.brokerEpoch < follower.brokerEpoch) return false;
    if (position.readOffset < follower.readOffset && !this.isr.includes(nodeId)) follower.fellBack();
    follower.report(position, this.#end, nowMs);
    if (this.isr.includes(nodeId)) follower.goalsReached = 0;
    return true;
  }

  /** Lowest log start offset of in-sync followers; -1 while one is unknown, Infinity without followers. */
  get followersStart(): number {
    let lowest = Number.POSITIVE_INFINITY;
    for (const follower of this.#followers.values()) {
      if (!this.isr.includes(follower.nodeId)) continue;
      lowest = Math.min(lowest, this.#isCurrent(follower) ? follower.logStartOffset : -1);
    }
    return lowest;
  }

  /** The followers that a clean election could choose, counting those that a proposal may have added. */
  get possibleSuccessors(): number[] {
    const { isr, elr = [] } = this.#committed;
    const proposed = this.#pending?.proposal.isr.map(({ nodeId }) => nodeId) ?? [];
    const electable = [...isr, ...elr, ...proposed, ...this.#lateMembers.keys()];
    return [...this.#followers.keys()].filter((id) => electable.includes(id));
  }

  inSyncFollowers(): { nodeId: number; logStartOffset: number; logEndOffset: number }[] {
    const found = [];
    for (const follower of this.#followers.values()) {
      const { nodeId, logStartOffset, readOffset } = follower;
      if (!this.isr.includes(nodeId) || !this.#isCurrent(follower)) continue;
      if (this.#brokerStatus(nodeId).isSetAside) continue;
      found.push({ nodeId, logStartOffset, logEndOffset: readOffset });
    }
    return found;
  }

  // ---- High watermark ----

  /** Raises the high watermark as far as the maximal ISR allows. Returns whether it moved. */
  advance(nowMs: number): boolean {
    if (this.isBelowMinIsr) return false;
    let lowest = this.#settings.countsDurable ? this.#durableEnd : this.#writtenEnd;
    for (const follower of this.#followers.values()) {
      if (!this.#isWaitedFor(follower, nowMs)) continue;
      const offset = this.#committableOffset(follower);
      if (offset < lowest) lowest = offset;
    }
    if (lowest <= this.#highWatermark) return false;
    this.#highWatermark = lowest;
    return true;
  }

  /**
   * The maximal ISR, and eligible followers that are nearly caught up. Without the latter, a follower that
   * is always one round trip behind could never reach the high watermark, as joining requires.
   */
  #isWaitedFor(follower: RemoteReplica, nowMs: number): boolean {
    const id = follower.nodeId;
    if (this.#committed.isr.includes(id)) return true;
    if (this.#pending?.proposal.isr.some((member) => member.nodeId === id) === true) return true;
    if (this.#mayJoinLate(id, nowMs)) return true;
    if (!this.#isEligible(follower) || this.#canSpare(id, this.isr)) return false;
    const { lagTimeMaxMs, countsDurable } = this.#settings;
    const getsNoCloser = this.#brokerStatus(id).isSetAside || follower.goalsReached >= goalsToConverge;
    const lagMs = getsNoCloser ? lagTimeMaxMs : Math.min(lagTimeMaxMs, joiningLagMsMax);
    return follower.isCaughtUp({ leaderEnd: this.#end, nowMs, lagTimeMaxMs: lagMs, countsDurable });
  }

  /**
   * True if the replication throttles apply to the follower. They must not delay the high watermark, nor make
   * a follower that is set aside fall behind, nor hold it up once it is needed.
   */
  mayThrottle(id: number, nowMs: number): boolean {
    const follower = this.#followers.get(id);
    if (follower === undefined) return true;
    if (this.#isWaitedFor(follower, nowMs)) return false;
    return !this.#isSetAside(id) || (this.#canSpare(id, this.isr) && !this.#isCaughtUp(follower, nowMs));
  }

  /** A replica that is being added has to join once, or its reassignment would never complete. */
  #isSetAside(id: number): boolean {
    return this.#brokerStatus(id).isSetAside === true && !this.#committed.adding.includes(id);
  }

  /**
   * True if `id` is a slow follower, enough of the other `members` are there to stay, and it is not the only
   * one that would survive the loss of their rack.
   */
  #canSpare(id: number, members: readonly number[]): boolean {
    if (id === this.nodeId || !this.#isSetAside(id)) return false;
    const { adding, removing = [] } = this.#committed;
    // A reassignment can still be cancelled, which drops the replicas that it adds.
    const mayLeave = (one: number): boolean => removing.includes(one) || adding.includes(one);
    const others = members.filter((one) => !this.#brokerStatus(one).isSetAside && !mayLeave(one));
    const racks = new Set(others.map((one) => this.#brokerStatus(one).rack));
    if (racks.size === 1 && !racks.has(this.#brokerStatus(id).rack)) return false;
    return others.length >= Math.max(copiesMin, this.#settings.minInsyncReplicas);
  }

  #mayJoinLate(id: number, nowMs: number): boolean {
    const member = this.#lateMembers.get(id);
    if (member === undefined) return false;
    // The controller refuses members with another broker epoch, and fenced ones.
    const status = this.#brokerStatus(id);
    return status.epoch === member.brokerEpoch && status.eligible && nowMs < member.untilMs;
  }

  /** True if the next leader could be an unclean one, or be unable to raise its high watermark. */
  get isAtRisk(): boolean {
    const { isr, replicas } = this.#committed;
    return isr.length < replicas.length || isr.length <= this.minInsyncReplicas;
  }

  #isEligible(follower: RemoteReplica): boolean {
    return this.#brokerStatus(follower.nodeId).eligible && this.#isCurrent(follower);
  }

  #isCurrent(follower: RemoteReplica): boolean {
    const { nodeId } = follower;
    return follower.isCurrent(this.#brokerStatus(nodeId), directoryOf(this.#committed, nodeId));
  }

  #committableOffset(follower: RemoteReplica): number {
    return this.#isCurrent(follower)
      ? follower.committableOffset(this.#settings.countsDurable)
      : unknownOffset;
  }

  #isCaughtUp(follower: RemoteReplica, nowMs: number): boolean {
    const { lagTimeMaxMs, countsDurable } = this.#settings;
    return follower.isCaughtUp({ leaderEnd: this.#end, nowMs, lagTimeMaxMs, countsDurable });
  }

  // ---- The ISR ----

  /** The committed set without members that lag or are set aside, and with followers that can join. */
  #wantedIsr(nowMs: number): number[] {
    const wanted = this.#committed.isr.filter((id) => {
      const follower = this.#followers.get(id);
      return follower === undefined || this.#isCaughtUp(follower, nowMs);
    });
    for (const follower of this.#followers.values()) {
      if (this.#committed.isr.includes(follower.nodeId) || !this.#isEligible(follower)) continue;
      // After its stream ended, the follower may be dead and not fenced yet.
      if (!follower.isConnected) continue;
      const offset = this.#committableOffset(follower);
      const hasReached = offset >= this.#highWatermark && offset >= this.epochStart;
      if (hasReached && this.#isDiskMoving(follower, nowMs)) wanted.push(follower.nodeId);
    }
    return wanted.filter((id) => !this.#canSpare(id, wanted));
  }

  /**
   * As in Kafka, a follower can join before it reaches the log end. If its disk is stuck, however, it would
   * soon be removed again. Comparing against the follower's own end isolates the lag of its disk.
   */
  #isDiskMoving(follower: RemoteReplica, nowMs: number): boolean {
    const { lagTimeMaxMs, countsDurable } = this.#settings;
    return follower.isCaughtUp({ leaderEnd: follower.readOffset, nowMs, lagTimeMaxMs, countsDurable });
  }

  /** The proposal to send now, or null. From here on the high watermark waits for its new members. */
  propose(nowMs: number): IsrProposal | null {
    if (this.#pending !== null) {
      const { state, settledMs, proposal } = this.#pending;
      if (state === "sent" || nowMs - settledMs < recordOverdueMs) return null;
      this.#pending.state = "sent";
      return proposal;
    }
    if (nowMs < this.#nextProposalMs) return null;
    const wanted = this.#wantedIsr(nowMs);
    const { isr } = this.#committed;
    if (wanted.length === isr.length && wanted.every((id) => isr.includes(id))) return null;
    const proposal: IsrProposal = {
      leaderEpoch: this.leaderEpoch,
      partitionEpoch: this.partitionEpoch,
      isr: wanted.map((nodeId) => ({ nodeId, brokerEpoch: this.#brokerStatus(nodeId).epoch })),
    };
    this.#pending = { proposal, state: "sent", settledMs: 0 };
    this.#hasFailedCall = false;
    return proposal;
  }

  /** False if a newer record has replaced the proposal. After `unknown`, the caller must send it again. */
  onOutcome(proposal: IsrProposal, outcome: ProposalOutcome, nowMs: number): boolean {
    if (this.#pending?.proposal !== proposal) return false;
    if (outcome === "unknown") this.#hasFailedCall = true;
    else if (outcome === "refused") {
      this.#pending = null;
      this.#nextProposalMs = nowMs + refusedPauseMs;
      if (this.#hasFailedCall) this.#keepLateMembers(proposal, nowMs);
    } else {
      this.#pending.state = "settled";
      this.#pending.settledMs = nowMs;
    }
    return true;
  }

  #keepLateMembers(proposal: IsrProposal, nowMs: number): void {
    for (const { nodeId, brokerEpoch } of proposal.isr) {
      if (this.#committed.isr.includes(nodeId)) continue;
      this.#lateMembers.set(nodeId, { brokerEpoch, untilMs: nowMs + lateEffectMs });
    }
  }

  /** True if all followers are in sync and at the log end, so that nothing changes as time passes. */
  get isQuiet(): boolean {
    if (this.#pending !== null || this.#lateMembers.size > 0) return false;
    for (const follower of this.#followers.values()) {
      if (!this.#committed.isr.includes(follower.nodeId)) return false;
      if (this.#canSpare(follower.nodeId, this.isr)) return false;
      const offset = this.#committableOffset(follower);
      if (offset === unknownOffset || offset < this.#end || follower.readOffset < this.#end) return false;
    }
    return true;
  }
}
