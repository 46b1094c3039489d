// adapter: an open log file, and its rotated files. An offset names its file by the
// inode and by a checksum of the bytes before the position, so it survives both renaming and copying.
import { type FileHandle, lstat, open, readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, extname, join } from "node:path";
import { pipeline, Readable } from "node:stream";
import { crc32, createGunzip } from "node:zlib";
import { nullIfMissing, systemCode } from "./file-access.ts";
import { contextBytes } from "./line-decoder.ts";

/** Kafka's FileStreamSource, and users who set an offset, give only the position. */
export type LogOffset = {
  /** In bytes. */
  readonly position: number;
  readonly inode?: string;
  /** CRC-32 of the `contextBytes` bytes before the position. */
  readonly checksum?: number;
  /** The file's modification time. Only at position 0, where there are no bytes to identify the file by. */
  readonly modifiedMs?: number;
};

const blockBytes = 256 * 1024;

const msOf = (nanoseconds: bigint): number => Number(nanoseconds / 1_000n) / 1_000;

export class LogFile {
  readonly path: string;
  readonly inode: string;
  readonly isCompressed: boolean;
  readonly #handle: FileHandle;
  /** The end of a compressed file that has been read, so that polling does not unpack it again. */
  #tail: { readonly from: number; readonly bytes: Buffer } | null = null;

  private constructor(path: string, inode: string, isCompressed: boolean, handle: FileHandle) {
    this.path = path;
    this.inode = inode;
    this.isCompressed = isCompressed;
    this.#handle = handle;
  }

  /** Resolves with null if the file does not exist. */
  static async open(path: string, isCompressed = false): Promise<LogFile | null> {
    const found = await stat(path).catch(nullIfMissing);
    // Opening a pipe would block until it has a writer.
    if (found?.isFile() === false) throw new Error(`${path} is not a regular file`);
    const handle = await open(path, "r").catch(nullIfMissing);
    if (handle === null) return null;
    return new LogFile(path, String((await handle.stat({ bigint: true })).ino), isCompressed, handle);
  }

