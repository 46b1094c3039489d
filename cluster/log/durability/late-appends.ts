// shell: the appends of one log that wait in memory because the disk is slow.

export class LateAppends {
  /** In order, from the first that is not in the page cache yet. */
  readonly #appends: { baseOffset: number; isWritten: boolean }[] = [];
  readonly #onWritten: () => void;

  constructor(onWritten: () => void) {
    this.#onWritten = onWritten;
  }

  /** Everything below this offset is in the page cache. */
  get firstOffset(): number {
    return this.#appends[0]?.baseOffset ?? Number.POSITIVE_INFINITY;
  }

  add(baseOffset: number, written: Promise<void>): void {
    const append = { baseOffset, isWritten: false };
    this.#appends.push(append);
    const onWritten = (): void => {
      append.isWritten = true;
      while (this.#appends[0]?.isWritten === true) this.#appends.shift();
      this.#onWritten();
    };
    // An error is reported by the next sync.
    written.then(onWritten, () => {});
  }

  /** After a truncation, new appends from `offset` on count as unwritten until the late ones are written. */
  truncate(offset: number): void {
    for (const append of this.#appends) append.baseOffset = Math.min(append.baseOffset, offset);
  }
}
