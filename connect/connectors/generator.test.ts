// test: the generator.
import { expect, test } from "vitest";
import { toPayload } from "../data/json-payload.ts";
import { tryOut } from "../try-out.ts";
import { generator } from "./generator.ts";

const options = { topic: "t", "max.interval": 0, iterations: 20 };
const generated = async (more: Record<string, unknown> = {}) =>
  (await tryOut(generator, { options: { ...options, ...more } })).records;

test("the generator resumes its sequence from the offset", async () => {
  const first = await tryOut(generator, { options, max: 2 });
  expect(first.offset).toEqual({ next: 2 });
  const rest = await tryOut(generator, { options, offset: { next: 2 } });
  expect([...first.records, ...rest.records]).toEqual(await generated());
});

test("random.seed selects the sequence", async () => {
  const seed = { "random.seed": "-9223372036854775807" };
  expect(await generated(seed)).toEqual(await generated(seed));
  expect(await generated(seed)).not.toEqual(await generated({ "random.seed": 2 }));
});

test("the key is schema.keyfield, or else the record's own symbol", async () => {
  for (const { key, value } of await generated({ "schema.keyfield": "itemid" }))
    expect(value).toMatchObject({ itemid: key });
  for (const { key, value } of await generated({ quickstart: "stock_trades" }))
    expect(value).toMatchObject({ symbol: key });
});

test.each(["orders", "users", "clickstream", "ratings", "stock_trades", "pageviews"])(
  "with schema.generation.enabled, %s have a schema that they fit",
  async (quickstart) => {
    for (const { value, valueSchema } of await generated({ quickstart, "schema.generation.enabled": true })) {
      expect(valueSchema).toMatchObject({ type: "struct", name: quickstart });
      expect(toPayload(valueSchema!, value, { decimals: "NUMERIC", replacesNull: false })).toEqual(value);
    }
  },
);

test("an Avro schema is refused", async () => {
  await expect(generated({ "schema.string": "{}" })).rejects.toThrow("schema.string cannot be honoured");
});
