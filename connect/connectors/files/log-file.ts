// An open log file, and its rotated files. An offset names its file by the inode and by checksums
// of the bytes at the start and before the position, so it survives both renaming and copying.
import { type FileHandle, lstat, open, readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { pipeline, Readable } from "node:stream";
import { crc32, createGunzip, createZstdDecompress } from "node:zlib";
import { nullIfMissing, readAt, systemCode } from "./file-access.ts";
import { contextBytes } from "./line-decoder.ts";
import { type RotatedFile, readName } from "./rotation-order.ts";

/** Kafka's FileStreamSource, and users who set an offset, give only the position. */
export type LogPosition = {
  /** In bytes. */
  readonly position: number;
  readonly inode?: string;
  /** CRC-32 of the `contextBytes` bytes before the position. */
  readonly checksum?: number;
  /** CRC-32 of the first `headBytes` bytes, as far as they are before the position. */
  readonly head?: number;
};

export const headBytes = 1024;
const blockBytes = 256 * 1024;
/** The text of a whole block would be a large object to V8, which maps fresh pages for each of those. */
const chunkBytes = 64 * 1024;

const msOf = (nanoseconds: bigint): number => Number(nanoseconds / 1_000n) / 1_000;

export class LogFile {
  readonly path: string;
  readonly inode: string;
  readonly isCompressed: boolean;
  readonly #handle: FileHandle;
  /** The end of a compressed file that has been read, so that polling does not unpack it again. */
  #tail: { readonly from: number; readonly bytes: Buffer } | null = null;

  /** When a read last reached the end of the file. */
  caughtUpMs = 0;
  /** True once an archive has turned out to be cut off or corrupt. Its content ends there. */
  isDamaged = false;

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

  /** On Linux, a path that leads to the file whatever its name has become. */
  get procPath(): string {
    return `/proc/self/fd/${this.#handle.fd}`;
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
    if (!this.isCompressed) return await readAt(this.#handle, from, length);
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
  async contains(offset: LogPosition): Promise<boolean> {
    if (offset.head !== undefined && !(await this.startsLike(offset))) return false;
    const context = await this.contextAt(offset.position);
    return context.length === Math.min(offset.position, contextBytes) && crc32(context) === offset.checksum;
  }

  /** `ends` lists the ends of files, as POSITION:CHECKSUM:INODE. */
  async isAmong(ends: string): Promise<boolean> {
    for (const [, at, checksum, inode] of ends.matchAll(/(\d+):(\d+):([^,]*)/g)) {
      const position = Number(at);
      if (!(await this.contains({ position, checksum: Number(checksum) }))) continue;
      // A longer file may be an old one with a late line, or a new one that only has the same header.
      if (inode === this.inode && position > contextBytes) return true;
      if ((await this.bytes(position, 1)).length === 0) return true;
    }
    return false;
  }

  async startsLike({ position, head }: LogPosition): Promise<boolean> {
    return crc32(await this.bytes(0, Math.min(position, headBytes))) === head;
  }

  /** An offset that only copies of this file, and files that continue it, contain. */
  async end(): Promise<LogPosition> {
    let position = this.isCompressed ? 0 : (await this.status()).size;
    if (this.isCompressed) for await (const chunk of this.#unpacked(0)) position += chunk.length;
    return { position, checksum: crc32(await this.contextAt(position)) };
  }

  /** Each read overlaps the one before. Otherwise a truncated file that grew again would tear a line. */
  async *#stored(from: number): AsyncGenerator<Buffer> {
    let overlap: Buffer = Buffer.alloc(0);
    for (let position = from; ; ) {
      const block = await this.bytes(position - overlap.length, blockBytes);
      if (!block.subarray(0, overlap.length).equals(overlap)) return;
      if (block.length === overlap.length) {
        this.caughtUpMs = Date.now();
        return;
      }
      for (let at = overlap.length; at < block.length; at += chunkBytes)
        yield block.subarray(at, at + chunkBytes);
      position += block.length - overlap.length;
      overlap = block.subarray(-contextBytes);
    }
  }

  async *#unpacked(from: number): AsyncGenerator<Buffer> {
    if (this.#tail !== null && from >= this.#tail.from) {
      yield this.#tail.bytes.subarray(from - this.#tail.from);
      return;
    }
    const unpack = (this.path.endsWith(".zst") ? createZstdDecompress : createGunzip)({
      chunkSize: blockBytes,
    });
    // The loop below gets the errors.
    pipeline(Readable.from(this.#packed()), unpack, () => {});
    let position = 0;
    let last: Buffer = Buffer.alloc(0);
    try {
      for await (const chunk of unpack as AsyncIterable<Buffer>) {
        if (position + chunk.length > from) yield chunk.subarray(Math.max(0, from - position));
        position += chunk.length;
        last = Buffer.concat([last, chunk.subarray(-contextBytes)]).subarray(-contextBytes);
      }
    } catch (error) {
      if (position === 0 || systemCode(error) !== null) throw error;
      this.isDamaged = true;
    }
    this.#tail = { from: position - last.length, bytes: last };
  }

  async *#packed(): AsyncGenerator<Buffer> {
    for (let position = 0; ; ) {
      const block = await readAt(this.#handle, position, blockBytes);
      if (block.length === 0) return;
      yield block;
      position += block.length;
    }
  }
}

/** Files were renamed during the search, so it may have missed some. */
export class FolderChanged extends Error {}

const compressedEnding = /\.(?:gz|xz|bz2|zst|lz4|lzma|lzo|br|zip|Z)$/;

/**
 * The rotated files of a log, by modification time. For a symbolic link, also those beside its target. Throws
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
      found.set(inode, { path: file, inode, isCompressed, modifiedMs: msOf(status.mtimeNs), ...parts });
    }
  }
  return [...found.values()].sort((one, other) => one.modifiedMs - other.modifiedMs);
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
