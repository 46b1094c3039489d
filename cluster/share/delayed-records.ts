// core: the records of a share-partition that wait for a time.
//
// There can be thousands, far apart, while every acknowledgement rebuilds and stores the window's ranges. So
// they are kept here instead, and stored in a fixed number of pages, each of which is written only when it
// has changed. Changes are labelled with the window's revision.
import { MinHeap } from "../../base/min-heap.ts";
import type { SharePage, ShareRange } from "../../proto/peer/peer-api.ts";

/** Both numbers are part of the stored format. Neighbours share a page, because they often fail together. */
const pageCount = 256;
const neighbours = 16;

const pageOf = ({ first }: ShareRange): number => Math.floor(first / neighbours) % pageCount;

export class DelayedRecords {
  /** Each range is one record. */
  readonly #pages = new Map<number, ShareRange[]>();
  readonly #byTime = new MinHeap<ShareRange>((one, other) => one.dueMs < other.dueMs);
  /** By page: the revision of its last change, until that is stored. */
  readonly #changes = new Map<number, number>();
  /** Null if it has to be searched for. */
  #start: number | null = null;

  get size(): number {
    return this.#byTime.size;
  }

  /** The lowest offset; infinite if there is none, like `nextDueMs`. */
  get start(): number {
    this.#start ??= this.#pages.values().reduce((min, [lowest]) => Math.min(min, lowest!.first), Infinity);
    return this.#start;
  }

  get nextDueMs(): number {
    return this.#byTime.peek()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** Revision 0 is the stored state. */
  add(range: ShareRange, revision: number): void {
    for (let offset = range.first; offset <= range.last; offset++) {
      const record = { ...range, first: offset, last: offset };
      const page = pageOf(record);
      const records = this.#pages.get(page) ?? [];
      records.splice(records.findLastIndex(({ first }) => first < offset) + 1, 0, record);
      this.#pages.set(page, records);
      this.#byTime.push(record);
      if (revision > 0) this.#changes.set(page, revision);
    }
    if (this.#start !== null) this.#start = Math.min(this.#start, range.first);
  }

  takeDue(nowMs: number, countMax: number, revision: number): ShareRange[] {
    const due: ShareRange[] = [];
    while (due.length < countMax && this.nextDueMs <= nowMs) due.push(this.#byTime.pop()!);
    this.#forget(due, revision);
    return due;
  }

  /** Returns how many records matched. */
  remove(matches: (record: ShareRange) => boolean, revision: number): number {
    const removed = this.#byTime.takeUnless((record) => !matches(record));
    this.#forget(removed, revision);
    return removed.length;
  }

  pagesSince(storedRevision: number): SharePage[] {
    const pages: SharePage[] = [];
    for (const [page, revision] of this.#changes) {
      if (revision <= storedRevision) this.#changes.delete(page);
      else pages.push({ page, ranges: [...(this.#pages.get(page) ?? [])] });
    }
    return pages;
  }

  #forget(removed: readonly ShareRange[], revision: number): void {
    for (const record of removed) {
      const page = pageOf(record);
      const records = this.#pages.get(page)!;
      records.splice(records.indexOf(record), 1);
      if (records.length === 0) this.#pages.delete(page);
      this.#changes.set(page, revision);
      if (record.first === this.#start) this.#start = null;
    }
  }
}
