// test: the packed package is complete, and its types resolve.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type PackageFolder, pack, root } from "./installed-project.ts";

let packed: PackageFolder;

beforeAll(() => {
  packed = pack();
}, 300_000);

afterAll(() => packed?.remove());

it.each([
  ["publint", ["--strict"]],
  // attw does not know "module-sync", and so believes that `require` gets CommonJS with the types of ESM.
  ["attw", ["--profile", "esm-only", "--ignore-rules", "false-esm"]],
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
