// test: installs the package from a clone, like `npm install git+file:///path/to/clone`. npm installs the
// build tools, builds, and packs.
import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it } from "vitest";
import { temporaryFolder } from "../process/running-cluster.ts";
import { expectConsoleIn } from "./console-pages.ts";
import { root } from "./installed-project.ts";

function run(command: string, args: readonly string[], cwd: string): string {
  const done = spawnSync(command, args, { cwd, encoding: "utf8", maxBuffer: 64 * 1024 * 1024 });
  expect(done.status, `${command} ${args.join(" ")}: ${done.stdout}${done.stderr}${done.error ?? ""}`).toBe(
    0,
  );
  return done.stdout;
}

/** Creates a repository with the current files of this tree, committed or not. */
function cloneTo(path: string): void {
  const listed = run("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], root);
  for (const file of listed.split("\0").filter((name) => name !== "" && existsSync(join(root, name)))) {
    mkdirSync(dirname(join(path, file)), { recursive: true });
    copyFileSync(join(root, file), join(path, file));
  }
  const author = ["-c", "user.name=test", "-c", "user.email=test@localhost"];
  run("git", ["init", "--quiet"], path);
  run("git", ["add", "--all"], path);
  run("git", [...author, "commit", "--quiet", "--message", "All"], path);
}

it("can be imported, required and run after an install from git", { timeout: 900_000 }, async () => {
  using folder = temporaryFolder("ottla-git-");
  const clone = join(folder.path, "clone");
  const project = join(folder.path, "project");
  cloneTo(clone);
  mkdirSync(project);
  const files = {
    "package.json": '{ "type": "module" }',
    "main.js": 'import { Producer } from "ottla"; console.log(typeof Producer);',
    "main.cjs": 'const { Cluster } = require("ottla/testing"); console.log(typeof Cluster);',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
  const quietly = ["--prefer-offline", "--no-audit", "--no-fund"];
  run("npm", ["install", ...quietly, `git+${pathToFileURL(clone)}`], project);
  expect(run(process.execPath, ["main.js"], project)).toBe("function\n");
  expect(run(process.execPath, ["main.cjs"], project)).toBe("function\n");
  expect(run(process.execPath, ["node_modules/.bin/ottla", "help"], project)).toContain("ottla dev");
  await expectConsoleIn(project);
});
