// Writes proto/kafka/generated/messages.ts, the TypeScript types of all Kafka messages. Run it after
// changing proto/kafka/apis/ or record-schemas.ts; a test fails until then.
//
// Each struct becomes an interface with the fields of all versions. Decoded values have all of them: fields
// that a version lacks have their default.
import { mkdirSync, writeFileSync } from "node:fs";
import { assert } from "../base/assert.ts";
import type { ApiDefinition } from "../proto/kafka/api.ts";
import { apis } from "../proto/kafka/apis.ts";
import { requestHeader, responseHeader } from "../proto/kafka/frames.ts";
import { recordSchemas } from "../proto/kafka/record-schemas.ts";
import type {
  FieldSchema,
  MessageSchema,
  Primitive,
  StructSchema,
  VersionRange,
} from "../proto/kafka/schema.ts";

const primitiveTypes: Readonly<Record<Primitive, string>> = {
  bool: "boolean",
  int8: "number",
  int16: "number",
  uint16: "number",
  int32: "number",
  uint32: "number",
  int64: "number",
  float64: "number",
  string: "string",
  uuid: "Uuid",
  bytes: "Uint8Array",
  records: "Uint8Array",
};

export function allSchemas(): MessageSchema[] {
  const schemas = Object.values<ApiDefinition>(apis).flatMap(({ request, response }) => [request, response]);
  return [...schemas, requestHeader, responseHeader, ...Object.values<MessageSchema>(recordSchemas)];
}

function rangeText(range: VersionRange, whole: VersionRange): string {
  if (range.max >= whole.max) return `${range.min}+`;
  return range.min === range.max ? `${range.min}` : `${range.min}-${range.max}`;
}

function fieldText(message: MessageSchema, field: FieldSchema): string {
  const notes: string[] = [];
  const isInAll = field.versions.min <= message.versions.min && field.versions.max >= message.versions.max;
  if (!isInAll) notes.push(`Versions ${rangeText(field.versions, message.versions)}.`);
  if (field.defaultValue !== undefined && !isInAll) {
    notes.push(`Default ${JSON.stringify(field.defaultValue)}.`);
  }
  const one =
    typeof field.type === "string" ? primitiveTypes[field.type] : `${message.name}${field.type.name}`;
  const type = `${one}${field.isArray ? "[]" : ""}${field.nullable ? " | null" : ""}`;
  const note = notes.length > 0 ? `  /** ${notes.join(" ")} */\n` : "";
  return `${note}  ${field.name}: ${type};\n`;
}

function collectStructs(struct: StructSchema, into: Map<string, StructSchema>): void {
  for (const { type } of struct.fields) {
    if (typeof type === "string") continue;
    const known = into.get(type.name);
    assert(known === undefined || known.fields === type.fields, `two structs named ${type.name}`);
    if (known !== undefined) continue;
    into.set(type.name, type);
    collectStructs(type, into);
  }
}

function messageText(message: MessageSchema): string {
  const structs = new Map<string, StructSchema>();
  collectStructs(message, structs);
  const interfaceText = (name: string, fields: readonly FieldSchema[]): string =>
    `\nexport interface ${name} {\n${fields.map((field) => fieldText(message, field)).join("")}}\n`;
  const inner = [...structs.values()].map(({ name, fields }) =>
    interfaceText(`${message.name}${name}`, fields),
  );
  return interfaceText(message.name, message.fields) + inner.join("");
}

/** Types by name; `defineApi` and `recordSchemas` find the types of their messages there. */
function mapsText(): string {
  const calls = Object.keys(apis).map(
    (name) => `  ${name}: { request: ${name}Request; response: ${name}Response };\n`,
  );
  const records = Object.keys(recordSchemas).map((name) => `  ${name}: ${name};\n`);
  return (
    `\nexport interface ApiMessages {\n${calls.join("")}}\n` +
    `\nexport interface RecordMessages {\n${records.join("")}}\n`
  );
}

export function messageTypes(): string {
  const head =
    "// core: the types of all messages of the Kafka protocol. Written by scripts/generate-kafka-types.ts\n" +
    "// from proto/kafka/apis/ and record-schemas.ts. Change those instead.\n" +
    'import type { Uuid } from "../../../base/uuid.ts";\n';
  return head + allSchemas().map(messageText).join("") + mapsText();
}

if (import.meta.main) {
  const folder = new URL("../proto/kafka/generated/", import.meta.url);
  mkdirSync(folder, { recursive: true });
  writeFileSync(new URL("messages.ts", folder), messageTypes());
}
