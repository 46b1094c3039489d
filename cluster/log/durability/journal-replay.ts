// shell: after a crash, restores from the sync journal what the segments lack, and then removes the journal.
// It runs before any log is opened, and can be interrupted and repeated at any point.
//
// Only a log's last unbroken run of entries matters: a run begins where a sync of the log's own files ended.
// The journal can be older than the segment, because a truncation reaches it late. So a replay never replaces
// a valid batch. It only continues a segment where the segment ends or is torn, and only after the very batch
// that the entries followed. At worst it undoes a truncation that was not durable yet, as a power cut can.
//
// A run can also begin a new log. Its folder and first segment are then created if they are missing, unless
// a later entry says that they had become durable.
import { isDiskFull } from "../../../base/disk-error.ts";
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import type { Disk, DiskFile } from "../../../base/ports/disk.ts";
import { batch, batchHeaderBytes, crcCoversFrom } from "../../../proto/batch/header.ts";
import { ForeignDirectoryError } from "../directories/directory-identity.ts";
import { undoSegmentDeletions } from "../directories/file-deletion.ts";
import type { OffsetCheckpoints } from "../directories/offset-checkpoints.ts";
import { type FoundLog, readTopicId, restoreFolder } from "../directories/partition-folders.ts";
import { baseOffsetsOf, folderName, paddedOffset } from "../file-names.ts";
import type { LogEnv } from "../log-folder.ts";
import { findHeaderProblem } from "../segments/batch-check.ts";
import { removeIndexFiles } from "../segments/index-files.ts";
import { readWholeFile, retryWhileDiskFull } from "./atomic-file.ts";
import {
  blockHeaderBytes,
  generationOf,
  hasDamagedBlock,
  journalFileNames,
  labelOf,
  logOfLabel,
  readBlocks,
  type SegmentPoint,
} from "./journal-format.ts";

const logsAtOnce = 32;

/** Adjacent entries of one log. */
interface Run {
  readonly from: SegmentPoint;
  readonly parts: Uint8Array[];
  endPosition: number;
  /** The offset after its batches. */
  end: number;
  /** It begins a log whose folder may never have reached the disk. */
  isNew: boolean;
}

interface ReplayOptions {
  readonly env: LogEnv;
  readonly path: string;
  readonly offsets: OffsetCheckpoints;
  /** The node's other log directories, to which the operator may have moved folders since the crash. */
  readonly otherPaths: readonly string[];
}

/**
 * Restores the folders of new logs. `finish` is the rest of the replay, for the logs that are then found.
 * After a clean shutdown the segments are complete, and any journal is left over from an earlier crash.
 */
export async function beginReplay(
  options: ReplayOptions,
  wasClean: boolean,
): Promise<{ isDamaged: boolean; finish(logs: readonly FoundLog[]): Promise<void> }> {
  const { runs, damaged } = wasClean
    ? { runs: new Map<string, Run>(), damaged: [] }
    : await readJournal(options.env, options.path);
  for (const file of damaged) options.env.log.error({ file }, damagedJournalText);
  await restoreFolders(options, runs);
  const finish = async (logs: readonly FoundLog[]): Promise<void> => {
    await replayRuns(options, runs, logs);
    await removeJournal(options.env, options.path);
  };
  return { isDamaged: damaged.length > 0, finish };
}

async function restoreFolders(
  { env, path, otherPaths }: ReplayOptions,
  runs: Map<string, Run>,
): Promise<void> {
  const newLogs = [...runs].filter(([, { isNew }]) => isNew).map(([label]) => logOfLabel(label));
  await forEachAtOnce(newLogs, logsAtOnce, async ({ name, topicId }) => {
    const isMoved = (to: string): boolean => readTopicId(env.disk, `${to}/${name}`) === topicId;
    if (!env.disk.exists(`${path}/${name}`) && otherPaths.some(isMoved)) return;
    await waitForSpace(env, `${path}/${name}`, () => restoreFolder(env.disk, `${path}/${name}`, topicId));
  });
  if (newLogs.length > 0) await waitForSpace(env, path, () => env.disk.syncDirectory(path));
}

