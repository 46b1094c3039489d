// core: the delivery state of a share-partition, which is one share group's view of one partition.
//
// The window lists only unfinished records. Every other offset below `end` is finished, and those from `end`
// on have never been delivered. A job that runs for an hour therefore costs one range, however many records
// are accepted behind it.
//
// A record that is released with a delay leaves the ranges until it is due (delayed-records.ts).
//
// Invariants: ranges ascend without overlap and lie below `end`. An unfinished record is either in a range or
// delayed. A finished offset never returns.
//
// Source: KIP-932, KIP-1191 (dead letters), KIP-1222 (renewing)
import { limits } from "../../base/limits.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { ShareRange, ShareState } from "../../proto/peer/peer-api.ts";
import { acknowledgeType } from "../../proto/share.ts";
import { DelayedRecords } from "./delayed-records.ts";

/** The numbers are stored. Rejected and exhausted records have failed, and await their dead letters. */
export const rangeState = { available: 0, held: 1, rejected: 2, exhausted: 3 } as const;
const { available, held, rejected, exhausted } = rangeState;

/** Both offsets are inclusive. */
export interface Span {
  readonly first: number;
  readonly last: number;
}

/** A type of acknowledgement: a release that does not use an attempt. */
export const handBack = -1;

/** What the members pass on from one delivery to the next. */
export type History = Pick<ShareRange, "failures" | "sparedSinceMs" | "sparedFailures">;

export function isSameHistory(one: History, other: History): boolean {
  return (
    one.failures === other.failures &&
    one.sparedSinceMs === other.sparedSinceMs &&
    one.sparedFailures === other.sparedFailures
  );
}

export interface Acknowledgement extends Span {
  readonly type: number;
  /** Of a release: the records are not delivered before this time. */
  readonly dueMs?: number;
  /** Of a release: replaces what the ranges say. */
  readonly history?: History | undefined;
  /** The records have failed. Accepted ones have become dead letters. */
  readonly isFailure?: boolean;
  /** Of a renewal. */
  readonly isExcused?: boolean;
}

export interface Lock {
  readonly memberId: string;
  readonly deadlineMs: number;
  /** The member asks for its records again after a lost connection or a change of leader. */
  readonly canReclaim?: boolean;
  /** Its session or leader is gone, and it waits to be reclaimed. */
  readonly isOrphan?: boolean;
  /** If it expires, the delivery does not count. */
  readonly isExcused?: boolean;
}

/** The member of a lock that stands in for one that an earlier leader gave out. */
export const unknownMember = "";

export interface Range extends Readonly<ShareRange> {
  /** Null unless the records are held. */
  readonly lock: Lock | null;
  /** How many records entered the window together with these; 0 before the first of them is delivered. */
  readonly cohort: number;
  /** The member whose lost connection has cost the records a delivery, until it shows that it is alive. */
  readonly lostBy: string | null;
}

export type WindowSnapshot = Pick<ShareState, "end" | "failedCount" | "deletedCount" | "ranges" | "pages">;

interface LoadOptions {
  /** Offsets from here on count as never delivered, because the log has other records there now. */
  readonly validEnd?: number;
  /** Keeps records that were held for their members. Without it, the window also forgets all delays. */
  readonly reservation?: Lock | null;
}

const noHistory: History = { failures: 0, sparedSinceMs: 0, sparedFailures: 0 };
const fresh = { state: available, deliveryCount: 0, dueMs: 0, isHeld: false, ...noHistory };

export const sizeOf = ({ first, last }: Span): number => last - first + 1;
export const hasFailed = ({ state }: ShareRange): boolean => state >= rejected;
export const startOf = ({ ranges, end }: Pick<ShareState, "end" | "ranges">): number =>
  ranges[0]?.first ?? end;

