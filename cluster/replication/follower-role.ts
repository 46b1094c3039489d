// shell: a replica while it follows one leader in one leader epoch. It appends what arrives on the pull
// stream, truncates its log where the leader's epochs diverge, and reports its positions.
//
// A round begins each time the follower tells the leader where to send from. Records from the stream are
// accepted only in the round that requested them, and only at the log end. The log is truncated by leader
// epoch, or because the leader's log is shorter, never by a high watermark. It is discarded if the leader has
// purged tombstones or markers that it lacks. The high watermark goes back only with the log.
import { batch } from "../../proto/batch/header.ts";
import { BrokerError, ErrorCode, errorName } from "../../proto/errors.ts";
import type { PullPart, PullPosition } from "../../proto/peer/peer-api.ts";
import { DiskFullError } from "../log/directories/directory-health.ts";
import type { ReplicaLog } from "../log/replica-log.ts";
import { epochOfLastRecord, repairOutOfRange, truncationOffset } from "./epoch-divergence.ts";
import type { RoleHost } from "./replica-context.ts";

/**
 * report: the positions moved. newRound: the log was truncated, or the leader expected another position.
 * retryLater: the leader could not serve the partition, the disk is full, or a checkpoint or the producer
 * state must be written first. none: nothing to do.
 */
export type FollowerAction = "report" | "newRound" | "retryLater" | "none";

export class FollowerRole {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly log: ReplicaLog;
  readonly #host: RoleHost;
  #round = 0;
  /** The log directory, until the leader has responded in this round; then "". */
  #newDirectoryId = "";
  #highWatermark: number;
  /** The leader's high watermark. */
  #leaderHighWatermark = 0;
  /** Log end at the start of this role, for the "caught-up" event. */
  #startEnd: number;
  #hasCaughtUp = false;

  constructor(options: {
    host: RoleHost;
    log: ReplicaLog;
    leaderId: number;
    leaderEpoch: number;
    highWatermark: number;
  }) {
    const { host, log, leaderId, leaderEpoch, highWatermark } = options;
    this.#host = host;
    this.log = log;
    this.leaderId = leaderId;
    this.leaderEpoch = leaderEpoch;
    this.#highWatermark = Math.min(highWatermark, log.end);
    this.#startEnd = log.end;
    // A former leader may have an epoch without records. The new leader may send older epochs, which belong
    // before it.
    if (log.lastEpoch > epochOfLastRecord(log)) log.truncateTo(log.end);
    if (log.durableEnd < log.end) log.requestSync();
  }

  get id() {
    return this.#host.id;
  }

  get highWatermark(): number {
    return this.#highWatermark;
  }

  get flushPolicy(): "durable" | "os" {
    return this.#host.config.flushPolicy;
  }

  /** max.message.bytes of the topic. */
  get batchBytesMax(): number {
    return this.#host.config.maxMessageBytes;
  }

