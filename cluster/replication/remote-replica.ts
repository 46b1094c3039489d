// core: a follower as its leader sees it: the positions that it reported, and when it last was caught up.
//
// A follower at the leader's log end is caught up, however old its report is: an idle partition sends none.
// Its lag starts with the append that leaves it behind. A position counts only under the registered broker
// epoch and for the log directory that the metadata names, since a replica that lost its directory starts
// empty in another one.
//
// Source of the lag rule: Kafka, Replica.updateFetchStateOrThrow.
import { type Uuid, zeroUuid } from "../../base/uuid.ts";

/** The offset of a follower that has not reported a valid position. */
export const unknownOffset = -1;

export interface ReportedPosition {
  brokerEpoch: number;
  /** The log directory of the follower's log. */
  directoryId: Uuid;
  readOffset: number;
  durableOffset: number;
  logStartOffset: number;
}

/** What the controller says about a broker. */
export interface BrokerStatus {
  /** -1 if the broker is not registered. */
  epoch: number;
  /** True if the broker is neither fenced nor shutting down, so it can join ISRs. */
  eligible: boolean;
  /** True if the controller has found the broker's node to be slow. */
  isSetAside?: boolean;
  rack?: string | null;
}

export class RemoteReplica {
  readonly nodeId: number;
  /** How many goals it has reached since it last connected, left the ISR or lost records. */
  goalsReached = 0;
  #brokerEpoch = -1;
  #directoryId: Uuid = zeroUuid;
  #readOffset = unknownOffset;
  #durableOffset = unknownOffset;
  #logStartOffset = unknownOffset;
  #lastCaughtUpMs: number;
  /**
   * Where the leader's log ended at an earlier report, and when. The goal stays until it is reached: with
   * several messages in flight, a follower never has what the leader had at the very last report.
   */
  #goal = 0;
  #goalMs = Number.NEGATIVE_INFINITY;
  /** When the durable offset last moved, or fell behind the read offset. */
  #durableMovedMs: number;
  #isConnected = false;

  constructor(nodeId: number, options: { lastCaughtUpMs: number; nowMs: number }) {
    this.nodeId = nodeId;
    this.#lastCaughtUpMs = options.lastCaughtUpMs;
    this.#durableMovedMs = options.nowMs;
  }

  /** True if the pull stream of the last report is open. */
  get isConnected(): boolean {
    return this.#isConnected;
  }

  disconnect(): void {
    this.#isConnected = false;
    this.goalsReached = 0;
  }

  get brokerEpoch(): number {
    return this.#brokerEpoch;
  }

  get readOffset(): number {
    return this.#readOffset;
  }

  get logStartOffset(): number {
    return this.#logStartOffset;
  }

  /**
   * True if the positions are valid: they belong to the registered broker epoch and to the log in this
   * directory.
   */
  isCurrent(status: BrokerStatus, directoryId: Uuid): boolean {
    if (this.#brokerEpoch !== status.epoch) return false;
    return directoryId === zeroUuid || directoryId === this.#directoryId;
  }

  /** The offset that counts for the high watermark. */
  committableOffset(countsDurable: boolean): number {
    return countsDurable ? this.#durableOffset : this.#readOffset;
  }

  report(position: ReportedPosition, leaderEnd: number, nowMs: number): void {
    if (position.readOffset >= this.#goal) {
      this.#lastCaughtUpMs = Math.max(this.#lastCaughtUpMs, this.#goalMs);
      this.goalsReached++;
      this.#goal = leaderEnd;
      this.#goalMs = nowMs;
    }
    if (position.readOffset >= leaderEnd) this.#lastCaughtUpMs = nowMs;
    const wasSynced = this.#durableOffset >= this.#readOffset;
    if (wasSynced || position.durableOffset !== this.#durableOffset) this.#durableMovedMs = nowMs;
    this.#isConnected = true;
    this.#brokerEpoch = position.brokerEpoch;
    this.#directoryId = position.directoryId;
    this.#readOffset = position.readOffset;
    this.#durableOffset = position.durableOffset;
    this.#logStartOffset = position.logStartOffset;
  }

  /** The follower has lost records, for example with its disk, so its earlier progress does not count. */
  fellBack(): void {
    this.goalsReached = 0;
    this.#lastCaughtUpMs = Number.NEGATIVE_INFINITY;
  }

  /** A new member of the ISR need not be at the log end, so its lag starts at zero. */
  joinedIsr(nowMs: number): void {
    this.#lastCaughtUpMs = nowMs;
  }

  /** The leader appends at `oldEnd`: a follower there was caught up until now. */
  leaderAppends(oldEnd: number, nowMs: number): void {
    if (this.#readOffset >= oldEnd) this.#lastCaughtUpMs = nowMs;
  }

  /**
   * True if the follower was at the leader's log end within the last `lagTimeMaxMs`. If durable offsets
   * count, its disk must also have advanced within that time, because a follower that keeps reading without
   * syncing would block the high watermark forever.
   */
  isCaughtUp(options: {
    leaderEnd: number;
    nowMs: number;
    lagTimeMaxMs: number;
    countsDurable: boolean;
  }): boolean {
    const { leaderEnd, nowMs, lagTimeMaxMs } = options;
    const hasUnsynced = options.countsDurable && this.#durableOffset < this.#readOffset;
    if (hasUnsynced && nowMs - this.#durableMovedMs > lagTimeMaxMs) return false;
    return this.#readOffset >= leaderEnd || nowMs - this.#lastCaughtUpMs <= lagTimeMaxMs;
  }
}
