// shell: compares a copy with its source, offset by offset, while both may be in use.
//
// The two ends compact at different times. So in a compacted topic, a record that only one end has is no
// difference if a later record has the same key. One that is left over shows a missed tombstone.
// A missed marker shows as a transaction that never ends in the copy, or that continues in another epoch.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { murmur2 } from "../../../client/producer/accumulator.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { readTransactionMarker } from "../../../proto/batch/control.ts";
import { fingerprintOf, isIntact, maybeSameBatch } from "../../../proto/batch/fingerprint.ts";
import { batch } from "../../../proto/batch/header.ts";
import { haveSameContent, type ReadRecord, readRecords } from "../../../proto/batch/read.ts";
import { copiedId } from "../../../proto/producer-ids.ts";
import { type MirrorEnds, offsetsOf, partitionsOf } from "./ends.ts";
import { type CursorBatch, LogCursor } from "./log-cursor.ts";
import type { SurveyedTopic } from "./survey.ts";
import { tombstoneMsOf } from "./topic-settings.ts";

export interface Comparison extends TopicPartition {
  /** The range of the copy that was compared. */
  readonly start: number;
  readonly end: number;
  readonly sourceEnd: number;
  /** The number of records that both ends have. */
  readonly records: number;
  /** Where the last batch that both ends have ends; if compacted, before the transactions open there. */
  readonly sameEnd: number;
  readonly difference: Difference | null;
}

interface Difference {
  readonly offset: number;
  readonly text: string;
}

type Side = "source" | "copy";
type Range = Pick<Comparison, "topic" | "partition" | "start" | "end" | "sourceEnd">;

const partitionsAtOnce = 4;
/** With more unmatched keys than this, the keys are divided among several passes. */
const unmatchedMax = 250_000;
const missedMarkerText = "the copy lacks the end of this record's transaction";

/** `onProgress` gets the share that is done. */
export async function compareTopic(
  ends: MirrorEnds,
  topic: SurveyedTopic,
  onProgress: (share: number) => void = () => {},
): Promise<Comparison[]> {
  const { name, source, target, settings, action } = topic;
  const wanted = partitionsOf([{ name, partitions: Math.min(source!.partitions, target!.partitions) }]);
  const starts = await offsetsOf(ends.target, wanted, "start");
  const copyEnds = await offsetsOf(ends.target, wanted, "end");
  const isCompacted = Number.isFinite(tombstoneMsOf(settings));
  const stableEnds = isCompacted ? await offsetsOf(ends.source, wanted, "stable") : [];
  const sourceEnds = await offsetsOf(ends.source, wanted, "end");
  const ranges = wanted.map((one, at): Range => {
    // A topic that has moved has new records of its own.
    const end = action === "moved" ? Math.min(copyEnds[at]!, sourceEnds[at]!) : copyEnds[at]!;
    return { ...one, start: Math.min(starts[at]!, end), end, sourceEnd: sourceEnds[at]! };
  });
  const total = ranges.reduce((sum, { start, end }) => sum + end - start, 0);
  let done = 0;
  const advance = (offsets: number): void => onProgress(Math.min(1, (done += offsets) / total));
  const results: Comparison[] = [];
  await forEachAtOnce(ranges, partitionsAtOnce, async (range) => {
    const shares = [{ index: 0, of: 1 }];
    for (const { index, of } of shares) {
      const pass = new Pass(ends, range, isCompacted, (hash) => hash % of === index);
      const result = await pass.run(stableEnds[range.partition] ?? 0, advance);
      if (result === null)
        shares.push(...[0, 1, 2, 3].map((part) => ({ index: index + part * of, of: 4 * of })));
      else results[range.partition] = result;
      if (result?.difference) break;
    }
  });
  return isCompacted ? await withStuckTransactions(ends, results, stableEnds) : results;
}

/**
 * Fetches may skip the empty batch that keeps a transaction open. But a copy that has reached the source's
 * end must also have reached the last stable offset that the source had before.
 */
async function withStuckTransactions(
  ends: MirrorEnds,
  results: readonly Comparison[],
  sourceStable: readonly number[],
): Promise<Comparison[]> {
  const copyEnds = await offsetsOf(ends.target, results, "end");
  const copyStable = await offsetsOf(ends.target, results, "stable");
  const sourceStarts = await offsetsOf(ends.source, results, "start");
  return results.map((one, at) => {
    const offset = copyStable[at]!;
    const isStuck = copyEnds[at]! >= one.sourceEnd && Math.max(offset, sourceStarts[at]!) < sourceStable[at]!;
    return isStuck && one.difference === null
      ? { ...one, difference: { offset, text: missedMarkerText } }
      : one;
  });
}

