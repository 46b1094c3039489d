// test: the text always parses to the object, stays near its size, and mostly changes at its end.
import fc from "fast-check";
import { expect, test } from "vitest";
import { AppendedJson } from "./appended-json.ts";

test("the text has the latest members, and little else", () => {
  const change = fc.tuple(fc.nat(40), fc.option(fc.nat(3), { nil: undefined, freq: 30 }), fc.boolean());
  fc.assert(
    fc.property(fc.array(change, { minLength: 100, maxLength: 200 }), (changes) => {
      const json = new AppendedJson();
      const model: Record<string, object | undefined> = {};
      for (const [id, value, isRead] of changes) {
        const name = `s."${id}`;
        model[name] = value === undefined ? undefined : { value };
        json.set(name, model[name]);
        if (!isRead) continue;
        expect(JSON.parse(json.text)).toEqual(model);
        expect(json.text.length).toBeLessThan(JSON.stringify(model).length * 1.2);
      }
    }),
    { numRuns: 20 },
  );
});

test("a change to the first of many members leaves the text before its end alone", () => {
  const json = new AppendedJson();
  for (let id = 0; id < 100; id++) json.set(`s.${id}`, { id });
  const before = json.text;
  json.set("s.0", { id: 0 });
  expect(json.text).toBe(before);
  json.set("s.0", { id: 1 });
  expect(json.text).toBe(`${before.slice(0, -1)},"s.0":{"id":1}}`);
});
