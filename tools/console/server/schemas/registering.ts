// Checks a draft of a schema against a subject, and registers it unless the subject has changed.
import { RegistryError } from "../../../../client/core.ts";
import type { RegistryClient } from "../../../../client/shells.ts";
import type { SchemaReference, SchemaType } from "../../../../proto/schemas/types.ts";
import { contextOf, qualified } from "../../../../registry/core/subject-names.ts";
import { logicalWarnings, reasonIn } from "../../../../registry/tools/schema-check.ts";
import { ProblemError } from "../problem.ts";

export interface SchemaContent {
  readonly type: SchemaType;
  readonly text: string;
  readonly references: readonly SchemaReference[];
}

export interface Draft extends SchemaContent {
  readonly subject: string;
}

export interface SchemaVersion extends Draft {
  readonly version: number;
  readonly id: number;
}

export interface Verdict {
  /** Null for a new subject. */
  readonly latest: SchemaVersion | null;
  /** The version that has this schema already. */
  readonly existing: number | null;
  readonly compatibility: string;
  readonly isCompatible: boolean;
  readonly reasons: readonly string[];
  readonly warnings: readonly string[];
  /** The draft's, with a number in place of "latest" (-1). */
  readonly references: readonly SchemaReference[];
}

export function versionOf({ subject, version, id, type, text, references }: SchemaVersion): SchemaVersion {
  return { subject, version, id, type, text, references };
}

export async function compatibilityOf(registry: RegistryClient, subject: string): Promise<string> {
  const config = (await registry.config(subject, { defaultToGlobal: true })) ?? (await registry.config());
  return config?.compatibility ?? "BACKWARD";
}

export function ifMissing<T>(instead: T): (error: unknown) => T {
  return (error) => {
    if (error instanceof RegistryError && [40401, 40402].includes(error.errorCode)) return instead;
    throw error;
  };
}

function latestOf(registry: RegistryClient, subject: string): Promise<SchemaVersion | null> {
  return registry.version(subject).then(versionOf, ifMissing(null));
}

async function resolved(
  registry: RegistryClient,
  reference: SchemaReference,
  context: string,
): Promise<SchemaReference> {
  const { name, subject, version } = reference;
  const found = await registry
    .version(qualified(subject, context), version < 0 ? "latest" : version)
    .catch(ifMissing(null));
  if (found !== null) return { name, subject, version: found.version };
  const place = version < 0 ? `the subject ${subject}` : `version ${version} of ${subject}`;
  throw new ProblemError("invalid", `The reference ${name} names ${place}, which does not exist.`);
}

export async function checkDraft(registry: RegistryClient, draft: Draft): Promise<Verdict> {
  const { subject } = draft;
  // Read first: if a version is added during the check, registering then notices it.
  const latest = await latestOf(registry, subject);
  const references: SchemaReference[] = [];
  for (const one of draft.references) references.push(await resolved(registry, one, contextOf(subject)));
  const schema = { ...draft, references };
  const { isCompatible, messages } = await registry.checkCompatibility(subject, schema);
  const [existing, compatibility, warnings] = await Promise.all([
    registry.lookUp(subject, schema),
    compatibilityOf(registry, subject),
    logicalWarnings(registry, subject, schema),
  ]);
  const reasons = messages.map(reasonIn);
  const verdict = { compatibility, isCompatible, reasons, warnings, references };
  return { ...verdict, latest, existing: existing?.version ?? null };
}

interface RegisterOptions {
  /** The latest version when the draft was checked. */
  readonly after: { readonly version: number; readonly id: number } | null;
  /**
   * The registry refuses a version number that is not the next one, which leaves no gap after the comparison
   * with `after`. Older registries of other vendors would overwrite that version instead.
   */
  readonly checksVersion: boolean;
}

export async function registerDraft(
  registry: RegistryClient,
  draft: Draft,
  { after, checksVersion }: RegisterOptions,
): Promise<{ id: number; version: number | null }> {
  const { subject } = draft;
  const refuseIfChanged = async (): Promise<void> => {
    const latest = await latestOf(registry, subject);
    if (latest?.version === after?.version && latest?.id === after?.id) return;
    const state = latest === null ? "it has been deleted" : `its latest version is ${latest.version}`;
    throw new ProblemError("conflict", `${subject} has changed since the check: ${state}. Check again.`);
  };
  const used = checksVersion
    ? await registry.versions(subject, { deleted: true }).catch(ifMissing([]))
    : null;
  await refuseIfChanged();
  const known = await registry.lookUp(subject, draft);
  if (known !== null) return { id: known.id, version: known.version };
  const next = used === null ? {} : { version: (used.at(-1) ?? 0) + 1 };
  const { id, version } = await registry.register(subject, draft, next).catch(async (error: unknown) => {
    if (error instanceof RegistryError && error.errorCode < 50000) await refuseIfChanged();
    throw error;
  });
  return { id, version: version ?? (await registry.lookUp(subject, draft))?.version ?? null };
}
