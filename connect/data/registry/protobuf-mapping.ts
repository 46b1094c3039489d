// core: converts between Connect's data and Protobuf records.
import { protobufFormat } from "../../../registry/formats/protobuf/protobuf-format.ts";
import { ProtobufSchema } from "../../../registry/formats/protobuf/protobuf-schema.ts";
import { readFields, writeFields } from "../../../registry/formats/protobuf/wire.ts";
import { DataError } from "../../errors.ts";
import { fromProtobuf } from "./from-protobuf.ts";
import type { ProtobufOptions } from "./protobuf-options.ts";
import type { Encode, SchemaMapping } from "./schema-mapping.ts";
import { toProtobufSchema } from "./to-protobuf-schema.ts";
import { toMessage } from "./to-protobuf-value.ts";

export function protobufMapping(options: ProtobufOptions): SchemaMapping {
  return {
    format: protobufFormat,
    writer(schema) {
      const text = { type: "PROTOBUF", text: toProtobufSchema(schema, options), imports: [] } as const;
      const own = new ProtobufSchema(text, true);
      const encoder = (target: ProtobufSchema): Encode => {
        const name = target.indexesOf(own.name!) === null ? target.name : own.name;
        if (name === null) throw new DataError("the schema has no message");
        const prefix = target.prefixOf(name);
        const convert = toMessage(schema, target.message(name), options);
        return (value) => Buffer.concat([prefix, writeFields(convert(value))]);
      };
      return {
        schema: text,
        name: own.name,
        encode: encoder(own),
        encoderFor: (registered) => encoder(new ProtobufSchema(registered, false)),
        following(earlier) {
          const old = new ProtobufSchema(earlier, false).registry().getMessage(own.name!);
          return { ...text, text: toProtobufSchema(schema, options, old) };
        },
      };
    },
    reader(text) {
      const schema = new ProtobufSchema(text, false);
      const byName = new Map<string, ReturnType<typeof fromProtobuf>>();
      return {
        name: schema.name,
        decode(payload) {
          const { name, body } = schema.split(payload);
          const type = schema.message(name);
          if (!byName.has(name)) byName.set(name, fromProtobuf(type, options));
          return byName.get(name)!(readFields(type, body));
        },
      };
    },
  };
}
