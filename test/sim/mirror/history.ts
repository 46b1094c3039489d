// test: reads replicas without the mirror's code, and remembers everything that a partition has committed,
// including what compaction and retention remove later.
import { realCodecs } from "../../../base/real/codecs.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";

export interface Entry {
  readonly offset: number;
  readonly kind: "plain" | "transactional" | "commit" | "abort";
  readonly producerId: number;
  readonly key: string;
  readonly value: string | null;
  /** Equal for a record and its copy. */
  readonly text: string;
}

export const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();
export const isMarker = ({ kind }: Entry): boolean => kind === "commit" || kind === "abort";

/** The records and markers below the high watermark. */
export function entriesOf({ log, highWatermark: upTo }: Partition, start = 0): Entry[] {
  const entries: Entry[] = [];
  for (let from = Math.max(start, log.startOffset); from < upTo; ) {
    const bytes = log.read({ from, upTo, maxBytes: 65_536, minOneBatch: true });
    if (bytes.length === 0) break;
    for (const { at } of walkBatches(bytes)) {
      entries.push(...entriesIn(bytes, at).filter(({ offset }) => offset >= from));
      from = batch.nextOffset(bytes, at);
    }
  }
  return entries;
}

function entriesIn(bytes: Uint8Array, at: number): Entry[] {
  if (batch.recordCount(bytes, at) === 0) return [];
  const producerId = batch.producerId(bytes, at);
  return readRecords(bytes, at, realCodecs).map(({ offset, timestamp, ...record }) => {
    const isControl = batch.isControl(bytes, at);
    const marker = record.key![3] === 1 ? "commit" : "abort";
    const kind = isControl ? marker : batch.isTransactional(bytes, at) ? "transactional" : "plain";
    const [key, value] = isControl ? ["", ""] : [textOf(record.key)!, textOf(record.value)];
    return {
      offset,
      kind,
      producerId,
      key,
      value,
      text: `${offset} ${kind} ${key}=${value} at ${timestamp}`,
    };
  });
}

/** The offsets that a mirror has committed to this partition of the offsets topic, in Kafka's format. */
export function* copiedOffsets({ log, highWatermark: upTo }: Partition, from: number) {
  const bytes = log.read({ from, upTo, maxBytes: 65_536, minOneBatch: true });
  for (const { at } of walkBatches(bytes))
    for (const record of readRecords(bytes, at, realCodecs)) {
      const key = Buffer.from(record.key!);
      const value = record.value && Buffer.from(record.value);
      if (key.readInt16BE(0) > 1 || value === null || value.readInt32BE(10) >= -1) continue;
      const topic = key.subarray(6 + key.readInt16BE(2), -4).toString();
      yield { topic, partition: key.readInt32BE(key.length - 4), offset: Number(value.readBigInt64BE(2)) };
    }
}

/** What a consumer of committed records gets from this replica. */
export function committedView(replica: Partition): Entry[] {
  const upTo = replica.lastStableOffset;
  const ahead = replica.log
    .abortedTransactions({ from: replica.logStartOffset, upTo })
    .toSorted((one, other) => other.firstOffset - one.firstOffset);
  const aborting = new Set<number>();
  return entriesOf(replica).filter((entry) => {
    while (ahead.length > 0 && ahead.at(-1)!.firstOffset <= entry.offset)
      aborting.add(ahead.pop()!.producerId);
    if (entry.kind === "abort") aborting.delete(entry.producerId);
    return entry.offset < upTo && !isMarker(entry) && !aborting.has(entry.producerId);
  });
}

/** The last record of each key, without deleted keys. */
export function tableOf(entries: readonly Entry[]): Entry[] {
  return [...new Map(entries.map((one) => [one.key, one])).values()].filter(({ value }) => value !== null);
}

export class History {
  /** By offset, in order. */
  readonly entries = new Map<number, Entry>();
  /** The highest log start of any replica. */
  start = 0;
  end = 0;

  has({ offset, text }: Entry): boolean {
    return this.entries.get(offset)?.text === text;
  }

  /** Without markers, and without the records of aborted and open transactions. */
  committed(): Entry[] {
    const outcomes = new Map<number, string>();
    const found: Entry[] = [];
    for (const entry of [...this.entries.values()].reverse()) {
      if (isMarker(entry)) outcomes.set(entry.producerId, entry.kind);
      else if (entry.kind === "plain" || outcomes.get(entry.producerId) === "commit") found.push(entry);
    }
    return found.reverse();
  }

  truncate(end: number): void {
    for (const offset of this.entries.keys()) if (offset >= end) this.entries.delete(offset);
    this.end = end;
  }
}
