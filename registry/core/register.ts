// core: registers, imports and looks up schemas.
import { readBody } from "./bodies.ts";
import { Candidate } from "./candidate.ts";
import { conflicts, levelOf } from "./compatibility.ts";
import { leftoverRecords } from "./deletes.ts";
import { checkSize, contextRecord, schemaRecord, tombstones } from "./records.ts";
import { quoted, Refusal } from "./responses.ts";
import {
  checkName,
  checkWritable,
  existingVersions,
  flag,
  type Outcome,
  type RouteContext,
  versionFields,
} from "./route-context.ts";
import { guidOf, isSameContent } from "./schema-content.ts";
import type { Bodies, Steps } from "./schema-jobs.ts";
import { sketchOf } from "./sketch.ts";
import {
  effectiveMode,
  idKey,
  isIdOrVersion,
  numberMax,
  placeOf,
  referredPlaces,
  referrersOf,
  type SchemaContent,
  type StoredSchema,
  type Version,
  versionAt,
  versionsOf,
} from "./state.ts";
import { contextOf, defaultContext, splitSubject } from "./subject-names.ts";

/** One record holds the highest id of every context. */
const contextsMax = 1000;

export function* lookUp(route: RouteContext): Steps<Outcome> {
  const body = yield* readBody(route.call, "schema");
  const versions = existingVersions(route, flag(route.call, "deleted"));
  const found = yield* new Candidate(route, body).findIn(versions);
  if (found !== undefined) return { json: versionFields(found) };
  throw new Refusal("noSchema", `Schema not found in subject ${quoted(route.call.subject)}.`);
}

/** Clients send 0 or -1 for none. */
function givenNumber(body: Bodies["schema"], name: "id" | "version"): number | null {
  const value = body[name] ?? 0;
  if (value === 0 || value === -1) return null;
  if (isIdOrVersion(value)) return value;
  throw new Refusal(
    name === "id" ? "invalidSchema" : "invalidVersion",
    `"${name}" is ${quoted(value)}. Use a number from 1 to ${numberMax}.`,
  );
}

function after(highest: number | undefined, what: string): number {
  if (highest !== numberMax) return (highest ?? 0) + 1;
  throw new Refusal("notPermitted", `No ${what} is left: ${numberMax}, the highest possible, has been used.`);
}

/** Working out the guid takes long for large metadata, so what cannot be stored is refused first. */
function newGuid({ deps }: RouteContext, content: SchemaContent): string {
  checkSize((content.metadata?.length ?? 0) + (content.ruleSet?.length ?? 0));
  return guidOf(content, deps.md5);
}

function nextVersion({ state, call }: RouteContext): number {
  return after(versionsOf(state, call.subject, true).at(-1)?.version, "version");
}

export function* register(route: RouteContext): Steps<Outcome> {
  const { state, call } = route;
  const { subject } = call;
  const body = yield* readBody(call, "schema");
  const id = givenNumber(body, "id");
  const version = givenNumber(body, "version");
  const candidate = new Candidate(route, body);
  const existing = yield* candidate.findIn(
    versionsOf(state, subject, false).filter(
      (each) => (id ?? each.schema.id) === each.schema.id && (version ?? each.version) === each.version,
    ),
  );
  if (existing !== undefined) return { json: versionFields(existing) };
  checkName(subject);
  if (splitSubject(subject).name === "") {
    throw new Refusal("invalidSubject", `${quoted(subject)} is not valid: the subject's name is empty.`);
  }
  checkWritable(state, subject);
  const isImport = effectiveMode(state, subject) === "IMPORT";
  if (isImport && id !== null) return yield* importSchema(route, candidate, id, version);
  if (!isImport && id === null) return yield* addVersion(route, candidate, version);
  throw new Refusal(
    "notPermitted",
    isImport
      ? `Subject ${quoted(subject)} is in IMPORT mode. Send an id, or set the mode to READWRITE.`
      : `Subject ${quoted(subject)} is not in IMPORT mode. Leave out the id, or set the mode to IMPORT.`,
  );
}