async function replayRuns(
  { env, path, offsets, otherPaths }: ReplayOptions,
  runs: Map<string, Run>,
  logs: readonly FoundLog[],
): Promise<void> {
  const restored = { logs: 0, bytes: 0 };
  let hasMovedNewLogs = false;
  const here = new Set(logs.map((log) => labelOf({ name: folderName(log), topicId: log.topicId })));
  await forEachAtOnce([...runs], logsAtOnce, async ([label, run]) => {
    const { name, topicId } = logOfLabel(label);
    // A log that the broker itself has removed from this directory is not in the checkpoints.
    const isMoved = (to: string): boolean =>
      (run.isNew || offsets.topicIdOf(name) === topicId) &&
      readTopicId(env.disk, `${to}/${name}`) === topicId;
    const directory = here.has(label) ? path : otherPaths.find(isMoved);
    if (directory === undefined) return;
    const folder = `${directory}/${name}`;
    // If left to recovery, this could join restored records to segments from after a truncation.
    const startOffset = undoSegmentDeletions(env.disk, folder, offsets.get("start", name));
    const target = { folder, recoveryPoint: offsets.get("recovery", name), startOffset };
    const bytes = await waitForSpace(env, folder, () => replayLog(env, target, run));
    restored.bytes += bytes;
    if (bytes > 0) restored.logs++;
    if (directory === path || !run.isNew) return;
    // The broker adopts a moved folder only if the checkpoints show that its records have left from here.
    offsets.setTopicId(name, topicId);
    offsets.set("recovery", name, Math.max(target.recoveryPoint, batch.nextOffset(run.parts[0]!, 0)));
    hasMovedNewLogs = true;
  });
  if (hasMovedNewLogs) await waitForSpace(env, path, () => offsets.write());
  if (restored.logs > 0)
    env.log.info({ directory: path, ...restored }, "restored records from the sync journal");
}

interface JournalContents {
  /** By label: the last records of a log, or a new log as a whole. */
  readonly runs: Map<string, Run>;
  /** The paths of the files that cannot be read to their end. */
  readonly damaged: readonly string[];
}

export const damagedJournalText =
  "the sync journal is damaged; if the machine lost power, the records of the last moments may be lost here";

/** Only once all logs have synced their own files. */
export async function removeJournal(env: LogEnv, path: string): Promise<void> {
  for (const file of filesByAge(env.disk, path)) {
    env.disk.remove(file);
    await env.disk.syncDirectory(path);
  }
}

/** The oldest first. The order of a file without a valid block does not matter. */
function filesByAge(disk: Disk, directory: string): string[] {
  const paths = journalFileNames.map((name) => `${directory}/${name}`).filter((path) => disk.exists(path));
  const age = (path: string): number => {
    const header = Buffer.alloc(blockHeaderBytes);
    const file = disk.open(path, { create: false });
    try {
      file.readAt(header, 0);
    } finally {
      file.close();
    }
    return generationOf(header);
  };
  return paths.length < 2 || age(paths[0]!) <= age(paths[1]!) ? paths : paths.reverse();
}

export async function readJournal(
  { disk, codecs, clock }: LogEnv,
  directory: string,
): Promise<JournalContents> {
  const runs = new Map<string, Run>();
  const damaged: string[] = [];
  for (const path of filesByAge(disk, directory)) {
    const bytes = readWholeFile(disk, path)!;
    for (const { version, entries } of readBlocks(bytes, codecs)) {
      if (entries === null) {
        throw new ForeignDirectoryError(
          `${path} has format version ${version}, which this Ottla does not know: start the newer Ottla ` +
            "that wrote it, and stop it cleanly",
        );
      }
      for (const { label, from, batches } of entries) {
        const run = runs.get(label);
        const endPosition = from.position + batches.length;
        const { end } = batchesBelow(batches, from);
        if (batches.length === 0) {
          if (from.position === 0) runs.delete(label);
          else if (run !== undefined) run.isNew = false;
        } else if (run?.from.baseOffset === from.baseOffset && run.endPosition === from.position) {
          run.parts.push(batches);
          run.endPosition = endPosition;
          run.end = end;
        } else runs.set(label, { from, parts: [batches], endPosition, end, isNew: from.position === 0 });
      }
    }
    if (hasDamagedBlock(bytes, codecs)) damaged.push(path);
    await new Promise<void>((resolve) => clock.endOfTurn(resolve));
  }
  return { runs, damaged };
}

/** The records were acknowledged, so the directory cannot be used without them. */
function waitForSpace<T>({ clock, log }: LogEnv, folder: string, write: () => Promise<T>): Promise<T> {
  let isLogged = false;
  return retryWhileDiskFull(clock, () =>
    write().catch((error: unknown) => {
      if (isDiskFull(error) && !isLogged)
        log.error(
          { folder },
          "the disk is too full to restore records from the sync journal; free some space",
        );
      isLogged = true;
      throw error;
    }),
  );
}

