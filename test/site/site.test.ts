// test: builds the manual's site under a base path, and reads it in Chromium.
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type ConsoleTab, missingChromium, openConsole } from "../console/browser.ts";
import { readPages } from "../manual/pages.ts";
import { must, root } from "../package/installed-project.ts";
import { skipWhen } from "../parts/missing.ts";
import { until } from "../support/until.ts";

const manual = readPages("docs/**/*.md").map(({ path }) =>
  path
    .slice("docs/".length)
    .replace(/\.md$/, ".html")
    .replace(/index\.html$/, ""),
);
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
let server: ChildProcess | undefined;
let url: string;

beforeAll(async () => {
  const child = spawn(process.execPath, ["docs/site/main.ts", "--base", "manual", "--serve"], { cwd: root });
  server = child;
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
  const address = (): string | undefined => {
    if (child.exitCode !== null) throw new Error(`the build failed:\n${output}`);
    return /Serving it at (\S+)\n/.exec(output)?.[1];
  };
  url = await until("the site is served", address, { timeoutMs: 480_000, state: () => output });
}, 500_000);

afterAll(() => void server?.kill());

/** Runs a module among the site's tools, which the tests cannot import, and returns its output. */
function runInSite(code: string): string {
  return must(process.execPath, ["--input-type=module", "--eval", code], join(root, "docs/site"));
}

