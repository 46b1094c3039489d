// shell: a replica while it leads, in one leader epoch. It appends records, wakes the senders to its
// followers, advances the high watermark, and completes produce requests that wait for it.
//
// After `stop` it accepts nothing, and no request waits. It reads only the headers of batches, except for the
// validation of client batches, and changes the ISR only through the controller.
import { assert, InvariantError } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { Sweeper } from "../../base/sweeper.ts";
import { buildEndTransactionMarker } from "../../proto/batch/control.ts";
import { batch as header } from "../../proto/batch/header.ts";
import { validateProduced } from "../../proto/batch/validate.ts";
import { BrokerError, ErrorCode, errorName } from "../../proto/errors.ts";
import { isCopy, isReadOnly, readOnlyText } from "../../proto/mirror.ts";
import type { PullPosition, TransactionEnd } from "../../proto/peer/peer-api.ts";
import { looksCopied } from "../../proto/producer-ids.ts";
import type { FollowerProcess } from "../log/purges.ts";
import type { AppendedRange, ReplicaLog, RetentionLimits } from "../log/replica-log.ts";
import { DelayedProduces } from "./delayed-produces.ts";
import {
  type CommittedPartition,
  type IsrProposal,
  LeaderState,
  type ProposalOutcome,
} from "./leader-state.ts";
import { recheckSequence } from "./moved-producers.ts";
import type { ReportedPosition } from "./remote-replica.ts";
import type { RoleHost } from "./replica-context.ts";
import { type TransactionGuard, TransactionGuards } from "./transaction-guards.ts";

export interface AppendOptions {
  /** One batch, or several from a coordinator. Changed in place; the caller may reuse it afterwards. */
  batch: Uint8Array;
  /** With -1, the append requires min.insync.replicas, and the caller must await `awaitCommitted`. */
  acks: -1 | 0 | 1;
  /** client (the default): one batch, to be validated. internal: built by this broker and trusted. */
  origin?: "client" | "internal";
  /** The expected leader epoch; -1 or absent: any. */
  currentLeaderEpoch?: number;
  /** False for Produce before version 7; true by default. */
  allowsZstd?: boolean;
  /** The producer's previous batch has failed, so this one must not be the first that the log knows of. */
  followsFailure?: boolean;
  /**
   * The result of `guardTransaction`, once the coordinator has confirmed that the transaction includes this
   * partition.
   */
  guard?: TransactionGuard | undefined;
}

export interface AppendResult {
  baseOffset: number;
  /** One past the last offset, for `awaitCommitted`. */
  end: number;
  /** The append time, ms, if the topic uses LogAppendTime; else -1. */
  logAppendTimeMs: number;
  logStartOffset: number;
  leaderEpoch: number;
  /** True if the same producer has already written this batch with the same sequence numbers. */
  duplicate: boolean;
}

/** Sends this partition to one follower. */
export interface RecordSender {
  readonly nextOffset: number;
  /** There may be something to send. `appendedBytes` were appended just now. */
  wake(appendedBytes: number): void;
  leadershipEnded(): void;
}

/** A guard has to outlast the request to the coordinator, however soon producers expire. */
const guardLifeMsMin = 1_000;
const defaultProducerExpirationMs = 86_400_000;

export class LeaderRole {
  readonly state: LeaderState;
  readonly log: ReplicaLog;
  /** Where the log ended when the topic stopped being a copy; 0 unless that was during this leadership. */
  copiedEnd = 0;
  readonly #host: RoleHost;
  readonly #produces = new DelayedProduces();
  readonly #senders = new Set<RecordSender>();
  readonly #guards = new TransactionGuards(limits.transactionGuardsMax);
  /** Null until the first transaction. */
  #guardSweeper: Sweeper | null = null;
  #isActive = true;
  /** True once a record of this leader epoch is committed. */
  #hasCommitted = false;
  #highWatermarkAtRetention = -1;
  /** As the watchers last saw it. */
  #storedStart: number;

