// test: every relative link and anchor in the Markdown files resolves, every page that the source mentions
// exists, and every page of the manual can be reached from its index.
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { root } from "../package/installed-project.ts";
import { type Page, proseOf, readPages } from "./pages.ts";

const folders = "base,bin,client,cluster,connect,data,deploy,docs,examples,proto,scripts,services,";
const allFolders = `{${folders}streams,test,testing,tools}`;
const pages = new Map(readPages(`{*.md,${allFolders}/**/*.md}`).map((page) => [page.path, page]));

interface Link {
  /** The file and line that it is written in. */
  readonly place: string;
  /** Relative to the repository's root. */
  readonly path: string;
  readonly anchor: string | undefined;
}

function placeOf(path: string, text: string, index: number): string {
  return `${path}:${text.slice(0, index).split("\n").length}`;
}

function linksOf(page: Page): Link[] {
  const prose = proseOf(page).replace(/`[^`\n]*`/g, "code");
  const found = prose.matchAll(/(?:\]\(|^\[[^\]]+\]: +|(?:src|href)=")([^\s)"]+)/gm);
  return [...found]
    .filter(([, target]) => !/^[a-z]+:/.test(target!))
    .map(({ 1: target, index }) => {
      const [path, anchor] = target!.split("#");
      const place = placeOf(page.path, prose, index);
      return { place, path: path === "" ? page.path : join(dirname(page.path), path!), anchor };
    });
}

/** The anchors that GitHub gives to the page's headings. */
function anchorsOf(page: Page): Set<string> {
  const anchors = new Set<string>();
  for (const [, heading] of proseOf(page).matchAll(/^#+ (.*)$/gm)) {
    const slug = heading!
      .replace(/\]\([^)]*\)/g, "")
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-");
    let anchor = slug;
    for (let count = 1; anchors.has(anchor); count++) anchor = `${slug}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}

function problemsOf({ place, path, anchor }: Link): string[] {
  if (!existsSync(join(root, path))) return [`${place}: ${path} does not exist`];
  const page = pages.get(path);
  if (anchor === undefined || page === undefined || anchorsOf(page).has(anchor)) return [];
  return [`${place}: ${path} has no heading #${anchor}`];
}

/** Paths of pages in comments, messages, deploy files and prose. */
function mentionsIn(path: string): Link[] {
  const text = readFileSync(join(root, path), "utf8");
  return [...text.matchAll(/(?<![\w-]|\w\/)(docs\/[\w/-]+\.(?:md|svg))(?:#([\w-]+))?/g)].map((match) => ({
    place: placeOf(path, text, match.index),
    path: match[1]!,
    anchor: match[2],
  }));
}

describe("the manual", () => {
  it("has no broken link or anchor", () => {
    const links = [...pages.values()].flatMap(linksOf);
    expect(links.length).toBeGreaterThan(200);
    expect(links.flatMap(problemsOf)).toEqual([]);
  });

  it("has every page that source and deploy files mention", () => {
    const files = globSync([`${allFolders}/**/*.{ts,js,mjs,sh,proto,txt,md}`, "deploy/**", "*.md"], {
      cwd: root,
      exclude: ["**/node_modules/**", "docs/site/dist"],
      withFileTypes: true,
    });
    const mentions = files
      .filter((file) => file.isFile())
      .flatMap((file) => mentionsIn(relative(root, resolve(root, file.parentPath, file.name))));
    expect(mentions.length).toBeGreaterThan(20);
    expect(mentions.flatMap(problemsOf)).toEqual([]);
  });

  it("has no page that cannot be reached from the index", () => {
    const reached = new Set(["docs/index.md"]);
    for (const path of reached) {
      const page = path.startsWith("docs/") ? pages.get(path) : undefined;
      for (const link of page === undefined ? [] : linksOf(page)) reached.add(link.path);
    }
    expect([...pages.keys()].filter((path) => path.startsWith("docs/") && !reached.has(path))).toEqual([]);
  });
});
