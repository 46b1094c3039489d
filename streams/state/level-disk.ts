// adapter: state disks in LevelDB. Batches are not synced. Those that a power failure loses are restored
// from the changelogs.
import { mkdir } from "node:fs/promises";
import { Level } from "level";
import { StreamsError } from "../errors.ts";
import type { DiskChange, StateDisk, StateDisks } from "./state-disk.ts";

type Database = Level<Uint8Array, Uint8Array>;

const cacheBytes = 32 * 1024 * 1024;
const writeBufferBytes = 16 * 1024 * 1024;
/** An iterator reserves native memory for a whole chunk until it is collected, and most ranges are short. */
const firstChunkSize = 16;
const chunkSizeMax = 1_000;

class LevelDisk implements StateDisk {
  readonly #database: Database;
  /** LevelDB may reorder concurrent writes, so each one waits for the previous one. */
  #writing: Promise<void> = Promise.resolve();

  constructor(database: Database) {
    this.#database = database;
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#database.getSync(key) ?? null;
  }

  #enqueue(write: () => Promise<void>): Promise<void> {
    const written = this.#writing.then(write);
    this.#writing = written.catch(() => {});
    return written;
  }

  async write(changes: readonly DiskChange[]): Promise<void> {
    const batch = changes.map(({ key, value }) =>
      value === null ? { type: "del" as const, key } : { type: "put" as const, key, value },
    );
    await this.#enqueue(() => this.#database.batch(batch));
  }

  async *entries(
    from: Uint8Array,
    to: Uint8Array,
  ): AsyncGenerator<readonly (readonly [Uint8Array, Uint8Array])[]> {
    const iterator = this.#database.iterator({ gte: from, lt: to });
    try {
      for (let size = firstChunkSize; ; size = Math.min(8 * size, chunkSizeMax)) {
        const entries = await iterator.nextv(size);
        if (entries.length === 0) return;
        yield entries;
      }
    } finally {
      await iterator.close();
    }
  }

  async deleteRange(from: Uint8Array, to: Uint8Array): Promise<void> {
    await this.#enqueue(() => this.#database.clear({ gte: from, lt: to }));
  }

  async close(): Promise<void> {
    await this.#writing;
    await this.#database.close();
  }
}

export const levelDisks: StateDisks = {
  async open(folder) {
    const options = { keyEncoding: "buffer", valueEncoding: "buffer" } as const;
    const database: Database = new Level(folder, {
      ...options,
      cacheSize: cacheBytes,
      writeBufferSize: writeBufferBytes,
    });
    try {
      await mkdir(folder, { recursive: true });
      await database.open();
    } catch (error) {
      throw openError(folder, error);
    }
    return new LevelDisk(database);
  },
};

function openError(folder: string, error: unknown): StreamsError {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : (error as Error);
  const code = (cause as { code?: string }).code ?? "";
  if (code === "LEVEL_LOCKED" || /lock/i.test(cause.message)) {
    return new StreamsError(
      "STATE_UNUSABLE",
      `the state folder ${folder} is in use by another process`,
      error,
    );
  }
  const advice = "delete the folder to restore the state from the changelogs";
  return new StreamsError("STATE_UNUSABLE", `the state folder ${folder}: ${cause.message}; ${advice}`, error);
}
