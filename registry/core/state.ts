// core: the state of a registry, and lookups in it. It is immutable: `replay` returns the next generation.
//
// How the folder works: `routes` reads a request, `RegistryCore.decide` turns it into a response and records
// for the topic `_schemas`, and only `replay` of those records changes the state. The state holds schemas as
// text; a decision that needs them parsed yields a job for `SchemaParser`.
import type { SchemaReference } from "../../proto/schemas/types.ts";
import { SharedMap } from "./shared-map.ts";
import { contextOf, defaultContext, qualified } from "./subject-names.ts";

export type JsonObject = { readonly [name: string]: unknown };

/** Everything that determines a schema's id. */
export interface SchemaContent {
  /** Not a SchemaType, because another registry may have stored a type that Ottla does not know. */
  readonly type: string;
  readonly text: string;
  readonly references: readonly SchemaReference[];
  /** This and `ruleSet` are canonical JSON, which is cheap to keep and to compare. */
  readonly metadata: string | null;
  readonly ruleSet: string | null;
}

export interface StoredSchema extends SchemaContent {
  readonly context: string;
  readonly id: number;
  readonly guid: string;
}

/**
 * The keys under which the log has an entry, oldest first. Compaction compares bytes, and other registries
 * order the fields of a key differently, so each spelling needs its own tombstone.
 */
export type Spellings = readonly string[];

export interface Version {
  readonly subject: string;
  readonly version: number;
  readonly schema: StoredSchema;
  readonly isDeleted: boolean;
  readonly keys: Spellings;
}

/**
 * A record that is in the log but not in the state: CLEAR_SUBJECT removed it, or its id belongs to another
 * schema. Only the order of the log keeps it out, so it needs a tombstone before that order changes.
 */
export interface Leftover {
  readonly subject: string;
  readonly id: number;
  readonly keys: Spellings;
}

export interface IdEntry {
  readonly schema: StoredSchema;
  /** Its key in `sketches`. One record can remove all schemas, which must not read all their texts again. */
  readonly sketch: string;
  /** Never empty. Includes soft-deleted versions. */
  readonly uses: readonly { readonly subject: string; readonly version: number }[];
}

export interface Setting {
  /** The record's value without `subject`. Its objects and lists are KeptJson. */
  readonly fields: JsonObject;
  readonly keys: Spellings;
}

export interface RegistryState {
  /** In ascending order, and never empty. */
  readonly subjects: SharedMap<readonly Version[]>;
  /** By `idKey`. */
  readonly ids: SharedMap<IdEntry>;
  readonly guids: SharedMap<readonly StoredSchema[]>;
  /** By `sketchOf`. */
  readonly sketches: SharedMap<readonly StoredSchema[]>;
  /** By subject or context. The global one is under "". */
  readonly configs: SharedMap<Setting>;
  readonly modes: SharedMap<Setting>;
  readonly leftovers: SharedMap<Leftover>;
  /** Those that have a CONTEXT record. */
  readonly contexts: ReadonlySet<string>;
  /** The highest id that each context has ever had. */
  readonly highestIds: ReadonlyMap<string, number>;
  /** What the last NOOP record says about them. */
  readonly recordedIds: ReadonlyMap<string, number>;
  /** Records that were damaged, of an unknown type, or gave an id to a second schema. */
  readonly skipped: number;
}

export const emptyState: RegistryState = {
  subjects: new SharedMap(),
  ids: new SharedMap(),
  guids: new SharedMap(),
  sketches: new SharedMap(),
  configs: new SharedMap(),
  modes: new SharedMap(),
  leftovers: new SharedMap(),
  contexts: new Set(),
  highestIds: new Map(),
  recordedIds: new Map(),
  skipped: 0,
};

/** Ids and versions are positive 32-bit integers. */
export const numberMax = 2 ** 31 - 1;

export function isIdOrVersion(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 1 && (value as number) <= numberMax;
}

export function idKey(context: string, id: number): string {
  return `${id}${context}`;
}

export function versionsOf(state: RegistryState, subject: string, withDeleted: boolean): readonly Version[] {
  const versions = state.subjects.get(subject) ?? [];
  return withDeleted ? versions : versions.filter(({ isDeleted }) => !isDeleted);
}

/** The position of the first of a subject's versions whose number is at least `version`. */
export function positionOf(versions: readonly Version[], version: number): number {
  let low = 0;
  for (let high = versions.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (versions[middle]!.version < version) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Also finds a soft-deleted one. */
export function versionAt(state: RegistryState, subject: string, version: number): Version | undefined {
  const versions = state.subjects.get(subject) ?? [];
  const found = versions[positionOf(versions, version)];
  return found?.version === version ? found : undefined;
}

/** Identifies a version in the whole registry. */
export function placeOf({ subject, version }: Pick<Version, "subject" | "version">): string {
  return `${version} ${subject}`;
}

export function referredPlaces({ references, context }: StoredSchema): string[] {
  return references.map(({ subject, version }) => placeOf({ subject: qualified(subject, context), version }));
}

/** The versions that refer to any of `targets`, soft-deleted ones included. Reads the whole registry. */
export function referrersOf(state: RegistryState, targets: readonly Version[]): Version[] {
  if (targets.length === 0) return [];
  const wanted = new Set(targets.map(placeOf));
  const found: Version[] = [];
  // Many versions can share a schema, and with it a hundred references.
  const refers = new Map<StoredSchema, boolean>();
  for (const [, versions] of state.subjects.entries()) {
    for (const each of versions) {
      const { schema } = each;
      if (schema.references.length === 0) continue;
      const isReferrer = refers.get(schema) ?? referredPlaces(schema).some((place) => wanted.has(place));
      refers.set(schema, isReferrer);
      if (isReferrer) found.push(each);
    }
  }
  return found;
}

/** Where the settings of a subject come from, the most general first. */
function scopesOf(subject: string): string[] {
  const context = contextOf(subject);
  return context === defaultContext ? ["", subject] : ["", `:${context}:`, subject];
}

export function effectiveConfig(state: RegistryState, subject: string): JsonObject {
  let config: JsonObject = { compatibilityLevel: "BACKWARD" };
  for (const scope of scopesOf(subject)) config = { ...config, ...state.configs.get(scope)?.fields };
  return config;
}

export function effectiveMode(state: RegistryState, subject: string): string {
  const modes = scopesOf(subject).flatMap((scope) => state.modes.get(scope)?.fields.mode ?? []);
  return modes.includes("READONLY_OVERRIDE") ? "READONLY_OVERRIDE" : String(modes.at(-1) ?? "READWRITE");
}
