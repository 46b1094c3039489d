// test: cuts a release in a copy of the repository, and builds its tag as the workflow does. The tests are
// the steps of one release, so they depend on their order.
import { hash } from "node:crypto";
import { cpSync, existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Component } from "../../scripts/release/sbom.ts";
import { tool } from "../deploy/tools.ts";
import { must, root } from "../package/installed-project.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { bash, scriptOf } from "./workflow-steps.ts";

const helm = tool("helm");
const missing = helm === null ? "helm is missing (bash deploy/ci/helm.sh builds it)" : null;

describe("npm run release", { ...skipWhen(missing), timeout: 600_000 }, () => {
  let folder: ReturnType<typeof temporaryFolder>;
  const at = (...path: string[]): string => join(folder.path, ...path);

  function shell(script: string, expectedStatus = 0): string {
    const { status, output } = bash(script, at("a clone"), {
      PATH: `${dirname(helm!)}:${process.env.PATH}`,
      GITHUB_REF_NAME: "v99.1.0",
      GITHUB_SERVER_URL: "https://example.com",
      GITHUB_REPOSITORY: "owner/ottla",
      REGISTRY: "registry.example.com/owner",
      RUNNER_TEMP: folder.path,
      npm_config_omit_lockfile_registry_resolved: "false",
    });
    expect(status, output).toBe(expectedStatus);
    return output;
  }

  beforeAll(() => {
    folder = temporaryFolder("ottla-release-test-");
    const files = must("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], root);
    for (const file of files.split("\0").filter((file) => file !== "" && existsSync(join(root, file))))
      cpSync(join(root, file), at("a clone", file));
    symlinkSync(join(root, "node_modules"), at("a clone/node_modules"));
    shell("npm run release -- 99.1.0-rc.1 --begin");
    const changelog = at("a clone/CHANGELOG.md");
    writeFileSync(
      changelog,
      readFileSync(changelog, "utf8").replace("Not released yet.", "$&\n\n- A change."),
    );
    shell(
      "git init; git add .; git commit -qm first; git tag v99.1.0-rc.1; git commit --allow-empty -m second",
    );
  }, 120_000);

  afterAll(() => folder?.[Symbol.dispose]());

  it.each([
    ["npm run release -- v99.1.0", "is not a version"],
    ["npm run release -- 99.2.0", "CHANGELOG.md is 99.1, not 99.2"],
    ["npm run release -- 99.1.0-rc.1", "names another commit"],
    ["npm run release -- 99.1.0 --out LICENSE", "name another folder"],
    ["npm run release 99.1.0 --dry-run", "npm took --dry-run"],
    ["PATH=$PWD/node_modules/.bin node scripts/release.ts 99.1.0", "needs git"],
    [scriptOf("release"), "the version is not 99.1.0 in base/version.ts"],
  ])("refuses before it changes anything: %s", (command, message) => {
    expect(shell(command, 1)).toContain(message);
    expect(shell("git status --porcelain")).toBe("");
  });

  it("sets the version everywhere, but delivers nothing if a step fails", () => {
    const output = shell("echo private >data/notes.txt; npm run release -- 99.1.0", 1);
    expect(output).toContain("would contain data/notes.txt");
    expect(readdirSync(at("a clone/.release/99.1.0"))).toEqual([]);
    expect(shell("git grep -lF 99.1.0-rc.1 -- . ':!test/release-script'", 1)).toBe("");
    expect(shell("cat CHANGELOG.md")).toMatch(/## 99\.1\n\nReleased on \d{4}-/);
    expect(shell("cat docs/reference/benchmarks.md")).not.toContain("99.1.0");
    expect(shell("git tag; git rev-list --count HEAD")).toBe("v99.1.0-rc.1\n2\n");
  });

  it("builds the tag, with checksums and the repository's addresses", () => {
    shell("rm data/notes.txt; git commit -am release; git tag v99.1.0");
    shell(scriptOf("addresses"));
    shell(scriptOf("release"));
    expect(shell("cd ../release; sha256sum --check SHA256SUMS").match(/: OK$/gm)).toHaveLength(5);
    for (const name of ["ottla", "ottla-client"])
      expect(JSON.parse(shell(`tar -xOf ../release/${name}-99.1.0.tgz package/package.json`))).toMatchObject({
        version: "99.1.0",
        repository: { url: "git+https://example.com/owner/ottla.git" },
        bugs: { url: "https://example.com/owner/ottla/issues" },
      });
    expect(shell("tar -tf ../release/ottla-99.1.0.tgz")).toContain("package/SECURITY.md");
    const values = shell("helm show values ../release/ottla-chart-99.1.0.tgz");
    expect(values).toContain("repository: registry.example.com/owner/ottla\n");
  });

  it.each([
    ["ottla", ["level", "jose", "bundled:jose", "bundled:node-forge", "bundled:react-dom"], "vitest"],
    ["ottla-client", ["snappy", "bundled:node-forge", "bundled:@bufbuild/protobuf"], "react"],
  ])("describes what is in %s, and nothing of this machine", (name, included, absent) => {
    const text = readFileSync(at("release", `${name}-99.1.0.cdx.json`), "utf8");
    const { metadata, components, dependencies } = JSON.parse(text);
    const content = hash("sha512", readFileSync(at("release", `${name}-99.1.0.tgz`)));
    expect(metadata.component).toMatchObject({ purl: `pkg:npm/${name}@99.1.0`, hashes: [{ content }] });
    const refs = [metadata.component, ...components].map((one: Component) => one["bom-ref"]);
    expect(refs.map((ref) => ref.replace(/@\d.*/, ""))).toEqual(expect.arrayContaining(included));
    expect(components.map((one: Component) => one.name)).not.toContain(absent);
    const linked = new Set(dependencies.flatMap((one: object) => Object.values(one).flat()));
    expect([...linked].sort()).toEqual(refs.sort());
    expect(text).not.toMatch(/:\/\/(?!cyclonedx\.org)|file:|ottla-release-|node_modules/);
  });
});