  async status(): Promise<{ size: number; modifiedMs: number; isDeleted: boolean }> {
    const { size, mtimeNs, nlink } = await this.#handle.stat({ bigint: true });
    return { size: Number(size), modifiedMs: msOf(mtimeNs), isDeleted: nlink === 0n };
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  /** The content from a position on. Ends early if the file is truncated meanwhile. */
  chunks(from: number): AsyncGenerator<Buffer> {
    return this.isCompressed ? this.#unpacked(from) : this.#stored(from);
  }

  /** Shorter than `length` at the end of the file. */
  async bytes(from: number, length: number): Promise<Buffer> {
    if (!this.isCompressed) {
      const { buffer, bytesRead } = await this.#handle.read(Buffer.allocUnsafe(length), 0, length, from);
      return buffer.subarray(0, bytesRead);
    }
    let bytes: Buffer = Buffer.alloc(0);
    for await (const chunk of this.#unpacked(from)) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length >= length) break;
    }
    return bytes.subarray(0, length);
  }

  /** The bytes that the checksum of an offset covers. */
  async contextAt(position: number): Promise<Buffer> {
    const length = Math.min(position, contextBytes);
    return await this.bytes(position - length, length);
  }

  /** True if the offset was taken in this file or in a copy of it. */
  async contains({ position, checksum }: LogOffset): Promise<boolean> {
    const context = await this.contextAt(position);
    return context.length === Math.min(position, contextBytes) && crc32(context) === checksum;
  }

  /** An offset that only copies of this file, and files that continue it, contain. */
  async end(): Promise<LogOffset> {
    let position = this.isCompressed ? 0 : (await this.status()).size;
    if (this.isCompressed) for await (const chunk of this.#unpacked(0)) position += chunk.length;
    return { position, checksum: crc32(await this.contextAt(position)) };
  }

  /** Each read overlaps the one before. Otherwise a truncated file that grew again would tear a line. */
  async *#stored(from: number): AsyncGenerator<Buffer> {
    let overlap: Buffer = Buffer.alloc(0);
    for (let position = from; ; ) {
      const block = await this.bytes(position - overlap.length, blockBytes);
      if (block.length <= overlap.length || !block.subarray(0, overlap.length).equals(overlap)) return;
      yield block.subarray(overlap.length);
      position += block.length - overlap.length;
      overlap = block.subarray(-contextBytes);
    }
  }

  async *#unpacked(from: number): AsyncGenerator<Buffer> {
    if (this.#tail !== null && from >= this.#tail.from) {
      yield this.#tail.bytes.subarray(from - this.#tail.from);
      return;
    }
    const gunzip = createGunzip({ chunkSize: blockBytes });
    // The loop below gets the errors.
    pipeline(Readable.from(this.#packed()), gunzip, () => {});
    let position = 0;
    let last: Buffer = Buffer.alloc(0);
    for await (const chunk of gunzip as AsyncIterable<Buffer>) {
      if (position + chunk.length > from) yield chunk.subarray(Math.max(0, from - position));
      position += chunk.length;
      last = Buffer.concat([last, chunk.subarray(-contextBytes)]).subarray(-contextBytes);
    }
    this.#tail = { from: position - last.length, bytes: last };
  }

  async *#packed(): AsyncGenerator<Buffer> {
    for (let position = 0; ; ) {
      const { buffer, bytesRead } = await this.#handle.read({ buffer: Buffer.alloc(blockBytes), position });
      if (bytesRead === 0) return;
      yield buffer.subarray(0, bytesRead);
      position += bytesRead;
    }
  }
}

/** Files were renamed during the search, so it may have missed some. */
export class FolderChanged extends Error {}

export interface RotatedFile {
  readonly path: string;
  readonly inode: string;
  readonly modifiedMs: number;
  readonly isCompressed: boolean;
  /** False for a name such as app-2.log or app.log.bak, which may be another log or a backup. */
  readonly isCertain: boolean;
  /** The same for files whose names differ only in their number or date. */
  readonly series: string;
  /** The number, date or word that rotation added to the name. */
  readonly mark: string;
  readonly createdMs: number;
}

/** What rotation adds to a name: a number, a date or a word. */
const rotationMark = /^[._-](?:\d[\dT._-]*|old|bak)$/;
const numberMark = /^\d{1,5}$/;
/** A date that starts with its year, or a Unix time. */
const dateMark = /^(?:20\d\d\D?\d\d|1\d{9})/;
const compressedEnding = /\.(?:gz|xz|bz2|zst|lz4|lzma|lzo|br|zip|Z)$/;

/** Null if `name` is not a rotated name of `log`. */
function readName(name: string, log: string): Pick<RotatedFile, "isCertain" | "series" | "mark"> | null {
  for (const extension of ["", extname(log)]) {
    const stem = log.slice(0, log.length - extension.length);
    const added = name.slice(stem.length, name.length - extension.length);
    if (!name.startsWith(stem) || !name.endsWith(extension) || !rotationMark.test(added)) continue;
    const mark = added.slice(1);
    const kind = numberMark.test(mark) ? "number" : dateMark.test(mark) ? "date" : mark.replace(/\d/g, "0");
    const isCertain = extension === "" ? mark !== "bak" : /\d{4}\D?\d\d/.test(mark);
    return { isCertain, series: `${stem}${added[0]}<${kind}>${extension}`, mark };
  }
  return null;
}

/**
 * The rotated files of a log, oldest first. For a symbolic link, also those beside its target. Throws
 * FolderChanged.
 */
export async function rotatedFiles(path: string): Promise<RotatedFile[]> {
  const found = new Map<string, RotatedFile>();
  const target = (await realpath(path).catch(nullIfMissing)) ?? path;
  for (const folder of new Set([dirname(path), dirname(target)])) {
    const names = new Set(await namesIn(folder));
    for (const name of names) {
      const plain = name.replace(compressedEnding, "");
      const isCompressed = plain !== name;
      const parts = readName(plain, basename(path)) ?? readName(plain, basename(target));
      // While both exist, the compressed file is incomplete.
      if (parts === null || (isCompressed && names.has(plain))) continue;
      const file = join(folder, name);
      const status = await lstat(file, { bigint: true }).catch(nullIfMissing);
      if (status === null) throw new FolderChanged();
      if (!status.isFile()) continue;
      const inode = String(status.ino);
      const times = { modifiedMs: msOf(status.mtimeNs), createdMs: msOf(status.birthtimeNs) };
      found.set(inode, { path: file, inode, isCompressed, ...times, ...parts });
    }
  }
  // Times only decide how different series interleave, because compressing or copying a file changes them.
  const byTime = [...found.values()].sort((one, other) => one.modifiedMs - other.modifiedMs);
  const groups = Map.groupBy(byTime, ({ series }) => series);
  const ordered = new Map([...groups].map(([series, files]) => [series, oldestFirst(files)]));
  return byTime.map(({ series }) => ordered.get(series)!.shift()!);
}

/** Orders one series by its names. If they have no order, it stays as it is. */
function oldestFirst(files: RotatedFile[]): RotatedFile[] {
  const { mark } = files[0]!;
  if (!numberMark.test(mark) && !dateMark.test(mark)) return files;
  const rising = files.toSorted((one, other) => one.mark.localeCompare(other.mark, "en", { numeric: true }));
  if (!numberMark.test(mark)) return rising;
  // logrotate gives the oldest file the highest number, but Log4j 2 the lowest.
  const newer = rising.slice(1).filter((higher, index) => {
    const lower = rising[index]!;
    const isLater = higher.modifiedMs > lower.modifiedMs && higher.createdMs >= lower.createdMs;
    return isLater && (lower.isCompressed || !higher.isCompressed);
  });
  return 2 * newer.length > rising.length - 1 ? rising : rising.reverse();
}

/** Why the order of two neighbours in a series may be wrong or incomplete, or null. */
export function doubtBetween(older: RotatedFile, newer: RotatedFile): string | null {
  if (dateMark.test(older.mark)) return null;
  const step = numberMark.test(older.mark) ? Number(newer.mark) - Number(older.mark) : null;
  if (step === null || step > 0) return `${newer.path} is read after ${older.path} because it is newer.`;
  return step < -1 ? `A rotated file between ${older.path} and ${newer.path} is missing.` : null;
}

async function namesIn(folder: string): Promise<string[]> {
  try {
    return await readdir(folder);
  } catch (error) {
    if (systemCode(error) === "ENOENT") throw new FolderChanged();
    // A user may be allowed to read a log without being allowed to list its folder.
    if (systemCode(error) === "EACCES") return [];
    throw error;
  }
}
