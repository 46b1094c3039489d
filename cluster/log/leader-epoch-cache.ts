// shell: which leader epoch starts at which offset of a log, in memory and in Kafka's leader-epoch-checkpoint
// file, to which a checksum is added.
//
// Invariants: epochs and their start offsets grow; an epoch without an entry has no records in this log.
// Source: KIP-101, KIP-279.
import type { Env } from "../../base/ports/env.ts";
import { verifiedText, withChecksum } from "./directories/offset-checkpoints.ts";
import { readWholeFile, replaceFile } from "./durability/atomic-file.ts";
import { baseOffsetsOf } from "./file-names.ts";
import type { EpochEnd } from "./replica-log.ts";

interface EpochStart {
  readonly epoch: number;
  readonly start: number;
}

export class LeaderEpochCache {
  #entries: EpochStart[];

  constructor(entries: readonly EpochStart[] = []) {
    this.#entries = [...entries];
  }

  /** The offset where the first epoch starts; null if there are no epochs. */
  get firstStart(): number | null {
    return this.#entries[0]?.start ?? null;
  }

  /** The offsets at which one epoch ends and the next one starts. */
  get boundaries(): number[] {
    return this.#entries.slice(1).map(({ start }) => start);
  }

  /** -1 if there are no epochs. */
  get last(): number {
    return this.#entries.at(-1)?.epoch ?? -1;
  }

  /**
   * Adds an epoch if it is later than the last one, and drops entries that start at or after it. True if it
   * was added.
   */
  assign(epoch: number, start: number): boolean {
    // This runs for every batch, and `at` is slow until the function is fully optimized.
    const count = this.#entries.length;
    if (count > 0 && this.#entries[count - 1]!.epoch >= epoch) return false;
    while (this.#entries.length > 0 && this.#entries.at(-1)!.start >= start) this.#entries.pop();
    this.#entries.push({ epoch, start });
    return true;
  }

  endOf(epoch: number, logEnd: number): EpochEnd {
    let index = this.#entries.length - 1;
    while (index >= 0 && this.#entries[index]!.epoch > epoch) index--;
    if (index < 0) return { epoch: -1, end: -1 };
    const next = this.#entries[index + 1];
    return { epoch: this.#entries[index]!.epoch, end: next?.start ?? logEnd };
  }

  /** -1 when the offset is before the first epoch. */
  epochAt(offset: number): number {
    let index = this.#entries.length - 1;
    while (index >= 0 && this.#entries[index]!.start > offset) index--;
    return index < 0 ? -1 : this.#entries[index]!.epoch;
  }

  /** Drops epochs that start at or after `end`. Returns whether there were any. */
  truncateEnd(end: number): boolean {
    const count = this.#entries.length;
    while (this.#entries.length > 0 && this.#entries.at(-1)!.start >= end) this.#entries.pop();
    return this.#entries.length !== count;
  }

  /** Drops epochs that end at or before `start`. The epoch that contains `start` then starts there. */
  truncateStart(start: number): void {
    let first = this.#entries.length - 1;
    while (first > 0 && this.#entries[first]!.start > start) first--;
    const entry = this.#entries[first];
    if (entry === undefined || (first === 0 && entry.start >= start)) return;
    this.#entries.splice(0, first + 1, { epoch: entry.epoch, start: Math.max(entry.start, start) });
  }

  toText(): string {
    const lines = this.#entries.map(({ epoch, start }) => `${epoch} ${start}\n`);
    return `0\n${this.#entries.length}\n${lines.join("")}`;
  }

  /** Null when the text is damaged. */
  static fromText(text: string): LeaderEpochCache | null {
    const lines = text.split("\n");
    const count = Number(lines[1]);
    if (lines[0] !== "0" || !Number.isInteger(count) || lines.length < count + 2) return null;
    const entries = lines.slice(2, 2 + count).map((line) => {
      const [epoch, start] = line.split(" ").map(Number);
      return { epoch: epoch ?? Number.NaN, start: start ?? Number.NaN };
    });
    const isValid = entries.every(
      (entry, index) =>
        Number.isSafeInteger(entry.epoch) &&
        Number.isSafeInteger(entry.start) &&
        (index === 0 ||
          (entry.epoch > entries[index - 1]!.epoch && entry.start >= entries[index - 1]!.start)),
    );
    return isValid ? new LeaderEpochCache(entries) : null;
  }
}

export const epochFileName = "leader-epoch-checkpoint";

export class LeaderEpochFile {
  /** True if the log has epochs that the file lacks. */
  isBehind = false;
  readonly #env: Pick<Env, "disk" | "codecs" | "log">;
  readonly #path: string;
  readonly #name: string;
  readonly #isClean: boolean;
  /** The text that is on stable storage; null when it is not known. */
  #durableText: string | null = null;
  #lastWrite: Promise<void> = Promise.resolve();

  constructor(
    env: Pick<Env, "disk" | "codecs" | "log">,
    folder: { path: string; name: string; isClean: boolean },
  ) {
    this.#env = env;
    this.#path = folder.path;
    this.#name = folder.name;
    this.#isClean = folder.isClean;
  }

  /**
   * Writes run one at a time. Each stores the epochs as of its start, and resolves once they are on stable
   * storage.
   */
  write(epochs: () => LeaderEpochCache, isGone: () => boolean): Promise<void> {
    const written = this.#lastWrite.then(async () => {
      this.isBehind = false;
      const text = epochs().toText();
      if (text === this.#durableText) return;
      this.#durableText = null;
      try {
        const { disk, codecs } = this.#env;
        const bytes = withChecksum(text, (part) => codecs.crc32c(part));
        await replaceFile(disk, this.#path, epochFileName, bytes, isGone);
        this.#durableText = text;
      } catch (error) {
        this.isBehind = true;
        throw error;
      }
    });
    this.#lastWrite = written.catch(() => {});
    return written;
  }

  /**
   * Null when the epochs must be rebuilt from the batches: the file is missing, damaged, or begins too late.
   */
  read(startOffset: number): LeaderEpochCache | null {
    const { disk, codecs, log } = this.#env;
    const file = `${this.#path}/${epochFileName}`;
    const bytes = readWholeFile(disk, file);
    if (bytes === null) return null;
    const text = verifiedText(bytes, (part) => codecs.crc32c(part));
    const epochs = text === null ? null : LeaderEpochCache.fromText(text);
    if (epochs === null) log.warn({ log: this.#name, file }, "ignoring a damaged leader epoch file");
    // A clean shutdown has synced the file.
    if (this.#isClean && epochs !== null) this.#durableText = epochs.toText();
    // A file without epochs may come from a log that was emptied for a restart, which a crash then undid.
    const firstEpochStart = epochs?.firstStart ?? Number.MAX_SAFE_INTEGER;
    const firstBase = baseOffsetsOf(disk.list(this.#path))[0] ?? 0;
    return firstEpochStart <= Math.max(startOffset, firstBase) ? epochs : null;
  }
}
