// shell: the disk and the key-value stores for one life of a broker. When the life ends, the files that it
// opened are closed, and operations that have not finished never settle.
import type { Disk, DiskFile, DiskLock } from "../../base/ports/disk.ts";
import type { KeyValueStore, KeyValueStores, KvChange } from "../../base/ports/kv.ts";
import { type BrokerLife, settled } from "./broker-life.ts";

export function gatedDisk(inner: Disk, life: BrokerLife): Disk {
  const checked =
    <A extends unknown[], R>(run: (...args: A) => R) =>
    (...args: A): R => {
      life.check();
      return run(...args);
    };
  const inProgress = new PromiseSet(life);
  return {
    open: checked((path, options) => new GatedFile(inner.open(path, options), life, inProgress)),
    list: checked((path) => inner.list(path)),
    exists: checked((path) => inner.exists(path)),
    isDirectory: checked((path) => inner.isDirectory(path)),
    makeDirectory: checked((path) => inner.makeDirectory(path)),
    rename: checked((from, to) => inner.rename(from, to)),
    replace: checked((from, to) => settled(life, inProgress.watch(inner.replace(from, to)))),
    remove: checked((path) => inner.remove(path)),
    erase: checked((path) => settled(life, inProgress.watch(inner.erase(path)))),
    removeTree: checked((path) => inner.removeTree(path)),
    syncDirectory: checked((path) => settled(life, inProgress.watch(inner.syncDirectory(path)))),
    lock: checked((path) => gatedLock(inner.lock(path), life)),
    modifiedMs: checked((path) => inner.modifiedMs(path)),
    freeBytes: checked((path) => inner.freeBytes(path)),
    totalBytes: checked((path) => inner.totalBytes(path)),
    ...(inner.readSmallFile && { readSmallFile: checked(inner.readSmallFile.bind(inner)) }),
    ...(inner.restrictToOwner && { restrictToOwner: checked(inner.restrictToOwner.bind(inner)) }),
  };
}

export function gatedStores(inner: KeyValueStores, life: BrokerLife): KeyValueStores {
  const inProgress = new PromiseSet(life);
  return {
    open: (path) => {
      life.check();
      const opened = inner.open(path).then((store) => {
        const unregister = life.onEnd(() => store.close());
        return new GatedStore(store, life, unregister);
      });
      return settled(life, inProgress.watch(opened));
    },
  };
}

/** The end of a life waits for its running operations, so that nothing is written after it. */
class PromiseSet {
  readonly #promises = new Set<Promise<unknown>>();

  constructor(life: BrokerLife) {
    life.onEnd(async () => void (await Promise.allSettled(this.#promises)));
  }

  watch<T>(promise: Promise<T>): Promise<T> {
    this.#promises.add(promise);
    const forget = (): void => void this.#promises.delete(promise);
    promise.then(forget, forget);
    return promise;
  }
}

class GatedFile implements DiskFile {
  readonly path: string;
  readonly #inner: DiskFile;
  readonly #life: BrokerLife;
  readonly #inProgress: PromiseSet;
  readonly #unregister: () => void;

  constructor(inner: DiskFile, life: BrokerLife, inProgress: PromiseSet) {
    this.path = inner.path;
    this.#inner = inner;
    this.#life = life;
    this.#inProgress = inProgress;
    this.#unregister = life.onEnd(() => inner.close());
  }

  size(): number {
    this.#life.check();
    return this.#inner.size();
  }

  writeAt(buffers: readonly Uint8Array[], position: number): void {
    this.#life.check();
    this.#inner.writeAt(buffers, position);
  }

  writeInBackground(buffers: readonly Uint8Array[], position: number): Promise<void> {
    this.#life.check();
    return settled(this.#life, this.#inProgress.watch(this.#inner.writeInBackground(buffers, position)));
  }

  readAt(into: Uint8Array, position: number): number {
    this.#life.check();
    return this.#inner.readAt(into, position);
  }

  prefetch(position: number, length: number): Promise<void> {
    this.#life.check();
    return settled(this.#life, this.#inProgress.watch(this.#inner.prefetch(position, length)));
  }

  truncate(size: number): void {
    this.#life.check();
    this.#inner.truncate(size);
  }

  sync(): Promise<void> {
    this.#life.check();
    return settled(this.#life, this.#inProgress.watch(this.#inner.sync()));
  }

  close(): void {
    this.#unregister();
    this.#inner.close();
  }
}

function gatedLock(inner: DiskLock, life: BrokerLife): DiskLock {
  const unregister = life.onEnd(() => inner.release());
  return {
    release: () => {
      unregister();
      inner.release();
    },
  };
}

class GatedStore implements KeyValueStore {
  readonly #inner: KeyValueStore;
  readonly #life: BrokerLife;
  readonly #unregister: () => void;

  constructor(inner: KeyValueStore, life: BrokerLife, unregister: () => void) {
    this.#inner = inner;
    this.#life = life;
    this.#unregister = unregister;
  }

  get(key: string): Promise<Uint8Array | null> {
    this.#life.check();
    return settled(this.#life, this.#inner.get(key));
  }

  write(changes: readonly KvChange[]): Promise<void> {
    this.#life.check();
    return settled(this.#life, this.#inner.write(changes));
  }

  range(options: { from: string; to: string; limit: number }): Promise<{ key: string; value: Uint8Array }[]> {
    this.#life.check();
    return settled(this.#life, this.#inner.range(options));
  }

  close(): Promise<void> {
    this.#unregister();
    return settled(this.#life, this.#inner.close());
  }
}
