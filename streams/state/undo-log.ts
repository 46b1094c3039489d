// core: what a record has changed so far. If it fails, nothing of it stays.
import type { Entry } from "./entry.ts";

interface Time {
  value: number;
}

export class UndoLog {
  readonly #entries: Entry[] = [];
  readonly #values: unknown[] = [];
  readonly #timestamps: number[] = [];
  readonly #times: Time[] = [];
  readonly #timeValues: number[] = [];
  readonly #others: (() => void)[] = [];

  /** Call it before the entry changes. */
  note(entry: Entry): void {
    this.#entries.push(entry);
    this.#values.push(entry.value);
    this.#timestamps.push(entry.timestamp);
  }

  noteTime(time: Time): void {
    this.#times.push(time);
    this.#timeValues.push(time.value);
  }

  add(revert: () => void): void {
    this.#others.push(revert);
  }

  revert(): void {
    for (let at = this.#entries.length - 1; at >= 0; at--) {
      const entry = this.#entries[at]!;
      entry.value = this.#values[at];
      entry.timestamp = this.#timestamps[at]!;
    }
    for (let at = this.#times.length - 1; at >= 0; at--) this.#times[at]!.value = this.#timeValues[at]!;
    for (const revert of this.#others.reverse()) revert();
    this.clear();
  }

  clear(): void {
    if (this.#entries.length > 0) {
      this.#entries.length = 0;
      this.#values.length = 0;
      this.#timestamps.length = 0;
    }
    if (this.#times.length > 0) {
      this.#times.length = 0;
      this.#timeValues.length = 0;
    }
    if (this.#others.length > 0) this.#others.length = 0;
  }
}
