// port: reading and writing records whose schema is known only at run time, for tools and `registered()`.
import type { SchemaText } from "../../proto/schemas/types.ts";

/**
 * `payload` is what follows the id: for Protobuf, it begins with the message indexes. The methods throw an
 * error that names the field if a value or payload does not fit the schema.
 */
export interface DynamicSchema {
  /** Plain values. A 64-bit integer is a number if that holds it exactly, and otherwise a bigint. */
  decode(payload: Uint8Array): unknown;
  /** The record as one line of JSON, with exact numbers. */
  toJson(payload: Uint8Array): string;
  /** The reverse of `toJson`. `message` is the full name of a Protobuf message; the default is the first. */
  fromJson(json: string, message?: string): Uint8Array;
  /** Protobuf only: the full name of a payload's message. `fromJson` needs it to write the same record. */
  messageOf?(payload: Uint8Array): string;
  /** Protobuf only: the full names of the messages that a record can have. The default comes first. */
  messages?(): readonly string[];
}

export interface DynamicFormat {
  /** Throws SchemaError. */
  open(schema: SchemaText): DynamicSchema;
}
