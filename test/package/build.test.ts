// test: the packed package is complete, and its types resolve.
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { readTree } from "../support/tidy/source-tree.ts";
import { must, type PackageFolder, pack, root } from "./installed-project.ts";

let packed: PackageFolder;

beforeAll(() => {
  packed = pack();
}, 300_000);

afterAll(() => packed?.remove());

it.each([
  ["publint", ["--strict"]],
  // attw does not know "module-sync", and so believes that `require` gets CommonJS with the types of ESM.
  ["attw", ["--ignore-rules", "false-esm"]],
])("%s finds no problem", { timeout: 300_000 }, (tool, args) => {
  const { status, stdout, stderr } = spawnSync(
    join(root, "node_modules/.bin", tool),
    [packed.tarball, ...args],
    {
      encoding: "utf8",
    },
  );
  expect(status, `${stdout}${stderr}`).toBe(0);
});

it("runs its command from a folder whose name is special in a URL", () => {
  const folder = join(dirname(packed.tarball), `C# a%20b ${process.pid}`);
  mkdirSync(folder);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  must("tar", ["-xzf", packed.tarball], folder);
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  expect(must(process.execPath, ["package/bin/ottla.mjs", "--version"], folder)).toMatch(/^\d+\.\d+/);
});

it("has the changelog, and every source file that is started by its path instead of imported", () => {
  const tree = readTree();
  const imported = new Set(tree.flatMap(({ imports }) => imports));
  const programs = tree
    .map(({ path }) => path)
    .filter(
      (path) => !imported.has(path) && !/^(test|scripts|console\/pages)\/|\.(test|config)\.ts$/.test(path),
    )
    .map((path) => `dist/${path.replace(/\.ts$/, ".js")}`);
  expect(programs).toContain("dist/connect/real/thread-main.js");
  const files = must("tar", ["-tzf", packed.tarball], root).split("\n");
  expect([...programs, "CHANGELOG.md"].filter((file) => !files.includes(`package/${file}`))).toEqual([]);
});
