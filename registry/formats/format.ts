// port: what the registry needs to know about a schema language.
import type { SchemaText } from "../../proto/schemas/types.ts";

export interface ParsedSchema {
  /** Printed as Confluent's registry prints it. This text is stored, and determines the id and the guid. */
  readonly text: string;
  /** The full name of the record or first message, or the title. Null if it has none. */
  readonly name: string | null;
  /** The text that is stored instead with `normalize`. */
  normalizedText(): string;
  /** Equal for schemas that a lookup within one subject treats as the same, although their texts differ. */
  lookupKey(): string;
  /**
   * Equal for schemas that share an id across subjects: those that any registry could print from the same
   * input. The default is `text`.
   */
  idKey?(): string;
  /** The text for the parameter `format`, such as `serialized`. Null if this language has no such form. */
  formatted(format: string): string | null;
}

/** One reason why a reader cannot read what a writer wrote. */
export interface Incompatibility {
  /** Confluent's word, such as TYPE_MISMATCH. Tools parse it. */
  readonly errorType: string;
  /** Names the field and the difference: "lines[].tax is new and has no default". No final period. */
  readonly problem: string;
  /** A whole sentence: "Give it one." */
  readonly remedy: string;
}

export interface ComparisonOptions {
  /** Which of the two is the schema being registered, so that messages can say "new" and "removed". */
  readonly candidate: "reader" | "writer";
  /** `compatibilityPolicy` is LENIENT. */
  readonly isLenient: boolean;
}

export interface SchemaFormat<Parsed extends ParsedSchema = ParsedSchema> {
  /**
   * Throws SchemaError. `isStrict` is for new schemas; stored and imported ones may break some rules, such as
   * those for Avro's names and defaults.
   */
  parse(schema: SchemaText, options: { readonly isStrict: boolean }): Parsed;
  /** Empty if `reader` can read all that `writer` can write. Throws SchemaError if it takes too long. */
  problems(reader: Parsed, writer: Parsed, options: ComparisonOptions): Incompatibility[];
}

/**
 * Reads and writes records whose schema is known only at run time, for tools and `registered()`.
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
