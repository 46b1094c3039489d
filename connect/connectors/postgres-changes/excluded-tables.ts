// Notices a table that an exclusion is meant for, but does not match: the pattern has a slip, or the table or
// its schema has been renamed. The offset stores the OIDs of those that are excluded by name.
import type { SourceOffset } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import { correctionOf } from "../../transforms/near-miss.ts";
import {
  fullName,
  lineageOf,
  type Survey,
  type TableName,
  type TableSelection,
  UnmatchedError,
} from "./table-selection.ts";

export class ExcludedTables {
  readonly #selection: TableSelection;
  /** By the OID of a table or schema, the name under which it was excluded. */
  readonly #names: Map<number, string>;
  #text: string | null = null;

  constructor(selection: TableSelection, { excluded_tables: text }: SourceOffset) {
    const stored: [number, string][] = JSON.parse(String(text ?? "[]"));
    const lists = [selection.excluded, selection.excludedSchemas];
    this.#selection = selection;
    this.#names = new Map(stored.filter(([, name]) => lists.some((list) => list.spells(name))));
  }

  addTo(offset: SourceOffset): SourceOffset {
    if (this.#names.size === 0) return offset;
    this.#text ??= JSON.stringify([...this.#names]);
    return { ...offset, excluded_tables: this.#text };
  }

  note(tables: Survey["tables"]): void {
    const { excluded, excludedSchemas } = this.#selection;
    if (excluded.isEmpty && excludedSchemas.isEmpty) return;
    const names = this.#names;
    // Of the dropped tables, one for each name stays to show that its pattern has matched.
    const last = new Map([...names].map(([oid, name]) => [name, oid]));
    const present = new Set([...tables.values()].flatMap(({ oid, schemaOid }) => [oid, schemaOid]));
    for (const [oid, name] of names) if (!present.has(oid) && last.get(name) !== oid) names.delete(oid);
    for (const table of tables.values()) {
      const name = lineageOf(table, tables)
        .map(fullName)
        .find((each) => excluded.spells(each));
      if (name !== undefined && this.#selection.targetOf(lineageOf(table, tables)) === null)
        names.set(table.oid, name);
      if (excludedSchemas.spells(table.schema)) names.set(table.schemaOid, table.schema);
    }
    this.#text = null;
  }

  /** Throws ConfigError. `isNew` is false if a table of this name has been captured before. */
  check(table: TableName, tables: Survey["tables"], isNew: boolean): void {
    const { excluded, excludedSchemas, included } = this.#selection;
    if (included.spells(fullName(table))) return;
    const schemas = (): string[] => [...tables.values()].map(({ schema }) => schema);
    for (const [list, oid, parts, present] of [
      [excluded, table.oid, [table.schema, table.name], () => [...tables.values()].map(fullName)],
      [excludedSchemas, tables.get(table.oid)?.schemaOid ?? 0, [table.schema], schemas],
    ] as const) {
      const { option } = list;
      const name = parts.join(".");
      const former = this.#names.get(oid);
      if (isNew && former !== undefined) {
        const remedy = `add ${name} to ${option} or, to capture it, write (${former})? there`;
        throw new ConfigError(`${name} was excluded as ${former}; ${remedy}`, option);
      }
      const near = list.branches.near(parts, schemas);
      const unmatched =
        near.length === 0 ? [] : list.branches.unmatched([...present(), ...this.#names.values()]);
      const pattern = near.find((each) => unmatched.includes(each));
      if (pattern === undefined) continue;
      const remedy = `${correctionOf(pattern, parts)}, or to capture that, list it alone as (${pattern})?`;
      throw new UnmatchedError(
        `${pattern} in ${option} matches nothing, but resembles ${name}; ${remedy}`,
        option,
      );
    }
  }
}