function* addVersion(route: RouteContext, candidate: Candidate, wanted: number | null): Steps<Outcome> {
  const { state, call } = route;
  const { subject } = call;
  yield* candidate.checkAsNew();
  const version = nextVersion(route);
  if (wanted !== null && wanted !== version) {
    throw new Refusal(
      "invalidSchema",
      `The next version of ${quoted(subject)} is ${version}, not ${wanted}.`,
    );
  }
  const live = versionsOf(state, subject, false);
  const found = yield* conflicts(route, candidate, live);
  if (found.length > 0) {
    const reasons = found.map(({ description }) => description).join(" ");
    const verdict = `Version ${version} was refused as incompatible under the level ${levelOf(route)}.`;
    throw new Refusal("incompatible", `${reasons} ${verdict}`);
  }
  const content = yield* candidate.content(live.at(-1)?.schema);
  const context = contextOf(subject);
  const guid = newGuid(route, content);
  // An import can give a schema several ids. The lowest does not depend on the order of the log.
  const listed = (schemas: readonly StoredSchema[] = []): StoredSchema[] =>
    schemas.filter((each) => each.context === context).sort((one, other) => one.id - other.id);
  const known =
    listed(state.guids.get(guid)).find((each) => isSameContent(each, content)) ??
    (yield* candidate.findTwin(listed(state.sketches.get(sketchOf(content, context))), content));
  const highestKnown = state.highestIds.get(context) ?? 0;
  const highestId = Math.max(highestKnown, route.deps.highestLostId?.(highestKnown) ?? 0);
  const id = known?.id ?? after(highestId, "id");
  const deleted = versionsOf(state, subject, true).filter((each) => each.isDeleted && each.schema.id === id);
  const referred = new Set(referrersOf(state, deleted).flatMap(({ schema }) => referredPlaces(schema)));
  const replaced = deleted.filter((each) => !referred.has(placeOf(each)));
  return stored(route, version, known ?? { ...content, context, id, guid }, replaced);
}

function* importSchema(
  route: RouteContext,
  candidate: Candidate,
  id: number,
  wanted: number | null,
): Steps<Outcome> {
  const { state, call } = route;
  const { subject } = call;
  const context = contextOf(subject);
  const holder = state.ids.get(idKey(context, id))?.schema;
  const content = yield* candidate.content();
  const isTaken = holder !== undefined && !isSameContent(holder, content);
  if (isTaken && (yield* candidate.findTwin([holder], content)) === undefined) {
    throw new Refusal("notPermitted", `Id ${id} belongs to another schema. Import into an empty context.`);
  }
  const version = wanted ?? nextVersion(route);
  const occupant = versionAt(state, subject, version);
  if (occupant !== undefined && occupant.schema.id !== id) {
    throw new Refusal(
      "notPermitted",
      `Version ${version} of ${quoted(subject)} already has id ${occupant.schema.id}. ` +
        "Delete it permanently, or import under another version.",
    );
  }
  return stored(route, version, holder ?? { ...content, context, id, guid: newGuid(route, content) }, []);
}

function stored(
  route: RouteContext,
  version: number,
  schema: StoredSchema,
  replaced: readonly Version[],
): Outcome {
  const { state, call } = route;
  const { subject } = call;
  const { context } = schema;
  const isNewContext = context !== defaultContext && !state.contexts.has(context);
  if (isNewContext && !state.highestIds.has(context) && state.highestIds.size >= contextsMax) {
    throw new Refusal("notPermitted", `The registry has ${contextsMax} contexts already. Use one of those.`);
  }
  const occupant = versionAt(state, subject, version);
  const entry = { subject, version, schema, isDeleted: false, keys: occupant?.keys ?? [] };
  return {
    json: versionFields(entry),
    records: [
      ...leftoverRecords(state, occupant === undefined ? replaced : [occupant, ...replaced]),
      ...(isNewContext ? [contextRecord(context)] : []),
      schemaRecord(entry),
      // These come last, so that the id resolves at every point in between.
      ...tombstones(replaced),
    ],
  };
}
