// shell: writes a connector's offsets to one topic, with their large fields in pieces (offset-pieces.ts).
//
// New pieces come first, then the offset, and then tombstones for the pieces that it no longer needs. All go
// to the same partition, so wherever a writer, a reader or a mirror stops, the last offset is complete. Each
// store names its pieces differently, so a task that has been replaced cannot damage its successor's. If
// that task writes a last, late offset, its pieces may be gone, and the next task fails with the remedy.
import type { ClientEnv } from "../../base/ports/env.ts";
import { type ConnectionConfig, murmur2 } from "../../client/core.ts";
import { AdminClient } from "../../client/shells.ts";
import type { SourceOffset } from "../connector.ts";
import { jsonText } from "../data/json-text.ts";
import { isObject } from "../data/schema.ts";
import { type Piece, pieceField, splitText } from "../state/offset-pieces.ts";
import { type OffsetPlace, offsetRecord, type SourceOffsetRecord } from "../state/offset-table.ts";

/** In characters. */
const largeLength = 64 * 1024;
const pieceLength = 32 * 1024;
/** What fits into a request of the default size. */
const wholeBytesMax = 1024 * 1024 - 128;

/** Must resolve only when no later records can be stored without these. */
export type SendOffsets = (records: readonly SourceOffsetRecord[]) => Promise<unknown> | undefined;
/** A null offset deletes it. */
export type OffsetChange = OffsetPlace & { readonly offset: SourceOffset | null };

/** A large field whose pieces have been written. */
interface Field extends Piece {
  readonly ids: readonly string[];
  readonly list: string;
}

export class OffsetStore {
  /** If set, an offset that fits into a record is not split, so that every worker can read it. */
  prefersWhole = false;
  readonly topic: string;
  readonly #env: ClientEnv;
  readonly #connection: ConnectionConfig;
  readonly #connector: string;
  readonly #name: string;
  /** By the offset's key: its large fields, and all its pieces that may be in the topic. */
  readonly #written = new Map<string, { fields: Map<string, Field>; readonly ids: Set<string> }>();
  #count = 0;
  #partitions: number | undefined;

  constructor(env: ClientEnv, connection: ConnectionConfig, topic: string, connector: string) {
    this.topic = topic;
    this.#env = env;
    this.#connection = connection;
    this.#connector = connector;
    this.#name = Buffer.from(env.random.bytes(6)).toString("hex");
  }

  /** Whether this store has split the offset's last value. */
  isSplit({ partition, key }: OffsetPlace): boolean {
    return Boolean(this.#written.get(offsetRecord(this.#connector, partition, null, key).key)?.fields.size);
  }

  /** Calls must not overlap. One that has failed may be repeated. */
  async write(changes: readonly OffsetChange[], send: SendOffsets): Promise<void> {
    const records: SourceOffsetRecord[] = [];
    for (const change of changes) records.push(await this.#writePieces(change, send));
    await send(records);
    for (const { key } of records) {
      const { fields, ids } = this.#written.get(key)!;
      const needed = new Set([...fields.values()].flatMap((field) => [field.list, ...field.ids]));
      const unneeded = [...ids].filter((id) => !needed.has(id));
      await this.#sendPieces(key, new Map(unneeded.map((id) => [id, null])), send);
      for (const id of unneeded) ids.delete(id);
    }
  }

  /** Returns the record of the offset itself. */
  async #writePieces(change: OffsetChange, send: SendOffsets): Promise<SourceOffsetRecord> {
    const { partition, offset } = change;
    const { key } = offsetRecord(this.#connector, partition, null, change.key);
    const written = this.#written.get(key) ?? {
      fields: new Map<string, Field>(),
      ids: new Set(change.pieces),
    };
    this.#written.set(key, written);
    const isWhole = this.prefersWhole && Buffer.byteLength(key + jsonText(offset)) <= wholeBytesMax;
    const pieces = new Map<string, Piece>();
    const add = (piece: Piece): string => {
      const id = `${this.#name}.${this.#count + pieces.size}`;
      pieces.set(id, piece);
      written.ids.add(id);
      return id;
    };
    const fields = new Map<string, Field>();
    for (const [name, value] of isWhole || !isObject(offset) ? [] : Object.entries(offset)) {
      const given: Piece =
        typeof value === "string" ? { text: value } : { text: jsonText(value), json: true };
      if (given.text?.length > largeLength) fields.set(name, cut(given, written.fields.get(name), add));
    }
    await this.#sendPieces(key, pieces, send);
    // After a failure, the next attempt uses the same ids, so that attempts do not fill the topic.
    this.#count += pieces.size;
    written.fields = fields;
    if (fields.size === 0) return offsetRecord(this.#connector, partition, offset, key);
    const small = Object.fromEntries(Object.entries(offset!).filter(([name]) => !fields.has(name)));
    const lists = Object.fromEntries([...fields].map(([name, { list }]) => [name, list]));
    return { key, value: splitText({ offset: small, lists }) };
  }

  async #sendPieces(of: string, pieces: ReadonlyMap<string, Piece | null>, send: SendOffsets): Promise<void> {
    if (pieces.size === 0) return;
    if (this.#partitions === undefined) {
      await using admin = new AdminClient(this.#env, this.#connection);
      this.#partitions = (await admin.describeTopics([this.topic]))[0]!.partitions.length;
    }
    const partition = (murmur2(Buffer.from(of)) & 0x7fffffff) % this.#partitions;
    const recordOf = ([id, piece]: [string, Piece | null]) =>
      offsetRecord(this.#connector, { [pieceField]: id, of }, piece);
    await send([...pieces].map((entry) => ({ ...recordOf(entry), partition })));
  }
}

/** Keeps the pieces that have not changed. That is most of them if a field changes near its end. */
function cut(given: Piece, before: Field | undefined, add: (piece: Piece) => string): Field {
  if (given.text === before?.text && given.json === before.json) return { ...before, ...given };
  const ids = Array.from({ length: Math.ceil(given.text.length / pieceLength) }, (_, index) => {
    const pieceOf = ({ text }: Piece): string => text.slice(index * pieceLength, (index + 1) * pieceLength);
    const text = pieceOf(given);
    return before !== undefined && text === pieceOf(before) ? before.ids[index]! : add({ text });
  });
  return { ...given, ids, list: add({ ...given, text: ids.join(" ") }) };
}
