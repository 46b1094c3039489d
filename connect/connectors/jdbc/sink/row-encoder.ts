// Matches the fields of changes with a table's columns, and encodes them.
import { quoted } from "../../../../base/quoted.ts";
import type { Data } from "../../../data/schema.ts";
import { DataError, orElse } from "../../../errors.ts";
import type { Flag, Flags } from "../../../flags.ts";
import type { Dialect } from "../jdbc-url.ts";
import { tableText } from "../sql.ts";
import { type ColumnType, familyOf } from "./column-type.ts";
import type { Encoding } from "./encode-time.ts";
import { encodeValue, type Parameter } from "./encode-value.ts";
import { isCaptured, isFormerKey, type RowChange } from "./row-change.ts";
import type { SinkSettings } from "./sink-options.ts";
import { TableProblem } from "./table-problem.ts";
import type { TargetColumn, TargetTable } from "./target-table.ts";

/** A change that is ready to be written. */
export interface Row {
  readonly change: RowChange;
  readonly table: TargetTable;
  readonly keys: readonly TargetColumn[];
  /** Undefined stands for DEFAULT. */
  readonly cells: ReadonlyMap<TargetColumn, Parameter | undefined>;
  /** Columns that are not written, because the record has only a placeholder for them. */
  readonly unavailable: readonly TargetColumn[] | null;
}

export function columnText({ name, declared }: TargetColumn, table: TargetTable): string {
  const type = declared === "" ? "" : ` (${quoted(declared).slice(1, -1)})`;
  return `the column ${quoted(name)}${type} of ${tableText(table.name)}`;
}

/** Not for a DataError: the record is sound, and skipping it would lose the row. */
export function unavailableText({ record }: RowChange, column: TargetColumn, table: TargetTable): string {
  return (
    `the record ${record.id} has only the placeholder of an unchanged TOAST value for ` +
    `${columnText(column, table)}; REPLICA IDENTITY FULL on the source table prevents this for later changes`
  );
}

const padding = /^(-?0\d|[+\s])|\s$/;

interface Cell {
  readonly table: TargetTable;
  readonly column: TargetColumn;
  readonly data: Data;
  readonly fits: (type: ColumnType) => boolean;
}

/** A value that its column cannot hold, although a wider one might. */
export class Misfit extends DataError {
  readonly cell: Cell;

  constructor(cell: Cell, reason: string) {
    super(`${columnText(cell.column, cell.table)} cannot hold the value: ${reason}`);
    this.cell = cell;
  }
}

export class RowEncoder {
  readonly table: TargetTable;
  readonly #dialect: Dialect;
  readonly #settings: SinkSettings;
  readonly #columns: ReadonlyMap<string, TargetColumn>;

  constructor(table: TargetTable, dialect: Dialect, settings: SinkSettings) {
    this.table = table;
    this.#dialect = dialect;
    this.#settings = settings;

    const folded =
      dialect === "postgresql" ? [] : table.columns.map((it) => [it.name.toLowerCase(), it] as const);
    this.#columns = new Map([...folded, ...table.columns.map((it) => [it.name, it] as const)]);
  }

  /** Only PostgreSQL tells names apart by their case. */
  columnOf(field: string): TargetColumn | undefined {
    const ignoresCase = this.#dialect !== "postgresql" || this.#settings.foldsNames;
    return this.#columns.get(field) ?? (ignoresCase ? this.#columns.get(field.toLowerCase()) : undefined);
  }

  /** Leaves out the deletes of a source's former key if the table has lost its columns too. */
  applicable(changes: readonly RowChange[]): RowChange[] {
    return changes.filter(
      (change) => !isFormerKey(change) || change.keys.every((field) => this.columnOf(field) !== undefined),
    );
  }

  /** Skips fields that have no column. Throws DataError or TableProblem. */
  encode(change: RowChange, flags: Flags): Row {
    const { table } = this;
    const cells = new Map<TargetColumn, Parameter>();
    let unavailable: TargetColumn[] | null = null;
    for (const [field, data] of change.fields) {
      const column = this.columnOf(field);
      const isKey = change.keys.includes(field);
      if (column === undefined || (column.isGenerated && !isKey)) continue;
      if (cells.has(column)) {
        // A key's field may be spelled differently in the value.
        const other = [...change.fields.keys()].find((name) => this.columnOf(name) === column)!;
        if (isKey === change.keys.includes(other)) {
          const fields = `the fields ${quoted(other)} and ${quoted(field)}`;
          throw new DataError(`${fields} both map to ${columnText(column, table)}`);
        }
        if (!isKey) continue;
      }
      if (!this.#settings.isPlaceholder(data.value)) {
        cells.set(column, this.#encodeCell(change, field, column, flags));
      } else if (isKey) {
        throw new TableProblem("unwritable", unavailableText(change, column, table), {
          record: change.record,
        });
      } else {
        unavailable = [...(unavailable ?? []), column];
      }
    }
    return { change, table, keys: change.keys.map((field) => this.columnOf(field)!), cells, unavailable };
  }

  #encodeCell({ record, fields }: RowChange, field: string, column: TargetColumn, flags: Flags): Parameter {
    const { table } = this;
    const dialect = this.#dialect;
    const data = fields.get(field)!;
    const { zone, unitOf, "binary.text.encoding": binaryText, "time.units": units } = this.#settings;
    let set: Flag["set"];
    const onGuess: Encoding["onGuess"] = (option, likely) => {
      const pair = `${table.name.table}.${field}:${likely}`;
      set = [option, option === "time.units" ? [...units, pair].join() : likely];
    };
    const encoding = { dialect, zone, unit: unitOf(field, table.name.table), binaryText, onGuess };
    const encodeAs = (type: ColumnType): Parameter => {
      const encoded = encodeValue(data, type, encoding);
      // This protects codes such as 007 if the sink has not seen the schema change.
      const isPadded = typeof data.value === "string" && encoded !== data.value && padding.test(data.value);
      if (!isPadded || familyOf({ declared: "", type }) !== "number" || !isCaptured(record)) return encoded;
      throw new DataError(`the text ${quoted(data.value)} would become ${encoded}`);
    };
    try {
      // MySQL can store the current time in place of null.
      const refusesNull = dialect === "mysql" && column.type.kind === "timestamp" && !column.isNullable;
      if (data.value === null && refusesNull) throw new DataError("it cannot be null");
      const encoded = encodeAs(column.type);
      if (set === undefined) return encoded;
      const guess = set[0] === "time.units" ? "numbers as milliseconds" : "hexadecimal digits as base64";
      const problem =
        `The sink reads ${guess} for ${columnText(column, table)}, which may be wrong. ` +
        `${set[0]} corrects later records; to write the earlier ones again, also reset the offsets.`;
      const id = `guessed-value:${tableText(table.name)}.${column.name}`;
      flags.raise({ id, problem, set, accepts: true });
      return encoded;
    } catch (error) {
      if (!(error instanceof DataError)) throw error;
      if (set !== undefined) {
        const message = `the values for ${columnText(column, table)} are ambiguous without ${set[0]}`;
        throw new TableProblem("unwritable", message, { record, column: column.name, set });
      }
      const fits = (type: ColumnType): boolean => orElse(() => encodeAs(type), null) !== null;
      throw new Misfit({ table, column, data, fits }, error.message);
    }
  }
}
