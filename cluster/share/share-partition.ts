// shell: one share-partition during one leadership. It connects the window to the log, the coordinator and
// the dead-letter topic. Once it has ended, all its locks are void, and the next fetch loads a new one.
//
// Ottla's members can reclaim their locks from that one, or after a lost connection. Their records are kept
// from other members for a few seconds, and the stored state tells the next leader which those are.
import { sleep } from "../../base/with-timeout.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { type FailingRecords, suggestsOutage } from "../../proto/failing-records.ts";
import type { ShareState, ShareSyncResult } from "../../proto/peer/peer-api.ts";
import { acknowledgeType } from "../../proto/share.ts";
import { newShareState, unknown } from "../coordinator/share/states.ts";
import {
  hasShareExtensions,
  type ShareGroupSettings,
  shareGroupSettings,
} from "../metadata/group-configs.ts";
import type { Isolation } from "../replication/partition-reads.ts";
import { NotLoadedError } from "../replication/remote-log.ts";
import { writeDeadLetters } from "./dead-letters.ts";
import { type DeliveryRead, DeliveryReader } from "./delivery-reader.ts";
import type { ShareContext, SharedReplica } from "./deps.ts";
import { Selection, type SelectionLimits } from "./selection.ts";
import type { StateSync, Synced } from "./state-sync.ts";
import {
  type Acknowledgement,
  DeliveryWindow,
  handBack,
  hasFailed,
  type Lock,
  rangeState,
  type Span,
  sizeOf,
  unknownMember,
} from "./window.ts";

/** An unchanged state is sent this often, to learn whether an operator or another leader has replaced it. */
const confirmMs = 5_000;
/** A busy window is full again and again. It is a problem only if its start stands still for this long. */
const stuckMs = 10_000;
const idleMsMax = 30_000;
const retryMs = 500;
const warningIntervalMs = 60_000;
const baseBytes = 1_024;
const rangeBytes = 160;
/** How long a member has to reclaim its records. It is less after a closed connection: usually a crash. */
const reclaimMs = { disconnected: 2_000, reserved: 5_000 };
/** A delivery alone causes a write to the coordinator at most this often. */
const heldStoreMs = 100;

export type Member = Pick<Lock, "memberId" | "canReclaim">;

/** Records, with the epochs under which they were delivered. */
export interface Claim extends Span {
  readonly stateEpoch: number;
  readonly logEpoch: number;
}

export interface Delivery {
  readonly selection: Selection;
  readonly records: Uint8Array;
  /** True if offsets without deliverable records were passed, so that another read gets further. */
  readonly hasSkipped: boolean;
  /** True if the selection wanted further records, which exist but were not read. */
  readonly isCutShort: boolean;
}

export class SharePartition implements Synced {
  readonly replica: SharedReplica;
  /** Shared by the topic's partitions that this broker leads for the group. */
  readonly failing: FailingRecords;
  /** Records that were deleted before they were finished, and that no member has been told of. */
  unreportedCount = 0;
  readonly #context: ShareContext;
  readonly #sync: StateSync;
  readonly #reader: DeliveryReader;
  readonly #watchers = new Set<() => void>();
  readonly #warnedMs = new Map<string, number>();
  /** The epochs of the state, and its version at the window's revision 0. */
  #base: ShareState;
  /** Null until the state is loaded. */
  #window: DeliveryWindow | null = null;
  #storedVersion = unknown;
  /** Nothing is delivered before this version is stored, or a new leader could choose a later start. */
  #initialVersion = 0;
  #loadError: BrokerError | null = null;
  /** A lookup by time in tiered storage takes several attempts, which must all ask for the same time. */
  #firstLoadMs: number | null = null;
  #endError: BrokerError | null = null;
  #waiters: { readonly version: number; readonly settle: (error: BrokerError | null) => void }[] = [];
  #isArchiving = false;
  #deadLetterFailure = "";
  #usedMs: number;
  #start = { offset: unknown, sinceMs: 0 };
  #nextSyncMs = Number.POSITIVE_INFINITY;
  /** The version at the last delivery that can be reclaimed, and when one was last stored on its own. */
  readonly #held = { version: unknown, storedMs: Number.NEGATIVE_INFINITY };
  #success: { readonly memberId: string; readonly atMs: number } | null = null;
  #bytes = 0;
  #delayedBytes = 0;

