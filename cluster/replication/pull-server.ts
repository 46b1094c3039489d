// shell: the leader's end of one follower's pull stream, for all partitions that the follower replicates from
// this broker. Positions arrive, records leave, in one message per event-loop turn, shared fairly between
// partitions and within the credit that the follower's acknowledgements give.
//
// A position counts for the ISR only after the follower's log was found to agree with the leader's
// epochs in this round, and only under the follower's registered broker epoch.
import { limits } from "../../base/limits.ts";
import type { MemoryBudget } from "../../base/memory-budget.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Uuid } from "../../base/uuid.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type {
  PeerStream,
  PullData,
  PullPart,
  PullPosition,
  PullPositions,
} from "../../proto/peer/peer-api.ts";
import { checkPosition } from "./epoch-divergence.ts";
import type { LeaderRole } from "./leader-role.ts";
import type { Partition } from "./partition.ts";
import { PartitionMap } from "./partition-map.ts";
import { type MessageBuffer, PartitionSender, partWithoutRecords } from "./partition-sender.ts";
import {
  awaitedOffsetsDelayMs,
  type CatchUpThrottle,
  lingerMs,
  offsetsDelayMs,
  PullFlow,
  pullHeartbeatMs,
  pullSilenceMaxMs,
} from "./pull-pacing.ts";
import type { BrokerStatus } from "./remote-replica.ts";
import type { ReplicationMetrics } from "./replica-context.ts";

interface PullServerHost {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ReplicationMetrics;
  readonly throttle: CatchUpThrottle;
  readonly memory: MemoryBudget | undefined;
  readonly buffer: MessageBuffer;
  partition(topicId: Uuid, partition: number): Partition | undefined;
  brokerStatus(nodeId: number): BrokerStatus;
  /** Called when the first message has identified the follower. Its earlier stream must then be closed. */
  identified(server: PullServer): void;
  closed(server: PullServer): void;
}

export class PullServer {
  readonly #host: PullServerHost;
  readonly #stream: PeerStream<PullData, PullPositions>;
  #nodeId = -1;
  #brokerEpoch = -1;
  readonly #senders = new PartitionMap<PartitionSender>();
  /**
   * Positions whose leader epoch or topic this broker does not know yet. They are rechecked after each image.
   */
  readonly #early = new PartitionMap<PullPosition>();
  /** Rounds that ended with an error. The follower may have sent more positions before it read the error. */
  readonly #endedRounds = new PartitionMap<Pick<PullPosition, "topicId" | "partition" | "round">>();
  /** Senders that may have something to send, in their order. */
  readonly #ready = new Set<PartitionSender>();
  /** Senders that the throttle delays. */
  readonly #throttled = new Set<PartitionSender>();
  #throttleTimer: Timer | null = null;
  /** Senders that have only a new high watermark or log start, which can wait for records. */
  readonly #offsetsOnly = new Set<PartitionSender>();
  #offsetsTimer: Timer | null = null;
  #areOffsetsAwaited = false;
  #areOffsetsDue = false;
  #replies: PullPart[] = [];
  readonly #flow: PullFlow;
  #lingerTimer: Timer | null = null;
  #isScheduled = false;
  #isClosed = false;
  #lastReceivedMs: number;
  #lastSentMs: number;

  constructor(host: PullServerHost, stream: PeerStream<PullData, PullPositions>) {
    this.#host = host;
    this.#stream = stream;
    this.#flow = new PullFlow(host.memory);
    const nowMs = host.clock.monotonicMs();
    this.#lastReceivedMs = nowMs;
    this.#lastSentMs = nowMs;
    stream.start({
      onMessage: (message) => this.#onMessage(message),
      onClose: () => this.close(),
    });
  }

