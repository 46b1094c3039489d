// test: the samples of the README and the guides compile and run with the packed package. Connect's pages
// need databases and other servers, so test/connect/manual runs those.
import { basename, dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { freeFirstPort } from "../../cli/launch/ports.ts";
import { Cluster } from "../../testing/index.ts";
import { InstalledProject, type PackageFolder, pack } from "../package/installed-project.ts";
import { PageRunner } from "./page-runner.ts";
import { type Block, blocksOf, guidePages, type Page, proseOf } from "./pages.ts";

const pages = guidePages();
const tools = ["typescript", "@types/node", "vitest", "testcontainers", "zod"];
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
  let context = "";
  for (const { language, title, mode, line, text } of blocksOf(page)) {
    if (language !== "ts") continue;
    if (mode === "context") context = text;
    const before = mode === "fragment" ? context : "";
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

function isRun({ mode }: Block): boolean {
  return mode === null || mode === "background";
}

describe.each(byPath(pages))("%s", (_path, page) => {
  it("has no code that the tests would overlook", () => {
    expect(proseOf(page), "use a fenced block that starts in the first column").not.toMatch(
      /\n\n {4}\S.*|^ +```.*/m,
    );
    const blocks = blocksOf(page).filter(isRun);
    const lastOutput = blocks.findLastIndex(({ language, title }) => language === "text" && title === null);
    const unobserved = blocks.slice(lastOutput + 1).filter(({ mode }) => mode === "background");
    expect(unobserved, "a background block needs a text block somewhere after it").toEqual([]);
  });
});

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
    (page) => dirname(page.path) !== "docs/guide/connect" && blocksOf(page).some(isRun),
  );

  it.for(byPath(runnable))("in %s run", async ([, page], { expect, onTestFailed }) => {
    const files = { "package.json": '{ "type": "module" }' };
    const project = new InstalledProject(packed, { name: page.path, files, tools });
    // Brokers in this process start faster, but `ottla chaos` needs the processes of `ottla dev`.
    const hasBrokers = !page.text.includes("npx ottla chaos");
    await using cluster = hasBrokers ? await Cluster.start({ brokers: 3 }) : null;
    const bootstrap = cluster?.bootstrap ?? `127.0.0.1:${await freeFirstPort("127.0.0.1", 3)}`;
    const ports = new Map([[9092, Number(/:(\d+)/.exec(bootstrap)![1])]]);
    for (const port of [8080, 8083]) ports.set(port, await freePort());
    const env = {
      KAFKA_BOOTSTRAP: bootstrap,
      OTTLA_CONNECT_URL: `http://127.0.0.1:${ports.get(8083)}`,
    };
    await using runner = new PageRunner(project.path, { ports, env, hasBrokers }, expect);
    onTestFailed(() => void process.stderr.write(`${page.path}:\n${runner.transcript.slice(-6_000)}\n`));
    await runner.follow(blocksOf(page));
  });
});
