// Avro's object container files: a header with the schema, then blocks of records, each compressed
// by itself and followed by the file's sync marker. https://avro.apache.org/docs/1.12.0/specification/
import { createHash } from "node:crypto";
import { promisify } from "node:util";
import { crc32, deflateRaw, inflateRawSync, zstdCompress, zstdDecompressSync } from "node:zlib";
import { limits } from "../../../base/limits.ts";
import { quoted } from "../../../base/quoted.ts";
import { snappyBlocks } from "../../../base/real/compressed-frames.ts";

const magic = Buffer.from("Obj\x01", "latin1");
const syncBytes = 16;
/** Java's default. */
const blockBytes = 64_000;
const blockBytesMax = 64 * 1024 * 1024;
const headerEntriesMax = 1_000;

interface BlockCodec {
  compress(bytes: Buffer): Buffer | Promise<Buffer>;
  decompress(bytes: Buffer): Buffer | Promise<Buffer>;
}

const bounded = { maxOutputLength: blockBytesMax };

function checksumOf(bytes: Buffer): Buffer {
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32BE(crc32(bytes));
  return checksum;
}

const snappy: BlockCodec = {
  compress: async (bytes) => Buffer.concat([(await import("snappy")).compressSync(bytes), checksumOf(bytes)]),
  async decompress(bytes) {
    const { uncompressSync } = await import("snappy");
    const blocks = snappyBlocks(bytes.subarray(0, -4), blockBytesMax);
    const plain = Buffer.concat(blocks.map((block) => uncompressSync(block, { asBuffer: true }) as Buffer));
    if (!checksumOf(plain).equals(bytes.subarray(-4))) throw new Error("a block has a wrong checksum");
    return plain;
  },
};

const codecs: ReadonlyMap<string, BlockCodec> = new Map([
  ["null", { compress: (bytes) => bytes, decompress: (bytes) => bytes }],
  ["deflate", { compress: promisify(deflateRaw), decompress: (bytes) => inflateRawSync(bytes, bounded) }],
  ["snappy", snappy],
  [
    "zstandard",
    { compress: promisify(zstdCompress), decompress: (bytes) => zstdDecompressSync(bytes, bounded) },
  ],
] satisfies [string, BlockCodec][]);

function countBytes(count: number): Buffer {
  const bytes: number[] = [];
  let rest = count * 2;
  for (; rest > 0x7f; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 0x80);
  return Buffer.from([...bytes, rest]);
}

const sized = (bytes: Buffer): Buffer[] => [countBytes(bytes.length), bytes];

/** The same records always give the same bytes, so the sync marker is their hash instead of random. */
export async function avroFile(
  schema: string,
  codec: string,
  records: readonly Uint8Array[],
): Promise<Buffer> {
  const hash = createHash("sha256").update(schema);
  for (const record of records) hash.update(record);
  const sync = hash.digest().subarray(0, syncBytes);
  const entries = ["avro.schema", schema, "avro.codec", codec].flatMap((text) => sized(Buffer.from(text)));
  const parts = [magic, countBytes(2), ...entries, countBytes(0), sync];
  for (let start = 0, end = 0; start < records.length; start = end) {
    // A record of no bytes counts as one, so that a block has a bounded number of them.
    for (let size = 0; size < blockBytes && end < records.length; end++) size += records[end]!.length || 1;
    const block = await codecs.get(codec)!.compress(Buffer.concat(records.slice(start, end)));
    parts.push(countBytes(end - start), ...sized(block), sync);
  }
  return Buffer.concat(parts);
}

class ChunkReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #buffer: Buffer = Buffer.alloc(0);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  async has(length: number): Promise<boolean> {
    const parts: Uint8Array[] = [this.#buffer];
    for (let size = this.#buffer.length; size < length; size += parts.at(-1)!.length) {
      const next = await this.#chunks.next();
      if (next.done === true) break;
      parts.push(next.value);
    }
    if (parts.length > 1) this.#buffer = Buffer.concat(parts);
    return this.#buffer.length >= length;
  }

  async take(length: number): Promise<Buffer> {
    if (!(await this.has(length))) throw new Error("the Avro file is cut off");
    const taken = this.#buffer.subarray(0, length);
    this.#buffer = this.#buffer.subarray(length);
    return taken;
  }

  async long(): Promise<number> {
    for (let zigzag = 0, unit = 1; unit < 2 ** 49; unit *= 128) {
      const byte = (await this.take(1))[0]!;
      zigzag += (byte & 0x7f) * unit;
      if (byte < 0x80) return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
    }
    throw new Error("the Avro file is damaged: a length is too large");
  }

  async count(what: string, max: number): Promise<number> {
    const count = await this.long();
    if (count >= 0 && count <= max) return count;
    throw new Error(`the Avro file announces ${count} ${what}; at most ${max} are allowed`);
  }
}

async function readHeader(input: ChunkReader): Promise<{ schema: string; codec: string }> {
  if (!(await input.has(magic.length)) || !magic.equals(await input.take(magic.length))) {
    throw new Error("it is not an Avro container file");
  }
  let schema: string | null = null;
  let codec = "null";
  let entries = 0;
  const text = async (): Promise<string> =>
    String(await input.take(await input.count("bytes in its header", limits.schemaBytesMax)));
  for (let count = await input.long(); count !== 0; count = await input.long()) {
    if (count < 0) await input.long();
    entries += Math.abs(count);
    if (entries > headerEntriesMax) throw new Error(`its header has more than ${headerEntriesMax} entries`);
    for (let left = Math.abs(count); left > 0; left--) {
      const key = await text();
      const value = await text();
      if (key === "avro.schema") schema = value;
      if (key === "avro.codec") codec = value;
    }
  }
  if (schema === null) throw new Error("the Avro file has no schema");
  return { schema, codec };
}

export interface AvroBlock {
  /** The same in all blocks. */
  readonly schema: string;
  readonly count: number;
  readonly bytes: Buffer;
}

/** An empty object has no blocks. */
export async function* avroBlocks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<AvroBlock> {
  const input = new ChunkReader(chunks);
  if (!(await input.has(1))) return;
  const { schema, codec: name } = await readHeader(input);
  const codec = codecs.get(name);
  if (codec === undefined) {
    throw new Error(`the Avro codec ${quoted(name)} is not one of ${[...codecs.keys()].join(", ")}`);
  }
  const sync = Buffer.from(await input.take(syncBytes));
  while (await input.has(1)) {
    const count = await input.count("records in a block", limits.schemaItemsMax);
    const block = await input.take(await input.count("bytes in a block", blockBytesMax));
    if (!sync.equals(await input.take(syncBytes))) {
      throw new Error("the Avro file is damaged: a block does not end with the sync marker");
    }
    yield { schema, count, bytes: await codec.decompress(block) };
  }
}
