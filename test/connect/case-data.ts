// test: reads the worked cases of Kafka Connect, and the notation of their records.
import { readFileSync } from "node:fs";
import { expect } from "vitest";
import { JsonConverter } from "../../connect/data/json-converter.ts";
import { schemaFromJson, schemaToJson } from "../../connect/data/json-schema.ts";
import { type Data, Decimal, isObject } from "../../connect/data/schema.ts";
import type { ConnectRecord, Header } from "../../connect/record.ts";

// biome-ignore lint/suspicious/noExplicitAny: each kind of case has its own shape.
export type Case = Readonly<Record<string, any>> & { readonly name: string; readonly kind: string };

const file = new URL("cases.json", import.meta.url);
const all = (JSON.parse(readFileSync(file, "utf8")) as { cases: Case[] }).cases;

export function casesOf(...kinds: readonly string[]): Case[] {
  return all.filter(({ kind }) => kinds.includes(kind));
}

const format = { decimals: "BASE64", replacesNull: true } as const;
const json = new JsonConverter({ ...format, schemas: true });

interface WrittenData {
  readonly schema?: unknown;
  readonly payload?: unknown;
  readonly types?: unknown;
}

/** `{ $date }` and the like, which stand for values that JSON does not have. */
function special(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(special);
  if (!isObject(value)) return value;
  if ("$date" in value) return new Date(value.$date as number);
  if ("$decimal" in value) return Decimal.parse(value.$decimal as string);
  if ("$long" in value) return BigInt(value.$long as string);
  if ("$base64" in value) return Buffer.from(value.$base64 as string, "base64");
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, special(item)]));
}

/** In cases of converters, values stand for themselves. */
export function plainData({ schema = null, payload = null }: WrittenData): Data {
  const read = schemaFromJson(schema, format);
  const value = special(payload);
  const isBytes = read?.type === "bytes" && typeof value === "string";
  return { schema: read, value: isBytes ? Buffer.from(value, "base64") : value };
}

/** In cases of transforms, they are written as the JsonConverter writes them. */
function writtenData({ schema = null, payload = null }: WrittenData): Data {
  const text = JSON.stringify({ schema, payload: special(payload) });
  return json.read(Buffer.from(text));
}

export function recordOf(input: Case): ConnectRecord {
  const key = writtenData(input.key ?? {});
  const value = writtenData(input.value ?? {});
  return {
    topic: input.topic ?? "t",
    partition: input.partition ?? null,
    timestamp: input.timestamp ?? null,
    key: key.value,
    keySchema: key.schema,
    value: value.value,
    valueSchema: value.schema,
    headers: (input.headers ?? []).map((header: WrittenData & { key: string }): Header => {
      return { key: header.key, ...writtenData(header) };
    }),
  };
}

/** As written in the cases. Without a schema a JavaScript number has only two kinds: whole or not. */
export function expectData(found: Data, expected: WrittenData, readsPlain = false): void {
  const { schema, value } = readsPlain ? plainData(expected) : writtenData(expected);
  expect(found.schema && schemaToJson(found.schema, format)).toEqual(schema && schemaToJson(schema, format));
  expect(found.value).toEqual(value);
  expectKinds(found.value, expected.types);
}

function expectKinds(value: unknown, types: unknown): void {
  if (types === undefined) return;
  if (typeof types === "string") {
    if (types.startsWith("int")) expect(Number.isInteger(value) || typeof value === "bigint").toBe(true);
    else expect(typeof value).toBe(types.startsWith("float") ? "number" : types);
    return;
  }
  for (const [name, type] of Object.entries(types as object)) {
    expectKinds((value as Record<string, unknown>)[name], type);
  }
}

/** Whether a text or value fits one with `…`, which stands for anything. */
export function expectLike(found: unknown, expected: unknown): void {
  expect(found).toEqual(matcherOf(expected));
}

function matcherOf(expected: unknown): unknown {
  if (expected === "…") return expect.anything();
  if (typeof expected === "string" && expected.includes("…")) {
    const source = expected.split("…").map(RegExp.escape).join("[\\s\\S]*");
    return expect.stringMatching(new RegExp(`^${source}$`));
  }
  if (Array.isArray(expected)) {
    const items = expected.filter((item) => item !== "…").map(matcherOf);
    return items.length === expected.length ? items : expect.arrayContaining(items);
  }
  if (!isObject(expected)) return expected;
  return Object.fromEntries(Object.entries(expected).map(([key, value]) => [key, matcherOf(value)]));
}
