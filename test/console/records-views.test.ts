// test: the views of a record change nothing silently.
import fc from "fast-check";
import { expect, test } from "vitest";
import { lineOf, viewsOf } from "../../console/pages/records/views.ts";

const pretty = (text: string): string => viewsOf(Buffer.from(text)).render("json", 1e6).text;

test("JSON is indented as JSON.stringify would, and keeps what parsing would lose", () => {
  fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      expect(pretty(JSON.stringify([value], null, "\t"))).toBe(JSON.stringify([value], null, 2));
    }),
  );
  const odd = '{"2":1.10,"1":9007199254740993,"1":"\\u00e9\\/","e":-0E+2}';
  expect(pretty(odd).replace(/\s/g, "")).toBe(odd);
});

test("a byte order mark stays, and invalid UTF-8 opens as hex", () => {
  expect(viewsOf(Buffer.from("\uFEFF{}")).render("text", 100).text).toBe("\uFEFF{}");
  const binary = viewsOf(Buffer.from([0x61, 0xff]));
  expect(binary).toMatchObject({ names: ["hex", "text"], isUtf8: false });
  expect(binary.render("hex", 100).text).toMatch(/^00000000 {2}61 ff +a\.$/);
});

test("a large or deep value is cut, and a character at the cut does not make a line binary", () => {
  const deep = viewsOf(Buffer.from("[".repeat(2_000) + "]".repeat(2_000)));
  for (const name of deep.names) expect(deep.render(name, 1_000).text.length).toBeLessThan(1_300);
  const bytes = Buffer.from(`a${"é".repeat(500)}`);
  expect(lineOf({ base64: bytes.toString("base64"), size: bytes.length })).toMatchObject({
    isHex: false,
    isCut: true,
  });
});
