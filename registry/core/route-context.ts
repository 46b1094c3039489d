// core: what the handler of a route gets and returns, and the checks that several handlers share.
import type { RegistryDeps, RegistryRequest } from "./exchange.ts";
import type { NewRecord } from "./records.ts";
import { quoted, Refusal } from "./responses.ts";
import { contentFields } from "./schema-content.ts";
import type { KeyKind } from "./schema-jobs.ts";
import {
  effectiveMode,
  type JsonObject,
  type RegistryState,
  type StoredSchema,
  type Version,
  versionsOf,
} from "./state.ts";
import { splitSubject } from "./subject-names.ts";

export interface Call {
  /** In its stored spelling. Empty if the path has none. */
  readonly subject: string;
  readonly version: number | "latest" | null;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly request: RegistryRequest;
}

export interface RouteContext {
  readonly state: RegistryState;
  readonly call: Call;
  /** Hashes of schemas' keys, so that searching a long subject does not parse all its versions each time. */
  readonly keyHashes: Readonly<Record<KeyKind, WeakMap<StoredSchema, string>>>;
  readonly deps: RegistryDeps;
}

/** `json` is sent as JSON, `items` as a JSON array that may be very long, and `text` as it is. */
export type Outcome =
  | { readonly json: unknown; readonly records?: readonly NewRecord[] }
  | { readonly items: Iterable<unknown> }
  | { readonly text: string };

const subjectLengthMax = 1000;
const contextLengthMax = 255;

/** Python's client writes `True`. */
export function flag(call: Call, name: string): boolean {
  return call.query.get(name)?.toLowerCase() === "true";
}

/** Applies `offset` and `limit`. A negative limit means all. */
export function page<Item>(call: Call, items: readonly Item[]): Item[] {
  const [offset, limit] = ["offset", "limit"].map((name) => {
    const text = call.query.get(name) || "-1";
    if (/^-?\d+$/.test(text)) return Number(text);
    throw new Refusal("badRequest", `The parameter ${name} is ${quoted(text)}, not a whole number.`);
  }) as [number, number];
  const start = Math.max(offset, 0);
  return items.slice(start, limit < 0 ? undefined : start + limit);
}

export function scopeName(scope: string): string {
  return scope === "" ? "The registry" : `Subject ${quoted(scope)}`;
}

/** For a subject or context that is about to be stored. */
export function checkName(subject: string): void {
  const { context, name } = splitSubject(subject);
  let problem: string | null = null;
  if (/\p{Cc}/u.test(subject)) problem = "it contains a control character";
  else if (name.length > subjectLengthMax) problem = `it is longer than ${subjectLengthMax} characters`;
  else if (name === "__GLOBAL" || name === "__EMPTY" || subject.startsWith(":*:")) problem = "it is reserved";
  else if (context.length > contextLengthMax || !/^[\w.-]+$/.test(context)) {
    problem = `a context consists of at most ${contextLengthMax} letters, digits, ".", "_" and "-"`;
  }
  if (problem !== null) throw new Refusal("invalidSubject", `${quoted(subject)} is not valid: ${problem}.`);
}

export function checkWritable(state: RegistryState, scope: string): void {
  const mode = effectiveMode(state, scope);
  if (mode === "READWRITE" || mode === "IMPORT") return;
  throw new Refusal(
    "notPermitted",
    `${scopeName(scope)} is in ${mode} mode. Set the mode to READWRITE first.`,
  );
}

/** Never empty. */
export function existingVersions({ state, call }: RouteContext, withDeleted: boolean): readonly Version[] {
  const versions = versionsOf(state, call.subject, withDeleted);
  if (versions.length > 0) return versions;
  throw new Refusal("noSubject", `Subject ${quoted(call.subject)} not found.`);
}

/** The one that the path names. */
export function chosenVersion({ subject, version }: Call, versions: readonly Version[]): Version {
  const found = version === "latest" ? versions.at(-1) : versions.find((each) => each.version === version);
  if (found !== undefined) return found;
  throw new Refusal("noVersion", `Version ${version} of subject ${quoted(subject)} not found.`);
}

export function versionFields({ subject, version, schema, isDeleted }: Omit<Version, "keys">): JsonObject {
  const { id, guid } = schema;
  return { subject, version, id, guid, ...contentFields(schema), deleted: isDeleted || undefined };
}
