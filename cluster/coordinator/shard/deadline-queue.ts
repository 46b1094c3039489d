// core: a queue of items ordered by due time. To postpone an item, just assign its `dueMs`: the queue rereads
// it when the old time arrives.
import { MinHeap } from "../../../base/min-heap.ts";

export interface Timed {
  /** Infinity: never. */
  dueMs: number;
}

interface Entry<T> {
  readonly dueMs: number;
  readonly item: T;
}

export class DeadlineQueue<T extends Timed> {
  readonly #heap = new MinHeap<Entry<T>>((one, other) => one.dueMs < other.dueMs);
  /** The time of each item's entry in the heap. Other entries of the item are outdated. */
  readonly #queued = new Map<T, number>();

  get isEmpty(): boolean {
    return this.#queued.size === 0;
  }

  /** Call this for a new item, and whenever `dueMs` became earlier. */
  schedule(item: T): void {
    const { dueMs } = item;
    if (dueMs === Number.POSITIVE_INFINITY) return;
    const queuedMs = this.#queued.get(item);
    if (queuedMs !== undefined && queuedMs <= dueMs) return;
    this.#queued.set(item, dueMs);
    this.#heap.push({ dueMs, item });
  }

  remove(item: T): void {
    this.#queued.delete(item);
    // Outdated entries keep their items alive, and nobody polls an empty queue.
    if (this.#heap.size <= 2 * this.#queued.size) return;
    this.#heap.takeUnless(() => false);
    for (const [queued, dueMs] of this.#queued) this.#heap.push({ dueMs, item: queued });
  }

  /** Removes and returns the first item that is due; null if none is. */
  takeDue(nowMs: number): T | null {
    for (;;) {
      const first = this.#heap.peek();
      if (first === null || first.dueMs > nowMs) return null;
      this.#heap.pop();
      const { item } = first;
      if (this.#queued.get(item) !== first.dueMs) continue;
      this.remove(item);
      if (item.dueMs <= nowMs) return item;
      this.schedule(item);
    }
  }
}
