// shell: deletes old checkpoints, and the objects that only they need. It needs no lock, and no cluster.
//
// A checkpoint refers only to its own objects and to those of its predecessor. So of the objects up to the
// number of the oldest checkpoint that stays, all later ones need only those which that one refers to.
// Objects with higher numbers, including those of a run in progress, are left alone. The two newest numbers
// always stay: a run that has slept through a pruning can then never write the checkpoint from which others
// continue.
import { listAll } from "../../../base/retrying-store.ts";
import { type Archive, Damage, placeOf } from "./archive.ts";
import {
  type Checkpoint,
  checkpointsPrefix,
  draftsPrefix,
  logFolder,
  numberOf,
  parseSpanKey,
  type StoredTopic,
  timeOf,
  topicsPrefix,
} from "./checkpoint.ts";
import { deletedText, deletedTopics } from "./choose-checkpoint.ts";

export interface PruneOptions {
  readonly keepMs: number;
  readonly executes: boolean;
  onProgress?(result: Readonly<PruneResult>): void;
}

export interface PruneResult {
  /** The id of the oldest checkpoint that stays. */
  readonly oldest: string;
  readonly checkpoints: number;
  objects: number;
  bytes: number;
  /** Deleted topics whose last checkpoint expires. */
  readonly lostTopics: readonly string[];
  /** Damage that keeps some objects from being pruned. */
  readonly problems: string[];
}

const keysPerRequest = 1_000;

/**
 * The number of the newest checkpoint that is at least `keepMs` old. Ages count from the newest checkpoint at
 * most, so that nothing expires while no backup runs.
 */
export function oldestToKeep(ids: readonly string[], keepMs: number, nowMs: number): number {
  const horizonMs = Math.min(nowMs, timeOf(ids.at(-1)!)) - keepMs;
  const newest = numberOf(ids.at(-1)!);
  const firstYoung = ids.findIndex((id) => timeOf(id) > horizonMs || numberOf(id) === newest);
  return numberOf(ids[Math.max(0, firstYoung - 1)]!);
}

export async function prune(archive: Archive, options: PruneOptions): Promise<PruneResult> {
  const { store, env } = archive;
  const ids = await archive.requireIds();
  const problems: string[] = [];
  const roots = await findRoots(
    archive,
    ids,
    oldestToKeep(ids, options.keepMs, env.clock.wallMs()),
    problems,
  );
  const kept = roots.length === 0 ? 0 : numberOf(roots[0]!.id);
  const expired = ids.filter((id) => numberOf(id) < kept);
  const lost = roots.length === 0 ? [] : deletedTopics(roots[0]!, ids);
  const result: PruneResult = {
    oldest: ids[expired.length]!,
    checkpoints: expired.length,
    objects: 0,
    bytes: 0,
    lostTopics: lost.map(deletedText),
    problems,
  };
  const remove = async (keys: string[]): Promise<void> => {
    while (keys.length > 0) {
      const some = keys.splice(0, keysPerRequest);
      if (options.executes) await store.delete(some);
      options.onProgress?.(result);
    }
  };
  // Checkpoints go first, so that none is ever listed without its objects.
  await remove(expired.map((id) => checkpointsPrefix + id));
  // While there is only one checkpoint, a second run may be about to write another with its number.
  if (kept === 0 || kept === numberOf(ids.at(-1)!)) return result;
  const drafts = (await archive.ids(0, draftsPrefix)).filter((id) => numberOf(id) <= kept);
  await remove(drafts.map((id) => draftsPrefix + id));
  const logs = Map.groupBy(
    roots.flatMap(({ topics }) =>
      topics.flatMap((topic) => topic.partitions.map((_, at) => ({ topic, at }))),
    ),
    ({ topic, at }) => logFolder(topic, at),
  );
  const keys: string[] = [];
  let current: { folder: string; needed: ReadonlySet<string> | null } = { folder: "", needed: null };
  for await (const { key, bytes } of listAll(store, topicsPrefix)) {
    const span = parseSpanKey(key);
    if (span === null || numberOf(span.id) > kept) continue;
    if (current.folder !== span.folder)
      current = {
        folder: span.folder,
        needed: await neededIds(archive, logs.get(span.folder) ?? [], problems),
      };
    if (current.needed === null || current.needed.has(span.id)) continue;
    keys.push(key);
    result.objects++;
    result.bytes += bytes;
    if (keys.length === keysPerRequest) await remove(keys);
  }
  await remove(keys);
  return result;
}

/** All checkpoints with the highest number up to `wanted` that has no damaged one. Empty if there is none. */
async function findRoots(
  archive: Archive,
  ids: readonly string[],
  wanted: number,
  problems: string[],
): Promise<Checkpoint[]> {
  for (const [number, same] of [...Map.groupBy(ids, numberOf)].reverse()) {
    if (number > wanted) continue;
    const found = await Promise.all(same.map((id) => archive.checkpoint(id)));
    const damage = found.find((one) => one instanceof Damage);
    if (damage === undefined) return found as Checkpoint[];
    problems.push(`${damage.message}, so less is pruned until it expires`);
  }
  return [];
}

/** Null if a damaged page hides some. */
async function neededIds(
  archive: Archive,
  logs: readonly { readonly topic: StoredTopic; readonly at: number }[],
  problems: string[],
): Promise<Set<string> | null> {
  const needed = new Set<string>();
  for (const { topic, at } of logs)
    for await (const span of archive.walk(placeOf(topic, at), topic.partitions[at]!)) {
      if (span instanceof Damage) {
        problems.push(`${span.message}, so that partition is not pruned`);
        return null;
      }
      needed.add(span.id);
    }
  return needed;
}
