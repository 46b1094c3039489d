// core: the last offset of each key in a part of a log, in bounded memory. Keys are kept as 128-bit hashes.
//
// Invariants: the map never forgets a key. It reports when it is full, and the cleaner ends its pass there.
// Source: Kafka, SkimpyOffsetMap (which hashes with MD5).

/** Four words of hash and an offset. */
export const mapEntryBytes = 24;
/** The maximum load factor. Above it, probe sequences get long. */
const load = 0.9;

export class OffsetMap {
  readonly #hash: KeyedHash;
  readonly #slots: number;
  readonly #words: Int32Array;
  /** -1 if the slot is free. */
  readonly #offsets: Float64Array;
  readonly capacity: number;
  size = 0;

  /** Uses at most `bytes`, and not more than `keysMax` keys need. */
  constructor(options: { bytes: number; keysMax: number; secret: HashSecret }) {
    const { bytes, keysMax, secret } = options;
    this.#hash = new KeyedHash(secret);
    this.#slots = Math.max(2, Math.min(Math.floor(bytes / mapEntryBytes), Math.ceil(keysMax / load) + 1));
    this.capacity = Math.max(1, Math.floor(this.#slots * load));
    this.#words = new Int32Array(4 * this.#slots);
    this.#offsets = new Float64Array(this.#slots).fill(-1);
  }

  /**
   * Sets a key's offset, which must be higher than all earlier ones. Returns false if the key is new and the
   * map is full.
   */
  put(bytes: Uint8Array, at: number, length: number, offset: number): boolean {
    const slot = this.#find(bytes, at, length);
    if (this.#offsets[slot]! < 0) {
      if (this.size >= this.capacity) return false;
      this.size++;
      this.#words.set(this.#hash.words, 4 * slot);
    }
    this.#offsets[slot] = offset;
    return true;
  }

  /** -1 when the map does not have the key. */
  get(bytes: Uint8Array, at: number, length: number): number {
    return this.#offsets[this.#find(bytes, at, length)]!;
  }

  /** The slot of the key, or the free one for it. */
  #find(bytes: Uint8Array, at: number, length: number): number {
    this.#hash.update(bytes, at, length);
    const [a, b, c, d] = this.#hash.words;
    let slot = (a! >>> 0) % this.#slots;
    while (this.#offsets[slot]! >= 0) {
      const word = 4 * slot;
      const w = this.#words;
      if (w[word] === a && w[word + 1] === b && w[word + 2] === c && w[word + 3] === d) return slot;
      slot = slot + 1 === this.#slots ? 0 : slot + 1;
    }
    return slot;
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
    for (let n = 0; n < 4; n++) round(v);
    this.#output(0);
    v[2]! ^= 0xdd;
    for (let n = 0; n < 4; n++) round(v);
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
    round(v);
    round(v);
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

/** v[a] += v[b]; v[b] = rotate left(v[b], by) ^ v[a]. Indexes are those of the low words. */
function half(v: Int32Array, a: number, b: number, by: number): void {
  const low = (v[a]! >>> 0) + (v[b]! >>> 0);
  const high = v[a + 1]! + v[b + 1]! + (low > 0xffff_ffff ? 1 : 0);
  v[a] = low | 0;
  v[a + 1] = high | 0;
  const bl = v[b]!;
  const bh = v[b + 1]!;
  v[b] = ((bl << by) | (bh >>> (32 - by))) ^ v[a]!;
  v[b + 1] = ((bh << by) | (bl >>> (32 - by))) ^ v[a + 1]!;
}

function swap(v: Int32Array, a: number): void {
  const low = v[a]!;
  v[a] = v[a + 1]!;
  v[a + 1] = low;
}

function round(v: Int32Array): void {
  half(v, 0, 2, 13);
  swap(v, 0);
  half(v, 4, 6, 16);
  half(v, 0, 6, 21);
  half(v, 4, 2, 17);
  swap(v, 4);
}
