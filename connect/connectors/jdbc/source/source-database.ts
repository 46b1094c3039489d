// What jdbc-source needs from a database, beyond running statements.
import type { Database, RawRow, TableName } from "../database.ts";

type PlainKind = "boolean" | "int8" | "int16" | "int32" | "int64" | "float32" | "float64" | "bytes";

/** A column's type, without the differences between databases. */
export type ColumnType =
  | { readonly kind: PlainKind | "string" | "json" | "uuid" | "date" }
  | { readonly kind: "decimal"; readonly precision: number; readonly scale: number }
  /** PostgreSQL's numeric without a precision. */
  | { readonly kind: "anyDecimal" }
  /** `digits` are those of the fraction of a second. A duration is MySQL's TIME. */
  | { readonly kind: "time" | "duration"; readonly digits: number }
  /** An instant is stored in UTC. A timestamp is a wall-clock time without a zone. */
  | { readonly kind: "instant" | "timestamp"; readonly digits: number }
  | { readonly kind: "array"; readonly items: ColumnType; readonly delimiter: string }
  /** A column of SQLite, which can hold values of any type. `usual` follows from the declared type. */
  | { readonly kind: "loose"; readonly usual: "int64" | "float64" | "string" | "bytes" };

export interface SourceColumn {
  readonly name: string;
  readonly type: ColumnType;
  /** True also where it is unknown, as in a query. */
  readonly isNullable: boolean;
  readonly isKey: boolean;
  /** Selects the column from the relation `q` without losing anything. */
  readonly expression: string;
  /** Turns the selected value into the one that `type` describes. Throws DataError. */
  readonly decode?: (raw: unknown) => unknown;
  readonly decodesToNull?: boolean;
}

export type TableType = "TABLE" | "PARTITIONED TABLE" | "VIEW" | "MATERIALIZED VIEW" | "FOREIGN TABLE";

export interface Table extends TableName {
  readonly type: TableType;
  /** False if the user can see the table, but not read it. */
  readonly isReadable: boolean;
}

/** The table or query to read. `from` is its SQL, with the alias `q`. */
export interface Relation {
  readonly table: TableName | null;
  readonly from: string;
}

/** All times are in microseconds since 1970. */
export interface DatabaseTime {
  readonly now: bigint;
  /** How far the server's default time zone is ahead of UTC. */
  readonly zoneOffset: bigint;
  /** Whether that zone sets its clocks back within an hour of now. */
  readonly isSetBack: boolean;
}

interface TableOrigin {
  /** Changes when the table is replaced, and may change for harmless reasons too. It has no spaces. */
  readonly storage: string;
  /** That of a SQLite file. */
  readonly inode?: string;
  /** The id that the database would give a new row, if that is known. */
  readonly nextId: bigint | null;
}

/** The rows that must all be committed before they are read. */
export type Scope =
  | { readonly by: "id"; readonly table: TableName | null; readonly column: string }
  /** `instant` is the latest time to be read, if the column holds instants. */
  | { readonly by: "time"; readonly instant: bigint | null };

export interface OpenTransaction {
  /** Stays the same until the transaction ends or is prepared for a two-phase commit. */
  readonly id: string;
  /** Tells an administrator where to find it. */
  readonly description: string;
  readonly isPrepared: boolean;
}

/** "outdated": the server responded from a cache, so query again. "hidden": the user may not see them. */
export type Listing = readonly OpenTransaction[] | "outdated" | "hidden";

export interface SourceDatabase {
  readonly connection: Database;
  tables(): Promise<readonly Table[]>;
  columns(relation: Relation): Promise<readonly SourceColumn[]>;
  /** Null for a view. `column` is the incrementing one. */
  origin(table: TableName, column: string): Promise<TableOrigin | null>;
  /** Selects `now` in microseconds, the zone offset in `seconds`, and `back`. See DatabaseTime. */
  readonly timeQuery: string;
  /** The SQL for comparing and sorting a column as a time, or null if its type does not allow that. */
  timeExpression(column: SourceColumn): string | null;
  /** Returns a function that lists the other sessions' transactions that may still commit rows in `scope`. */
  watch(scope: Scope, warn: (message: string) => void): () => Promise<Listing>;
  /** Runs a query that also sees uncommitted rows. Present if a listing can be "hidden". */
  uncommittedRows?(sql: string): Promise<readonly RawRow[]>;
}
