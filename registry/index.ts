// entry: `import { avro } from "ottla/schemas"`: codecs whose schemas are kept in a schema registry.
export type { SchemaCodecOptions } from "./codecs/schema-codec.ts";
