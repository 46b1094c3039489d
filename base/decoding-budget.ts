// core: bounds how much is decoded in one go. With a schema, a few bytes can stand for millions of values,
// so the size of a batch says nothing about the memory and time that it takes.
//
// Decoders count what they create, also in records that turn out to be bad. The count belongs to the thread,
// as the heap and the event loop do, so it does not have to be passed through the codecs that wrap a decoder.
import { limits } from "./limits.ts";

/** The approximate memory that one field or item takes. */
const valueBytes = 8;
const total = { values: 0 };

/** Counts fields and items. */
export function countDecoded(values: number): void {
  total.values += values;
}

export class DecodingBudget {
  #start = total.values;

  /** The approximate size of what has been decoded since the budget began. */
  get bytes(): number {
    return (total.values - this.#start) * valueBytes;
  }

  /** The caller should pass on what it has, and let the event loop turn before it decodes more. */
  get isSpent(): boolean {
    return this.bytes >= limits.decodedAtOnceBytes;
  }

  renew(): void {
    this.#start = total.values;
  }
}
