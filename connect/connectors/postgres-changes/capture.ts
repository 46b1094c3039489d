// Applies the configuration to the database's current tables. The snapshot, the stream and the
// preview all get their table formats here.
import { createHash, getHashes } from "node:crypto";
import type { SourceContext, WrittenTopics } from "../../connector.ts";
import { ConfigError } from "../../errors.ts";
import { type Flags, unstoredFlags } from "../../flags.ts";
import {
  readDefinitions,
  readLastOid,
  readPublication,
  readServer,
  readTables,
  readTypes,
  readVersions,
  readWalEnd,
  type Server,
  type TableDefinition,
} from "./catalog.ts";
import { ChangeEvents, originAt } from "./change-events.ts";
import type { ChangeOptions } from "./change-options.ts";
import { ColumnRules, type Digests } from "./column-rules.ts";
import { formOf, plainType } from "./column-types.ts";
import { deletesOfRows } from "./copied-topics.ts";
import { ExcludedTables } from "./excluded-tables.ts";
import { KnownTables } from "./known-tables.ts";
import { readOwnership } from "./ownership.ts";
import type { Ownership } from "./ownership-rules.ts";
import type { Relation } from "./pgoutput.ts";
import { type Columns, type KnownTable, ProtectedColumns } from "./protected-columns.ts";
import { isLockTimeout, type Session, type SessionContext } from "./session.ts";
import { flagged, flagId } from "./table-flags.ts";
import { type FormatContext, TableFormat, type TableSource } from "./table-format.ts";
import {
  type CapturedTable,
  type ColumnVersion,
  columnNames,
  fullName,
  lineageOf,
  type Publication,
  patternOf,
  type Survey,
  type Table,
  type TableName,
  TableSelection,
} from "./table-selection.ts";

const digests: Digests = {
  algorithms: getHashes(),
  of: (algorithm, ...parts) =>
    parts.reduce((hash, part) => hash.update(part), createHash(algorithm)).digest(),
};

/** The table that events are attributed to, with the tables that hold its rows. */
export interface Target {
  readonly table: Table;
  readonly members: readonly CapturedTable[];
  readonly definition: TableDefinition;
  /** Has the columns that the stream will have. */
  readonly relation: Relation;
  readonly format: TableFormat;
}

const typeOidsOf = ({ columns }: Pick<Relation, "columns">): number[] => columns.map((it) => it.typeOid);

type Listing = Pick<Survey, "tables" | "publication" | "captured">;

export class Capture {
  readonly session: Session;
  readonly options: ChangeOptions;
  readonly warn: (message: string) => void;
  readonly flags: Flags;
  readonly written: WrittenTopics | undefined;
  readonly server: Server;
  readonly ownership: Ownership;
  readonly known: KnownTables;
  readonly selection: TableSelection;
  readonly events: ChangeEvents;
  readonly protectedColumns: ProtectedColumns;
  readonly excludedTables: ExcludedTables;
  /** The relations of the stream that are held back. Each review asks for their formats again. */
  readonly held = new Set<number>();
  /** Tables that wait to be published. They get their snapshot afterwards. */
  postponed: ReadonlySet<number> = new Set();
  /** The server's timeline, which changes when a standby is promoted. */
  timeline: number | null = null;
  /** The latest format of each table, by name. */
  readonly formats = new Map<string, TableFormat>();
  readonly #rules: ColumnRules;
  /** Dropped tables stay, because the stream may still have their changes. */
  readonly #tables = new Map<number, Table>();
  readonly #definitions = new Map<number, TableDefinition>();
  readonly #byTopic = new Map<string, TableFormat>();
  #captured: readonly CapturedTable[] = [];
  #versions: Survey["versions"] = new Map();

  private constructor(session: Session, context: SessionContext, server: Server, ownership: Ownership) {
    const { options, warn, offset = {} } = context;
    this.session = session;
    this.options = options;
    this.warn = warn;
    this.flags = context.flags ?? unstoredFlags(warn);
    this.written = context.written;
    this.server = server;
    this.ownership = ownership;
    this.known = new KnownTables(options, offset);
    this.selection = new TableSelection(options);
    this.excludedTables = new ExcludedTables(this.selection, offset);
    this.events = new ChangeEvents(options, server.version);
    this.#rules = new ColumnRules(options, digests);
    const { excluded, masks } = this.#rules;
    this.protectedColumns = new ProtectedColumns([excluded, ...masks.map(({ columns }) => columns)], offset);
  }

  /** Throws ConfigError. */
  static async open(
    session: Session,
    context: SessionContext & Pick<SourceContext, "onNewTopic">,
  ): Promise<Capture> {
    const server = await readServer(session);
    const capture = new Capture(session, context, server, await readOwnership(session, context));
    context.onNewTopic?.(deletesOfRows(capture));
    return capture;
  }

