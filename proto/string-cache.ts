// core: decodes short strings that recur often. It finds a string by its bytes, without a call into
// native code, and returns the same string object each time, whose hash is already computed when a map needs
// it. The result is always that of decoding the bytes.

const slots = 256;
/** Longer strings are not cached: ids have 22 characters. */
export const cachedLengthMax = 32;

export class StringCache {
  readonly #strings: string[] = new Array(slots).fill("");

  read(bytes: Buffer, from: number, to: number): string {
    const length = to - from;
    if (length === 0) return "";
    if (length > cachedLengthMax) return bytes.toString("utf8", from, to);
    let hash = length;
    for (let at = from; at < to; at++) hash = (hash * 31 + bytes[at]!) | 0;
    const slot = (hash ^ (hash >>> 16)) & (slots - 1);
    const cached = this.#strings[slot]!;
    if (equalsBytes(cached, bytes, from, length)) return cached;
    const text = bytes.toString("utf8", from, to);
    // Only ASCII strings can be found by their bytes.
    if (text.length === length) this.#strings[slot] = text;
    return text;
  }
}

function equalsBytes(text: string, bytes: Buffer, from: number, length: number): boolean {
  if (text.length !== length) return false;
  for (let index = 0; index < length; index++) {
    const code = text.charCodeAt(index);
    if (code !== bytes[from + index] || code > 0x7f) return false;
  }
  return true;
}

/** For the whole process: every request has the same names and ids of topics, directories and clients. */
export const stringCache = new StringCache();
