// core: the lowest timestamp in a queue whose records are out of order, overall and for each key.

import { asBuffer } from "../../base/as-buffer.ts";

const none = Number.POSITIVE_INFINITY;

/** The records that are older than all behind them. */
class Lows {
  readonly #records: { readonly index: number; readonly timestamp: number }[] = [];
  #at = 0;

  get oldest(): number {
    return this.#records[this.#at]?.timestamp ?? none;
  }

  add(index: number, timestamp: number): void {
    const records = this.#records;
    if (2 * this.#at > records.length) {
      records.splice(0, this.#at);
      this.#at = 0;
    }
    while (records.length > this.#at && records.at(-1)!.timestamp >= timestamp) records.pop();
    records.push({ index, timestamp });
  }

  remove(index: number): void {
    if (this.#records[this.#at]?.index === index) this.#at++;
  }
}

function textOf(key: Uint8Array | null): string {
  return key === null ? "" : asBuffer(key).toString("latin1");
}

export class OldestRecords {
  readonly #all = new Lows();
  readonly #byKey = new Map<string, Lows>();
  /** By index, because a codec may change the bytes when it decodes them. */
  readonly #keys = new Map<number, string>();
  #added = 0;

  /** Infinity if there is no record. */
  get overall(): number {
    return this.#all.oldest;
  }

  withKey(key: Uint8Array | null): number {
    return this.#byKey.get(textOf(key))?.oldest ?? none;
  }

  add({ key, timestamp }: { readonly key: Uint8Array | null; readonly timestamp: number }): void {
    const text = textOf(key);
    const lows = this.#byKey.get(text) ?? new Lows();
    this.#byKey.set(text, lows);
    this.#keys.set(this.#added, text);
    lows.add(this.#added, timestamp);
    this.#all.add(this.#added++, timestamp);
  }

  removeFirst(): void {
    const index = this.#added - this.#keys.size;
    const text = this.#keys.get(index)!;
    const lows = this.#byKey.get(text)!;
    this.#keys.delete(index);
    lows.remove(index);
    this.#all.remove(index);
    if (lows.oldest === none) this.#byKey.delete(text);
  }
}
