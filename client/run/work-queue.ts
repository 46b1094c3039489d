// core: decides which record of a run is processed next. Records that must stay in order (by key or by
// partition) form a queue. Queues run concurrently, up to `concurrency` records in total, and partitions are
// served round-robin. A record starts only when everything before it in its queue is done, even if that is
// waiting for a retry, and never too far ahead of its partition's first unfinished record.
//
//     waiting --first of its queue--> ready or delayed --take--> running --finish--> over
//                                          ^-------- delay --------'  '--abandon--> over, but not done
import { asBuffer } from "../../base/as-buffer.ts";
import { MinHeap } from "../../base/min-heap.ts";

/** Which records of a partition are handled in order: those with the same key, all, or none. */
export type RunOrder = "key" | "partition" | "none";

/** A record, or several that are processed together. */
export interface NewWork<Job> {
  readonly job: Job;
  /** Offset of its last record. */
  readonly offset: number;
  readonly bytes: number;
  /** The queue of the partition that it waits in; null if it waits for no other record. */
  readonly queue: string | null;
  /** Earliest monotonic time at which it may start; 0 for immediately. */
  readonly notBeforeMs: number;
}

export interface Work<Job> extends NewWork<Job> {
  readonly partition: PartitionWork<Job>;
  /** Within its partition. */
  readonly index: number;
  notBeforeMs: number;
  state: "waiting" | "ready" | "delayed" | "running" | "over";
  /** The next one in its queue. */
  next: Work<Job> | null;
  /** Work items that are processed together with it. */
  readonly joined: Work<Job>[];
}

/** The work of one partition while it is assigned. */
export class PartitionWork<Job> {
  readonly prefix = new ProcessedPrefix();
  readonly ready = new MinHeap<Work<Job>>((a, b) => a.index < b.index);
  /** The last item of each non-empty queue. */
  readonly tails = new Map<string, Work<Job>>();
  readonly delayed = new Set<Work<Job>>();
  running = 0;
  isClosed = false;
  /** No work starts until `release`. */
  isHeld = false;
}

export class WorkQueue<Job> {
  readonly #concurrency: number;
  readonly #gap: { readonly records: number; readonly bytes: number };
  /** Partitions that may have ready work, in round-robin order. */
  readonly #rotation = new Set<PartitionWork<Job>>();
  readonly #delayed = new MinHeap<Work<Job>>((a, b) => a.notBeforeMs < b.notBeforeMs);
  #running = 0;

  /** `gapRecords`, `gapBytes`: how far after the first unfinished record of a partition others may begin. */
  constructor(options: { concurrency: number; gapRecords: number; gapBytes: number }) {
    this.#concurrency = options.concurrency;
    this.#gap = { records: options.gapRecords, bytes: options.gapBytes };
  }

  get running(): number {
    return this.#running;
  }

  /**
   * Adds work in the order of offsets. The partition has no other records below `nextOffset`. Returns the new
   * processed offset if it moved: with no pending work, everything below `nextOffset` may be processed.
   */
  add(
    partition: PartitionWork<Job>,
    works: readonly NewWork<Job>[],
    nextOffset: number,
    nowMs: number,
  ): number | null {
    if (partition.isClosed) return null;
    for (const item of works) {
      const index = partition.prefix.add(item.offset, item.bytes);
      const work: Work<Job> = { ...item, partition, index, state: "waiting", next: null, joined: [] };
      const tail = work.queue === null ? undefined : partition.tails.get(work.queue);
      if (work.queue !== null) partition.tails.set(work.queue, work);
      if (tail === undefined) this.#unlock(work, nowMs);
      else tail.next = work;
    }
    return partition.prefix.extend(nextOffset);
  }

