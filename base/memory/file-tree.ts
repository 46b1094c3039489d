// core: files and folders in memory. Throws DiskError where a file system would.
import { DiskError, nameBytesMax } from "../disk-error.ts";
import type { DiskErrorCode } from "../ports/disk.ts";

export class Folder {
  readonly entries = new Map<string, Folder | FileBytes>();
}

interface PathEntry {
  folder: Folder;
  name: string;
  entry: Folder | FileBytes | null;
}

export class FileTree {
  readonly #root = new Folder();

  find(path: string): Folder | FileBytes | null {
    let entry: Folder | FileBytes = this.#root;
    for (const name of namesIn(path)) {
      if (!(entry instanceof Folder)) return null;
      const next = entry.entries.get(name);
      if (next === undefined) return null;
      entry = next;
    }
    return entry;
  }

  folder(path: string, doing: string): Folder {
    const entry = this.find(path);
    if (entry instanceof Folder) return entry;
    throw fileError(entry === null ? "ENOENT" : "ENOTDIR", path, doing);
  }

  file(path: string, create: boolean): FileBytes {
    const { folder, name, entry } = this.#lookUp(path, "open");
    if (entry instanceof Folder) throw fileError("EISDIR", path, "open");
    if (entry !== null) return entry;
    if (!create) throw fileError("ENOENT", path, "open");
    const file = new FileBytes();
    folder.entries.set(name, file);
    return file;
  }

  makeFolder(path: string): Folder {
    let folder = this.#root;
    for (const name of namesIn(path)) {
      let next = folder.entries.get(name);
      if (name.length > nameBytesMax) throw fileError("ENAMETOOLONG", path, "make folder");
      if (next === undefined) folder.entries.set(name, (next = new Folder()));
      if (!(next instanceof Folder)) throw fileError("EEXIST", path, "make folder");
      folder = next;
    }
    return folder;
  }

  rename(from: string, to: string): void {
    const source = this.#lookUp(from, "rename");
    const target = this.#lookUp(to, "rename to");
    if (source.entry === null) throw fileError("ENOENT", from, "rename");
    if (source.entry === target.entry) return;
    if (source.entry instanceof Folder && target.entry instanceof FileBytes) {
      throw fileError("ENOTDIR", to, "rename to");
    }
    if (source.entry instanceof Folder && target.entry !== null && sizeOf(target.entry) > 0) {
      throw fileError("ENOTEMPTY", to, "rename to");
    }
    if (source.entry instanceof FileBytes && target.entry instanceof Folder) {
      throw fileError("EISDIR", to, "rename to");
    }
    source.folder.entries.delete(source.name);
    target.folder.entries.set(target.name, source.entry);
  }

  removeFile(path: string): void {
    const { folder, name, entry } = this.#lookUp(path, "remove");
    if (entry === null) throw fileError("ENOENT", path, "remove");
    if (entry instanceof Folder) throw fileError("EISDIR", path, "remove");
    folder.entries.delete(name);
  }

  removeTree(path: string): void {
    if (this.find(path) === null) return;
    const { folder, name } = this.#lookUp(path, "remove tree");
    folder.entries.delete(name);
  }

  /** The parent folder of a path, which must exist, and its entry of that name. */
  #lookUp(path: string, doing: string): PathEntry {
    const names = namesIn(path);
    const name = names.pop();
    if (name === undefined) throw fileError("EINVAL", path, doing);
    if (name.length > nameBytesMax) throw fileError("ENAMETOOLONG", path, doing);
    const folder = this.folder(names.join("/"), doing);
    return { folder, name, entry: folder.entries.get(name) ?? null };
  }
}

export function fileError(code: DiskErrorCode, path: string, doing: string): DiskError {
  return new DiskError({ code, path, doing });
}

function sizeOf(entry: Folder | FileBytes): number {
  return entry instanceof Folder ? entry.entries.size : entry.length;
}

/** Backslashes separate names too: some callers join paths by the rules of the machine. */
function namesIn(path: string): string[] {
  const names = path.split(/[\\/]/).filter((name) => name !== "" && name !== ".");
  if (names.includes("..")) throw fileError("EINVAL", path, 'follow ".." in');
  return names;
}

const blockBytes = 64 * 1024;
const firstBytes = 1024;

export class FileBytes {
  length = 0;
  /** Unix milliseconds. */
  modifiedMs = 0;
  /** Null reads as zeros. The first block starts small and doubles, since most files stay small. */
  readonly #blocks: (Uint8Array | null)[] = [];

  write(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    for (let at = position; at < end; ) {
      const index = Math.floor(at / blockBytes);
      const from = at - index * blockBytes;
      const count = Math.min(blockBytes - from, end - at);
      const block = this.#writable(index, from + count);
      block.set(bytes.subarray(at - position, at - position + count), from);
      at += count;
    }
    if (end > this.length && bytes.length > 0) this.length = end;
  }

  /** Returns the number of bytes read. */
  read(into: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(into.length, this.length - position));
    for (let done = 0; done < count; ) {
      const index = Math.floor((position + done) / blockBytes);
      const from = position + done - index * blockBytes;
      const part = Math.min(blockBytes - from, count - done);
      const block = this.#blocks[index] ?? null;
      const here = block === null ? 0 : Math.max(0, Math.min(part, block.length - from));
      if (here > 0) into.set(block!.subarray(from, from + here), done);
      into.fill(0, done + here, done + part);
      done += part;
    }
    return count;
  }

  resize(length: number): void {
    if (length < this.length) {
      const blocks = Math.ceil(length / blockBytes);
      if (this.#blocks.length > blocks) this.#blocks.length = blocks;
      // Bytes beyond the end must read as zeros when the file grows again.
      const last = this.#blocks[blocks - 1] ?? null;
      if (last !== null) last.fill(0, Math.min(last.length, length - (blocks - 1) * blockBytes));
    }
    this.length = length;
  }

  #writable(index: number, end: number): Uint8Array {
    while (this.#blocks.length <= index) this.#blocks.push(null);
    const present = this.#blocks[index] ?? null;
    if (present !== null && present.length >= end) return present;
    let size = index === 0 ? firstBytes : blockBytes;
    while (size < end) size *= 2;
    const grown = new Uint8Array(size);
    if (present !== null) grown.set(present);
    this.#blocks[index] = grown;
    return grown;
  }
}
