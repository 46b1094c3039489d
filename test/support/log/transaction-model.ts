// test: what a log must know of its transactions, found by plain loops over everything that was written.
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { PartitionLog } from "../../../cluster/log/partition-log.ts";
import { readControlRecord } from "../../../proto/batch/control.ts";
import { readBatches } from "../../../proto/batch/read.ts";

/** One offset of a log. */
export interface TransactionItem {
  readonly producerId: number;
  readonly isTransactional: boolean;
  /** Null: a record. */
  readonly marker: "commit" | "abort" | null;
}

type Items = readonly (TransactionItem | undefined)[];

interface ModelTransaction {
  readonly producerId: number;
  readonly first: number;
  /** Offset of the marker; Infinity without one. */
  last: number;
  isAborted: boolean;
}

/** In the order in which they began. `from`: older records are not seen. */
export function transactionsOf(items: Items, from = 0): ModelTransaction[] {
  const all: ModelTransaction[] = [];
  const open = new Map<number, ModelTransaction>();
  for (let offset = from; offset < items.length; offset++) {
    const item = items[offset];
    if (item === undefined || !item.isTransactional) continue;
    const { producerId, marker } = item;
    const known = open.get(producerId);
    if (marker !== null) {
      if (known !== undefined) Object.assign(known, { last: offset, isAborted: marker === "abort" });
      open.delete(producerId);
    } else if (known === undefined) {
      const begun = { producerId, first: offset, last: Number.POSITIVE_INFINITY, isAborted: false };
      open.set(producerId, begun);
      all.push(begun);
    }
  }
  return all;
}

interface Check {
  /** The smallest high watermark that the replica can have. */
  readonly lowest: number;
  readonly random: SeededRandom;
  readonly codecs: Codecs;
}

/**
 * Compares last stable offset, open and aborted transactions. Where the first records of a transaction were
 * deleted, a log may know of them or not.
 */
export function checkTransactions(log: PartitionLog, items: Items, { lowest, random, codecs }: Check): void {
  const { startOffset: start, end } = log;
  const all = transactionsOf(items);
  const left = transactionsOf(items, start);
  const highWatermark = lowest + random.below(end - lowest + 1);
  const stableEnd = (transactions: readonly ModelTransaction[]): number =>
    transactions
      .filter(({ last }) => last >= highWatermark)
      .reduce((least, { first }) => Math.min(least, Math.max(first, start)), highWatermark);
  const stable = log.lastStableOffset(highWatermark);
  if (stable < stableEnd(all) || stable > stableEnd(left)) {
    const should = `${stableEnd(all)} to ${stableEnd(left)}`;
    throw new Error(`last stable offset ${stable} at high watermark ${highWatermark}, not ${should}`);
  }
  const starts = new Map(log.producers().map((one) => [one.producerId, one.transactionStart]));
  for (const { producerId, first, last } of all) {
    if (last < Number.POSITIVE_INFINITY) continue;
    const found = starts.get(producerId) ?? -1;
    if (first >= start && found !== first)
      throw new Error(`producer ${producerId}: its transaction began at ${first}, not at ${found}`);
    starts.delete(producerId);
  }
  for (const [producerId, found] of starts)
    if (found >= 0) throw new Error(`producer ${producerId}: no transaction is open, but one from ${found}`);
  const upTo = start + random.below(Math.max(0, stable - start) + 1);
  checkReads(log, all, { from: start + random.below(upTo - start + 1), upTo, codecs });
}

/** Reads as a consumer of committed records does. It must get all of them, and no aborted ones. */
function checkReads(
  log: PartitionLog,
  transactions: readonly ModelTransaction[],
  { from, upTo, codecs }: { from: number; upTo: number; codecs: Codecs },
): void {
  const isAborted = (offset: number, id: number): boolean =>
    transactions.some(
      (one) => one.isAborted && one.producerId === id && one.first <= offset && offset < one.last,
    );
  for (let next = from; next < upTo; ) {
    const batches = [
      ...readBatches(log.read({ from: next, upTo, maxBytes: 2_000, minOneBatch: true }), codecs),
    ];
    // Compaction has left a gap up to there.
    if (batches.length === 0) return;
    const end = batches.at(-1)!.nextOffset;
    const aborted = log.abortedTransactions({ from: next, upTo: end });
    aborted.sort((one, other) => one.firstOffset - other.firstOffset);
    const skipped = new Set<number>();
    for (const { producerId, isTransactional, isControl, lastOffset, records } of batches) {
      while (aborted.length > 0 && aborted[0]!.firstOffset <= lastOffset)
        skipped.add(aborted.shift()!.producerId);
      if (isControl && records.length > 0 && readControlRecord(records[0]!).type === "abort")
        skipped.delete(producerId);
      if (isControl) continue;
      const isHidden = isTransactional && skipped.has(producerId);
      for (const { offset } of records)
        if (isHidden !== isAborted(offset, producerId))
          throw new Error(
            `offset ${offset} of producer ${producerId}, read from ${next}: hidden ${isHidden}`,
          );
    }
    next = end;
  }
}

/**
 * For a log that was not compacted: the answer must have these transactions and no others. Where the first
 * records of one were deleted, it may have it or not.
 */
export function checkAborted(log: PartitionLog, items: Items, random: SeededRandom): void {
  const { startOffset: start, end } = log;
  const from = start + random.below(end - start + 1);
  const upTo = from + random.below(end - from + 1);
  const aborted = transactionsOf(items).filter(({ isAborted }) => isAborted);
  const markersOfCut = new Set(aborted.filter(({ first }) => first < start).map(({ last }) => last));
  const text = (all: readonly { producerId: number; first: number; last: number }[]): string =>
    all
      .filter(({ last }) => !markersOfCut.has(last))
      .map(({ producerId, first, last }) => `${producerId}: ${first} to ${last}`)
      .sort()
      .join();
  const should = text(aborted.filter(({ first, last }) => first < upTo && last >= from));
  const result = log.abortedTransactions({ from, upTo });
  const found = text(
    result.map(({ producerId, firstOffset, lastOffset }) => ({
      producerId,
      first: firstOffset,
      last: lastOffset,
    })),
  );
  if (found !== should) throw new Error(`aborted in [${from}, ${upTo}): ${found}; not ${should}`);
}
