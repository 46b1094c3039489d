// entry: `import { avro } from "ottla/schemas"`: codecs whose schemas are kept in a schema registry.

export { Decimal } from "../base/decimal.ts";
export { type AvroOptions, avro } from "./codecs/avro.ts";
export type { AvroInput, AvroLongs, AvroValue, TypedAvroSchema } from "./codecs/avro-types.ts";
export { jsonSchema } from "./codecs/json-schema.ts";
export { protobuf } from "./codecs/protobuf.ts";
export { registered } from "./codecs/registered.ts";
export type { SchemaCodecOptions } from "./codecs/schema-codec.ts";
