// Remembers which columns are masked or excluded, so that they stay protected after a rename.
//
// Patterns match names, but a column is identified by its table's OID and its number. The offset stores the
// name that matched for each such column, and the column goes by that name for as long as a pattern has it.
import type { SourceOffset } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import { anywhere, correctionOf, hasWildcard, partsOf } from "../../transforms/near-miss.ts";
import { fullName, NameList, type TableName, UnmatchedError } from "./table-selection.ts";

export interface Columns extends TableName {
  readonly columns: readonly { readonly name: string }[];
}

/** A table with the columns that the catalog has now, or had when the table was last seen. */
export interface KnownTable extends TableName {
  readonly columns: readonly { readonly name: string; readonly number: number }[] | undefined;
}

interface Entry {
  /** The schema.table.column that a pattern matched. */
  readonly matched: string;
  readonly column: string;
  /** The column's number, by the OID of each table that has it. */
  readonly numbers: Record<number, number>;
}

interface Stored {
  /** The highest OID of a table at the first start. */
  readonly lastOid: number;
  readonly entries: readonly Entry[];
  /** The tables that patterns name and that have existed, captured or not. */
  readonly owners?: readonly string[];
}

function storedIn({ protected_columns: text }: SourceOffset): Stored | null {
  if (text === undefined || text === null) return null;
  try {
    const { entries, ...rest } = JSON.parse(String(text)) as Stored;
    return { ...rest, entries: entries.map((entry) => ({ ...entry, numbers: { ...entry.numbers } })) };
  } catch (cause) {
    throw new Error("protected_columns in the stored offset is malformed", { cause });
  }
}

const ownerIn = (pattern: string): string => partsOf(pattern).slice(0, -1).join(".");

/** Whether a pattern without wildcards is meant for one of the tables, even if it leaves out the schema. */
function isMeantFor(pattern: string, tables: readonly TableName[]): boolean {
  if (hasWildcard(pattern)) return false;
  const table = ownerIn(pattern);
  return tables.some((each) => ["", each.name, fullName(each)].some((name) => name.toLowerCase() === table));
}

function numberOf({ columns }: KnownTable, column: string): number | undefined {
  return columns?.find(({ name }) => name === column)?.number;
}

export class ProtectedColumns {
  readonly #lists: readonly NameList[];
  readonly #entries: Entry[] = [];
  /** The entries by `matched`, and by the OIDs in their `numbers`. */
  readonly #index = new Map<string | number, Entry[]>();
  readonly #storedCount: number;
  readonly #owners: Set<string>;
  #lastOid: number | null;
  /** The patterns of each list that have never matched. Null until they are needed. */
  #unmatched: NameList[] | null = null;
  #text: string | null = null;

  constructor(lists: readonly NameList[], offset: SourceOffset) {
    const stored = storedIn(offset);
    this.#lists = lists;
    for (const entry of stored?.entries ?? []) if (this.#protects(entry.matched)) this.#add(entry);
    this.#storedCount = this.#entries.length;
    this.#lastOid = stored?.lastOid ?? null;
    this.#owners = new Set(stored?.owners);
  }

  #entriesOf(key: string | number): Entry[] {
    return this.#index.get(key) ?? this.#index.set(key, []).get(key)!;
  }

  #add(entry: Entry): Entry {
    this.#entries.push(entry);
    if (this.#unmatched?.some((list) => list.matches(entry.matched))) this.#unmatched = null;
    for (const key of [entry.matched, ...Object.keys(entry.numbers).map(Number)])
      this.#entriesOf(key).push(entry);
    this.#text = null;
    return entry;
  }

