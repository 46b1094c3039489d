// core: takes a record through converters and transforms: from a source to the bytes of a topic, or from the
// bytes to a sink.
import type { RecordSteps } from "../config/record-steps.ts";
import type { SourceRecord } from "../connector.ts";
import type { Converter } from "../data/converters.ts";
import type { Data } from "../data/schema.ts";
import { ConfigError } from "../errors.ts";
import type { ConnectRecord, Header, SinkRecord } from "../record.ts";
import { type RecordPosition, type Stage, StageError } from "./stage-error.ts";

/** A record as it is written. */
export interface ConvertedRecord {
  readonly topic: string;
  readonly partition: number | undefined;
  readonly timestamp: number | undefined;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: { readonly key: string; readonly value: Uint8Array | null }[] | undefined;
}

/** A record as it was read. */
export interface ReadBytes {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly { readonly key: string; readonly value: Uint8Array | null }[];
}

const nothing: Data = { schema: null, value: null };

export class RecordPath {
  readonly #steps: RecordSteps;
  /** For records of a source that name no topic. */
  readonly #topic: string | null;

  constructor(steps: RecordSteps, topic: string | null) {
    this.#steps = steps;
    this.#topic = topic;
  }

  #run<T>(stage: Stage, className: string, content: unknown, place: RecordPosition | null, run: () => T): T {
    try {
      return run();
    } catch (cause) {
      throw new StageError({ stage, className, cause, place, content });
    }
  }

  /** Calls `onStep` with the record after each transform. Null: a transform has dropped it. */
  transform<R extends ConnectRecord>(
    record: R,
    place: RecordPosition | null,
    onStep?: (name: string, record: R | null) => void,
  ): R | null {
    let at: R = record;
    for (const { name, className, apply } of this.#steps.transforms) {
      const next = this.#run("TRANSFORMATION", `${className} ${name}`, at.value, place, () => apply(at));
      onStep?.(name, next);
      if (next === null) return null;
      at = next;
    }
    return at;
  }

  /** Null: a transform has dropped it. Throws StageError, and ConfigError if it has no topic. */
  toTopic(given: SourceRecord<unknown>): ConvertedRecord | null {
    const topic = given.topic ?? this.#topic;
    if (topic === null) {
      throw new ConfigError("the records have no topic; set topic to the one they should go to", "topic");
    }
    const { timestamp = null, partition = null } = given;
    let record: ConnectRecord = {
      topic,
      partition,
      timestamp: timestamp instanceof Date ? timestamp.getTime() : timestamp,
      key: given.key ?? null,
      keySchema: given.keySchema ?? null,
      value: given.value ?? null,
      valueSchema: given.valueSchema ?? null,
      headers:
        given.headers === undefined
          ? []
          : Object.entries(given.headers).map(([key, value]) => ({ key, value, schema: null })),
    };
    if (this.#steps.transforms.length > 0) {
      const changed = this.transform(record, null);
      if (changed === null) return null;
      record = changed;
    }
    const { key, value } = this.#steps;
    return {
      topic: record.topic,
      partition: record.partition ?? undefined,
      timestamp: record.timestamp ?? undefined,
      key: this.#write(key, "KEY_CONVERTER", { schema: record.keySchema, value: record.key }),
      value: this.#write(value, "VALUE_CONVERTER", { schema: record.valueSchema, value: record.value }),
      headers: record.headers.length === 0 ? undefined : this.#writeHeaders(record.headers),
    };
  }

  #write(converter: Converter, stage: Stage, data: Data): Uint8Array | null {
    const bytes = this.#run(stage, converter.className, data.value, null, () => converter.write(data));
    // The record waits for others, and the source may reuse its buffer meanwhile.
    return bytes !== null && bytes === data.value ? Buffer.from(bytes) : bytes;
  }

  #writeHeaders(headers: readonly Header[]): { key: string; value: Uint8Array | null }[] {
    const { header } = this.#steps;
    return headers.map((item) => ({
      key: item.key,
      value: item.bytes === undefined ? this.#write(header, "HEADER_CONVERTER", item) : item.bytes,
    }));
  }

  /** Before the transforms. Throws StageError. */
  read(record: ReadBytes): SinkRecord {
    const { topic, partition, offset, timestamp } = record;
    const { key, value, header } = this.#steps;
    const read = (converter: Converter, stage: Stage, bytes: Uint8Array | null): Data =>
      this.#run(stage, converter.className, bytes, record, () => converter.read(bytes));
    const keyData = record.key === null ? nothing : read(key, "KEY_CONVERTER", record.key);
    const valueData = record.value === null ? nothing : read(value, "VALUE_CONVERTER", record.value);
    return {
      topic,
      partition,
      offset,
      timestamp: timestamp < 0 ? null : timestamp,
      key: keyData.value,
      keySchema: keyData.schema,
      value: valueData.value,
      valueSchema: valueData.schema,
      headers: record.headers.map((item) => ({
        key: item.key,
        bytes: item.value,
        ...read(header, "HEADER_CONVERTER", item.value),
      })),
      id: `${topic}-${partition}-${offset}`,
      origin: { topic, partition, offset },
    };
  }

  /** Null: a transform has dropped it. Throws StageError. */
  toSink(record: ReadBytes): SinkRecord | null {
    const read = this.read(record);
    return this.#steps.transforms.length === 0 ? read : this.transform(read, record);
  }
}
