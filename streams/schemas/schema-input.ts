// core: reads one partition of a source that has schema codecs. A record whose schema is missing stays at the
// head of its queue until the schema has arrived.
import { prefixKey, schemaIdHeader, schemaIdHeaders } from "../../proto/schemas/framing.ts";
import { StreamsError } from "../errors.ts";
import type { HeadRecord, RawRecord, SchemaReader } from "../task/input-queue.ts";
import type { AnyCodec } from "../topology/operator.ts";
import type { Part } from "./schema-codecs.ts";
import type { SchemaGate, SchemaWait } from "./schema-gate.ts";

export interface SchemaInputSettings {
  readonly gate: SchemaGate;
  readonly topic: string;
  readonly key: AnyCodec;
  readonly value: AnyCodec;
  /** The parts whose schema id may be in a header. */
  readonly headerParts: readonly Part[];
  /** The schema id that all keys must have, because it decides their partition. Null: any. */
  readonly keyId: number | null;
}

export class SchemaInput implements SchemaReader {
  readonly key: AnyCodec;
  readonly value: AnyCodec;
  readonly #settings: SchemaInputSettings;
  #wait: SchemaWait | null = null;

  constructor(settings: SchemaInputSettings) {
    this.key = settings.key;
    this.value = settings.value;
    this.#settings = settings;
  }

  /** Resolves when `read` is worth calling again. */
  get ready(): Promise<void> {
    return this.#wait?.ended ?? Promise.resolve();
  }

  read(raw: RawRecord, partition: number, decode: (raw: RawRecord) => HeadRecord): HeadRecord | null {
    const { gate, headerParts, keyId, topic } = this.#settings;
    if (this.#wait?.isOver() === false) return null;
    gate.take();
    const head = decode(withIdsInPrefixes(raw, headerParts));
    this.#wait = gate.take();
    if (this.#wait !== null) return null;
    if (keyId === null || head.problem !== null || head.key === null) return head;
    const isInHeader = schemaIdHeader("key", raw.headers) !== null;
    const found = isInHeader || raw.key === null ? null : prefixKey(raw.key);
    if (found === keyId) return head;
    const has = isInHeader ? "its schema id in a header" : `the schema id ${found}`;
    const text =
      `${topic}-${partition} at offset ${raw.offset}: the key has ${has}, but the program's key schema has ` +
      `the id ${keyId}. The id decides the partition, so equal keys could miss each other in a store or ` +
      'join. Add .repartition("...") after the source (for a table: ' +
      '.toStream().repartition("...").toTable("...")) ' +
      "or, if the topic has only one key schema, use that one";
    throw new StreamsError("WRONG_TOPIC", text);
  }
}

/**
 * Moves schema ids from the headers to the front of the key and value, which every reader accepts too. Stores
 * keep no headers, and a header that was forwarded would misname the schema of a result.
 */
export function withIdsInPrefixes(raw: RawRecord, parts: readonly Part[]): RawRecord {
  const headers = withoutIdHeaders(raw.headers, parts);
  if (headers === raw.headers) return raw;
  const bytesOf = (part: Part): Uint8Array | null => {
    const id = parts.includes(part) ? schemaIdHeader(part, raw.headers) : null;
    const bytes = raw[part];
    return id === null || bytes === null ? bytes : Buffer.concat([id, bytes]);
  };
  const { offset, timestamp } = raw;
  return { offset, timestamp, key: bytesOf("key"), value: bytesOf("value"), headers };
}

/** Returns the same array if it has no such header. */
export function withoutIdHeaders(
  headers: RawRecord["headers"],
  parts: readonly Part[],
): RawRecord["headers"] {
  if (headers.length === 0) return headers;
  const kept = headers.filter(({ key }) => !parts.some((part) => key === schemaIdHeaders[part]));
  return kept.length === headers.length ? headers : kept;
}
