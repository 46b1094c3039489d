// core: Connect's values in Avro's binary encoding, for AvroConverter and for Avro files.
import type { SchemaText } from "../../../proto/schemas/types.ts";
import { avroFormat } from "../../../registry/formats/avro/avro-format.ts";
import { AvroInput, AvroOutput } from "../../../registry/formats/avro/binary.ts";
import { withLength, withoutLength } from "../../../registry/formats/avro/encoder.ts";
import { AvroValueError } from "../../../registry/formats/avro/messages.ts";
import { parseAvro } from "../../../registry/formats/avro/parse.ts";
import { type AvroType, isNamed } from "../../../registry/formats/avro/schema.ts";
import { SchemaError } from "../../../registry/formats/schema-error.ts";
import { DataError } from "../../errors.ts";
import type { Schema } from "../schema.ts";
import type { AvroOptions } from "./avro-options.ts";
import { AvroReaders } from "./avro-reader.ts";
import { AvroWriters } from "./avro-writer.ts";
import type { Encode, SchemaMapping } from "./schema-mapping.ts";
import { toAvroSchema } from "./to-avro-schema.ts";

/** A buffer that has grown beyond this is not kept for the next record. */
const keptBytesMax = 1024 * 1024;
let output = new AvroOutput();

function asDataError(error: unknown): unknown {
  const isOfData = error instanceof AvroValueError || error instanceof SchemaError;
  return isOfData ? new DataError(error.message) : error;
}

function rootOf(schema: Pick<SchemaText, "text" | "imports">): AvroType {
  try {
    return parseAvro(schema).root;
  } catch (error) {
    throw asDataError(error);
  }
}

const nameOf = (root: AvroType): string | null => (isNamed(root) ? root.name : null);

function encoder(schema: Schema, root: AvroType, options: AvroOptions): Encode {
  const write = new AvroWriters(options).of(schema, root);
  return (value) => {
    if (output.bytes.length > keptBytesMax) output = new AvroOutput();
    output.reset();
    try {
      write(output, value);
      return output.payload();
    } catch (error) {
      throw asDataError(error);
    }
  };
}

/** In a topic, a schema that is only `bytes` has no length before them. */
function recordEncoder(schema: Schema, root: AvroType, options: AvroOptions): Encode {
  const encode = encoder(schema, root, options);
  return root.kind === "bytes" ? (value) => withoutLength(encode(value)) : encode;
}

function checkEnd({ bytes, at }: AvroInput): void {
  if (at < bytes.length) throw new DataError(`${bytes.length - at} bytes are left after the Avro value`);
}

/** For files. Throws DataError. */
export function avroWriter(schema: Schema, options: AvroOptions): { text: string; encode: Encode } {
  const text = toAvroSchema(schema, options);
  return { text, encode: encoder(schema, rootOf({ text, imports: [] }), options) };
}

export interface AvroBlockReader {
  readonly schema: Schema;
  values(block: Uint8Array, count: number): Generator<unknown>;
}

/** For files. Throws DataError. */
export function avroReader(text: string): AvroBlockReader {
  const { schema, read } = new AvroReaders(true, false).of(rootOf({ text, imports: [] }));
  return {
    schema,
    *values(block, count) {
      const input = AvroInput.ofBlock(block);
      for (let index = 0; index < count; index++) yield read(input);
      checkEnd(input);
    },
  };
}

export function avroMapping(options: AvroOptions): SchemaMapping {
  return {
    format: avroFormat,
    writer(schema) {
      const own: SchemaText = { type: "AVRO", text: toAvroSchema(schema, options), imports: [] };
      const root = rootOf(own);
      return {
        schema: own,
        name: nameOf(root),
        encode: recordEncoder(schema, root, options),
        encoderFor: (registered) => recordEncoder(schema, rootOf(registered), options),
      };
    },
    reader(registered) {
      const root = rootOf(registered);
      const readers = new AvroReaders(options["connect.meta.data"], options["enhanced.avro.schema.support"]);
      const { schema, read } = readers.of(root);
      return {
        name: nameOf(root),
        decode(payload) {
          const input = AvroInput.ofPayload(root.kind === "bytes" ? withLength(payload) : payload);
          const value = read(input);
          checkEnd(input);
          return { schema, value };
        },
      };
    },
  };
}
