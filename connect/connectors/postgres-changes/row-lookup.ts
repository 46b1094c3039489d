// Reads columns of a relation's current rows by their keys, many rows at a time.
//
// The stream names columns as they were when the change was made. If another column has taken such a name
// since, reading it could reveal a masked or unpublished value, so it is not used.
import type { Capture } from "./capture.ts";
import { readColumnOrders } from "./catalog.ts";
import type { Relation, Tuple } from "./pgoutput.ts";
import { UnreadableTable } from "./snapshot.ts";
import { fullName, sqlIdentifier, type TableName } from "./table-selection.ts";

interface CurrentColumn {
  readonly name: string;
  readonly type: string;
  readonly sqlType: string;
  readonly isGenerated: boolean;
  /** Whether its definition is older than every change that the slot still has. */
  readonly isSettled: boolean;
}

interface Current {
  /** The table to read from, and its name. Null if it has been dropped. */
  readonly oid: number | null;
  readonly name: string | null;
  readonly isPartitioned: boolean;
  readonly version: string;
  readonly columns: readonly CurrentColumn[];
  /** Whether deletes are published, and the topic still has a table. */
  readonly hasDeletes: boolean;
}

export interface FoundRow {
  /** The size of its values in the table, and that of the text which was made of them. */
  readonly storedBytes: number;
  readonly bytes: number;
  /** Null if they are too large. */
  readonly values: Tuple | null;
}

export interface Request {
  /** The positions of the key's columns, and of those to read. */
  readonly key: readonly number[];
  readonly columns: readonly number[];
  readonly rows: readonly Tuple[];
  /** The result ends with the last row that fits, but always has the first. */
  readonly bytesMax: number;
  /** Values from this stored size on are not even fetched by the server. */
  readonly storedBytesMax: number;
}

export const rowBytesMax: number = 64 * 1024 * 1024;

/** Changes with the definition of any column of the table $1. */
const version = `(SELECT string_agg(concat(attnum, ':', xmin), ' ' ORDER BY attnum) FROM pg_attribute
  WHERE attrelid = $1::oid AND attnum > 0)`;

/** The privilege to read a partition may have been granted only on its target. */
const currentTable = `SELECT c.oid, c.oid::regclass::text AS name, c.relkind = 'p' AS "isPartitioned",
    ${version} AS version,
    pubdelete AND EXISTS (SELECT FROM pg_tables WHERE (schemaname, tablename) = ($5, $6)) AS "hasDeletes",
    (SELECT COALESCE(json_agg(json_build_object(
       'name', attname, 'type', concat(atttypid, '/', atttypmod), 'sqlType', format_type(atttypid, atttypmod),
       'isGenerated', attgenerated <> '',
       'isSettled', age(a.xmin) > (SELECT age(catalog_xmin) FROM pg_replication_slots WHERE slot_name = $4)
     ) ORDER BY attnum), '[]') FROM pg_attribute a WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
       AND NOT EXISTS (SELECT FROM pg_publication_rel r WHERE (prpubid, prrelid) = (p.oid, attrelid)
         AND NOT NULLIF(to_jsonb(r) -> 'prattrs', 'null') @> to_jsonb(attnum))) AS columns
  FROM (SELECT) one LEFT JOIN pg_publication p ON pubname = $3 LEFT JOIN pg_class c ON c.oid =
    CASE has_any_column_privilege($1::oid, 'SELECT') WHEN true THEN $1::oid WHEN false THEN $2::oid END`;

export class RowLookup {
  readonly #capture: Capture;
  readonly #relation: Relation;
  readonly #current: Current;
  /** By column that is still the stream's: the condition that it equals a text. */
  readonly #equals = new Map<string, (text: string) => string>();

  private constructor(capture: Capture, relation: Relation, current: Current) {
    this.#capture = capture;
    this.#relation = relation;
    this.#current = current;
  }

