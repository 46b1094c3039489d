// shell: the follower's end of the pull stream to one leader. It opens the stream and reopens it when it
// ends, sends changed positions once per event-loop turn, and passes incoming parts to their partitions.
//
// Each partition starts a new round on a new stream, so no response to an earlier request is used. The
// follower role handles epochs and logs.
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Random } from "../../base/ports/random.ts";
import type { RecordIntake } from "../../proto/broker-api.ts";
import type { PeerCaller, PeerStream, PullData, PullPositions } from "../../proto/peer/peer-api.ts";
import type { FollowerAction, FollowerRole } from "./follower-role.ts";
import { PartitionMap } from "./partition-map.ts";
import {
  pullHeartbeatMs,
  pullSilenceMaxMs,
  reconnectMaxMs,
  reconnectMinMs,
  retryPartitionMs,
  silenceMaxMs,
} from "./pull-pacing.ts";
import type { ReplicationMetrics } from "./replica-context.ts";

type Stream = PeerStream<PullPositions, PullData>;

export interface PullClientHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: ReplicationMetrics;
  readonly intake: RecordIntake | null;
  /**
   * A closed intake delays positions only until the first tick after this time, so that the follower stays in
   * sync.
   */
  readonly heldMsMax: number;
  connect(nodeId: number): PeerCaller;
  /** The peer address that a broker advertises; null if it is fenced or not registered. */
  peerAddressOf(nodeId: number): string | null;
  /** This broker, with its current epoch. */
  identity(): { nodeId: number; brokerEpoch: number };
}

/** After this many received bytes, an acknowledgement is sent even without positions. */
const acknowledgeBytes = limits.pullCreditBytesMin;

/** Longer than it takes to replace a leader that has died. */
const stalledAfterMs = 5_000;
const warnEveryMs = 60_000;

export class PullClient {
  readonly leaderId: number;
  readonly #host: PullClientHost;
  readonly #roles = new PartitionMap<FollowerRole>();
  /** Partitions whose positions are sent in this turn's message. */
  readonly #toReport = new Set<FollowerRole>();
  /** Partitions with records that are not on disk yet. They report after the sync, or at the next tick. */
  readonly #unsynced = new Set<FollowerRole>();
  /** Partitions that report when the intake opens, or at `#heldUntilMs`. */
  readonly #held = new Set<FollowerRole>();
  #heldUntilMs = 0;
  /** Roles that ended since the last message. */
  readonly #stopped = new Set<FollowerRole>();
  /** Partitions that start a new round when the retry timer fires. */
  readonly #retrying = new Set<FollowerRole>();
  #retryTimer: Timer | null = null;
  #stream: Stream | null = null;
  #reconnectTimer: Timer | null = null;
  #reconnectMs = reconnectMinMs;
  #isScheduled = false;
  #isClosed = false;
  #lastRound = 0;
  #receivedBytes = 0;
  #acknowledgedBytes = 0;
  #lastReceivedMs = 0;
  #lastSentMs = 0;
  /** When to warn if the leader has still sent nothing; null while its stream works. */
  #warnAtMs: number | null = null;
  #firstAttemptMs = 0;
  #lastFailure = "";

  constructor(host: PullClientHost, leaderId: number) {
    this.#host = host;
    this.leaderId = leaderId;
  }

