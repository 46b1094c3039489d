// core: takes a record through its transforms and converters, from a source to a topic or from a topic to a
// sink.
import { repeatedHeader } from "../../base/repeated-rows.ts";
import { schemaIdHeaders } from "../../proto/schemas/framing.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import type { RecordSteps } from "../config/record-steps.ts";
import type { RawKey, Sink, SourceRecord } from "../connector.ts";
import type { Converter, ReadContext } from "../data/converter.ts";
import { excerptText } from "../data/json-form.ts";
import type { Data, Schema } from "../data/schema.ts";
import { isPlainMarker, isSchemaHeader, keySchemaHeader, valueSchemaHeader } from "../data/schema-header.ts";
import { ConfigError, fullMessage, orElse, SchemaMissingError } from "../errors.ts";
import type { ConnectRecord, Header, PartName, SinkRecord } from "../record.ts";
import {
  type RecordPosition,
  type Stage,
  type StageDetails,
  StageError,
  withoutValues,
} from "./stage-error.ts";

interface RawHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

/** A record that is ready to be produced. */
export interface ConvertedRecord {
  readonly topic: string;
  readonly partition: number | undefined;
  readonly timestamp: number | undefined;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: RawHeader[] | undefined;
  readonly keySchema?: Schema | null;
  readonly valueSchema?: Schema | null;
  /** True if the key's bytes were taken from the topic. */
  readonly hasRawKey?: boolean;
}

/** A record as it was consumed. */
export interface ReadBytes {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RawHeader[];
}

const nothing: Data = { schema: null, value: null };

/** A ConfigError or a missing schema is not the record's fault, so it must not be tolerated like one. */
function failure(details: StageDetails): unknown {
  if ((details.cause as Error | null)?.name === "ConfigError") return details.cause;
  if (details.cause instanceof SchemaMissingError) return details.cause;
  const { content } = details;
  const isPrintable = typeof content !== "object" || content === null || content instanceof Uint8Array;
  return new StageError(isPrintable ? details : { ...details, content: excerptText(content) });
}

function write(converter: Converter, stage: Stage, data: Data, topic: string): Uint8Array | null {
  try {
    const bytes = converter.write(data, topic);
    // The record waits for its batch, and the source may reuse its buffer meanwhile.
    return bytes !== null && bytes === data.value ? Buffer.from(bytes) : bytes;
  } catch (cause) {
    throw failure({ stage, className: converter.className, cause, place: null, content: data.value });
  }
}

/** Like `write`, and appends the schema header of a default converter to `headers`. */
function writePart(
  converter: Converter,
  part: PartName,
  data: Data,
  topic: string,
  headers: RawHeader[],
): Uint8Array | null {
  const stage = part === "key" ? "KEY_CONVERTER" : "VALUE_CONVERTER";
  const bytes = write(converter, stage, data, topic);
  try {
    const value = bytes === null ? null : (converter.schemaHeader?.(data, bytes) ?? null);
    if (value !== null) headers.push({ key: part === "key" ? keySchemaHeader : valueSchemaHeader, value });
  } catch (cause) {
    throw failure({ stage, className: converter.className, cause, place: null, content: bytes });
  }
  return bytes;
}

function read(
  converter: Converter,
  stage: Stage,
  bytes: Uint8Array | null,
  place: RecordPosition & ReadContext,
  schemaHeader: Uint8Array | null = null,
): Data {
  try {
    return converter.read(bytes, schemaHeader, place);
  } catch (cause) {
    throw failure({ stage, className: converter.className, cause, place, content: bytes });
  }
}

type Steps = Omit<RecordSteps, "warnings">;

/** All methods throw StageError for a bad record, and ConfigError if the configuration is at fault. */
export class RecordPath {
  readonly #steps: Steps;
  /** The topic for source records that name none. */
  readonly #topic: string | null;
  /** Whether `read` applies the schema headers of the default converters. */
  readonly #restoresTypes: boolean;
  /** Consecutive records usually share their partition, and with it the start of their ids. */
  #last = { topic: "", partition: -1, idPrefix: "" };

  constructor(steps: Steps, topic: string | null, restoresTypes = false) {
    this.#steps = steps;
    this.#topic = topic;
    this.#restoresTypes = restoresTypes;
  }

  static forSink(steps: Steps, { type, options }: Pick<ConnectorSettings, "type" | "options">): RecordPath {
    const { restoresTypes = false } = (type.connector as Sink).definition;
    const restores = typeof restoresTypes === "function" ? restoresTypes(options) : restoresTypes;
    return new RecordPath(steps, null, restores);
  }

