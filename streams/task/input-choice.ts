// core: decides from which queue a task takes its next record: the oldest one, unless an older record may
// still arrive that it has to wait for. See topology/flow.ts.
import { type Flow, type Order, sourcesOf } from "../topology/flow.ts";
import type { Operator, SourceSpec } from "../topology/operator.ts";
import type { InputQueue } from "./input-queue.ts";
import type { OverwrittenEntries } from "./overwritten-entries.ts";

const never = Number.POSITIVE_INFINITY;

/** Without `idleWaitMs`, this is how long a partition must be silent before stream time leaves it behind. */
const silenceMinMs = 2_000;

/** With this many records in each of two queues that take turns, their waits limit the throughput. */
const backlogMin = 1_000;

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
   * "written" means that the rest is in the link, and "pending" that upstream tasks may write more. The
   * records of a collapsing link count only once they are processed, whatever their timestamps.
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

interface InputSettings extends IdleSettings {
  readonly operators: readonly Operator[];
  readonly flow: Flow;
  readonly hasState: boolean;
}

/** A table that can get ahead of a stream. */
interface Race {
  readonly label: string;
  /** True if the lookup is protected for as long as the overwritten values are kept. */
  readonly isHidden: boolean;
}

export class InputChoice {
  /**
   * By topic, the timestamp of a record that is held back although a table needs its source. The tasks that
   * wait for the table learn from it that nothing older is left.
   */
  readonly heldBackMs = new Map<string, number>();
  /** Set whenever that changes. */
  hasNews = false;
  readonly #queues: readonly InputQueue[];
  readonly #flow: Flow;
  readonly #settings: InputSettings;
  readonly #overwritten: OverwrittenEntries;
  readonly #deps: InputDeps;
  readonly #transactionWaits = new Map<InputQueue, TransactionWait>();
  /** The sources of the lookups whose records can be overtaken. */
  readonly #streams: ReadonlySet<SourceSpec>;
  /** By stream and table. */
  readonly #races = new Map<InputQueue, Map<InputQueue, Race>>();
  #hasBegun = false;

  /** `queues` may still grow. */
  constructor(
    queues: readonly InputQueue[],
    settings: InputSettings,
    overwritten: OverwrittenEntries,
    deps: InputDeps,
  ) {
    const { operators, flow } = settings;
    this.#queues = queues;
    this.#flow = flow;
    this.#settings = settings;
    this.#overwritten = overwritten;
    this.#deps = deps;
    this.#streams = new Set(sourcesOf(operators.filter((each) => flow.overtakenRead(each) !== null)));
  }

