// The topic that a subject is named after, by TopicNameStrategy or TopicRecordNameStrategy.
import type { SchemaType } from "../../../../proto/schemas/types.ts";

interface Named {
  readonly subject: string;
  readonly type: SchemaType;
  readonly text: string;
}

/** Null unless the name ends in `-key`, `-value` or the name of its own record. The topic may not exist. */
export function topicOf(schema: Named): string | null {
  const { subject } = schema;
  const endings = ["key", "value"];
  const ending = endings.find((one) => subject.endsWith(`-${one}`)) ?? recordEnding(schema);
  return ending === null ? null : subject.slice(0, -ending.length - 1);
}

function recordEnding({ subject, type, text }: Named): string | null {
  if (!subject.includes("-")) return null;
  if (type !== "PROTOBUF") {
    const name = recordName(type, text);
    return name !== null && subject.endsWith(`-${name}`) ? name : null;
  }
  const ending = subject.slice(subject.lastIndexOf("-") + 1);
  const inPackage = /^\s?package\s+([\w.]+)/m.exec(text)?.[1];
  const prefix = inPackage === undefined ? "" : `${inPackage}.`;
  const messages = new Set(Array.from(text.matchAll(/\bmessage\s+(\w+)/g), ([, name]) => name));
  const path = ending.slice(prefix.length).split(".");
  return ending.startsWith(prefix) && path.every((name) => messages.has(name)) ? ending : null;
}

function recordName(type: SchemaType, text: string): string | null {
  try {
    const { title, name, namespace } = JSON.parse(text);
    const own: unknown = type === "JSON" ? title : name;
    if (typeof own !== "string") return null;
    return type === "AVRO" && namespace && !own.includes(".") ? `${namespace}.${own}` : own;
  } catch {
    return null;
  }
}
