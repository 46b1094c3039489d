// shell: one replica of one partition on this broker: leader, follower or neither, as the committed metadata
// says. Requests of clients go through here.
//
// Only the leader of the current leader epoch appends and reads, except for reads that a follower may serve.
// The role changes only in `applyImage`, and the high watermark survives the change. After its log directory
// failed, the replica stays offline; a new one may start in another directory.
import { assert } from "../../base/assert.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { Uuid } from "../../base/uuid.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { isCopy } from "../../proto/mirror.ts";
import type { TransactionEnd } from "../../proto/peer/peer-api.ts";
import { DiskFullError } from "../log/directories/directory-health.ts";
import type {
  BatchesAhead,
  EpochEnd,
  ProducerStatus,
  ReadAheadRange,
  ReplicaLog,
} from "../log/replica-log.ts";
import type { PartitionImage } from "../metadata/image.ts";
import type { TierPointer } from "../metadata/tiers.ts";
import { FollowerRole } from "./follower-role.ts";
import { type AppendOptions, type AppendResult, LeaderRole } from "./leader-role.ts";
import { MirrorAppends } from "./mirror-appends.ts";
import * as reads from "./partition-reads.ts";
import { divergenceFromRemote } from "./remote-log.ts";
import type { ReplicaContext, RoleHost } from "./replica-context.ts";
import type { OpenedLog, PartitionConfig, TopicIdPartition } from "./replication-deps.ts";
import type { TransactionGuard } from "./transaction-guards.ts";

/** What the replica set does for a partition. */
export interface PartitionOwner {
  readonly context: ReplicaContext;
  follow(role: FollowerRole): void;
  unfollow(role: FollowerRole): void;
  followerDurable(role: FollowerRole): void;
  scheduleLagCheck(partition: Partition): void;
  highWatermarkMoved(partition: Partition): void;
  wentOffline(partition: Partition): void;
}

const delayedCommitMs = 250;
const leadAgainMs = 100;

type PartitionRole = "leader" | "follower" | "none" | "offline";

export class Partition implements RoleHost {
  readonly id: TopicIdPartition;
  readonly directoryId: Uuid | null;
  recoveredEnd = 0;
  readonly #owner: PartitionOwner;
  readonly #log: ReplicaLog | null;
  readonly #watchers = new Set<() => void>();
  #config: PartitionConfig;
  #leader: LeaderRole | null = null;
  #follower: FollowerRole | null = null;
  #leaderId = -1;
  #leaderEpoch = -1;
  /** Used while the replica has no role. Otherwise the role owns the high watermark. */
  #highWatermark: number;
  #offlineReason: string | null = null;
  /** Set while this replica is elected, and has yet to give way to the records in tiered storage. */
  #leadTimer: Timer | null = null;

