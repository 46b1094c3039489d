// test: every file that states the version agrees with the code.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { versionEdits } from "../scripts/release/version-places.ts";
import { version } from "./version.ts";

const root = join(import.meta.dirname, "..");

it("every file that states the version has the current one", () => {
  expect([...versionEdits(root, version).keys()]).toEqual([]);
});

it("ottla-client depends on the same versions as ottla", () => {
  const read = (folder: string) => JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8"));
  const { dependencies, optionalDependencies } = read("client/package");
  expect(read(".").dependencies).toMatchObject({ ...dependencies, ...optionalDependencies });
});
