// core: the schema languages that the registry accepts.
import type { SchemaType } from "../../proto/schemas/types.ts";
import { avroFormat } from "./avro/avro-format.ts";
import type { SchemaFormat } from "./format.ts";
import { jsonFormat } from "./json/json-format.ts";
import { protobufFormat } from "./protobuf/protobuf-format.ts";

export const schemaFormats: Readonly<Partial<Record<SchemaType, SchemaFormat>>> = {
  AVRO: avroFormat,
  JSON: jsonFormat,
  PROTOBUF: protobufFormat,
};
