// test: the size of the built pages, and what the browser and the brokers may load of the console.
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { parseSync } from "oxc-parser";
import { expect, it } from "vitest";
import { builtPages } from "../../tools/console/built-pages.ts";
import { root } from "../support/tidy/source-tree.ts";

/** The project's files that load with `entry`. Imports of types alone and `import()` do not count. */
function loadedWith(entry: string): string[] {
  const loaded = new Set([entry]);
  for (const path of loaded) {
    if (!/\.tsx?$/.test(path)) continue;
    for (const node of parseSync(path, readFileSync(join(root, path), "utf8")).program.body) {
      if (!("source" in node) || !node.source?.value.startsWith(".")) continue;
      const kind = node.type === "ImportDeclaration" ? node.importKind : node.exportKind;
      if (kind !== "type") loaded.add(join(dirname(path), node.source.value));
    }
  }
  return [...loaded];
}

it("builds pages of at most 700 KB, and 250 KB with gzip", async () => {
  const folder = await builtPages();
  const names = readdirSync(folder);
  expect(names).toEqual(expect.arrayContaining(["index.html", "licenses.txt"]));
  const files = names.map((name) => readFileSync(join(folder, name)));
  expect(files.reduce((sum, file) => sum + file.length, 0)).toBeLessThan(700_000);
  expect(files.reduce((sum, file) => sum + gzipSync(file).length, 0)).toBeLessThan(250_000);
});

it("gives the browser only types from the server", () => {
  const loaded = loadedWith("tools/console/pages/main.tsx");
  expect(loaded).toContain("tools/console/pages/shell/menu.ts");
  // A clone rebuilds the pages only after a change in these places.
  const watched = /^(tools\/console\/(pages|commands)\/|base\/(formats\/)?[^/]+$)/;
  expect(loaded.filter((path) => !watched.test(path))).toEqual([]);
});

it.each(["tools/cli/main.ts", "tools/cli/node/start.ts", "tools/cli/launch/dev.ts", "services/start.ts"])(
  "loads nothing of the console with %s",
  (entry) => {
    expect(loadedWith(entry).filter((path) => path.startsWith("tools/console/"))).toEqual([]);
  },
);
