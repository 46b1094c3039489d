// adapter: reserves a folder for one process, with two locks:
//
// - The kernel holds a lock on `.kernel-lock` until the process ends. It also excludes processes in other
//   containers, and on other machines that share the volume. Node has no call for file locks, but its SQLite
//   takes one for a transaction. The file stays empty, and is never removed.
// - `.lock` names the process. Earlier releases know only this file, and some network file systems have no
//   locks.
import {
  chown,
  closeSync,
  existsSync,
  linkSync,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { DiskError, isDiskFull } from "../disk-error.ts";
import type { DiskLock } from "../ports/disk.ts";
import { attempt, diskError } from "./disk-file.ts";
import { bootId } from "./host.ts";

const lockName = ".lock";
const kernelLockName = ".kernel-lock";
const sqliteBusy = 5;

/** The locks of this process by folder. The reference also keeps the garbage collector from releasing one. */
const heldLocks = new Map<string, DiskLock>();
let counter = 0;

/** Throws DiskError ELOCKED, without changing anything in the folder, if another process has it. */
export function lockFolder(path: string): DiskLock {
  const folder = resolve(path);
  if (heldLocks.has(folder)) throw locked(path);
  return attempt(path, "lock", () => {
    const kernelLock = lockInKernel(path);
    try {
      const namedLock = lockByName(path);
      const release = (): void => {
        if (heldLocks.get(folder) !== lock) return;
        heldLocks.delete(folder);
        try {
          namedLock.release();
        } finally {
          kernelLock?.release();
        }
      };
      const lock: DiskLock = { release };
      heldLocks.set(folder, lock);
      return lock;
    } catch (error) {
      kernelLock?.release();
      throw error;
    }
  });
}

/** Null if the file system has no locks, or Node was built without SQLite. */
function lockInKernel(path: string): DiskLock | null {
  const file = join(resolve(path), kernelLockName);
  // SQLite would not say why it cannot create the file. An existing one must not be opened here: closing any
  // descriptor of a file releases the locks that this process has on it.
  if (!existsSync(file)) {
    closeSync(openSync(file, "a"));
    // Root may check the folder of a node that runs as another user.
    const { uid, gid } = statSync(path);
    if (process.getuid?.() === 0 && uid !== 0) chown(file, uid, gid, () => {});
  }
  const sqlite = loadSqlite();
  if (sqlite === undefined) return null;
  let database: InstanceType<typeof sqlite.DatabaseSync> | undefined;
  try {
    database = new sqlite.DatabaseSync(file);
    database.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
  } catch (error) {
    database?.close();
    if ((error as { errcode?: number }).errcode === sqliteBusy) throw locked(path);
    return null;
  }
  return { release: () => database.close() };
}

/** Early versions of Node 24 warn that the module is experimental. */
function loadSqlite(): typeof import("node:sqlite") | undefined {
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return process.getBuiltinModule("node:sqlite");
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}

/**
 * The file is replaced when its process has ended. A process counts as the same only with the same start
 * time, because process ids are reused (1 in every container).
 */
function lockByName(path: string): DiskLock {
  const file = join(resolve(path), lockName);
  const mine = `${process.pid} ${processStart(process.pid) ?? "-"} ${bootId()}\n`;
  const release = (): void => {
    if (read(file) === mine) unlinkSync(file);
  };
  for (let round = 0; round < 3; round++) {
    if (claim(file, mine)) return { release };
    const holder = read(file);
    if (holder !== null && isAlive(holder)) throw locked(path);
    if (holder !== null) setAside(file, holder);
  }
  throw locked(path);
}

/** Creates the file with its content, or not at all: a link fails when the name exists. */
function claim(file: string, content: string): boolean {
  const draft = `${file}.${process.pid}.${counter++}`;
  try {
    try {
      writeFileSync(draft, content);
      linkSync(draft, file);
    } catch (error) {
      if (!isDiskFull(diskError(error, file, "lock"))) throw error;
      // A short symbolic link is stored in its inode, so it fits on a full disk.
      symlinkSync(content, file);
    }
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  } finally {
    rmSync(draft, { force: true });
  }
}

function read(file: string): string | null {
  try {
    return lstatSync(file).isSymbolicLink() ? readlinkSync(file) : readFileSync(file, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/** Removes a stale lock. If another process has replaced it meanwhile by its own lock, that is put back. */
function setAside(file: string, expected: string): void {
  const aside = `${file}.stale.${process.pid}.${counter++}`;
  try {
    renameSync(file, aside);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    throw error;
  }
  if (read(aside) !== expected) claim(file, read(aside) ?? "");
  unlinkSync(aside);
}

function isAlive(holder: string): boolean {
  const [pidText, start, boot] = holder.trim().split(" ");
  const pid = Number(pidText);
  if (!Number.isInteger(pid) || pid <= 0 || boot !== bootId()) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
  }
  const present = processStart(pid);
  // Without start times only the process id can be compared. A lock with our own id is stale: `heldLocks`
  // has ours.
  return present === null ? pid !== process.pid : present === start;
}

/** In ticks since boot (proc(5), field 22). Null without /proc. */
function processStart(pid: number): string | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    return stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? null;
  } catch {
    return null;
  }
}

function locked(path: string): DiskError {
  return new DiskError({ code: "ELOCKED", path, doing: "lock" });
}