  /** Broker id of the follower; -1 before its first message. */
  get nodeId(): number {
    return this.#nodeId;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const sender of this.#senders.values()) {
      sender.detach();
      sender.role.disconnect(this.#nodeId);
    }
    this.#senders.clear();
    this.#early.clear();
    this.#ready.clear();
    this.#throttled.clear();
    this.#throttleTimer?.cancel();
    this.#offsetsOnly.clear();
    this.#offsetsTimer?.cancel();
    this.#lingerTimer?.cancel();
    this.#replies = [];
    this.#flow.memory.close();
    this.#stream.close();
    this.#host.closed(this);
  }

  // ---- Positions ----

  #onMessage(message: PullPositions): void {
    if (this.#isClosed) return;
    this.#lastReceivedMs = this.#host.clock.monotonicMs();
    const isFirst = this.#nodeId < 0;
    this.#nodeId = message.nodeId;
    this.#brokerEpoch = message.brokerEpoch;
    this.#flow.acknowledged(message.receivedBytes);
    if (this.#isStale()) {
      this.close();
      return;
    }
    if (isFirst) this.#host.identified(this);
    for (const position of message.positions) {
      this.#onPosition(position);
      if (this.#isClosed) return;
    }
    this.#schedule();
  }

  /** True if the follower has registered again since then, so the stream belongs to a dead process. */
  #isStale(): boolean {
    const registered = this.#host.brokerStatus(this.#nodeId).epoch;
    if (this.#nodeId < 0 || this.#brokerEpoch >= registered) return false;
    const fields = { nodeId: this.#nodeId, brokerEpoch: this.#brokerEpoch, registered };
    this.#host.log.info(fields, "closing a pull stream from a stale registration");
    return true;
  }

  #onPosition(position: PullPosition): void {
    const { topicId, partition } = position;
    const sender = this.#senders.get(topicId, partition);
    if (sender !== undefined && sender.round === position.round && !position.stop) {
      this.#report(sender, position);
      return;
    }
    if (position.round === this.#endedRounds.get(topicId, partition)?.round) return;
    this.#endedRounds.delete(topicId, partition);
    this.#remove(topicId, partition);
    if (!position.stop) this.#startRound(position);
  }

  #report({ role, directoryId, nextOffset }: PartitionSender, position: PullPosition): void {
    const { readOffset, durableOffset, logStartOffset } = position;
    if (readOffset > nextOffset || durableOffset > readOffset) {
      const fields = { nodeId: this.#nodeId, ...position, sent: nextOffset };
      this.#host.log.error(fields, "a follower reported more than it was sent; closing its pull stream");
      this.close();
      return;
    }
    const brokerEpoch = this.#brokerEpoch;
    role.report(this.#nodeId, { brokerEpoch, directoryId, readOffset, durableOffset, logStartOffset });
  }

  #startRound(position: PullPosition): void {
    const { topicId, leaderEpoch } = position;
    const partition = this.#host.partition(topicId, position.partition);
    if (partition === undefined || leaderEpoch > partition.leaderEpoch) {
      this.#keepEarly(position);
      return;
    }
    const role = partition.leaderRole;
    if (role === null || leaderEpoch < partition.leaderEpoch) {
      const isFenced = leaderEpoch < partition.leaderEpoch;
      const errorCode = isFenced ? ErrorCode.FENCED_LEADER_EPOCH : partition.notLeaderCode;
      this.#reply(partWithoutRecords(position, { errorCode, highWatermark: -1, logStartOffset: -1 }));
      return;
    }
    if (!role.state.isFollower(this.#nodeId)) {
      this.#keepEarly(position);
      return;
    }
    const check = checkPosition(role.log, position.readOffset, position.lastEpoch);
    const follower = { nodeId: this.#nodeId, brokerEpoch: this.#brokerEpoch };
    if (check.kind === "agrees" && role.admit(follower, position)) {
      this.#startSending(role, position);
      return;
    }
    // A follower that was not admitted starts again at the log start, like one that is out of range.
    const isOutOfRange = check.kind !== "diverges";
    this.#reply(
      partWithoutRecords(position, {
        errorCode: isOutOfRange ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NONE,
        highWatermark: role.state.highWatermark,
        logStartOffset: role.log.startOffset,
        divergingEpoch: isOutOfRange ? -1 : check.epoch,
        divergingEnd: isOutOfRange ? role.log.end : check.end,
        purgedEnd: check.kind === "agrees" ? role.log.purges.end : 0,
      }),
    );
  }

  #keepEarly(position: PullPosition): void {
    if (this.#early.size < limits.partitionsPerBrokerMax)
      this.#early.set(position.topicId, position.partition, position);
  }

  #startSending(role: LeaderRole, position: PullPosition): void {
    const sender = new PartitionSender({
      role,
      position,
      wake: (woken, bytes) => {
        this.#flow.addWaiting(bytes);
        if (bytes > 0 || !this.#delayOffsets(woken)) this.#makeReady(woken);
      },
      ended: ({ topicId, partition }) => this.#remove(topicId, partition),
    });
    this.#senders.set(position.topicId, position.partition, sender);
    this.#flow.addWaiting(Number.POSITIVE_INFINITY);
    this.#makeReady(sender);
    this.#report(sender, position);
  }

  #remove(topicId: Uuid, partition: number): void {
    this.#early.delete(topicId, partition);
    const sender = this.#senders.delete(topicId, partition);
    if (sender === undefined) return;
    sender.detach();
    this.#ready.delete(sender);
    this.#throttled.delete(sender);
    this.#offsetsOnly.delete(sender);
  }

  /**
   * This broker may now lead the partitions of early positions, and the stream may belong to a stale
   * registration.
   */
  imageChanged(): void {
    if (this.#isClosed) return;
    if (this.#isStale()) {
      this.close();
      return;
    }
    for (const { topicId, partition } of this.#endedRounds.values())
      if (this.#host.partition(topicId, partition) === undefined)
        this.#endedRounds.delete(topicId, partition);
    for (const position of [...this.#early.values()]) {
      const partition = this.#host.partition(position.topicId, position.partition);
      if (partition === undefined || partition.leaderEpoch < position.leaderEpoch) continue;
      this.#early.delete(position.topicId, position.partition);
      this.#startRound(position);
    }
  }

  // ---- Messages ----

  #reply(part: PullPart): void {
    this.#replies.push(part);
    this.#schedule();
  }

  #makeReady(sender: PartitionSender): void {
    this.#ready.add(sender);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isClosed) return;
    if (this.#replies.length === 0 && (this.#ready.size === 0 || this.#flow.credit <= 0)) return;
    if (this.#lingers()) return;
    this.#isScheduled = true;
    this.#host.clock.endOfTurn(() => this.#send());
  }

  /** True if small appends wait for more of them; a timer then ends the wait. */
  #lingers(): boolean {
    const { clock } = this.#host;
    if (this.#replies.length > 0 || !this.#flow.shouldLinger(clock.monotonicMs())) return false;
    this.#lingerTimer ??= clock.after(lingerMs, () => {
      this.#lingerTimer = null;
      this.#schedule();
    });
    return true;
  }

  #send(): void {
    this.#isScheduled = false;
    if (this.#isClosed) return;
    // `send` encodes the message before it returns, so the buffer is free again.
    this.#host.buffer.clear();
    const parts = this.#replies.splice(0, limits.pullPartsPerMessageMax);
    this.#addRecords(parts);
    if (parts.length > 0) {
      this.#stream.send({ parts });
      this.#lastSentMs = this.#host.clock.monotonicMs();
    }
    this.#schedule();
  }

  /** Takes records of the ready partitions in turn, until the message is full or the credit is used up. */
  #addRecords(parts: PullPart[]): void {
    let bytesLeft = Math.min(limits.pullMessageBytesTarget, this.#flow.credit);
    let bytes = 0;
    let turns = this.#ready.size;
    const isOnlyOne = turns === 1;
    const nowMs = this.#host.clock.monotonicMs();
    while (turns-- > 0 && bytesLeft > 0 && parts.length < limits.pullPartsPerMessageMax) {
      const sender = this.#ready.values().next().value;
      // A read that finds its log directory failed also ends the senders of other partitions there.
      if (sender === undefined) break;
      if (this.#delayOffsets(sender)) continue;
      const isCatchingUp = sender.isCatchingUp(this.#nodeId, nowMs);
      if (isCatchingUp && this.#throttle(sender)) continue;
      const normalMax = isOnlyOne ? bytesLeft : limits.pullPartBytesShare;
      const maxBytes = Math.min(bytesLeft, isCatchingUp ? limits.catchUpMessageBytes : normalMax);
      if (sender.isLoading(maxBytes)) {
        this.#ready.delete(sender);
        continue;
      }
      const part = sender.next(maxBytes, bytes === 0, this.#host.buffer);
      if (this.#isClosed) return;
      if (part !== null) {
        parts.push(part);
        bytes += part.records.length;
        bytesLeft -= part.records.length;
        if (isCatchingUp) this.#host.throttle.sent(part.records.length);
      }
      if (
        part !== null &&
        part.errorCode !== 0 &&
        part.errorCode !== ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE
      ) {
        const { topicId, partition, round } = sender;
        this.#remove(topicId, partition);
        this.#endedRounds.set(topicId, partition, { topicId, partition, round });
        continue;
      }
      // The next batch does not fit: the sender stays first, and the next message begins with the whole
      // batch.
      if (sender.hasRecords && (part === null || part.records.length === 0)) break;
      this.#ready.delete(sender);
      if (sender.hasRecords) this.#ready.add(sender);
    }
    this.#areOffsetsDue = false;
    this.#flow.sent(bytes, { isAll: this.#ready.size === 0, nowMs: this.#host.clock.monotonicMs() });
    if (bytes > 0) this.#host.metrics.bytesSentToFollowers.add(bytes);
  }

  /** True if the sender has no records, and its offsets can wait. */
  #delayOffsets(sender: PartitionSender): boolean {
    if (sender.hasRecords || this.#areOffsetsDue) {
      this.#offsetsOnly.delete(sender);
      return false;
    }
    this.#ready.delete(sender);
    this.#offsetsOnly.add(sender);
    if (this.#offsetsTimer === null || (!this.#areOffsetsAwaited && sender.areOffsetsAwaited))
      this.#sendOffsetsLater(sender.areOffsetsAwaited);
    return true;
  }

  #sendOffsetsLater(areAwaited: boolean): void {
    this.#areOffsetsAwaited = areAwaited;
    this.#offsetsTimer?.cancel();
    this.#offsetsTimer = this.#host.clock.after(areAwaited ? awaitedOffsetsDelayMs : offsetsDelayMs, () => {
      this.#offsetsTimer = null;
      this.#areOffsetsDue = this.#offsetsOnly.size > 0;
      for (const waiting of this.#offsetsOnly) this.#ready.add(waiting);
      this.#schedule();
    });
  }

  /** True if the throttle delays the sender. */
  #throttle(sender: PartitionSender): boolean {
    const { clock, throttle } = this.#host;
    const delayMs = throttle.delayMs(clock.monotonicMs());
    if (delayMs <= 0) return false;
    this.#ready.delete(sender);
    this.#throttled.add(sender);
    // The operator may raise the limit meanwhile.
    this.#throttleTimer ??= clock.after(Math.min(delayMs, pullHeartbeatMs), () => {
      this.#throttleTimer = null;
      for (const waiting of this.#throttled) this.#ready.add(waiting);
      this.#throttled.clear();
      this.#schedule();
    });
    return true;
  }

  /** Called periodically: sends a heartbeat, and closes a silent stream. */
  tick(nowMs: number): void {
    if (this.#isClosed) return;
    if (nowMs - this.#lastReceivedMs > pullSilenceMaxMs) {
      this.close();
      return;
    }
    if (nowMs - this.#lastSentMs < pullHeartbeatMs) return;
    this.#lastSentMs = nowMs;
    this.#stream.send({ parts: [] });
  }
}
