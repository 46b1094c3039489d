// core: the last appends, kept in memory. The sync journal, and followers and consumers at the end of a log,
// read from here. That needs no system call and no CRC check, because these bytes have not been on a disk.
//
// All logs of a directory share one ring of bytes (AppendCache). Each segment knows where its own appends are
// in the ring (SegmentAppends). Bytes that the ring has overwritten are never returned.

/** The number of appends that a segment remembers. */
const appendsPerSegment = 64;

export class AppendCache {
  readonly #size: number;
  #ring: Buffer | null = null;
  /**
   * Total bytes written to the ring, including those skipped at its end. This count also serves as an
   * address.
   */
  #written = 0;

  constructor(options: { bytes: number }) {
    this.#size = options.bytes;
  }

  /** Copies the bytes, and returns their address in the ring; -1 if they are too large. */
  add(bytes: Uint8Array): number {
    if (bytes.length > this.#size / 2) return -1;
    this.#ring ??= Buffer.allocUnsafeSlow(this.#size);
    const left = this.#size - (this.#written % this.#size);
    if (bytes.length > left) this.#written += left;
    const address = this.#written;
    this.#ring.set(bytes, address % this.#size);
    this.#written += bytes.length;
    return address;
  }

  has(address: number): boolean {
    return address >= 0 && this.#written - address <= this.#size;
  }

  /** A view that is valid until the next `add`. The address must be in the ring. */
  view(address: number, length: number): Uint8Array {
    const start = address % this.#size;
    return this.#ring!.subarray(start, start + length);
  }
}

/** The last appends to one segment. Positions are those in the segment's file. */
export class SegmentAppends {
  readonly #cache: AppendCache;
  readonly #positions = new Float64Array(appendsPerSegment);
  readonly #lengths = new Float64Array(appendsPerSegment);
  readonly #addresses = new Float64Array(appendsPerSegment);
  /** Counts all appends; only the last `appendsPerSegment` are remembered. */
  #count = 0;
  #countAtLastRead = 0;

  constructor(cache: AppendCache) {
    this.#cache = cache;
  }

  appended(bytes: Uint8Array, position: number): void {
    // A reader that is further behind than the remembered appends gets nothing from here anyway, so the copy
    // is saved until the next read. Only the first read of a new reader may then go to the file instead.
    const hasReader = this.#count - this.#countAtLastRead < appendsPerSegment;
    const slot = this.#count++ % appendsPerSegment;
    this.#positions[slot] = position;
    this.#lengths[slot] = bytes.length;
    this.#addresses[slot] = hasReader ? this.#cache.add(bytes) : -1;
  }

  /**
   * `length` bytes from `position` on, if an append began there and all bytes are still in the ring; else
   * null. They are copied to `into` if they fit. If `into` is given, one append holds all bytes, and the
   * caller needs them only in this turn (not `isKept`), the result is a view of the ring instead of a copy.
   */
  read(position: number, length: number, into?: Uint8Array, isKept = false): Uint8Array | null {
    this.#countAtLastRead = this.#count;
    const first = this.#appendAt(position);
    if (first < 0) return null;
    const slot = first % appendsPerSegment;
    if (into !== undefined && !isKept && this.#lengths[slot]! >= length) {
      const address = this.#addresses[slot]!;
      return this.#cache.has(address) ? this.#cache.view(address, length) : null;
    }
    if (!this.#reaches(first, position + length)) return null;
    const fits = into !== undefined && length <= into.length;
    const result = fits ? into.subarray(0, length) : Buffer.allocUnsafeSlow(length);
    for (let at = 0, append = first; at < length; append++) {
      const taken = Math.min(this.#lengths[append % appendsPerSegment]!, length - at);
      result.set(this.#cache.view(this.#addresses[append % appendsPerSegment]!, taken), at);
      at += taken;
    }
    return result;
  }

  /** True if an append began at `position`, and is still in the ring. */
  has(position: number): boolean {
    const append = this.#appendAt(position);
    return append >= 0 && this.#cache.has(this.#addresses[append % appendsPerSegment]!);
  }

  #appendAt(position: number): number {
    const oldest = Math.max(0, this.#count - appendsPerSegment);
    for (let append = this.#count - 1; append >= oldest; append--) {
      const start = this.#positions[append % appendsPerSegment]!;
      if (start === position) return append;
      if (start < position) return -1;
    }
    return -1;
  }

  /** True if the appends starting at `first` are contiguous up to `end`, and are all still in the ring. */
  #reaches(first: number, end: number): boolean {
    let next = this.#positions[first % appendsPerSegment]!;
    for (let append = first; append < this.#count; append++) {
      const slot = append % appendsPerSegment;
      if (this.#positions[slot] !== next || !this.#cache.has(this.#addresses[slot]!)) return false;
      next += this.#lengths[slot]!;
      if (next >= end) return true;
    }
    return false;
  }
}
