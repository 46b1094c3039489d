// test: programs and scripts that were written against a release work with the packed package. record.ts
// records a release; test/upgrade tests its stored data.
import { mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { InstalledProject, type PackageFolder, pack } from "../package/installed-project.ts";
import { run } from "../upgrade/earlier-release.ts";
import { commandNames, exportedNames, missingNames } from "./public-names.ts";

const releases = readdirSync(import.meta.dirname, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);
const tools = ["typescript", "@types/node", "vitest", "testcontainers"];

const success = { status: 0, output: "" };

let packed: PackageFolder;

beforeAll(() => {
  packed = pack();
}, 300_000);

afterAll(() => packed?.remove(), 300_000);

describe.each(releases)("the release %s", { timeout: 200_000 }, (release) => {
  const recorded = (file: string): string => readFileSync(join(import.meta.dirname, release, file), "utf8");
  const project = (name: string, files: string | Record<string, string> = {}): InstalledProject =>
    new InstalledProject(packed, { name: join(release, name), files, tools });
  let examples: string;

  beforeAll(() => {
    const folder = mkdtempSync(join(packed.path, "examples-"));
    run("tar", ["-xzf", join(import.meta.dirname, release, "examples.tar.gz"), "-C", folder]);
    examples = join(folder, "examples");
  });

  it("has no export, member or option that the package lacks", () => {
    const missing = missingNames(recorded("exports.txt"), exportedNames(project("exports").path));
    expect(missing).toEqual([]);
  });

  it("has no command or flag that the package lacks", async () => {
    const { commandTree } = await import(
      join(project("commands").path, "node_modules/ottla/dist/cli/main.js")
    );
    expect(missingNames(recorded("commands.txt"), commandNames(await commandTree()))).toEqual([]);
  });

  it.each(["groups", "streams", "testing/vitest"])("has examples in %s that compile", (name) => {
    const typed = project(`compile/${name}`, join(examples, name));
    expect(typed.node("node_modules/typescript/bin/tsc", "--noEmit")).toEqual(success);
  });

  it.each([
    ["groups", ["--test"]],
    ["streams", ["--test"]],
    ["testing/node-test", ["--test"]],
    ["testing/vitest", ["node_modules/vitest/vitest.mjs", "run"]],
  ])("has examples in %s that pass their tests", (name, args) => {
    const { status, output } = project(`run/${name}`, join(examples, name)).node(...args);
    expect(status, output).toBe(0);
    expect(output).toMatch(/pass [1-9]|Tests +[1-9]\d* passed/);
  });
});

it("notices a name that is missing", () => {
  const names = new Map([["ottla Producer", ["(value)", "send"]]]);
  const recorded = "ottla Producer: (value) flush send\nottla Consumer: (value)\n";
  expect(missingNames(recorded, names)).toEqual(["ottla Producer: flush", "ottla Consumer"]);
});
