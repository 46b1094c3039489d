// core: chooses the records of one delivery, while the caller offers it the log's batches in order. It locks
// nothing, so a selection that turns out to exceed a quota or the memory budget can simply be dropped.
import { type DeliveryWindow, type History, isSameHistory, type Range, type Span, sizeOf } from "./window.ts";

export interface SelectionLimits {
  readonly recordsMax: number;
  /** Otherwise `recordsMax` is rounded up to the end of a stored batch. */
  readonly isExact: boolean;
  /** No batch enters a window that spans this many offsets. */
  readonly spanMax: number;
  readonly attemptsMax: number;
}

interface SelectedSpan extends History {
  readonly first: number;
  last: number;
  /** Includes this delivery. */
  readonly deliveryCount: number;
}

export class Selection {
  readonly spans: SelectedSpan[] = [];
  count = 0;
  readonly #window: DeliveryWindow;
  readonly #limits: SelectionLimits;
  /** Unlike `recordsMax`, this limit is never rounded up. */
  #countMax: number;
  #hasSuspects = false;
  /** Offsets below it have been considered. */
  #from = 0;

  constructor(window: DeliveryWindow, limits: SelectionLimits) {
    this.#window = window;
    this.#limits = limits;
    this.#countMax = limits.isExact ? limits.recordsMax : Number.POSITIVE_INFINITY;
  }

  get wantedCount(): number {
    return Math.min(this.#limits.recordsMax, this.#countMax) - this.count;
  }

  /** The offset whose batch is needed next; null if the selection is complete. */
  get next(): number | null {
    if (this.wantedCount <= 0) return null;
    const range = this.#window.availableFrom(this.#from);
    if (range !== null) return Math.max(range.first, this.#from);
    return this.#window.isFull(this.#limits.spanMax) ? null : this.#window.end;
  }

  /**
   * Offers the first batch that ends at or after `next`. Returns the span from the first to the last record
   * chosen from it, or null. Markers and aborted batches are not deliverable.
   */
  offer(batch: Span, isDeliverable: boolean): Span | null {
    const window = this.#window;
    const next = this.next!;
    const skipped = { first: next, last: isDeliverable ? batch.first - 1 : batch.last };
    if (skipped.last >= next) window.skip(skipped);
    if (batch.last >= window.end && !window.isFull(this.#limits.spanMax)) window.admit(batch.last);
    let chosenFirst = -1;
    for (;;) {
      const range = window.availableFrom(this.#from);
      if (range === null) break;
      const first = Math.max(range.first, this.#from);
      if (first > batch.last) break;
      this.#isolateSuspects(range);
      if (this.count >= this.#countMax) break;
      const last = Math.min(range.last, batch.last, first + this.#countMax - this.count - 1);
      const { deliveryCount, failures, sparedSinceMs, sparedFailures } = range;
      this.#add({ first, last, deliveryCount: deliveryCount + 1, failures, sparedSinceMs, sparedFailures });
      if (chosenFirst < 0) chosenFirst = first;
    }
    return chosenFirst < 0 ? null : { first: chosenFirst, last: this.#from - 1 };
  }

  /**
   * A record that crashes its worker costs everything delivered with it an attempt. Once half the attempts
   * are used, such records travel apart from others, in halving numbers, and alone on their last attempt.
   */
  #isolateSuspects(range: Range): void {
    const { attemptsMax } = this.#limits;
    const halvings = range.deliveryCount + 1 - Math.max(2, Math.ceil(attemptsMax / 2));
    const isSuspect = halvings > 0;
    const isLastAttempt = isSuspect && range.deliveryCount + 1 >= attemptsMax;
    if (this.count > 0) {
      if (isLastAttempt || isSuspect !== this.#hasSuspects) this.#countMax = this.count;
    } else if (isSuspect) {
      this.#hasSuspects = true;
      const share = isLastAttempt ? 1 : Math.max(1, (range.cohort || sizeOf(range)) >> halvings);
      this.#countMax = Math.min(this.#countMax, share);
    }
  }

  #add(span: SelectedSpan): void {
    const before = this.spans.at(-1);
    const isAlike = before !== undefined && isSameHistory(before, span);
    if (isAlike && before.last === span.first - 1 && before.deliveryCount === span.deliveryCount)
      before.last = span.last;
    else this.spans.push(span);
    this.count += sizeOf(span);
    this.#from = span.last + 1;
  }
}
