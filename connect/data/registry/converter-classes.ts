// core: Confluent's three converter classes. The code that converts is loaded on first use.
import { ConfigError } from "../../errors.ts";
import { flag, oneOf, unset, unsupported } from "../../options.ts";
import type { ConverterType } from "../converter.ts";
import { avroOptions } from "./avro-options.ts";
import { protobufOptions } from "./protobuf-options.ts";
import { registryConverter } from "./registry-converter.ts";

export const jsonSchemaOptions = {
  "decimal.format": oneOf("How to write decimals. Both forms are read.", ["BASE64", "NUMERIC"], "BASE64"),
  "object.additional.properties": flag("Allow other properties in the objects of structs.", true),
  "use.optional.for.nonrequired": flag("Read properties that are not required as optional fields.", false),
  "undeclared.properties": unset(
    oneOf(
      "For a property that the schema lacks: fail or drop instead of a flag. keep ignores the schema.",
      ["fail", "drop", "keep"],
      "fail",
    ),
  ),
  "json.fail.invalid.schema": flag("Validate each record against its schema. Requires ajv.", false),
  "generalized.sum.type.support": unsupported("Unions are io.confluent.connect.json.OneOf.", "false"),
  "flatten.singleton.unions": unsupported("A union of one type is read as that type.", "true"),
  "ignore.modern.dialects": unsupported("Drafts 2019-09 and 2020-12 are read as such.", "false"),
  "json.fail.unknown.properties": unsupported("It configures Java's classes.", "true"),
  "json.write.dates.iso8601": unsupported("Dates are written as numbers.", "false"),
  "json.oneof.for.nullables": unsupported("An optional field is a oneOf with null.", "true"),
  "json.indent.output": unsupported("JSON is written without white space.", "false"),
};

const avro = registryConverter({
  className: "io.confluent.connect.avro.AvroConverter",
  type: "AVRO",
  options: avroOptions,
  load: (given) => import("./avro-mapping.ts").then(({ avroMapping }) => avroMapping(given)),
});

const jsonSchema = registryConverter({
  className: "io.confluent.connect.json.JsonSchemaConverter",
  type: "JSON",
  options: jsonSchemaOptions,
  load: (given) =>
    Promise.all([
      import("./json-schema-mapping.ts"),
      given["json.fail.invalid.schema"] ? import("./ajv-validation.ts").then((ajv) => ajv.loadAjv()) : null,
    ]).then(([{ jsonSchemaMapping }, validation]) => jsonSchemaMapping(given, validation)),
});

const protobuf = registryConverter({
  className: "io.confluent.connect.protobuf.ProtobufConverter",
  type: "PROTOBUF",
  options: protobufOptions,
  check(given) {
    if (!given["optional.for.nullables"] || !given["wrapper.for.nullables"]) return;
    const message = "wrapper.for.nullables cannot be used with optional.for.nullables";
    throw new ConfigError(message, "wrapper.for.nullables");
  },
  load: (given) => import("./protobuf-mapping.ts").then(({ protobufMapping }) => protobufMapping(given)),
});

export const registryConverters: readonly [string, ConverterType][] = [avro, jsonSchema, protobuf];
