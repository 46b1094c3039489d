// test: where the lenient reading of properties differs from Java's. The common syntax is tested with the
// broker's and Connect's configurations.
import { expect, test } from "vitest";
import { parseProperties } from "./properties.ts";

const read = (text: string, isLenient: boolean): string[][] =>
  parseProperties(text, { isLenient }).map(({ name, value }) => [name, value]);

test.each([
  ["a no-break space", "a\u00a0=\u00a01", ["a\u00a0", "\u00a01"], ["a", "1"]],
  ["escaped white space", "a=\\ 1\\n", ["a", " 1\n"], ["a", "1"]],
  ["a backslash at the end of the file", "a=dir\\", ["a", "dir"], ["a", "dir\\"]],
  ["a byte order mark", "\uFEFFa=1", ["a", "1"], ["a", "1"]],
])("Java's and the lenient reading of %s", (_name, text, java, lenient) => {
  expect(read(text, false)).toEqual([java]);
  expect(read(text, true)).toEqual([lenient]);
});