/** Resolves with the number of bytes that the log lacked. */
async function replayLog(
  env: LogEnv,
  { folder, recoveryPoint, startOffset }: { folder: string; recoveryPoint: number; startOffset: number },
  run: Run,
): Promise<number> {
  const { disk } = env;
  const live = `${paddedOffset(run.from.baseOffset)}.log`;
  const all = Buffer.concat(run.parts);
  const bases = baseOffsetsOf(disk.list(folder));
  if (run.isNew && bases.every((base) => base > startOffset) && run.end > startOffset)
    disk.open(`${folder}/${live}`, { create: true }).close();
  const names = disk.list(folder);
  const later = bases.filter((base) => base > run.from.baseOffset);
  let restored = 0;
  // A deleted segment can still get its name back until the new log start offset is durable.
  for (const name of names.filter(
    (one) => one === live || (one.startsWith(live) && one.endsWith(".deleted")),
  )) {
    const isLive = name === live;
    // A segment that begins within the run was created after a truncation.
    const { batches, end } = batchesBelow(all, run.from, isLive ? later[0] : undefined);
    const file = disk.open(`${folder}/${name}`, { create: false });
    try {
      if (!hasBatchBefore(file, run.from)) continue;
      const same = sameBatches(file, batches, run.from);
      const position = run.from.position + same.bytes;
      // Below the recovery point, the log was synced after this run. What is broken there is damage.
      const isTorn =
        same.bytes < batches.length && end >= recoveryPoint && !hasValidBatch(env, file, position, same.end);
      if (isTorn) {
        if (isLive) await removeSegments(disk, folder, later);
        // What follows a torn write was never durable, and may have been appended after a truncation.
        file.truncate(position);
        await file.sync();
        restored += batches.length - same.bytes;
      }
      // Equal bytes are written again, too: after a failed sync they may be in the page cache only.
      file.writeAt([isTorn ? batches : batches.subarray(0, same.bytes)], run.from.position);
      await file.sync();
    } finally {
      file.close();
    }
  }
  // The journal is about to go, so a name under which the run was not found must not change back.
  await disk.syncDirectory(folder);
  return restored;
}

function batchesBelow(
  all: Uint8Array,
  from: SegmentPoint,
  limit: number = Number.POSITIVE_INFINITY,
): { batches: Uint8Array; end: number } {
  let { end } = from;
  let at = 0;
  for (; at < all.length && batch.nextOffset(all, at) <= limit; at += batch.byteLength(all, at))
    end = batch.nextOffset(all, at);
  return { batches: all.subarray(0, at), end };
}

/** Logs that have the same offset in the same leader epoch agree up to there. */
function hasBatchBefore(file: DiskFile, point: SegmentPoint): boolean {
  if (point.position === 0) return true;
  const header = new Uint8Array(batchHeaderBytes);
  if (file.size() < point.position || file.readAt(header, point.batchPosition) < header.length) return false;
  return (
    point.batchPosition + batch.byteLength(header, 0) === point.position &&
    batch.nextOffset(header, 0) === point.end &&
    batch.leaderEpoch(header, 0) === point.epoch &&
    batch.crc(header, 0) === point.crc
  );
}

/** How many of the batches the file has, in bytes, and the offset after them. */
function sameBatches(
  file: DiskFile,
  batches: Uint8Array,
  from: SegmentPoint,
): { bytes: number; end: number } {
  const buffer = Buffer.allocUnsafe(batches.length);
  const found = buffer.subarray(0, file.readAt(buffer, from.position));
  let { end } = from;
  let at = 0;
  while (at < batches.length) {
    const next = at + batch.byteLength(batches, at);
    if (!found.subarray(at, next).equals(batches.subarray(at, next))) break;
    end = batch.nextOffset(batches, at);
    at = next;
  }
  return { bytes: at, end };
}

function hasValidBatch({ codecs }: LogEnv, file: DiskFile, position: number, next: number): boolean {
  const header = new Uint8Array(batchHeaderBytes);
  file.readAt(header, position);
  if (findHeaderProblem(header, 0, { room: file.size() - position, next }) !== null) return false;
  const bytes = Buffer.allocUnsafe(batch.byteLength(header, 0));
  file.readAt(bytes, position);
  return codecs.crc32c(bytes.subarray(crcCoversFrom)) === batch.crc(bytes, 0);
}

async function removeSegments(disk: Disk, folder: string, baseOffsets: readonly number[]): Promise<void> {
  for (const baseOffset of baseOffsets) {
    const stem = `${folder}/${paddedOffset(baseOffset)}`;
    if (disk.exists(`${stem}.log`)) disk.remove(`${stem}.log`);
    removeIndexFiles(disk, stem);
  }
  await disk.syncDirectory(folder);
}
