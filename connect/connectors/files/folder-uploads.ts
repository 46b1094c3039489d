// Notices uploads that are not complete. Not every writer is visible, so the files that were moved
// or deleted last are watched for a while, in case their upload continues.

import { type FileHandle, open, stat } from "node:fs/promises";
import { crc32 } from "node:zlib";
import type { ConnectorContext } from "../../connector.ts";
import { readAt } from "./file-access.ts";
import { type FoundFile, identityOf } from "./folder-files.ts";
import type { FolderOptions } from "./folder-options.ts";
import type { RemovedFile } from "./folder-progress.ts";
import { headerOf } from "./folder-records.ts";

const watchedMs = 15 * 60_000;
const watchedMax = 100;
/** An open file keeps its disk space. */
const openMax = 10;
const columnsMax = 8;

/** "unknown" for a compressed file, which is invalid unless it is complete. */
export async function lastLineOf(
  { path, size }: FoundFile,
  { format }: FolderOptions,
): Promise<"ended" | "open" | "unknown"> {
  await using handle = await open(path, "r");
  if ((await readAt(handle, 0, 2)).toString("latin1") === "\x1f\x8b") return "unknown";
  const tail = (await readAt(handle, Math.max(0, size - 2), 1024)).toString("latin1");
  const isJson = format === "json" || (format === "auto" && /\.(?:jsonl?|ndjson)$/i.test(path));
  return (isJson ? /[\r\n}\]]\0?$/ : /[\r\n]\0?$/).test(tail) ? "ended" : "open";
}

async function columnsOf({ path }: FoundFile, options: FolderOptions): Promise<number[] | undefined> {
  const names = (await headerOf(path, options))?.map((name) => name.trim().toLowerCase());
  return names?.filter((name) => name !== "").map((name) => crc32(name));
}

export function continuedUpload(path: string, problem: string, remedy: string): string {
  return (
    `${path} ${problem}: an upload may have paused, and the last record read before the pause may be cut ` +
    `off. ${remedy}. To prevent this, upload under a temporary name, or raise file.minimum.age.ms.`
  );
}

/** One flag stands for all files, and the warnings name each of them. */
function flagUpload({ warn, flags }: ConnectorContext, problem: string): void {
  warn(problem);
  flags.raise({ id: "cut-upload:folder", problem });
}

/**
 * Raises a flag if the file looks like the rest of an upload that was moved or deleted too early. A writer
 * that reopens the file for each part then creates a file without a header.
 */
export async function checkHeader(
  file: FoundFile,
  context: ConnectorContext<FolderOptions>,
  removed: readonly RemovedFile[],
): Promise<void> {
  const last = removed.findLast(({ name, atMs }) => name === file.name && file.modifiedMs - atMs < watchedMs);
  const columns = last?.columns.length ? await columnsOf(file, context.options) : undefined;
  if (last === undefined || columns === undefined) return;
  // Columns can change between files, and a cell of a row can equal a column name.
  const shared = last.columns.filter((column) => columns.includes(column)).length;
  if (columns[0] === last.columns[0] || shared * 2 > Math.min(columns.length, last.columns.length)) return;
  const remedy = "It is read as a new file. If it is not one, upload the whole file again";
  flagUpload(context, continuedUpload(file.path, "lacks the header of the last file with that name", remedy));
}

/** The deleted files of each task, which stay open so that their size is known. */
const deletedFiles = new WeakMap<AbortSignal, Map<string, FileHandle>>();

function deletedOf(signal: AbortSignal): Map<string, FileHandle> {
  const handles = deletedFiles.get(signal) ?? new Map<string, FileHandle>();
  const closeAll = () => Promise.allSettled([...handles.values()].map((handle) => handle.close()));
  if (!deletedFiles.has(signal)) signal.addEventListener("abort", closeAll, { once: true });
  deletedFiles.set(signal, handles);
  return handles;
}

/** Calls `remove`, which returns the file's new path if it has one. */
export async function removeAndWatch(
  file: FoundFile,
  { options, signal }: { options: FolderOptions; signal: AbortSignal },
  removed: readonly RemovedFile[],
  remove: () => Promise<string | null>,
): Promise<RemovedFile[]> {
  const { name, size, identity } = file;
  const columns = (await columnsOf(file, options))?.slice(0, columnsMax) ?? [];
  const handles = deletedOf(signal);
  const handle = await open(file.path, "r");
  try {
    const path = await remove();
    if ((await handle.stat()).nlink === 0 && !signal.aborted && !handles.has(identity))
      handles.set(identity, handle);
    // A file that was moved back has been read again, so its earlier size does not count.
    const others = removed.filter((other) => other.identity !== identity);
    return [...others, { name, atMs: Date.now(), size, identity, path, columns }].slice(-watchedMax);
  } finally {
    if (handles.get(identity) !== handle) await handle.close();
    await release(handles, [...handles.keys()].slice(-openMax));
  }
}

async function release(handles: Map<string, FileHandle>, kept: readonly string[]): Promise<void> {
  for (const [identity, handle] of handles)
    if (!kept.includes(identity) && handles.delete(identity)) await handle.close();
}

/** Returns the files to keep watching. One that has grown is flagged instead. */
export async function stillWatched(
  removed: readonly RemovedFile[],
  context: ConnectorContext,
): Promise<RemovedFile[]> {
  const handles = deletedOf(context.signal);
  const watched: RemovedFile[] = [];
  for (const file of removed) {
    const { name, size, identity, path, atMs } = file;
    const handle = handles.get(identity);
    const pending = handle?.stat({ bigint: true }) ?? (path === null ? null : stat(path, { bigint: true }));
    const status = await pending?.catch(() => null);
    if (status && status.size > size && identityOf(status) === identity) {
      const remedy = handle
        ? "Upload it again"
        : "When it is complete, move it back to read it from its start";
      flagUpload(context, continuedUpload(handle ? name : path!, "has grown since it was removed", remedy));
    } else if (Date.now() - atMs < watchedMs) watched.push(file);
  }
  const kept = watched.map(({ identity }) => identity);
  await release(handles, kept);
  return watched;
}
