// core: a record of a schema with empty values, as JSON to fill in. It fits the schema's types, though not
// every constraint of a JSON Schema.
import type { DescField, DescMessage } from "@bufbuild/protobuf";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { parseAvro } from "../formats/avro/parse.ts";
import { type AvroType, decimalOf, isDate, timeOf } from "../formats/avro/schema.ts";
import { annotation, resolved, type SchemaNode } from "../formats/json/nodes.ts";
import { readJsonSchema } from "../formats/json/read-schema.ts";
import { type Json, JsonNumber, printJson } from "../formats/json-text.ts";
import { ProtobufSchema } from "../formats/protobuf/protobuf-schema.ts";
import { defaultOf } from "../formats/protobuf/wire.ts";

const zero = new JsonNumber("0");
const epoch = "1970-01-01T00:00:00Z";
/** Beyond these, types are left empty, as is a type within itself. */
const limitsOf = { depth: 12, values: 2_000 };

/** `message` is the full name of a Protobuf message. Throws if the schema is invalid. */
export function jsonTemplate(schema: SchemaText, message?: string): string {
  const template = new Template();
  if (schema.type === "AVRO") return printJson(template.avro(parseAvro(schema).root, []));
  if (schema.type === "JSON") return printJson(template.json(readJsonSchema(schema, false).root, []));
  const file = new ProtobufSchema(schema, false);
  return printJson(template.message(file.message(message ?? file.name ?? ""), []));
}

/** `path` has the types that enclose a value. */
class Template {
  #values = 0;

  #enters(type: object, path: readonly object[]): boolean {
    return ++this.#values < limitsOf.values && path.length < limitsOf.depth && !path.includes(type);
  }

  avro(type: AvroType, path: readonly object[]): Json {
    if (decimalOf(type) !== null) return zero;
    if (isDate(type)) return timeOf(type)!.name === "date" ? epoch.slice(0, 10) : epoch;
    switch (type.kind) {
      case "record": {
        if (!this.#enters(type, path)) return null;
        return new Map(type.fields.map((field) => [field.name, this.avro(field.type, [...path, type])]));
      }
      case "union": {
        const [first] = type.branches;
        return !first || type.branches.some(({ kind }) => kind === "null") ? null : this.avro(first, path);
      }
      case "array":
        return type.items.kind === "record" && this.#enters(type.items, path) && !path.includes(type)
          ? [this.avro(type.items, [...path, type])]
          : [];
      case "map":
        return new Map();
      case "enum":
        return type.symbols[0] ?? "";
      case "fixed":
        return Buffer.alloc(Math.min(type.size, 1_024)).toString("base64");
      case "string":
      case "bytes":
        return "";
      case "boolean":
        return false;
      case "null":
        return null;
      default:
        return zero;
    }
  }

  json(given: SchemaNode, path: readonly object[]): Json {
    const node = resolved(given);
    const listed = node.source.get("enum");
    const named = annotation(given, "default") ?? node.source.get("const");
    if (named !== undefined) return named;
    if (Array.isArray(listed)) return listed[0] ?? null;
    if (!this.#enters(node, path)) return null;
    const inside = [...path, node];
    if (node.kind === "anyOf" || node.kind === "oneOf")
      return node.branches[0] ? this.json(node.branches[0], inside) : null;
    if (node.kind === "allOf") {
      const parts = node.parts.map((part) => this.json(part, inside));
      const objects = parts.filter((part) => part instanceof Map);
      if (objects.length > 0) return new Map(objects.flatMap((part) => [...part]));
      return parts.find((part) => part !== null) ?? null;
    }
    if (node.kind !== "plain") return null;
    if (node.type === "object" || (node.type === null && node.properties.size > 0)) {
      const members = [...node.properties].map(([name, one]) => [name, this.json(one, inside)] as const);
      return new Map(members.filter(([name, value]) => value !== null || node.required.has(name)));
    }
    if (node.type === "integer" || node.type === "number")
      return new JsonNumber(`${node.limits.minimum ?? 0}`);
    return { string: "", boolean: false, array: [], null: null }[node.type ?? "null"];
  }

  message(type: DescMessage, path: readonly object[]): Json {
    // These have JSON forms of their own. Null leaves a field out.
    if (type.typeName.startsWith("google.protobuf."))
      return { Timestamp: epoch, Duration: "0s" }[type.name] ?? null;
    if (!this.#enters(type, path)) return null;
    const fields = type.fields.filter(
      (field) => field.oneof === undefined || field.oneof.fields[0] === field,
    );
    return new Map(fields.map((field) => [field.name, this.#field(field, [...path, type])]));
  }

  #field(field: DescField, path: readonly object[]): Json {
    if (field.fieldKind === "list") return [];
    if (field.fieldKind === "map") return new Map();
    if (field.fieldKind === "message") return this.message(field.message, path);
    if (field.fieldKind === "enum") return field.enum.values[0]!.name;
    const value = defaultOf(field);
    if (typeof value === "boolean" || typeof value === "string") return value;
    return value instanceof Uint8Array ? "" : zero;
  }
}
