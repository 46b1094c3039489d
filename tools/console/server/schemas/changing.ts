// Deletes the versions of a subject, and changes its compatibility level.
import type { RegistryClient } from "../../../../client/shells.ts";
import { contextOf, defaultContext, qualified } from "../../../../registry/core/subject-names.ts";
import {
  type Deletion,
  deleteVersions,
  versionsToDelete,
} from "../../../../registry/tools/subject-changes.ts";
import { ProblemError } from "../problem.ts";
import { compatibilityOf } from "./registering.ts";

/** A version's number alone can be given out again after a permanent deletion. */
export interface VersionId {
  readonly version: number;
  readonly id: number;
}

export interface SubjectConfig {
  /** Null if the subject inherits its level. */
  readonly own: string | null;
  /** Null if the config of the subject's context cannot be read. */
  readonly inherited: string | null;
  /** The names of its other settings, which a return to the default removes too. */
  readonly others: readonly string[];
}

/** `newest` is the highest version that the user agreed to delete. */
export async function deleteAsShown(
  registry: RegistryClient,
  deletion: Deletion,
  newest: VersionId,
): Promise<number[]> {
  const { subject, permanent: deleted } = deletion;
  const versions = await versionsToDelete(registry, deletion);
  const { version, id } = await registry.version(subject, versions.at(-1), { deleted });
  if (version === newest.version && id === newest.id) return await deleteVersions(registry, deletion);
  throw new ProblemError("conflict", `${subject} has changed since it was shown. Nothing was deleted.`);
}

export async function configOf(registry: RegistryClient, subject: string): Promise<SubjectConfig> {
  const context = contextOf(subject);
  const [config, inherited] = await Promise.all([
    registry.wholeConfig(subject),
    context === defaultContext
      ? registry.config().then((found) => found?.compatibility ?? "BACKWARD")
      : compatibilityOf(registry, qualified("", context)).catch(() => null),
  ]);
  const { compatibility, ...others } = config ?? {};
  return {
    own: typeof compatibility === "string" ? compatibility : null,
    inherited,
    others: Object.keys(others),
  };
}

/** A null level makes the subject inherit. Returns the level that then applies. */
export async function setCompatibility(
  registry: RegistryClient,
  subject: string,
  level: string | null,
): Promise<string> {
  // Only an existing subject passes. Names such as ":.:" would address the config of all subjects.
  await registry.versions(subject, { deleted: true });
  if (level !== null) {
    await registry.setConfig(subject, { compatibility: level });
    return level;
  }
  if ((await registry.config(subject)) !== null) await registry.deleteConfig(subject);
  return await compatibilityOf(registry, subject);
}
