// Follows the rows of a table with a deferrable key through one transaction.
//
// Until the key is checked, two rows can share it, as in SET id = id + 1. The one that gives it up then
// causes a delete, although the other row still has the key. That row is emitted again.
import type { RowMessage, Tuple } from "./pgoutput.ts";

/** The memory for one transaction is limited to this many keys. */
const keysMax = 100_000;

interface Holder {
  readonly row: Tuple;
  /** Whether the row has taken the key in this transaction. */
  readonly isNew: boolean;
}

export class DeferredKeys {
  /** False if the transaction has too many keys to track. Only a snapshot can then show which rows remain. */
  isCertain = true;
  readonly #doubts = new Set<string>();
  readonly #holders = new Map<string, Holder[]>();
  readonly #keyOf: (row: Tuple) => string;

  constructor(keyOf: (row: Tuple) => string) {
    this.#keyOf = keyOf;
  }

  /** Keys that were emitted as deleted, although a row may still have them. */
  get doubtful(): string[] {
    return [...this.#doubts].filter((key) => this.#holders.get(key)!.length === 0);
  }

  /** Returns the row that still has the key which this change gives up, if there is one. */
  change({ before, after }: RowMessage): Tuple | null {
    const row = after?.map((text, index) => (text === undefined ? (before?.[index] ?? text) : text));
    const oldKey = before && this.#keyOf(before);
    const key = row && this.#keyOf(row);
    const holders = this.#holders.get(oldKey ?? "") ?? [];
    const at = holders.findIndex((holder) =>
      holder.row.every((text, index) => (text ?? null) === before![index]),
    );
    const wasNew = at >= 0 && holders.splice(at, 1)[0]!.isNew;
    const keepsKey = oldKey === key;
    // It is either the row that has just taken the key, or an older one that equals it in every column.
    if (wasNew && !keepsKey && holders.length === 0) this.#doubts.add(oldKey!);
    if (this.#holders.size >= keysMax) this.isCertain &&= before === null || keepsKey;
    else if (row && key) {
      this.#holders.set(key, [...(this.#holders.get(key) ?? []), { row, isNew: wasNew || !keepsKey }]);
    }
    return keepsKey ? null : (holders.at(-1)?.row ?? null);
  }
}
