// A file that a sink appends lines to. Each batch is a single write in append mode, so tasks that
// share the file do not mix their lines. Only starting an empty file and repairing its end need a lock.
import type { Stats } from "node:fs";
import { type FileHandle, open, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { crc32 } from "node:zlib";
import type { ConnectorContext } from "../../connector.ts";
import { nullIfMissing, readAt, syncToDisk, systemCode } from "./file-access.ts";

const lineFeed = 0x0a;
const quote = 0x22;
const blockBytes = 1024 * 1024;
/** A lock file that is this old was left by a crash. */
const staleLockMs = 10_000;

export interface LineFormat {
  /** Whether a line end between double quotes belongs to the line. */
  readonly hasQuotes: boolean;
  /** What an empty file starts with. */
  readonly header: string;
  /** The lines to append. `head` reads the start of the file. */
  lines(head: () => Promise<string>): Promise<Buffer>;
}

async function withLock(path: string, run: () => Promise<void>): Promise<void> {
  const lock = join(dirname(path), `.ottla-${crc32(basename(path)).toString(16)}.lock`);
  for (;;) {
    try {
      await (await open(lock, "wx")).close();
      break;
    } catch (error) {
      // The folder may be read-only although the file is writable.
      if (systemCode(error) !== "EEXIST") return await run();
    }
    const found = await stat(lock).catch(nullIfMissing);
    if (found !== null && Math.abs(Date.now() - found.mtimeMs) > staleLockMs) await rm(lock, { force: true });
    else await sleep(20);
  }
  try {
    await run();
  } finally {
    await rm(lock, { force: true });
  }
}

export class AppendedFile {
  readonly #path: string;
  readonly #handle: FileHandle;
  readonly #opened: Stats;
  readonly #warn: ConnectorContext["warn"];
  /** The end of a line that this connector wrote. A partial line after it comes from an interrupted write. */
  #boundary: number | null = null;
  #isChecked = false;

  private constructor(path: string, handle: FileHandle, opened: Stats, warn: ConnectorContext["warn"]) {
    this.#path = path;
    this.#handle = handle;
    this.#opened = opened;
    this.#warn = warn;
  }

  static async open(path: string, { checkPath, warn }: ConnectorContext): Promise<AppendedFile> {
    checkPath(path);
    const found = await stat(path).catch(nullIfMissing);
    const handle = await open(path, found === null || found.isFile() ? "a+" : "a");
    try {
      if (found === null) await syncToDisk(dirname(path));
      return new AppendedFile(path, handle, await handle.stat(), warn);
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  /** False for a pipe or a device, which can be neither read nor synced. */
  get isRegular(): boolean {
    return this.#opened.isFile();
  }

  /** To be committed with the offsets, and passed to `resume` after a restart. */
  get note(): string {
    return this.#boundary === null ? "" : `${this.#opened.ino}:${this.#boundary}`;
  }

  resume(note: string): void {
    const [, inode, size] = /^(\d+):(\d+)$/.exec(note) ?? [];
    if (!this.#isChecked && inode === String(this.#opened.ino))
      this.#boundary = Math.max(this.#boundary ?? 0, Number(size));
  }

  /** True if the file was renamed or deleted. */
  async isRotated(): Promise<boolean> {
    const found = await stat(this.#path).catch(nullIfMissing);
    return found?.ino !== this.#opened.ino || found.dev !== this.#opened.dev;
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }

  /** For a file that is not regular. */
  async send(text: string): Promise<void> {
    await this.#handle.appendFile(text);
  }

  /** Resolves when the lines are on disk. If it rejects, it has removed what it wrote, if possible. */
  async append(format: LineFormat): Promise<void> {
    let size = await this.#settledSize();
    const isReady = size === 0 ? format.header === "" : this.#isChecked && (await this.#endsLine(size));
    if (!isReady) {
      await withLock(this.#path, () => this.#prepare(format));
      size = await this.#settledSize();
    }
    this.#isChecked = true;
    this.#boundary = size;
    const bytes = await format.lines(() => this.#head());
    await this.#write(bytes, size);
    if ((await this.#size()) === size + bytes.length) this.#boundary = size + bytes.length;
  }

  async #write(bytes: Buffer, sizeBefore: number): Promise<void> {
    let written = 0;
    try {
      // A full disk first causes a short write, and then an error.
      while (written < bytes.length) written += (await this.#handle.write(bytes, written)).bytesWritten;
      await this.#handle.datasync();
    } catch (cause) {
      const isLast = written > 0 && (await this.#size().catch(() => -1)) === sizeBefore + written;
      if (isLast) await this.#handle.truncate(sizeBefore).catch(() => {});
      throw new Error(`Cannot write to ${this.#path}: ${(cause as Error).message}`, { cause });
    }
  }

  /** Makes the file end with a complete line. */
  async #prepare(format: LineFormat): Promise<void> {
    let size = await this.#settledSize();
    if (this.#boundary !== null && this.#boundary > size) this.#boundary = null;
    if (size > 0 && (format.hasQuotes || !(await this.#endsLine(size)))) {
      const end = await this.#lastLineEnd(size, format.hasQuotes);
      if (end < size && (await this.#isTorn(end, size, format))) {
        await this.#handle.truncate(end);
        this.#warn(
          `${this.#path}: removed an incomplete line of ${size - end} bytes, which is written again.`,
        );
        size = end;
      } else if (!(await this.#endsLine(size))) await this.#write(Buffer.from("\n"), size);
    }
    if (size === 0 && format.header !== "") await this.#write(Buffer.from(format.header), 0);
  }

  /**
   * Whether the partial last line comes from an interrupted write of this sink. Before the first commit there
   * is no boundary to check, but the same records are about to be written again, so the line is compared with
   * them.
   */
  async #isTorn(from: number, size: number, format: LineFormat): Promise<boolean> {
    if (this.#boundary !== null && (await this.#endsLine(this.#boundary))) return true;
    const isHeader = from === 0 && format.header !== "";
    const next = isHeader ? Buffer.from(format.header) : await format.lines(() => this.#head());
    if (size - from > next.length) return false;
    const rest = await readAt(this.#handle, from, size - from);
    const feed = Buffer.of(lineFeed);
    return Buffer.concat([feed, next]).includes(Buffer.concat([feed, rest]));
  }

  async #lastLineEnd(size: number, hasQuotes: boolean): Promise<number> {
    let end = this.#boundary ?? 0;
    let isQuoted = false;
    for (let from = end; from < size; from += blockBytes) {
      const block = await readAt(this.#handle, from, Math.min(blockBytes, size - from));
      for (let at = 0; at < block.length; at++) {
        if (block[at] === quote) isQuoted = hasQuotes && !isQuoted;
        else if (block[at] === lineFeed && !isQuoted) end = from + at + 1;
      }
    }
    return end;
  }

  /** A size that is not in the middle of another task's write. */
  async #settledSize(): Promise<number> {
    for (let size = await this.#size(); ; ) {
      if (size === this.#boundary) return size;
      // This changes nothing, but waits for a write in progress, which holds the lock of the inode.
      await this.#handle.chown(-1, -1).catch(() => {});
      const after = await this.#size();
      if (after === size) return size;
      size = after;
    }
  }

  async #size(): Promise<number> {
    return (await this.#handle.stat()).size;
  }

  async #endsLine(size: number): Promise<boolean> {
    return size === 0 || (await readAt(this.#handle, size - 1, 1))[0] === lineFeed;
  }

  async #head(): Promise<string> {
    return (await readAt(this.#handle, 0, 256 * 1024)).toString();
  }
}