  /** The alias of the first transform that hides fields, from the one at `index` on. */
  #nextMask(index: number): string | undefined {
    return this.#steps.transforms.slice(index).find(({ hidesFields }) => hidesFields)?.name;
  }

  /** Returns null if a transform drops the record. */
  transform<R extends ConnectRecord>(record: R, place: RecordPosition | null): R | null {
    let at: R = record;
    for (const step of this.#steps.transforms) {
      const { name, className, apply } = step;
      let next: R | null;
      try {
        next = apply(at);
      } catch (cause) {
        const details = { stage: "TRANSFORMATION", className, alias: name, cause, place } as const;
        const mask = this.#nextMask(this.#steps.transforms.indexOf(step));
        if (mask === undefined) throw failure({ ...details, content: at.value });
        const reason = withoutValues(fullMessage(cause), at);
        throw failure({ ...details, content: undefined, unmasked: { mask, reason } });
      }
      if (next === null) return null;
      at = next;
    }
    return at;
  }

  /** Both steps at once, for converters without a registry. Returns null if a transform drops the record. */
  toTopic(given: SourceRecord<unknown>): ConvertedRecord | null {
    const record = this.fromSource(given);
    return record === null ? null : this.write(record);
  }

  /** Applies the transforms. Returns null if one drops the record. */
  fromSource(given: SourceRecord<unknown>): ConnectRecord | null {
    const topic = given.topic ?? this.#topic;
    if (topic === null) {
      throw new ConfigError("the records have no topic; set the option topic", "topic");
    }
    const { timestamp = null, partition = null } = given;
    const record: ConnectRecord = {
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
    return this.transform(record, null);
  }

  /** Await it until it returns undefined, then call `write`. */
  readyToWrite(record: ConnectRecord): Promise<void> | undefined {
    const { key, value } = this.#steps;
    return (
      key.readyToWrite?.({ schema: record.keySchema, value: record.key }, record.topic) ??
      value.readyToWrite?.({ schema: record.valueSchema, value: record.value }, record.topic)
    );
  }

  /** Await it until it returns undefined, then call `read` or `toSink`. */
  readyToRead(record: ReadBytes): Promise<void> | undefined {
    const { key, value } = this.#steps;
    return key.readyToRead?.(record.key, record) ?? value.readyToRead?.(record.value, record);
  }

  /** Converts a record without transforming it. */
  write(record: ConnectRecord, rawKey?: RawKey): ConvertedRecord {
    const { topic } = record;
    const { key, value, header } = this.#steps;
    const headers: RawHeader[] = rawKey === undefined ? [] : [...rawKey.headers];
    for (const item of record.headers) {
      // A schema header that was copied from another topic would describe other bytes.
      if (isSchemaHeader(item.key)) continue;
      if (key.registry !== undefined && item.key === schemaIdHeaders.key) continue;
      if (value.registry !== undefined && item.key === schemaIdHeaders.value) continue;
      const convert = (): Uint8Array | null => write(header, "HEADER_CONVERTER", item, topic);
      // No choice of converter may keep a repair from being written, or from being read below.
      const own = item.key === repeatedHeader ? orElse(convert, Buffer.from(String(item.value))) : item.bytes;
      const bytes = own === undefined ? convert() : own;
      headers.push({ key: item.key, value: bytes });
    }
    return {
      topic,
      partition: rawKey?.partition ?? record.partition ?? undefined,
      timestamp: record.timestamp ?? undefined,
      key:
        rawKey?.bytes ??
        writePart(key, "key", { schema: record.keySchema, value: record.key }, topic, headers),
      value: writePart(value, "value", { schema: record.valueSchema, value: record.value }, topic, headers),
      headers: headers.length === 0 ? undefined : headers,
      keySchema: record.keySchema,
      valueSchema: record.valueSchema,
      hasRawKey: rawKey !== undefined,
    };
  }

  /** Converts a record without transforming it. */
  read(record: ReadBytes): SinkRecord {
    const { topic, partition, offset, timestamp } = record;
    const { key, value, header } = this.#steps;
    let keyHeader: Uint8Array | null = null;
    let valueHeader: Uint8Array | null = null;
    for (const item of record.headers) {
      if (!isSchemaHeader(item.key) || !(this.#restoresTypes || isPlainMarker(item.value))) continue;
      if (item.key === keySchemaHeader) keyHeader = item.value;
      else if (item.key === valueSchemaHeader) valueHeader = item.value;
    }
    const keyData = record.key === null ? nothing : read(key, "KEY_CONVERTER", record.key, record, keyHeader);
    const valueData =
      record.value === null ? nothing : read(value, "VALUE_CONVERTER", record.value, record, valueHeader);
    const headers: Header[] = [];
    for (const { key: name, value: bytes } of record.headers) {
      if (name === repeatedHeader) {
        const reason = Buffer.from(bytes ?? []).includes("request") ? "request" : "repair";
        headers.push({ key: name, bytes, schema: null, value: reason });
      } else if (!isSchemaHeader(name))
        headers.push({ key: name, bytes, ...read(header, "HEADER_CONVERTER", bytes, record) });
    }
    if (topic !== this.#last.topic || partition !== this.#last.partition)
      this.#last = { topic, partition, idPrefix: `${topic}-${partition}-` };
    return {
      topic,
      partition,
      offset,
      timestamp: timestamp < 0 ? null : timestamp,
      key: keyData.value,
      keySchema: keyData.schema,
      value: valueData.value,
      valueSchema: valueData.schema,
      headers,
      id: this.#last.idPrefix + offset,
      origin: { topic, partition, offset },
    };
  }

  /** Returns null if a transform drops the record. */
  toSink(record: ReadBytes): SinkRecord | null {
    try {
      return this.transform(this.read(record), record);
    } catch (error) {
      const mask = this.#nextMask(0);
      if (mask === undefined || !(error instanceof StageError)) throw error;
      if (error.details.stage === "TRANSFORMATION") throw error;
      // A parser can quote any part of the bytes.
      const unmasked = { mask, reason: "the reason could reveal a masked value" };
      throw new StageError({ ...error.details, content: undefined, unmasked });
    }
  }
}
