// test: compiles the tests that make assertions about types. Running them does not check those, and
// `npm run types` covers only the source.
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { temporaryFolder } from "./support/folders.ts";
import { readTree, root } from "./support/tidy/source-tree.ts";

it("the assertions about types hold", { timeout: 300_000 }, () => {
  const files = readTree()
    .filter(({ kind, text }) => kind === "test" && /expectTypeOf[(<]|^\s*\/\/ @ts-expect-/m.test(text))
    .map(({ path }) => join(root, path));
  expect(files).toContain(join(root, "client/run/run-types.test.ts"));
  const folder = temporaryFolder();
  const compilerOptions = { typeRoots: [join(root, "node_modules/@types")] };
  const config = { extends: join(root, "tsconfig.json"), compilerOptions, files, include: [] };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config));
  const tsc = spawnSync(join(root, "node_modules/.bin/tsc"), ["-p", folder], { cwd: root, encoding: "utf8" });
  expect({ status: tsc.status, output: `${tsc.stdout}${tsc.stderr}` }).toEqual({ status: 0, output: "" });
});