  constructor(options: {
    host: RoleHost;
    log: ReplicaLog;
    committed: CommittedPartition;
    highWatermark: number;
  }) {
    const { host, log, committed } = options;
    this.#host = host;
    this.log = log;
    this.#storedStart = log.storedStart;
    const epochStart = startEpoch(log, committed.leaderEpoch);
    this.state = new LeaderState({
      nodeId: host.context.nodeId,
      committed,
      settings: this.#settings(),
      brokerStatus: host.context.brokerStatus,
      epochStart,
      end: log.end,
      durableEnd: log.durableEnd,
      writtenEnd: log.writtenEnd,
      highWatermark: options.highWatermark,
      nowMs: this.#nowMs(),
    });
    log.requestSync();
    host.scheduleLagCheck();
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  get leaderEpoch(): number {
    return this.state.leaderEpoch;
  }

  get highWatermark(): number {
    return this.state.highWatermark;
  }

  /** The lowest log start offset of the in-sync replicas; -1 while one is unknown. */
  get lowWatermark(): number {
    return Math.min(this.log.storedStart, this.state.followersStart);
  }

  /** As clients see it. With tiered storage, it differs from the start of `log`. */
  get logStartOffset(): number {
    const { context, id } = this.#host;
    return context.tiers?.pointerOf(id)?.start ?? this.log.startOffset;
  }

  hasRemoteRecordsBelow(offset: number): boolean {
    return offset > (this.#host.context.tiers?.pointerOf(this.#host.id)?.start ?? offset);
  }

  get servesFromFollowers(): boolean {
    return this.#host.config.servesFromFollowers === true;
  }

  #nowMs(): number {
    return this.#host.context.clock.monotonicMs();
  }

  #settings() {
    const { config, context } = this.#host;
    return {
      minInsyncReplicas: config.minInsyncReplicas,
      countsDurable: config.flushPolicy === "durable",
      lagTimeMaxMs: context.lagTimeMaxMs,
    };
  }

  // ---- Produce ----

  append(options: AppendOptions): AppendResult {
    const { batch } = options;
    if (options.acks === -1) this.requireMinIsr();
    if (options.origin !== "internal") {
      this.#validate(batch, options.allowsZstd ?? true);
      const { config, context } = this.#host;
      let check = this.log.checkSequence(batch, 0, options.followsFailure);
      if (config.mirror !== undefined) check = recheckSequence(check, batch, this.log, context.codecs);
      // A producer must still learn that a batch was written before the topic became read-only.
      if (check.kind !== "duplicate") this.#requireWritable();
      if (check.kind === "refuse") throw this.#refusal(check, options.guard !== undefined);
      if (check.kind === "duplicate")
        return this.#appendResult(check.baseOffset, check.lastOffset + 1, check.timestamp, true);
      if (header.isTransactional(batch, 0)) {
        const producerId = header.producerId(batch, 0);
        const producerEpoch = header.producerEpoch(batch, 0);
        this.useGuard({ producerId, producerEpoch }, options.guard ?? null, header.baseSequence(batch, 0));
      }
    } else if (!header.isControl(batch, 0)) this.#requireWritable();
    const range = this.log.appendAsLeader(batch, { leaderEpoch: this.leaderEpoch });
    this.#appended(batch, range, range.end - range.baseOffset, options.acks);
    return this.#appendResult(range.baseOffset, range.end, header.maxTimestamp(batch, 0), false);
  }

  /** For a mirror: the batches have their offsets and this leader epoch already. */
  appendAtOffsets(batches: Uint8Array): void {
    let records = 0;
    for (let at = 0; at < batches.length; at += header.byteLength(batches, at))
      records += Math.max(0, header.recordCount(batches, at));
    this.#appended(batches, this.log.appendAsFollower(batches), records, -1);
  }

  requireMinIsr(): void {
    if (!this.state.isBelowMinIsr) return;
    const { isr, minInsyncReplicas } = this.state;
    const text = `the ISR [${isr}] is smaller than min.insync.replicas=${minInsyncReplicas}`;
    throw new BrokerError("NOT_ENOUGH_REPLICAS", text);
  }