  constructor(replica: SharedReplica, sync: StateSync, context: ShareContext, failing: FailingRecords) {
    this.replica = replica;
    this.failing = failing;
    this.#sync = sync;
    this.#context = context;
    this.#reader = new DeliveryReader(replica, context);
    this.#base = { ...newShareState(replica.id, unknown, unknown), leaderEpoch: replica.leaderEpoch };
    this.#usedMs = context.pacedMs();
    this.#setBytes(baseBytes, 0);
    sync.request(this);
  }

  get window(): DeliveryWindow | null {
    return this.#storedVersion < this.#initialVersion ? null : this.#window;
  }

  get stateEpoch(): number {
    return this.#base.stateEpoch;
  }

  get isCurrent(): boolean {
    const { isLeader, leaderEpoch } = this.replica;
    // A reassignment raises the epoch too. No other leader fits between two consecutive ones, so locks stay.
    if (isLeader && leaderEpoch === this.#base.leaderEpoch + 1)
      this.#base = { ...this.#base, leaderEpoch, logEpoch: leaderEpoch };
    return this.#endError === null && isLeader && leaderEpoch === this.#base.leaderEpoch;
  }

  /** Why there is no window yet; null while the first attempt to load it is in progress. */
  get loadError(): BrokerError | null {
    const { failure } = this.#sync;
    return failure === "" ? this.#loadError : new BrokerError("OFFSET_NOT_AVAILABLE", failure);
  }

  /** Why records wait although workers may be free; empty if nothing is wrong. */
  get problem(): string {
    const { window } = this;
    const failure = this.#sync.failure || this.#deadLetterFailure;
    if (failure !== "" || window === null || window.end >= this.#readableEnd || this.#hasUndelayed)
      return failure;
    const isNarrow = window.end - window.undelayedStart < this.#settings.recordLocksMax;
    if (window.delayed.size > 0 && isNarrow) {
      const remedy = window.isFull(Infinity) ? "add partitions" : "raise ottla.memory.budget.bytes";
      return (
        `${window.delayed.size} failed or postponed jobs fill the window, so newer jobs wait in the log; ` +
        `fix what makes them fail, or ${remedy}`
      );
    }
    const isStuck = this.#context.pacedMs() - this.#start.sinceMs >= stuckMs;
    if (!isStuck || isNarrow) return "";
    return (
      `the window is full until offset ${window.undelayedStart} is finished; shorten the longest jobs, or ` +
      "raise share.partition.max.record.locks"
    );
  }

  get #settings(): ShareGroupSettings {
    return shareGroupSettings(this.#context.image(), this.#sync.groupId, this.#context.settings);
  }

  get #isolation(): Isolation {
    return this.#settings.readCommitted ? "readCommitted" : "readUncommitted";
  }

  get #readableEnd(): number {
    return this.#settings.readCommitted ? this.replica.lastStableOffset : this.replica.highWatermark;
  }

