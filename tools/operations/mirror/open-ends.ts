// shell: checks a copy's open transactions against the source when retention or compaction may have removed
// their markers. Without its marker, a transaction would stay open forever, or share the outcome of its
// producer's next one.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { describeProducers } from "../../../client/admin/open-transactions.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { copiedId } from "../../../proto/producer-ids.ts";
import type { MirrorEnds } from "./ends.ts";
import { LogCursor } from "./log-cursor.ts";
import type { Write } from "./partition-copy.ts";

/** The first offsets of the open transactions, by producer id. */
async function openAt(calls: AdminCalls, at: TopicPartition): Promise<Map<number, number>> {
  const [described] = await describeProducers(calls, [at]);
  const open = described!.producers.filter(({ startOffset }) => startOffset >= 0);
  return new Map(open.map(({ producerId, startOffset }) => [producerId, startOffset]));
}

/**
 * For a skip over fewer offsets than there are transactions to abort. Each offset has ended one at most, so
 * the other producers still have a marker to come. Returns the ids of enough of them.
 */
export async function findContinuing(ends: MirrorEnds, at: TopicPartition, skip: Write): Promise<number[]> {
  const open = await openAt(ends.target, at);
  const all = [...open.keys()];
  for (const id of (await openAt(ends.source, at)).keys()) open.delete(copiedId(id));
  const cursor = new LogCursor(ends.source, at, skip.end, skip.end);
  while (open.size > skip.end - skip.expectedEnd) {
    const bytes = (await cursor.next())?.bytes;
    if (bytes === undefined) break;
    if (batch.isTransactional(bytes, 0) && batch.recordCount(bytes, 0) > 0)
      open.delete(copiedId(batch.producerId(bytes, 0)));
  }
  return all.filter((id) => !open.has(id));
}

/**
 * The offset of a copied record whose marker may have been in a gap of this write; null if there is none.
 * Compaction keeps a marker for as long as any batch of its transaction remains, so it is enough that the
 * source has one of those, or the marker, before the first gap.
 */
export async function findUndecidable(
  ends: MirrorEnds,
  at: TopicPartition,
  { expectedEnd, end }: Write,
): Promise<number | null> {
  // A second process may have copied more by now.
  const open = new Map([...(await openAt(ends.target, at))].filter(([, start]) => start < expectedEnd));
  const cursor = new LogCursor(ends.source, at, Math.min(...open.values()), end);
  for (let intactEnd = expectedEnd; open.size > 0 && intactEnd < end; ) {
    const one = await cursor.next();
    if (one === null || one.base > intactEnd)
      return await firstRecordOf(ends.target, at, open, { from: cursor.start, end: expectedEnd });
    // An emptied marker counts as a gap.
    if (batch.isControl(one.bytes, 0) && batch.recordCount(one.bytes, 0) === 0) continue;
    intactEnd = Math.max(intactEnd, one.end);
    const id = copiedId(batch.producerId(one.bytes, 0));
    if (one.base >= (open.get(id) ?? end)) open.delete(id);
  }
  return null;
}

/** Null if these transactions have only empty batches in the range, so that their outcome does not matter. */
async function firstRecordOf(
  calls: AdminCalls,
  at: TopicPartition,
  open: ReadonlyMap<number, number>,
  { from, end }: { from: number; end: number },
): Promise<number | null> {
  const cursor = new LogCursor(calls, at, Math.max(from, Math.min(...open.values())), end);
  for (let one = await cursor.next(); one !== null && one.base < end; one = await cursor.next()) {
    const start = open.get(batch.producerId(one.bytes, 0)) ?? end;
    if (one.base >= start && batch.recordCount(one.bytes, 0) > 0) return one.base;
  }
  return null;
}
