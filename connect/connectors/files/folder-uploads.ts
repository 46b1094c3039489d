// adapter: notices uploads that are not complete. Not every writer is visible, so the files that were moved
// or deleted last are watched for a while, in case their upload continues.

import { type FileHandle, open, stat } from "node:fs/promises";
import { crc32 } from "node:zlib";
import { ConfigError } from "../../errors.ts";
import { readAt } from "./file-access.ts";
import { type FoundFile, identityOf } from "./folder-files.ts";
import type { FolderOptions } from "./folder-options.ts";
import type { RemovedFile } from "./folder-progress.ts";

const watchedMs = 15 * 60_000;
const watchedMax = 100;
/** An open file keeps its disk space. */
const openMax = 10;

export interface FileEnds {
  /** "unknown" for a compressed file, which is invalid unless it is complete. */
  readonly lastLine: "ended" | "open" | "unknown";
  readonly columns: RemovedFile["columns"];
}

export async function endsOf({ path, size }: FoundFile, options: FolderOptions): Promise<FileEnds> {
  await using handle = await open(path, "r");
  const head = (await readAt(handle, 0, 1024)).toString("latin1");
  const tail = (await readAt(handle, Math.max(0, size - 2), 1024)).toString("latin1");
  if (head.startsWith("\x1f\x8b")) return { lastLine: "unknown", columns: [] };
  const is = (format: string, names: RegExp): boolean =>
    options.format === format || (options.format === "auto" && names.test(path));
  const end = is("json", /\.(?:jsonl?|ndjson)$/i) ? /[\r\n}\]]\0?$/ : /[\r\n]\0?$/;
  const hasHeader = options["csv.first.row.as.header"] === "true" && options["csv.skip.lines"] === 0;
  const line = hasHeader && is("csv", /\.(?:[ct]sv|tab)$/i) ? head.trim().split(/[\r\n]/)[0]! : "";
  const names = line.toLowerCase().match(/[a-z_\x80-\xff][\w\x80-\xff]*/g) ?? [];
  return {
    lastLine: end.test(tail) ? "ended" : "open",
    columns: names.slice(0, 8).map((name) => crc32(name)),
  };
}

export function continuedUpload(path: string, problem: string, remedy: string): ConfigError {
  return new ConfigError(
    `${path} ${problem}: an upload may have paused, and the last record read before the pause may be cut ` +
      `off. ${remedy}. To prevent this, upload under a temporary name, or raise file.minimum.age.ms.`,
  );
}

/** A writer that opens the file again for each part creates a file without a header. Throws ConfigError. */
export function checkHeader(file: FoundFile, ends: FileEnds, removed: readonly RemovedFile[]): void {
  const last = removed.findLast(({ name, atMs }) => name === file.name && file.modifiedMs - atMs < watchedMs);
  if (!last?.columns.length || file.size === 0 || ends.lastLine === "unknown") return;
  if (last.columns.some((column) => ends.columns.includes(column))) return;
  const remedy = "Replace it with the whole file or, if it is a new file, rename it";
  throw continuedUpload(file.path, "lacks the header of the last file with that name", remedy);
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
  const { columns } = await endsOf(file, options);
  const handles = deletedOf(signal);
  const handle = await open(file.path, "r");
  try {
    const path = await remove();
    if ((await handle.stat()).nlink === 0 && !signal.aborted && !handles.has(identity))
      handles.set(identity, handle);
    return [...removed, { name, atMs: Date.now(), size, identity, path, columns }].slice(-watchedMax);
  } finally {
    if (handles.get(identity) !== handle) await handle.close();
    await release(handles, [...handles.keys()].slice(-openMax));
  }
}

async function release(handles: Map<string, FileHandle>, kept: readonly string[]): Promise<void> {
  for (const [identity, handle] of handles)
    if (!kept.includes(identity) && handles.delete(identity)) await handle.close();
}

/** Throws ConfigError if a file has grown. */
export async function checkRemoved(removed: readonly RemovedFile[], signal: AbortSignal): Promise<void> {
  const handles = deletedOf(signal);
  for (const { name, size, identity, path } of removed) {
    const handle = handles.get(identity);
    const asked = handle?.stat({ bigint: true }) ?? (path === null ? null : stat(path, { bigint: true }));
    const status = await asked?.catch(() => null);
    if (!status || status.size <= size || identityOf(status) !== identity) continue;
    const remedy = handle ? "Upload it again" : "When it is complete, move it back to read it from its start";
    throw continuedUpload(handle ? name : path!, "has grown since it was read and removed", remedy);
  }
}

export async function stillWatched(
  removed: readonly RemovedFile[],
  signal: AbortSignal,
): Promise<RemovedFile[]> {
  const watched = removed.filter(({ atMs }) => Date.now() - atMs < watchedMs);
  const kept = watched.map(({ identity }) => identity);
  await release(deletedOf(signal), kept);
  return watched;
}
