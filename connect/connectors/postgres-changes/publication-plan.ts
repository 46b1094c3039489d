// Decides which tables belong in which publication, and spells the statements that put them there.
//
// PostgreSQL rejects the published updates and deletes of a table without a usable replica identity. Such a
// table therefore goes into a second publication, which sends only its inserts.
import type { Capture } from "./capture.ts";
import { createdComment } from "./ownership-rules.ts";
import {
  fullName,
  lineageOf,
  NameList,
  type Survey,
  sqlIdentifier,
  sqlName,
  type Table,
} from "./table-selection.ts";

const tableList = (tables: readonly Table[]): string =>
  tables.map((table) => `ONLY ${sqlName(table)}`).join(", ");

export const fullIdentity = (table: Table): string =>
  `ALTER TABLE ONLY ${sqlName(table)} REPLICA IDENTITY FULL`;

/**
 * The tables to add so that `members` are published. A partitioned table brings its future partitions, which
 * have a replica identity only if they inherit a key. Without one, partitions are added one by one.
 */
export function additionsFor(
  { selection, options }: Capture,
  survey: Survey,
  members: readonly Table[],
): Table[] {
  const { tables, publication } = survey;
  const listed = [...tables.values()].filter(({ oid }) => publication?.listed.has(oid));
  const begun = new Set(listed.flatMap((table) => lineageOf(table, tables)));
  const captured = new Set(survey.captured.map(({ table }) => table));
  const isWhole = (table: Table): boolean =>
    selection.isSelected(table) &&
    (options["publish.via.partition.root"] || (table.hasKey && !begun.has(table)));
  const additions = members.map(
    (table) => lineageOf(table, tables).findLast(isWhole) ?? (captured.has(table) ? table : undefined),
  );
  return [...new Set(additions)].filter((table) => table !== undefined);
}

/** The roots and their partitions. */
export const treeOf = ({ tables }: Survey, root: Table): Table[] =>
  root.isPartitioned
    ? [...tables.values()].filter((table) => lineageOf(table, tables).includes(root))
    : [root];

/** Whether the server accepts the table's updates and deletes while they are published. */
export function acceptsUpdates(table: Table, sendsGenerated: boolean): boolean {
  const generated = table.hasFullIdentity ? table.generated : table.hasGeneratedKey ? "s" : "";
  return table.hasIdentity && (generated === "" || (generated === "s" && sendsGenerated));
}

/** The tables that replica.identity.autoset.values asks to alter, unless that would block their updates. */
export function toAlter({ options, ownership }: Capture, survey: Survey): Table[] {
  const sendsGenerated = ownership.isMaintained || survey.publication!.sendsGenerated;
  const wanted = new NameList("replica.identity.autoset.values", options["replica.identity.autoset.values"]);
  const captured = new Set(survey.captured.flatMap(({ table }) => lineageOf(table, survey.tables)));
  return [...captured].filter(
    (table) =>
      !table.hasFullIdentity &&
      wanted.matches(...lineageOf(table, survey.tables).map(fullName)) &&
      acceptsUpdates({ ...table, hasIdentity: true, hasFullIdentity: true }, sendsGenerated),
  );
}

const takesUpdates = (survey: Survey, root: Table, sendsGenerated = true): boolean =>
  treeOf(survey, root).every((table) => acceptsUpdates(table, sendsGenerated));

export function creation(
  { server }: Capture,
  name: string,
  scope: string,
  isViaRoot: boolean,
  publish?: string,
): string {
  const parameters = [
    ...(publish === undefined ? [] : [`publish = '${publish}'`]),
    ...(isViaRoot ? ["publish_via_partition_root = true"] : []),
    ...(server.major >= 18 ? ["publish_generated_columns = stored"] : []),
  ];
  const clause = parameters.length > 0 ? ` WITH (${parameters.join(", ")})` : "";
  return `CREATE PUBLICATION ${sqlIdentifier(name)}${scope}${clause}`;
}

