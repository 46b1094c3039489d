// core: counts the records that a search has passed over although it could test only their stored bytes.
import type { PartName } from "../../base/formats/decoders.ts";

export class Undecoded {
  count = 0;
  /** Why the first one was not decoded. */
  problem: string | null = null;
  #last: { record: object; part: PartName; problem: string } | null = null;

  /** For the filter. Other conditions may still make the record a match. */
  note(record: object, part: PartName, problem: string): void {
    this.#last = { record, part, problem };
  }

  /** Call it for each record that does not match, before the next is tested. True if it was counted. */
  passOver(record: object): boolean {
    if (this.#last?.record !== record) return false;
    this.problem ??= `${this.#last.part}: ${this.#last.problem}`;
    this.#last = null;
    this.count++;
    return true;
  }
}