  /** The next work to start; null if none is ready. */
  take(nowMs: number): Work<Job> | null {
    this.#unlockDue(nowMs);
    if (this.#running >= this.#concurrency) return null;
    for (const partition of this.#rotation) {
      this.#rotation.delete(partition);
      const work = partition.isClosed || partition.isHeld ? null : partition.ready.peek();
      if (work === null || !partition.prefix.isNear(work.index, this.#gap)) continue;
      partition.ready.pop();
      if (partition.ready.size > 0) this.#rotation.add(partition);
      work.state = "running";
      partition.running++;
      this.#running++;
      return work;
    }
    return null;
  }

  /** The next work in the queue of a running one, if it waits only for that: it may be joined to it. */
  joinable(work: Work<Job>, nowMs: number): Work<Job> | null {
    const { next } = work;
    return work.state === "running" && next !== null && next.notBeforeMs <= nowMs ? next : null;
  }

  /** `next` is done together with `work`. */
  join(work: Work<Job>, next: Work<Job>): void {
    work.next = next.next;
    if (work.queue !== null && work.next === null) work.partition.tails.set(work.queue, work);
    next.next = null;
    next.state = "over";
    work.joined.push(next);
  }

  /** The running work is tried again, not before `untilMs`. Its queue waits; other work may run meanwhile. */
  delay(work: Work<Job>, untilMs: number, nowMs: number): void {
    if (!this.#stopRunning(work)) return;
    work.notBeforeMs = untilMs;
    if (!work.partition.isClosed) this.#unlock(work, nowMs);
  }

  /** Returns the new processed offset of the partition if it moved. */
  finish(work: Work<Job>, nowMs: number): number | null {
    if (!this.#stopRunning(work)) return null;
    work.state = "over";
    const { partition, queue, next } = work;
    if (queue !== null && next === null) partition.tails.delete(queue);
    if (next !== null && !partition.isClosed) this.#unlock(next, nowMs);
    work.next = null;
    let end = partition.prefix.finish(work.index);
    for (const { index } of work.joined) end = partition.prefix.finish(index) ?? end;
    if (partition.ready.size > 0 && !partition.isClosed) this.#rotation.add(partition);
    return end;
  }

  /** The running work ends without being done. The rest of its queue does not begin. */
  abandon(work: Work<Job>): void {
    if (this.#stopRunning(work)) work.state = "over";
  }

  hold(partition: PartitionWork<Job>): void {
    partition.isHeld = true;
  }

  release(partition: PartitionWork<Job>): void {
    partition.isHeld = false;
    if (partition.ready.size > 0 && !partition.isClosed) this.#rotation.add(partition);
  }

  /** Begins no more work of the partition. Running work may still finish. */
  close(partition: PartitionWork<Job>): void {
    partition.isClosed = true;
    this.#rotation.delete(partition);
    if (partition.delayed.size > 0) this.#delayed.takeUnless((work) => work.partition !== partition);
    partition.delayed.clear();
  }

  /** Closes the partition; its running work is ignored and does not count for the concurrency. */
  drop(partition: PartitionWork<Job>): void {
    this.close(partition);
    this.#running -= partition.running;
    partition.running = 0;
  }

  /** When the next delayed work may begin; infinity if there is none. */
  nextDueMs(): number {
    return this.#delayed.peek()?.notBeforeMs ?? Number.POSITIVE_INFINITY;
  }

  /**
   * The time that the partition waits for, if it has only delayed work; null otherwise. With several delayed
   * items the oldest counts, which is accurate enough to decide whether to fetch more.
   */
  delayedUntilMs(partition: PartitionWork<Job>): number | null {
    if (partition.running > 0 || partition.ready.size > 0) return null;
    for (const work of partition.delayed) return work.notBeforeMs;
    return null;
  }

  /** False if it is not running, or its partition was dropped. */
  #stopRunning(work: Work<Job>): boolean {
    if (work.state !== "running" || work.partition.running === 0) return false;
    work.state = "waiting";
    work.partition.running--;
    this.#running--;
    return true;
  }

  /** It is the first of its queue now. */
  #unlock(work: Work<Job>, nowMs: number): void {
    if (work.notBeforeMs > nowMs) {
      work.state = "delayed";
      work.partition.delayed.add(work);
      this.#delayed.push(work);
      return;
    }
    work.state = "ready";
    work.partition.ready.push(work);
    this.#rotation.add(work.partition);
  }

  #unlockDue(nowMs: number): void {
    for (;;) {
      const work = this.#delayed.peek();
      if (work === null || work.notBeforeMs > nowMs) return;
      this.#delayed.pop();
      work.partition.delayed.delete(work);
      this.#unlock(work, nowMs);
    }
  }
}

/**
 * The queue of a record within its partition. Records without a key share one, as if they had an equal key.
 */
export function queueOf(order: RunOrder, key: Uint8Array | null): string | null {
  if (order === "none") return null;
  if (order === "partition") return "";
  if (key === null) return "no key";
  return `key ${asBuffer(key).toString("latin1")}`;
}

/** A record, or several that are processed together. */
interface PrefixEntry {
  /** Everything below is processed once this entry and all before it are. */
  end: number;
  readonly bytes: number;
  /** Bytes of all entries before this one. */
  readonly bytesBefore: number;
  isDone: boolean;
}

/**
 * How far the records of one partition are processed without a gap, which is what may be committed. Records
 * are added in the order of their offsets and finish in any order. The end never goes back.
 */
export class ProcessedPrefix {
  #entries: PrefixEntry[] = [];
  /** The first unfinished entry: its index in `#entries`, and its index since the start. */
  #head = 0;
  #lowest = 0;
  #bytesAdded = 0;
  #bytesFinished = 0;
  #end: number | null = null;

  /** Everything below is processed; null if not known yet. */
  get end(): number | null {
    return this.#end;
  }

  /** Index of the first unfinished entry, or of the next one to be added. */
  get lowest(): number {
    return this.#lowest;
  }

  /** Number of entries from the first unfinished one onwards, including finished ones. */
  get held(): number {
    return this.#entries.length - this.#head;
  }

  get heldBytes(): number {
    return this.#bytesAdded - this.#bytesFinished;
  }

  /** Returns the index of the entry. */
  add(offset: number, bytes: number): number {
    const index = this.#lowest + this.held;
    this.#entries.push({ end: offset + 1, bytes, bytesBefore: this.#bytesAdded, isDone: false });
    this.#bytesAdded += bytes;
    return index;
  }

  /**
   * There are no other records below `nextOffset`: compaction and transaction markers leave gaps. Returns the
   * new end if it moved, as the other methods do.
   */
  extend(nextOffset: number): number | null {
    const last = this.#entries.at(-1);
    if (last === undefined || this.held === 0) return this.#moveTo(nextOffset);
    last.end = Math.max(last.end, nextOffset);
    return null;
  }

  finish(index: number): number | null {
    const entry = this.#entries[index - this.#lowest + this.#head];
    if (index < this.#lowest || entry === undefined || entry.isDone) return null;
    entry.isDone = true;
    if (index !== this.#lowest) return null;
    let end = entry.end;
    for (;;) {
      const first = this.#entries[this.#head];
      if (first === undefined || !first.isDone) break;
      end = first.end;
      this.#bytesFinished += first.bytes;
      this.#head++;
      this.#lowest++;
    }
    this.#dropFinished();
    return this.#moveTo(end);
  }

  /** A part of the entry is processed: everything below `end`. Counts only for the first unfinished one. */
  finishPart(index: number, end: number): number | null {
    return index === this.#lowest && this.held > 0 ? this.#moveTo(end) : null;
  }

  /**
   * Where the end would be if these entries were finished too, and the index of the first unfinished entry
   * after that. Changes nothing.
   */
  endWith(indexes: ReadonlySet<number>): { end: number | null; next: number } {
    let end = this.#end;
    let next = this.#lowest;
    for (;;) {
      const entry = this.#entries[next - this.#lowest + this.#head];
      if (entry === undefined || !(entry.isDone || indexes.has(next))) return { end, next };
      end = entry.end;
      next++;
    }
  }

  /** Whether this entry is within these record and byte limits of the first unfinished one. */
  isNear(index: number, bounds: { readonly records: number; readonly bytes: number }): boolean {
    if (index <= this.#lowest) return true;
    const entry = this.#entries[index - this.#lowest + this.#head];
    if (entry === undefined || index - this.#lowest >= bounds.records) return false;
    return entry.bytesBefore - this.#bytesFinished < bounds.bytes;
  }

  #moveTo(end: number): number | null {
    if (this.#end !== null && end <= this.#end) return null;
    this.#end = end;
    return end;
  }

  #dropFinished(): void {
    const isMostlyFinished = this.#head >= 1024 && this.#head * 2 >= this.#entries.length;
    if (!isMostlyFinished && this.#head < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#head);
    this.#head = 0;
  }
}
