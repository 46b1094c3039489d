// Reads everything from a registry, with the routes that all Confluent-compatible registries have.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import type { RegistryClient } from "../../../client/schemas/registry-client.ts";
import { orNull } from "../../../client/schemas/registry-client.ts";
import { errorCodes } from "../../../registry/core/responses.ts";
import { defaultContext } from "../../../registry/core/subject-names.ts";
import { ClusterFailure } from "../usage-error.ts";
import { type ScopeSettings, type Snapshot, type SnapshotVersion, snapshotText } from "./snapshot.ts";

export interface Transfer {
  readonly client: RegistryClient;
  /** Retries a request a few times while the registry does not respond. */
  retry<T>(request: () => Promise<T>): Promise<T>;
  onProgress(activity: string, done: number, total: number): void;
}

const requestsAtOnce = 8;
/** Confluent's registry cuts off longer lists without saying so. */
const pageLength = 10_000;
const readingsMax = 4;

export const noSubject = 40401;
export const noVersion = 40402;

/** The API has no snapshots, so this reads until two readings in a row are equal. */
export async function readSettled(transfer: Transfer): Promise<Snapshot> {
  let before = snapshotText(await readRegistry(transfer, "reading"));
  for (let reading = 1; reading < readingsMax; reading++) {
    const snapshot = await readRegistry(transfer, "checking for changes in");
    const text = snapshotText(snapshot);
    if (text === before) return snapshot;
    before = text;
  }
  const remedy = "try again, or stop the changes first: ottla schemas config --mode READONLY";
  throw new ClusterFailure(`the registry changed during each of ${readingsMax} readings; ${remedy}`);
}

/** Settings cannot be listed, so those of a subject without versions are read only if `more` names it. */
export async function readRegistry(
  transfer: Transfer,
  activity: string,
  more: readonly (string | null)[] = [],
): Promise<Snapshot> {
  const { client, retry, onProgress } = transfer;
  const contexts = (await retry(() => client.contexts()))
    .filter((context) => context !== defaultContext)
    .map((context) => `:${context}:`);
  const subjects = new Set<string>();
  for (const prefix of [undefined, ...contexts])
    for (const subject of await subjectsOf(transfer, prefix)) subjects.add(subject);
  const named = new Set([...contexts, ...subjects, ...more.filter((scope) => scope !== null)]);
  const scopes = [null, ...[...named].sort()];
  const found = new Map<string | null, { settings: ScopeSettings; versions: SnapshotVersion[] }>();
  await forEachAtOnce(scopes, requestsAtOnce, async (subject) => {
    const versions = subject !== null && subjects.has(subject) ? await versionsOf(transfer, subject) : [];
    const config = await retry(() => client.wholeConfig(subject));
    const mode = await retry(() => client.mode(subject, { stored: true }));
    found.set(subject, { settings: { subject, config, mode }, versions });
    onProgress(`${activity} subjects`, found.size, scopes.length);
  });
  const all = scopes.map((scope) => found.get(scope)!);
  const whole = await retry(() =>
    orNull(client.subjects({ complete: true, limit: 1 }), errorCodes.incomplete),
  );
  return {
    isPartial: whole === null,
    highestIds: await retry(() => client.highestIds()),
    settings: all.map(({ settings }) => settings).filter(({ config, mode }) => (config ?? mode) !== null),
    versions: all.flatMap(({ versions }) => versions),
  };
}

async function subjectsOf({ client, retry }: Transfer, subjectPrefix?: string): Promise<Set<string>> {
  const subjects = new Set<string>();
  // Older registries ignore the offset, and return the same page again.
  for (let offset = -1; subjects.size > offset; ) {
    offset = subjects.size;
    const options = { subjectPrefix, deleted: true, offset, limit: pageLength };
    for (const subject of await retry(() => client.subjects(options))) subjects.add(subject);
  }
  return subjects;
}

/** Leaves out what is deleted permanently meanwhile. */
async function versionsOf({ client, retry }: Transfer, subject: string): Promise<SnapshotVersion[]> {
  const numbers = async (deleted: boolean): Promise<number[]> =>
    (await retry(() => orNull(client.versions(subject, { deleted }), noSubject))) ?? [];
  const all = await numbers(true);
  const live = new Set(await numbers(false));
  const versions: SnapshotVersion[] = [];
  for (const number of all.sort((one, other) => one - other)) {
    const found = await retry(() =>
      orNull(client.version(subject, number, { deleted: true }), noSubject, noVersion),
    );
    if (found === null) continue;
    const { guid: _, ...version } = found;
    versions.push({ ...version, subject, isDeleted: !live.has(number) });
  }
  return versions;
}
