// What sinks do with a tombstone if `behavior.on.null.values` is not set.
//
// A tombstone that follows a delete event adds nothing to it. Any other one is the only trace of a delete,
// so the sink passes its key on, or flags the topic if it cannot.
import { fromUtf8 } from "../data/bytes.ts";
import { isObject } from "../data/schema.ts";
import { orElse } from "../errors.ts";
import type { Flag } from "../flags.ts";
import type { SinkRecord } from "../record.ts";
import { envelopeOf } from "../transforms/debezium.ts";

/** Also true for a row that ExtractNewRecordState has rewritten, and for JSON as text or bytes. */
function isDeleteEvent(record: SinkRecord): boolean {
  const raw = record.value instanceof Uint8Array ? fromUtf8(record.value) : record.value;
  const json = typeof raw === "string" ? orElse(() => JSON.parse(raw), null) : raw;
  const value = isObject(json) && isObject(json.schema) ? json.payload : json;
  return isObject(value) && (value.__deleted === "true" || envelopeOf({ ...record, value })?.op === "d");
}

export const rewriteAdvice =
  "delete.tombstone.handling.mode=rewrite-with-tombstone. First check that all readers of the topic, such " +
  "as SQL tables with fixed columns, can take the new field __deleted, and rows that have only their key.";

const partitionName = ({ origin }: SinkRecord): string => `${origin.topic}-${origin.partition}`;

export class Tombstones {
  /** By partition, the offset after the last delete event. */
  readonly #expected = new Map<string, number>();
  /** A batch that is retried gets the same answers. */
  readonly #isDelete = new WeakMap<SinkRecord, boolean>();

  /** The tombstones that do not follow a delete event. Call it with every batch. */
  deletesIn(records: readonly SinkRecord[]): Set<SinkRecord> {
    const deletes = new Set<SinkRecord>();
    for (const [at, record] of records.entries()) {
      const { topic, partition, offset } = record.origin;
      const next = records[at + 1];
      if (record.value === null) {
        const isDelete = this.#isDelete.get(record) ?? this.#expected.get(partitionName(record)) !== offset;
        this.#isDelete.set(record, isDelete);
        if (isDelete) deletes.add(record);
      } else if (next?.value == null || next.origin.partition !== partition || next.origin.topic !== topic) {
        if (isDeleteEvent(record)) this.#expected.set(partitionName(record), offset + 1);
      }
    }
    return deletes;
  }
}

/**
 * For a delete whose key does not reach the destination. `reason` says why, if the record has a key, and
 * `current` is the value of behavior.on.null.values that does the same without a flag.
 */
export function lostDelete({ key, origin, id }: SinkRecord, reason = "", current = "ignore"): Flag {
  const problem =
    `The destination does not show which row the tombstone ${id} deletes, because ` +
    `${key === null ? "it has no key" : reason}. If ExtractNewRecordState made it, set that transform's ` +
    rewriteAdvice;
  const set = ["behavior.on.null.values", current] as const;
  return { id: `lost-deletes:${origin.topic}`, problem, set, accepts: true };
}
