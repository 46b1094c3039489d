// core: the schema languages whose records can be read and written without a schema in the program.
import type { SchemaType } from "../../proto/schemas/types.ts";
import { dynamicAvro } from "./avro/dynamic.ts";
import type { DynamicFormat } from "./format.ts";
import { dynamicJson } from "./json/dynamic.ts";
import { dynamicProtobuf } from "./protobuf/dynamic.ts";

export const dynamicFormats: Readonly<Partial<Record<SchemaType, DynamicFormat>>> = {
  AVRO: dynamicAvro,
  JSON: dynamicJson,
  PROTOBUF: dynamicProtobuf,
};
