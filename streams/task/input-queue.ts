// core: the records of one partition that a task has not worked on yet. Only the first one is decoded.
import type { SourceSpec } from "../topology/operator.ts";
import { type RecordHeader, RecordView } from "./record-view.ts";

/** A record as it was read. */
export interface RawRecord {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

/** The first record, decoded. */
export interface HeadRecord {
  readonly raw: RawRecord;
  readonly key: unknown;
  readonly value: unknown;
  readonly timestamp: number;
  /** Not null: the record has no effect. */
  readonly problem: "cannot be decoded" | "timestamp" | null;
  readonly error: unknown;
}

export interface InputQueueSettings {
  readonly source: SourceSpec;
  readonly topic: string;
  readonly partition: number;
  /** Of the next record; -1: not known yet. */
  readonly position: number;
  /** The operators behind it need no values, so they stay bytes. */
  readonly skipsValues: boolean;
  wallMs(): number;
  /** Timestamps that are so far ahead of the clock are in another unit than milliseconds, or wrong. */
  readonly aheadMaxMs: number;
}

export class InputQueue {
  readonly topic: string;
  readonly partition: number;
  readonly source: SourceSpec;
  /** The greatest timestamp that left the queue; -1: none. */
  time = -1;
  /** Of the next record to work on; -1: not known yet. */
  position: number;
  /** How often the position went back, as it does when the topic is created again. */
  rewinds = 0;
  /** Since when it is empty, by the clock; null: it is not. */
  emptySinceMs: number | null = null;
  readonly #batches: (readonly RawRecord[])[] = [];
  #at = 0;
  #size = 0;
  /** Of the last batch, on average. */
  #recordBytes = 0;
  /** After the records in the queue. */
  #end: number;
  #head: HeadRecord | null = null;
  readonly #view = new RecordView();
  readonly #settings: InputQueueSettings;
  /** Of a timestamp, when the clock was last read. */
  #timeMax = -1;

  constructor(settings: InputQueueSettings) {
    this.topic = settings.topic;
    this.partition = settings.partition;
    this.source = settings.source;
    this.position = settings.position;
    this.#end = settings.position;
    this.#settings = settings;
  }

  get size(): number {
    return this.#size;
  }

  /** What its records need in memory, roughly. */
  get bytes(): number {
    return this.#size * this.#recordBytes;
  }

  /** `end`: the offset after the records, and after what is hidden behind them. */
  add(records: readonly RawRecord[], end: number): void {
    if (records.length === 0) {
      this.#end = Math.max(this.#end, end);
      if (this.#size === 0) this.position = this.#end;
      return;
    }
    this.#end = end;
    if (this.position < 0) this.position = records[0]!.offset;
    if (this.#size === 0) this.#rewindTo(records[0]!.offset);
    this.#batches.push(records);
    this.#size += records.length;
    this.#recordBytes = averageBytes(records);
    this.emptySinceMs = null;
  }

  get head(): HeadRecord | null {
    if (this.#head === null && this.#size > 0) this.#head = this.#decode(this.#batches[0]![this.#at]!);
    return this.#head;
  }

  /** The first record has been worked on. */
  shift(nowMs: number): void {
    const { timestamp, raw } = this.#head!;
    if (timestamp > this.time) this.time = timestamp;
    this.#head = null;
    this.#size--;
    this.#at++;
    if (this.#at === this.#batches[0]!.length) {
      this.#batches.shift();
      this.#at = 0;
    }
    this.position = this.#size === 0 ? this.#end : raw.offset + 1;
    if (this.#size === 0) this.emptySinceMs = nowMs;
    else if (this.#at === 0) this.#rewindTo(this.#batches[0]![0]!.offset);
  }

  /** Moves the position back to the next record, if that is before it. */
  #rewindTo(offset: number): void {
    if (offset >= this.position) return;
    this.position = offset;
    this.rewinds++;
  }

  #decode(raw: RawRecord): HeadRecord {
    const { source } = this;
    const { key: keyBytes, value: valueBytes } = raw;
    let key: unknown = null;
    let value: unknown = null;
    try {
      key = source.isTable && keyBytes === null ? null : source.key.decode(keyBytes);
      const isPlain = this.#settings.skipsValues || (source.isTable && valueBytes === null);
      value = isPlain ? valueBytes : source.value.decode(valueBytes);
    } catch (error) {
      return { raw, key, value, timestamp: raw.timestamp, problem: "cannot be decoded", error };
    }
    let timestamp: number | null;
    try {
      timestamp = this.#timeOf(raw, key, value);
    } catch (error) {
      return { raw, key, value, timestamp: raw.timestamp, problem: "timestamp", error };
    }
    if (timestamp !== null && timestamp >= 0 && (timestamp <= this.#timeMax || this.#isNear(timestamp)))
      return { raw, key, value, timestamp, problem: null, error: null };
    const error = new Error(`its time is ${timestamp}; it should be milliseconds since 1970`);
    return { raw, key, value, timestamp: this.time, problem: "timestamp", error };
  }

  #isNear(timestamp: number): boolean {
    const { wallMs, aheadMaxMs } = this.#settings;
    this.#timeMax = wallMs() + aheadMaxMs;
    return timestamp <= this.#timeMax;
  }

  #timeOf(raw: RawRecord, key: unknown, value: unknown): number | null {
    const { time } = this.source;
    if (time === "record") return raw.timestamp;
    if (time === "clock") return this.#settings.wallMs();
    const view = this.#view;
    view.topic = this.topic;
    view.partition = this.partition;
    view.offset = raw.offset;
    view.timestamp = raw.timestamp;
    view.headers = raw.headers;
    view.partitionTime = this.time;
    return time(value as never, key as never, view);
  }
}

/** What a record needs beside its key and value. */
const overheadBytes = 200;

function averageBytes(records: readonly RawRecord[]): number {
  let bytes = 0;
  for (const { key, value } of records) bytes += (key?.length ?? 0) + (value?.length ?? 0);
  return overheadBytes + bytes / records.length;
}
