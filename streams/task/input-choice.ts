// core: decides from which queue a task takes its next record: the oldest one, unless an older record may
// still arrive that it has to wait for. See topology/flow.ts.
import type { Flow } from "../topology/flow.ts";
import type { SourceSpec } from "../topology/operator.ts";
import type { InputQueue } from "./input-queue.ts";

const never = Number.POSITIVE_INFINITY;

/** Without `idleWaitMs`, this is how long a partition must be silent before stream time leaves it behind. */
const silenceMinMs = 2_000;

export interface IdleSettings {
  /** How long to wait for an empty partition before processing the others. */
  readonly idleWaitMs: number;
  /** After this long without records, stream time follows the wall clock. Null: it waits for records. */
  readonly closeIdleAfterMs: number | null;
}

/** After this long without a record, a source partition stops holding back stream time. */
export function silenceMsOf({ idleWaitMs, closeIdleAfterMs }: IdleSettings): number {
  return Math.max(idleWaitMs, Math.min(silenceMinMs, closeIdleAfterMs ?? never));
}

/** The offsets of a partition that cannot be read until transactions end. */
export interface UnstableRange {
  readonly from: number;
  readonly to: number;
}

export type LinkProgress = "received" | "written" | "pending";

export interface InputDeps {
  monotonicMs(): number;
  /**
   * The task has been given all records that could be read from the partition at this time. -Infinity if the
   * partition is known to have more. A time before `wantedMs` is brought up to date in the background.
   */
  caughtUpMs(queue: InputQueue, wantedMs?: number): number;
  /** For a partition that is caught up. Null if no transaction is open on it. */
  unstableRange(queue: InputQueue): UnstableRange | null;
  /**
   * Whether the task has received all records of a link that are not newer than the stream's first one.
   * "written" means that the rest is in the link, and "pending" that upstream tasks may write more. While
   * the stream is loading, the records of a collapsing link count only once they are processed.
   */
  progressOfLink(stream: InputQueue, link: InputQueue): LinkProgress;
  warn(text: string): void;
}

/**
 * A wait for the transactions that were open on a partition at some moment. They have all ended at the offset
 * `to`, and only the records that were queued at that moment (`addedCounts`) wait for them.
 */
interface TransactionWait {
  readonly to: number;
  readonly addedCounts: ReadonlyMap<InputQueue, number>;
}

export class InputChoice {
  readonly #queues: readonly InputQueue[];
  readonly #flow: Flow;
  readonly #settings: IdleSettings & { readonly hasState: boolean };
  readonly #deps: InputDeps;
  readonly #transactionWaits = new Map<InputQueue, TransactionWait>();
  #hasBegun = false;
  readonly #skippedWaits = new Set<SourceSpec>();
  /** By stream, the tables that can get ahead of it, each with the label of the lookup. */
  readonly #lookups = new Map<InputQueue, Map<InputQueue, string>>();

  /** `queues` may still grow. */
  constructor(
    queues: readonly InputQueue[],
    flow: Flow,
    settings: IdleSettings & { readonly hasState: boolean },
    deps: InputDeps,
  ) {
    this.#queues = queues;
    this.#flow = flow;
    this.#settings = settings;
    this.#deps = deps;
  }

