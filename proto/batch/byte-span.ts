// core: encoded text as a position in a shared buffer. Creating a Buffer costs more than encoding a short key
// or value, and one that is only copied into a batch does not need to be a Buffer.

/** Bytes that never change, so they need no copy while they wait. */
export class ByteSpan {
  declare readonly source: Buffer;
  declare readonly at: number;
  declare readonly length: number;

  constructor(source: Buffer, at: number, length: number) {
    this.source = source;
    this.at = at;
    this.length = length;
  }

  copyTo(into: Buffer, to: number): void {
    const { source, at, length } = this;
    if (length > loopBytesMax) source.copy(into, to, at, at + length);
    else for (let index = 0; index < length; index++) into[to + index] = source[at + index]!;
  }
}

/** The key or the value of a record that is to be written. */
export type RecordPart = Uint8Array | ByteSpan | null;

/** Up to these lengths, a loop copies bytes and encodes ASCII faster than a call into Node. */
const loopBytesMax = 48;
const loopTextMax = 16;
const poolBytes = 64 * 1024;
/** Longer text gets its own buffer, so that little of a pool stays unused. */
const pooledTextMax = 2_048;

/** A full pool is replaced and never reused. The garbage collector frees it with its last span. */
let pool = Buffer.alloc(0);
let usedBytes = 0;

/** The same bytes as `Buffer.from(text)`. */
export function utf8Part(text: string): Uint8Array | ByteSpan {
  const { length } = text;
  if (length > pooledTextMax) return Buffer.from(text, "utf8");
  // A UTF-16 code unit takes at most three bytes.
  if (usedBytes + 3 * length >= pool.length) {
    pool = Buffer.allocUnsafeSlow(poolBytes);
    usedBytes = 0;
  }
  const at = usedBytes;
  const bytes = length <= loopTextMax && writeAscii(text, pool, at) ? length : pool.write(text, at);
  usedBytes = at + bytes;
  return new ByteSpan(pool, at, bytes);
}

/** Returns false if the text is not ASCII. */
function writeAscii(text: string, into: Buffer, at: number): boolean {
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    if (code > 127) return false;
    into[at + index] = code;
  }
  return true;
}

/** A view, if the part is a span. */
export function bytesOf(part: RecordPart): Uint8Array | null {
  return part instanceof ByteSpan ? part.source.subarray(part.at, part.at + part.length) : part;
}
