// core: the locks that a member holds in one partition, at one leader. Each lock ends exactly once: its
// acknowledgement is confirmed, or it is lost. Both are reported. After a lost connection or a new leader,
// a lock that can be reclaimed is in doubt instead: its job keeps running until the leader has decided.
import type { Uuid } from "../../base/uuid.ts";
import type { ReadRecord } from "../../proto/batch/read.ts";
import { acknowledgeType } from "../../proto/share.ts";
import type { TopicPartition } from "../topic-partition.ts";
import type { AnyTopic } from "../topics/topic.ts";
import type { OffsetRange } from "./acquired-records.ts";

export type Outcome = "accept" | "release" | "reject" | "gap";

export interface SharePartition extends TopicPartition {
  readonly topicId: Uuid;
}

export interface LockObserver {
  /** There is an acknowledgement to send. */
  wake(): void;
  /** `problem` is null if the broker has confirmed their outcomes. */
  ended(partition: PartitionLocks, locks: readonly Lock[], problem: Error | null): void;
}

/** When the broker started a lock's timer, as far as the client can tell. Monotonic. */
export interface LockStart {
  readonly earliestMs: number;
  readonly latestMs: number;
}

/** What Ottla tells about a delivery from metadata.version 8 on. Its records can be delayed and reclaimed. */
export interface Grant {
  readonly stateEpoch: number;
  readonly logEpoch: number;
  /** How long before the delivery a record last succeeded, if that was in another member; otherwise -1. */
  readonly otherSuccessMs: number;
}

/** The tagged fields of an acknowledgement (proto/kafka/apis/share.ts). */
export interface OutcomeDetails {
  readonly delayMs?: number;
  readonly failures?: number;
  readonly sparedSinceMs?: number;
  readonly sparedFailures?: number;
  readonly isFailure?: boolean;
  readonly isExcused?: boolean;
}

interface Delivery {
  readonly start: LockStart;
  readonly grant: Grant | null;
}

interface AcquiredRange extends OffsetRange {
  readonly deliveryCount: number;
  readonly failures: number;
  readonly sparedSinceMs: number;
  readonly sparedFailures: number;
}

/** Of one record, or of a range of offsets without records. */
export class Lock implements OffsetRange {
  /** It changes with the leader. */
  owner: PartitionLocks;
  readonly firstOffset: number;
  readonly lastOffset: number;
  start: LockStart;
  readonly grant: Grant | null;
  outcome: Outcome | null = null;
  /** Sent with the outcome, and until then with renewals. */
  details: OutcomeDetails | null = null;
  isEnded = false;
  /** Gets null if the outcome was confirmed. */
  onEnd: ((problem: Error | null) => void) | null = null;

  constructor(owner: PartitionLocks, firstOffset: number, lastOffset: number, { start, grant }: Delivery) {
    this.grant = grant;
    this.owner = owner;
    this.firstOffset = firstOffset;
    this.lastOffset = lastOffset;
    this.start = start;
  }

  /** Still held, and without an outcome. */
  get isOpen(): boolean {
    return this.outcome === null && !this.isEnded;
  }

  /** Does nothing unless the lock is open. */
  settle(outcome: Outcome, details: OutcomeDetails | null = null): void {
    if (!this.isOpen) return;
    this.outcome = outcome;
    this.details = details;
    this.owner.enqueue(this);
  }
}

export class HeldRecord extends Lock {
  raw: ReadRecord;
  readonly deliveryCount: number;
  /** What earlier deliveries have passed on. */
  readonly failures: number;
  readonly sparedSinceMs: number;
  readonly sparedFailures: number;
  /** Decodes it. Null until its schemas are loaded. */
  definition: AnyTopic | null = null;

  constructor(owner: PartitionLocks, raw: ReadRecord, range: AcquiredRange, delivery: Delivery) {
    super(owner, raw.offset, raw.offset, delivery);
    this.raw = raw;
    this.deliveryCount = range.deliveryCount;
    this.failures = range.failures;
    this.sparedSinceMs = range.sparedSinceMs;
    this.sparedFailures = range.sparedFailures;
  }

  /** For messages. */
  get place(): string {
    return `${this.owner.topic}-${this.owner.partition} at offset ${this.firstOffset}`;
  }
}

export class PartitionLocks implements SharePartition {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  /** The group has assigned it to this member, and this broker leads it. */
  isAssigned = false;
  /** The broker's session fetches it. */
  isInSession = false;
  /** How many waits, for a schema or a retry's delay, make it pointless to fetch more. */
  waits = 0;
  /** Why its last request failed, and when to send the next one. */
  problem: Error | null = null;
  retryAtMs = 0;
  highestOffset = -1;
  /** Locks to reclaim, each with the error that ends it if that fails. */
  readonly doubts = new Map<Lock, Error>();
  readonly #observer: LockObserver;
  readonly #locks = new Map<number, Lock>();
  #unsent: Lock[] = [];

  constructor({ topic, topicId, partition }: SharePartition, observer: LockObserver) {
    this.topic = topic;
    this.topicId = topicId;
    this.partition = partition;
    this.#observer = observer;
  }

  get size(): number {
    return this.#locks.size;
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0;
  }

  isFetchable(nowMs: number): boolean {
    return this.isAssigned && this.waits === 0 && this.doubts.size === 0 && nowMs >= this.retryAtMs;
  }

