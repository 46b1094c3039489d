// What the sink knows about a table that it writes to.
import type { TableName } from "../database.ts";
import type { ColumnType } from "./column-type.ts";

export interface TargetColumn {
  readonly name: string;
  /** The type as the catalog shows it. */
  readonly declared: string;
  readonly type: ColumnType;
  readonly collation: string | null;
  readonly isNullable: boolean;
  /** Whether the database supplies a value if an INSERT leaves the column out. */
  readonly hasDefault: boolean;
  readonly isAutoIncrement: boolean;
  /** Computed from other columns, so it cannot be written. */
  readonly isGenerated: boolean;
  /** Whether values that are encoded differently, apart from trailing spaces, are different keys. */
  readonly comparesExactly: boolean;
}

export interface UniqueKey {
  readonly name: string;
  /** Null stands for an expression. */
  readonly columns: readonly (string | null)[];
  /** False for a partial, deferrable or prefix index, which cannot decide an upsert. */
  readonly isPlain: boolean;
}

export interface TargetTable {
  readonly name: TableName;
  readonly columns: readonly TargetColumn[];
  readonly uniqueKeys: readonly UniqueKey[];
  readonly isTransactional: boolean;
  /** Whether a foreign key refers to the table itself. */
  readonly isRecursive: boolean;
}