  /** Null if no record can be processed now. `hasCalls`: earlier records are still in async calls. */
  next(nowMs: number, hasCalls: boolean): InputQueue | null {
    const queues = this.#queues;
    if (queues.length === 1) return queues[0]!;
    let next: InputQueue | null = null;
    for (const queue of queues) {
      const { head } = queue;
      // A first record that is waiting for a schema may be the oldest.
      if (head === null && !this.#isDrained(queue, nowMs, this.#settings.idleWaitMs)) return null;
      if (head !== null && (next === null || this.#precedes(queue, next))) next = queue;
    }
    if (next !== null && next.source.time !== "record") next = this.#earlierTable(next) ?? next;
    if (this.#streams.size > 0) this.#moveHorizon(hasCalls);
    if (next !== null && this.#waitsForTable(next)) next = this.#oldestNeeded();
    if (next === null || !this.#settings.hasState) return next;
    let isReady = true;
    for (const queue of queues) if (queue.size === 0 && this.#waitsForEmpty(next, queue)) isReady = false;
    if (!isReady) return null;
    this.#checkOrder(next);
    if (this.#streams.has(next.source)) this.#overwritten.streamMs = timeOf(next);
    return next;
  }

  /**
   * A table without a `time` option has the times of its writes, which can be ahead of all of a stream's
   * history. Its records then go first if they were written first, as they would in a running application.
   */
  #earlierTable(stream: InputQueue): InputQueue | undefined {
    const { tables } = this.#flow;
    if (tables.size === 0 || tables.has(stream.source)) return undefined;
    return this.#queues.find(({ source, head, time }) => {
      if (head === null || !tables.has(source) || source.isInternal || source.time !== "record") return false;
      return (
        (time < 0 ? head.timestamp : time) > timeOf(stream) && head.timestamp <= stream.head!.raw.timestamp
      );
    });
  }

  #moveHorizon(hasCalls: boolean): void {
    const overwritten = this.#overwritten;
    let horizonMs = hasCalls ? overwritten.horizonMs : never;
    for (const queue of this.#queues) {
      if (queue.head !== null && this.#streams.has(queue.source))
        horizonMs = Math.min(horizonMs, timeOf(queue));
      // The task's last owner may have committed a table that was ahead.
      if (!this.#hasBegun) overwritten.lostUntilMs = Math.max(overwritten.lostUntilMs, queue.time);
    }
    this.#hasBegun = true;
    overwritten.horizonMs = horizonMs;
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

  /** True if the table's queue has an update of the key of the stream's first record that is not newer. */
  #holdsOlder(table: InputQueue, stream: InputQueue): boolean {
    const { timestamp } = stream.head!;
    return table.oldest <= timestamp && table.oldestFor(stream) <= timestamp;
  }

  #progressOf(stream: InputQueue, table: InputQueue): LinkProgress {
    const { source, size, time } = table;
    if (this.#flow.sinksOf(source).length === 0) return "received";
    const isOrderly = this.#flow.inOrder.has(source) && !this.#flow.collapsing.has(source);
    const isPassed = isOrderly && (size > 0 || time > stream.head!.timestamp);
    return isPassed ? "received" : this.#deps.progressOfLink(stream, table);
  }

  /** Warns once if a table has got past a record because of a link, and the record can see that. */
  #checkOrder(stream: InputQueue): void {
    let races = this.#races.get(stream);
    if (races === undefined) {
      races = new Map(
        this.#queues.flatMap((table) => this.#raceOf(stream, table).map((race) => [table, race])),
      );
      this.#races.set(stream, races);
    }
    if (races.size === 0) return;
    for (const [table, { label, isHidden }] of races) {
      const visibleMs = isHidden ? Math.min(table.time, this.#overwritten.lostUntilMs) : table.time;
      if (visibleMs <= stream.head!.timestamp) continue;
      races.delete(table);
      const text = `${label} can see table updates that are newer than its record, because of a repartition`;
      const advice = "for the value at the record's time, use a table with historyMs that gets every update";
      this.#deps.warn(`${text}; ${advice}`);
    }
  }

  #raceOf(stream: InputQueue, table: InputQueue): Race[] {
    const flow = this.#flow;
    const lookup = flow.racingLookup(stream.source, table.source);
    if (lookup === undefined) return [];
    const hasLink = [stream, table].some(({ source }) => flow.sinksOf(source).length > 0);
    return [{ label: lookup.label, isHidden: !hasLink && flow.overtakenRead(lookup) === "earlier" }];
  }

  /**
   * Chooses a queue while the oldest record waits. A newer record overtakes it only if a table needs that
   * record, or a later one that follows it.
   */
  #oldestNeeded(): InputQueue | null {
    const { overtaking, urgent } = this.#flow;
    const queues = this.#queues
      .filter(({ head }) => head !== null)
      .sort((one, other) => Number(this.#precedes(other, one)) - Number(this.#precedes(one, other)));
    const waiting = queues.filter((queue) => this.#waitsForTable(queue));
    // A queue follows only those before it in the list.
    const needed = new Map<InputQueue, { readonly isUrgent: boolean }>();
    for (const queue of queues.toReversed()) {
      const followers = [...needed].filter(
        ([each]) => this.#orderOf(each, queue) !== null && !waiting.includes(each),
      );
      const isNeeded = overtaking.has(queue.source) || waiting.some((each) => this.#hidesOlder(queue, each));
      if (!isNeeded && followers.length === 0) continue;
      const isInherited = followers.some(([each, { isUrgent }]) => isUrgent && this.#mustFollow(each, queue));
      needed.set(queue, { isUrgent: urgent.has(queue.source) || isInherited });
    }
    const blocked: InputQueue[] = [];
    for (const queue of queues) {
      const need = needed.get(queue);
      if (need === undefined) continue;
      // Two streams that look up each other's tables would otherwise wait for each other at a tie.
      const isTied = (each: InputQueue): boolean =>
        waiting.includes(each) && each.head!.timestamp === queue.head!.timestamp;
      const isBehind =
        !need.isUrgent && blocked.some((each) => this.#mustFollow(queue, each) && !isTied(each));
      if (!isBehind && !waiting.includes(queue)) return queue;
      blocked.push(queue);
      this.#holdBack(queue, isBehind);
    }
    return null;
  }

  /** Why the queue's first record comes after that of the other; null if it need not. */
  #orderOf(queue: InputQueue, other: InputQueue): Order | null {
    const order =
      other.source === queue.source ? "merged" : this.#flow.orderOf(queue.source).get(other.source);
    // A tie must not hold back a source, since a wait ends only when that has passed the record's time.
    const isOlder =
      order === "table" ? this.#precedes(other, queue) : other.head!.timestamp < queue.head!.timestamp;
    return isOlder ? (order ?? null) : null;
  }

  #mustFollow(queue: InputQueue, other: InputQueue): boolean {
    return (this.#orderOf(queue, other) ?? "preferred") !== "preferred";
  }

  /** True if the table's first record stands between the stream and an update that it waits for. */
  #hidesOlder(table: InputQueue, stream: InputQueue): boolean {
    const { awaited, collapsing } = this.#flow;
    if (!awaited.get(stream.source)!.includes(table.source)) return false;
    if (this.#holdsOlder(table, stream)) return true;
    return (table.isPaused || collapsing.has(table.source)) && this.#progressOf(stream, table) === "written";
  }

  #holdBack({ topic, source, head, size }: InputQueue, isBehind: boolean): void {
    if (!this.#flow.overtaking.has(source) || this.#flow.sinksOf(source).length > 0) return;
    if (head!.timestamp <= (this.heldBackMs.get(topic) ?? -1)) return;
    this.heldBackMs.set(topic, head!.timestamp);
    this.hasNews = true;
    if (!isBehind || size < backlogMin) return;
    const flow = this.#flow;
    const reason = `its records wait one by one, because ${topic} feeds its table and must not overtake them`;
    const advice = "if it may miss recent updates, set waitsForTable: false";
    for (const stream of this.#queues) {
      if (stream.size < backlogMin || !flow.before(flow.awaited.get(stream.source) ?? []).has(source))
        continue;
      for (const { label } of flow.waitingLookups(stream.source))
        this.#deps.warn(`${label} is falling behind: ${reason}; ${advice}`);
    }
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

/** The time that the queue has reached with its first record. */
function timeOf({ time, head }: InputQueue): number {
  return Math.max(time, head!.timestamp);
}
