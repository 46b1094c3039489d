// Writes a small npm tarball. Lock files record its hash, so the bytes depend on nothing but the files: there
// are no dates or owners, and no compression, whose output varies between versions of zlib.
import { crc32 } from "node:zlib";

const blockBytes = 512;
/** The date that `npm pack` gives every file. Some tools refuse dates before 1980. */
const modifiedAt = Date.UTC(1985, 9, 26, 8, 15) / 1000;

const octal = (value: number, digits: number): string => value.toString(8).padStart(digits, "0");

/** A ustar header, and the content padded to whole blocks. */
function tarEntry(path: string, text: string): Buffer {
  const size = Buffer.byteLength(text);
  const entry = Buffer.alloc(blockBytes * (1 + Math.ceil(size / blockBytes)));
  entry.write(path, 0);
  entry.write(octal(0o644, 7), 100);
  entry.write(octal(0, 7), 108);
  entry.write(octal(0, 7), 116);
  entry.write(octal(size, 11), 124);
  entry.write(octal(modifiedAt, 11), 136);
  // The checksum counts its own field as spaces.
  entry.fill(" ", 148, 156);
  entry.write("0", 156);
  entry.write("ustar\u000000", 257);
  const checksum = entry.reduce((sum, byte) => sum + byte, 0);
  entry.write(`${octal(checksum, 6)}\0`, 148);
  entry.write(text, blockBytes);
  return entry;
}

/** The gzip format with a single uncompressed block, which holds less than 64 KiB. */
function storedGzip(content: Buffer): Buffer {
  const head = Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff, 1, 0, 0, 0, 0]);
  head.writeUInt16LE(content.length, 11);
  head.writeUInt16LE(content.length ^ 0xffff, 13);
  const tail = Buffer.alloc(8);
  tail.writeUInt32LE(crc32(content), 0);
  tail.writeUInt32LE(content.length, 4);
  return Buffer.concat([head, content, tail]);
}

/** `files` are texts by their path in the package. */
export function tarball(files: Readonly<Record<string, string>>): Buffer {
  const entries = Object.entries(files).map(([path, text]) => tarEntry(`package/${path}`, text));
  return storedGzip(Buffer.concat([...entries, Buffer.alloc(2 * blockBytes)]));
}
