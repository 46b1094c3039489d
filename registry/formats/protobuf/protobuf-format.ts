// core: Protobuf as a schema language of the registry.
import type { SchemaFormat } from "../format.ts";
import { protobufProblems } from "./compatibility.ts";
import { ProtobufSchema } from "./protobuf-schema.ts";

export const protobufFormat: SchemaFormat<ProtobufSchema> = {
  parse: (schema, { isStrict }) => new ProtobufSchema(schema, isStrict),
  problems: protobufProblems,
};
