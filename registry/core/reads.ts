// core: the routes that read schemas, subjects and versions.
import { ask, withImports } from "./job-steps.ts";
import { quoted, Refusal } from "./responses.ts";
import { flag, page } from "./routes.ts";
import { chosenVersion, existingVersions, type Outcome, type Scene, versionFields } from "./scene.ts";
import { contentFields } from "./schema-content.ts";
import type { Steps } from "./schema-jobs.ts";
import { type IdEntry, idKey, referrersOf, type StoredSchema, type Version, versionAt } from "./state.ts";
import { contextOf, defaultContext, hasPrefix } from "./subject-names.ts";

/** Characters of schema text in one list. */
const listTextMax = 128 * 1024 * 1024;

function* textOf({ state, call }: Scene, schema: StoredSchema): Steps<string> {
  const format = call.query.get("format")?.toLowerCase();
  if (!format) return schema.text;
  return (
    (yield* ask("format", { schema: withImports(state, schema, schema.context), format })) ?? schema.text
  );
}

/**
 * Looks in one context only. Trying the others would make a node that is behind return the wrong schema
 * instead of catching up.
 */
function idEntry({ state, call }: Scene): IdEntry {
  const context = contextOf(call.query.get("subject") ?? "");
  const entry = /^\d+$/.test(call.key) ? state.ids.get(idKey(context, Number(call.key))) : undefined;
  if (entry !== undefined) return entry;
  const where = context === defaultContext ? "" : ` in context ${quoted(context)}`;
  throw new Refusal("noSchema", `Schema ${quoted(call.key)} not found${where}.`);
}

function withGuid({ state, call }: Scene): StoredSchema[] {
  const schemas = state.guids.get(call.key.toLowerCase());
  if (schemas === undefined) throw new Refusal("noSchema", `Schema ${quoted(call.key)} not found.`);
  return schemas.toSorted((one, other) => compare(one.context, other.context) || one.id - other.id);
}

function compare(one: string, other: string): number {
  return one < other ? -1 : Number(one > other);
}

function* schemaAnswer(scene: Scene, schema: StoredSchema): Steps<Outcome> {
  const text = yield* textOf(scene, schema);
  return { answer: { guid: schema.guid, ...contentFields(schema), schema: text } };
}

export function schemaById(scene: Scene): Steps<Outcome> {
  return schemaAnswer(scene, idEntry(scene).schema);
}

export function* textById(scene: Scene): Steps<Outcome> {
  return { text: yield* textOf(scene, idEntry(scene).schema) };
}

export function schemaByGuid(scene: Scene): Steps<Outcome> {
  return schemaAnswer(scene, withGuid(scene)[0]!);
}

export function idsOfGuid(scene: Scene): Outcome {
  return { answer: withGuid(scene).map(({ context, id }) => ({ context, id })) };
}

function usesOfId(scene: Scene): IdEntry["uses"] {
  const withDeleted = flag(scene.call, "deleted");
  return idEntry(scene)
    .uses.filter(
      ({ subject, version }) => withDeleted || !versionAt(scene.state, subject, version)!.isDeleted,
    )
    .sort((one, other) => compare(one.subject, other.subject) || one.version - other.version);
}

export function versionsOfId(scene: Scene): Outcome {
  return { items: page(scene.call, usesOfId(scene)) };
}

export function subjectsOfId(scene: Scene): Outcome {
  return { items: page(scene.call, [...new Set(usesOfId(scene).map(({ subject }) => subject))]) };
}

/** The versions of each subject that the parameters select, sorted by subject. */
function selected({ state, call }: Scene): (readonly Version[])[] {
  const prefix = call.query.get("subjectPrefix") || ":*:";
  const withDeleted = flag(call, "deleted");
  const isDeletedOnly = flag(call, "deletedOnly");
  return [...state.subjects.entries()]
    .filter(([subject]) => hasPrefix(subject, prefix))
    .sort(([one], [other]) => compare(one, other))
    .map(([, versions]) => {
      const live = versions.filter(({ isDeleted }) => !isDeleted);
      if (isDeletedOnly) return live.length === 0 ? versions : [];
      return withDeleted ? versions : live;
    })
    .filter((versions) => versions.length > 0);
}

export function listSubjects(scene: Scene): Outcome {
  return { items: page(scene.call, selected(scene)).map((versions) => versions[0]!.subject) };
}

export function listSchemas(scene: Scene): Outcome {
  const from = flag(scene.call, "latestOnly") ? -1 : 0;
  const all = selected(scene).flatMap((versions) => versions.slice(from));
  const versions = page(scene.call, all);
  if (versions.reduce((sum, { schema }) => sum + schema.text.length, 0) > listTextMax) {
    throw new Refusal(
      "tooLarge",
      "The list is too large for one response. Use the parameters offset and limit.",
    );
  }
  return { items: versions.values().map(versionFields) };
}

export function listContexts({ state, call }: Scene): Outcome {
  if (flag(call, "highestIds")) {
    const ids = [...state.highestIds].sort(([one], [other]) => (one < other ? -1 : 1));
    return { answer: Object.fromEntries(ids) };
  }
  const contexts = new Set([defaultContext, ...state.contexts]);
  for (const [subject] of state.subjects.entries()) contexts.add(contextOf(subject));
  return { answer: page(call, [...contexts].sort()) };
}

export function listVersions(scene: Scene): Outcome {
  const isDeletedOnly = flag(scene.call, "deletedOnly");
  const versions = existingVersions(scene, isDeletedOnly || flag(scene.call, "deleted"));
  const numbers = versions.filter((each) => each.isDeleted || !isDeletedOnly).map((each) => each.version);
  return { answer: page(scene.call, numbers) };
}

function versionInPath(scene: Scene): Version {
  return chosenVersion(scene.call, existingVersions(scene, flag(scene.call, "deleted")));
}

export function* showVersion(scene: Scene): Steps<Outcome> {
  const version = versionInPath(scene);
  const text = yield* textOf(scene, version.schema);
  return { answer: { ...versionFields(version), schema: text } };
}

export function* textOfVersion(scene: Scene): Steps<Outcome> {
  return { text: yield* textOf(scene, versionInPath(scene).schema) };
}

export function referencedBy(scene: Scene): Outcome {
  const target = chosenVersion(scene.call, existingVersions(scene, scene.call.version !== "latest"));
  const live = referrersOf(scene.state, [target]).filter(({ isDeleted }) => !isDeleted);
  const ids = [...new Set(live.map(({ schema }) => schema.id))].sort((one, other) => one - other);
  return { answer: page(scene.call, ids) };
}
