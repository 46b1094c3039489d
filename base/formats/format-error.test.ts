// test: a format error names its option, and each caller spells it.
import { expect, test } from "vitest";
import { errorInFile, InputError, messageWith } from "./format-error.ts";

test("the hint survives the file's name and takes the caller's spelling", () => {
  const hint = { purpose: "to read it", option: "format", value: "text" } as const;
  const error = errorInFile("a.json", new InputError(3, 'not JSON: "--format x"', hint));
  const problem = 'a.json, line 3: not JSON: "--format x"';
  expect(error.message).toBe(`${problem}; to read it, use --format text`);
  expect(messageWith((option, value) => `${option}=${value}`, error)).toBe(
    `${problem}; to read it, use format=text`,
  );
  expect(messageWith(() => null, error)).toBe(problem);
});
