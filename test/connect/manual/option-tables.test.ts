// test: the generated parts of the Connect pages are up to date.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { generatedPages } from "../../../scripts/generate-connectors-doc.ts";

it.each([...generatedPages()])("%s lists the options that the code declares", (path, text) => {
  const page = readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
  expect(page, "run: node scripts/generate-connectors-doc.ts").toBe(text);
});
