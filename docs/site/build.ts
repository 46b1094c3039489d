// Stages the pages, builds and checks the site, and serves it.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { preview } from "vite";
import { build } from "vitepress";
import { deadLinks } from "./dead-links.ts";
import { sidebarOf } from "./navigation.ts";
import { readPages, stagePages } from "./pages.ts";
import { output, root, site, staging } from "./paths.ts";
import { stageReference } from "./reference.ts";

export async function buildSite(base: string): Promise<void> {
  const pages = readPages();
  const manual = sidebarOf(pages);
  for (const folder of [staging, output]) rmSync(folder, { recursive: true, force: true });
  stagePages(pages);
  cpSync(join(root, "tools/console/pages/shell/logo.svg"), join(staging, "public/logo.svg"));
  cpSync(join(root, "node_modules/kafkajs/LICENSE"), join(staging, "public/kafkajs-license.txt"));
  const sidebar = { "/": manual, ...(await stageReference()) };
  // VitePress takes its configuration only from .vitepress/config.ts, which reads this file.
  writeFileSync(join(staging, "site.json"), JSON.stringify({ base, sidebar }));
  await build(site);
  const dead = deadLinks(readOutput(), base);
  if (dead.length > 0) throw new Error(`Fix these links in the pages' Markdown:\n${dead.join("\n")}`);
}

function readOutput(): Map<string, string> {
  return new Map(
    readdirSync(output, { recursive: true, encoding: "utf8" }).map((path) => [
      path.replaceAll("\\", "/"),
      path.endsWith(".html") ? readFileSync(join(output, path), "utf8") : "",
    ]),
  );
}

/** Returns the URL. Unlike VitePress's server, Vite's can listen on loopback only, and finds a free port. */
export async function serveSite(base: string): Promise<string> {
  const server = await preview({ root: site, base, appType: "mpa", preview: { host: "127.0.0.1" } });
  return server.resolvedUrls!.local[0]!;
}