  all(): Lock[] {
    return [...this.#locks.values()];
  }

  open(): Lock[] {
    return this.all().filter((lock) => lock.isOpen);
  }

  /** Takes the locks of a response. Offsets without a record are acknowledged without the application. */
  acquire(
    ranges: readonly AcquiredRange[],
    { records, end }: { readonly records: readonly ReadRecord[]; readonly end: number },
    delivery: Delivery,
    expired: () => Error,
  ): HeldRecord[] {
    // What the broker delivers again was no longer ours.
    if (ranges[0]!.firstOffset <= this.highestOffset) {
      const former = this.all().filter((lock) => ranges.some((range) => overlap(lock, range)));
      if (former.length > 0) this.end(former, expired());
    }
    const held: HeldRecord[] = [];
    const skip = (first: number, last: number, outcome: Outcome): void => {
      // A range could be reclaimed in part, which would be of no use.
      if (first <= last) this.#add(new Lock(this, first, last, { ...delivery, grant: null })).settle(outcome);
    };
    for (const range of ranges) {
      const { firstOffset, lastOffset } = range;
      let next = firstOffset;
      for (let raw = records[held.length]; raw && raw.offset <= lastOffset; raw = records[held.length]) {
        skip(next, raw.offset - 1, "gap");
        held.push(this.#add(new HeldRecord(this, raw, range, delivery)));
        next = raw.offset + 1;
      }
      skip(next, Math.min(lastOffset, end - 1), "gap");
      // Offsets beyond the batches that were read may well have records.
      skip(Math.max(next, end), lastOffset, "release");
      this.highestOffset = Math.max(this.highestOffset, lastOffset);
    }
    return held;
  }

  #add<Added extends Lock>(lock: Added): Added {
    this.#locks.set(lock.firstOffset, lock);
    return lock;
  }

  enqueue(lock: Lock): void {
    if (!this.doubts.has(lock)) this.#unsent.push(lock);
    this.#observer.wake();
  }

  takeUnsent(): Lock[] {
    return this.#unsent.splice(0).filter(({ isEnded }) => !isEnded);
  }

  /** Ends the locks that cannot be reclaimed. */
  doubt(locks: readonly Lock[], problem: Error): void {
    for (const lock of locks) if (lock.grant !== null && !lock.isEnded) this.doubts.set(lock, problem);
    this.#unsent = this.#unsent.filter((lock) => !this.doubts.has(lock));
    this.end(
      locks.filter(({ grant }) => grant === null),
      problem,
    );
  }

  /** Ends the locks in doubt that `matches` selects. */
  giveUp(matches: (lock: Lock) => boolean): void {
    const lost = [...this.doubts].filter(([lock]) => matches(lock));
    for (const [problem, some] of Map.groupBy(lost, ([, one]) => one))
      this.end(
        some.map(([lock]) => lock),
        problem,
      );
  }

  reclaimed(lock: Lock, start: LockStart): void {
    if (!this.doubts.delete(lock)) return;
    lock.start = start;
    if (lock.outcome !== null) this.enqueue(lock);
  }

  /** Passes the locks on to the same partition at its new leader. */
  moveTo(next: PartitionLocks, problem: Error): void {
    const moved = this.all().filter(
      ({ grant, firstOffset }) => grant !== null && !next.#locks.has(firstOffset),
    );
    for (const lock of moved) {
      this.#locks.delete(lock.firstOffset);
      this.doubts.delete(lock);
      next.#add(lock).owner = next;
      next.highestOffset = Math.max(next.highestOffset, lock.lastOffset);
    }
    this.#unsent = this.#unsent.filter(({ owner }) => owner === this);
    next.doubt(moved, problem);
    this.end(this.open(), problem);
  }

  /**
   * The broker refuses a partition's acknowledgements together, even if only one lock has expired. That can
   * only be the oldest, so the others are worth another try.
   */
  loseOldest(refused: readonly Lock[], problem: Error): void {
    const oldestMs = refused.reduce((min, { start }) => Math.min(min, start.latestMs), Infinity);
    const oldest = refused.filter(({ start }) => start.latestMs === oldestMs);
    this.end(oldest, problem);
  }

  end(locks: readonly Lock[], problem: Error | null): void {
    const ended = locks.filter(({ isEnded }) => !isEnded);
    if (ended.length === 0) return;
    for (const lock of ended) {
      lock.isEnded = true;
      this.#locks.delete(lock.firstOffset);
      this.doubts.delete(lock);
    }
    if (problem !== null) this.#unsent = this.#unsent.filter(({ isEnded }) => !isEnded);
    this.#observer.ended(this, ended, problem);
    for (const lock of ended) lock.onEnd?.(problem);
  }
}

export function overlap(one: OffsetRange, other: OffsetRange): boolean {
  return one.firstOffset <= other.lastOffset && other.firstOffset <= one.lastOffset;
}

interface AcknowledgementBatch extends OutcomeDetails {
  firstOffset: number;
  lastOffset: number;
  acknowledgeTypes: number[];
}

/** Ascending ranges with one type each. A lock without an outcome is renewed. */
export function acknowledgementBatchesOf(locks: readonly Lock[]): AcknowledgementBatch[] {
  const batches: AcknowledgementBatch[] = [];
  const sorted = locks.toSorted((one, other) => one.firstOffset - other.firstOffset);
  let lastDetails: OutcomeDetails | null = null;
  for (const { firstOffset, lastOffset, outcome, details } of sorted) {
    const type = acknowledgeType[outcome ?? "renew"];
    const last = batches.at(-1);
    if (last?.lastOffset === firstOffset - 1 && last.acknowledgeTypes[0] === type && details === lastDetails)
      last.lastOffset = lastOffset;
    else batches.push({ firstOffset, lastOffset, acknowledgeTypes: [type], ...details });
    lastDetails = details;
  }
  return batches;
}
