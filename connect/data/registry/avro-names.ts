// core: the names under which Confluent's AvroConverter keeps Avro's types in Connect schemas.
import { DataError } from "../../errors.ts";
import { quoted } from "../quoted.ts";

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
