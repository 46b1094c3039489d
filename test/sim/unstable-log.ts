// test: the transactions in the committed records of one partition: which are open, and where readers of
// committed records had to stop at each high watermark.
import { readTransactionMarker } from "../../proto/batch/control.ts";
import { batch } from "../../proto/batch/header.ts";

export interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly firstOffset: number;
}

export interface Marker {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly isCommit: boolean;
}

export class UnstableLog {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  /** One past the last committed record. */
  end = 0;
  /** By producer id, the oldest first. */
  readonly open = new Map<number, OpenTransaction>();
  /** The first offset of the oldest open transaction from high watermark `end` on; -1 if none was open. */
  readonly #stops: { readonly end: number; readonly firstOffset: number }[] = [{ end: 0, firstOffset: -1 }];
  /** Transactions with a committed marker. */
  readonly #ended: (OpenTransaction & { readonly markerOffset: number })[] = [];

  constructor(topic: string, partition: number) {
    this.topic = topic;
    this.partition = partition;
    this.name = `${topic}-${partition}`;
  }

  /** Adds the next committed batch. Returns the marker if it is one. */
  add(bytes: Uint8Array): Marker | null {
    const producerId = batch.producerId(bytes, 0);
    const producerEpoch = batch.producerEpoch(bytes, 0);
    const marker = batch.isControl(bytes, 0) ? readTransactionMarker(bytes, 0) : null;
    if (marker !== null) this.#end(producerId, batch.baseOffset(bytes, 0));
    else if (batch.isTransactional(bytes, 0) && !this.open.has(producerId)) {
      const firstOffset = batch.baseOffset(bytes, 0);
      this.open.set(producerId, { producerId, producerEpoch, firstOffset });
    }
    this.end = batch.nextOffset(bytes, 0);
    const [first] = this.open.values();
    const firstOffset = first?.firstOffset ?? -1;
    if (this.#stops.at(-1)!.firstOffset !== firstOffset) this.#stops.push({ end: this.end, firstOffset });
    return marker && { producerId, producerEpoch, isCommit: marker.isCommit };
  }

  #end(producerId: number, markerOffset: number): void {
    const open = this.open.get(producerId);
    if (open !== undefined) this.#ended.push({ ...open, markerOffset });
    this.open.delete(producerId);
  }

  /**
   * The last stable offset of a replica that has only these batches from `lastStableOffset` on. Compaction
   * removes batches of ended transactions, so a follower that is behind may never get them.
   */
  lastStableOffsetWith(batches: readonly Uint8Array[], highWatermark: number): number {
    const unstable = this.#ended.filter(({ markerOffset }) => markerOffset >= highWatermark);
    const [oldestOpen] = this.open.values();
    let lastStable = Math.min(highWatermark, oldestOpen?.firstOffset ?? highWatermark);
    for (const bytes of batches) {
      const offset = batch.baseOffset(bytes, 0);
      const producerId = batch.producerId(bytes, 0);
      if (unstable.some((one) => one.producerId === producerId && one.firstOffset <= offset))
        lastStable = Math.min(lastStable, offset);
    }
    return lastStable;
  }

  lastStableOffset(highWatermark: number): number {
    const { firstOffset } = this.#stops.findLast(({ end }) => end <= highWatermark)!;
    return firstOffset < 0 ? highWatermark : firstOffset;
  }
}
