// test: `node test/releases/record.ts COMMIT` records a release in a folder beside this file: its examples,
// its exported names, and its commands. Run it once per release, and never edit the result.
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { root } from "../package/installed-project.ts";
import { earlierRelease, run } from "../upgrade/earlier-release.ts";
import { commandNames, exportedNames, formatNames } from "./public-names.ts";

const commit = process.argv[2];
if (commit === undefined) throw new Error("usage: node test/releases/record.ts COMMIT");

using release = earlierRelease(commit);
const tree = dirname(dirname(release.launcher));
const folder = join(import.meta.dirname, commit);
const project = mkdtempSync(join(tmpdir(), "ottla-record-"));
try {
  const installed = join(project, "node_modules/ottla");
  run(process.execPath, [join(tree, "scripts/build.ts")]);
  for (const name of ["dist", "package.json"])
    cpSync(join(tree, name), join(installed, name), { recursive: true });
  symlinkSync(join(root, "node_modules"), join(installed, "node_modules"));
  symlinkSync(join(root, "node_modules/@types"), join(project, "node_modules/@types"));
  const { commandTree } = await import(join(installed, "dist/cli/main.js"));
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "exports.txt"), formatNames(exportedNames(project)));
  writeFileSync(join(folder, "commands.txt"), formatNames(commandNames(await commandTree())));
  // An archive, so that formatters and renames leave the programs as they were released.
  run("git", ["archive", "--output", join(folder, "examples.tar.gz"), commit, "examples"]);
} finally {
  rmSync(project, { recursive: true, force: true });
}
