// test: the manual stays short enough to finish, and names releases by their numbers.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../package/installed-project.ts";
import { readPages } from "./pages.ts";

it("the manual has at most 82,000 words, code included", () => {
  const words = readPages("docs/**/*.md").flatMap(({ text }) => text.match(/\S+/g) ?? []);
  expect(words.length, "cut before you add").toBeLessThanOrEqual(82_000);
});

it("only the upgrade page shows the commits of releases", () => {
  const commits = readdirSync(join(root, "test/releases")).filter((name) => /^[0-9a-f]{7,}$/.test(name));
  const pages = readPages("{README.md,CHANGELOG.md,{docs,examples}/**/*.md}");
  const showing = pages.filter(({ text }) => commits.some((commit) => text.includes(commit.slice(0, 7))));
  expect(showing.map(({ path }) => path)).toEqual(["docs/operate/upgrade.md"]);
});