  async survey(): Promise<Survey> {
    const lastOid = await readLastOid(this.session);
    const tables = await readTables(this.session);
    const publication = await readPublication(this.session, this.ownership, this.known.readableInserts);
    for (const [oid, table] of tables) this.#tables.set(oid, table);
    this.protectedColumns.noteTables([...tables.values()]);
    const viaRoot = this.options["publish.via.partition.root"];
    const captured = this.selection.captured(tables, (table) =>
      publication === null ? viaRoot && this.selection.isSelected(table) : publication.tables.has(table.oid),
    );
    this.excludedTables.note(tables);
    this.#captured = await this.#withoutHeld({ tables, publication, captured });
    this.#versions = await this.#readVersions(tables, publication);
    return {
      tables,
      publication,
      captured: this.#captured,
      versions: this.#versions,
      // A table that was created between the two queries has been seen, too.
      lastOid: Math.max(lastOid, [...tables.keys()].at(-1) ?? 0),
      lsn: await readWalEnd(this.session),
    };
  }

  /** A table that is held back counts as not captured, so it gets a snapshot when it is released. */
  async #withoutHeld(survey: Listing): Promise<CapturedTable[]> {
    const { excluded, excludedSchemas } = this.selection;
    const hides = this.protectedColumns.isUsed || !excluded.isEmpty || !excludedSchemas.isEmpty;
    const isNew = (table: Table): boolean => hides && this.known.isNew(fullName(table));
    const hasNew = survey.captured.some(({ target }) => isNew(target));
    const passed = new Set((hasNew ? await this.targets(survey, isNew) : []).map(({ table }) => table));
    const isHeld = ({ target }: CapturedTable): boolean => isNew(target) && !passed.has(target);
    const held = survey.captured.filter(isHeld).map(({ target }) => fullName(target));
    for (const name of flagged(this.flags, "held-table"))
      if (!held.includes(name)) this.flags.clear(flagId("held-table", name));
    return survey.captured.filter((member) => !isHeld(member));
  }

  /**
   * Returns null for a new table that would reveal what it should hide. For any other it throws, because
   * holding that back would lose changes that a snapshot cannot make up for.
   */
  #unlessHeld(target: TableName, create: () => TableFormat): TableFormat | null {
    const name = fullName(target);
    const isNew = this.known.isNew(name);
    try {
      this.excludedTables.check(target, this.#tables, isNew);
      return create();
    } catch (error) {
      const isRefusal = error instanceof ConfigError && error.option !== "errors.stop.on.flag";
      if (!isRefusal || !isNew || !this.known.wantsRows(name)) throw error;
      const problem = `${name} is held back: ${error.message}. A snapshot then reads the rows that it has.`;
      this.flags.raise({ id: flagId("held-table", name), problem });
      return null;
    }
  }

  /**
   * Resolves with null if a table is locked: from version 16 on, listing a publication waits for its tables.
   */
  async surveyIfUnlocked(): Promise<Survey | null> {
    await this.session.query("SET lock_timeout = 50");
    const survey = await this.survey().catch((error: unknown) => {
      if (!isLockTimeout(error)) throw error;
      return null;
    });
    await this.session.query("SET lock_timeout = 0");
    return survey;
  }

  async #readVersions(
    tables: Survey["tables"],
    publication: Publication | null,
  ): Promise<Survey["versions"]> {
    const groups = Map.groupBy(this.#captured, ({ target }) => target);
    const oids = this.#captured.map(({ table }) => table.oid);
    const versions = await readVersions(
      this.session,
      oids,
      [...groups.keys()].map(({ oid }) => oid),
    );
    const typeOf = ({ type }: ColumnVersion): number[] => type.split("/").map(Number);
    const used = new Set(
      [...versions.values()].flatMap(({ columns }) => columns.map((it) => typeOf(it)[0]!)),
    );
    const context = await this.#formatContext(used);
    for (const [target, members] of groups) {
      const namesOf = ({ name }: ColumnVersion): string[] => columnNames(lineageOf(target, tables), name);
      const version = versions.get(target.oid);
      if (version === undefined) continue;
      const filled = new Set(members.flatMap(({ table }) => versions.get(table.oid)?.filled ?? []));
      const columns = this.#sent(version.columns, members, publication)
        .filter((column) => this.#rules.isCaptured(namesOf(column)))
        .map((column) => {
          const [oid, modifier] = typeOf(column);
          const type = plainType(context, oid!, modifier!, column.isMatrix);
          const mask = this.#rules.maskOf(namesOf(column));
          const hashLength = mask?.kind === "hash" ? mask.apply("", type.maxLength).length : undefined;
          const isFilled = column.isGenerated || filled.has(column.name);
          return { ...column, isFilled, form: formOf(type), hashLength };
        });
      versions.set(target.oid, { ...version, columns });
    }
    return versions;
  }

  /** The columns that the stream has. Before version 18, generated columns are listed but not sent. */
  #sent<Column extends { name: string; isGenerated: boolean }>(
    columns: readonly Column[],
    members: readonly CapturedTable[],
    publication: Publication | null,
  ): Column[] {
    const listed = publication?.tables.get(members[0]!.publishedAs?.oid ?? 0)?.columns;
    return columns.filter(({ name, isGenerated }) =>
      isGenerated ? this.server.major >= 18 && listed?.includes(name) : (listed?.includes(name) ?? true),
    );
  }

  /** An estimate, as of the last survey. */
  rowsIn(oid: number): number {
    const members = this.#captured.filter(({ target }) => target.oid === oid);
    return members.reduce((sum, { table }) => sum + (this.#versions.get(table.oid)?.rows ?? 0), 0);
  }

  /** The topic that the table's deletes reach after the transforms, or null if there is none. */
  topicOfDeletes(format: TableFormat, topic = format.topic): string | null {
    const topics = this.events
      .remove(format, null, originAt(null))
      .map((it) => this.written?.topicOf({ ...it, topic }));
    return topics.find((each) => each) ?? null;
  }

  async #formatContext(typeOids: Iterable<number>): Promise<FormatContext> {
    const types = await readTypes(this.session, [...new Set(typeOids)]);
    const { options, warn, flags, server } = this;
    return {
      options,
      warn,
      flags,
      hasRegistry: this.written?.hasRegistry ?? false,
      types,
      moneyScale: server.moneyScale,
      rules: this.#rules,
      digests,
    };
  }

  async #define(tables: readonly TableName[]): Promise<void> {
    const oids = tables.map(({ oid }) => oid);
    for (const [oid, each] of await readDefinitions(this.session, oids)) this.#definitions.set(oid, each);
  }

  /** In order of their OIDs. Throws ConfigError if a table would reveal what it should hide. */
  async targets(
    { tables, publication, ...survey }: Listing,
    only?: (target: Table) => boolean,
  ): Promise<Target[]> {
    const captured = survey.captured.filter(({ target }) => only?.(target) ?? true);
    const groups = [...Map.groupBy(captured, ({ target }) => target)].sort(([a], [b]) => a.oid - b.oid);
    await this.#define(groups.map(([table]) => table));
    if (this.protectedColumns.isUsed) {
      // A partition may be detached or dropped before the stream first mentions it.
      const members = new Set(captured.flatMap(({ table }) => lineageOf(table, tables)));
      await this.#define([...members, ...this.#partitioned()]);
      for (const table of members) {
        const columns = this.#definitions.get(table.oid)?.columns ?? [];
        this.#protectedAs({ ...table, columns }, lineageOf(table, tables));
      }
      for (const { table, target } of captured) {
        if (table !== target) this.protectedColumns.extend(this.#known(table), this.#known(target));
      }
    }
    const context = await this.#formatContext([...this.#definitions.values()].flatMap(typeOidsOf));
    const targets = groups.flatMap(([table, members]): Target[] => {
      const definition = this.#definitions.get(table.oid);
      if (definition === undefined) return [];
      const columns = this.#sent(definition.columns, members, publication);
      const relation = { ...table, identity: definition.identity, columns };
      const lineage = lineageOf(table, tables);
      const protectedAs = this.#protectedAs(relation, lineage);
      const source = { relation, target: table, lineage, details: definition, protectedAs };
      const format = this.#unlessHeld(table, () => this.#format(context, source));
      return format === null ? [] : [{ table, members, definition, relation, format }];
    });
    if (only === undefined) this.#warnAbout(targets, tables);
    return targets;
  }

  #warnAbout(targets: readonly Target[], tables: Survey["tables"]): void {
    const { included, excluded, masks, keys } = this.#rules;
    const allNames = targets.flatMap(({ table, definition, relation }) =>
      definition.columns.flatMap((column) => {
        const names = columnNames(lineageOf(table, tables), column.name);
        if (column.isGenerated && !relation.columns.includes(column) && this.#rules.isCaptured(names)) {
          const remedy = "From version 18 on, set publish_generated_columns = stored on the publication.";
          this.warn(`${names[0]} is not captured, because this generated column is not sent. ${remedy}`);
        }
        return names;
      }),
    );
    for (const list of [included, excluded, ...keys, ...masks.map(({ columns }) => columns)]) {
      for (const pattern of list.unmatched([...allNames, ...this.protectedColumns.names])) {
        this.warn(
          `${pattern} in ${list.option} matches no column (schema.table.column) of a captured table.`,
        );
      }
    }
  }

  /** Throws ConfigError if a mask cannot be applied, or a pattern seems to miss its column. */
  #format(context: FormatContext, source: Omit<TableSource, "shape">): TableFormat {
    const name = fullName(source.target);
    const format = new TableFormat(context, { ...source, shape: this.known.shapeOf(name) });
    const exposed = source.relation.columns.flatMap((column, at) => (format.reveals(at) ? column.name : []));
    this.protectedColumns.requireMatches(source.lineage, exposed);
    const other = this.#byTopic.get(format.topic) ?? format;
    const names = [name, fullName(other.target)];
    const accepted = this.options["accept.stale.rows"];
    const isShared = names[1] !== name && other.target.oid !== format.target.oid;
    if (isShared && format.keySchema && !names.some((each) => accepted.includes(each))) {
      this.flags.raise({
        id: flagId("shared-topic", format.topic),
        problem:
          `${names.join(" and ")} share the topic ${format.topic}, where equal keys replace each other. ` +
          "Unless their keys differ, rename one of the tables, or add it to table.exclude.list.",
        set: ["table.exclude.list", [...this.options["table.exclude.list"], patternOf(name)].join()],
        accepts: true,
        dismiss: this.flags.command("set", `accept.stale.rows+=${name}`),
      });
    }
    if (isShared && names.some((each) => accepted.includes(each)))
      this.flags.clear(flagId("shared-topic", format.topic));
    this.#byTopic.set(format.topic, format);
    this.formats.set(name, format);
    return format;
  }

  #known({ oid, schema, name }: TableName): KnownTable {
    return { oid, schema, name, columns: this.#definitions.get(oid)?.columns };
  }

  #partitioned(): Table[] {
    return [...this.#tables.values()].filter(({ isPartitioned }) => isPartitioned);
  }

  #protectedAs(relation: Columns, lineage: readonly TableName[], isUnknown = false): Map<string, string[]> {
    const { protectedColumns } = this;
    if (!protectedColumns.isUsed) return new Map();
    const known = lineage.map((table) => this.#known(table));
    const parents = (lineage.length > 1 ? [] : this.#partitioned())
      .map((table) => this.#known(table))
      .filter((parent) => protectedColumns.mayHaveLeft(relation, isUnknown, parent));
    const all = protectedColumns.namesOf(relation, known, parents);
    for (const [column, names] of all) {
      if (columnNames(lineage, column).some((name) => names.includes(name))) continue;
      this.warn(
        `${fullName(relation)}.${column} is masked or excluded like ${names[0]}, because it was renamed ` +
          "or may have belonged to a partition. Add its name to the option, or resetting the offsets " +
          "will reveal it.",
      );
    }
    return all;
  }

  /** The format for a relation of the stream, or null if it is not captured. */
  async formatOf(relation: Relation): Promise<TableFormat | null> {
    // It may have been created, or attached as a partition, since the last survey.
    for (const [oid, each] of await readTables(this.session, relation.oid)) this.#tables.set(oid, each);
    const table = this.#tables.get(relation.oid);
    const lineage = [relation, ...(table === undefined ? [] : lineageOf(table, this.#tables).slice(1))];
    const target = this.selection.targetOf(lineage);
    // A migration builds a table under a temporary name, and may have given it an excluded one since.
    const { excluded, excludedSchemas } = this.selection;
    const isExcluded = table && (excluded.matches(fullName(table)) || excludedSchemas.matches(table.schema));
    if (target === null || (isExcluded && this.known.isNew(fullName(target)))) {
      this.known.noteMissed([relation.oid]);
      return null;
    }
    await this.#define(this.protectedColumns.isUsed ? [...lineage, ...this.#partitioned()] : [target]);
    if (table !== undefined) this.protectedColumns.noteColumns(this.#known(table));
    const details = this.#definitions.get(target.oid) ?? null;
    const protectedAs = this.#protectedAs(relation, lineage, table === undefined);
    const source = { relation, target, lineage, details, protectedAs };
    const context = await this.#formatContext(typeOidsOf(relation));
    const format = this.#unlessHeld(target, () => this.#format(context, source));
    if (format === null) {
      this.known.noteMissed([relation.oid]);
      this.held.add(relation.oid);
    }
    return format;
  }

  /** Whether truncating these tables empties the whole of the partitioned table. */
  async coversTarget({ target }: TableFormat, oids: readonly number[]): Promise<boolean> {
    if (oids.includes(target.oid)) return true;
    // A partition may have been added or dropped since the last survey.
    return [...this.#captured, ...(await this.survey()).captured]
      .filter((member) => fullName(member.target) === fullName(target))
      .every(({ publishedAs }) => publishedAs === null || oids.includes(publishedAs.oid));
  }
}