describe("the build", () => {
  it("has no type errors", () => {
    expect(must(process.execPath, ["node_modules/typescript/bin/tsc", "-p", "docs/site"], root)).toBe("");
  });

  it("leaves nothing in the package or among the manual's pages", () => {
    const packed = must("npm", ["pack", "--dry-run", "--json", "--ignore-scripts", "--offline"], root);
    expect(packed).toContain("docs/index.md");
    expect(packed).not.toContain("docs/site");
    expect(readPages("docs/site/**/*.md")).toEqual([]);
  });

  it("keeps text as text, and drops comments", () => {
    const text =
      '## 1. A `b.c`\n\n<X> {{ a }} `{{ b }}` {c}\n\n<!-- hidden -->\n\n```ts title="a-1.ts"\n1\n```';
    const html = runInSite(`import { createMarkdownRenderer } from "vitepress";
      import { markdown } from "./markdown.ts";
      console.log((await createMarkdownRenderer(".", markdown)).render(${JSON.stringify(text)}));`);
    expect(html).not.toMatch(/<X|\{\{|hidden|highlighted/);
    for (const part of ['id="1-a-bc"', "&lt;X", "<code>&#123;&#123; b }}", "&#123;c}", ">a-1.ts<"])
      expect(html).toContain(part);
  });

  it("finds dead links and anchors, and images on other hosts", () => {
    const html = '<a id="a" href="/m/#a"><a href="#b"><a href="c.html"><a href="/"><img src="//x.invalid/d">';
    const found = runInSite(`import { deadLinks } from "./dead-links.ts";
      console.log(JSON.stringify(deadLinks(new Map([["index.html", '${html}']]), "/m/")));`);
    expect(JSON.parse(found)).toEqual([
      "index.html: #b has no such anchor",
      "index.html: c.html does not exist",
      "index.html: / does not exist",
      "index.html: //x.invalid/d is on another host",
    ]);
  });
});

/** Follows every link from the front page, and lays out each page's content in the open window. */
const crawl = `(async () => {
  const links = new Set([location.href]), ids = new Map(), faults = [];
  const main = document.querySelector("main"), view = document.documentElement;
  for (const link of links) {
    const [address, anchor] = link.split("#");
    if (!ids.has(address)) {
      const response = await fetch(address);
      if (!response.ok) faults.push(address + " is missing");
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      ids.set(address, [...page.querySelectorAll("[id]")].map(({ id }) => id));
      for (const one of page.querySelectorAll("a[href], img")) {
        const target = new URL(one.getAttribute("href") ?? one.getAttribute("src"), address);
        if (target.origin === location.origin) links.add(target.href);
      }
      main.replaceChildren(...(page.querySelector("main")?.children ?? []));
      await Promise.all([...main.querySelectorAll("img")].map((image) => image.decode()));
      if (view.scrollWidth > view.clientWidth) faults.push(address + " is too wide");
    }
    if (anchor && !ids.get(address).includes(decodeURIComponent(anchor))) faults.push(link + " is dead");
  }
  return { faults, reached: [...ids.keys()] };
})()`;

describe.each([1366, 375])("at %i px", (width) => {
  describe("the site", skipWhen(missingChromium), () => {
    let tab: ConsoleTab;
    let page: Page;
    const failed: string[] = [];

    beforeAll(async () => {
      tab = await openConsole(url);
      page = tab.page;
      page.on("response", (response) => response.status() >= 400 && failed.push(response.url()));
      await page.setViewportSize({ width, height: 820 });
    });

    afterAll(async () => {
      // This throws after a console error or a request to another host.
      await tab[Symbol.asyncDispose]();
      expect(failed).toEqual([]);
    });

    async function open(path: string): Promise<void> {
      await page.goto(url + path);
      await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
    }

    async function follow(within: string, name: string): Promise<void> {
      if (within === "aside" && width < 960) await page.getByRole("button", { name: "Menu" }).click();
      await page.locator(within).getByRole("link", { name, exact: true }).first().click();
      await page.locator("h1", { hasText: name }).waitFor();
    }

    async function savePictures(name: string): Promise<void> {
      const folder = process.env.OTTLA_SCREENSHOTS;
      if (folder === undefined) return;
      for (const colorScheme of ["dark", "light"] as const) {
        await page.emulateMedia({ colorScheme });
        await page.locator(colorScheme === "dark" ? "html.dark" : "html:not(.dark)").waitFor();
        await page.screenshot({ path: join(folder, `site-${name}-${width}-${colorScheme}.png`) });
      }
    }

    it("has every page in its navigation", async () => {
      await open("");
      await savePictures("front");
      const listed = await page.evaluate<string[]>(
        '[...document.querySelectorAll("aside a")].map((a) => a.href)',
      );
      expect(manual.filter((path) => !listed.includes(url + path))).toEqual([]);
      await follow("main", "Streams");
      await follow("aside", "Joins");
      expect(page.url()).toBe(`${url}guide/streams/joins.html`);
      await savePictures("guide");
    });

    it.each([
      ["dead letter", /^guide\/.*dead-letter/],
      ["min.insync.replicas", /^reference\/config.html#min.insync.replicas/],
      ["createTopics", /^api\/ottla\/classes\/Admin.html#createtopics/],
      ["createtopics", /^api\/ottla\/classes\/Admin.html#createtopics/],
      ["ACLs", /^operate\/security\/acls/],
      ["Transactions", /^guide\/transactions/],
      ["COMMIT_FENCED", /^guide\/client-errors.html#COMMIT_FENCED/],
      ["Producer", /^guide\/producer.html|classes\/Producer.html/],
      ["consumer", /^guide\/consumer.html|classes\/Consumer.html/],
      ["getting started", /^tutorial/],
      ["ottla mirror promote", /^reference\/cli\/mirror.html#ottla-mirror-promote/],
      ["--quiet-for", /^reference\/cli\/mirror/],
      ["lingerMs", /^guide\/producer|ProducerOptions/],
    ])("finds %s", async (query, best) => {
      await open("");
      await page.getByRole("button", { name: "Search" }).click();
      await page.locator("#localsearch-input").fill(query);
      const first = page.locator("a.result").first();
      await expect
        .poll(async () => (await first.getAttribute("href"))?.replace("/manual/", ""))
        .toMatch(best);
      await savePictures(`search-${query}`);
      const anchor = (await first.getAttribute("href"))!.split("#")[1];
      await first.click();
      await page.waitForFunction(
        `document.getElementById("${anchor}")?.getBoundingClientRect().top < innerHeight`,
      );
      await savePictures(`found-${query}`);
    });

    it("has a reference for each entry point, without internal members", async () => {
      await open("api/");
      for (const path of Object.keys(manifest.exports).filter((path) => !path.endsWith(".json"))) {
        await follow("aside", `ottla${path.slice(1)}`);
        expect(await page.locator("main td a").count()).toBeGreaterThan(1);
      }
      await open("api/ottla/");
      await follow("main", "Producer");
      const members = (await page.locator("main h3").allTextContents()).join();
      expect(members).toContain("send()");
      expect(members).not.toMatch(/maySend|initProblem|discard/);
      await follow("main", "ProducerOptions");
      expect((await page.locator("main h3").allTextContents()).join()).toContain("lingerMs");
      await savePictures("reference");
    });

    it("has no dead link, and no page that is wider than the window", { timeout: 240_000 }, async () => {
      await open("");
      const { faults, reached } = await page.evaluate<{ faults: string[]; reached: string[] }>(crawl);
      expect(faults).toEqual([]);
      const expected = [...manual, "repository/README.html", "repository/examples/streams/sales.ts.html"];
      expect(expected.filter((path) => !reached.includes(url + path))).toEqual([]);
    });
  });
});
