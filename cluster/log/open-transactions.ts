// core: the transactions of one log: those that are open, and those whose end may not be committed yet.
// Readers of committed records stop at the first of them.
//
// Sources: KIP-98; Kafka, ProducerStateManager.firstUnstableOffset and lastStableOffset
import { readTransactionMarker } from "../../proto/batch/control.ts";
import { batch } from "../../proto/batch/header.ts";

/** What the marker in a control batch says. */
export type TransactionMarker = NonNullable<ReturnType<typeof readTransactionMarker>>;

/** A transaction whose marker is in the log. */
export interface EndedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** The offset of the marker. */
  readonly lastOffset: number;
  /** The last stable offset after this marker: no open or later transaction has a record below it. */
  readonly lastStableOffset: number;
  readonly isCommit: boolean;
}

/** Follows a log batch by batch. */
export class OpenTransactions {
  /** First offsets by producer id, in ascending order, because a log only grows. */
  readonly #firstOffsets: Map<number, number>;
  /** First offset of the oldest one; Infinity if none is open. */
  oldest: number;

  /** `open`: producer ids and first offsets, in any order. */
  constructor(open: Iterable<readonly [producerId: number, firstOffset: number]> = []) {
    this.#firstOffsets = new Map([...open].sort(([, one], [, other]) => one - other));
    this.oldest = this.#findOldest();
  }

  #findOldest(): number {
    for (const firstOffset of this.#firstOffsets.values()) return firstOffset;
    return Number.POSITIVE_INFINITY;
  }

  has(producerId: number): boolean {
    return this.#firstOffsets.has(producerId);
  }

  /** -1 if the producer has no open transaction. */
  firstOffsetOf(producerId: number): number {
    return this.#firstOffsets.get(producerId) ?? -1;
  }

  [Symbol.iterator](): IterableIterator<[producerId: number, firstOffset: number]> {
    return this.#firstOffsets.entries();
  }

  /**
   * Processes the log's next batch. `marker` is null unless the batch ends a transaction. Returns the
   * transaction that it ends, or null if there is none or the log has no records of it.
   */
  note(
    bytes: Uint8Array,
    at: number,
    marker: TransactionMarker | null = markerOf(bytes, at),
  ): EndedTransaction | null {
    if (marker === null) {
      if (!batch.isTransactional(bytes, at) || batch.isControl(bytes, at)) return null;
      const producerId = batch.producerId(bytes, at);
      if (this.#firstOffsets.has(producerId)) return null;
      const firstOffset = batch.baseOffset(bytes, at);
      this.#firstOffsets.set(producerId, firstOffset);
      if (this.#firstOffsets.size === 1) this.oldest = firstOffset;
      return null;
    }
    const producerId = batch.producerId(bytes, at);
    const firstOffset = this.#firstOffsets.get(producerId);
    if (firstOffset === undefined) return null;
    this.#firstOffsets.delete(producerId);
    if (firstOffset === this.oldest) this.oldest = this.#findOldest();
    const lastOffset = batch.baseOffset(bytes, at);
    const lastStableOffset = Math.min(this.oldest, lastOffset + 1);
    return { producerId, firstOffset, lastOffset, lastStableOffset, isCommit: marker.isCommit };
  }
}

/** The marker in the complete batch at `at`, or null if it has none. */
export function markerOf(bytes: Uint8Array, at: number): TransactionMarker | null {
  return batch.isControl(bytes, at) ? readTransactionMarker(bytes, at) : null;
}

// ---- The last stable offset ----

/** Beyond this many, the two oldest are merged, keeping the lower first offset and the later marker. */
const endedMax = 10_000;

export interface EndedRange {
  readonly firstOffset: number;
  readonly markerOffset: number;
}

/** The transactions that can hold back readers of committed records. */
export class UnstableTransactions {
  readonly open: OpenTransactions;
  /**
   * In the order of their markers. A marker can be truncated again until it is committed, and the log can be
   * opened again with any high watermark since the last checkpoint.
   */
  #ended: EndedRange[];

  constructor(open = new OpenTransactions(), ended: EndedRange[] = []) {
    this.open = open;
    this.#ended = ended;
  }

  get ended(): readonly EndedRange[] {
    return this.#ended;
  }

  /** Like `OpenTransactions.note`. */
  note(bytes: Uint8Array, at: number, marker: TransactionMarker | null): EndedTransaction | null {
    const ended = this.open.note(bytes, at, marker);
    if (ended === null) return null;
    const { firstOffset, lastOffset: markerOffset } = ended;
    this.#ended.push({ firstOffset, markerOffset });
    if (this.#ended.length > endedMax) {
      const [one, other] = this.#ended as [EndedRange, EndedRange];
      const first = Math.min(one.firstOffset, other.firstOffset);
      this.#ended.splice(0, 2, { firstOffset: first, markerOffset: other.markerOffset });
    }
    return ended;
  }

  /**
   * First offset of the oldest transaction that is open, or whose marker is not below `highWatermark`;
   * `highWatermark` without one.
   */
  lastStableOffset(highWatermark: number): number {
    let offset = Math.min(highWatermark, this.open.oldest);
    for (let at = this.#ended.length - 1; at >= 0; at--) {
      const { firstOffset, markerOffset } = this.#ended[at]!;
      if (markerOffset < highWatermark) break;
      offset = Math.min(offset, firstOffset);
    }
    return offset;
  }

  /** Called when the high watermark can never fall below `end` again. */
  settle(end: number): void {
    if (this.#ended.length === 0 || this.#ended[0]!.markerOffset >= end) return;
    const first = this.#ended.findIndex(({ markerOffset }) => markerOffset >= end);
    this.#ended = first < 0 ? [] : this.#ended.slice(first);
  }
}
