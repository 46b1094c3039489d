// core: the memory for a broker's downloaded chunks. A chunk that a reader waits for gets room first; chunks
// that are read ahead take only what is spare.
//
// A chunk keeps its room for a few seconds, or until it was read to its end. With more readers than room,
// each therefore still gets its turn, and a slow one cannot keep the others waiting.
import type { MemoryShare } from "../../base/memory-budget.ts";

const protectedMs = 3_000;
const idleMs = 30_000;
/** A slow reader of many partitions comes back to each chunk only after minutes. */
const unreadLifeMs = 900_000;

export interface HeldChunk {
  readonly bytes: number;
  readonly loadedMs: number;
  usedMs: number;
  isRead: boolean;
  /** Called when the memory is taken away. */
  drop(): void;
}

export class DownloadMemory {
  readonly bytesMax: number;
  readonly #share: MemoryShare;
  readonly #chunks = new Set<HeldChunk>();
  readonly #waiting: { readonly bytes: number; readonly admit: () => void }[] = [];
  #used = 0;

  constructor(share: MemoryShare, bytesMax: number) {
    this.#share = share;
    this.bytesMax = bytesMax;
  }

  /** Calls `admit` once `bytes` are reserved, which `release` must undo. */
  reserve(bytes: number, admit: () => void, nowMs: number): void {
    this.#waiting.push({ bytes, admit });
    this.admitWaiting(nowMs);
  }

  /** For reading ahead. A quarter stays free for readers that have nothing yet. */
  tryReserve(bytes: number, nowMs: number): boolean {
    const mayDrop = ({ isRead, usedMs }: HeldChunk): boolean => isRead || nowMs - usedMs >= idleMs;
    const isFree = this.#waiting.length === 0 && this.#free(bytes + this.bytesMax / 4, mayDrop);
    if (isFree) this.#add(bytes);
    return isFree;
  }

  release(bytes: number, nowMs: number): void {
    this.#add(-bytes);
    this.admitWaiting(nowMs);
  }

  hold(chunk: HeldChunk): void {
    this.#chunks.add(chunk);
    this.#add(chunk.bytes);
  }

  drop(chunk: HeldChunk): void {
    if (!this.#chunks.delete(chunk)) return;
    this.#add(-chunk.bytes);
    chunk.drop();
  }

  /** Called periodically, and when a chunk was read to its end. */
  admitWaiting(nowMs: number): void {
    while (this.#waiting.length > 0) {
      const { bytes, admit } = this.#waiting[0]!;
      const hasRoom =
        this.#free(bytes, ({ isRead }) => isRead) ||
        this.#free(bytes, ({ loadedMs }) => nowMs - loadedMs >= protectedMs);
      if (!hasRoom && this.#used > 0) return;
      this.#waiting.shift();
      this.#add(bytes);
      admit();
    }
  }

  dropIdle(nowMs: number): void {
    for (const chunk of this.#chunks)
      if (nowMs - chunk.usedMs >= (chunk.isRead ? idleMs : unreadLifeMs)) this.drop(chunk);
  }

  /** Drops chunks, the oldest first, until `bytes` are free. Returns whether they are. */
  #free(bytes: number, mayDrop: (chunk: HeldChunk) => boolean): boolean {
    for (const chunk of this.#chunks) {
      if (this.#used + bytes <= this.bytesMax) break;
      if (mayDrop(chunk)) this.drop(chunk);
    }
    return this.#used + bytes <= this.bytesMax;
  }

  #add(bytes: number): void {
    this.#used += bytes;
    this.#share.add(bytes);
  }
}
