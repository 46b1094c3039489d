// adapter: an ObjectStore in a folder, with one file per object. A put writes a temporary file in the root
// and renames it, so the folder must be on one file system. Only regular files with valid keys are listed.
import { randomUUID } from "node:crypto";
import { mkdir, open, readdir, readFile, rename, rmdir, stat, unlink } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { DiskError } from "../disk-error.ts";
import { forEachAtOnce } from "../for-each-at-once.ts";
import { messageOf } from "../message-of.ts";
import { checkKey, checkPrefix, isObjectKey } from "../object-key.ts";
import type { ByteRange, ListedObject, ListQuery, ObjectPage, ObjectStore } from "../ports/object-store.ts";
import { StoreError } from "../store-error.ts";
import { untilAborted } from "../with-timeout.ts";
import { syncDirectory } from "./disk.ts";

const newFolder = { recursive: true, mode: 0o700 };
/** No key contains "~". */
const temporaryName = /^~[\da-f-]{36}\.tmp$/;
const abandonedAfterMs = 24 * 3_600_000;
const pageKeys = 1_000;
const filesAtOnce = 5;

const transientCodes = new Set(["ABORT_ERR", "EAGAIN", "EBUSY", "EMFILE", "ENFILE", "ESTALE", "ETIMEDOUT"]);
const noAccess = "Give this user access to the folder, or run the command as its owner.";
const remedies: Readonly<Record<string, string>> = {
  ENOSPC: "Enlarge that disk, or free some space, for example by keeping less.",
  EDQUOT: "Raise this user's disk quota.",
  EACCES: noAccess,
  EPERM: noAccess,
  EROFS: "Mount the file system for writing.",
  ENOENT: "Check that the folder still exists and that its disk is mounted.",
  ENOTDIR: "A part of the path is a file; it should be a folder.",
};

/**
 * A call on a hung mount keeps its threads of Node's pool, even after it is aborted. So with `callsMax`,
 * further calls wait for those to return, and the rest of the process still has threads for its disks.
 */
