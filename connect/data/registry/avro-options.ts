// core: the options of AvroConverter, apart from those for the registry.

import { flag, ignored, type OptionsOf, unsupported } from "../../options.ts";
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

export type AvroOptions = OptionsOf<typeof avroSchemaOptions> & NullOption;