  /** Committed records that this replica lacks. */
  get lag(): number {
    return Math.max(0, this.#leaderHighWatermark - this.log.end);
  }

  /**
   * True if all appends are in the page cache. Only then can a round start, since positions count from there.
   */
  get isWritten(): boolean {
    return this.log.writtenEnd === this.log.end;
  }

  startRound(round: number): void {
    this.#round = round;
    this.#newDirectoryId = this.#host.directoryId ?? "";
  }

  position(): PullPosition {
    const { topicId, partition } = this.#host.id;
    const { log } = this;
    return {
      topicId,
      partition,
      leaderEpoch: this.leaderEpoch,
      readOffset: log.writtenEnd,
      lastEpoch: epochOfLastRecord(log),
      // During a rolling change of the policy, a `durable` leader would wait for syncs that never come.
      durableOffset: this.flushPolicy === "os" ? log.writtenEnd : log.durableEnd,
      logStartOffset: log.storedStart,
      round: this.#round,
      stop: false,
      directoryId: this.#newDirectoryId,
    };
  }

  /** Reports that this role ended. Does not read the log, which may be deleted. */
  stopPosition(): PullPosition {
    const { topicId, partition } = this.#host.id;
    return {
      topicId,
      partition,
      leaderEpoch: this.leaderEpoch,
      readOffset: 0,
      lastEpoch: -1,
      durableOffset: 0,
      logStartOffset: 0,
      round: this.#round,
      stop: true,
      directoryId: "",
    };
  }

  receive(part: PullPart): FollowerAction {
    if (part.round !== this.#round) return "none";
    this.#newDirectoryId = "";
    try {
      return this.#receive(part);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.#host.handleStorageError(error);
      // The log directory reports a full disk, once for all partitions.
      if (!(error instanceof DiskFullError))
        this.#warn(
          { error: error.message, readOffset: part.readOffset },
          "could not append the leader's records",
        );
      return "retryLater";
    }
  }

  #receive(part: PullPart): FollowerAction {
    if (part.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
      return part.purgedEnd > 0 ? this.#copyAgain(part) : this.#repair(part);
    if (part.errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE) return this.#inheritProducers(part);
    if (part.errorCode !== ErrorCode.NONE) {
      const error = errorName(part.errorCode);
      this.#host.context.log.debug({ ...this.#host.id, error }, "the leader could not serve this partition");
      return "retryLater";
    }
    const { log } = this;
    if (part.divergingEpoch >= 0) {
      const offset = truncationOffset(log, part.divergingEpoch, part.divergingEnd);
      if (!this.#mayTruncate(offset)) return "retryLater";
      this.#truncateTo(offset);
      return "newRound";
    }
    if (part.readOffset !== log.end) {
      this.#warn(
        { readOffset: part.readOffset, end: log.end },
        "the leader sent records at an unexpected offset",
      );
      return "newRound";
    }
    if (log.end === part.logStartOffset && log.startOffset < log.end) {
      // The leader has deleted all records that this log has, and with them the epochs to compare against.
      // These records may come from a deposed leader, and this replica could lead and serve them before its
      // log start is raised.
      this.#restartEmptyAt(part.logStartOffset);
      return "newRound";
    }
    if (part.purgedEnd > 0 && log.startOffset === log.end && hasOpenTransactions(log)) {
      // Their records were deleted, and the leader may have purged their markers.
      this.#restartEmptyAt(log.end);
      return "newRound";
    }
    // Before the append, which a full disk refuses: only deleting what the leader has deleted makes room.
    if (part.logStartOffset > log.startOffset) this.#updateOffsets(part);
    const hasRecords = part.records.length > 0;
    if (hasRecords) {
      // Whatever the leader has purged is missing here too, which matters to this replica's future followers.
      if (part.purgedEnd > 0 && !log.purges.raiseEnd(part.purgedEnd)) return "retryLater";
      this.#append(part.records);
      if (this.flushPolicy === "durable") log.requestSync();
    }
    this.#updateOffsets(part);
    this.#noteCaughtUp();
    return hasRecords ? "report" : "none";
  }

  /** Otherwise this replica, as the leader, would accept the retry of a batch that is already tiered. */
  #inheritProducers({ readOffset, records }: PullPart): FollowerAction {
    const { log } = this;
    if (readOffset !== log.end || log.startOffset < log.end) return "newRound";
    if (log.sizeBytes > 0) this.#restartEmptyAt(readOffset);
    return log.tieredProducers.inherit(records) ? "none" : "retryLater";
  }