  constructor(options: {
    id: TopicIdPartition;
    owner: PartitionOwner;
    config: PartitionConfig;
    /** The log, or why it could not be opened. */
    opened: OpenedLog | { failed: string };
    highWatermark: number;
  }) {
    this.id = options.id;
    this.#owner = options.owner;
    this.#config = options.config;
    if ("failed" in options.opened) {
      this.#log = null;
      this.directoryId = null;
      this.#highWatermark = 0;
      this.#offlineReason = options.opened.failed;
      return;
    }
    const { log, directoryId } = options.opened;
    this.#log = log;
    this.directoryId = directoryId;
    this.recoveredEnd = log.end;
    this.#highWatermark = Math.min(Math.max(options.highWatermark, log.startOffset), log.end);
    log.setDurableListener(() => this.#durableMoved());
  }

  // ---- State ----

  get role(): PartitionRole {
    if (this.#offlineReason !== null) return "offline";
    if (this.#leader !== null) return "leader";
    return this.#follower === null ? "none" : "follower";
  }

  get isLeader(): boolean {
    return this.#leader !== null;
  }

  /** Broker id of the leader; -1 if there is none. */
  get leaderId(): number {
    return this.#leaderId;
  }

  /** The highest leader epoch that this broker knows. */
  get leaderEpoch(): number {
    return this.#leaderEpoch;
  }

  get highWatermark(): number {
    const role = this.#leader?.state ?? this.#follower;
    return role?.highWatermark ?? this.#highWatermark;
  }

  /**
   * The part of the high watermark whose records survive a power cut or, with flush policy `os`, a process
   * crash.
   */
  get lastingHighWatermark(): number {
    if (this.#log === null) return this.highWatermark;
    const { writtenEnd, durableEnd } = this.#log;
    return Math.min(this.highWatermark, this.#config.flushPolicy === "os" ? writtenEnd : durableEnd);
  }

  /** Where readers of committed records stop, on this replica. */
  get lastStableOffset(): number {
    const { highWatermark } = this;
    return this.#log === null ? highWatermark : reads.lastStableOffsetOf({ log: this.#log, highWatermark });
  }

  /** As clients see it. With tiered storage, it differs from the start of `log`. */
  get logStartOffset(): number {
    return this.#pointer?.start ?? this.log.startOffset;
  }

  get #pointer(): TierPointer | null {
    return this.context.tiers?.pointerOf(this.id) ?? null;
  }

  get #remote(): reads.RemotePart | null {
    const pointer = this.#pointer;
    return pointer && { pointer, log: this.context.tiers!.remoteLogOf(this.id) };
  }

  get logEndOffset(): number {
    return this.log.end;
  }

  /** Must not be used for appends. Throws KAFKA_STORAGE_ERROR if the log could not be opened. */
  get log(): ReplicaLog {
    if (this.#log === null) throw storageError(this.id, this.#offlineReason);
    return this.#log;
  }

  get config(): PartitionConfig {
    return this.#config;
  }

  get context(): ReplicaContext {
    return this.#owner.context;
  }

  get hasWatchers(): boolean {
    return this.#watchers.size > 0;
  }

  get leaderRole(): LeaderRole | null {
    return this.#leader;
  }

  /** The error code for a follower that asks this replica as its leader, in the right leader epoch. */
  get notLeaderCode(): number {
    return this.#offlineReason === null ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.KAFKA_STORAGE_ERROR;
  }

  // ---- Requests. All throw BrokerError. ----

  /**
   * Appends to the page cache. With acks=-1 the caller must then await `awaitCommitted(result)`, for a
   * duplicate too. Throws NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH,
   * NOT_ENOUGH_REPLICAS, KAFKA_STORAGE_ERROR (retriable if the disk is full), and the errors of validation
   * and sequence numbers.
   */
  append(options: AppendOptions): AppendResult {
    const leader = this.#leaderIn(options.currentLeaderEpoch);
    return this.#withStorage(() => leader.append(options));
  }

  /**
   * Must be called before the transaction coordinator is asked about this partition. Returns null if the
   * transaction is already open here. `sequence` is the batch's sequence number, or -1. Throws like `append`.
   */
  guardTransaction(producer: TransactionGuard, sequence = -1): TransactionGuard | null {
    return this.#leaderIn().guardTransaction(producer, sequence);
  }

  /**
   * Ends a producer's transaction. The caller must then await `awaitCommitted`. Throws like `append`, and
   * TRANSACTION_COORDINATOR_FENCED or INVALID_PRODUCER_EPOCH.
   */
  appendMarker(end: TransactionEnd): { end: number; leaderEpoch: number } {
    const leader = this.#leaderIn();
    return this.#withStorage(() => leader.appendMarker(end));
  }

  /** Throws like `append`. */
  asMirror<T>(run: (mirror: MirrorAppends) => T): T {
    const leader = this.#leaderIn();
    return this.#withStorage(() => run(new MirrorAppends(leader, this)));
  }

  /**
   * Once a topic is no longer a copy, nobody else can end the transactions of its source. Every leader does
   * this, so a failover needs no step that could be interrupted. On a full disk, a later call succeeds.
   */
  abortCopiedTransactions(): void {
    const { mirror } = this.#config;
    if (this.#leader === null || mirror === undefined || isCopy(mirror)) return;
    try {
      this.asMirror((appends) => appends.abortCopied());
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
    }
  }

  /** The producers that have written recently. Throws NOT_LEADER_OR_FOLLOWER. */
  producers(): ProducerStatus[] {
    return this.#leaderIn().log.producers();
  }

  /**
   * Null if all appends are in the page cache. Otherwise resolves once they are, or throws
   * KAFKA_STORAGE_ERROR.
   */
  whenWritten(): Promise<void> | null {
    const written = this.log.whenWritten();
    return (
      written?.catch((error: unknown) => {
        throw storageError(this.id, String(error));
      }) ?? null
    );
  }

  /**
   * Resolves once the high watermark is at least `end`. Rejects with NOT_ENOUGH_REPLICAS_AFTER_APPEND if the
   * ISR falls below min.insync.replicas, NOT_LEADER_OR_FOLLOWER if the leader epoch of the append
   * ends, or REQUEST_TIMED_OUT. The records may be committed later.
   */
  async awaitCommitted(options: { end: number; leaderEpoch: number; timeoutMs: number }): Promise<void> {
    const { end, leaderEpoch, timeoutMs } = options;
    const leader = this.#leader;
    if (leader === null || leader.leaderEpoch !== leaderEpoch) throw this.#notLeader();
    return leader.awaitCommitted(end, timeoutMs);
  }

  /**
   * Returns committed records, from a follower too if `mayReadFollower`. Empty between the high watermark and
   * the log end. Throws OFFSET_OUT_OF_RANGE outside the log.
   */
  read(options: reads.PartitionReadOptions): reads.PartitionRead {
    const replica = this.#readable(options);
    const result = this.#withStorage(() => reads.readPartition(replica, options, this.#remote));
    if (result.records.length > 0)
      this.context.metrics.bytesFetched.add(this.id.topicName, result.records.length);
    this.log.hurrySync();
    return result;
  }

  readAhead(range: ReadAheadRange): BatchesAhead | null {
    return (this.#leader ?? this.#follower)?.log.readAhead?.(range) ?? null;
  }

  /**
   * Calls `watcher` at the end of each turn in which the high watermark, the low watermark or the role
   * changed, until the returned function is called.
   */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher);
    this.#log?.hurrySync();
    return () => void this.#watchers.delete(watcher);
  }

  /**
   * The high watermark; for committed records the last stable offset. Throws OFFSET_NOT_AVAILABLE while a new
   * leader does not know it.
   */
  latestOffset(options: { isolation: reads.Isolation; currentLeaderEpoch?: number }): reads.OffsetResult {
    return reads.latestOffset(this.#leaderIn(options.currentLeaderEpoch), options.isolation);
  }

  /**
   * Lets the high watermark catch up with appends whose sync was delayed, because a reader that starts after
   * an acknowledgement expects to find that record. Null if there are none. Never rejects.
   */
  commitDelayed(): Promise<void> | null {
    const leader = this.#leader;
    if (leader === null || !leader.log.hurrySync()) return null;
    return leader.awaitCommitted(leader.log.end, delayedCommitMs).catch(() => {});
  }

  earliestOffset(options: { currentLeaderEpoch?: number; isLocal?: boolean }): reads.OffsetResult {
    const leader = this.#leaderIn(options.currentLeaderEpoch);
    const isLocal = options.isLocal === true && leader.log.startOffset > this.logStartOffset;
    return this.#withStorage(() => reads.earliestOffset(leader, isLocal ? null : this.#pointer));
  }

  latestTieredOffset(options: { currentLeaderEpoch?: number }): reads.OffsetResult {
    this.#leaderIn(options.currentLeaderEpoch);
    return reads.latestTieredOffset(this.#pointer);
  }

  offsetForTimestamp(options: {
    timestamp: number;
    isolation: reads.Isolation;
    currentLeaderEpoch?: number;
  }): reads.OffsetResult {
    const leader = this.#leaderIn(options.currentLeaderEpoch);
    return this.#withStorage(() => reads.offsetForTimestamp(leader, options, this.#remote?.log));
  }

  maxTimestamp(options: { isolation: reads.Isolation; currentLeaderEpoch?: number }): reads.OffsetResult {
    const leader = this.#leaderIn(options.currentLeaderEpoch);
    return this.#withStorage(() => reads.maxTimestamp(leader, options.isolation, this.#remote));
  }

  /** OffsetForLeaderEpoch: the highest epoch <= `leaderEpoch`, and the offset where it ends. */
  endOfEpoch(options: { leaderEpoch: number; currentLeaderEpoch?: number }): EpochEnd {
    const leader = this.#leaderIn(options.currentLeaderEpoch);
    return this.#withStorage(() => reads.endOfEpochForReader(leader.log, options.leaderEpoch, this.#pointer));
  }

  /** Like `LeaderRole.commitStart`. */
  commitStart({ offset }: { offset: number }): Promise<number> | null {
    return this.#leaderIn().commitStart(offset);
  }

  /** DeleteRecords; -1 deletes all committed records. Returns the log start offset. */
  deleteRecordsBefore({ offset }: { offset: number }): number {
    const leader = this.#leaderIn();
    return this.#withStorage(() => leader.deleteRecordsBefore(offset));
  }

  /** The lowest log start offset of the in-sync replicas; -1 while one is unknown. */
  lowWatermark(): number {
    return Math.min(this.#leaderIn().lowWatermark, this.logStartOffset);
  }

  /** In-sync followers that a consumer may read from, with their last positions. */
  inSyncFollowers(): { nodeId: number; logStartOffset: number; logEndOffset: number }[] {
    return this.#leader?.state.inSyncFollowers() ?? [];
  }

  /** The other replicas that could be elected; null if this broker does not lead. */
  get possibleSuccessors(): number[] | null {
    return this.#leader?.state.possibleSuccessors ?? null;
  }

  #readable(options: reads.PartitionReadOptions): LeaderRole | FollowerRole {
    const { currentLeaderEpoch, mayReadFollower = false } = options;
    if (!mayReadFollower || this.#follower === null) return this.#leaderIn(currentLeaderEpoch);
    // The error sends consumers back to the leader. They would stay with a slow follower for minutes.
    if (this.context.brokerStatus(this.context.nodeId).isSetAside) return this.#leaderIn(currentLeaderEpoch);
    this.#checkEpoch(currentLeaderEpoch);
    return this.#follower;
  }

  #leaderIn(currentLeaderEpoch = -1): LeaderRole {
    this.#checkEpoch(currentLeaderEpoch);
    if (this.#leader === null) throw this.#notLeader();
    return this.#leader;
  }

  #checkEpoch(currentLeaderEpoch = -1): void {
    if (this.#offlineReason !== null) throw storageError(this.id, this.#offlineReason);
    if (currentLeaderEpoch < 0 || currentLeaderEpoch === this.#leaderEpoch) return;
    const { topicName, partition } = this.id;
    const text =
      `${topicName}-${partition}: the request has leader epoch ${currentLeaderEpoch}, ` +
      `and this broker knows epoch ${this.#leaderEpoch}`;
    const isOlder = currentLeaderEpoch < this.#leaderEpoch;
    throw new BrokerError(isOlder ? "FENCED_LEADER_EPOCH" : "UNKNOWN_LEADER_EPOCH", text);
  }

  #notLeader(): BrokerError {
    if (this.#offlineReason !== null) return storageError(this.id, this.#offlineReason);
    const { topicName, partition } = this.id;
    const text =
      `broker ${this.context.nodeId} does not lead ${topicName}-${partition}; ` +
      `in epoch ${this.#leaderEpoch} the leader is ${this.#leaderId}`;
    return new BrokerError("NOT_LEADER_OR_FOLLOWER", text);
  }

  /** Takes the partition offline if `run` finds that its log directory has failed. */
  #withStorage<T>(run: () => T): T {
    try {
      return run();
    } catch (error) {
      this.handleStorageError(error);
      throw error;
    }
  }

  // ---- Metadata ----

  /**
   * Applies the committed state of this partition. If `isRegistered` is false, the image does not yet contain
   * this process's registration, so the replica takes no role.
   */
  applyImage(image: PartitionImage, isRegistered: boolean): void {
    assert(
      image.leaderEpoch >= this.#leaderEpoch,
      `a record of leader epoch ${image.leaderEpoch} was committed after one of ${this.#leaderEpoch}`,
    );
    this.#leaderId = image.leader;
    this.#leaderEpoch = image.leaderEpoch;
    if (this.#offlineReason !== null) return;
    const { nodeId } = this.context;
    const hasRole = isRegistered && image.replicas.includes(nodeId) && image.leader >= 0;
    try {
      if (!hasRole) this.#endRole();
      else if (image.leader === nodeId) this.#lead(image);
      else this.#follow(image);
    } catch (error) {
      if (!this.handleStorageError(error)) throw error;
    }
  }

  #lead(image: PartitionImage): void {
    if (this.#leader?.leaderEpoch === image.leaderEpoch) {
      this.#leader.applyCommitted(image);
      return;
    }
    this.#endRole();
    const { log } = this;
    if (!this.#continuesRemote()) {
      this.#leadTimer = this.context.clock.after(leadAgainMs, () => this.applyImage(image, true));
      return;
    }
    this.#leader = new LeaderRole({ host: this, log, committed: image, highWatermark: this.#highWatermark });
    const { highWatermark } = this.#leader.state;
    const event = { ...this.id, leaderEpoch: image.leaderEpoch, end: log.end, highWatermark };
    this.context.onEvent({ kind: "became-leader", ...event });
    this.#leader.advanceHighWatermark();
    this.abortCopiedTransactions();
    this.changed();
  }

  /** The store wins over a log that lacks its records. False until that log has restarted at their end. */
  #continuesRemote(): boolean {
    const { log } = this;
    const pointer = this.#pointer;
    const from = pointer && divergenceFromRemote(log, pointer);
    if (pointer === null) return true;
    if (from === null) {
      // Only committed records are uploaded, and the stored high watermark lags.
      this.#highWatermark = Math.max(this.#highWatermark, Math.min(pointer.end, log.end));
      return true;
    }
    try {
      const isCommitted = from < Math.max(this.#highWatermark, log.recoveryPoint ?? 0);
      if (from < log.end && isCommitted && !this.context.keepTail(this.id, { from, isCommitted }))
        return false;
      const fields = { ...this.id, logEnd: log.end, remoteEnd: pointer.end };
      log.truncateFullyAndStartAt(pointer.end);
      this.context.log.warn(fields, "this leader lacked tiered records, so its log continues after them");
    } catch (error) {
      if (error instanceof DiskFullError) return false;
      throw error;
    }
    this.#highWatermark = pointer.end;
    this.recoveredEnd = Math.min(this.recoveredEnd, pointer.end);
    return true;
  }

  #follow({ leader: leaderId, leaderEpoch }: PartitionImage): void {
    if (this.#follower?.leaderEpoch === leaderEpoch && this.#follower.leaderId === leaderId) return;
    this.#endRole();
    const { log } = this;
    const highWatermark = this.#highWatermark;
    this.#follower = new FollowerRole({ host: this, log, leaderId, leaderEpoch, highWatermark });
    this.#owner.follow(this.#follower);
    this.changed();
  }

  #endRole(errorCode: number = ErrorCode.NOT_LEADER_OR_FOLLOWER): void {
    this.#leadTimer?.cancel();
    this.#leadTimer = null;
    if (this.#leader === null && this.#follower === null) return;
    this.#highWatermark = this.highWatermark;
    const leader = this.#leader;
    const follower = this.#follower;
    this.#leader = null;
    this.#follower = null;
    if (follower !== null) this.#owner.unfollow(follower);
    leader?.stop(errorCode);
    this.changed();
  }

  /** Takes effect with the next `applyImage` or `clusterChanged`, together with the rest of the image. */
  setConfig(config: PartitionConfig): void {
    const becomesDurable = config.flushPolicy === "durable" && this.#config.flushPolicy === "os";
    if (this.#leader !== null && isCopy(this.#config.mirror)) this.#leader.copiedEnd = this.#leader.log.end;
    this.#config = config;
    // Otherwise the high watermark would wait for the sync of the next append.
    if (becomesDurable && this.#offlineReason === null) this.#log?.requestSync();
  }

  /** Settings changed, or brokers were registered, fenced or unfenced. */
  clusterChanged(): void {
    this.#leader?.clusterChanged();
    this.abortCopiedTransactions();
  }

  /** Ends the role permanently: the replica was removed, or the broker stops. */
  stop(): void {
    this.#endRole();
  }

  // ---- For the roles and the log ----

  changed(): void {
    this.#log?.noteCommitted?.(this.highWatermark);
    this.#owner.highWatermarkMoved(this);
    if (this.#watchers.size > 0) this.context.notifications.add(this);
  }

  notifyWatchers(): void {
    for (const watcher of [...this.#watchers]) watcher();
  }

  scheduleLagCheck(): void {
    this.#owner.scheduleLagCheck(this);
  }

  /** Returns whether the next periodic check is needed. */
  checkLag(): boolean {
    if (this.#leader === null) return false;
    this.#leader.checkLag();
    return !this.#leader.state.isQuiet;
  }

  handleStorageError(error: unknown): boolean {
    if (!(error instanceof BrokerError) || error.code !== ErrorCode.KAFKA_STORAGE_ERROR) return false;
    if (error instanceof DiskFullError) return false;
    this.goOffline(error.message);
    return true;
  }

  goOffline(reason: string): void {
    if (this.#offlineReason !== null) return;
    this.#offlineReason = reason;
    this.#endRole(ErrorCode.KAFKA_STORAGE_ERROR);
    this.context.log.error({ ...this.id, reason }, "a partition is offline: its log directory failed");
    this.context.onEvent({ kind: "replica-offline", ...this.id, leaderEpoch: this.#leaderEpoch, reason });
    this.#owner.wentOffline(this);
    this.changed();
  }

  #durableMoved(): void {
    if (this.#leader !== null) this.#leader.durableMoved();
    else if (this.#follower !== null) this.#owner.followerDurable(this.#follower);
  }
}

function storageError({ topicName, partition }: TopicIdPartition, reason: string | null): BrokerError {
  return new BrokerError("KAFKA_STORAGE_ERROR", `${topicName}-${partition}: ${reason}`);
}
