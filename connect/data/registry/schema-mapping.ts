// port: what a converter that uses a registry needs to know about its schema language.
import type { SchemaText } from "../../../proto/schemas/types.ts";
import type { SchemaFormat } from "../../../registry/formats/format.ts";
import type { Data, Schema } from "../schema.ts";

/**
 * Returns what follows the id: for Protobuf, it begins with the message indexes. The value is never null.
 * Throws DataError.
 */
export type Encode = (value: unknown) => Uint8Array;

export interface MappedWriter {
  /** What is registered. */
  readonly schema: SchemaText;
  /** The full name of the record or message, or the title, for the subject name strategies. */
  readonly name: string | null;
  readonly encode: Encode;
  /** Writes the same values with another schema, for `use.latest.version` and `use.schema.id`. */
  encoderFor(registered: SchemaText): Encode;
  /** `schema`, changed if necessary so that applications built with `earlier` do not misread the records. */
  readonly following?: (earlier: SchemaText) => SchemaText;
}

export interface MappedReader {
  /** As in `MappedWriter`. */
  readonly name: string | null;
  /**
   * Takes what follows the id. Return the same schema object for each record, because sinks cache by its
   * identity. The converter adds the subject's version. Any error makes the record a bad one.
   */
  decode(payload: Uint8Array): Data;
}

/** The converter caches the results, so these may be slow. */
export interface SchemaMapping {
  readonly format: SchemaFormat;
  /** An error, here or in `encoderFor`, stops the task: all records of the schema would fail alike. */
  writer(schema: Schema): MappedWriter;
  /** An error makes the records of this schema bad ones. */
  reader(schema: SchemaText): MappedReader;
}