  /** The most committed records that one of the partitions lacks. */
  get lagMax(): number {
    let most = 0;
    for (const role of this.#roles.values()) most = Math.max(most, role.lag);
    return most;
  }

  get isEmpty(): boolean {
    return this.#roles.size === 0;
  }

  /** True if partitions are waiting, and no attempt to open a stream has worked for a while. */
  get isStalled(): boolean {
    if (this.#warnAtMs === null || this.isEmpty) return false;
    return this.#host.clock.monotonicMs() - this.#firstAttemptMs >= stalledAfterMs;
  }

  // ---- Partitions ----

  add(role: FollowerRole): void {
    const { topicId, partition } = role.id;
    const previous = this.#roles.get(topicId, partition);
    if (previous !== undefined) this.#forget(previous);
    this.#roles.set(topicId, partition, role);
    if (this.#stream === null) this.#open();
    else this.#startRound(role);
  }

  remove(role: FollowerRole): void {
    const { topicId, partition } = role.id;
    if (this.#roles.get(topicId, partition) !== role) return;
    this.#roles.delete(topicId, partition);
    this.#forget(role);
    if (this.#stream === null) return;
    this.#stopped.add(role);
    this.#schedule();
  }

  #forget(role: FollowerRole): void {
    this.#toReport.delete(role);
    this.#unsynced.delete(role);
    this.#held.delete(role);
    this.#retrying.delete(role);
  }

  /** More of this partition is on disk. */
  durableMoved(role: FollowerRole): void {
    const { topicId, partition } = role.id;
    if (this.#stream === null || this.#roles.get(topicId, partition) !== role) return;
    if (!this.#retrying.has(role)) this.#report(role);
  }

  #startRound(role: FollowerRole): void {
    if (!role.isWritten) {
      this.#retryLater(role);
      return;
    }
    role.startRound(++this.#lastRound);
    this.#retrying.delete(role);
    this.#unsynced.delete(role);
    this.#toReport.add(role);
    this.#schedule();
  }

  #retryLater(role: FollowerRole): void {
    this.#forget(role);
    if (this.#roles.get(role.id.topicId, role.id.partition) !== role) return;
    // Parts that are still in flight must be ignored.
    role.startRound(++this.#lastRound);
    this.#retrying.add(role);
    const delayMs = retryPartitionMs * (0.5 + this.#host.random.float());
    this.#retryTimer ??= this.#host.clock.after(delayMs, () => {
      this.#retryTimer = null;
      for (const retrying of [...this.#retrying]) this.#startRound(retrying);
    });
  }

  // ---- The stream ----

  #open(): void {
    if (this.#isClosed || this.#stream !== null || this.#reconnectTimer !== null) return;
    if (this.#warnAtMs === null) {
      this.#firstAttemptMs = this.#host.clock.monotonicMs();
      this.#warnAtMs = this.#firstAttemptMs + limits.staleAddressMsMax;
      this.#lastFailure = "it does not answer";
    }
    let stream: Stream;
    try {
      stream = this.#host.connect(this.leaderId).openPull();
    } catch (error) {
      this.#host.log.debug({ leaderId: this.leaderId, error: String(error) }, "could not open a pull stream");
      this.#lastFailure = String(error);
      this.#openLater();
      return;
    }
    this.#stream = stream;
    this.#receivedBytes = 0;
    this.#acknowledgedBytes = 0;
    const nowMs = this.#host.clock.monotonicMs();
    this.#lastReceivedMs = nowMs;
    this.#lastSentMs = nowMs;
    stream.start({
      onMessage: (data) => {
        if (this.#stream === stream) this.#onData(data);
      },
      onClose: (error) => {
        if (this.#stream === stream) this.#onClose(error);
      },
    });
    if (this.#stream !== stream) return;
    for (const role of this.#roles.values()) this.#startRound(role);
  }

  #openLater(): void {
    if (this.#isClosed || this.#reconnectTimer !== null) return;
    const delayMs = this.#reconnectMs * (0.5 + this.#host.random.float());
    this.#reconnectMs = Math.min(this.#reconnectMs * 2, reconnectMaxMs);
    this.#reconnectTimer = this.#host.clock.after(delayMs, () => {
      this.#reconnectTimer = null;
      this.#open();
    });
  }

  #onClose(error: Error | null): void {
    this.#host.log.debug({ leaderId: this.leaderId, error: error?.message ?? null }, "a pull stream ended");
    this.#lastFailure = error?.message ?? "it closed the stream";
    this.#dropStream();
    this.#openLater();
  }

  #dropStream(): void {
    this.#stream = null;
    this.#toReport.clear();
    this.#unsynced.clear();
    this.#held.clear();
    this.#stopped.clear();
    this.#retrying.clear();
  }

  #closeStream(): void {
    const stream = this.#stream;
    if (stream === null) return;
    this.#dropStream();
    stream.close();
  }

  /**
   * This broker or the leader has registered again. The leader may be reachable now, or the stream may lead
   * to a process that is gone, and positions under the older broker epoch do not count.
   */
  reopen(): void {
    this.#warnAtMs = null;
    this.#reconnectMs = reconnectMinMs;
    this.#reconnectTimer?.cancel();
    this.#reconnectTimer = null;
    this.#closeStream();
    this.#open();
  }

  // ---- Messages ----

  #onData(data: PullData): void {
    this.#lastReceivedMs = this.#host.clock.monotonicMs();
    this.#reconnectMs = reconnectMinMs;
    this.#warnAtMs = null;
    let bytes = 0;
    for (const part of data.parts) {
      bytes += part.records.length;
      const role = this.#roles.get(part.topicId, part.partition);
      if (role !== undefined) this.#act(role, role.receive(part));
    }
    this.#receivedBytes += bytes;
    if (bytes > 0) this.#host.metrics.bytesFromLeaders.add(bytes);
    const unacknowledged = this.#receivedBytes - this.#acknowledgedBytes;
    if (unacknowledged >= acknowledgeBytes && this.#canAcknowledge) this.#schedule();
  }

  #act(role: FollowerRole, action: FollowerAction): void {
    if (action === "newRound") this.#startRound(role);
    else if (action === "retryLater") this.#retryLater(role);
    else if (action === "report") {
      const { end, writtenEnd, durableEnd } = role.log;
      const isSynced = (role.flushPolicy === "os" ? writtenEnd : durableEnd) === end;
      if (isSynced) this.#report(role);
      else this.#unsynced.add(role);
    }
  }

  /**
   * While this broker's producers wait for its disk, the leader's producers must wait too, or they would take
   * all of the disk's time. With `durable`, they have already waited for it.
   */
  #report(role: FollowerRole): void {
    if (this.#canAcknowledge || role.flushPolicy === "durable") {
      this.#toReport.add(role);
      this.#schedule();
      return;
    }
    if (this.#held.size === 0) this.#heldUntilMs = this.#host.clock.monotonicMs() + this.#host.heldMsMax;
    this.#held.add(role);
  }

  #reportHeld(): void {
    for (const role of this.#held) this.#toReport.add(role);
    this.#held.clear();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isClosed || this.#stream === null) return;
    this.#isScheduled = true;
    this.#host.clock.endOfTurn(() => {
      this.#isScheduled = false;
      this.#sendPositions();
    });
  }

  #sendPositions(): void {
    if (this.#stream === null) return;
    const positions: PullPositions["positions"] = [];
    // Stopped roles come first, because the same partition may have a new role in the same turn.
    for (const role of this.#stopped) positions.push(role.stopPosition());
    for (const role of this.#toReport) {
      this.#unsynced.delete(role);
      positions.push(role.position());
    }
    // Clearing allocates a new table, even for an empty set.
    if (this.#stopped.size > 0) this.#stopped.clear();
    this.#toReport.clear();
    const most = limits.pullPositionsPerMessageMax;
    // A message is sent even without positions, as a heartbeat or an acknowledgement.
    for (let at = 0; at === 0 || at < positions.length; at += most) {
      this.#send(positions.length <= most ? positions : positions.slice(at, at + most));
    }
  }

  #send(positions: PullPositions["positions"]): void {
    if (this.#canAcknowledge) this.#acknowledgedBytes = this.#receivedBytes;
    this.#lastSentMs = this.#host.clock.monotonicMs();
    this.#stream?.send({ ...this.#host.identity(), receivedBytes: this.#acknowledgedBytes, positions });
  }

  /** While the intake is closed, received bytes stay unacknowledged. The leader then stops at its credit. */
  get #canAcknowledge(): boolean {
    return this.#host.intake?.isClosed !== true;
  }

  /** Producers may close the intake again in the same turn, and the leader should not starve. */
  intakeOpened(): void {
    if (this.#receivedBytes === this.#acknowledgedBytes && this.#held.size === 0) return;
    this.#reportHeld();
    this.#acknowledgedBytes = this.#receivedBytes;
    this.#schedule();
  }

  // ---- Time ----

  /** Called periodically: reports unsynced positions, sends a heartbeat, and replaces a silent stream. */
  tick(nowMs: number): void {
    if (this.#warnAtMs !== null && nowMs >= this.#warnAtMs) this.#warnUnreachable(nowMs);
    if (this.#stream === null) return;
    if (this.#isDead(nowMs - this.#lastReceivedMs)) {
      this.#host.log.info({ leaderId: this.leaderId }, "a pull stream was silent for too long: reopening it");
      this.#closeStream();
      this.#openLater();
      return;
    }
    for (const role of this.#unsynced) this.#report(role);
    this.#unsynced.clear();
    if (nowMs >= this.#heldUntilMs) this.#reportHeld();
    if (this.#toReport.size > 0 || nowMs - this.#lastSentMs >= pullHeartbeatMs) this.#schedule();
  }

  #warnUnreachable(nowMs: number): void {
    const { leaderId } = this;
    const address = this.#host.peerAddressOf(leaderId);
    if (address === null || this.isEmpty) return;
    this.#warnAtMs = nowMs + warnEveryMs;
    this.#host.log.warn(
      { leaderId, address, partitions: this.#roles.size, error: this.#lastFailure },
      `cannot replicate from broker ${leaderId} at ${address}. If that broker is running, check the ` +
        "network, and set its ottla.peer.advertised.listener to an address that the other brokers can reach",
    );
  }

  #isDead(silentMs: number): boolean {
    if (silentMs <= pullSilenceMaxMs) return false;
    let batchBytesMax = 0;
    for (const role of this.#roles.values()) batchBytesMax = Math.max(batchBytesMax, role.batchBytesMax);
    return silentMs > silenceMaxMs(batchBytesMax);
  }

  close(): void {
    this.#isClosed = true;
    this.#reconnectTimer?.cancel();
    this.#retryTimer?.cancel();
    this.#closeStream();
    this.#roles.clear();
  }
}
