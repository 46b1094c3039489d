// adapter: creates or extends the publication, and reports captured tables whose changes it does not send.
import { fullMessage } from "../../errors.ts";
import type { Capture, Survey } from "./capture.ts";
import { readDefinitions } from "./catalog.ts";
import { sqlStateOf } from "./session.ts";
import { fullName, lineageOf, sqlIdentifier, sqlName, type Table } from "./table-selection.ts";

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

function createStatement(capture: Capture, survey: Survey): string {
  const { options } = capture;
  const mode = options["publication.autocreate.mode"];
  const roots = rootsOf(capture, survey, [...survey.tables.values()]);
  const listsTables = mode !== "no_tables" && roots.length > 0;
  const scope =
    mode === "all_tables" ? " FOR ALL TABLES" : listsTables ? ` FOR TABLE ${tableList(roots)}` : "";
  // If only partitioned tables are selected, changes should be published under their names: a partition may
  // be gone by the time its changes are read.
  const partitions = survey.captured.filter(({ table }) => table.parent !== null);
  const namesRoots = partitions.length > 0 && partitions.every(({ target }) => target.parent === null);
  const excludesSome = [...survey.tables.values()].some(
    (table) => table.parent !== null && capture.selection.isExcluded(table),
  );
  const viaRoot = options["publish.via.partition.root"] || (namesRoots && !excludesSome);
  const parameters = viaRoot ? " WITH (publish_via_partition_root = true)" : "";
  return `CREATE PUBLICATION ${sqlIdentifier(options["publication.name"])}${scope}${parameters}`;
}

async function create(capture: Capture, survey: Survey): Promise<void> {
  const { options, session } = capture;
  const statement = createStatement(capture, survey);
  const missing = `the publication ${options["publication.name"]} does not exist`;
  if (options["publication.autocreate.mode"] === "disabled") {
    throw new Error(`${missing}; have the owner of the tables run: ${statement}`);
  }
  await session.query(statement).catch((error: unknown) => {
    if (sqlStateOf(error) !== insufficientPrivilege) throw error;
    const denied = `${options["database.user"]} may not create it (${fullMessage(error)})`;
    throw new Error(`${missing}, and ${denied}; have an administrator run: ${statement}`);
  });
}

function addStatement({ options }: Capture, tables: readonly Table[]): string {
  return `ALTER PUBLICATION ${sqlIdentifier(options["publication.name"])} ADD TABLE ${tableList(tables)}`;
}

/** Returns whether the publication has changed. Tables are never removed: others may be reading it. */
async function addMissingTables(capture: Capture, survey: Survey): Promise<boolean> {
  const { options, session, warn } = capture;
  const { tables, publication, captured } = survey;
  const missing = captured
    .map(({ table }) => table)
    .filter((table) => !lineageOf(table, tables).some(({ oid }) => publication?.tables.has(oid)));
  if (missing.length === 0 || options["publication.autocreate.mode"] !== "filtered") return false;
  let hasChanged = false;
  for (const root of rootsOf(capture, survey, missing)) {
    try {
      await session.query(addStatement(capture, [root]));
      hasChanged = true;
      warn(
        `${fullName(root)} was added to the publication ${options["publication.name"]}. Its changes are ` +
          "captured from now on; the rows that it already has require a new snapshot.",
      );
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
  const remedy = isViaRoot
    ? "it publishes partitions under the name of their partitioned table, so include that table"
    : `exclude them, or have their owner run: ${addStatement(capture, rootsOf(capture, survey, missing))}`;
  const publication = capture.options["publication.name"];
  return `the publication ${publication} does not send the changes to ${names}; ${remedy}`;
}

function warnAboutGaps(capture: Capture, survey: Survey): void {
  const { options, selection, warn } = capture;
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
    warn(`The publication ${options["publication.name"]} does not publish ${operation} operations.`);
  }
}

async function warnAboutIdentities(
  { session, warn }: Capture,
  { captured, publication }: Survey,
): Promise<void> {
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
    if (definitions.get(table.oid)?.columns.some(({ isIdentity }) => isIdentity) !== false) continue;
    warn(
      `${fullName(table)} has no replica identity, so PostgreSQL rejects updates and deletes while it is ` +
        "published. Add a primary key, or use REPLICA IDENTITY FULL.",
    );
  }
}

/**
 * Runs before the slot is created, because a slot cannot read changes that predate the publication.
 * Throws if an entry of table.include.list would never produce a change.
 */
export async function preparePublication(capture: Capture, before: Survey): Promise<void> {
  if (before.publication === null) await create(capture, before);
  else await addMissingTables(capture, before);
  const survey = await capture.survey();
  const namesOf = (table: Table): string[] => lineageOf(table, survey.tables).map(fullName);
  const { included } = capture.selection;
  const published = survey.captured.filter(({ publishedAs }) => publishedAs !== null);
  const silent = included.unmatched(published.flatMap(({ table }) => namesOf(table)));
  const missing = survey.captured
    .map(({ table }) => table)
    .filter(
      (table) =>
        silent.length > 0 && silent.some((pattern) => !included.unmatched(namesOf(table)).includes(pattern)),
    );
  // With no_tables, the user has said that tables are added by hand.
  if (missing.length > 0 && capture.options["publication.autocreate.mode"] !== "no_tables") {
    throw new Error(unpublishedMessage(capture, survey, missing));
  }
  warnAboutGaps(capture, survey);
  await warnAboutIdentities(capture, survey);
}

/** Runs periodically. It only warns, so that one new table does not stop the others. */
export async function reviewPublication(capture: Capture): Promise<void> {
  let survey = await capture.survey();
  if (survey.publication === null) {
    throw new Error(`the publication ${capture.options["publication.name"]} has been dropped`);
  }
  if (await addMissingTables(capture, survey)) {
    survey = await capture.survey();
    await warnAboutIdentities(capture, survey);
  }
  warnAboutGaps(capture, survey);
}
