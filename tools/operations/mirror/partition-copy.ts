// core: the copy of one partition. It stores no position: the end of the target's log is the position.
//
//   unaligned --both ends known--> checking --the source has our last batch--> copying
//       ^------------------ any error, or a new leader at either end --------------'
//
// The check is what reveals a source that was truncated or restored from a backup, also after a restart.
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Uuid } from "../../../base/uuid.ts";
import { fingerprintOf, isIntact, maybeSameBatch } from "../../../proto/batch/fingerprint.ts";
import { batch } from "../../../proto/batch/header.ts";
import { renewCrc, verifyCrc, wholeBatchBytes } from "../../../proto/batch/walk.ts";
import type { ResponseOf } from "../../../proto/kafka/apis.ts";
import type { TopicMirror } from "../../../proto/mirror.ts";
import { copiedId } from "../../../proto/producer-ids.ts";

export interface MirroredTopic {
  readonly name: string;
  readonly topicId: Uuid;
  readonly partitions: number;
  readonly mirror: TopicMirror;
}

export interface FollowedTopic extends MirroredTopic {
  /** See `tombstoneMsOf`. */
  readonly tombstoneMs: number;
}

export type LogState = ResponseOf<"MirrorAppend">["partitions"][number];

export interface Write {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly expectedEnd: number;
  readonly logStartOffset: number;
  readonly records: Uint8Array | null;
  /** Where the log ends afterwards. */
  readonly end: number;
}

/**
 * transient: retrying may help. suspected: the source seems to have lost what was copied, but a broker that
 * is cut off says the same. certain: copying further would mix two histories.
 */
export type TroubleKind = "transient" | "suspected" | "certain";

const retryMinMs = 50;
const retryMaxMs = 2_000;
const magicAt = 16;

export class PartitionCopy {
  topic: FollowedTopic;
  readonly partition: number;
  /** Rises when the copy becomes unaligned, which voids the requests in flight. */
  generation = 0;
  /** Monotonic, like all times here. */
  retryAtMs = 0;
  trouble: { readonly kind: TroubleKind; readonly text: string; readonly sinceMs: number } | null = null;
  /** The leaders at both ends, with their epochs. */
  route = "";
  sourceEpoch = -1;
  source = { start: -1, end: -1 };
  target = { start: -1, stable: -1, end: -1 };
  /** The target has everything that the source had at this time. */
  caughtUpMs = Number.NEGATIVE_INFINITY;
  /** Offsets that the source deleted before they were copied. */
  missed = 0;
  /** Rises whenever the copy gains offsets that the source may already have compacted. */
  compactions = 0;
  /** True after a skip was refused, because it had no room for aborting all open transactions. */
  lacksRoom = false;
  readonly copied = { bytes: 0, offsets: 0 };
  /** Where the target's log ends once the writes in flight are done; -1 while unaligned. */
  #position = -1;
  /** The fingerprint of the target's last batch, until the source has confirmed it. */
  #unchecked: Uint8Array | null = null;
  #goal: { readonly end: number; readonly atMs: number } | null = null;
  #writesInFlight = 0;

  constructor(topic: FollowedTopic, partition: number) {
    this.topic = topic;
    this.partition = partition;
  }

  get isAligned(): boolean {
    return this.#position >= 0;
  }

  get isChecked(): boolean {
    return this.isAligned && this.#unchecked === null;
  }

  /** False during the first copy. */
  get hasCaughtUp(): boolean {
    return this.topic.mirror.caughtUpMs > 0 || this.caughtUpMs >= 0;
  }

  get fetchOffset(): number {
    return this.#unchecked === null ? Math.max(this.#position, this.source.start) : this.#position - 1;
  }

  /** -1 until both ends are known. */
  get lag(): number {
    const { source, target } = this;
    return source.end < 0 ? -1 : Math.max(0, source.end - Math.max(source.start, target.end));
  }

  unalign(): void {
    this.generation++;
    this.#position = -1;
    this.#writesInFlight = 0;
  }

  fail(kind: TroubleKind, text: string, nowMs: number): void {
    if (this.trouble?.kind === "certain") return;
    const sinceMs = this.trouble?.kind === kind ? this.trouble.sinceMs : nowMs;
    this.trouble = { kind, text, sinceMs };
    const waitMs = Math.min(retryMaxMs, retryMinMs + (nowMs - sinceMs) / 2);
    this.retryAtMs = kind === "certain" ? Number.POSITIVE_INFINITY : nowMs + waitMs;
    this.unalign();
  }

  /** `source` must have been read after `log`, since another process may be copying too. */
  align(log: LogState, source: PartitionCopy["source"], nowMs: number): void {
    const { logEndOffset: end, lastBatch } = log;
    if (end > source.end) {
      this.fail(
        "suspected",
        `the source was truncated: it ends at offset ${source.end}, the copy at ${end}`,
        nowMs,
      );
      return;
    }
    // Another process has copied these batches, and may not live to verify them.
    if (end > Math.max(0, this.target.end)) this.compactions++;
    this.source = source;
    this.#noteTarget(log);
    this.#position = end;
    const isComparable = lastBatch !== null && batch.recordCount(lastBatch, 0) > 0 && source.start < end;
    this.#unchecked = isComparable ? Uint8Array.from(lastBatch) : null;
  }

