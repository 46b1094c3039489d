// test: the manual names releases by their numbers.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../package/installed-project.ts";
import { readPages } from "./pages.ts";

it("only the upgrade page shows the commits of releases", () => {
  const commits = readdirSync(join(root, "test/releases")).filter((name) => /^[0-9a-f]{7,}$/.test(name));
  const pages = readPages("{README.md,CHANGELOG.md,{docs,examples}/**/*.md}");
  const showing = pages.filter(({ text }) => commits.some((commit) => text.includes(commit.slice(0, 7))));
  expect(showing.map(({ path }) => path)).toEqual(["docs/operate/upgrade.md"]);
});
