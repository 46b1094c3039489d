// shell: the changes to a subject that the command line and the console make.
import type { ClientEnv } from "../../base/ports/env.ts";
import { type ConnectionConfig, readConnection } from "../../client/options/connection-options.ts";
import { quote } from "../../client/options/read-options.ts";
import type { RegistryClient } from "../../client/schemas/registry-client.ts";
import { RegistryRequests } from "../../client/schemas/registry-requests.ts";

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

/**
 * Removes the subject's own config, so that it inherits again. `subject` must have one: that also rules out
 * the names "" and ".", which would address the registry's config.
 */
export async function deleteConfig(
  env: ClientEnv,
  connection: ConnectionConfig,
  subject: string,
): Promise<void> {
  const requests = new RegistryRequests(env, readConnection("schema registry", connection));
  const action = `delete the config of ${quote(subject)}`;
  const path = `/config/${encodeURIComponent(subject)}`;
  try {
    await requests.send({ action, method: "DELETE", path, read: () => null });
  } finally {
    requests.close();
  }
}
