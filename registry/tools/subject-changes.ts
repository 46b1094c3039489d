// shell: the changes to a subject that the command line and the console make.
import type { RegistryClient } from "../../client/schemas/registry-client.ts";

export interface Deletion {
  readonly subject: string;
  /** The default is all versions. */
  readonly version?: number | undefined;
  /** The registry allows it only after a soft deletion. */
  readonly permanent: boolean;
}

/** Rejects with RegistryError if there are none. */
export async function versionsToDelete(client: RegistryClient, deletion: Deletion): Promise<number[]> {
  const { subject, version, permanent: deleted } = deletion;
  if (version === undefined) return await client.versions(subject, { deleted });
  return [(await client.version(subject, version, { deleted })).version];
}

/** Returns the deleted versions. */
export async function deleteVersions(client: RegistryClient, deletion: Deletion): Promise<number[]> {
  const { subject, version, permanent } = deletion;
  if (version === undefined) return await client.deleteSubject(subject, { permanent });
  return [await client.deleteVersion(subject, version, { permanent })];
}
