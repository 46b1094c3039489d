// core: soft and permanent deletes of versions and subjects.
import { highestIdsRecords, type NewRecord, schemaRecord, scopeRecord, tombstones } from "./records.ts";
import { quoted, Refusal } from "./responses.ts";
import {
  checkWritable,
  chosenVersion,
  existingVersions,
  flag,
  type Outcome,
  type RouteContext,
} from "./route-context.ts";
import { type Leftover, type RegistryState, referrersOf, type Version } from "./state.ts";
import { contextOf } from "./subject-names.ts";

/**
 * A soft-deleted schema still has to be readable, so it too prevents the permanent deletion of what it refers
 * to. Otherwise the version number could be used again, and the reference would lead to another schema.
 */
function checkUnreferenced(state: RegistryState, targets: readonly Version[], isPermanent: boolean): void {
  const leaving = new Set(targets);
  const referrer = referrersOf(state, targets).find(
    (each) => !leaving.has(each) && (isPermanent || !each.isDeleted),
  );
  if (referrer === undefined) return;
  throw new Refusal(
    "stillReferenced",
    `Version ${referrer.version} of ${quoted(referrer.subject)} refers to a schema that this would delete. ` +
      `Delete that version ${isPermanent ? "permanently " : ""}first.`,
  );
}

/** The leftover records that could become valid again, after compaction, once these versions are deleted. */
function leftoversOf(state: RegistryState, versions: readonly Version[]): Leftover[] {
  const subjects = new Set(versions.map(({ subject }) => subject));
  const ids = new Set(versions.map(({ schema }) => `${schema.id} ${schema.context}`));
  return [...state.leftovers.entries()]
    .map(([, leftover]) => leftover)
    .filter(({ subject, id }) => subjects.has(subject) || ids.has(`${id} ${contextOf(subject)}`));
}

/** Tombstones for those leftovers. They must precede any record that replaces or removes `versions`. */
export function leftoverRecords(state: RegistryState, versions: readonly Version[]): NewRecord[] {
  const leftovers = versions.length === 0 ? [] : tombstones(leftoversOf(state, versions));
  return leftovers.length === 0 ? [] : [...highestIdsRecords(state), ...leftovers];
}

function softly(state: RegistryState, versions: readonly Version[], record: NewRecord): NewRecord[] {
  checkUnreferenced(state, versions, false);
  return [...leftoverRecords(state, versions), record];
}

/**
 * Removes soft-deleted versions. `settings` go before them, because a request that is cut off can be repeated
 * only while a version is left.
 */
export function permanently(
  state: RegistryState,
  versions: readonly Version[],
  settings: readonly NewRecord[] = [],
): NewRecord[] {
  if (versions.length === 0) return [];
  checkUnreferenced(state, versions, true);
  // A schema is newer than what it refers to, unless ids were imported in another order.
  const newestFirst = versions.toSorted((one, other) => other.schema.id - one.schema.id);
  const leftovers = tombstones(leftoversOf(state, versions));
  return [...highestIdsRecords(state), ...leftovers, ...settings, ...tombstones(newestFirst)];
}

function settingsTombstones({ state, call }: RouteContext): NewRecord[] {
  return tombstones([state.configs.get(call.subject), state.modes.get(call.subject)]);
}

export function deleteSubject(route: RouteContext): Outcome {
  const { state, call } = route;
  const versions = existingVersions(route, true);
  const live = versions.filter(({ isDeleted }) => !isDeleted);
  const what = `Subject ${quoted(call.subject)}`;
  checkWritable(state, call.subject);
  if (flag(call, "permanent")) {
    if (live.length > 0) {
      throw new Refusal("subjectNotSoftDeleted", `${what} must be deleted without permanent=true first.`);
    }
    const records = permanently(state, versions, settingsTombstones(route));
    return { json: versions.map(({ version }) => version), records };
  }
  if (live.length === 0) {
    throw new Refusal(
      "subjectSoftDeleted",
      `${what} is already soft-deleted. Add permanent=true to remove it.`,
    );
  }
  // Compaction drops the subject's previous record of this type, so this one covers its versions too.
  const record = scopeRecord("DELETE_SUBJECT", call.subject, { version: versions.at(-1)!.version });
  return { json: live.map(({ version }) => version), records: softly(state, live, record) };
}

export function deleteVersion(route: RouteContext): Outcome {
  const { state, call } = route;
  const isPermanent = flag(call, "permanent");
  const versions = existingVersions(route, isPermanent || call.version !== "latest");
  const target = chosenVersion(call, versions);
  const what = `Version ${target.version} of subject ${quoted(call.subject)}`;
  checkWritable(state, call.subject);
  if (isPermanent) {
    if (!target.isDeleted) {
      throw new Refusal("versionNotSoftDeleted", `${what} must be deleted without permanent=true first.`);
    }
    const settings = versions.length === 1 ? settingsTombstones(route) : [];
    return { json: target.version, records: permanently(state, [target], settings) };
  }
  if (target.isDeleted) {
    throw new Refusal(
      "versionSoftDeleted",
      `${what} is already soft-deleted. Add permanent=true to remove it.`,
    );
  }
  const record = schemaRecord({ ...target, isDeleted: true });
  return { json: target.version, records: softly(state, [target], record) };
}
