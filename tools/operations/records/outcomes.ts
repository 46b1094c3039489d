// shell: finds out how the transactions ended whose markers lie beyond a fetch. Brokers list aborted
// transactions only to readers of committed records, and only before the last stable offset. After it, the
// markers themselves have to be found.

import { ClientError } from "../../../client/errors.ts";
import type { FetchResponsePartitionData } from "../../../proto/kafka/generated/messages.ts";
import type { LogBatches, Marker, Transaction } from "./log-batches.ts";

/** The methods reject if the leader does not answer. */
export interface PartitionAccess {
  /** `batches` is null if the response has none. */
  fetch(
    offset: number,
    bytes: number,
    isCommittedOnly: boolean,
  ): Promise<{ row: FetchResponsePartitionData; batches: LogBatches | null }>;
  /** Where the open transaction of each producer begins. Empty if the broker does not tell. */
  openSince(): Promise<ReadonlyMap<number, number>>;
}

const scanBytes = 4 * 1024 * 1024;

/** For one partition. */
export class Outcomes {
  /**
   * By producer id: the last marker that was found, and the offset at which the search began. The marker
   * applies to all of the producer's records in between.
   */
  readonly #found = new Map<number, Marker & { from: number }>();

  /** Sets the outcome of each unfinished transaction of `batches`, which came in `row`. */
  async settle(batches: LogBatches, row: FetchResponsePartitionData, access: PartitionAccess): Promise<void> {
    const { lastStableOffset, highWatermark } = row;
    const stable = batches.unfinished.filter(({ firstOffset }) => firstOffset < lastStableOffset);
    if (stable.length > 0) {
      // All of these transactions span this batch, so a readCommitted fetch of it lists the aborted ones.
      const last = batches.baseOffsets.findLast((offset) => offset < lastStableOffset)!;
      const fetched = await access.fetch(last, 1, true);
      if (fetched.batches === null) throw notYet();
      for (const one of stable) {
        const isAborted = fetched.row.abortedTransactions?.some(
          ({ producerId, firstOffset }) => producerId === one.producerId && firstOffset <= one.firstOffset,
        );
        one.outcome = isAborted ? "aborted" : "committed";
      }
    }
    const later = batches.unfinished.filter(({ outcome }) => outcome === "open");
    if (later.length === 0 || batches.endOffset >= highWatermark) return;
    const since = await access.openSince();
    const ended = later.filter((one) => (since.get(one.producerId) ?? Infinity) > one.firstOffset);
    await this.#scan(ended, batches.endOffset, highWatermark, access);
  }

  async #scan(ended: Transaction[], from: number, end: number, access: PartitionAccess): Promise<void> {
    const wanted = new Map(ended.map((one) => [one.producerId, one]));
    const take = (marker: Marker): void => {
      const transaction = wanted.get(marker.producerId);
      if (transaction === undefined) return;
      transaction.outcome = marker.outcome;
      wanted.delete(marker.producerId);
      this.#found.set(marker.producerId, { ...marker, from });
    };
    for (let offset = from; offset < end; ) {
      for (const known of [...this.#found.values()])
        if (known.from <= offset && known.offset >= from) take(known);
      if (wanted.size === 0) return;
      const { batches } = await access.fetch(offset, scanBytes, false);
      if (batches === null) throw notYet();
      for (const marker of batches.markers) if (marker.offset >= from) take(marker);
      offset = batches.endOffset;
    }
  }
}

const notYet = (): Error => new ClientError("TIMED_OUT", "the leader has not said how a transaction ended");