  static async open(capture: Capture, relation: Relation, target: TableName): Promise<RowLookup> {
    const { session, ownership } = capture;
    const values = [relation.oid, target.oid, ownership.publication, ownership.slot];
    const current = (await session.query<Current>(currentTable, [...values, target.schema, target.name]))[0]!;
    const lookup = new RowLookup(capture, relation, current);
    const types = new Map(relation.columns.map((it) => [it.name, `${it.typeOid}/${it.typeModifier}`]));
    const sent = current.columns.filter(({ name, isGenerated }) => !isGenerated || types.has(name));
    const isInOrder = relation.columns.every(({ name }, at) => sent[at]?.name === name);
    for (const { name, cast, prefix } of await readColumnOrders(session, relation.oid)) {
      const column = sent.find((it) => it.name === name && it.type === types.get(name));
      if (column === undefined || !(isInOrder || column.isSettled)) continue;
      const left = `t.${sqlIdentifier(name)}${cast} OPERATOR(${prefix}=)`;
      lookup.#equals.set(name, (text) => `${left} (${text})::${column.sqlType}${cast}`);
    }
    return lookup;
  }

  get hasDeletes(): boolean {
    return this.#current.hasDeletes;
  }

  /**
   * Resolves with null if the table has been altered since `open`, and without a snapshot if it was dropped.
   * A row that is gone is null. Throws UnreadableTable if the table lacks a column.
   */
  async read(request: Request): Promise<{ snapshot: string | null; rows: (FoundRow | null)[] } | null> {
    const { oid, name, version } = this.#current;
    const { key, rows, bytesMax, storedBytesMax } = request;
    if (name === null) return { snapshot: null, rows: rows.map(() => null) };
    const keys = JSON.stringify(rows.map((row) => key.map((index) => row[index])));
    const values = [this.#relation.oid, version, name, oid, keys, rows.length, bytesMax, storedBytesMax];
    const [first, ...found] = await this.#capture.session.tuples(this.#select(request), values.map(String));
    if (first === undefined) return null;
    const rowOf = ([stored, size, ...values]: Tuple): FoundRow => {
      const isRead = Number(stored) < storedBytesMax && Number(size) < rowBytesMax;
      return { storedBytes: Number(stored), bytes: Number(size), values: isRead ? values : null };
    };
    return { snapshot: first[2]!, rows: found.map((row) => (row[0] === null ? null : rowOf(row))) };
  }

  /** The recursion goes from key to key, so that it can stop at the limit. It starts with the snapshot. */
  #select({ key, columns }: Request): string {
    const { oid, name, isPartitioned } = this.#current;
    const nameOf = (index: number): string => {
      const column = this.#relation.columns[index]!.name;
      if (this.#equals.has(column)) return column;
      throw new UnreadableTable(`${fullName(this.#relation)}.${column} has been altered or dropped since`);
    };
    const conditions = key.map((index, at) => this.#equals.get(nameOf(index))!(`$5::jsonb -> f.n ->> ${at}`));
    if (oid !== this.#relation.oid) conditions.push("t.tableoid = $1");
    const each = (sql: (value: string, column: string) => string, separator = ", "): string =>
      columns.map((index) => sql(`v${index}`, `t.${sqlIdentifier(nameOf(index))}`)).join(separator);
    const stored = each((_, c) => `COALESCE(pg_column_size(${c}), 0)::int8`, " + ");
    // Unlike a cast to text, concat uses the type's output function, as the stream does.
    const texts = each(
      (v, c) => `CASE WHEN num_nulls(${c}) = 0 AND ${stored} < $8 THEN concat(${c}) END ${v}`,
    );
    return `WITH RECURSIVE found (n, total, stored, size, ${each((v) => v)}) AS (
        SELECT 0, 0::int8, 0::int8, 0::int8, ${each(() => `txid_current_snapshot()::text COLLATE "C"`)}
        WHERE ${version} = $2 AND to_regclass($3)::oid = $4::oid
        UNION ALL
        SELECT n + 1, total + COALESCE(size, 0), stored, size,
          ${each((v) => `CASE WHEN size < ${rowBytesMax} THEN ${v} END COLLATE "C"`)}
        FROM (SELECT n, total FROM found WHERE n < $6::int AND total < $7::int8) f LEFT JOIN LATERAL (
          SELECT *, ${each((v) => `COALESCE(octet_length(${v}), 0)::int8`, " + ")} AS size FROM (
            SELECT ${stored} AS stored, ${texts} FROM ${isPartitioned ? "" : "ONLY "}${name} t
            WHERE ${conditions.join(" AND ")} LIMIT 1) v) r ON true)
      SELECT stored, size, ${each((v) => v)} FROM found WHERE n <= 1 OR total <= $7`;
  }
}
