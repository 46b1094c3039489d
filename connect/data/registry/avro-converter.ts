// core: Confluent's AvroConverter. The code that converts is loaded on first use.
import { avroOptions } from "./avro-options.ts";
import { registryConverter } from "./registry-converter.ts";

export const avroConverter = registryConverter({
  className: "io.confluent.connect.avro.AvroConverter",
  type: "AVRO",
  options: avroOptions,
  load: (given) => import("./avro-mapping.ts").then(({ avroMapping }) => avroMapping(given)),
});
