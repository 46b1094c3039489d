// core: source offsets, replayed from Kafka Connect's offset topic.
import type { SourceOffset, SourcePartition } from "../connector.ts";
import { jsonText, parseJson } from "../data/json-text.ts";
import { isObject } from "../data/schema.ts";
import { orElse } from "../errors.ts";

export interface StoredSourceOffset {
  readonly partition: SourcePartition;
  readonly offset: SourceOffset;
  /** Set if the stored value is not JSON. `offset` is then `{ text }`. */
  readonly isMalformed?: true;
  /** Set if the key in the topic is not the one that `partition` would get, as in `["name",null]`. */
  readonly key?: string;
}

/** Never throws, so that one bad record does not stop every worker. Returns null for a tombstone. */
function parseOffset(text: string | null): Omit<StoredSourceOffset, "partition"> | null {
  try {
    const offset = text === null ? null : (parseJson(text) as SourceOffset | null);
    return offset === null ? null : { offset };
  } catch {
    return { offset: { text }, isMalformed: true };
  }
}

/** JSON with sorted keys, so that the order of fields does not matter. */
export function canonicalText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalText).join(",")}]`;
  if (!isObject(value)) return jsonText(value ?? null);
  const names = Object.keys(value).sort();
  return `{${names.map((name) => `${JSON.stringify(name)}:${canonicalText(value[name])}`).join(",")}}`;
}

export interface SourceOffsetRecord {
  readonly key: string;
  readonly value: string | null;
}

export class OffsetTable {
  /**
   * By connector, then by canonical partition. Keys are kept as they were: the topic is compacted by them.
   */
  readonly #offsets = new Map<string, Map<string, StoredSourceOffset & { readonly key: string }>>();

  apply(key: string, value: string | null): void {
    const parts = orElse(() => parseJson(key), null);
    if (!Array.isArray(parts) || typeof parts[0] !== "string") return;
    const connector = parts[0];
    const partition = (parts[1] ?? {}) as SourcePartition;
    const ofConnector = this.#offsets.get(connector) ?? new Map();
    this.#offsets.set(connector, ofConnector);
    const parsed = parseOffset(value);
    if (parsed === null) ofConnector.delete(canonicalText(partition));
    else ofConnector.set(canonicalText(partition), { key, partition, ...parsed });
    if (ofConnector.size === 0) this.#offsets.delete(connector);
  }

  of(connector: string): StoredSourceOffset[] {
    const stored = [...(this.#offsets.get(connector)?.values() ?? [])];
    return stored.map(({ key, ...item }) =>
      key === offsetRecord(connector, item.partition, null).key ? item : { ...item, key },
    );
  }

  /** A null offset makes a tombstone. */
  record(connector: string, partition: SourcePartition, offset: SourceOffset | null): SourceOffsetRecord {
    const known = this.#offsets.get(connector)?.get(canonicalText(partition));
    return offsetRecord(connector, partition, offset, known?.key);
  }
}

/** Pass `key` to keep the bytes of a key that is already in the topic. */
export function offsetRecord(
  connector: string,
  partition: SourcePartition,
  offset: SourceOffset | null,
  key = `[${JSON.stringify(connector)},${jsonText(partition)}]`,
): SourceOffsetRecord {
  return { key, value: offset === null ? null : jsonText(offset) };
}
