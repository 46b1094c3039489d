// test: drives the console in Chromium, and checks what every page must satisfy.
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { AxeBuilder } from "@axe-core/playwright";
import { chromium, type Page } from "playwright-core";

const executablePath =
  process.env.OTTLA_CHROMIUM ??
  (process.env.PATH ?? "")
    .split(delimiter)
    .flatMap((folder) => ["chromium", "chromium-browser", "google-chrome"].map((name) => join(folder, name)))
    .find((path) => existsSync(path));

/** For `skipWhen`. */
export const missingChromium: string | null =
  executablePath === undefined ? "Chromium is not on the PATH; install it, or set OTTLA_CHROMIUM" : null;

export interface ConsoleTab extends AsyncDisposable {
  readonly page: Page;
  /** Opens a view, such as `topic?name=orders`. */
  go(view: string): Promise<void>;
  /** Throws unless the page passes axe in both themes, fits half a laptop screen and works by keyboard. */
  check(): Promise<void>;
  /** Saves NAME.png in the folder that OTTLA_SCREENSHOTS names, if it is set. */
  screenshot(name: string, look?: { isDark?: boolean; isNarrow?: boolean }): Promise<void>;
}

const wide = { width: 1366, height: 820 };
const narrow = { width: 700, height: 820 };

/**
 * `link` is what the console printed. Disposing of the tab throws if a script failed, the content security
 * policy was violated, or a request went to another origin.
 */
export async function openConsole(link: string): Promise<ConsoleTab> {
  const args = ["--disable-gpu", "--disable-quic"];
  const browser = await chromium.launch({ executablePath: executablePath!, args });
  const page = await (await browser.newContext({ viewport: wide, reducedMotion: "reduce" })).newPage();
  page.setDefaultTimeout(45_000);
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(String(error.stack)));
  page.on("console", (message) => {
    const text = message.text();
    if (message.type() === "error" && !text.startsWith("Failed to load resource")) faults.push(text);
  });
  page.on("request", (request) => {
    if (new URL(request.url()).origin !== new URL(link).origin) faults.push(`a request to ${request.url()}`);
  });
  await page.goto(link);
  return {
    page,
    go: async (view) => void (await page.goto(`${link.split("#", 1)[0]}#/${view}`)),
    check: () => check(page),
    async screenshot(name, { isDark = false, isNarrow = false } = {}) {
      const folder = process.env.OTTLA_SCREENSHOTS;
      if (folder === undefined) return;
      await look(page, isDark, isNarrow);
      await page.screenshot({ path: join(folder, `${name}.png`) });
      await look(page, false, false);
    },
    async [Symbol.asyncDispose]() {
      await browser.close();
      if (faults.length > 0) throw new Error(`the browser reported:\n${faults.join("\n")}`);
    },
  };
}

async function look(page: Page, isDark: boolean, isNarrow: boolean): Promise<void> {
  const colorScheme = isDark ? "dark" : "light";
  await page.emulateMedia({ colorScheme });
  await page.setViewportSize(isNarrow ? narrow : wide);
  await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
  await page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
}

async function check(page: Page): Promise<void> {
  const found: string[] = [];
  for (const isDark of [true, false]) {
    // Dark is checked in the narrow window, and light in the wide one.
    await look(page, isDark, isDark);
    const { violations } = await new AxeBuilder({ page }).setLegacyMode().analyze();
    for (const { id, nodes } of violations)
      found.push(`${id}: ${nodes[0]!.html.slice(0, 200)}: ${nodes[0]!.failureSummary}`);
    if (await page.evaluate("document.documentElement.scrollWidth > innerWidth"))
      found.push(`the page is wider than a window of ${page.viewportSize()!.width} pixels`);
  }
  found.push(...(await page.evaluate<string[]>(mouseOnly)));
  if (found.length > 0) throw new Error(`${page.url()}:\n${found.join("\n")}`);
}

/** Lists what looks clickable, but neither can get the focus nor has a control inside or around it. */
const mouseOnly = `{
  const control = ":is(a[href], button, input, select, textarea, summary, [tabindex]):not([tabindex='-1'])";
  [...document.querySelectorAll("main *")]
    .filter((one) => getComputedStyle(one).cursor === "pointer" && !one.closest(".chart"))
    .filter((one) => getComputedStyle(one.parentElement).cursor !== "pointer")
    .filter((one) => !one.closest(control) && !one.querySelector(control))
    .map((one) => "not reachable by keyboard: " + one.outerHTML.slice(0, 200));
}`;
