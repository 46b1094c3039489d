// How far each file of a folder has been read, and the offset that stores it. A file is identified
// by its name and by a checksum of the records read so far, so a new file with an old name is read from its
// start, while a corrected or extended file is continued.
import { hash } from "node:crypto";

export interface FileProgress {
  /** A file that is done or failed waits to be moved or deleted. */
  readonly state: "open" | "done" | "failed";
  /** Changes whenever the file does. Empty if unknown. */
  readonly version: string;
  readonly records: number;
  /** CRC-32 of those records. Null if unknown: then the name alone identifies the file. */
  readonly checksum: number | null;
  /** Of a file that has been read to its end: its identity, then `~` if its last line had no end. */
  readonly mark?: string;
}

/** A file that was recently moved or deleted. */
export type RemovedFile = {
  readonly name: string;
  readonly atMs: number;
  readonly size: number;
  readonly identity: string;
  /** Where it was moved. */
  readonly path: string | null;
  /** Checksums of the first names in its CSV header. */
  readonly columns: readonly number[];
};

export type FolderOffset = {
  /** The file that is being read, relative to the folder. */
  readonly file?: string;
  readonly records?: number;
  readonly checksum?: number;
  /** The other files that are still in the folder, in a compact form. */
  readonly files?: readonly string[];
  readonly removed?: readonly RemovedFile[];
  /** Names of files that have been read. Accepted, but never written. */
  readonly done?: readonly string[];
};

/** An entry takes up to 40 bytes, and the offset has to fit in a record of 1 MiB. */
export const trackedFilesMax = 25_000;

const states = ["open", "done", "failed"] as const;
const keyLength = 10;

const keyOf = (name: string): string => hash("sha256", name, "base64url").slice(0, keyLength);

function entryOf(key: string, { state, version, records, checksum, mark }: FileProgress): string {
  const fields = [version, records.toString(36), checksum?.toString(36), mark];
  return `${key}${states.indexOf(state)}${fields.join(".")}`;
}

export class FolderProgress {
  readonly #entries = new Map<string, string>();
  removed: readonly RemovedFile[];

  constructor({ file, records = 0, checksum, files = [], done = [], removed = [] }: FolderOffset) {
    this.removed = removed;
    for (const entry of files) this.#entries.set(entry.slice(0, keyLength), entry);
    if (file !== undefined)
      this.set(file, { state: "open", version: "", records, checksum: checksum ?? null });
    for (const name of done) this.set(name, { state: "done", version: "", records: 0, checksum: null });
  }

  get size(): number {
    return this.#entries.size;
  }

  get(name: string): FileProgress | null {
    const entry = this.#entries.get(keyOf(name));
    if (entry === undefined) return null;
    const [version = "", records = "0", checksum = "", mark = ""] = entry.slice(keyLength + 1).split(".");
    return {
      state: states[Number(entry[keyLength])]!,
      version,
      records: Number.parseInt(records, 36),
      checksum: checksum === "" ? null : Number.parseInt(checksum, 36),
      mark,
    };
  }

  set(name: string, progress: FileProgress): void {
    const key = keyOf(name);
    this.#entries.set(key, entryOf(key, progress));
  }

  delete(name: string): void {
    this.#entries.delete(keyOf(name));
  }

  /** Forgets all other files. Returns true if there were any. */
  keepOnly(names: readonly string[]): boolean {
    const { size } = this.#entries;
    const kept = new Set(size === 0 ? [] : names.map(keyOf));
    for (const key of this.#entries.keys()) if (!kept.has(key)) this.#entries.delete(key);
    return this.#entries.size < size;
  }

  /** True if both record the same progress for the file. */
  agreesWith(other: FolderProgress, name: string): boolean {
    const key = keyOf(name);
    return this.#entries.get(key) === other.#entries.get(key);
  }

  offset(): FolderOffset {
    const files = this.#entries.size === 0 ? {} : { files: [...this.#entries.values()] };
    return this.removed.length === 0 ? files : { ...files, removed: this.removed };
  }
}
