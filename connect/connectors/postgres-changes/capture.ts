// adapter: applies the configuration to the database's current tables. The snapshot, the stream and the
// preview all get their table formats here.
import { createHash, getHashes } from "node:crypto";
import {
  type Publication,
  readDefinitions,
  readPublication,
  readServer,
  readTables,
  readTypes,
  type Server,
  type TableDefinition,
} from "./catalog.ts";
import { ChangeEvents } from "./change-events.ts";
import type { ChangeOptions } from "./change-options.ts";
import { ColumnRules, type Digests } from "./column-rules.ts";
import type { Relation } from "./pgoutput.ts";
import type { Session, SessionContext } from "./session.ts";
import { type FormatContext, TableFormat } from "./table-format.ts";
import { type CapturedTable, fullName, lineageOf, type Table, TableSelection } from "./table-selection.ts";

const digests: Digests = {
  algorithms: getHashes(),
  of: (algorithm, ...parts) =>
    parts.reduce((hash, part) => hash.update(part), createHash(algorithm)).digest(),
};

export interface Survey {
  readonly tables: ReadonlyMap<number, Table>;
  readonly publication: Publication | null;
  readonly captured: readonly CapturedTable[];
}

/** A table that names events, with the tables that hold its rows. */
export interface Target {
  readonly table: Table;
  readonly members: readonly CapturedTable[];
  readonly definition: TableDefinition;
  /** Has the columns that the stream will have. */
  readonly relation: Relation;
  readonly format: TableFormat;
}

export class Capture {
  readonly session: Session;
  readonly options: ChangeOptions;
  readonly warn: (message: string) => void;
  readonly server: Server;
  readonly selection: TableSelection;
  readonly events: ChangeEvents;
  readonly #rules: ColumnRules;
  /** Dropped tables stay, because the stream may still have their changes. */
  readonly #tables = new Map<number, Table>();
  readonly #definitions = new Map<number, TableDefinition>();
  #captured: readonly CapturedTable[] = [];

  private constructor(session: Session, { options, warn }: SessionContext, server: Server) {
    this.session = session;
    this.options = options;
    this.warn = warn;
    this.server = server;
    this.selection = new TableSelection(options);
    this.events = new ChangeEvents(options, server.version);
    this.#rules = new ColumnRules(options, digests);
  }

  /** Throws ConfigError. */
  static async open(session: Session, context: SessionContext): Promise<Capture> {
    return new Capture(session, context, await readServer(session));
  }

  async survey(): Promise<Survey> {
    const tables = await readTables(this.session);
    const publication = await readPublication(this.session, this.options["publication.name"]);
    for (const [oid, table] of tables) this.#tables.set(oid, table);
    const viaRoot = this.options["publish.via.partition.root"];
    this.#captured = this.selection.captured(tables, (table) =>
      publication === null ? viaRoot && this.selection.isSelected(table) : publication.tables.has(table.oid),
    );
    return { tables, publication, captured: this.#captured };
  }

  async #formatContext(relations: readonly Pick<Relation, "columns">[]): Promise<FormatContext> {
    const oids = new Set(relations.flatMap(({ columns }) => columns.map(({ typeOid }) => typeOid)));
    const types = await readTypes(this.session, [...oids]);
    const { options, warn, server } = this;
    return { options, warn, types, moneyScale: server.moneyScale, rules: this.#rules, digests };
  }

