// test: Avro container files, against avsc, and damaged ones.
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { crc32, zstdDecompressSync } from "node:zlib";
import avsc from "avsc";
import fc from "fast-check";
import { uncompressSync } from "snappy";
import { expect, it } from "vitest";
import { avroRecords } from "../../connect/connectors/storage/avro-files.ts";
import { findFormat, formatOptions } from "../../connect/connectors/storage/file-formats.ts";
import type { Schema } from "../../connect/data/schema.ts";
import { DataError } from "../../connect/errors.ts";
import { requireOptions } from "../../connect/options.ts";

const schema: Schema = {
  type: "struct",
  name: "Row",
  fields: [
    { field: "id", schema: { type: "int32" } },
    { field: "note", schema: { type: "string", optional: true, default: "none" } },
  ],
};
const rows = (count: number) =>
  Array.from({ length: count }, (_, id) => ({ id, note: id % 2 === 0 ? null : "é".repeat(id) }));

async function formatWith(codec: string) {
  const options = requireOptions(formatOptions, { "avro.codec": codec });
  const format = findFormat("io.confluent.connect.s3.format.avro.AvroFormat", "format.class", options, null);
  await format.load!();
  return format;
}

async function fileOf(values: readonly unknown[], codec = "null"): Promise<Buffer> {
  const format = await formatWith(codec);
  return Buffer.from(await format.encode(values.map((value) => format.row({ schema, value }).content)));
}

async function valuesIn(file: Uint8Array, chunkBytes = 1_000): Promise<unknown[]> {
  const count = Math.ceil(file.length / chunkBytes);
  const chunks = Array.from({ length: count }, (_, at) =>
    file.subarray(at * chunkBytes, (at + 1) * chunkBytes),
  );
  return (await Array.fromAsync(avroRecords(Readable.from(chunks)))).flat().map(({ value }) => value);
}

type Done = (error: null, bytes: Buffer) => void;
const codecs = {
  ...avsc.streams.BlockDecoder.defaultCodecs(),
  zstandard: (bytes: Buffer, done: Done) => done(null, zstdDecompressSync(bytes)),
  snappy(bytes: Buffer, done: Done) {
    const plain = uncompressSync(bytes.subarray(0, -4)) as Buffer;
    expect(bytes.readUInt32BE(bytes.length - 4)).toBe(crc32(plain));
    done(null, plain);
  },
};

it.each(["null", "deflate", "snappy", "zstandard"])(
  "avsc reads several blocks with the codec %s",
  async (codec) => {
    const values = rows(500);
    const file = await fileOf(values, codec);
    const decoded = await Readable.from([file]).pipe(new avsc.streams.BlockDecoder({ codecs })).toArray();
    expect(decoded.map((value) => ({ ...value }))).toEqual(values);
    expect(await valuesIn(file)).toEqual(values);
    expect(file.equals(await fileOf(values, codec))).toBe(true);
  },
);

it("reads a file of avsc", async () => {
  const encoder = new avsc.streams.BlockEncoder(
    { type: "map", values: "long" },
    { codec: "deflate", blockSize: 8 },
  );
  const values = [{ a: 1 }, {}, { b: -2, c: 3 }];
  expect(await valuesIn(await buffer(Readable.from(values).pipe(encoder)), 3)).toEqual(values);
});

it("a schema change starts a new file, and a record needs a schema", async () => {
  const format = await formatWith("null");
  const layoutOf = (given: Schema | null): string => format.row({ schema: given, value: { id: 1 } }).layout;
  expect(layoutOf({ ...schema })).toBe(layoutOf(schema));
  expect(layoutOf({ ...schema, fields: schema.fields!.slice(0, 1) })).not.toBe(layoutOf(schema));
  expect(() => layoutOf(null)).toThrow(DataError);
  await expect(formatWith("bzip2")).rejects.toThrow("avro.codec should be one of");
});

it("a cut file is an error, and a damaged one fails without a crash", async () => {
  const file = await fileOf(rows(3));
  await expect(valuesIn(file.subarray(0, -1))).rejects.toThrow("cut off");
  await expect(valuesIn(Buffer.from('{"id":1}'))).rejects.toThrow("not an Avro container file");
  const property = fc.asyncProperty(fc.nat(file.length - 1), fc.nat(255), async (at, byte) => {
    const damaged = Buffer.from(file).fill(byte, at, at + 1);
    await valuesIn(damaged).catch((error: Error) => expect(error.name).not.toMatch(/TypeError|RangeError/));
  });
  await fc.assert(property, { numRuns: 100 });
});
