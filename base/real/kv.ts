// adapter: LevelDB, loaded when the first store is opened. Writes are on disk before they resolve. After a
// write to a full disk, LevelDB's own log may end with half a record, and later records would not be found.
// So the store is reopened before the next write.
import { dirname } from "node:path";
import type { Level } from "level";
import { DiskError } from "../disk-error.ts";
import type { KeyValueStore, KeyValueStores, KvChange, KvEntry, KvRange } from "../ports/kv.ts";
import { untilDescriptorFree } from "./descriptor-pool.ts";
import { makeDirectory, syncDirectory } from "./disk.ts";

type Database = Level<string, Uint8Array>;

export function realStores(): KeyValueStores {
  return { open };
}

async function open(path: string): Promise<KeyValueStore> {
  const { Level } = await import("level");
  // LevelDB chooses the modes of its files, so the folder keeps other accounts out.
  await withDiskErrors({ path, doing: "open store" }, async () => makeDirectory(path, 0o770));
  const database: Database = new Level(path, { keyEncoding: "utf8", valueEncoding: "view" });
  await withDiskErrors({ path, doing: "open store" }, () => database.open());
  // LevelDB syncs its files and their folder, but not the name of the folder.
  await syncDirectory(dirname(path));
  return new LevelStore(database, path);
}

class LevelStore implements KeyValueStore {
  private readonly database: Database;
  private readonly path: string;
  private mustReopen = false;

  constructor(database: Database, path: string) {
    this.database = database;
    this.path = path;
  }

  async get(key: string): Promise<Uint8Array | null> {
    return await withDiskErrors({ path: this.path, doing: "read store" }, async () => {
      // The last attempt to open it again has failed.
      if (this.mustReopen && this.database.status !== "open") await this.database.open();
      return (await this.database.get(key)) ?? null;
    });
  }

  async write(changes: readonly KvChange[]): Promise<void> {
    const batch = changes.map(({ key, value }) =>
      value === null ? { type: "del" as const, key } : { type: "put" as const, key, value },
    );
    await withDiskErrors({ path: this.path, doing: "write store" }, async () => {
      if (this.mustReopen) await this.reopen();
      try {
        await this.database.batch(batch, { sync: true });
      } catch (error) {
        this.mustReopen = true;
        throw error;
      }
    });
  }

  private async reopen(): Promise<void> {
    if (this.database.status === "open") await this.database.close();
    await this.database.open();
    this.mustReopen = false;
  }

  async range(options: KvRange): Promise<KvEntry[]> {
    const { from, to, limit } = options;
    const found: KvEntry[] = [];
    for await (const [key, value] of this.database.iterator({ gte: from, lt: to, limit })) {
      found.push({ key, value });
    }
    return found;
  }

  close(): Promise<void> {
    return this.database.close();
  }
}

/** Rejects with DiskError ENOSPC on a full disk, and retries while no file descriptor is available. */
function withDiskErrors<T>(about: { path: string; doing: string }, call: () => Promise<T>): Promise<T> {
  return untilDescriptorFree(() =>
    call().catch((error: unknown) => {
      const code = codeOf(error);
      throw code === null ? error : new DiskError({ code, ...about, cause: error });
    }),
  );
}

/** LevelDB has no error codes for these. */
function codeOf(error: unknown): "ENOSPC" | "EMFILE" | null {
  for (let at: unknown = error; at instanceof Error; at = at.cause) {
    if (/no space left on device|disk quota exceeded/i.test(at.message)) return "ENOSPC";
    if (/too many open files|no file descriptors available/i.test(at.message)) return "EMFILE";
  }
  return null;
}