  /**
   * Takes the response to a fetch at `fetchOffset` that was sent at `sentMs`, and changes its records in
   * place. Returns what to append. Throws if the batches cannot be copied.
   */
  fetched(fetched: Uint8Array, sentMs: number, codecs: Codecs): Write | null {
    const records = this.#afterCheck(wholeBatches(fetched), sentMs, codecs);
    if (records === null) return null;
    const { source, target } = this;
    if (target.end >= source.end) this.caughtUpMs = sentMs;
    else this.#goal ??= { end: source.end, atMs: sentMs };
    // A log can start within a batch, and batches are never split.
    const firstOffset =
      records.length > 0 ? batch.baseOffset(records, 0) : source.start === source.end ? source.end : 0;
    const start = Math.min(source.start, firstOffset);
    if (start > this.#position) return this.#write(null, start);
    if (records.length > 0) return this.#write(records, this.#prepare(records, codecs));
    if (this.#writesInFlight > 0) return null;
    if (target.end < this.#position || target.start < Math.min(source.start, this.#position))
      return this.#write(null, this.#position);
    if (target.end >= source.end) this.trouble = null;
    return null;
  }

  appended({ expectedEnd, records, end }: Write, log: LogState): void {
    const offsets = log.logEndOffset - expectedEnd;
    const hasBegun = this.target.end > this.target.start || this.hasCaughtUp;
    if (records !== null) {
      this.copied.bytes += records.length;
      this.copied.offsets += offsets;
    } else if (hasBegun) this.missed += offsets;
    this.#writesInFlight--;
    this.lacksRoom = false;
    this.trouble = null;
    this.#noteTarget(log);
    // A long gap takes several requests.
    if (log.logEndOffset !== end) this.unalign();
  }

  #noteTarget({ logStartOffset: start, lastStableOffset: stable, highWatermark: end }: LogState): void {
    this.target = { start, stable, end };
    if (this.#goal === null || end < this.#goal.end) return;
    this.caughtUpMs = Math.max(this.caughtUpMs, this.#goal.atMs);
    this.#goal = null;
  }

  /** The batches from the position on; null unless they are known to continue the target's log. */
  #afterCheck(records: Uint8Array, nowMs: number, codecs: Codecs): Uint8Array | null {
    const last = this.#unchecked;
    if (records.length === 0) return last === null ? records : null;
    this.#unchecked = null;
    // If there was a batch to check, compaction has removed it.
    if (batch.baseOffset(records, 0) >= this.#position) return records;
    requireCrc(records, 0, codecs);
    if (last !== null && maybeSameBatch(last, fingerprintOf(records, 0, codecs)))
      return records.subarray(batch.byteLength(records, 0));
    this.fail(
      "certain",
      `the source was truncated: it has another record at offset ${this.#position - 1}`,
      nowMs,
    );
    return null;
  }

  /** Shifts the producer ids. Returns the offset after the batches. */
  #prepare(records: Uint8Array, codecs: Codecs): number {
    let next = this.#position;
    for (let at = 0; at < records.length; at += batch.byteLength(records, at)) {
      if (batch.baseOffset(records, at) > next || !isIntact(records, at)) this.compactions++;
      next = batch.nextOffset(records, at);
      const producerId = batch.producerId(records, at);
      if (producerId < 0) continue;
      // A new checksum must not hide damage. The target verifies the batches that keep theirs.
      requireCrc(records, at, codecs);
      if (!Number.isSafeInteger(copiedId(producerId)))
        throw new Error(
          `offset ${next - 1} has a producer id of 2^53 or more; copy this topic with MirrorMaker`,
        );
      batch.setProducerId(records, at, copiedId(producerId));
      renewCrc(records, at, codecs);
    }
    return next;
  }

  #write(records: Uint8Array | null, end: number): Write {
    const expectedEnd = this.#position;
    this.#position = end;
    this.#writesInFlight++;
    const logStartOffset = Math.min(this.source.start, end);
    return {
      topicId: this.topic.topicId,
      partition: this.partition,
      expectedEnd,
      logStartOffset,
      records,
      end,
    };
  }
}

/** Drops the partial batch with which Kafka's responses end. Throws for a format before version 2. */
export function wholeBatches(bytes: Uint8Array): Uint8Array {
  let end = 0;
  while (end + magicAt < bytes.length && batch.magic(bytes, end) === 2 && wholeBatchBytes(bytes, end) > 0)
    end += batch.byteLength(bytes, end);
  if (end > 0 || bytes.length <= magicAt || batch.magic(bytes, 0) === 2) return bytes.subarray(0, end);
  const remedy = "delete those records at the source, or copy this topic with MirrorMaker";
  throw new Error(
    `offset ${batch.baseOffset(bytes, 0)} has a message format from before Kafka 0.11; ${remedy}`,
  );
}

function requireCrc(bytes: Uint8Array, at: number, codecs: Codecs): void {
  if (verifyCrc(bytes, at, codecs)) return;
  const remedy = "make another replica the leader there";
  throw new Error(`the source's batch at offset ${batch.baseOffset(bytes, at)} is damaged; ${remedy}`);
}