export function differenceText({ topic, partition, difference }: Comparison): string {
  return `${topic}-${partition} differs at offset ${difference!.offset}: ${difference!.text}`;
}

class Pass {
  readonly #codecs: MirrorEnds["env"]["codecs"];
  readonly #range: Range;
  readonly #isCompacted: boolean;
  readonly #isInShare: (hash: number) => boolean;
  readonly #cursors: Readonly<Record<Side, LogCursor>>;
  /** The offsets of the records that only one end has, by the hash of their key. */
  readonly #unmatched = { source: new Map<number, number>(), copy: new Map<number, number>() };
  /** The open transactions of a compacted copy, by producer id. */
  readonly #open = new Map<number, { readonly offset: number; readonly epoch: number }>();
  #difference: Difference | null = null;
  #records = 0;
  #sameEnd: number;

  constructor(ends: MirrorEnds, range: Range, isCompacted: boolean, isInShare: (hash: number) => boolean) {
    this.#codecs = ends.env.codecs;
    this.#range = range;
    this.#isCompacted = isCompacted;
    this.#isInShare = isInShare;
    this.#sameEnd = range.start;
    this.#cursors = {
      source: new LogCursor(ends.source, range, range.start, range.sourceEnd),
      copy: new LogCursor(ends.target, range, range.start, range.end),
    };
  }

  /** Null if there are too many unmatched keys. */
  async run(sourceStable: number, advance: (offsets: number) => void): Promise<Comparison | null> {
    const cursors = this.#cursors;
    const { start, end, sourceEnd } = this.#range;
    let [source, copy] = await Promise.all([cursors.source.next(), cursors.copy.next()]);
    for (let at = start; this.#difference === null; ) {
      const base = Math.min(source?.base ?? end, copy?.base ?? end);
      if (base >= Math.min(end, sourceEnd)) break;
      if (this.#unmatchedCount > unmatchedMax) return null;
      advance(base - at);
      at = base;
      const hasSource = source !== null && source.base < (copy?.end ?? end);
      const hasCopy = copy !== null && copy.base < (source?.end ?? end);
      if (hasCopy && this.#isCompacted) this.#followTransaction(copy!);
      this.#compare(base, hasSource ? source : null, hasCopy ? copy : null);
      if (hasSource) source = await cursors.source.next();
      if (hasCopy) copy = await cursors.copy.next();
    }
    if (end > sourceEnd) this.#differ(sourceEnd, `the source ends there, and the copy at ${end}`);
    for (const [id, { offset }] of this.#open) if (offset >= sourceStable) this.#open.delete(id);
    await this.#matchLater("source", source);
    await this.#matchLater("copy", copy);
    for (const side of ["copy", "source"] as const)
      for (const offset of this.#unmatched[side].values())
        if (offset >= this.#floor) this.#differ(offset, `only the ${side} has a value for this record's key`);
    for (const { offset } of this.#open.values())
      if (offset >= this.#floor) this.#differ(offset, missedMarkerText);
    return { ...this.#range, records: this.#records, sameEnd: this.#sameEnd, difference: this.#difference };
  }

  /** Retention may delete records at either end meanwhile. */
  get #floor(): number {
    return Math.max(this.#cursors.source.start, this.#cursors.copy.start);
  }

  get #unmatchedCount(): number {
    return this.#unmatched.source.size + this.#unmatched.copy.size;
  }

  #differ(offset: number, text: string): void {
    this.#difference ??= { offset, text };
  }

  #followTransaction({ bytes, base }: CursorBatch): void {
    if (!batch.isTransactional(bytes, 0)) return;
    const id = batch.producerId(bytes, 0);
    const epoch = batch.producerEpoch(bytes, 0);
    const open = this.#open.get(id);
    // A commit raises the epoch by one at most, so this one belongs to a later transaction.
    const isLater = open !== undefined && open.offset >= this.#floor && epoch > open.epoch + 1;
    if (isLater && isMarker(bytes) && readTransactionMarker(bytes, 0)?.isCommit)
      this.#differ(open.offset, missedMarkerText);
    if (isMarker(bytes)) this.#open.delete(id);
    else if (batch.isControl(bytes, 0)) return;
    else if (open === undefined || open.offset < this.#floor) this.#open.set(id, { offset: base, epoch });
    else if (open.epoch !== epoch) this.#differ(open.offset, missedMarkerText);
  }

  #compare(base: number, source: CursorBatch | null, copy: CursorBatch | null): void {
    const both = [source, copy].filter(
      (one) => one !== null && batch.recordCount(one.bytes, 0) > 0,
    ) as CursorBatch[];
    const outcomes = both.map(({ outcome }) => outcome);
    if (both.length === 2) {
      const [one, other] = both.map(({ bytes }) => fingerprintOf(bytes, 0, this.#codecs));
      if (!maybeSameBatch(one!, other!)) this.#differ(base, "the two ends have different records");
      if (outcomes.includes("aborted") && outcomes.includes("committed"))
        this.#differ(base, "its transaction is committed at only one end");
      if (this.#difference !== null) return;
    }
    if (both.length === 2 && this.#unmatchedCount === 0 && both.every(({ bytes }) => isIntact(bytes, 0))) {
      if (!outcomes.includes("aborted") && !batch.isControl(copy!.bytes, 0))
        this.#records += Math.max(0, copy!.end - Math.max(base, this.#floor));
    } else if (!outcomes.includes("aborted")) this.#compareRecords(source, copy);
    // A failover may have aborted the open transactions, and compaction then removes the evidence.
    if (both.length === 2 && this.#difference === null)
      this.#sameEnd = this.#open.values().reduce((least, { offset }) => Math.min(least, offset), copy!.end);
  }

  #compareRecords(source: CursorBatch | null, copy: CursorBatch | null): void {
    const [there, here] = [source, copy].map(
      (one) => new Map(this.#recordsOf(one).map((record) => [record.offset, record])),
    );
    for (const offset of [...new Set([...there!.keys(), ...here!.keys()])].sort(
      (one, other) => one - other,
    )) {
      const one = there!.get(offset);
      const other = here!.get(offset);
      const side = one === undefined ? "copy" : "source";
      const { key, value } = (one ?? other)!;
      if (one !== undefined && other !== undefined) {
        if (one.timestamp !== other.timestamp || !haveSameContent(one, other))
          this.#differ(offset, "the two ends have different records");
        this.#records++;
        this.#match(key);
      } else if (!this.#isCompacted) this.#differ(offset, `only the ${side} has a record`);
      // Compaction also removes records without a key.
      else if (key === null || !this.#isInShare(this.#hash(key))) continue;
      else if (value === null) this.#unmatched[side].delete(this.#hash(key));
      // The other end may know that this transaction was aborted.
      else if ((side === "copy" ? copy : source)!.outcome === "committed")
        this.#unmatched[side].set(this.#hash(key), offset);
    }
  }

  /** The record that has replaced an unmatched one, or the end of a transaction, may lie beyond the range. */
  async #matchLater(side: Side, first: CursorBatch | null): Promise<void> {
    const isNeeded = (): boolean => this.#difference === null && this.#unmatchedCount + this.#open.size > 0;
    for (let one = first; isNeeded(); one = null) {
      one ??= await this.#cursors[side].next();
      if (one === null) return;
      const ended = batch.producerId(one.bytes, 0);
      // On the way back, the source's batches are the copied ones.
      const isEnded = (id: number): boolean =>
        side === "copy" ? id === ended : id === copiedId(ended) || ended === copiedId(id);
      if (isMarker(one.bytes)) for (const id of this.#open.keys()) if (isEnded(id)) this.#open.delete(id);
      if (one.outcome !== "aborted") for (const { key } of this.#recordsOf(one)) this.#match(key);
    }
  }

  #match(key: Uint8Array | null): void {
    if (key === null || this.#unmatchedCount === 0) return;
    const hash = this.#hash(key);
    this.#unmatched.source.delete(hash);
    this.#unmatched.copy.delete(hash);
  }

  #hash(key: Uint8Array): number {
    return this.#codecs.crc32c(key) * 2 ** 21 + (murmur2(key) & (2 ** 21 - 1));
  }

  #recordsOf(one: CursorBatch | null): ReadRecord[] {
    if (one === null || batch.isControl(one.bytes, 0) || batch.recordCount(one.bytes, 0) === 0) return [];
    return readRecords(one.bytes, 0, this.#codecs).filter(({ offset }) => offset >= this.#floor);
  }
}

/** Compaction can leave the batch of a marker empty. */
function isMarker(bytes: Uint8Array): boolean {
  return batch.isControl(bytes, 0) && batch.recordCount(bytes, 0) > 0;
}
