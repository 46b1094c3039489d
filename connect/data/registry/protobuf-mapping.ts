// core: converts between Connect's data and Protobuf records.
import type { DescMessage } from "@bufbuild/protobuf";
import { protobufFormat } from "../../../registry/formats/protobuf/protobuf-format.ts";
import { ProtobufSchema } from "../../../registry/formats/protobuf/protobuf-schema.ts";
import { readFields, writeFields } from "../../../registry/formats/protobuf/wire.ts";
import { DataError } from "../../errors.ts";
import { fromProtobuf } from "./from-protobuf.ts";
import type { ProtobufOptions } from "./protobuf-options.ts";
import type { Encode, SchemaMapping } from "./schema-mapping.ts";
import { toProtobufSchema } from "./to-protobuf-schema.ts";
import { toMessage } from "./to-protobuf-value.ts";

/** Describes the first field that has another number than before. `type` must not be recursive. */
function movedField(type: DescMessage, earlier: DescMessage): string | null {
  const byName = new Map(earlier.fields.map((field) => [field.name, field]));
  for (const { name, number, message } of type.fields) {
    const old = byName.get(name);
    if (old === undefined) continue;
    if (old.number !== number)
      return `the number of the field ${name} would change from ${old.number} to ${number}`;
    const inner = message && old.message && movedField(message, old.message);
    if (inner) return inner;
  }
  return null;
}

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
        clashWith(earlier) {
          const old = new ProtobufSchema(earlier, false).registry().getMessage(own.name!);
          return old === undefined ? null : movedField(own.message(own.name!), old);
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