  /** Without memory, a window takes one batch at a time, and none if its delayed records have their part. */
  get #spanMax(): number {
    const { lacksMemory, delays } = this.#context;
    const bytesMax = delays.hold.share.bytes / 2;
    // Groups get equal parts, so that one with many partitions cannot shrink the others'.
    const parts = delays.windows.size * (delays.windows.get(this.#sync.groupId) ?? 0);
    if (delays.hold.bytes >= bytesMax && this.#delayedBytes * parts >= bytesMax) return 0;
    return lacksMemory() ? 1 : this.#settings.recordLocksMax;
  }

  // ---- Members ----

  get hasRecords(): boolean {
    if (this.#hasUndelayed) return true;
    const delayed = this.window?.delayed;
    return delayed !== undefined && delayed.size > 0 && delayed.nextDueMs <= this.#context.clock.wallMs();
  }

  /** Approximately how many records wait for a member. */
  get backlog(): number {
    const { window } = this;
    return window === null ? 0 : window.waitingCount + Math.max(0, this.#readableEnd - window.end);
  }

  get #hasUndelayed(): boolean {
    const { window } = this;
    if (window === null) return false;
    const next = window.availableFrom(0)?.first ?? (window.isFull(this.#spanMax) ? null : window.end);
    return next !== null && next < this.#readableEnd;
  }

  /** How long ago a record last succeeded, if that was in another member; otherwise -1. */
  otherSuccessMs(memberId: string): number {
    if (this.#success === null || this.#success.memberId === memberId) return unknown;
    return Math.ceil(this.#context.clock.monotonicMs() - this.#success.atMs);
  }

  touch(): void {
    this.#usedMs = this.#context.pacedMs();
  }

  /** Calls `listener` when a fetch may get another result than before. */
  watch(listener: () => void): () => void {
    const stop = this.replica.watch(() => {
      if (!this.isCurrent || this.hasRecords) listener();
    });
    this.#watchers.add(listener);
    return () => {
      stop();
      this.#watchers.delete(listener);
    };
  }

  /** Requires `hasRecords`. To deliver the result, call `acquire` in the same turn. Throws BrokerError. */
  select(wanted: Pick<SelectionLimits, "recordsMax" | "isExact">, read: DeliveryRead): Delivery {
    const window = this.#window!;
    if (window.delayed.size > 0)
      window.resume(this.#context.clock.wallMs(), wanted.recordsMax, this.#hasUndelayed);
    const { revision } = window;
    this.#skipDeleted(window);
    const attemptsMax = this.#settings.deliveryCountLimit;
    const selection = new Selection(window, { ...wanted, spanMax: this.#spanMax, attemptsMax });
    const end = this.#readableEnd;
    const records = this.#reader.read(selection, { end, isolation: this.#isolation }, read);
    const hasSkipped = window.revision !== revision;
    // Otherwise the acknowledgements will store what was skipped.
    if (hasSkipped && selection.count === 0) this.#sync.request(this);
    return { selection, records, hasSkipped, isCutShort: (selection.next ?? end) < end };
  }

  /** Returns a function that takes the delivery back, if it cannot be sent. */
  acquire({ spans, count }: Selection, member: Member): () => void {
    const lock = this.#newLock(member);
    this.#window!.acquire(spans, lock);
    this.#context.count("delivered", count);
    this.#measure();
    if (member.canReclaim) this.#held.version = this.#version;
    this.#storeHeld();
    return () => this.#window!.takeBack(lock);
  }

  /** No delivery waits for this. If the leader changes first, the records go to whoever asks first. */
  #storeHeld(): void {
    const nowMs = this.#context.pacedMs();
    if (this.#held.version !== this.#version || nowMs - this.#held.storedMs < heldStoreMs) return;
    this.#held.storedMs = nowMs;
    this.#window!.touch();
    this.#sync.request(this);
  }

  /** Requires a window, and ascending claims. Returns the records that the member now holds. */
  reclaim(claims: readonly Claim[], member: Member): Span[] {
    if (!member.canReclaim || !this.#settings.renewEnabled) return [];
    const valid = claims.flatMap(({ first, last, stateEpoch, logEpoch }) => {
      const { end } = this.replica.endOfEpoch({ leaderEpoch: logEpoch });
      return stateEpoch === this.stateEpoch && first < end ? [{ first, last: Math.min(last, end - 1) }] : [];
    });
    const granted = this.#window!.reclaim(valid, this.#newLock(member));
    this.#changed();
    return granted;
  }

  /** Requires a window. The result must not be confirmed before `whenStored`. Throws BrokerError. */
  acknowledge(acknowledgements: readonly Acknowledgement[], member: Member): void {
    const { deliveryCountLimit, renewEnabled } = this.#settings;
    if (!renewEnabled && acknowledgements.some(({ type }) => type === acknowledgeType.renew))
      throw new BrokerError("INVALID_RECORD_STATE", "the group has share.renew.acknowledge.enable=false");
    const { start } = this.#window!;
    this.#window!.acknowledge(acknowledgements, this.#newLock(member), deliveryCountLimit);
    const nowMs = this.#context.clock.monotonicMs();
    for (const { first, last, type, isFailure, history } of acknowledgements) {
      if (isFailure && history && suggestsOutage(history.failures, history.sparedFailures))
        this.failing.failed(`${this.replica.id.partition} ${first}`, nowMs);
      else if (type === acknowledgeType.accept && !isFailure) {
        this.failing.succeeded();
        this.#success = { memberId: member.memberId, atMs: nowMs };
      }
      const count = last + 1 - Math.max(first, start);
      if (type === acknowledgeType.accept) this.#context.count("accepted", count);
      if (type === acknowledgeType.release || type === handBack) this.#context.count("released", count);
    }
    this.#changed();
  }

  sessionEnded(memberId: string): void {
    const deadlineMs = this.#sync.lockTimeMs + reclaimMs.disconnected;
    this.#window?.relock(memberId, (lock) => ({ ...lock, deadlineMs, isOrphan: true }));
    const count = this.#window?.release(
      (lock) => lock.memberId === memberId && !lock.canReclaim,
      this.#settings.deliveryCountLimit,
    );
    if (!count) return;
    this.#context.count("released", count);
    this.#changed();
  }

  /** The member is alive. What it does not reclaim was in a response that never reached it. */
  sessionOpened(memberId: string): void {
    this.#window?.relock(memberId, () => this.#reservationFor(memberId));
  }

  extendLocks(memberId: string, busyMs: number): void {
    const deadlineMs = this.#sync.lockTimeMs + busyMs + this.#settings.lockDurationMs;
    if (this.#settings.renewEnabled)
      this.#window?.relock(memberId, (lock) => (lock.isOrphan ? lock : { ...lock, deadlineMs }));
  }

  #newLock(member: Member): Lock {
    return { ...member, deadlineMs: this.#sync.lockTimeMs + this.#settings.lockDurationMs };
  }

  #reservationFor(memberId: string): Lock {
    const deadlineMs = this.#sync.lockTimeMs + reclaimMs.reserved;
    return { memberId, deadlineMs, canReclaim: true, isOrphan: true, isExcused: true };
  }

  #skipDeleted(window: DeliveryWindow): void {
    const records = window.skipDeleted(this.replica.logStartOffset);
    if (records === 0) return;
    this.unreportedCount += records;
    this.#context.count("removed", records);
    this.#warn({ records }, "records were deleted before a share group finished them; raise the retention");
  }

  #changed(): void {
    const { ranges } = this.#window!;
    if (!this.#isArchiving && ranges.some(hasFailed)) void this.#archiveFailed(this.#window!);
    this.#measure();
    if (this.#version > this.#storedVersion) this.#sync.request(this);
    if (this.#watchers.size > 0 && this.hasRecords) this.#notify();
  }

  #notify(): void {
    for (const watcher of this.#watchers) watcher();
  }

  // ---- Loading and storing ----

  get #version(): number {
    return this.#base.version + (this.#window?.revision ?? 0);
  }

  /** Resolves with null once all changes so far are stored, or with the reason why they may never be. */
  whenStored(): Promise<BrokerError | null> {
    const version = this.#version;
    if (this.#endError !== null || version <= this.#storedVersion) return Promise.resolve(this.#endError);
    return new Promise((settle) => this.#waiters.push({ version, settle }));
  }

  toSync(): ShareState | null {
    if (!this.isCurrent) return null;
    const snapshot = this.#window?.snapshot(this.#storedVersion - this.#base.version);
    return { ...this.#base, ...snapshot, version: this.#version };
  }

  synced(sent: ShareState, { errorCode, errorMessage, loaded }: ShareSyncResult): void {
    if (this.#endError !== null) return;
    const error = errorCode === ErrorCode.NONE ? null : BrokerError.fromCode(errorCode, errorMessage);
    const wasLoading = this.window === null;
    if (sent.stateEpoch !== unknown) {
      if (error === null) this.#storedVersion = sent.version;
      else this.end(error);
      if (sent.pages.length > 0) this.#base = { ...this.#base, baseVersion: sent.version };
    } else if (this.isCurrent) this.#loadError = error ?? this.#load(loaded[0]!);
    if (wasLoading) this.#notify();
    this.#nextSyncMs = this.#context.pacedMs() + (this.#window === null ? retryMs : confirmMs);
    for (const { version, settle } of this.#waiters) if (version <= this.#storedVersion) settle(null);
    this.#waiters = this.#waiters.filter(({ version }) => version > this.#storedVersion);
  }

  #load(state: ShareState): BrokerError | null {
    const { logEpoch, leaderEpoch, version } = state;
    try {
      const end = state.end === unknown ? this.#initialOffset() : state.end;
      // After an unclean election, new records can have offsets that the group has already finished.
      const isInherited = logEpoch !== unknown && logEpoch < leaderEpoch;
      const validEnd = isInherited ? this.replica.endOfEpoch({ leaderEpoch: logEpoch }).end : end;
      if (validEnd < end) this.#warn({ from: end, to: validEnd }, "a share group follows a truncated log");
      const reservation = hasShareExtensions(this.#context.image())
        ? this.#reservationFor(unknownMember)
        : null;
      this.#window = new DeliveryWindow({ ...state, end }, { validEnd, reservation });
    } catch (error) {
      if (error instanceof NotLoadedError && !error.hasFailed) {
        error.watch(() => this.#sync.request(this));
        return null;
      }
      if (error instanceof BrokerError) return error;
      throw error;
    }
    const isChanged = this.#window.end !== state.end;
    this.#base = {
      ...state,
      ranges: [],
      pages: [],
      baseVersion: state.pages.length > 0 ? version : 0,
      logEpoch: leaderEpoch,
      version: version + Number(isChanged),
    };
    const skipped = state.end === unknown ? this.#window.end - this.replica.logStartOffset : 0;
    if (skipped > 0)
      this.#warn(
        { records: skipped },
        "a share group starts after existing records; see share.auto.offset.reset",
      );
    // `whenStored` may have been called before the load, and must then wait for the initial offset.
    this.#waiters = this.#waiters.map(({ settle }) => ({ settle, version: this.#version }));
    this.#storedVersion = version;
    this.#initialVersion = this.#version;
    this.#changed();
    return null;
  }

  #initialOffset(): number {
    const { offsetReset } = this.#settings;
    const isolation = this.#isolation;
    if (offsetReset === "earliest") return this.replica.logStartOffset;
    if (offsetReset !== "latest") {
      this.#firstLoadMs ??= this.#context.clock.wallMs();
      const timestamp = Math.max(0, this.#firstLoadMs - offsetReset.durationMs);
      const { offset } = this.replica.offsetForTimestamp({ timestamp, isolation });
      if (offset >= 0) return offset;
    }
    return this.replica.latestOffset({ isolation }).offset;
  }

  // ---- Failed records ----

  /** Completes synchronously if the group has no dead-letter topic. */
  async #archiveFailed(window: DeliveryWindow): Promise<void> {
    const { replica } = this;
    this.#isArchiving = true;
    while (this.isCurrent && window.ranges.some(hasFailed)) {
      const { deadLetterTopic: topic, deadLetterCopiesRecord: copiesRecord } = this.#settings;
      let failed = window.ranges.filter(hasFailed);
      // A group that reads its own dead letters would otherwise feed itself forever.
      if (topic !== null && topic !== replica.id.topicName) {
        // A leader that has been replaced must not report records that its successor delivers again.
        if ((await this.whenStored()) !== null) break;
        try {
          const job = { groupId: this.#sync.groupId, replica, topic, copiesRecord };
          failed = await writeDeadLetters(this.#context, job, failed);
          this.#context.count("dead_lettered", failed.length);
        } catch (error) {
          if (!(error instanceof BrokerError)) throw error;
          this.#deadLetterFailure = `dead letters cannot be written to ${topic}: ${error.message}`;
          this.#warn({ reason: this.#deadLetterFailure }, "a share group cannot write its dead letters");
          await sleep(this.#context.clock, retryMs);
          continue;
        }
      } else if (failed.some(({ state }) => state === rangeState.exhausted)) {
        const text = "a share group gave up on records; set errors.deadletterqueue.topic.name to keep them";
        this.#warn({ offset: failed[0]!.first }, text);
      }
      for (const range of failed)
        this.#context.count(range.state === rangeState.rejected ? "rejected" : "exhausted", sizeOf(range));
      this.#deadLetterFailure = "";
      window.archive(failed);
      if (this.isCurrent) this.#changed();
    }
    this.#isArchiving = false;
  }

  // ---- Lifecycle ----

  /** Returns false if the share-partition is no longer needed. */
  tick(nowMs: number): boolean {
    if (!this.isCurrent) return false;
    const window = this.#window;
    const offset = window !== null && window.start < window.end ? window.undelayedStart : unknown;
    if (offset === unknown || offset !== this.#start.offset) this.#start = { offset, sinceMs: nowMs };
    if (window !== null && window.heldCount > 0) {
      const expired = window.expire(this.#sync.lockTimeMs, this.#settings.deliveryCountLimit);
      this.#context.count("expired", expired);
      if (expired > 0) this.#changed();
      this.#storeHeld();
    }
    // Delayed records that have been deleted must not keep the window full.
    if (this.window !== null && this.window.delayed.start < this.replica.logStartOffset) {
      this.#skipDeleted(this.window);
      this.#changed();
    }
    // A record that is due, a changed setting, or memory that was freed can open the window too.
    if (this.#watchers.size > 0 && offset !== unknown && this.hasRecords) this.#notify();
    if (nowMs >= this.#nextSyncMs) {
      this.#nextSyncMs = Number.POSITIVE_INFINITY;
      this.#sync.request(this);
    }
    if (window?.ranges.length === 0 || this.#context.memory.unused < 0) this.#reader.dropCache();
    if (this.#watchers.size > 0 || nowMs - this.#usedMs < idleMsMax) return true;
    return (
      window !== null && (window.heldCount > 0 || this.#isArchiving || this.#version > this.#storedVersion)
    );
  }

  end(error?: BrokerError): void {
    this.#endError ??= error ?? new BrokerError("NOT_LEADER_OR_FOLLOWER", "the partition has a new leader");
    this.#reader.dropCache();
    this.#setBytes(0, 0);
    for (const { settle } of this.#waiters.splice(0)) settle(this.#endError);
    this.#notify();
  }

  #measure(): void {
    const { ranges, delayed } = this.#window!;
    this.#setBytes(baseBytes + rangeBytes * ranges.length, rangeBytes * delayed.size);
  }

  #setBytes(bytes: number, delayedBytes: number): void {
    const { hold, delays } = this.#context;
    hold.add(bytes - this.#bytes);
    delays.hold.add(delayedBytes - this.#delayedBytes);
    const { groupId } = this.#sync;
    const windows =
      (delays.windows.get(groupId) ?? 0) + Math.sign(delayedBytes) - Math.sign(this.#delayedBytes);
    if (windows > 0) delays.windows.set(groupId, windows);
    else delays.windows.delete(groupId);
    this.#bytes = bytes;
    this.#delayedBytes = delayedBytes;
  }

  #warn(fields: Readonly<Record<string, string | number>>, text: string): void {
    const nowMs = this.#context.pacedMs();
    if (nowMs - (this.#warnedMs.get(text) ?? Number.NEGATIVE_INFINITY) < warningIntervalMs) return;
    this.#warnedMs.set(text, nowMs);
    const { topicName: topic, partition } = this.replica.id;
    this.#context.log.warn({ group: this.#sync.groupId, topic, partition, ...fields }, text);
  }
}
