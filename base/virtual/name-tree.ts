// core: two views of a simulated disk's folders: what readers see and what is on stable storage. An
// operation on names (create, rename, remove) is one unit: it is durable once each folder that it changes was
// synced, and a power cut keeps all or nothing of it.
import { DiskError, nameBytesMax } from "../disk-error.ts";
import type { DiskErrorCode } from "../ports/disk.ts";
import type { CutMode, FileContent } from "./file-content.ts";
import type { SeededRandom } from "./seeded-random.ts";

export type Entry = VirtualFolder | FileContent;

export class VirtualFolder {
  private readonly seen = new Map<string, Entry>();
  /** As readers see them. */
  readonly entries: ReadonlyMap<string, Entry> = this.seen;
  readonly durable = new Map<string, Entry>();
  /** Per name: the last operation that reached `durable`, so that older ones don't undo it. */
  readonly applied = new Map<string, number>();
  /** The key-value store in this folder, which is removed with it. */
  store: unknown = null;
  /** The result of `files`. Null after a change of names. */
  private listed: readonly FileHere[] | null = null;

  /** The files directly in this folder, in order of name: the same array as long as no name changes. */
  get files(): readonly FileHere[] {
    if (this.listed !== null) return this.listed;
    const found: FileHere[] = [];
    for (const [name, file] of this.entries) if (!(file instanceof VirtualFolder)) found.push({ name, file });
    this.listed = found.sort((a, b) => (a.name < b.name ? -1 : 1));
    return this.listed;
  }

  /** Null removes the name. */
  set(name: string, entry: Entry | null): void {
    this.listed = null;
    set(this.seen, name, entry);
  }

  /** Drops the page cache: readers see what is on stable storage, here and below. */
  forgetCache(): void {
    this.listed = null;
    this.seen.clear();
    for (const [name, entry] of this.durable) {
      this.seen.set(name, entry);
      if (entry instanceof VirtualFolder) entry.forgetCache();
    }
  }
}

export interface FileHere {
  readonly name: string;
  readonly file: FileContent;
}

interface NameChange {
  folder: VirtualFolder;
  name: string;
  entry: Entry | null;
}

interface NameOperation {
  sequence: number;
  changes: NameChange[];
  unsynced: Set<VirtualFolder>;
}

export interface FolderEntry {
  folder: VirtualFolder;
  name: string;
  entry: Entry | null;
}

export class NameTree {
  root = new VirtualFolder();
  private pending: NameOperation[] = [];
  private sequence = 0;

  clear(): void {
    this.root = new VirtualFolder();
    this.pending = [];
  }

  /** The entry at a path, or null. */
  find(path: string): Entry | null {
    let entry: Entry = this.root;
    for (const name of parts(path)) {
      if (!(entry instanceof VirtualFolder)) return null;
      const next = entry.entries.get(name);
      if (next === undefined) return null;
      entry = next;
    }
    return entry;
  }

  /** The file that the path would name after a power cut that loses every unsynced change. */
  findDurable(path: string): FileContent | null {
    let entry: Entry = this.root;
    for (const name of parts(path)) {
      if (!(entry instanceof VirtualFolder)) return null;
      const next = entry.durable.get(name);
      if (next === undefined) return null;
      entry = next;
    }
    return entry instanceof VirtualFolder ? null : entry;
  }

  folder(path: string, doing: string): VirtualFolder {
    const entry = this.find(path);
    if (entry instanceof VirtualFolder) return entry;
    throw refuse(entry === null ? "ENOENT" : "ENOTDIR", path, doing);
  }

  /** The parent folder of a path, which must exist, and its entry of that name. */
  place(path: string, doing: string): FolderEntry {
    const names = parts(path);
    const name = names.pop();
    if (name === undefined) throw refuse("EINVAL", path, doing);
    if (name.length > nameBytesMax) throw refuse("ENAMETOOLONG", path, doing);
    const folder = this.folder(names.join("/"), doing);
    return { folder, name, entry: folder.entries.get(name) ?? null };
  }

  /** Removes an entry at once, from stable storage too, as if a disk that was mounted there is lost. */
  drop(path: string): void {
    const { folder, name } = this.place(path, "drop");
    folder.set(name, null);
    folder.durable.delete(name);
  }

  change(changes: NameChange[]): void {
    for (const { folder, name, entry } of changes) folder.set(name, entry);
    const unsynced = new Set(changes.map((change) => change.folder));
    this.pending.push({ sequence: ++this.sequence, changes, unsynced });
  }

  makeFolder(path: string, doing: string): VirtualFolder {
    let folder = this.root;
    for (const name of parts(path)) {
      let next = folder.entries.get(name);
      if (next === undefined) {
        if (name.length > nameBytesMax) throw refuse("ENAMETOOLONG", path, doing);
        next = new VirtualFolder();
        this.change([{ folder, name, entry: next }]);
      }
      if (!(next instanceof VirtualFolder)) throw refuse("EEXIST", path, doing);
      folder = next;
    }
    return folder;
  }

  /** Makes the names of `path` and its parent folders durable, and no others. */
  pin(path: string): void {
    let folder = this.root;
    for (const name of parts(path)) {
      const next = folder.entries.get(name);
      if (!(next instanceof VirtualFolder)) return;
      folder.durable.set(name, next);
      folder.applied.set(name, ++this.sequence);
      folder = next;
    }
  }

  mark(): number {
    return this.sequence;
  }

  /** The operations in `folder` up to the mark are synced there. */
  settle(folder: VirtualFolder, mark: number): void {
    this.pending = this.pending.filter((operation) => {
      if (operation.sequence <= mark) operation.unsynced.delete(folder);
      if (operation.unsynced.size > 0) return true;
      makeDurable(operation);
      return false;
    });
  }

  /** Returns how many operations on names were lost. */
  cutPower(mode: CutMode, random: SeededRandom): number {
    const operations = this.pending;
    this.pending = [];
    let lost = 0;
    const prefix = random.below(operations.length + 1);
    for (const [index, operation] of operations.entries()) {
      const keep =
        mode === "kept" ||
        (mode === "prefix" && index < prefix) ||
        (mode === "sectors" && random.chance(0.5));
      if (keep) makeDurable(operation);
      else lost++;
    }
    this.root.forgetCache();
    return lost;
  }

  /** All files and their paths, in order of path. */
  files(): { path: string; file: FileContent }[] {
    const found: { path: string; file: FileContent }[] = [];
    const visit = (folder: VirtualFolder, path: string): void => {
      for (const [name, entry] of [...folder.entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
        if (entry instanceof VirtualFolder) visit(entry, `${path}/${name}`);
        else found.push({ path: `${path}/${name}`, file: entry });
      }
    };
    visit(this.root, "");
    return found;
  }
}

export function refuse(code: DiskErrorCode, path: string, doing: string): DiskError {
  return new DiskError({ code, path, doing });
}

/** One spelling for each path: "/a/b". */
export function normalPath(path: string): string {
  return `/${parts(path).join("/")}`;
}

function parts(path: string): string[] {
  const names = path.split("/").filter((name) => name !== "" && name !== ".");
  if (names.includes("..")) throw refuse("EINVAL", path, 'follow ".." in');
  return names;
}

function set(names: Map<string, Entry>, name: string, entry: Entry | null): void {
  if (entry === null) names.delete(name);
  else names.set(name, entry);
}

function makeDurable(operation: NameOperation): void {
  for (const { folder, name, entry } of operation.changes) {
    if ((folder.applied.get(name) ?? 0) > operation.sequence) continue;
    folder.applied.set(name, operation.sequence);
    set(folder.durable, name, entry);
  }
}
