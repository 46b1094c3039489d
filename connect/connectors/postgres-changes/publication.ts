// Creates and maintains the publication, and reports tables that it omits or blocks.
//
// PostgreSQL rejects the published updates and deletes of a table without a replica identity, so the
// connector gives such a table REPLICA IDENTITY FULL in the transaction that publishes it.
import { ConfigError, fullMessage, retriable } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import { readDefinitions } from "./catalog.ts";
import { claimPublication, createdComment } from "./ownership.ts";
import { sqlStateOf } from "./session.ts";
import {
  fullName,
  lineageOf,
  NameList,
  type Survey,
  sqlIdentifier,
  sqlName,
  type Table,
} from "./table-selection.ts";

const insufficientPrivilege = "42501";

const tableList = (tables: readonly Table[]): string =>
  tables.map((table) => `ONLY ${sqlName(table)}`).join(", ");

const isLockTimeout = (error: unknown): boolean => sqlStateOf((error as Error).cause ?? error) === "55P03";

/** Long enough for autovacuum to yield. Waiting for a publication's lock holds up no query or write. */
const setLockTimeout = "SET LOCAL lock_timeout = 1500";

/** The application queues behind these statements, so together they wait 100 ms at most. */
const identityStatements = (tables: readonly Table[]): string[] =>
  tables.length === 0
    ? []
    : [
        `SET LOCAL lock_timeout = ${Math.ceil(100 / tables.length)}`,
        ...tables.map((table) => `ALTER TABLE ONLY ${sqlName(table)} REPLICA IDENTITY FULL`),
      ];

/**
 * The tables to add so that `members` are published. A partitioned table brings its future partitions, which
 * have a replica identity only if they inherit a key. Without one, partitions are added one by one.
 */
