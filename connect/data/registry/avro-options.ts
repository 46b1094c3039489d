// core: the options of AvroConverter, apart from those for the registry, and the names under which it keeps
// Avro's types in Connect schemas.

import { quoted } from "../../../base/quoted.ts";
import { DataError } from "../../errors.ts";
import { flag, ignored, type OptionsOf, unsupported } from "../../options.ts";
import type { Raise } from "../raise.ts";
import type { NullOption } from "./registry-options.ts";

/** Avro files have these too. */
export const avroSchemaOptions = {
  "connect.meta.data": flag("Keep Connect's names, versions and parameters in Avro schemas.", true),
  "enhanced.avro.schema.support": flag("Write Avro enums as enums, and use full names in unions.", false),
  "scrub.invalid.names": flag("Replace the characters that Avro does not allow in names.", false),
};

export const avroOptions = {
  ...avroSchemaOptions,
  "allow.optional.map.keys": unsupported("A map with optional keys is an array of entries.", "false"),
  "discard.type.doc.default": unsupported("Documentation and defaults are kept.", "false"),
  "generalized.sum.type.support": unsupported("Unions are io.confluent.connect.avro.Union.", "false"),
  "flatten.singleton.unions": unsupported("A union of one type is read as that type.", "true"),
  "avro.*": unsupported("It configures Java's classes.", "false"),
  "specific.avro.*": unsupported("It configures Java's classes.", "false"),
  "schema.reflection": unsupported("It configures Java's classes.", "false"),
  "schema.cache.size": ignored("The size of the cache is fixed."),
};

export type AvroOptions = OptionsOf<typeof avroSchemaOptions> & NullOption & { readonly raise?: Raise };

const namespace = "io.confluent.connect.avro";

export const avroNames = {
  unnamed: `${namespace}.ConnectDefault`,
  mapEntry: `${namespace}.MapEntry`,
  union: `${namespace}.Union`,
  // The rest are parameters. The field's or the enum's name follows those that end with a dot.
  enum: `${namespace}.Enum`,
  enumDoc: `${namespace}.enum.doc.`,
  enumDefault: `${namespace}.enum.default.`,
  recordDoc: `${namespace}.record.doc`,
  fieldDoc: `${namespace}.field.doc.`,
  /** Marks a default that belongs to the Avro field, not to its type. */
  fieldDefault: `${namespace}.field.default`,
  fixedSize: "connect.fixed.size",
  precision: "connect.decimal.precision",
} as const;

export const defaultPrecision = 64;

export const simpleAvroName = (fullName: string): string => fullName.slice(fullName.lastIndexOf(".") + 1);

/** Confluent's replacement: Java's URL encoding, in which all but letters and digits then become `_`. */
export function scrubbedName(name: string): string {
  const encoded = new URLSearchParams({ n: name }).toString().slice("n=".length);
  return encoded.replace(/^(?![A-Za-z_])/, "x").replace(/\W/g, "_");
}

/** One part of a name. Throws DataError. */
export function avroName(name: string, scrubs: boolean): string {
  if (/^[A-Za-z_]\w*$/.test(name)) return name;
  if (scrubs) return scrubbedName(name);
  const remedy = "Set scrub.invalid.names=true to replace the other characters";
  throw new DataError(`${quoted(name)} is not an Avro name, which has only letters, digits and _. ${remedy}`);
}
