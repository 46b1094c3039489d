// test: a shown command gives a shell exactly the words that it was built from.
import { execFileSync } from "node:child_process";
import fc from "fast-check";
import { expect, it } from "vitest";
import { testSeed } from "../../../test/parts/seed.ts";
import { argumentsOf, commandText } from "./ottla-command.ts";

const line = { program: ["ottla"], cluster: ["--bootstrap", "a:1"], data: [], connect: [] };

it("quotes any name for bash, without a character that a terminal would act on", () => {
  const nasty = fc.constantFrom(..."'\"\\$`!;|&*? -\n\r\t\u001b\u202e\u2028aé😀");
  const names = fc.sample(fc.string({ unit: nasty }), { seed: testSeed, numRuns: 300 });
  const command = { name: ["group", "delete"], operands: names };
  const text = commandText(command, line);
  expect(text).not.toMatch(/[\p{Cc}\p{Cf}\p{Zl}]/u);
  const words = execFileSync("bash", ["-c", `ottla() { printf '%s\\0' "$@"; }; ${text}`], {
    encoding: "utf8",
  });
  expect(words.split("\0").slice(0, -1)).toEqual(argumentsOf(command, line));
});

it("puts an operand that looks like a flag after --", () => {
  expect(commandText({ name: ["group", "delete"], operands: ["-x"] }, line)).toBe(
    "ottla group delete --bootstrap a:1 -- -x",
  );
});
