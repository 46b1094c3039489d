// test: a record survives its line of JSON, and a damaged line is refused.
import fc from "fast-check";
import { expect, test } from "vitest";
import { contentOfLine, recordLine } from "./record-line.ts";

test("any record is read back with the same bytes", () => {
  const text = fc.string({ unit: "binary" }).map((one) => Buffer.from(`\uFEFF${one}`));
  const part = fc.option(
    fc.oneof(
      text,
      fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    ),
  );
  const headers = fc.array(fc.record({ key: fc.constantFrom("a", "__proto__", ""), value: part }), {
    maxLength: 3,
  });
  fc.assert(
    fc.property(fc.record({ key: part, value: part, headers }), (content) => {
      const line = JSON.stringify(recordLine("t", 0, { ...content, offset: 0, timestamp: 0 }));
      expect(contentOfLine(JSON.parse(line))).toEqual(content);
    }),
    { numRuns: 40 },
  );
});

test.for([
  [{}, "value should be text or null"],
  [{ value: { id: 1 } }, "value should be text or null"],
  [{ value: "\ud800" }, "value should be text or null"],
  [{ value: "a!b=", valueEncoding: "base64" }, "value is not valid base64"],
  [{ value: "", vaule: "" }, 'a record has no field "vaule"'],
  [{ value: "", headers: { a: "b" } }, "headers should be a list"],
] as const)("refuses %j", ([line, message]) => {
  expect(() => contentOfLine(line)).toThrow(message);
});