/** Leaves out the tables whose updates it would block. */
export function createStatement(capture: Capture, survey: Survey): string {
  const { options, ownership } = capture;
  const mode = options["publication.autocreate.mode"];
  // If only partitioned tables are selected, changes should be published under their names: a partition may
  // be gone by the time its changes are read.
  const partitions = survey.captured.filter(({ table }) => table.parent !== null);
  const namesRoots = partitions.length > 0 && partitions.every(({ target }) => target.parent === null);
  const excludesSome = [...survey.tables.values()].some(
    (table) => table.parent !== null && capture.selection.isExcluded(table),
  );
  const viaRoot = options["publish.via.partition.root"] || (namesRoots && !excludesSome);
  const statement = (scope: string): string => creation(capture, ownership.publication, scope, viaRoot);
  if (mode === "all_tables") return statement(" FOR ALL TABLES");
  if (mode === "no_tables") return statement("");
  const all = additionsFor(capture, survey, [...survey.tables.values()]);
  const tables = all.filter((table) => takesUpdates(survey, table));
  const comment = `COMMENT ON PUBLICATION ${sqlIdentifier(ownership.publication)} IS '${createdComment}'`;
  return `${statement(tables.length === 0 ? "" : ` FOR TABLE ${tableList(tables)}`)}; ${comment}`;
}

export const alter = (publication: string, action: "ADD" | "DROP", tables: readonly Table[]): string =>
  `ALTER PUBLICATION ${sqlIdentifier(publication)} ${action} TABLE ${tableList(tables)}`;

/** The publication in which a captured table belongs, if there is one. */
function placeOf({ ownership }: Capture, survey: Survey, table: Table): string | undefined {
  const { operations, inserts, listed } = survey.publication!;
  if (takesUpdates(survey, table) || !(operations.update || operations.delete)) return ownership.publication;
  if (inserts === "missing") return undefined;
  // Moving it before the slot can read the second publication would lose its inserts.
  return inserts === "readable"
    ? ownership.insertsPublication!
    : (listed.get(table.oid) ?? ownership.insertsPublication!);
}

/** The statements that the publications need, as one transaction for each table. */
export function changesOf(capture: Capture, survey: Survey): Map<Table, string[]> {
  const { publication: name, insertsPublication, isPrivate } = capture.ownership;
  const { tables, captured } = survey;
  const { listed, sendsGenerated, tables: published } = survey.publication!;
  const changes = new Map<Table, string[]>();
  if (insertsPublication === null) return changes;
  const unpublished = [...tables.values()].filter(
    (table) => !lineageOf(table, tables).some(({ oid }) => published.has(oid) || listed.has(oid)),
  );
  // A partitioned table is missing from `published` if its partitions are there under their own names.
  const covered = new Set(captured.flatMap((it) => (it.publishedAs ? lineageOf(it.table, tables) : [])));
  const additions = additionsFor(
    capture,
    survey,
    unpublished.filter((table) => !covered.has(table)),
  );
  for (const table of [...additions, ...[...listed.keys()].flatMap((oid) => tables.get(oid) ?? [])]) {
    const present = listed.get(table.oid);
    const isWanted = covered.has(table) || additions.includes(table) || capture.selection.isSelected(table);
    const unwanted = isPrivate ? undefined : present;
    const wanted = isWanted ? placeOf(capture, survey, table) : unwanted;
    const statements = [
      ...(present === undefined || present === wanted ? [] : [alter(present, "DROP", [table])]),
      ...(wanted === undefined || present === wanted ? [] : [alter(wanted, "ADD", [table])]),
    ];
    // This adds columns to the events of other tables, so an older publication gets it only when it must.
    if (
      wanted === name &&
      !sendsGenerated &&
      takesUpdates(survey, table) !== takesUpdates(survey, table, false)
    )
      statements.unshift(`ALTER PUBLICATION ${sqlIdentifier(name)} SET (publish_generated_columns = stored)`);
    if (statements.length > 0) changes.set(table, statements);
  }
  return changes;
}