  #append(records: Uint8Array): void {
    const { log } = this;
    const { end } = log;
    const first = batch.baseOffset(records, 0);
    if (first >= end || log.startOffset < end) {
      log.appendAsFollower(records);
      return;
    }
    // Records were deleted up to the middle of this batch, and this empty log starts there. Batches are never
    // split, so the log takes all of it.
    log.truncateFullyAndStartAt(first);
    log.appendAsFollower(records);
    log.raiseStart(end);
  }

  #updateOffsets(part: PullPart): void {
    const { log } = this;
    this.#leaderHighWatermark = part.highWatermark;
    const highWatermark = Math.min(part.highWatermark, log.end);
    if (highWatermark > this.#highWatermark) {
      this.#highWatermark = highWatermark;
      this.#host.changed();
    }
    const logStart = Math.min(part.logStartOffset, this.#highWatermark);
    if (logStart > log.startOffset) log.tieredProducers.saveBelow(logStart, () => log.raiseStart(logStart));
    if (part.expiredEnd > 0) log.producerExpiry.raiseEnd(Math.min(part.expiredEnd, log.end));
  }

  #noteCaughtUp(): void {
    const { log } = this;
    if (this.#hasCaughtUp || log.end < this.#leaderHighWatermark) return;
    this.#hasCaughtUp = true;
    const records = log.end - this.#startEnd;
    if (records <= 0) return;
    const { id, context } = this.#host;
    context.onEvent({ kind: "caught-up", ...id, leaderEpoch: this.leaderEpoch, end: log.end, records });
  }

  // ---- Truncation ----

  /**
   * False until the records from `offset` on have been set aside, if they may be committed. The stored high
   * watermark lags, which matters only if the leader has restarted too, and so may have lost files.
   */
  #mayTruncate(offset: number): boolean {
    const { id, context, recoveredEnd } = this.#host;
    const from = Math.max(offset, this.log.startOffset);
    const isCommitted = from < Math.max(this.#highWatermark, this.log.recoveryPoint ?? 0);
    const isDoubtful = from < recoveredEnd && context.hasRestartedMeanwhile(this.leaderId);
    return !(isCommitted || isDoubtful) || context.keepTail(id, { from, isCommitted });
  }

  #repair(part: PullPart): FollowerAction {
    const repair = repairOutOfRange(this.log, part.logStartOffset, part.divergingEnd);
    if (!this.#mayTruncate(repair.offset)) return "retryLater";
    if (repair.kind === "truncateTo") this.#truncateTo(repair.offset);
    else this.#restartEmptyAt(repair.offset);
    return "newRound";
  }

  #copyAgain({ logStartOffset, purgedEnd }: PullPart): FollowerAction {
    const { log } = this;
    this.#highWatermark = log.startOffset;
    this.#host.changed();
    if (!log.prepareToDiscard()) return "retryLater";
    this.#warn(
      { end: log.end, purgedEnd },
      "copying the log from scratch: the leader has removed tombstones or markers that this replica missed",
    );
    this.#restartEmptyAt(logStartOffset);
    return "newRound";
  }

  #restartEmptyAt(offset: number): void {
    const { log } = this;
    const from = log.end;
    log.truncateFullyAndStartAt(offset);
    log.requestSync();
    // Below the leader's log start the records are deleted anyway. Only those above it are lost.
    this.#reportTruncation(from, Math.min(from, offset), from > offset && this.#highWatermark > offset);
    this.#highWatermark = Math.min(Math.max(this.#highWatermark, log.startOffset), log.end);
    this.#host.changed();
  }

  #truncateTo(offset: number): void {
    const { log } = this;
    const from = log.end;
    log.truncateTo(offset);
    // The truncation must be on disk before later appends count as durable.
    log.requestSync();
    this.#reportTruncation(from, log.end, log.end < this.#highWatermark);
    this.#highWatermark = Math.min(this.#highWatermark, log.end);
    this.#host.changed();
  }

  #reportTruncation(from: number, to: number, belowHighWatermark: boolean): void {
    const { id, context } = this.#host;
    this.#startEnd = Math.min(this.#startEnd, to);
    this.#host.recoveredEnd = Math.min(this.#host.recoveredEnd, to);
    if (from === to) return;
    context.metrics.truncations.add(1);
    context.metrics.truncatedRecords.add(from - to);
    const { leaderEpoch } = this;
    context.onEvent({ kind: "truncated", ...id, leaderEpoch, from, to, belowHighWatermark });
    if (!belowHighWatermark) return;
    // After an unclean election this is expected. Otherwise a committed record is lost.
    const fields = { ...id, from, to, highWatermark: this.#highWatermark, leaderEpoch };
    context.log.error(
      fields,
      "truncated committed records that the leader lacks; `ottla cluster status` shows where they are kept",
    );
  }

  #warn(fields: Readonly<Record<string, unknown>>, text: string): void {
    const { id, context } = this.#host;
    context.log.warn({ ...id, leaderId: this.leaderId, leaderEpoch: this.leaderEpoch, ...fields }, text);
  }
}

function hasOpenTransactions(log: ReplicaLog): boolean {
  return log.producers().some(({ transactionStart }) => transactionStart >= 0);
}
