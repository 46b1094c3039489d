// test: the sink recognizes each placeholder that postgres-changes writes, with or without its schema.
import { createHash } from "node:crypto";
import { expect, it } from "vitest";
import { jsonFormText } from "../../../data/json-form.ts";
import { parseJson } from "../../../data/json-text.ts";
import { debezium } from "../../../data/logical-types.ts";
import { Decimal, dateSchema, decimalSchema, type Schema, timestampSchema } from "../../../data/schema.ts";
import { placeholderFor } from "../../postgres-changes/column-rules.ts";
import { placeholderTest } from "./toast-placeholder.ts";

const placeholder = "__debezium_unavailable_value";
const md5 = (bytes: string | Uint8Array): Buffer => createHash("md5").update(bytes).digest();
const isPlaceholder = placeholderTest(placeholder, md5);

const scalars: Schema[] = [
  { type: "string" },
  { type: "bytes" },
  decimalSchema(2),
  debezium.variableScaleDecimal,
];
const items: Schema[] = [{ type: "int32" }, { type: "boolean" }, debezium.uuid, dateSchema, timestampSchema];

it("recognizes the placeholder of each type", () => {
  const arrays = [...scalars, ...items].map((item): Schema => ({ type: "array", items: item }));
  for (const schema of [...scalars, ...arrays, { type: "map" } as const]) {
    const value = placeholderFor(schema, placeholder, { algorithms: [], of: (_name, bytes) => md5(bytes) });
    const json = jsonFormText(value, schema, "numbers");
    expect([isPlaceholder(value), isPlaceholder(parseJson(json))], json).toEqual([true, true]);
  }
});

it("takes no ordinary value for it", () => {
  const values = [
    null,
    "",
    `${placeholder}!`,
    95,
    [],
    [95],
    Array(28).fill(true),
    { scale: 0 },
    new Decimal(1n, 2),
  ];
  expect(values.filter(isPlaceholder)).toEqual([]);
});
