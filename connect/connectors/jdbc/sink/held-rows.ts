// Rows that the database refuses because of other rows, such as a child whose parent has not arrived,
// or a replayed row whose unique value has since passed to another. They are held back, uncommitted, until
// other records resolve the conflict or a later record of their key supersedes them.
import type { SinkRecord } from "../../../record.ts";
import type { TableName } from "../database.ts";
import type { Dialect } from "../jdbc-url.ts";
import type { Row } from "./row-encoder.ts";
import { keyText } from "./statements.ts";

/** Other rows may end the conflict. If none do, `cause` is the outcome. */
export class Conflict extends Error {
  declare readonly cause: Error;
  /** The tables of those rows, as `bareName` has them. Empty if they are unknown. */
  readonly awaits: readonly string[];

  constructor(cause: Error, awaits: readonly string[]) {
    super(cause.message, { cause });
    this.awaits = awaits;
  }
}

/** A delete that would cascade to rows whose own records may yet move them to another parent. */
export class Cascade extends Conflict {}

/** Equal for all spellings of a table's name. */
export const bareName = ({ table }: Pick<TableName, "table">): string => table.toLowerCase();

/** Rows of one queue are written in order. The conflict is that of the row, or of one ahead of it. */
export type Blocked = ReadonlyMap<Row, Conflict>;

export const partitionQueue = ({ topic, partition }: { topic: string; partition: number }): string =>
  `${topic}:${partition}`;

export const tableQueue = ({ table: { name } }: Row): string => `${name.schema}.${name.table}`;

/** Keys that a collation may consider equal share a queue. A row without a key has its own. */
export function keyQueue(row: Row): string {
  if (row.keys.length === 0) return row.change.record.id;
  const parts = keyText(row).split("\0");
  const folded = (text: string): string =>
    text
      .normalize("NFKD")
      .toLowerCase()
      .replace(/[\p{M} ]/gu, "");
  const key = parts.map((part, at) => (row.keys[at]?.comparesExactly ? part.trimEnd() : folded(part)));
  return [tableQueue(row), ...key].join("\0");
}

/** One row with the effect of writing both in order, or null if there is none. */
export function supersede(earlier: Row | null, row: Row, dialect: Dialect): Row | null {
  const { operation } = row.change;
  if (earlier?.table !== row.table || keyText(earlier) !== keyText(row)) return null;
  if (operation === "delete") return row;
  if (operation === "insert") return null;
  if (earlier.change.operation !== "delete") {
    const cells = new Map([...earlier.cells, ...row.cells]);
    const lacking = [...(earlier.unavailable ?? []), ...(row.unavailable ?? [])].filter(
      (it) => !cells.has(it),
    );
    return { ...row, cells, unavailable: lacking.length > 0 ? lacking : null };
  }
  // The row is replaced, so its other columns return to their defaults. SQLite cannot say DEFAULT.
  const others = row.table.columns.filter(
    (it) => !row.cells.has(it) && !it.isGenerated && !it.isAutoIncrement,
  );
  if (operation === "update" || row.unavailable !== null) return null;
  if (dialect === "sqlite" && others.some(({ hasDefault }) => hasDefault)) return null;
  const defaults = others.map((column) => [column, column.hasDefault ? undefined : null] as const);
  return { ...row, cells: new Map([...row.cells, ...defaults]) };
}

const isWrite = ({ change }: Row): boolean => !["delete", "truncate"].includes(change.operation);

interface Held {
  readonly row: Row;
  readonly queue: string;
  readonly conflict: Conflict;
  sinceMs: number;
  /** When the connector was first seen to have tried every record that existed at `sinceMs`. */
  triedMs: number;
}

export class HeldRows {
  /** In the order of arrival. */
  readonly #held = new Map<SinkRecord, Held>();
  #partitions = new Map<string, SinkRecord[]>();
  #queues = new Map<string, Conflict>();
  #lastOfKey: Map<string, Row> | null = null;
  #written: Set<string> | null = null;

  get records(): SinkRecord[] {
    return [...this.#held.keys()];
  }

  of(topic: string, partition: number): readonly SinkRecord[] {
    return this.#partitions.get(partitionQueue({ topic, partition })) ?? [];
  }

  /** Whether a row waits to be inserted into the table, or updated in it. */
  writesTo(table: string): boolean {
    this.#written ??= new Set(
      this.#held.values().flatMap(({ row }) => (isWrite(row) ? [bareName(row.table.name)] : [])),
    );
    return this.#written.has(table);
  }

  some(test: (row: Row, conflict: Conflict) => unknown): boolean {
    return this.#held.values().some(({ row, conflict }) => test(row, conflict));
  }

  /** Whether the last held row with the key of this delete writes it again. */
  restores(deletion: Row): boolean {
    this.#lastOfKey ??= new Map(this.#held.values().map(({ row }) => [keyQueue(row), row]));
    const last = this.#lastOfKey.get(keyQueue(deletion));
    return last !== undefined && isWrite(last);
  }

  /** The rows that must queue behind held ones. */
  behind(rows: readonly Row[], queueOf: (row: Row) => string): Blocked {
    const queued = this.#queues.size === 0 ? [] : rows.filter((row) => this.#queues.has(queueOf(row)));
    return new Map(queued.map((row) => [row, this.#queues.get(queueOf(row))!]));
  }

  /** Holds those of `records` that are blocked, and forgets the others. */
  update(
    records: readonly SinkRecord[],
    blocked: Blocked,
    queueOf: (row: Row) => string,
    nowMs: number,
  ): void {
    if (blocked.size + this.#held.size === 0) return;
    const rows = new Map([...blocked.keys()].map((row) => [row.change.record, row]));
    for (const record of records) {
      const row = rows.get(record);
      const { sinceMs = nowMs, triedMs = Number.POSITIVE_INFINITY } = this.#held.get(record) ?? {};
      if (row === undefined) this.#held.delete(record);
      else
        this.#held.set(record, { row, queue: queueOf(row), conflict: blocked.get(row)!, sinceMs, triedMs });
    }
    this.#lastOfKey = null;
    this.#written = null;
    this.#partitions = Map.groupBy(this.#held.keys(), ({ origin }) => partitionQueue(origin));
    this.#queues = new Map([...this.#held.values()].map(({ queue, conflict }) => [queue, conflict]));
  }

  /** For the task's status. */
  get reason(): string | null {
    const [first] = this.#held;
    if (first === undefined) return null;
    return `holding back ${this.#held.size} record(s) until other rows arrive: ${first[1].conflict.message}`;
  }

  /**
   * The records whose wait has expired: all tasks have tried the records that existed when they were held,
   * and those of a further `waitMs`. `ageMs` is `CaughtUp.ageMs`.
   */
  expired(ageMs: number, waitMs: number, nowMs: number): Set<SinkRecord> {
    const expired = new Set<SinkRecord>();
    for (const [record, held] of this.#held) {
      if (nowMs - ageMs >= held.sinceMs) held.triedMs = Math.min(held.triedMs, nowMs);
      if (nowMs - ageMs >= held.triedMs + waitMs) expired.add(record);
    }
    return expired;
  }

  waitAgain(nowMs: number): void {
    for (const held of this.#held.values()) {
      held.sinceMs = nowMs;
      held.triedMs = Number.POSITIVE_INFINITY;
    }
  }
}
