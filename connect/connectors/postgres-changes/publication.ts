// adapter: creates and maintains the publication, and reports tables that it omits or blocks.
//
// PostgreSQL rejects the updates and deletes of a table without a replica identity if they are published. The
// connector therefore keeps such tables in a second publication, for inserts only.
import { ConfigError, fullMessage } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import { insertsOnlyComment, readDefinitions } from "./catalog.ts";
import { claimPublication } from "./ownership.ts";
import { sqlStateOf } from "./session.ts";
import {
  fullName,
  insertsOnlyName,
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

/** The highest selected table above each one, so that future partitions are published, too. */
function rootsOf({ selection }: Capture, { tables }: Survey, members: readonly Table[]): Table[] {
  const roots = members.map((table) =>
    lineageOf(table, tables).findLast((each) => selection.isSelected(each)),
  );
  return [...new Set(roots)].filter((table) => table !== undefined);
}

/** The tables that have no replica identity, or a partition without one. */
function withoutIdentity({ tables }: Survey): Set<Table> {
  const parents = new Set([...tables.values()].map(({ parent }) => parent));
  const lacking = [...tables.values()].filter(({ oid, hasIdentity }) => !hasIdentity && !parents.has(oid));
  return new Set(lacking.flatMap((table) => lineageOf(table, tables)));
}

function createStatement(capture: Capture, survey: Survey): string {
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
  const statement = (name: string, scope: string, ...more: readonly string[]): string => {
    const parameters = [...more, ...(viaRoot ? ["publish_via_partition_root = true"] : [])].join(", ");
    return `CREATE PUBLICATION ${sqlIdentifier(name)}${scope}${parameters && ` WITH (${parameters})`}`;
  };
  if (mode === "all_tables") return statement(ownership.publication, " FOR ALL TABLES");
  if (mode === "no_tables") return statement(ownership.publication, "");
  const lacking = withoutIdentity(survey);
  const roots = rootsOf(capture, survey, [...survey.tables.values()]);
  const scope = (isLacking: boolean): string => {
    const tables = roots.filter((table) => lacking.has(table) === isLacking);
    return tables.length === 0 ? "" : ` FOR TABLE ${tableList(tables)}`;
  };
  const insertsOnly = insertsOnlyName(ownership.publication);
  return [
    statement(ownership.publication, scope(false)),
    statement(insertsOnly, scope(true), "publish = 'insert, truncate'"),
    `COMMENT ON PUBLICATION ${sqlIdentifier(insertsOnly)} IS '${insertsOnlyComment}'`,
  ].join("; ");
}

async function create(capture: Capture, survey: Survey): Promise<void> {
  const { options, session, ownership } = capture;
  const statement = createStatement(capture, survey);
  const missing = `the publication ${ownership.publication} does not exist`;
  if (options["publication.autocreate.mode"] === "disabled") {
    throw new Error(`${missing}; have the owner of the tables run: ${statement}`);
  }
  await session.query(statement).catch((error: unknown) => {
    if (sqlStateOf(error) !== insufficientPrivilege) throw error;
    const denied = `${options["database.user"]} may not create it (${fullMessage(error)})`;
    throw new Error(`${missing}, and ${denied}; have an administrator run: ${statement}`);
  });
}

const alter = (publication: string, action: "ADD" | "DROP", tables: readonly Table[]): string =>
  `ALTER PUBLICATION ${sqlIdentifier(publication)} ${action} TABLE ${tableList(tables)}`;

/** Returns whether the publication has changed. One that the connector has not created only gains tables. */
async function updateTables(capture: Capture, survey: Survey): Promise<boolean> {
  const { options, session, ownership } = capture;
  const { tables, publication } = survey;
  const mode = options["publication.autocreate.mode"];
  const isOwn = publication!.hasInsertsOnly && ownership.otherReader === null;
  if (mode !== "filtered" && !(mode === null && isOwn)) return false;
  const lacking = withoutIdentity(survey);
  const roots = new Set(rootsOf(capture, survey, [...tables.values()]));
  const unpublished = survey.captured
    .map(({ table }) => table)
    .filter((table) => !lineageOf(table, tables).some(({ oid }) => publication!.tables.has(oid)));
  let hasChanged = false;
  for (const table of isOwn ? tables.values() : rootsOf(capture, survey, unpublished)) {
    const from = publication!.listed.get(table.oid);
    const fitting = lacking.has(table) ? insertsOnlyName(ownership.publication) : ownership.publication;
    const to = roots.has(table) ? fitting : undefined;
    if (from === to || (lacking.has(table) && !publication!.hasInsertsOnly)) continue;
    try {
      // Both statements are one transaction.
      await session.query([from && alter(from, "DROP", [table]), to && alter(to, "ADD", [table])].join(";"));
      hasChanged = true;
    } catch (error) {
      // The table may have been dropped meanwhile. Otherwise it is reported as unpublished.
      if (![insufficientPrivilege, "42P01"].includes(sqlStateOf(error))) throw error;
    }
  }
  return hasChanged;
}

function unpublishedMessage(capture: Capture, survey: Survey, missing: readonly Table[]): string {
  const names = missing.slice(0, 10).map(fullName).join(", ") + (missing.length > 10 ? ", ..." : "");
  const isViaRoot = missing.some((table) =>
    lineageOf(table, survey.tables).some(({ oid }) => survey.publication?.tables.has(oid)),
  );
  const { publication } = capture.ownership;
  const identity = missing.every(({ hasIdentity }) => hasIdentity) ? "" : "give them a replica identity and ";
  const statement = alter(publication, "ADD", rootsOf(capture, survey, missing));
  const remedy = isViaRoot
    ? "it publishes partitions under the name of their partitioned table, so include that table"
    : `exclude them, or have their owner ${identity}run: ${statement}`;
  return `the publication ${publication} does not send the changes to ${names}; ${remedy}`;
}

function warnAboutGaps(capture: Capture, survey: Survey): void {
  const { options, selection, warn, ownership } = capture;
  const missing = survey.captured.filter(({ publishedAs }) => publishedAs === null).map(({ table }) => table);
  if (missing.length > 0)
    warn(`Some tables are not streamed: ${unpublishedMessage(capture, survey, missing)}`);
  for (const pattern of selection.included.unmatched([...survey.tables.values()].map(fullName))) {
    warn(`${pattern} in table.include.list matches no table. Views and unlogged tables cannot be captured.`);
  }
  for (const { table, target, publishedAs } of survey.captured) {
    if (publishedAs === table && target !== table) {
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
    const published = lineageOf(table, survey.tables).map(({ oid }) => survey.publication!.tables.get(oid));
    if (table.hasIdentity || table.isPartitioned || !published.some((each) => each?.isInsertOnly === false))
      continue;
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
  else await updateTables(capture, before);
  const survey = await capture.survey();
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
  warnAboutGaps(capture, survey);
  await warnAboutIdentities(capture, survey);
  return survey;
}

/** Runs periodically. It only warns, so that one new table does not stop the others. */
export async function reviewPublication(capture: Capture): Promise<{ survey: Survey; hasChanged: boolean }> {
  let survey = await capture.survey();
  if (survey.publication === null) {
    throw new Error(`the publication ${capture.ownership.publication} has been dropped`);
  }
  const hasChanged = await updateTables(capture, survey);
  if (hasChanged) survey = await capture.survey();
  warnAboutGaps(capture, survey);
  return { survey, hasChanged };
}
