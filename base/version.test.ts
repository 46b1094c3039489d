// test: every file that states the version agrees with the code.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { version } from "./version.ts";

const root = join(import.meta.dirname, "..");
const examples = globSync(["examples/*/package.json", "examples/*/*/package.json"], { cwd: root });

it.each([
  ["package.json", `"version": "${version}"`],
  ["client/package/package.json", `"version": "${version}"`],
  ["deploy/Dockerfile", `ARG VERSION=${version}\n`],
  ["deploy/helm/ottla/Chart.yaml", `\nversion: ${version}\nappVersion: ${version}\n`],
  ...examples.map((file) => [file, `"ottla": "^${version}"`]),
])("%s has the current version", (file, text) => {
  expect(readFileSync(join(root, file!), "utf8")).toContain(text);
});

it("ottla-client depends on the same versions as ottla", () => {
  const read = (folder: string) => JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8"));
  const { dependencies, optionalDependencies } = read("client/package");
  expect(read(".").dependencies).toMatchObject({ ...dependencies, ...optionalDependencies });
});
