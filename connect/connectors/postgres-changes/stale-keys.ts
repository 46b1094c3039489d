// Finds the rows that consumers still have, although their table has lost them without a delete event.
//
// Only the table's topic knows these rows. Take its end offsets as a mark, and emit the table again: a key
// that has no record after the mark, and does not end with a tombstone, is stale. The keys before the mark
// are collected in a temporary database, because there can be more than fit in memory.
import type { DatabaseSync } from "node:sqlite";
import { deserialize, serialize } from "node:v8";
import type { RawKey, WrittenKey, WrittenTopic, WrittenTopics } from "../../connector.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { type Data, isObject, kindOf } from "../../data/schema.ts";
import { retriable } from "../../errors.ts";

const pageSize = 10_000;

export interface StaleKey extends RawKey {
  /** The key's fields, as far as they are numbers, text or booleans. */
  readonly fields: Readonly<Record<string, unknown>>;
  readonly form: string;
}

/** The end offsets of a topic at one moment, by partition. */
export interface Mark {
  readonly topic: string;
  readonly offsets: readonly number[];
}

const isAfter = (one: readonly number[], other: readonly number[]): boolean =>
  one.some((offset, partition) => offset > (other[partition] ?? 0));

/** Where to begin: every row that consumers have was emitted after the last mark that led to deletes. */
export const startOf = (mark: Mark, last: Mark | undefined): readonly number[] =>
  last?.topic === mark.topic && !isAfter(last.offsets, mark.offsets) ? last.offsets : [];

/** The names, kinds and units of a key's columns. Widening a column changes none of them. */
function formOf({ value, schema }: Data): string {
  const columns = schema?.fields?.map((field) => field.schema) ?? [schema];
  const units = columns.map((column) => [column?.name, column?.parameters?.scale]);
  const kinds = Object.entries(isObject(value) ? value : { value }).map(([name, each]) => [
    name,
    kindOf(each),
  ]);
  return JSON.stringify([kinds, units]);
}

function staleKeyOf({ partition, bytes, headers, data }: WrittenKey): StaleKey {
  const entries = Object.entries(isObject(data.value) ? data.value : {});
  const fields = Object.fromEntries(entries.filter(([, value]) => typeof value !== "object"));
  return { partition, bytes, headers, fields, form: formOf(data) };
}

export class StaleKeys {
  /** The form of the keys that the table has now. Null until one of them has been read. */
  form: string | null = null;
  /** Set when the last page has been yielded. */
  isComplete = false;
  isCompacted = false;
  /**
   * Yields the stale keys in pages, many of them empty. Emit each page before any other record of the table.
   */
  readonly pages: AsyncGenerator<readonly StaleKey[]>;

  constructor(written: WrittenTopics, mark: Mark, start: readonly number[]) {
    this.pages = this.#find(written, mark, start);
  }

  async *#find(written: WrittenTopics, mark: Mark, start: readonly number[]): StaleKeys["pages"] {
    const { DatabaseSync } = await import("node:sqlite");
    using db = new DatabaseSync("");
    db.exec("PRAGMA journal_mode = OFF; CREATE TABLE keys (id TEXT PRIMARY KEY, part INT, key BLOB); BEGIN");
    const describe = async (): Promise<WrittenTopic> => {
      const topic = await written.describe(mark.topic);
      if (topic === null) throw retriable(`the topic ${mark.topic} has been deleted`);
      return topic;
    };
    const { starts, ends } = await describe();
    const [from, middle] = [start, mark.offsets].map((offsets) =>
      starts.map((first, partition) => Math.max(first, offsets[partition] ?? 0)),
    );
    for await (const keys of written.keys(mark.topic, from!, middle!)) yield this.#note(db, keys, true);
    for await (const keys of written.keys(mark.topic, middle!, ends)) yield this.#note(db, keys, false);
    let read = ends;
    const take = db.prepare(
      `DELETE FROM keys WHERE id IN (SELECT id FROM keys LIMIT ${pageSize}) RETURNING key`,
    );
    for (;;) {
      // The stream has continued in the meantime, and may have inserted some of these keys again.
      const topic = await describe();
      for await (const keys of written.keys(mark.topic, read, topic.ends)) this.#note(db, keys, false);
      read = topic.ends;
      const page = take.all().map(({ key }): StaleKey => deserialize(key as Uint8Array));
      // Only retention moves a log's start, and a topic may have lost keys to it before it was compacted.
      this.isComplete = page.length === 0 && !isAfter(topic.starts, start);
      this.isCompacted = topic.isOnlyCompacted;
      if (page.length === 0) return;
      yield page;
    }
  }

  #note(db: DatabaseSync, keys: readonly WrittenKey[], isBeforeMark: boolean): [] {
    const put = db.prepare("REPLACE INTO keys VALUES (?, ?, ?)");
    const remove = db.prepare("DELETE FROM keys WHERE id = ?1 AND (?2 IS NULL OR part = ?2)");
    for (const key of keys) {
      const { data } = key;
      // It stands for the missing key of a record in a compacted topic.
      if (data.value === null) continue;
      if (!isBeforeMark && !key.isTombstone) this.form ??= formOf(data);
      // Equal keys can have different bytes, as when a registry gives their schema a new id.
      const id = jsonFormText(data.value, data.schema, "numbers");
      if (isBeforeMark && !key.isTombstone) put.run(id, key.partition, serialize(staleKeyOf(key)));
      else remove.run(id, isBeforeMark ? key.partition : null);
    }
    return [];
  }
}