  #protects(name: string): boolean {
    return this.#lists.some((list) => list.matches(name));
  }

  get isUsed(): boolean {
    return this.#lists.some(({ isEmpty }) => !isEmpty);
  }

  /** The names that patterns have matched, including those of columns that were renamed or dropped since. */
  get names(): string[] {
    return this.#entries.map(({ matched }) => matched);
  }

  /** Those of `names` that the stored offset did not have. */
  get newNames(): string[] {
    return this.names.slice(this.#storedCount);
  }

  addTo(offset: SourceOffset): SourceOffset {
    if (this.#entries.length + this.#owners.size === 0) return offset;
    this.#text ??= JSON.stringify({
      lastOid: this.#lastOid,
      entries: this.#entries,
      owners: [...this.#owners],
    });
    return { ...offset, protected_columns: this.#text };
  }

  noteTables(tables: readonly TableName[]): void {
    this.#lastOid ??= tables.reduce((last, { oid }) => Math.max(last, oid), 0);
    const named = new Set(this.#lists.flatMap((list) => list.branches.unmatched([])).map(ownerIn));
    for (const name of tables.map(fullName)) if (named.has(name.toLowerCase())) this.#owners.add(name);
    this.#text = null;
  }

  /**
   * Throws ConfigError for a pattern that has never matched a column, if it names a table of `lineage` or
   * seems meant for one of the `exposed` columns.
   */
  requireMatches(lineage: readonly TableName[], exposed: readonly string[]): void {
    this.#unmatched ??= this.#lists.map(
      ({ option, branches }) => new NameList(option, branches.unmatched(this.names)),
    );
    for (const list of this.#unmatched.filter(({ isEmpty }) => !isEmpty)) {
      const refuse = (pattern: string, remedy: string): never => {
        const whole = partsOf(pattern).length < 3 ? anywhere(pattern) : pattern;
        throw new UnmatchedError(
          `${pattern} in ${list.option} matches no column (schema.table.column), so nothing would be ` +
            `hidden; ${remedy}, or list it alone as (${whole})? if the column was dropped or is yet to come`,
          list.option,
        );
      };
      for (const name of lineage
        .toReversed()
        .flatMap((it) => exposed.map((column) => [it.schema, it.name, column])))
        for (const pattern of list.near(name, () => [...this.#owners]))
          refuse(pattern, correctionOf(pattern, name));
      for (const pattern of list.unmatched([]))
        if (isMeantFor(pattern, lineage)) refuse(pattern, "correct it");
    }
  }

  /**
   * For each protected column of the relation, the names that protect it. `lineage` starts with the relation,
   * which may also have been a partition of the `formerParents`.
   * Throws ConfigError if a protected column may be there under an unknown name.
   */
  namesOf(
    relation: Columns,
    lineage: readonly KnownTable[],
    formerParents: readonly KnownTable[],
  ): Map<string, string[]> {
    // A name passes from a table to its partitions, but not to its parent.
    const owners = [
      ...lineage.map((table, level) => ({ table, heirs: lineage.slice(0, level + 1) })),
      ...formerParents.map((table) => ({ table, heirs: [...lineage, table] })),
    ];
    const matches = relation.columns.flatMap(({ name: column }) =>
      owners.flatMap(({ table, heirs }) =>
        this.#namesIn(table, column).map((name) => ({ column, name, heirs })),
      ),
    );
    const found = new Map<string, string[]>();
    for (const { column, name } of matches) found.set(column, [...new Set(found.get(column)).add(name)]);
    this.#checkUnknownNames(relation, lineage[0]!, found);
    for (const { column, name, heirs } of matches) this.#remember(name, column, heirs);
    return found;
  }

  /** The stream may know them by the temporary names of a migration that has ended since. */
  noteColumns(table: KnownTable): void {
    for (const { name: column } of table.columns ?? []) {
      const name = `${fullName(table)}.${column}`;
      if (this.#protects(name)) this.#remember(name, column, [table]);
    }
  }

  /** Protects a partition's columns in `target` too, through which its rows are read. */
  extend(partition: KnownTable, target: KnownTable): void {
    for (const { name: column } of partition.columns ?? []) {
      for (const name of this.#namesIn(partition, column)) {
        const present = this.#namesIn(target, column);
        const isNew = this.#lists.some((list) => list.matches(name) && !list.matches(...present));
        if (isNew) this.#remember(name, column, [target]);
      }
    }
  }

  #namesIn(table: KnownTable, column: string): string[] {
    const current = `${fullName(table)}.${column}`;
    const number = numberOf(table, column);
    const remembered = this.#entriesOf(table.oid).filter(
      (entry) => entry.column === column || entry.numbers[table.oid] === number,
    );
    return [...(this.#protects(current) ? [current] : []), ...remembered.map(({ matched }) => matched)];
  }

  #remember(matched: string, column: string, tables: readonly KnownTable[]): void {
    const entries = this.#entriesOf(matched).filter((each) => each.column === column);
    for (const table of tables) {
      const number = numberOf(table, column);
      if (number === undefined || entries.some(({ numbers }) => numbers[table.oid] === number)) continue;
      // A column that had this name before keeps its entry, because the stream may still have its values.
      let entry = entries.find(({ numbers }) => !(table.oid in numbers));
      if (entry === undefined) {
        entry = this.#add({ matched, column, numbers: {} });
        entries.push(entry);
      }
      entry.numbers[table.oid] = number;
      this.#entriesOf(table.oid).push(entry);
      this.#text = null;
    }
    // A pattern still counts as matched if its column has since been dropped.
    if (entries.length === 0) this.#add({ matched, column, numbers: {} });
  }

  /**
   * The stream has no column numbers, so a name that the catalog has lost again has only its position.
   * Adds such a column to `found` if it can be excluded without losing another, and throws otherwise.
   */
  #checkUnknownNames({ columns }: Columns, table: KnownTable, found: Map<string, string[]>): void {
    const entries = this.#entriesOf(table.oid);
    for (const { matched, numbers } of entries) {
      const number = numbers[table.oid]!;
      const first = table.columns?.filter((column) => column.number < number).length ?? number - 1;
      const candidates = columns.slice(first, number).map(({ name }) => name);
      const isIt = (name: string): boolean =>
        found.get(name)?.includes(matched) === true && (numberOf(table, name) ?? number) === number;
      // The name may still be that of the column which this one has replaced.
      const isReused = entries.some(
        (other) => other.matched === matched && other.numbers[table.oid]! < number,
      );
      if (!isReused && columns.some(({ name }) => isIt(name))) continue;
      const suspects = candidates.filter((name) => !found.has(name) && numberOf(table, name) === undefined);
      if (suspects.length === 0) continue;
      const { option } = this.#lists.find((list) => list.matches(matched))!;
      const mayBeAnother = table.columns?.some(
        ({ name }) => !columns.some((it) => it.name === name) && this.#namesIn(table, name).length === 0,
      );
      if (option !== "column.exclude.list" || mayBeAnother) {
        const name = `${fullName(table)}.${suspects[0]}`;
        const message = `${name} may be ${matched} under another name; add (${name})? to ${option}`;
        throw new ConfigError(message, option);
      }
      for (const name of suspects) found.set(name, [matched]);
    }
  }

  /**
   * Whether a table without a parent may have been a partition of `parent` when its changes were made.
   * Nothing records that if it was created and then detached or dropped before the connector saw it.
   */
  mayHaveLeft(relation: Columns, isDropped: boolean, parent: KnownTable): boolean {
    if (!isDropped && relation.oid <= (this.#lastOid ?? Number.POSITIVE_INFINITY)) return false;
    const { columns = [] } = parent;
    const shared = relation.columns.filter(({ name }) => columns.some((column) => column.name === name));
    const counts = [relation.columns.length, columns.length];
    // Columns may have been added to the parent, or dropped from it, since a dropped table was written.
    return shared.length > 0 && shared.length === (isDropped ? Math.min(...counts) : Math.max(...counts));
  }
}
