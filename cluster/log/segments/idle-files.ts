// core: the read-only segment files that a log directory has open. If there are too many, or their indexes
// take too much memory, the least recently used ones are closed. Files that are being written or await a sync
// are not listed, because closing them could hide a failed write-back.
import type { MemoryShare } from "../../../base/memory-budget.ts";

export interface Closable {
  /** The memory that `closeIdle` would free. */
  readonly idleBytes: number;
  /** The next use opens the file again. */
  closeIdle(): void;
}

export class IdleFiles {
  readonly #max: number;
  readonly #memory: MemoryShare;
  /** With their `idleBytes`, in order of use, the latest last. */
  readonly #files = new Map<Closable, number>();

  constructor(max: number, memory: MemoryShare) {
    this.#max = max;
    this.#memory = memory;
  }

  get size(): number {
    return this.#files.size;
  }

  used(file: Closable): void {
    this.forget(file);
    this.#files.set(file, file.idleBytes);
    this.#memory.add(file.idleBytes);
    if (this.size <= this.#max && (file.idleBytes === 0 || this.#memory.free >= 0)) return;
    for (const oldest of this.#files.keys()) {
      if (oldest === file || (this.size <= this.#max && this.#memory.free >= 0)) return;
      this.forget(oldest);
      oldest.closeIdle();
    }
  }

  forget(file: Closable): void {
    this.#memory.add(-(this.#files.get(file) ?? 0));
    this.#files.delete(file);
  }
}
