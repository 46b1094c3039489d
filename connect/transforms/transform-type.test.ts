// test: what a user's transform returns is written in full, or refused.
import { expect, it } from "vitest";
import { defaultValueConverter } from "../data/default-converters.ts";
import { ConfigError } from "../errors.ts";
import type { ConnectRecord, Transform } from "../record.ts";
import { withSchemaUpdates } from "./transform-type.ts";

const record: ConnectRecord = {
  topic: "t",
  partition: null,
  timestamp: null,
  key: null,
  keySchema: null,
  value: "a",
  valueSchema: { type: "string" },
  headers: [],
};

const run = (result: unknown) => withSchemaUpdates((() => result) as Transform, "mine")(record)!;

it.each([[Promise.resolve(record)], [{ value: 1 }], ["a"], [[record]], [undefined]])(
  "a transform that returns %o is at fault, not the record",
  (result) => {
    expect(() => run(result)).toThrow(ConfigError);
    expect(() => run(result)).toThrow("the transform mine returned");
  },
);

it("a Set and a URL are written, and an Error is refused", () => {
  const written = (item: unknown): string => {
    const { value, valueSchema: schema } = run({ ...record, value: { item } });
    return `${defaultValueConverter().write({ schema, value })}`;
  };
  expect(written(new Set([1]))).toBe('{"item":[1]}');
  expect(written(new URL("http://example.com/"))).toBe('{"item":"http://example.com/"}');
  expect(() => written(new Error("x"))).toThrow("Error cannot be written");
});