/** Whether a window can be loaded from ranges that a client has sent. */
export function isWellFormed({ ranges, end }: Pick<ShareState, "end" | "ranges">): boolean {
  const isValid = (range: ShareRange, at: number): boolean =>
    range.first > (ranges[at - 1]?.last ?? -1) &&
    range.first <= range.last &&
    range.last < end &&
    [available, rejected, exhausted].some((state) => state === range.state) &&
    range.deliveryCount <= 100 &&
    [range.deliveryCount, range.failures, range.dueMs, range.sparedSinceMs, range.sparedFailures].every(
      (value) => value >= 0 && value <= 2 ** 52,
    );
  return ranges.every(isValid) && lagOf({ ranges, end }, 0, 0) <= limits.shareUnfinishedRecordsMax;
}

/** The lowest offset that waits for a worker and has never been delayed, so that its age is its wait. */
export function firstWaitingOf({ ranges, end }: { ranges: readonly ShareRange[]; end: number }): number {
  return ranges.find(({ state, dueMs }) => state === available && dueMs === 0)?.first ?? end;
}

/** The unfinished records among the offsets that the log still has. */
export function lagOf(
  { ranges, end }: Pick<ShareState, "end" | "ranges">,
  logStart: number,
  logEnd: number,
): number {
  let lag = 0;
  for (const { first, last } of [...ranges, { first: end, last: logEnd - 1 }])
    lag += Math.max(0, last + 1 - Math.max(first, logStart));
  return lag;
}

export class DeliveryWindow {
  readonly delayed = new DelayedRecords();
  #ranges: Range[] = [];
  #end: number;
  #failedCount: number;
  #deletedCount: number;
  /** Of the ranges. */
  #recordCount = 0;
  #heldCount = 0;
  #nextDeadlineMs = Number.POSITIVE_INFINITY;
  #revision = 0;
  #retryTurns = 1;

