// core: source offsets, replayed from Kafka Connect's offset topic.
import type { SourceOffset, SourcePartition } from "../connector.ts";
import { jsonText, parseJson } from "../data/json-text.ts";
import { isObject } from "../data/schema.ts";
import { orElse } from "../errors.ts";
import { joinOffset, pieceField, splitMark } from "./offset-pieces.ts";

/** Where an offset is stored. */
export interface OffsetPlace {
  readonly partition: SourcePartition;
  /** Set if the key in the topic is not the one that `partition` would get, as in `["name",null]`. */
  readonly key?: string;
  /** The ids of its pieces, if it has any. They include those that a crash has left behind. */
  readonly pieces?: readonly string[];
}

export interface StoredSourceOffset extends OffsetPlace {
  readonly offset: SourceOffset;
  /** Set if pieces are missing, or if the stored value is not JSON. `offset` is then `{ text }`. */
  readonly isMalformed?: true;
}

/** Never throws, so that one bad record does not stop every worker. */
function parseOffset(text: string, pieces?: Map<string, string>): Omit<StoredSourceOffset, "partition"> {
  try {
    return text.startsWith(splitMark)
      ? joinOffset(text, pieces)
      : { offset: parseJson(text) as SourceOffset };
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
  readonly partition?: number;
}

export class OffsetTable {
  /**
   * By connector, then by canonical partition. Keys are kept as they were: the topic is compacted by them.
   */
  readonly #offsets = new Map<
    string,
    Map<string, { key: string; partition: SourcePartition; text: string }>
  >();
  /** By the key of their offset, then by id. */
  readonly #pieces = new Map<string, Map<string, string>>();

  apply(key: string, value: string | null): void {
    const parts = orElse(() => parseJson(key), null);
    if (!Array.isArray(parts) || typeof parts[0] !== "string") return;
    const connector = parts[0];
    const partition = (parts[1] ?? {}) as SourcePartition;
    const text = value?.trim() === "null" ? null : value;
    if (partition[pieceField]) put(this.#pieces, String(partition.of), String(partition[pieceField]), text);
    else
      put(
        this.#offsets,
        connector,
        canonicalText(partition),
        text === null ? null : { key, partition, text },
      );
  }

  of(connector: string): StoredSourceOffset[] {
    const stored = [...(this.#offsets.get(connector)?.values() ?? [])];
    return stored.map(({ key, partition, text }) => ({
      ...this.placeOf(connector, partition),
      ...parseOffset(text, this.#pieces.get(key)),
    }));
  }

  placeOf(connector: string, partition: SourcePartition): OffsetPlace {
    const usual = offsetRecord(connector, partition, null).key;
    const key = this.#offsets.get(connector)?.get(canonicalText(partition))?.key ?? usual;
    const pieces = this.#pieces.get(key);
    return { partition, ...(key !== usual && { key }), ...(pieces && { pieces: [...pieces.keys()] }) };
  }
}

/** Null deletes the item. */
function put<T>(groups: Map<string, Map<string, T>>, name: string, id: string, item: T | null): void {
  const group = groups.get(name) ?? new Map();
  if (item === null) group.delete(id);
  else group.set(id, item);
  if (group.size === 0) groups.delete(name);
  else groups.set(name, group);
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
