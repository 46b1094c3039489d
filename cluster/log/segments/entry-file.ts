// shell: the entries in a segment's `.index` or `.timeindex`. The file is open only during a call, and the
// page cache is its only cache. An instance stands for the file's first entries and never changes.
import { DiskError } from "../../../base/disk-error.ts";
import type { DiskFile } from "../../../base/ports/disk.ts";
import { encodeFooter, type IndexAccess, type SegmentBounds, type StoredEntries } from "./index-files.ts";
import { findLastEntry, offsetEntryBytes, timeEntryBytes } from "./segment-index.ts";

/** A search reads single entries until this few are left, and then all of those. */
const entriesPerRead = 512;
/** Used only within a call. */
const scratch = new Uint8Array(64 * 1024);

export const noEntries: StoredEntries = { entryBytes: 0, entriesCrc: 0 };

export interface SealedBounds extends SegmentBounds {
  readonly hasTransactions: boolean;
}

/** Two adjacent entries. Either is null at its end of the file. */
export interface EntryPair {
  readonly last: Uint8Array | null;
  readonly next: Uint8Array | null;
  /** True if `last` is the file's first entry. */
  readonly isFirst: boolean;
}

export class EntryFile {
  readonly stored: StoredEntries;
  readonly entrySize: number;
  readonly #access: IndexAccess;
  readonly #stem: string;
  readonly #kind: "index" | "timeindex";

  constructor(access: IndexAccess, stem: string, kind: "index" | "timeindex", stored = noEntries) {
    this.#access = access;
    this.#stem = stem;
    this.#kind = kind;
    this.stored = stored;
    this.entrySize = kind === "index" ? offsetEntryBytes : timeEntryBytes;
  }

  get count(): number {
    return this.stored.entryBytes / this.entrySize;
  }

  with({ entryBytes, entriesCrc }: StoredEntries): EntryFile {
    return new EntryFile(this.#access, this.#stem, this.#kind, { entryBytes, entriesCrc });
  }

  /**
   * Replaces whatever follows the entries with `added`, and with a footer if the segment is sealed. Adds the
   * open file to `opened`, even if it throws.
   */
  append(added: Uint8Array, sealed: SealedBounds | null, opened: DiskFile[]): EntryFile {
    const { disk, codecs } = this.#access;
    const { entryBytes, entriesCrc } = this.stored;
    const stored = { entryBytes: entryBytes + added.length, entriesCrc: codecs.crc32c(added, entriesCrc) };
    const parts = added.length > 0 ? [added] : [];
    if (sealed !== null)
      parts.push(encodeFooter(this.#kind, { ...sealed, ...stored }, (part) => codecs.crc32c(part)));
    const file = disk.open(`${this.#stem}.${this.#kind}`, { create: true });
    opened.push(file);
    if (file.size() !== entryBytes) file.truncate(entryBytes);
    if (parts.length > 0) file.writeAt(parts, entryBytes);
    return this.with(stored);
  }

  /**
   * The last entry that matches, and the one after it. Matching entries must come first. The result is not
   * checked for damage. Null if the file is missing or too short.
   */
  search(matches: (bytes: Uint8Array, at: number) => boolean): EntryPair | null {
    if (this.count === 0) return { last: null, next: null, isFirst: false };
    return this.#reading((file) => {
      const size = this.entrySize;
      let low = 0;
      let high = this.count - 1;
      while (high - low >= entriesPerRead) {
        const middle = (low + high) >> 1;
        file.readAt(scratch.subarray(0, size), middle * size);
        if (matches(scratch, 0)) low = middle;
        else high = middle;
      }
      const count = high - low + 1;
      file.readAt(scratch.subarray(0, count * size), low * size);
      const found = findLastEntry(count, (entry) => matches(scratch, entry * size));
      const entryAt = (entry: number): Uint8Array | null =>
        entry < 0 || entry >= count ? null : scratch.slice(entry * size, (entry + 1) * size);
      return { last: entryAt(found), next: entryAt(found + 1), isFirst: low + found === 0 };
    });
  }

  /** True if the file has all entries with the right checksum. They are copied to `into`, if given. */
  verify(into?: Uint8Array): boolean {
    const { entryBytes, entriesCrc } = this.stored;
    const crcOf = (file: DiskFile): number => {
      let crc = 0;
      for (let at = 0; at < entryBytes; at += scratch.length) {
        const part = scratch.subarray(0, Math.min(scratch.length, entryBytes - at));
        file.readAt(part, at);
        crc = this.#access.codecs.crc32c(part, crc);
        into?.set(part, at);
      }
      return crc;
    };
    return entryBytes === 0 || this.#reading(crcOf) === entriesCrc;
  }

  #reading<Result>(read: (file: DiskFile) => Result): Result | null {
    let file: DiskFile | undefined;
    try {
      file = this.#access.disk.open(`${this.#stem}.${this.#kind}`, { create: false });
      return file.size() < this.stored.entryBytes ? null : read(file);
    } catch (error) {
      if (error instanceof DiskError && error.code === "ENOENT") return null;
      throw error;
    } finally {
      file?.close();
    }
  }
}
