// core: a record as transforms and sinks see it.
import type { Schema } from "./data/schema.ts";

export interface Header {
  readonly key: string;
  readonly value: unknown;
  readonly schema: Schema | null;
  /** The header's bytes in the topic. If present, they are written instead of `value`. */
  readonly bytes?: Uint8Array | null;
}

export interface ConnectRecord {
  readonly topic: string;
  /** If null, the producer chooses the partition by the key. */
  readonly partition: number | null;
  /** Milliseconds since 1970, or null if the record has no timestamp. */
  readonly timestamp: number | null;
  readonly key: unknown;
  readonly keySchema: Schema | null;
  readonly value: unknown;
  readonly valueSchema: Schema | null;
  readonly headers: readonly Header[];
}

/** A record for a sink. */
export interface SinkRecord extends ConnectRecord {
  readonly partition: number;
  readonly offset: number;
  /** The original topic, partition and offset. It is the same on every delivery, so it can deduplicate. */
  readonly id: string;
  /** The record's position in Kafka, even if a transform has changed `topic`. */
  readonly origin: { readonly topic: string; readonly partition: number; readonly offset: number };
}

/** Returns null to drop the record. */
export type Transform = <R extends ConnectRecord>(record: R) => R | null;
export type Predicate = (record: ConnectRecord) => boolean;

export type PartName = "key" | "value";

export function schemaOf(record: ConnectRecord, part: PartName): Schema | null {
  return part === "key" ? record.keySchema : record.valueSchema;
}

export function withPart<R extends ConnectRecord>(
  record: R,
  part: PartName,
  schema: Schema | null,
  value: unknown,
): R {
  return part === "key"
    ? { ...record, key: value, keySchema: schema }
    : { ...record, value, valueSchema: schema };
}
