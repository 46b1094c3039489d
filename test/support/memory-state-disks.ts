// test: in-memory state disks for tests and simulations. Their contents survive closing and reopening.
import { asBuffer } from "../../base/as-buffer.ts";
import { StreamsError } from "../../streams/errors.ts";
import type { DiskChange, StateDisk, StateDisks } from "../../streams/state/state-disk.ts";

type Entry = readonly [Uint8Array, Uint8Array];

/** Latin-1 strings sort in the same order as their bytes. */
function textOf(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("latin1");
}

class Folder {
  readonly entries = new Map<string, Entry>();
  isOpen = false;
  /** Incremented on each open and crash, which fences the writes of the previous owner. */
  epoch = 0;
  /** Reverts the latest batches, one function per batch. */
  readonly #undo: (() => void)[] = [];

  write(changes: readonly DiskChange[]): void {
    const before = changes.map(({ key }) => [textOf(key), this.entries.get(textOf(key))] as const);
    for (const { key, value } of changes) {
      if (value === null) this.entries.delete(textOf(key));
      else this.entries.set(textOf(key), [key, value]);
    }
    this.#undo.push(() => {
      for (const [key, entry] of before) {
        if (entry === undefined) this.entries.delete(key);
        else this.entries.set(key, entry);
      }
    });
    if (this.#undo.length > lostBatchesMax) this.#undo.shift();
  }

  lose(batches: number): void {
    for (let count = 0; count < batches; count++) this.#undo.pop()?.();
    this.#undo.length = 0;
  }
}

const lostBatchesMax = 10;

class MemoryDisk implements StateDisk {
  readonly #folder: Folder;
  readonly #epoch: number;

  constructor(folder: Folder) {
    this.#folder = folder;
    this.#epoch = folder.epoch;
  }

  get #isAlive(): boolean {
    return this.#folder.epoch === this.#epoch;
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#folder.entries.get(textOf(key))?.[1] ?? null;
  }

  write(changes: readonly DiskChange[]): Promise<void> {
    if (this.#isAlive) this.#folder.write(changes);
    return Promise.resolve();
  }

  #find(from: Uint8Array, to: Uint8Array): [string, Entry][] {
    const first = textOf(from);
    const end = textOf(to);
    const found = [...this.#folder.entries].filter(([key]) => key >= first && key < end);
    return found.sort(([one], [other]) => (one < other ? -1 : 1));
  }

  entries(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly Entry[]> {
    const chunk = this.#find(from, to).map(([, entry]) => entry);
    let isRead = false;
    const next = (): Promise<IteratorResult<readonly Entry[]>> => {
      if (isRead) return Promise.resolve({ value: undefined, done: true });
      isRead = true;
      return Promise.resolve({ value: chunk, done: false });
    };
    return { [Symbol.asyncIterator]: () => ({ next }) };
  }

  deleteRange(from: Uint8Array, to: Uint8Array): Promise<void> {
    const changes = this.#find(from, to).map(([, [key]]) => ({ key, value: null }));
    return this.write(changes);
  }

  close(): Promise<void> {
    if (this.#isAlive) this.#folder.isOpen = false;
    return Promise.resolve();
  }
}

/** `crash(batches)` simulates the death of the process, losing that many of the latest batches. */
export function memoryDisks(): StateDisks & { crash(batches: number): void } {
  const folders = new Map<string, Folder>();
  return {
    open: (path) => {
      const folder = folders.get(path) ?? new Folder();
      folders.set(path, folder);
      if (folder.isOpen)
        return Promise.reject(new StreamsError("STATE_UNUSABLE", `the state folder ${path} is in use`));
      folder.isOpen = true;
      folder.epoch++;
      return Promise.resolve(new MemoryDisk(folder));
    },
    crash: (batches) => {
      for (const folder of folders.values()) {
        folder.lose(folder.isOpen ? batches : 0);
        folder.isOpen = false;
        folder.epoch++;
      }
    },
  };
}