  async #define(oids: readonly number[]): Promise<void> {
    for (const [oid, definition] of await readDefinitions(this.session, oids)) {
      this.#definitions.set(oid, definition);
    }
  }

  /** In order of their OIDs. Throws ConfigError if a mask cannot be applied. */
  async targets({ tables, publication, captured }: Survey): Promise<Target[]> {
    const groups = [...Map.groupBy(captured, ({ target }) => target)].sort(([a], [b]) => a.oid - b.oid);
    await this.#define(groups.map(([{ oid }]) => oid));
    const context = await this.#formatContext([...this.#definitions.values()]);
    const targets = groups.flatMap(([table, members]): Target[] => {
      const definition = this.#definitions.get(table.oid);
      if (definition === undefined) return [];
      const listed = publication?.tables.get(members[0]!.publishedAs?.oid ?? 0)?.columns;
      // Before version 18, generated columns are listed but not sent.
      const sendsGenerated = Number.parseInt(this.server.version, 10) >= 18;
      const columns = definition.columns.filter(({ name, isGenerated }) =>
        isGenerated ? sendsGenerated && listed?.includes(name) : (listed?.includes(name) ?? true),
      );
      const relation = { ...table, identity: definition.identity, columns };
      const source = { relation, target: table, lineage: lineageOf(table, tables), details: definition };
      return [{ table, members, definition, relation, format: new TableFormat(context, source) }];
    });
    this.#warnAbout(targets, tables);
    for (const target of targets) this.#warnAboutInheritedMasks(target, tables);
    return targets;
  }

  #warnAbout(targets: readonly Target[], tables: Survey["tables"]): void {
    const { included, excluded, masks, keys } = this.#rules;
    const allNames = targets.flatMap(({ table, definition, relation }) =>
      definition.columns.flatMap((column) => {
        const names = lineageOf(table, tables).map((each) => `${fullName(each)}.${column.name}`);
        if (column.isGenerated && !relation.columns.includes(column) && this.#rules.isCaptured(names)) {
          this.warn(`${names[0]} is not captured, because PostgreSQL does not publish generated columns.`);
        }
        return names;
      }),
    );
    for (const list of [included, excluded, ...keys, ...masks.map(({ columns }) => columns)]) {
      for (const pattern of list.unmatched(allNames)) {
        this.warn(
          `${pattern} in ${list.option} matches no column (schema.table.column) of a captured table.`,
        );
      }
    }
    for (const [topic, sharing] of Map.groupBy(targets, ({ format }) => format.topic)) {
      const names = sharing.map(({ table }) => fullName(table));
      if (names.length > 1) this.warn(`${names.join(" and ")} share the topic ${topic}.`);
    }
  }

  /** Only the current catalog says which table a partition belongs to. The stream does not. */
  #warnAboutInheritedMasks({ table, relation }: Target, tables: Survey["tables"]): void {
    const { excluded, masks } = this.#rules;
    const ancestors = lineageOf(table, tables).slice(1);
    for (const list of [excluded, ...masks.map(({ columns }) => columns)]) {
      for (const { name } of relation.columns) {
        const matches = (each: Table): boolean => list.matches(`${fullName(each)}.${name}`);
        const ancestor = ancestors.find(matches);
        if (ancestor === undefined || matches(table)) continue;
        this.warn(
          `${list.option} does not apply to a partition of ${fullName(ancestor)} that is dropped or ` +
            "detached before its changes are read. Make the pattern match the partitions too, or set " +
            "publish_via_partition_root on the publication.",
        );
      }
    }
  }

  /** The format for a relation of the stream, or null if it is not captured. */
  async formatOf(relation: Relation): Promise<TableFormat | null> {
    // It may have been created, or attached as a partition, since the last survey.
    for (const [oid, each] of await readTables(this.session, relation.oid)) this.#tables.set(oid, each);
    const table = this.#tables.get(relation.oid);
    const lineage = [relation, ...(table === undefined ? [] : lineageOf(table, this.#tables).slice(1))];
    const target = this.selection.targetOf(lineage);
    if (target === null) return null;
    await this.#define([target.oid]);
    const details = this.#definitions.get(target.oid) ?? null;
    const source = { relation, target, lineage, details };
    return new TableFormat(await this.#formatContext([relation]), source);
  }

  /** Whether truncating these tables empties the whole of the partitioned table. */
  coversTarget(format: TableFormat, oids: readonly number[]): boolean {
    return this.#captured
      .filter(({ target }) => fullName(target) === fullName(format.target))
      .every(({ publishedAs }) => publishedAs === null || oids.includes(publishedAs.oid));
  }
}
