// core: the last offset of each key in a part of a log, in bounded memory. Keys are kept as 128-bit hashes.
//
// Invariants: the map never forgets a key. It reports when it is full, and the cleaner ends its pass there.
// Source: Kafka, SkimpyOffsetMap (which hashes with MD5).

/** Four words of hash, and the offset relative to the first one, plus 1. That word is 0 in a free slot. */
const entryWords = 5;
export const mapEntryBytes = 4 * entryWords;
/** The maximum load factor. Above it, probe sequences get long. */
const load = 0.75;
const relativeOffsetMax = 0x7fff_fffe;

export function mapBytesFor(keys: number): number {
  return (Math.ceil(keys / load) + 1) * mapEntryBytes;
}

export class OffsetMap {
  readonly #hash: KeyedHash;
  readonly #slots: number;
  readonly #words: Int32Array<ArrayBuffer>;
  #firstOffset = -1;
  readonly capacity: number;
  size = 0;

  /** Uses at most `bytes`, and not more than `keysMax` keys need. */
  constructor(options: { bytes: number; keysMax: number; secret: HashSecret }) {
    const { bytes, keysMax, secret } = options;
    this.#hash = new KeyedHash(secret);
    this.#slots = Math.max(2, Math.floor(Math.min(bytes, mapBytesFor(keysMax)) / mapEntryBytes));
    this.capacity = Math.max(1, Math.floor(this.#slots * load));
    this.#words = new Int32Array(entryWords * this.#slots);
  }

  /**
   * Sets a key's offset, which must be higher than all earlier ones. Returns false if the map has no room for
   * a new key, or for so high an offset.
   */
  put(bytes: Uint8Array, at: number, length: number, offset: number): boolean {
    if (this.size === 0) this.#firstOffset = offset;
    if (offset - this.#firstOffset > relativeOffsetMax) return false;
    const entry = this.#find(bytes, at, length);
    if (this.#words[entry + 4] === 0) {
      if (this.size >= this.capacity) return false;
      this.size++;
      for (let word = 0; word < 4; word++) this.#words[entry + word] = this.#hash.words[word]!;
    }
    this.#words[entry + 4] = offset - this.#firstOffset + 1;
    return true;
  }

  /** -1 when the map does not have the key. */
  get(bytes: Uint8Array, at: number, length: number): number {
    const stored = this.#words[this.#find(bytes, at, length) + 4]!;
    return stored === 0 ? -1 : this.#firstOffset + stored - 1;
  }

  /** Frees the memory now. The garbage collector might not before the next pass has allocated its own. */
  release(): void {
    this.#words.buffer.transfer(0);
  }

  /** Where the entry of the key begins, or the free one for it. */
  #find(bytes: Uint8Array, at: number, length: number): number {
    this.#hash.update(bytes, at, length);
    const hash = this.#hash.words;
    const w = this.#words;
    let entry = entryWords * ((hash[0]! >>> 0) % this.#slots);
    while (w[entry + 4]! > 0) {
      if (
        w[entry] === hash[0] &&
        w[entry + 1] === hash[1] &&
        w[entry + 2] === hash[2] &&
        w[entry + 3] === hash[3]
      )
        break;
      entry = entry + entryWords === w.length ? 0 : entry + entryWords;
    }
    return entry;
  }
}

/** 128 random bits, as four words, the lowest first. */
export type HashSecret = readonly [number, number, number, number];

/**
 * SipHash-2-4 with 128 bits of result. Without the secret no client can make two record keys with the same
 * hash, and by chance there will be none. 64-bit words are pairs of 32-bit ones. Source: Aumasson, Bernstein,
 * "SipHash: a fast short-input PRF", and the 128-bit variant of the reference implementation.
 */
export class KeyedHash {
  /** The hash computed by the last `update`. */
  readonly words = new Int32Array(4);
  /** v0 to v3, low word first. */
  readonly #v = new Int32Array(8);
  readonly #secret: HashSecret;

  constructor(secret: HashSecret) {
    this.#secret = secret;
  }

  update(bytes: Uint8Array, from: number, length: number): void {
    const v = this.#v;
    this.#begin();
    const whole = length & ~7;
    for (let at = from; at < from + whole; at += 8)
      this.#word(littleEndian(bytes, at), littleEndian(bytes, at + 4));
    let low = 0;
    let high = (length & 0xff) << 24;
    for (let n = 0; n < length - whole; n++) {
      const byte = bytes[from + whole + n]!;
      if (n < 4) low |= byte << (8 * n);
      else high |= byte << (8 * (n - 4));
    }
    this.#word(low, high);
    v[4]! ^= 0xee;
    rounds(v, 4);
    this.#output(0);
    v[2]! ^= 0xdd;
    rounds(v, 4);
    this.#output(2);
  }

  #begin(): void {
    const v = this.#v;
    const [k0, k1, k2, k3] = this.#secret;
    v[0] = 0x70736575 ^ k0;
    v[1] = 0x736f6d65 ^ k1;
    v[2] = 0x6e646f6d ^ k2 ^ 0xee;
    v[3] = 0x646f7261 ^ k3;
    v[4] = 0x6e657261 ^ k0;
    v[5] = 0x6c796765 ^ k1;
    v[6] = 0x79746573 ^ k2;
    v[7] = 0x74656462 ^ k3;
  }

  #word(low: number, high: number): void {
    const v = this.#v;
    v[6]! ^= low;
    v[7]! ^= high;
    rounds(v, 2);
    v[0]! ^= low;
    v[1]! ^= high;
  }

  #output(at: number): void {
    const v = this.#v;
    this.words[at] = v[0]! ^ v[2]! ^ v[4]! ^ v[6]!;
    this.words[at + 1] = v[1]! ^ v[3]! ^ v[5]! ^ v[7]!;
  }
}