function additionsFor({ selection, options }: Capture, survey: Survey, members: readonly Table[]): Table[] {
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

/** The tables without a replica identity among `roots` and their partitions. */
function withoutIdentity({ tables }: Survey, roots: readonly Table[]): Table[] {
  return [...tables.values()].filter(
    (table) => !table.hasIdentity && lineageOf(table, tables).some((each) => roots.includes(each)),
  );
}

function createStatement(capture: Capture, survey: Survey, tables: readonly Table[]): string {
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
  const name = sqlIdentifier(ownership.publication);
  const statement = (scope: string): string =>
    `CREATE PUBLICATION ${name}${scope}${viaRoot ? " WITH (publish_via_partition_root = true)" : ""}`;
  if (mode === "all_tables") return statement(" FOR ALL TABLES");
  if (mode === "no_tables") return statement("");
  return [
    statement(tables.length === 0 ? "" : ` FOR TABLE ${tableList(tables)}`),
    `COMMENT ON PUBLICATION ${name} IS '${createdComment}'`,
    ...identityStatements(withoutIdentity(survey, tables)),
  ].join("; ");
}

async function create(capture: Capture, survey: Survey): Promise<void> {
  const { options, session, ownership } = capture;
  const tables = additionsFor(capture, survey, [...survey.tables.values()]);
  const statement = createStatement(capture, survey, tables);
  const missing = `the publication ${ownership.publication} does not exist`;
  if (options["publication.autocreate.mode"] === "disabled") {
    throw new Error(`${missing}; have the owner of the tables run: ${statement}`);
  }
  // The others need an exclusive lock, so `updateTables` adds them one by one.
  const ready = tables.filter((table) => withoutIdentity(survey, [table]).length === 0);
  await session
    .query(`${setLockTimeout}; ${createStatement(capture, survey, ready)}`)
    .catch((error: unknown) => {
      if (isLockTimeout(error))
        throw retriable(`${missing} yet, because a transaction holds one of its tables`);
      if (sqlStateOf(error) !== insufficientPrivilege) throw error;
      const denied = `${options["database.user"]} may not create it (${fullMessage(error)})`;
      throw new Error(`${missing}, and ${denied}; have an administrator run: ${statement}`);
    });
}

const alter = (publication: string, action: "ADD" | "DROP", tables: readonly Table[]): string =>
  `ALTER PUBLICATION ${sqlIdentifier(publication)} ${action} TABLE ${tableList(tables)}`;

/** The statements that the publication needs, as one transaction for each table. */
function changesOf(capture: Capture, survey: Survey): Map<Table, string[]> {
  const { publication: name, isMaintained, isPrivate } = capture.ownership;
  const { tables, captured } = survey;
  const { listed, operations, tables: published } = survey.publication!;
  const changes = new Map<Table, string[]>();
  if (!isMaintained) return changes;
  const unpublished = [...tables.values()].filter(
    (table) => !lineageOf(table, tables).some(({ oid }) => published.has(oid) || listed.has(oid)),
  );
  // A partitioned table is missing from `published` if its partitions are there under their own names.
  const covered = new Set(captured.flatMap((it) => (it.publishedAs ? lineageOf(it.table, tables) : [])));
  const missing = unpublished.filter((table) => !covered.has(table));
  for (const table of additionsFor(capture, survey, missing)) {
    changes.set(table, [
      alter(name, "ADD", [table]),
      ...identityStatements(withoutIdentity(survey, [table])),
    ]);
  }
  for (const table of captured.flatMap(({ table, publishedAs }) =>
    publishedAs ? [table, publishedAs] : [],
  )) {
    if (table.hasIdentity || !(operations.update || operations.delete)) continue;
    changes.set(table, identityStatements([table]));
  }
  for (const table of isPrivate ? tables.values() : []) {
    const isWanted = covered.has(table) || capture.selection.isSelected(table);
    if (listed.has(table.oid) && !isWanted) changes.set(table, [alter(name, "DROP", [table])]);
  }
  return changes;
}

interface Update {
  /** Has the LSN from before the update, so that a new table is reviewed before any of its changes. */
  readonly survey: Survey;
  readonly hasChanged: boolean;
  /** Tables that a transaction holds. The next update tries them again. */
  readonly busy: readonly Table[];
}

async function updateTables(capture: Capture, before: Survey): Promise<Update> {
  const changes = changesOf(capture, before);
  if (changes.size === 0) return { survey: before, hasChanged: false, busy: [] };
  capture.known.noteUnpublished(before);
  const busy: Table[] = [];
  let hasChanged = false;
  for (const [table, statements] of changes) {
    try {
      await capture.session.query([setLockTimeout, ...statements].join("; "));
      hasChanged = true;
    } catch (error) {
      if (isLockTimeout(error)) busy.push(table);
      // It may have been dropped, or added by another connector. Otherwise it is reported as unpublished.
      else if (![insufficientPrivilege, "42P01", "42710"].includes(sqlStateOf(error))) throw error;
    }
  }
  return { survey: hasChanged ? { ...(await capture.survey()), lsn: before.lsn } : before, hasChanged, busy };
}

/** Hides the tables that the next update will publish, so that they are still new to the review after it. */
function withoutPostponed(capture: Capture, before: Survey, { survey, busy }: Update): Survey {
  const isPostponed = ({ oid }: Table): boolean =>
    capture.ownership.isMaintained && (!before.tables.has(oid) || busy.some((table) => table.oid === oid));
  const postponed = survey.captured.filter(
    ({ table, publishedAs }) => publishedAs === null && lineageOf(table, survey.tables).some(isPostponed),
  );
  capture.postponed = new Set(postponed.map(({ table }) => table.oid));
  return {
    ...survey,
    captured: survey.captured.filter((each) => !postponed.includes(each)),
    lastOid: Math.min(survey.lastOid, ...postponed.map(({ table }) => table.oid - 1)),
  };
}

function unpublishedMessage(capture: Capture, survey: Survey, missing: readonly Table[]): string {
  const names = missing.slice(0, 10).map(fullName).join(", ") + (missing.length > 10 ? ", ..." : "");
  const isViaRoot = missing.some((table) =>
    lineageOf(table, survey.tables).some(({ oid }) => survey.publication?.tables.has(oid)),
  );
  const { publication } = capture.ownership;
  const identity = missing.every(({ hasIdentity }) => hasIdentity) ? "" : "give them a replica identity and ";
  const statement = alter(publication, "ADD", additionsFor(capture, survey, missing));
  const remedy = isViaRoot
    ? "it publishes partitions under the name of their partitioned table, so include that table"
    : `exclude them, or have their owner ${identity}run: ${statement}`;
  return `the publication ${publication} does not send the changes to ${names}; ${remedy}`;
}

function warnAboutGaps(capture: Capture, { survey, busy }: Update): void {
  const { options, selection, warn, ownership } = capture;
  for (const table of busy.filter(({ oid }) => !survey.publication?.listed.has(oid))) {
    const statements = identityStatements(withoutIdentity(survey, [table])).slice(1);
    warn(
      `${fullName(table)} was too busy to be published. It is tried again at each heartbeat, and gets a ` +
        `snapshot then.${statements.length === 0 ? "" : ` If it stays busy, run: ${statements.join("; ")}`}`,
    );
  }
  const missing = survey.captured
    .filter(({ table, publishedAs }) => publishedAs === null && !capture.postponed.has(table.oid))
    .map(({ table }) => table);
  if (missing.length > 0)
    warn(`Some tables are not streamed: ${unpublishedMessage(capture, survey, missing)}`);
  for (const pattern of selection.included.unmatched([...survey.tables.values()].map(fullName))) {
    warn(`${pattern} in table.include.list matches no table. Views and unlogged tables cannot be captured.`);
  }
  for (const { table, target, publishedAs } of survey.captured) {
    if (publishedAs === table && target !== table && !survey.publication?.listed.has(table.oid)) {
      warn(
        `Changes to a partition of ${fullName(target)} are missed if it is dropped or detached before they ` +
          "are read. Set publish_via_partition_root on the publication.",
      );
    }
    if (!selection.isExcluded(table)) continue;
    warn(`${fullName(table)} cannot be excluded, because it is published as a part of ${fullName(target)}.`);
  }
  for (const [operation, isPublished] of Object.entries(survey.publication?.operations ?? {})) {
    const code = operation === "insert" ? "c" : operation[0]!;
    if (isPublished || options["skipped.operations"].includes(code)) continue;
    warn(`The publication ${ownership.publication} does not publish ${operation} operations.`);
  }
  if (!survey.publication?.operations.update && !survey.publication?.operations.delete) return;
  for (const table of survey.tables.values()) {
    const isPublished = lineageOf(table, survey.tables).some(({ oid }) =>
      survey.publication!.tables.has(oid),
    );
    if (table.hasIdentity || table.isPartitioned || !isPublished) continue;
    warn(
      `${fullName(table)} has no replica identity, so PostgreSQL rejects its updates and deletes while ` +
        `it is in the publication ${ownership.publication}. Add a primary key, or set REPLICA IDENTITY FULL.`,
    );
  }
}

async function warnAboutIdentities({ session, warn }: Capture, survey: Survey): Promise<void> {
  const { captured, publication } = survey;
  if (!publication?.operations.update && !publication?.operations.delete) return;
  const oids = captured.flatMap(({ table, publishedAs }) =>
    publishedAs ? [table.oid, publishedAs.oid] : [],
  );
  const definitions = await readDefinitions(session, oids);
  const identityOf = ({ oid }: Table): string | undefined => definitions.get(oid)?.identity;
  for (const { table, publishedAs } of captured) {
    if (publishedAs === null) continue;
    // The server then announces complete old rows, but sends null for the columns that it has not logged.
    if (identityOf(publishedAs) === "f" && identityOf(table) !== "f") {
      warn(
        `${fullName(publishedAs)} has REPLICA IDENTITY FULL, but its partition ${fullName(table)} does ` +
          "not. Set it there too, or old rows and the keys of deletes can have null in place of values.",
      );
    }
  }
}

/**
 * Runs before the slot is created, because a slot cannot read changes that predate the publication.
 * Throws if an entry of table.include.list would never produce a change.
 */
export async function preparePublication(capture: Capture, before: Survey): Promise<Survey> {
  const tables = [...before.tables.values()];
  for (const pattern of capture.selection.included.unmatched(tables.map(fullName))) {
    const names = tables.filter(({ name }) => name === pattern).map(fullName);
    if (names.length === 0) continue;
    const message = `${pattern} in table.include.list lacks its schema; write ${names.join(" or ")}`;
    throw new ConfigError(message, "table.include.list");
  }
  if (before.publication === null) await create(capture, before);
  const created = before.publication === null ? await capture.survey() : before;
  const update = await updateTables(capture, created);
  const survey = withoutPostponed(capture, created, update);
  const namesOf = (table: Table): string[] => lineageOf(table, survey.tables).map(fullName);
  const { included } = capture.selection;
  const published = survey.captured.filter(({ publishedAs }) => publishedAs !== null);
  const streamed = published.flatMap(({ table }) => namesOf(table));
  const silent = new NameList(included.option, included.unmatched(streamed));
  const missing = survey.captured
    .map(({ table }) => table)
    .filter((table) => silent.matches(...namesOf(table)));
  // With no_tables, the user has said that tables are added by hand.
  if (missing.length > 0 && capture.options["publication.autocreate.mode"] !== "no_tables") {
    throw new Error(unpublishedMessage(capture, survey, missing));
  }
  await claimPublication(capture.session, capture.ownership);
  warnAboutGaps(capture, update);
  await warnAboutIdentities(capture, survey);
  return survey;
}

/** Runs periodically. It only warns, so that one new table does not stop the others. */
export async function reviewPublication(capture: Capture): Promise<{ survey: Survey; hasChanged: boolean }> {
  const before = await capture.survey();
  if (before.publication === null) {
    throw new Error(`the publication ${capture.ownership.publication} has been dropped`);
  }
  const update = await updateTables(capture, before);
  const survey = withoutPostponed(capture, before, update);
  warnAboutGaps(capture, update);
  return { survey, hasChanged: update.hasChanged };
}
