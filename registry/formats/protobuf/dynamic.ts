// core: reads and writes Protobuf records whose schema is known only at run time. JSON is Protobuf's own
// mapping, with the field names of the .proto file.
import type { DescField, DescMessage, JsonValue } from "@bufbuild/protobuf";
import type { DynamicFormat, DynamicSchema } from "../dynamic-format.ts";
import { checkValue } from "./check-value.ts";
import { library } from "./library.ts";
import { ProtobufSchema } from "./protobuf-schema.ts";
import { checkPayload, defaultOf, type Fields, hasPresence, ProtobufDataError, readFields } from "./wire.ts";

/** The library prepares a type by recursion through all the types that it uses, and needs stack for that. */
const usedTypesMax = 1_000;

export const dynamicProtobuf: DynamicFormat = {
  open(text): DynamicSchema {
    const schema = new ProtobufSchema(text, false);
    const registry = schema.registry();
    const { runtime } = library();
    const usable = new WeakSet<DescMessage>();
    const forLibrary = (name: string): DescMessage => {
      const type = schema.message(name);
      if (!usable.has(type)) usable.add(checkedForLibrary(type));
      return type;
    };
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
        const type = forLibrary(name);
        checkPayload(type, body);
        const options = { registry, useProtoFieldName: true, alwaysEmitImplicit: true };
        return JSON.stringify(runtime.toJson(type, runtime.fromBinary(type, body), options), withSignedZero);
      },
      fromJson(json, name = schema.name ?? undefined) {
        if (name === undefined) throw new ProtobufDataError("the schema has no message");
        const prefix = schema.prefixOf(name);
        const type = forLibrary(name);
        const message = runtime.fromJson(type, exactJson(json), { registry });
        checkValue(type, message);
        return Buffer.concat([prefix, runtime.toBinary(type, message)]);
      },
    };
  },
};

/** `JSON.stringify` alone writes -0 as 0. */
function withSignedZero(_key: string, value: unknown): unknown {
  return Object.is(value, -0)
    ? (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON("-0.0")
    : value;
}

/** Integers beyond 2^53 become strings, which the mapping accepts for every number. */
function exactJson(json: string): JsonValue {
  return JSON.parse(json, (_key: string, value: unknown, context?: { source?: string }) => {
    const isRounded = typeof value === "number" && !Number.isSafeInteger(value);
    return isRounded && /^-?\d+$/.test(context?.source ?? "") ? context!.source : value;
  });
}

function checkedForLibrary(root: DescMessage): DescMessage {
  const used = new Set([root]);
  for (const type of used) {
    if (used.size > usedTypesMax) {
      throw new ProtobufDataError(`${root.typeName} uses more than ${usedTypesMax} message types`);
    }
    if (new Set(type.members.map(({ localName }) => localName)).size < type.members.length) {
      throw new ProtobufDataError(`two fields of ${type.typeName} have the same name in camel case`);
    }
    for (const { message } of type.fields) if (message !== undefined) used.add(message);
  }
  return root;
}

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
