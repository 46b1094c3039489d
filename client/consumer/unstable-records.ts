// core: finds out which records after a partition's last stable offset are committed, from the headers of
// their batches and the transaction markers.
import { readTransactionMarker } from "../../proto/batch/control.ts";
import { batch } from "../../proto/batch/header.ts";
import { walkBatches } from "../../proto/batch/walk.ts";

export class UnstableRecords {
  /** Offset at which the scan continues. */
  position: number;
  /** The offset after the last record that is known to be committed, or that is in no transaction. */
  committedEnd: number;
  /** By producer id: the offset after the last record of each transaction that has no marker yet. */
  readonly open = new Map<number, number>();
  readonly #limit: number;

  /** Records from `limit` on are ignored, but markers are not. */
  constructor(stableOffset: number, limit: number) {
    this.position = stableOffset;
    this.committedEnd = stableOffset;
    this.#limit = limit;
  }

  /** False once further batches cannot change the result. */
  get needsMore(): boolean {
    return this.position < this.#limit || this.open.size > 0;
  }

  add(bytes: Uint8Array): void {
    for (const { at } of walkBatches(bytes)) {
      const end = batch.nextOffset(bytes, at);
      if (end <= this.position) continue;
      this.position = end;
      const producerId = batch.producerId(bytes, at);
      if (batch.isControl(bytes, at)) {
        const marker = readTransactionMarker(bytes, at);
        if (marker !== null) this.end(producerId, marker.isCommit);
      } else if (batch.baseOffset(bytes, at) < this.#limit) {
        if (batch.isTransactional(bytes, at)) this.open.set(producerId, end);
        else this.committedEnd = end;
      }
    }
  }

  /** Records the outcome of a producer's open transaction, if it has one. */
  end(producerId: number, isCommit: boolean): void {
    if (isCommit) this.committedEnd = Math.max(this.committedEnd, this.open.get(producerId) ?? -1);
    this.open.delete(producerId);
  }
}