function littleEndian(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}

/** The carry of `sum = a + b`. It is random, so a branch would be mispredicted half of the time. */
function carry(a: number, b: number, sum: number): number {
  return ((a & b) | ((a | b) & ~sum)) >>> 31;
}

/** SipRound, spelled out on the low and high words so that they stay in registers. */
function rounds(v: Int32Array, count: number): void {
  let l0 = v[0]!;
  let h0 = v[1]!;
  let l1 = v[2]!;
  let h1 = v[3]!;
  let l2 = v[4]!;
  let h2 = v[5]!;
  let l3 = v[6]!;
  let h3 = v[7]!;
  for (let n = 0, t = 0; n < count; n++) {
    t = (l0 + l1) | 0;
    h0 = (h0 + h1 + carry(l0, l1, t)) | 0;
    l0 = t;
    t = ((l1 << 13) | (h1 >>> 19)) ^ l0;
    h1 = ((h1 << 13) | (l1 >>> 19)) ^ h0;
    l1 = t;
    t = l0;
    l0 = h0;
    h0 = t;

    t = (l2 + l3) | 0;
    h2 = (h2 + h3 + carry(l2, l3, t)) | 0;
    l2 = t;
    t = ((l3 << 16) | (h3 >>> 16)) ^ l2;
    h3 = ((h3 << 16) | (l3 >>> 16)) ^ h2;
    l3 = t;

    t = (l0 + l3) | 0;
    h0 = (h0 + h3 + carry(l0, l3, t)) | 0;
    l0 = t;
    t = ((l3 << 21) | (h3 >>> 11)) ^ l0;
    h3 = ((h3 << 21) | (l3 >>> 11)) ^ h0;
    l3 = t;

    t = (l2 + l1) | 0;
    h2 = (h2 + h1 + carry(l2, l1, t)) | 0;
    l2 = t;
    t = ((l1 << 17) | (h1 >>> 15)) ^ l2;
    h1 = ((h1 << 17) | (l1 >>> 15)) ^ h2;
    l1 = t;
    t = l2;
    l2 = h2;
    h2 = t;
  }
  v[0] = l0;
  v[1] = h0;
  v[2] = l1;
  v[3] = h1;
  v[4] = l2;
  v[5] = h2;
  v[6] = l3;
  v[7] = h3;
}
