// AvroFormat, for the sinks and for s3-source. The Avro code is loaded on first use.
import { avroSchemaOptions } from "../../data/registry/avro-options.ts";
import type { Data, Schema } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { type OptionsOf, text } from "../../options.ts";
import type { FileFormat } from "./file-format.ts";

const codecs = ["null", "deflate", "snappy", "zstandard"];

export const avroFileOptions = {
  // Not an enumeration, because other formats accept any value.
  "avro.codec": text("The compression inside Avro files: null, deflate, snappy or zstandard.", "null"),
  ...avroSchemaOptions,
};

interface AvroRow {
  readonly schema: string;
  readonly bytes: Uint8Array;
}

const overheadBytes = 150;
const nullRow: AvroRow = { schema: '"null"', bytes: new Uint8Array() };

/** Throws ConfigError. */
export function avroFileFormat(options: OptionsOf<typeof avroFileOptions>): FileFormat<AvroRow> {
  const codec = options["avro.codec"].trim().toLowerCase();
  if (!codecs.includes(codec)) {
    throw new ConfigError(`avro.codec should be one of ${codecs.join(", ")}.`, "avro.codec");
  }
  let mapping: typeof import("../../data/registry/avro-mapping.ts") | null = null;
  const writers = new WeakMap<Schema, (value: unknown) => AvroRow>();
  const rowOf = ({ schema, value }: Data): AvroRow => {
    if (schema === null && value === null) return nullRow;
    if (schema === null) {
      throw new DataError(
        "AvroFormat needs a schema. Set format.class to JsonFormat or ParquetFormat, or value.converter " +
          "to one that provides a schema.",
      );
    }
    if (!writers.has(schema)) {
      const { text, encode } = mapping!.avroWriter(schema, {
        ...options,
        "ignore.default.for.nullables": true,
      });
      writers.set(schema, (one) => ({ schema: text, bytes: encode(one) }));
    }
    return writers.get(schema)!(value);
  };
  return {
    extension: ".avro",
    contentType: "application/avro",
    async load() {
      mapping ??= await import("../../data/registry/avro-mapping.ts");
    },
    row(data) {
      const content = rowOf(data);
      return { content, bytes: content.bytes.length + overheadBytes, layout: content.schema };
    },
    async encode(rows) {
      const { avroFile } = await import("./avro-container.ts");
      const records = rows.map(({ bytes }) => bytes);
      return await avroFile(rows[0]!.schema, codec, records);
    },
  };
}

const batchMax = 1_000;

/** Yields the records of a container file in batches. */
export async function* avroRecords(body: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Data[]> {
  const { avroBlocks } = await import("./avro-container.ts");
  const { avroReader } = await import("../../data/registry/avro-mapping.ts");
  let reader: ReturnType<typeof avroReader> | null = null;
  for await (const { schema: text, count, bytes } of avroBlocks(body)) {
    reader ??= avroReader(text);
    const { schema } = reader;
    let batch: Data[] = [];
    for (const value of reader.values(bytes, count)) {
      if (batch.push({ schema, value }) < batchMax) continue;
      yield batch;
      batch = [];
    }
    yield batch;
  }
}