  /** Null if no record can be processed now. */
  next(nowMs: number): InputQueue | null {
    const queues = this.#queues;
    if (queues.length === 1) return queues[0]!;
    if (!this.#hasBegun) {
      this.#hasBegun = true;
      for (const queue of queues) queue.isLoading = queues.every(({ time }) => time < 0);
    }
    for (const queue of queues)
      if (queue.isLoading && this.#isDrained(queue, nowMs, 0)) queue.isLoading = false;
    let next: InputQueue | null = null;
    for (const queue of queues) {
      const { head } = queue;
      // A first record that is waiting for a schema may be the oldest.
      if (head === null && !this.#isDrained(queue, nowMs, this.#settings.idleWaitMs)) return null;
      if (head !== null && (next === null || this.#precedes(queue, next))) next = queue;
    }
    if (next !== null && this.#waitsForTable(next)) next = this.#neededBy([next]);
    if (next === null || !this.#settings.hasState) return next;
    let isReady = true;
    for (const queue of queues) if (queue.size === 0 && this.#waitsForEmpty(next, queue)) isReady = false;
    if (isReady) this.#checkOrder(next);
    if (isReady && this.#mayMissCollapsed(next)) this.#warnOfSkippedWait(next);
    return isReady ? next : null;
  }

  #precedes(one: InputQueue, other: InputQueue): boolean {
    const aheadMs = other.head!.timestamp - one.head!.timestamp;
    const { tables } = this.#flow;
    return aheadMs > 0 || (aheadMs === 0 && tables.has(one.source) && !tables.has(other.source));
  }

  #isDrained(queue: InputQueue, nowMs: number, forMs: number): boolean {
    if (queue.size > 0) return false;
    if (forMs === 0) return this.#deps.caughtUpMs(queue) > -never;
    const untilMs = (queue.emptySinceMs ?? nowMs) + forMs;
    return nowMs >= untilMs && this.#deps.caughtUpMs(queue, untilMs) >= untilMs;
  }

  #waitsForTable(stream: InputQueue): boolean {
    const sources = this.#flow.awaited.get(stream.source);
    if (sources === undefined) return false;
    const isAwaited = (table: InputQueue): boolean =>
      this.#holdsOlder(table, stream) || this.#progressOf(stream, table) !== "received";
    return this.#queues.some((table) => sources.includes(table.source) && isAwaited(table));
  }

  /**
   * True if the table's queue has an update that must be applied before the stream's first record. While the
   * task loads its initial input, any update that is not newer counts; afterwards, only one of the same key.
   */
  #holdsOlder(table: InputQueue, stream: InputQueue): boolean {
    const { timestamp } = stream.head!;
    return table.oldest <= timestamp && (stream.isLoading || table.oldestFor(stream) <= timestamp);
  }

  #progressOf(stream: InputQueue, table: InputQueue): LinkProgress {
    const { source, size, time } = table;
    if (this.#flow.sinksOf(source).length === 0) return "received";
    const isOrderly = this.#flow.inOrder.has(source) && !this.#flow.collapsing.has(source);
    const isPassed = isOrderly && (size > 0 || time > stream.head!.timestamp);
    return isPassed ? "received" : this.#deps.progressOfLink(stream, table);
  }

  /** Warns once if a table has got past a record only because one of them came through a link. */
  #checkOrder(stream: InputQueue): void {
    let lookups = this.#lookups.get(stream);
    if (lookups === undefined) {
      const pairs = this.#queues.map(
        (table) => [table, this.#flow.racingLookup(stream.source, table.source)] as const,
      );
      lookups = new Map(
        pairs.flatMap(([table, lookup]) => (lookup === undefined ? [] : [[table, lookup.label]])),
      );
      this.#lookups.set(stream, lookups);
    }
    if (lookups.size === 0) return;
    for (const [table, label] of lookups) {
      if (table.time <= stream.head!.timestamp) continue;
      lookups.delete(table);
      const text = `${label} can see table updates that are newer than its record, because of a repartition`;
      const advice = "for the value at the record's time, use a table with historyMs that gets every update";
      this.#deps.warn(`${text}; ${advice}`);
    }
  }

  /**
   * Chooses a queue while a stream waits for its table. Newer records may overtake the stream only if the
   * table needs them to advance. If they would meet the stream in an operator, it stops waiting instead.
   * `waiting` are the streams that block each other; the last one is the stream in question.
   */
  #neededBy(waiting: readonly InputQueue[]): InputQueue | null {
    const stream = waiting.at(-1)!;
    const { awaited, overtaking, collapsing } = this.#flow;
    let next: InputQueue | null = null;
    let blocking: InputQueue | null = null;
    for (const queue of this.#queues) {
      if (queue.head === null) continue;
      const hidesOlder =
        awaited.get(stream.source)!.includes(queue.source) &&
        (this.#holdsOlder(queue, stream) ||
          ((queue.isPaused || (stream.isLoading && collapsing.has(queue.source))) &&
            this.#progressOf(stream, queue) === "written"));
      if (!hidesOlder && !overtaking.has(queue.source)) continue;
      const isLoading = stream.isLoading && this.#flow.needsOf(stream.source).has(queue.source);
      let first = this.#firstInGroup(queue, hidesOlder ? waiting : [], isLoading);
      if (first !== null && waiting.includes(first)) {
        if (first !== queue && this.#flow.needsOf(first.source).has(queue.source)) blocking ??= first;
        continue;
      }
      if (first !== null && this.#waitsForTable(first)) first = this.#neededBy([...waiting, first]);
      if (first !== null && (next === null || this.#precedes(first, next))) next = first;
    }
    if (next === null && blocking !== null) this.#warnOfSkippedWait(blocking);
    return next ?? blocking;
  }

  /** True if a newer update of the record's key is queued, which may have replaced an older one. */
  #mayMissCollapsed(stream: InputQueue): boolean {
    const sources = this.#flow.awaited.get(stream.source);
    if (sources === undefined || stream.isLoading || this.#skippedWaits.has(stream.source)) return false;
    const isCollapsing = ({ source }: InputQueue): boolean =>
      sources.includes(source) && this.#flow.collapsing.has(source);
    return this.#queues.some((table) => isCollapsing(table) && table.oldestFor(stream) < never);
  }

  #warnOfSkippedWait({ source }: InputQueue): void {
    if (this.#skippedWaits.has(source)) return;
    this.#skippedWaits.add(source);
    const reason = "waiting for them would have let newer records overtake the stream";
    const advice = "if that matters, join two tables instead, whose result is corrected by later updates";
    for (const { label } of this.#flow.waitingLookups(source))
      this.#deps.warn(`${label} can miss recent updates of its table, because ${reason}; ${advice}`);
  }

  #firstInGroup(
    { source }: InputQueue,
    excluded: readonly InputQueue[],
    isLoading: boolean,
  ): InputQueue | null {
    const group = this.#flow.groupOf(source, isLoading);
    let first: InputQueue | null = null;
    for (const queue of this.#queues) {
      if (queue.head === null || !group.has(queue.source) || excluded.includes(queue)) continue;
      if (first === null || this.#precedes(queue, first)) first = queue;
    }
    return first;
  }

  /**
   * True if `next` has to wait because `empty` may have older records that were written before it arrived.
   */
  #waitsForEmpty(next: InputQueue, empty: InputQueue): boolean {
    if (empty.source.isInternal || empty.time > next.head!.timestamp) return false;
    const { headArrivedMs } = next;
    return (
      this.#deps.caughtUpMs(empty, headArrivedMs) < headArrivedMs || this.#waitsForTransaction(next, empty)
    );
  }

  /**
   * A record waits only for the transactions that were open when it arrived, because a busy producer always
   * has one open.
   */
  #waitsForTransaction(next: InputQueue, empty: InputQueue): boolean {
    const range = this.#deps.unstableRange(empty);
    if (range === null) {
      if (this.#transactionWaits.size > 0) this.#transactionWaits.delete(empty);
      return false;
    }
    const wait = this.#transactionWaits.get(empty);
    if (wait !== undefined && wait.to > range.from) return true;
    if (next.takenCount < (wait?.addedCounts.get(next) ?? 0)) return false;
    const addedCounts = new Map(this.#queues.map((queue) => [queue, queue.addedCount]));
    this.#transactionWaits.set(empty, { to: range.to, addedCounts });
    return true;
  }

  /** True if nothing has arrived for `forMs`, and nothing is known to be on its way. */
  #isIdle(queue: InputQueue, forMs: number): boolean {
    const nowMs = this.#deps.monotonicMs();
    // A leader that does not respond may have records.
    if (!this.#isDrained(queue, nowMs, forMs) || nowMs - this.#deps.caughtUpMs(queue) > silenceMinMs)
      return false;
    return queue.source.isInternal || this.#deps.unstableRange(queue) === null;
  }

  /** The time up to which all queues are known to have been idle; see `InputDeps.caughtUpMs`. */
  idleUntilMs(wantedMs?: number): number {
    if (!this.#queues.every((queue) => this.#isIdle(queue, 0))) return -never;
    return Math.min(...this.#queues.map((queue) => this.#deps.caughtUpMs(queue, wantedMs)));
  }

  /** The oldest timestamp that the source can still deliver, if it is capped or can be overtaken. */
  oldestOf(source: SourceSpec): number {
    if (!this.#flow.capped.has(source)) return this.#readUpTo(source, this.#settings.idleWaitMs);
    const queue = this.#queues.find((each) => each.source === source);
    if (queue === undefined || !this.#flow.inOrder.has(source)) return queue?.watermark ?? never;
    return Math.max(queue.watermark, queue.time, queue.head?.timestamp ?? -1);
  }

  /** How far the task has read a source that is not capped; infinity if it is idle. */
  progressOf(source: SourceSpec): number {
    return this.#flow.capped.has(source) ? never : this.#readUpTo(source, silenceMsOf(this.#settings));
  }

  #readUpTo(source: SourceSpec, idleMs: number): number {
    let time = never;
    for (const queue of this.#queues) {
      if (queue.source !== source || this.#isIdle(queue, idleMs)) continue;
      time = Math.min(time, Math.max(queue.time, queue.head?.timestamp ?? -1));
    }
    return time;
  }

  /** When the wait for an empty partition ends. */
  get idleWaitEndMs(): number {
    const { idleWaitMs } = this.#settings;
    if (idleWaitMs === 0 || this.#queues.every(({ size }) => size === 0)) return never;
    const nowMs = this.#deps.monotonicMs();
    return this.#queues.reduce((next, { emptySinceMs }) => {
      const endMs = (emptySinceMs ?? never) + idleWaitMs;
      return endMs > nowMs ? Math.min(next, endMs) : next;
    }, never);
  }
}
