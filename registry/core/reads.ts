// core: the routes that read schemas, subjects and versions.
import { compareText } from "../../base/text.ts";
import { runJob, withImports } from "./job-steps.ts";
import { quoted, Refusal } from "./responses.ts";
import {
  chosenVersion,
  existingVersions,
  flag,
  type Outcome,
  page,
  type RouteContext,
  versionFields,
} from "./route-context.ts";
import { contentFields } from "./schema-content.ts";
import type { Steps } from "./schema-jobs.ts";
import { type IdEntry, idKey, referrersOf, type StoredSchema, type Version, versionAt } from "./state.ts";
import { contextOf, defaultContext, hasPrefix } from "./subject-names.ts";

/** Characters of schema text in one list. */
const listTextMax = 128 * 1024 * 1024;

function* textOf({ state, call }: RouteContext, schema: StoredSchema): Steps<string> {
  const format = call.query.get("format")?.toLowerCase();
  if (!format) return schema.text;
  return (
    (yield* runJob("format", { schema: withImports(state, schema, schema.context), format })) ?? schema.text
  );
}

/**
 * Looks in one context only. Trying the others would make a node that is behind return the wrong schema
 * instead of catching up.
 */
function idEntry({ state, call }: RouteContext): IdEntry {
  const context = contextOf(call.query.get("subject") ?? "");
  const entry = /^\d+$/.test(call.key) ? state.ids.get(idKey(context, Number(call.key))) : undefined;
  if (entry !== undefined) return entry;
  const where = context === defaultContext ? "" : ` in context ${quoted(context)}`;
  throw new Refusal("noSchema", `Schema ${quoted(call.key)} not found${where}.`);
}

function withGuid({ state, call }: RouteContext): StoredSchema[] {
  const schemas = state.guids.get(call.key.toLowerCase());
  if (schemas === undefined) throw new Refusal("noSchema", `Schema ${quoted(call.key)} not found.`);
  return schemas.toSorted((one, other) => compareText(one.context, other.context) || one.id - other.id);
}

function* schemaOutcome(route: RouteContext, schema: StoredSchema): Steps<Outcome> {
  const text = yield* textOf(route, schema);
  return { json: { guid: schema.guid, ...contentFields(schema), schema: text } };
}

export function schemaById(route: RouteContext): Steps<Outcome> {
  return schemaOutcome(route, idEntry(route).schema);
}

export function* textById(route: RouteContext): Steps<Outcome> {
  return { text: yield* textOf(route, idEntry(route).schema) };
}

export function schemaByGuid(route: RouteContext): Steps<Outcome> {
  return schemaOutcome(route, withGuid(route)[0]!);
}

export function idsOfGuid(route: RouteContext): Outcome {
  return { json: withGuid(route).map(({ context, id }) => ({ context, id })) };
}

function usesOfId(route: RouteContext): IdEntry["uses"] {
  const withDeleted = flag(route.call, "deleted");
  return idEntry(route)
    .uses.filter(
      ({ subject, version }) => withDeleted || !versionAt(route.state, subject, version)!.isDeleted,
    )
    .sort((one, other) => compareText(one.subject, other.subject) || one.version - other.version);
}

export function versionsOfId(route: RouteContext): Outcome {
  return { items: page(route.call, usesOfId(route)) };
}

export function subjectsOfId(route: RouteContext): Outcome {
  return { items: page(route.call, [...new Set(usesOfId(route).map(({ subject }) => subject))]) };
}

/** The versions of each subject that the parameters select, sorted by subject. */
function selected({ state, call }: RouteContext): (readonly Version[])[] {
  const prefix = call.query.get("subjectPrefix") || ":*:";
  const withDeleted = flag(call, "deleted");
  const isDeletedOnly = flag(call, "deletedOnly");
  return [...state.subjects.entries()]
    .filter(([subject]) => hasPrefix(subject, prefix))
    .sort(([one], [other]) => compareText(one, other))
    .map(([, versions]) => {
      const live = versions.filter(({ isDeleted }) => !isDeleted);
      if (isDeletedOnly) return live.length === 0 ? versions : [];
      return withDeleted ? versions : live;
    })
    .filter((versions) => versions.length > 0);
}

export function listSubjects(route: RouteContext): Outcome {
  return { items: page(route.call, selected(route)).map((versions) => versions[0]!.subject) };
}

export function listSchemas(route: RouteContext): Outcome {
  const from = flag(route.call, "latestOnly") ? -1 : 0;
  const all = selected(route).flatMap((versions) => versions.slice(from));
  const versions = page(route.call, all);
  if (versions.reduce((sum, { schema }) => sum + schema.text.length, 0) > listTextMax) {
    throw new Refusal(
      "tooLarge",
      "The list is too large for one response. Use the parameters offset and limit.",
    );
  }
  return { items: versions.values().map(versionFields) };
}

export function listContexts({ state, call }: RouteContext): Outcome {
  if (flag(call, "highestIds")) {
    const ids = [...state.highestIds].sort(([one], [other]) => (one < other ? -1 : 1));
    return { json: Object.fromEntries(ids) };
  }
  const contexts = new Set([defaultContext, ...state.contexts]);
  for (const [subject] of state.subjects.entries()) contexts.add(contextOf(subject));
  return { json: page(call, [...contexts].sort()) };
}

export function listVersions(route: RouteContext): Outcome {
  const isDeletedOnly = flag(route.call, "deletedOnly");
  const versions = existingVersions(route, isDeletedOnly || flag(route.call, "deleted"));
  const numbers = versions.filter((each) => each.isDeleted || !isDeletedOnly).map((each) => each.version);
  return { json: page(route.call, numbers) };
}

function versionInPath(route: RouteContext): Version {
  return chosenVersion(route.call, existingVersions(route, flag(route.call, "deleted")));
}

export function* showVersion(route: RouteContext): Steps<Outcome> {
  const version = versionInPath(route);
  const text = yield* textOf(route, version.schema);
  return { json: { ...versionFields(version), schema: text } };
}

export function* textOfVersion(route: RouteContext): Steps<Outcome> {
  return { text: yield* textOf(route, versionInPath(route).schema) };
}

export function referencedBy(route: RouteContext): Outcome {
  const target = chosenVersion(route.call, existingVersions(route, route.call.version !== "latest"));
  const live = referrersOf(route.state, [target]).filter(({ isDeleted }) => !isDeleted);
  const ids = [...new Set(live.map(({ schema }) => schema.id))].sort((one, other) => one - other);
  return { json: page(route.call, ids) };
}
