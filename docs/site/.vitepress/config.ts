// The configuration of VitePress. It needs the staging folder, so run it with `npm run docs`.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitepress";
import manifest from "../../../package.json" with { type: "json" };
import { markdown } from "../markdown.ts";
import { output, staging } from "../paths.ts";
import { search } from "../search.ts";

const { base, sidebar } = JSON.parse(readFileSync(join(staging, "site.json"), "utf8"));

export default defineConfig({
  title: "Ottla",
  description: manifest.description,
  base,
  srcDir: staging,
  outDir: output,
  head: [["link", { rel: "icon", href: `${base}logo.svg` }]],
  // Otherwise every page would contain the list of all pages.
  metaChunk: true,
  // dead-links.ts checks them, and also their anchors.
  ignoreDeadLinks: true,
  markdown,
  // The search index is one large chunk, which is loaded with the first search.
  vite: { build: { chunkSizeWarningLimit: 3000 } },
  themeConfig: {
    logo: "/logo.svg",
    nav: [
      { text: "Manual", link: "/", activeMatch: "^/(?!api/)" },
      { text: "API reference", link: "/api/", activeMatch: "^/api/" },
      { text: manifest.version, link: "/repository/CHANGELOG" },
    ],
    sidebar,
    outline: [2, 3],
    search: { provider: "local", options: search },
  },
});
