// core: the options of the ProtobufConverter, and the names with which it marks Connect schemas.

import { flag, type OptionsOf, oneOf, unset, unsupported } from "../../options.ts";
import type { Raise } from "../raise.ts";
import type { NullOption } from "./registry-options.ts";

export const protobufOptions = {
  "optional.for.nullables": flag("Keep null by marking optional fields with the keyword optional.", false),
  "wrapper.for.nullables": flag("Keep null with wrapper types such as google.protobuf.StringValue.", false),
  "null.as.empty": flag("Write null as 0, false or empty without a flag (true), or stop (false).", null),
  "submillisecond.times": unset(
    oneOf(
      "For digits beyond the millisecond: fail, truncate or keep them. If unset, truncate and flag.",
      ["fail", "truncate", "keep"],
      "fail",
    ),
  ),
  "wrapper.for.raw.primitives": flag("Read a key or value that is a wrapper type as its content.", true),
  "int.for.enums": flag("Read enums as their numbers instead of their names.", false),
  "scrub.invalid.names": flag("Replace the characters that Protobuf does not allow in names.", false),
  "enhanced.protobuf.schema.support": unsupported("Schemas are named without their package.", "false"),
  "generalized.sum.type.support": unsupported("Oneofs are io.confluent.connect.protobuf.Union.", "false"),
  "generate.index.for.unions": unsupported("The field of a oneof always ends in its index.", "true"),
  "generate.struct.for.nulls": unsupported("An absent message is null.", "false"),
  "flatten.unions": unsupported("A oneof is a struct.", "false"),
  "optional.for.proto2": unsupported("An absent proto2 field is null, or has its declared default.", "true"),
  "connect.meta.data": unsupported("Small integers and scales are always kept in options.", "true"),
  "skip.known.types": unsupported("Built-in imports are never registered.", "true"),
  "reference.subject.name.strategy": unsupported(
    "The converter's schemas need no references.",
    "io.confluent.kafka.serializers.subject.DefaultReferenceSubjectNameStrategy",
  ),
};

export type ProtobufOptions = OptionsOf<typeof protobufOptions> & NullOption & { readonly raise: Raise };

const prefix = "io.confluent.connect.protobuf";
export const tagParameter = `${prefix}.Tag`;
export const typeParameter = `${prefix}.Type`;
export const enumParameter = `${prefix}.Enum`;
export const unionPrefix = `${prefix}.Union.`;
export const precisionParameter = "connect.decimal.precision";
