// core: reads and writes Protobuf records whose schema is known only at run time.
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import type { DynamicFormat, DynamicSchema } from "../format.ts";
import { protobufFromJson } from "./from-json.ts";
import { ProtobufSchema } from "./protobuf-schema.ts";
import { protobufToJson } from "./to-json.ts";
import { defaultOf, type Fields, hasPresence, ProtobufDataError, readFields } from "./wire.ts";

export const dynamicProtobuf: DynamicFormat = {
  open(text): DynamicSchema {
    const schema = new ProtobufSchema(text, false);
    const registry = schema.registry();
    return {
      messageOf: (payload) => schema.split(payload).name,
      messages: () => schema.messageNames(),
      decode(payload) {
        const { name, body } = schema.split(payload);
        const type = schema.message(name);
        return plainMessage(type, readFields(type, body));
      },
      toJson(payload) {
        const { name, body } = schema.split(payload);
        return protobufToJson(schema.message(name), body, registry);
      },
      fromJson(json, name = schema.name ?? undefined) {
        if (name === undefined) throw new ProtobufDataError("the schema has no message");
        return Buffer.concat([schema.prefixOf(name), protobufFromJson(schema.message(name), json, registry)]);
      },
    };
  },
};

/** A field is left out if it is absent and the encoding can tell. */
function plainMessage(type: DescMessage, fields: Fields): Record<string, unknown> {
  const present = type.fields.filter((field) => fields.has(field) || !hasPresence(field));
  return Object.fromEntries(present.map((field) => [field.name, plainField(field, fields.get(field))]));
}

function plainField(field: DescField, value: unknown): unknown {
  if (field.fieldKind === "list") return ((value ?? []) as unknown[]).map((item) => plainItem(field, item));
  if (field.fieldKind !== "map") return plainItem(field, value ?? defaultOf(field));
  const entries = [...((value ?? []) as Map<unknown, unknown>)];
  return Object.fromEntries(entries.map(([key, item]) => [String(key), plainItem(field, item)]));
}

function plainItem(field: DescField, value: unknown): unknown {
  if (field.message !== undefined) return plainMessage(field.message, value as Fields);
  if (field.enum !== undefined) return field.enum.value[value as number]?.name ?? value;
  if (value instanceof Uint8Array) return Buffer.from(value);
  return typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value;
}