export function folderStore(path: string, callsMax = Number.POSITIVE_INFINITY): ObjectStore {
  const root = resolve(path);
  const url = root.endsWith("/") ? root : `${root}/`;
  // Only once: a root that disappears has lost the earlier objects, and the writer has to learn of that.
  let created: Promise<void> | undefined;
  const turns = new Turns(callsMax);
  const call = <T>(action: string, signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> =>
    described(action, signal, () => turns.take(signal, run));
  return {
    url,
    put: (key, parts, signal) =>
      call(`write ${url}${key}`, signal, async () => {
        checkKey(key);
        created ??= createRoot(root).catch((error: unknown) => {
          created = undefined;
          throw error;
        });
        await created;
        await put(root, key, parts, signal);
      }),
    get: (key, signal) =>
      call(`read ${url}${key}`, signal, () => {
        checkKey(key);
        return readFile(join(root, key), { signal }).catch(ignoring("ENOENT", "EISDIR"));
      }),
    getRange: (key, range, signal) =>
      call(`read ${url}${key}`, signal, () => {
        checkKey(key);
        return readRange(join(root, key), range).catch(ignoring("ENOENT", "EISDIR"));
      }),
    list: (query, signal) => call(`list ${url}${query.prefix}`, signal, () => list(root, query)),
    delete: (keys, signal) => call(`delete from ${url}`, signal, () => remove(root, keys)),
    close() {},
  };
}

class Turns {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  async take<T>(signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#waiting.add(resolve);
      await untilAborted(signal, promise, () => {
        if (this.#waiting.delete(resolve)) throw signal!.reason;
      });
    }
    try {
      return await run();
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#free++;
      else {
        this.#waiting.delete(next);
        next();
      }
    }
  }
}

async function createRoot(root: string): Promise<void> {
  const first = await mkdir(root, newFolder);
  for (let at = root; first !== undefined && at.length >= first.length; at = dirname(at)) {
    await syncDirectory(dirname(at));
  }
  await removeAbandoned(root);
}

async function put(root: string, key: string, parts: readonly Uint8Array[], signal?: AbortSignal) {
  const temporary = join(root, `~${randomUUID()}.tmp`);
  const target = join(root, key);
  try {
    const file = await open(temporary, "wx", 0o600);
    try {
      const bytes = parts.reduce((sum, part) => sum + part.length, 0);
      const written = bytes === 0 ? 0 : (await file.writev(parts)).bytesWritten;
      // A short write hides its error, such as a full disk. Writing the rest reveals it.
      if (written < bytes) await file.writeFile(Buffer.concat(parts).subarray(written));
      signal?.throwIfAborted();
      await file.sync();
    } finally {
      await file.close();
    }
    // A delete, also of another process, may remove the folder while it is still empty.
    for (let attempt = 1; ; attempt++) {
      try {
        await rename(temporary, target);
        break;
      } catch (error) {
        if (codeOf(error) !== "ENOENT" || attempt === 100) throw error;
        await stat(temporary);
        await mkdir(dirname(target), newFolder).catch(ignoring("ENOENT"));
      }
    }
  } catch (error) {
    await unlink(temporary).catch(() => {});
    throw error;
  }
  // All of them: another put may have created one and not synced it yet.
  await Promise.all([root, ...foldersOf(root, key)].map(syncIfPresent));
}

async function readRange(path: string, range: ByteRange): Promise<Uint8Array> {
  const file = await open(path, "r");
  try {
    const { size } = await file.stat();
    const from = "last" in range ? Math.max(0, size - range.last) : Math.min(size, range.position);
    const bytes = Buffer.allocUnsafeSlow(Math.min(size - from, "last" in range ? range.last : range.length));
    let length = 0;
    while (length < bytes.length) {
      const { bytesRead } = await file.read(bytes, length, bytes.length - length, from + length);
      if (bytesRead === 0) break;
      length += bytesRead;
    }
    return bytes.subarray(0, length);
  } finally {
    await file.close();
  }
}

async function list(root: string, { prefix, after = "", cursor = after }: ListQuery): Promise<ObjectPage> {
  checkPrefix(prefix);
  const keys: string[] = [];
  let keysMax = pageKeys;
  const walk = async (folder: string): Promise<void> => {
    const entries = await readdir(join(root, folder), { withFileTypes: true }).catch(ignoring("ENOENT"));
    // With its "/", a folder sorts where its keys do.
    const names = (entries ?? [])
      .filter((entry) => (entry.isFile() || entry.isDirectory()) && isObjectKey(entry.name))
      .map((entry) => `${folder}${entry.name}${entry.isFile() ? "" : "/"}`);
    // Each page reads its folders again, so a large folder gets large pages.
    keysMax = Math.max(keysMax, names.length / 8);
    for (const name of names.sort()) {
      if (keys.length >= keysMax) return;
      if (name.endsWith("/")) {
        if (name > cursor || cursor.startsWith(name)) await walk(name);
      } else if (name > cursor) keys.push(name);
    }
  };
  await walk(prefix);
  const sizes = new Map<string, number | undefined>();
  await forEachAtOnce(keys, filesAtOnce, async (key) => {
    sizes.set(key, (await stat(join(root, key)).catch(ignoring("ENOENT")))?.size);
  });
  const objects = keys
    .map((key) => ({ key, bytes: sizes.get(key) }))
    .filter((object): object is ListedObject => object.bytes !== undefined);
  return { objects, cursor: keys.length >= keysMax ? keys.at(-1)! : null };
}

async function remove(root: string, keys: readonly string[]): Promise<void> {
  for (const key of keys) checkKey(key);
  await forEachAtOnce(keys, filesAtOnce, async (key) => {
    await unlink(join(root, key)).catch(ignoring("ENOENT", "EISDIR"));
  });
  // Callers order their deletes, and a power cut must not undo only the earlier ones.
  await forEachAtOnce([...new Set(keys.map((key) => dirname(join(root, key))))], filesAtOnce, syncIfPresent);
  const folders = new Set(keys.flatMap((key) => foldersOf(root, key)));
  // Children first. Only empty folders can be removed.
  for (const folder of [...folders].sort().reverse()) await rmdir(folder).catch(() => {});
  await removeAbandoned(root);
}

/** Removes the temporary files of killed processes, as far as it can. */
async function removeAbandoned(root: string): Promise<void> {
  for (const name of await readdir(root).catch(() => [])) {
    if (!temporaryName.test(name)) continue;
    const path = join(root, name);
    const file = await stat(path).catch(() => null);
    if (file !== null && Date.now() - file.mtimeMs > abandonedAfterMs) await unlink(path).catch(() => {});
  }
}

/** The folders between the root and the object. */
function foldersOf(root: string, key: string): string[] {
  const names = key.split("/").slice(0, -1);
  return names.map((_, index) => join(root, ...names.slice(0, index + 1)));
}

async function syncIfPresent(folder: string): Promise<void> {
  await syncDirectory(folder).catch(ignoring("ENOENT"));
}

function codeOf(error: unknown): string {
  const original = error instanceof DiskError ? (error.cause ?? error) : error;
  return String((original as { code?: unknown } | null)?.code);
}

function ignoring(...codes: string[]): (error: unknown) => null {
  return (error) => {
    if (codes.includes(codeOf(error))) return null;
    throw error;
  };
}

async function described<T>(action: string, signal: AbortSignal | undefined, run: () => Promise<T>) {
  try {
    signal?.throwIfAborted();
    return await run();
  } catch (error) {
    if (error instanceof StoreError) throw error;
    const code = signal?.aborted ? "ABORT_ERR" : codeOf(error);
    const message = `Could not ${action}: ${messageOf(error).replace(/\.$/, "")}. ${remedies[code] ?? ""}`;
    throw new StoreError(message.trim(), { isTransient: transientCodes.has(code), cause: error });
  }
}
