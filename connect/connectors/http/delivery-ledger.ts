// Which records of a partition http-sink has finished. Requests run concurrently, so one can succeed
// while an earlier one fails. Such records are listed in the note that is committed with the offset, and the
// next task does not send them again.

/** Keeps the note below the 4,096 bytes that brokers accept as the metadata of an offset. */
const notedMax = 200;
const notePrefix = "delivered:";

export class DeliveryLedger {
  /** The offsets of the current write, ascending. */
  #offsets: readonly number[] = [];
  readonly #delivered: Set<number>;
  /** These are never noted, because their dead letters are written only when a commit passes them. */
  readonly #rejected = new Set<number>();

  constructor(note: string) {
    const noted = note.startsWith(notePrefix) ? note.slice(notePrefix.length).split(",") : [];
    this.#delivered = new Set(noted.map(Number));
  }

  begin(offsets: readonly number[]): void {
    this.#offsets = offsets;
    for (const finished of [this.#delivered, this.#rejected]) {
      for (const offset of finished) if (offset < offsets[0]!) finished.delete(offset);
    }
  }

  isFinished(offset: number): boolean {
    return this.#delivered.has(offset) || this.#rejected.has(offset);
  }

  delivered(offset: number): void {
    this.#delivered.add(offset);
  }

  rejected(offset: number): void {
    this.#rejected.add(offset);
  }

  /** The write has succeeded. */
  end(): void {
    this.begin([this.safe]);
    this.#offsets = [];
  }

  /** The offset to commit. Infinity between writes. */
  get safe(): number {
    const last = this.#offsets.at(-1) ?? Number.POSITIVE_INFINITY;
    return this.#offsets.find((offset) => !this.isFinished(offset)) ?? last + 1;
  }

  get note(): string {
    const from = this.#offsets.length === 0 ? 0 : this.safe;
    const ahead = [...this.#delivered].filter((offset) => offset >= from).slice(0, notedMax);
    return ahead.length === 0 ? "" : notePrefix + ahead.join(",");
  }
}
