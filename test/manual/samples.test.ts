// test: the samples of the README and the guides compile and run with the packed package. Connect's pages
// and the tutorial need databases and other servers, so test/connect/manual runs those.
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { InstalledProject, type PackageFolder, pack } from "../package/installed-project.ts";
import { followPage, tools } from "./follow-page.ts";
import { blocksOf, contextOf, guidePages, isRun, type Page } from "./pages.ts";

const pages = guidePages();
const compilerOptions = {
  target: "esnext",
  module: "nodenext",
  moduleDetection: "force",
  types: ["node"],
  strict: true,
  erasableSyntaxOnly: true,
  verbatimModuleSyntax: true,
  allowImportingTsExtensions: true,
  skipLibCheck: true,
  noEmit: true,
};

let packed: PackageFolder;

beforeAll(() => {
  packed = pack();
}, 300_000);

afterAll(() => packed?.remove(), 300_000);

/** The page's TypeScript blocks as files, padded so that an error has the line number of the page. */
function typedFiles(page: Page): Record<string, string> {
  const files: Record<string, string> = {};
  const blocks = blocksOf(page);
  for (const block of blocks) {
    const { language, title, mode, line, text } = block;
    if (language !== "ts") continue;
    const before = mode === "context" || title !== null ? "" : contextOf(block, blocks);
    const padding = "\n".repeat(Math.max(0, line - before.split("\n").length + 1));
    const name = title === null ? `line-${line}.ts` : basename(title);
    files[name] = before + padding + text;
  }
  return files;
}

/** For test titles: vitest shortens `$path`, but not `%s`. */
function byPath(some: readonly Page[]): [string, Page][] {
  return some.map((page) => [page.path, page]);
}

describe("the samples", () => {
  it.each(byPath(pages.filter((page) => /^```ts/m.test(page.text))))("in %s compile", (_path, page) => {
    const files = {
      ...typedFiles(page),
      "package.json": '{ "type": "module" }',
      "tsconfig.json": JSON.stringify({ compilerOptions }),
    };
    const project = new InstalledProject(packed, { name: join("types", page.path), files, tools });
    expect(project.node("node_modules/typescript/bin/tsc")).toEqual({ status: 0, output: "" });
  });
});

describe.concurrent("the samples", { timeout: 200_000 }, () => {
  const runnable = pages.filter(
    (page) => !/^docs\/(guide\/connect\/|tutorial)/.test(page.path) && blocksOf(page).some(isRun),
  );

  it.for(byPath(runnable))("in %s run", ([, page], test) => followPage(page, packed, test));
});
