// Creates the publications, and keeps them in step with the captured tables.
import { fullMessage, retriable } from "../../errors.ts";
import type { Capture } from "./capture.ts";
import { claimPublication } from "./ownership.ts";
import { changesOf, createStatement, creation, fullIdentity, toAlter } from "./publication-plan.ts";
import {
  reportUnpublished,
  requireIncluded,
  warnAboutGaps,
  warnAboutIdentities,
} from "./publication-report.ts";
import { isLockTimeout, sqlStateOf } from "./session.ts";
import { lineageOf, type Survey, type Table } from "./table-selection.ts";

const insufficientPrivilege = "42501";

/** Long enough for autovacuum to yield. Waiting for a publication's lock holds up no query or write. */
const setLockTimeout = "SET LOCAL lock_timeout = 1500";

async function create(capture: Capture, survey: Survey): Promise<void> {
  const { options, session, ownership } = capture;
  const statement = createStatement(capture, survey);
  const missing = `the publication ${ownership.publication} does not exist`;
  if (options["publication.autocreate.mode"] === "disabled") {
    throw new Error(`${missing}; have the owner of the tables run: ${statement}`);
  }
  await session.query(`${setLockTimeout}; ${statement}`).catch((error: unknown) => {
    if (isLockTimeout(error))
      throw retriable(`${missing} yet, because a transaction holds one of its tables`);
    if (sqlStateOf(error) !== insufficientPrivilege) throw error;
    const denied = `${options["database.user"]} may not create it (${fullMessage(error)})`;
    throw new Error(`${missing}, and ${denied}; have an administrator run: ${statement}`);
  });
}

interface Update {
  /** Has the LSN from before the update, so that a new table is reviewed before any of its changes. */
  readonly survey: Survey;
  readonly hasChanged: boolean;
  /** Tables that a transaction holds. The next update tries them again. */
  readonly busy: readonly Table[];
}

/** Runs the statements in one transaction. */
async function attempt(
  { session }: Capture,
  statements: readonly string[],
): Promise<"done" | "busy" | "refused"> {
  try {
    await session.query([setLockTimeout, ...statements].join("; "));
    return "done";
  } catch (error) {
    if (isLockTimeout(error)) return "busy";
    // The table may have been dropped, or added by another connector, or the server may be a standby. What
    // remains unpublished is reported later.
    if ([insufficientPrivilege, "42P01", "42704", "42710", "25006"].includes(sqlStateOf(error)))
      return "refused";
    throw error;
  }
}

/** Gives tables the replica identity that the configuration asks for. */
async function alterTables(capture: Capture, survey: Survey): Promise<Survey> {
  let hasChanged = false;
  for (const statement of toAlter(capture, survey).map(fullIdentity)) {
    // While ALTER TABLE waits for its lock, it blocks the application's queries. Limit the wait to 100 ms.
    if ((await attempt(capture, ["SET LOCAL lock_timeout = 100", statement])) === "done") hasChanged = true;
    else capture.warn(`The connector could not run this, and will try again: ${statement}`);
  }
  return hasChanged ? { ...(await capture.survey()), lsn: survey.lsn } : survey;
}

async function updateTables(capture: Capture, given: Survey): Promise<Update> {
  const before = await alterTables(capture, given);
  const changes = changesOf(capture, before);
  if (changes.size > 0) capture.known.noteUnpublished(before);
  const busy: Table[] = [];
  let hasChanged = false;
  for (const [table, statements] of changes) {
    const result = await attempt(capture, statements);
    hasChanged ||= result === "done";
    if (result === "busy") busy.push(table);
  }
  return { survey: hasChanged ? { ...(await capture.survey()), lsn: before.lsn } : before, hasChanged, busy };
}

/** Hides the tables that the next update will publish, so that they are still new to the review after it. */
function withoutPostponed(capture: Capture, before: Survey, { survey, busy }: Update): Survey {
  const { inserts, listed } = survey.publication!;
  const awaitsSlot = (oid: number): boolean =>
    inserts !== "readable" && listed.get(oid) === capture.ownership.insertsPublication;
  const isPostponed = ({ oid }: Table): boolean =>
    capture.ownership.isMaintained &&
    (!before.tables.has(oid) || awaitsSlot(oid) || busy.some((table) => table.oid === oid));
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

/**
 * Runs before the slot is created, because a slot cannot read changes that predate the publication. Only a
 * new connector fails for a single table: nothing waits for it yet.
 */
export async function preparePublication(capture: Capture, before: Survey, isNew: boolean): Promise<Survey> {
  if (isNew) requireIncluded(capture, { ...before, publication: null });
  if (before.publication === null) await create(capture, before);
  let created = before.publication === null ? await capture.survey() : before;
  const { insertsPublication: name } = capture.ownership;
  if (name !== null && created.publication?.inserts === "missing") {
    await attempt(capture, [creation(capture, name, "", created.publication.isViaRoot, "insert, truncate")]);
    created = await capture.survey();
  }
  const update = await updateTables(capture, created);
  const survey = withoutPostponed(capture, created, update);
  if (isNew) requireIncluded(capture, survey);
  if (survey.publication?.inserts === "readable")
    capture.known.noteInsertsReadable(survey.publication.insertsOid!);
  await claimPublication(capture.session, capture.ownership);
  warnAboutGaps(capture, update.survey, update.busy);
  reportUnpublished(capture, survey);
  await warnAboutIdentities(capture, survey);
  return survey;
}

/** Runs periodically, after a survey. */
export async function reviewPublication(capture: Capture, before: Survey): Promise<Omit<Update, "busy">> {
  if (before.publication === null) {
    throw new Error(`the publication ${capture.ownership.publication} has been dropped`);
  }
  const update = await updateTables(capture, before);
  const survey = withoutPostponed(capture, before, update);
  warnAboutGaps(capture, update.survey, update.busy);
  reportUnpublished(capture, survey);
  return { survey, hasChanged: update.hasChanged };
}