  constructor(state: WindowSnapshot, { validEnd = state.end, reservation = null }: LoadOptions = {}) {
    this.#end = Math.min(state.end, validEnd);
    this.#failedCount = state.failedCount;
    this.#deletedCount = state.deletedCount;
    for (const { ranges } of state.pages) for (const range of ranges) this.delayed.add(range, 0);
    if (validEnd < state.end) this.delayed.remove(({ first }) => first >= validEnd, ++this.#revision);
    for (const stored of state.ranges.filter(({ first }) => first < validEnd)) {
      const range = rangeOf({ ...stored, last: Math.min(stored.last, validEnd - 1) });
      if (reservation === null || hasFailed(range)) this.#push(range);
      else if (stored.isHeld) this.#push(delivered(range, reservation));
      else if (range.dueMs === 0) this.#push(range);
      else this.delayed.add(storedOf(range), ++this.#revision);
    }
  }

  get start(): number {
    return Math.min(this.undelayedStart, this.delayed.start);
  }

  /** The span counts from here, so that a delay stops no other record. */
  get undelayedStart(): number {
    return this.#ranges[0]?.first ?? this.#end;
  }

  get end(): number {
    return this.#end;
  }

  get ranges(): readonly Range[] {
    return this.#ranges;
  }

  get heldCount(): number {
    return this.#heldCount;
  }

  /** In the ranges, and not held. */
  get waitingCount(): number {
    return this.#recordCount - this.#heldCount;
  }

  /** Rises with each change that has to be stored. Acquiring and renewing do not have to be. */
  get revision(): number {
    return this.#revision;
  }

  /** Makes the next snapshot a new one, so that it tells which records are held. */
  touch(): void {
    this.#revision++;
  }

  /**
   * Held records are stored as they were before the delivery, so a failover does not use up an attempt. The
   * snapshot has only the pages that have changed since `storedRevision`.
   */
  snapshot(storedRevision = -1): WindowSnapshot {
    const ranges: ShareRange[] = [];
    for (const range of this.#ranges) {
      const stored = storedOf(range);
      const before = ranges.at(-1);
      if (before !== undefined && continues(before, stored)) before.last = stored.last;
      else ranges.push(stored);
    }
    const pages = this.delayed.pagesSince(storedRevision);
    const counts = { failedCount: this.#failedCount, deletedCount: this.#deletedCount };
    return { end: this.#end, ...counts, ranges, pages };
  }

  // ---- Delivery ----

  get #room(): number {
    return limits.shareUnfinishedRecordsMax - this.#recordCount - this.delayed.size;
  }

  /** True if no further record may enter. */
  isFull(spanMax: number): boolean {
    return this.#end - this.undelayedStart >= spanMax || this.#room <= 0;
  }

  /** Makes the offsets from `end` to `last` available, or as many of them as fit. */
  admit(last: number): void {
    const first = this.#end;
    this.#end = Math.max(first, Math.min(last + 1, first + this.#room));
    if (this.#end > first) this.#push(rangeOf({ ...fresh, first, last: this.#end - 1 }));
  }

  /** Makes up to `count` due records available. While other records wait, they need turns (`turnsFor`). */
  resume(nowMs: number, count: number, othersWait: boolean): void {
    if (this.delayed.nextDueMs > nowMs || this.availableFrom(0)?.dueMs) return;
    const turns = othersWait ? Math.min(count, Math.floor(this.#retryTurns)) : count;
    if (turns < 1) return;
    const due = this.delayed.takeDue(nowMs, turns, ++this.#revision);
    this.#retryTurns = Math.max(0, Math.min(this.#retryTurns, count) - due.length);
    this.#ranges = [...this.#ranges, ...due.map(rangeOf)].sort((one, other) => one.first - other.first);
    this.#edit([], () => null);
  }

  /** The first available range that ends at or after `offset`. */
  availableFrom(offset: number): Range | null {
    for (let index = this.#indexOf(offset); index < this.#ranges.length; index++)
      if (this.#ranges[index]!.state === available) return this.#ranges[index]!;
    return null;
  }

  /** `spans` ascend, and all their records are available. */
  acquire(spans: readonly Span[], lock: Lock): void {
    this.#ranges = this.#ranges.map((one) => (one.cohort > 0 ? one : { ...one, cohort: sizeOf(one) }));
    this.#edit(spans, (part) => delivered(part, lock));
  }

  /**
   * Locks the unfinished records in the ascending `claims` that no other member holds, and returns them. The
   * member has evidently not crashed, so a delivery that it lost with its connection no longer counts.
   */
  reclaim(claims: readonly Span[], lock: Lock): Span[] {
    const granted: Span[] = [];
    if (claims.length > 0) this.admit(claims.at(-1)!.last);
    this.#edit(claims, (claimed) => {
      if (hasFailed(claimed)) return claimed;
      const isCleared = claimed.lostBy === lock.memberId;
      const part = isCleared
        ? { ...claimed, deliveryCount: claimed.deliveryCount - 1, lostBy: null }
        : claimed;
      if (![undefined, unknownMember, lock.memberId].includes(part.lock?.memberId)) return part;
      granted.push(part);
      return part.lock === null ? delivered(part, lock) : { ...part, lock };
    });
    this.#revision++;
    return granted;
  }

  /** Changes those of a member's locks that it can reclaim. */
  relock(memberId: string, change: (lock: Lock) => Lock): void {
    const own = this.#ranges.filter(({ lock }) => lock?.memberId === memberId && lock.canReclaim);
    if (own.length > 0) this.#edit(own, (part) => ({ ...part, lock: change(part.lock!) }));
  }

  /** Undoes `acquire`, without using an attempt. */
  takeBack(lock: Lock): void {
    this.#edit(
      this.#ranges.filter((one) => one.lock === lock),
      undelivered,
    );
  }

  /**
   * Finishes offsets that have no record to deliver, and returns how many were waiting. `span` must not begin
   * after `end`. Held and failed records are left to their own ends.
   */
  skip(span: Span): number {
    let count = Math.max(0, span.last + 1 - this.#end);
    this.#end += count;
    if ((this.availableFrom(span.first)?.first ?? Number.POSITIVE_INFINITY) <= span.last) {
      const before = this.#recordCount;
      this.#edit([span], (part) => (part.state === available ? null : part));
      count += before - this.#recordCount;
    }
    if (count > 0) this.#revision++;
    return count;
  }

  /** Like `skip`, for the offsets that the log no longer has. */
  skipDeleted(logStart: number): number {
    if (logStart <= this.start) return 0;
    let count = this.skip({ first: 0, last: logStart - 1 });
    if (this.delayed.start < logStart)
      count += this.delayed.remove(({ first }) => first < logStart, ++this.#revision);
    this.#deletedCount += count;
    return count;
  }

  // ---- Outcomes ----

  /** Applies all or none. Renewed records get `lock`. Throws INVALID_RECORD_STATE, INVALID_REQUEST. */
  acknowledge(acknowledgements: readonly Acknowledgement[], lock: Lock, attemptsMax: number): void {
    for (const span of acknowledgements) this.#requireHeld(span, lock.memberId);
    this.#edit(acknowledgements, (part, acknowledgement) => {
      const { type, isExcused, isFailure } = acknowledgement;
      if (type === acknowledgeType.renew) return { ...part, lock: isExcused ? { ...lock, isExcused } : lock };
      this.#revision++;
      this.#retryTurns += sizeOf(part) * turnsFor(acknowledgement);
      if (type === handBack || type === acknowledgeType.release)
        return this.#returned(part, acknowledgement, attemptsMax);
      if (type === acknowledgeType.reject) return this.#failed(part, rejected);
      if (isFailure) this.#failedCount += sizeOf(part);
      return null;
    });
  }

  /** Null if the records are now delayed. */
  #returned(part: Range, acknowledgement: Acknowledgement, attemptsMax: number): Range | null {
    const { type, dueMs, history } = acknowledgement;
    const range = {
      ...(type === handBack ? undelivered(part) : this.#released(part, attemptsMax)),
      ...history,
    };
    if (!dueMs || hasFailed(range)) return range;
    // A run that has ended without a crash clears the records of earlier ones.
    const deliveryCount = type === handBack && history ? 0 : range.deliveryCount;
    this.delayed.add(storedOf({ ...range, dueMs, deliveryCount }), this.#revision);
    return null;
  }

  /** Ends the locks that `isOver` selects, and returns the number of their records. */
  release(isOver: (lock: Lock) => boolean, attemptsMax: number): number {
    const ended = this.#ranges.filter(({ lock }) => lock !== null && isOver(lock));
    if (ended.length === 0) return 0;
    const before = this.#heldCount;
    this.#revision++;
    this.#edit(ended, (part) => {
      const { memberId, isExcused, isOrphan } = part.lock!;
      if (isExcused) return undelivered(part);
      return { ...this.#released(part, attemptsMax), lostBy: isOrphan ? memberId : null };
    });
    return before - this.#heldCount;
  }

  expire(nowMs: number, attemptsMax: number): number {
    if (nowMs < this.#nextDeadlineMs) return 0;
    return this.release(({ deadlineMs }) => deadlineMs <= nowMs, attemptsMax);
  }

  /** Finishes failed records, whose dead letters are written or not wanted. */
  archive(spans: readonly Span[]): void {
    this.#revision++;
    this.#edit(spans, () => null);
  }

  #released(part: Range, attemptsMax: number): Range {
    if (part.deliveryCount >= attemptsMax) return this.#failed(part, exhausted);
    return { ...part, state: available, lock: null };
  }

  #failed(part: Range, state: number): Range {
    this.#failedCount += sizeOf(part);
    return { ...part, state, lock: null };
  }

  /** Offsets below the start pass, so that a repeated acknowledgement can succeed. */
  #requireHeld({ first, last }: Span, memberId: string): void {
    if (last >= this.#end && this.#ranges.length > 0)
      throw new BrokerError("INVALID_REQUEST", `offset ${last} has not been delivered to this group`);
    let offset = Math.max(first, this.start);
    for (let index = this.#indexOf(offset); offset <= last; index++) {
      const range = this.#ranges[index];
      if (range === undefined || range.first > offset || range.lock?.memberId !== memberId) {
        const text = `this member does not hold offset ${offset}; its lock may have expired`;
        throw new BrokerError("INVALID_RECORD_STATE", text);
      }
      offset = range.last + 1;
    }
  }

  // ---- Ranges ----

  /** The index of the first range that ends at or after `offset`. */
  #indexOf(offset: number): number {
    let low = 0;
    for (let high = this.#ranges.length; low < high; ) {
      const middle = (low + high) >>> 1;
      if (this.#ranges[middle]!.last < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Replaces each part of a range that lies in one of the ascending `spans`. Null finishes the part. */
  #edit<S extends Span>(spans: readonly S[], change: (part: Range, span: S) => Range | null): void {
    const before = this.#ranges;
    this.#ranges = [];
    this.#recordCount = this.#heldCount = 0;
    this.#nextDeadlineMs = Number.POSITIVE_INFINITY;
    let index = 0;
    for (const range of before)
      for (let { first } = range; first <= range.last; ) {
        while (index < spans.length && spans[index]!.last < first) index++;
        const span = spans[index];
        const isInside = span !== undefined && span.first <= first;
        const last = Math.min(range.last, isInside ? span.last : (span?.first ?? this.#end) - 1);
        const part = first === range.first && last === range.last ? range : { ...range, first, last };
        const changed = isInside ? change(part, span) : part;
        if (changed !== null) this.#push(changed);
        first = last + 1;
      }
  }

  #push(range: Range): void {
    const { last, lock, cohort, lostBy } = range;
    this.#recordCount += sizeOf(range);
    if (lock !== null) {
      this.#heldCount += sizeOf(range);
      this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, lock.deadlineMs);
    }
    const before = this.#ranges.at(-1);
    const isAlike = before?.lock === lock && before.cohort === cohort && before.lostBy === lostBy;
    if (isAlike && continues(before, range)) this.#ranges[this.#ranges.length - 1] = { ...before, last };
    else this.#ranges.push(range);
  }
}

/**
 * How many due records may go ahead of new ones for each of these outcomes. A failure pays for its own retry,
 * unless it spends no attempt. Many bad jobs thus cannot keep the workers from the good ones behind them.
 */
function turnsFor({ type, dueMs, isFailure, history }: Acknowledgement): number {
  if (type !== handBack) return 0.5;
  if (isFailure) return history?.sparedSinceMs ? 0 : 1;
  return dueMs ? 0.5 : 0;
}

function continues(before: ShareRange, range: ShareRange): boolean {
  return (
    before.last === range.first - 1 &&
    before.state === range.state &&
    before.deliveryCount === range.deliveryCount &&
    before.dueMs === range.dueMs &&
    isSameHistory(before, range) &&
    before.isHeld === range.isHeld
  );
}

function rangeOf(range: ShareRange): Range {
  const { first, last, state, deliveryCount, failures, dueMs, sparedSinceMs, sparedFailures } = range;
  const stored = { first, last, state, deliveryCount, failures, dueMs, sparedSinceMs, sparedFailures };
  return { ...stored, isHeld: false, lock: null, cohort: 0, lostBy: null };
}

function storedOf(range: Range): ShareRange {
  const { first, last, state, deliveryCount, failures, dueMs, sparedSinceMs, sparedFailures } =
    range.lock === null ? range : undelivered(range);
  const isHeld = range.lock?.canReclaim === true;
  return { first, last, state, deliveryCount, failures, dueMs, sparedSinceMs, sparedFailures, isHeld };
}

function delivered(part: Range, lock: Lock): Range {
  return { ...part, state: held, deliveryCount: part.deliveryCount + 1, lock };
}

function undelivered(part: Range): Range {
  return { ...part, state: available, deliveryCount: part.deliveryCount - 1, lock: null };
}