  #requireWritable(): void {
    const { config, id } = this.#host;
    if (isReadOnly(config.mirror))
      throw new BrokerError("POLICY_VIOLATION", readOnlyText(id.topicName, config.mirror!));
  }

  #appended(batch: Uint8Array, range: AppendedRange, records: number, acks: AppendOptions["acks"]): void {
    const { config, context } = this.#host;
    if (config.flushPolicy === "durable") this.#requestSync(acks);
    const { topicName } = this.#host.id;
    context.metrics.bytesProduced.add(topicName, batch.length);
    context.metrics.recordsProduced.add(topicName, records);
    const nowMs = this.#nowMs();
    context.throttle.wrote(batch.length, nowMs);
    this.state.appended(range.end, nowMs, this.log.writtenEnd);
    this.#wakeSenders(batch.length);
    this.#host.scheduleLagCheck();
    this.advanceHighWatermark();
  }

  /** The high watermark waits for the sync, but with acks=1 or 0 only a consumer waits for that. */
  #requestSync(acks: AppendOptions["acks"]): void {
    // The leader does not see the fetches that wait at its followers.
    const mayBeAwaited = this.#host.hasWatchers || (this.servesFromFollowers && this.#senders.size > 0);
    if (acks === -1 || mayBeAwaited) this.log.requestSync();
    else this.log.requestLazySync();
  }

  /** `isConfirmed` is true if the coordinator has confirmed that the previous transaction is over. */
  #refusal(
    { errorCode, message }: { readonly errorCode: number; readonly message: string },
    isConfirmed: boolean,
  ): BrokerError {
    if (errorCode !== ErrorCode.INVALID_TXN_STATE || !isConfirmed)
      return new BrokerError(errorName(errorCode), message);
    // Its marker is committed, and this log does not have it.
    const text = `${message}; its end is in the log of another broker, which leads the partition now`;
    return new BrokerError("NOT_LEADER_OR_FOLLOWER", text);
  }

  // ---- Transactions ----

  /** Null if the producer's transaction is open here, and the write needs no guard. */
  guardTransaction(producer: TransactionGuard, sequence: number): TransactionGuard | null {
    const { producerId, producerEpoch } = producer;
    if (this.log.hasOpenTransaction(producerId, producerEpoch)) return null;
    this.#scheduleGuardSweep();
    return this.#guards.take(producer, sequence);
  }

  #scheduleGuardSweep(): void {
    const { config, context } = this.#host;
    const intervalMs = Math.max(guardLifeMsMin, config.producerExpirationMs ?? defaultProducerExpirationMs);
    this.#guardSweeper ??= new Sweeper(context.clock, intervalMs, () =>
      this.#guards.sweep((one) => this.log.hasOpenTransaction(one.producerId, one.producerEpoch)),
    );
    this.#guardSweeper.schedule();
  }

  /** Throws as `TransactionGuards.use` does. */
  useGuard(
    { producerId, producerEpoch }: TransactionGuard,
    guard: TransactionGuard | null,
    sequence: number,
  ): void {
    const isOpen = this.log.hasOpenTransaction(producerId, producerEpoch);
    this.#guards.use(guard, { producerId, sequence, isOpen });
  }

  /**
   * Must be called before a marker is appended. False if it was written before. Throws
   * TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH.
   */
  needsMarker(end: TransactionEnd): boolean {
    if (this.#guards.isLate(end)) return false;
    const check = this.log.checkMarker(end);
    if (check.kind === "refuse") throw new BrokerError(errorName(check.errorCode), check.message);
    this.#guards.end(end);
    this.#scheduleGuardSweep();
    return check.kind === "append";
  }

  /** Returns where the marker ends. Throws as `append` and `needsMarker` do. */
  appendMarker(end: TransactionEnd): { end: number; leaderEpoch: number } {
    if (!this.needsMarker(end) || !this.#takesMarker(end))
      return { end: this.log.end, leaderEpoch: this.leaderEpoch };
    const { codecs, clock } = this.#host.context;
    const { producerId, producerEpoch, coordinatorEpoch, isCommit } = end;
    const timestamp = clock.wallMs();
    const batch = buildEndTransactionMarker({
      codecs,
      timestamp,
      producerId,
      producerEpoch,
      coordinatorEpoch,
      isCommit,
    });
    return this.append({ batch, acks: -1, origin: "internal" });
  }

  /** A producer whose write was refused still aborts, but that must not take an offset of a read-only log. */
  #takesMarker({ producerId }: TransactionEnd): boolean {
    const { mirror } = this.#host.config;
    if (!isReadOnly(mirror)) return true;
    const isOpen = this.log
      .producers()
      .some((one) => one.producerId === producerId && one.transactionStart >= 0);
    if (isOpen && isCopy(mirror) && looksCopied(producerId)) this.#requireWritable();
    return isOpen;
  }

  /** Throws if the batch is invalid. Sets its timestamp if the topic uses LogAppendTime. */
  #validate(batch: Uint8Array, allowsZstd: boolean): void {
    const { config, context } = this.#host;
    validateProduced(batch, {
      codecs: context.codecs,
      maxBytes: config.maxMessageBytes,
      mode: config.validation,
      timestampType: config.timestampType === "LogAppendTime" ? "logAppendTime" : "createTime",
      nowMs: context.clock.wallMs(),
      timestampBeforeMaxMs: config.timestampBeforeMaxMs,
      timestampAfterMaxMs: config.timestampAfterMaxMs,
      needsKeys: config.compacted,
      allowsZstd,
    });
  }

  #appendResult(baseOffset: number, end: number, timestamp: number, duplicate: boolean): AppendResult {
    return {
      baseOffset,
      end,
      logAppendTimeMs: this.#host.config.timestampType === "LogAppendTime" ? timestamp : -1,
      logStartOffset: this.logStartOffset,
      leaderEpoch: this.leaderEpoch,
      duplicate,
    };
  }

  awaitCommitted(end: number, timeoutMs: number): Promise<void> {
    const { purgatory, throttle, metrics } = this.#host.context;
    if (!this.#isActive) return Promise.reject(this.#commitError(ErrorCode.NOT_LEADER_OR_FOLLOWER, end));
    if (this.state.isBelowMinIsr)
      return Promise.reject(this.#commitError(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, end));
    if (this.state.highWatermark >= end) return Promise.resolve();
    // As after a timeout, the producer retries, and the records may be committed.
    if (purgatory.isFull) return Promise.reject(this.#commitError(ErrorCode.REQUEST_TIMED_OUT, end));
    const startMs = this.#nowMs();
    this.log.hurrySync();
    return new Promise((resolve, reject) => {
      const complete = (errorCode: number): void => {
        purgatory.completed();
        const nowMs = this.#nowMs();
        throttle.committed(nowMs - startMs, nowMs);
        if (errorCode === ErrorCode.NONE) {
          metrics.commitMs.observe(nowMs - startMs);
          resolve();
        } else reject(this.#commitError(errorCode, end));
      };
      this.#produces.add({ end, deadlineMs: startMs + timeoutMs, complete });
      purgatory.added(this);
    });
  }

  #commitError(errorCode: number, end: number): BrokerError {
    const { topicName, partition } = this.#host.id;
    const { highWatermark, isr } = this.state;
    const text =
      `${topicName}-${partition} is not committed up to ${end}: the high watermark is ${highWatermark}, ` +
      `the ISR [${isr}] and the leader epoch ${this.leaderEpoch}` +
      (this.#isActive ? "" : ", which this broker no longer leads");
    return new BrokerError(errorName(errorCode), text);
  }

  expireProduces(nowMs: number): number {
    this.#produces.expire(nowMs);
    return this.#produces.size;
  }

  // ---- Followers ----

  attach(sender: RecordSender): void {
    this.#senders.add(sender);
    this.log.purges.hold(sender);
  }

  detach(sender: RecordSender): void {
    this.#senders.delete(sender);
    this.log.purges.release(sender);
  }

  /**
   * Admits a follower that starts a round with a log that matches this one. Returns false if it has missed
   * tombstones or markers that were purged here, and must restart with an empty log.
   */
  admit(follower: FollowerProcess, { readOffset, lastEpoch }: PullPosition): boolean {
    const { purges } = this.log;
    if (lastEpoch < 0) purges.startCopy(follower);
    // An unclean election can leave the purged end above the committed records.
    return !purges.wouldMiss(follower, readOffset) || this.state.isElectable(follower);
  }

  #wakeSenders(appendedBytes = 0): void {
    for (const sender of this.#senders) sender.wake(appendedBytes);
  }

  /** Records a follower's position, after its log was found to match this one. */
  report(nodeId: number, position: ReportedPosition): void {
    const lowWatermark = this.lowWatermark;
    if (!this.state.report(nodeId, position, this.#nowMs())) return;
    if (this.lowWatermark > lowWatermark) this.#host.changed();
    this.advanceHighWatermark();
    if (!this.state.isr.includes(nodeId)) this.#proposeIsr();
  }

  /** A follower's pull stream ended. Its last position still counts for the high watermark. */
  disconnect(nodeId: number): void {
    this.state.disconnect(nodeId);
  }

  durableMoved(): void {
    this.state.durable(this.log.durableEnd, this.log.writtenEnd);
    if (this.log.storedStart !== this.#storedStart) this.#host.changed();
    this.#storedStart = this.log.storedStart;
    this.advanceHighWatermark();
  }

  // ---- High watermark and ISR ----

  advanceHighWatermark(): void {
    if (!this.#isActive || !this.state.advance(this.#nowMs())) return;
    const { highWatermark, epochStart } = this.state;
    if (highWatermark > this.log.end)
      throw new InvariantError(`high watermark ${highWatermark} beyond log end ${this.log.end}`);
    this.#produces.completeUpTo(highWatermark);
    this.#wakeSenders();
    this.#host.changed();
    if (!this.#hasCommitted && highWatermark > epochStart) {
      this.#hasCommitted = true;
      this.#emit({ kind: "first-acknowledged-write", highWatermark });
    }
  }

  #proposeIsr(): void {
    if (!this.#isActive) return;
    const proposal = this.state.propose(this.#nowMs());
    if (proposal === null) return;
    this.#host.scheduleLagCheck();
    const { topicId, partition } = this.#host.id;
    const onOutcome = (outcome: ProposalOutcome): boolean => this.#onOutcome(proposal, outcome);
    this.#host.context.proposals.send({ topicId, partition, proposal, onOutcome });
  }

  #onOutcome(proposal: IsrProposal, outcome: ProposalOutcome): boolean {
    return this.#isActive && this.state.onOutcome(proposal, outcome, this.#nowMs());
  }

  /**
   * Called periodically until the state is quiet, for followers that lag and proposals without a response.
   */
  checkLag(): void {
    this.advanceHighWatermark();
    this.#proposeIsr();
  }

  applyCommitted(committed: CommittedPartition): void {
    this.state.setSettings(this.#settings());
    const { left, joined } = this.state.applyCommitted(committed, this.#nowMs());
    const { metrics } = this.#host.context;
    if (left.length > 0) {
      metrics.inSyncShrinks.add(1);
      this.#emit({ kind: "in-sync-shrunk", isr: committed.isr, left });
      // The low watermark may be higher without them.
      this.#host.changed();
    }
    if (joined.length > 0) {
      metrics.inSyncExpands.add(1);
      this.#emit({ kind: "in-sync-expanded", isr: committed.isr, joined });
    }
    this.#update();
  }

  /** Brokers were registered, fenced or unfenced, or settings changed. */
  clusterChanged(): void {
    this.state.setSettings(this.#settings());
    this.#update();
  }

  #update(): void {
    if (this.state.isBelowMinIsr) this.#produces.failAll(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    this.advanceHighWatermark();
    this.#proposeIsr();
    this.#host.scheduleLagCheck();
  }

  stop(errorCode: number): void {
    this.#isActive = false;
    this.#produces.failAll(errorCode);
    for (const sender of [...this.#senders]) sender.leadershipEnded();
    this.#senders.clear();
    this.log.purges.leadershipEnded();
    this.#guardSweeper?.cancel();
  }

  #emit(
    event:
      | { kind: "first-acknowledged-write"; highWatermark: number }
      | { kind: "in-sync-shrunk"; isr: readonly number[]; left: number[] }
      | { kind: "in-sync-expanded"; isr: readonly number[]; joined: number[] },
  ): void {
    this.#host.context.onEvent({ ...this.#host.id, leaderEpoch: this.leaderEpoch, ...event });
  }

  // ---- Deletion of records ----

  enforceRetention(limits: RetentionLimits): void {
    // The log start of a copy follows that of its source.
    if (!this.#isActive || isCopy(this.#host.config.mirror)) return;
    const { highWatermark } = this.state;
    // Followers with full disks cannot copy the rest of a segment until its committed part is deleted.
    const isStuck = highWatermark === this.#highWatermarkAtRetention;
    this.#highWatermarkAtRetention = highWatermark;
    try {
      const start = this.log.startAfterRetention(limits, highWatermark, isStuck);
      if (start > this.log.startOffset) this.#raiseStart(start);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.#host.handleStorageError(error);
    }
  }

  /** Forgets the producers that have been idle since before `beforeMs` (unix ms), on all replicas. */
  expireProducers(beforeMs: number): void {
    if (this.#isActive && this.log.producerExpiry.expireIdle(beforeMs, this.state.highWatermark))
      this.#wakeSenders();
  }

  /**
   * Must precede `deleteRecordsBefore`, unless only local copies are to go. Null if the topic is not tiered.
   * Otherwise it resolves with the offset to pass there, once that is the committed log start.
   */
  commitStart(offset: number): Promise<number> | null {
    const remote = this.#host.context.tiers?.remoteLogOf(this.#host.id);
    if (!remote) return null;
    const start = this.#checkedStart(offset);
    return remote.raiseStart(start).then(() => start);
  }

  /** `offset` -1 deletes all committed records. Returns the log start offset. Throws OFFSET_OUT_OF_RANGE. */
  deleteRecordsBefore(offset: number): number {
    const start = this.#checkedStart(offset);
    if (start > this.log.startOffset) this.#raiseStart(start);
    return this.log.startOffset;
  }

  #checkedStart(offset: number): number {
    const { highWatermark } = this.state;
    const start = offset === -1 ? highWatermark : offset;
    if (start < 0 || start > highWatermark) {
      const text = `cannot delete records before ${start}: the high watermark is ${highWatermark}`;
      // An earlier leader may have committed more than this one knows about yet.
      const isUnknown = !this.state.knowsLatest && start > 0 && start <= this.log.end;
      throw new BrokerError(isUnknown ? "OFFSET_NOT_AVAILABLE" : "OFFSET_OUT_OF_RANGE", text);
    }
    return start;
  }

  #raiseStart(offset: number): void {
    this.log.raiseStart(offset);
    this.#wakeSenders();
  }

  handleStorageError(error: unknown): void {
    this.#host.handleStorageError(error);
  }
}

/** Assigns the leader epoch in the log, and returns the offset where it starts. */
function startEpoch(log: ReplicaLog, leaderEpoch: number): number {
  assert(log.lastEpoch <= leaderEpoch, `leader epoch ${leaderEpoch}, but the log has epoch ${log.lastEpoch}`);
  if (log.lastEpoch < leaderEpoch) {
    log.assignEpoch(leaderEpoch, log.end);
    return log.end;
  }
  // This broker led in the same epoch before, and stopped: the epoch starts where the previous one ends.
  const previous = log.endOfEpoch(leaderEpoch - 1);
  return previous.epoch < 0 ? log.startOffset : previous.end;
}
