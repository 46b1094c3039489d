// test: the GitHub workflows pass actionlint, and the steps that make decisions make the right ones.
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../package/installed-project.ts";
import { skipWhen } from "../parts/missing.ts";
import { parts } from "../parts/parts.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { lastRelease } from "../upgrade/earlier-release.ts";
import { bash, jobsOf, scriptOf, steps } from "./workflow-steps.ts";

const missing =
  bash("command -v actionlint && command -v shellcheck", root).status === 0
    ? null
    : "actionlint or shellcheck is not on the PATH (bash deploy/ci/actionlint.sh prints a folder with both)";

function outputsOf(
  script: string,
  cwd: string,
  variables: Record<string, string> = {},
): Record<string, string> {
  using folder = temporaryFolder("ottla-step-");
  const file = join(folder.path, "outputs");
  expect(bash(script, cwd, { ...variables, GITHUB_OUTPUT: file })).toEqual({ status: 0, output: "" });
  return Object.fromEntries(
    readFileSync(file, "utf8")
      .trim()
      .split("\n")
      .map((line) => line.split("=")),
  );
}

it("actionlint and ShellCheck find no problem", { ...skipWhen(missing), timeout: 60_000 }, () => {
  expect(bash("actionlint && shellcheck .github/*.sh", root)).toEqual({ status: 0, output: "" });
});

it("no script contains an expression, whose value would run as code", () => {
  expect(steps.filter(({ run }) => run?.includes("${{"))).toEqual([]);
});

it("all-parts.yml runs every part", () => {
  const matrix: string[] = JSON.parse(outputsOf(scriptOf("parts"), root).parts!);
  const ownJobs = steps.flatMap(({ run }) => /^npm run test:full -- (\S+)$/.exec(run ?? "")?.[1] ?? []);
  expect([...matrix, ...ownJobs].sort()).toEqual(parts.map(({ name }) => name).sort());
});

it("a tag publishes nothing before every part has passed", () => {
  const jobs = jobsOf("release.yml");
  const awaitedBy = (name: string): unknown[] => [
    jobs[name]!.uses,
    ...[jobs[name]!.needs ?? []].flat().flatMap(awaitedBy),
  ];
  const publishing = Object.keys(jobs).filter((name) =>
    Object.values(jobs[name]!.permissions!).includes("write"),
  );
  expect(publishing).toContain("npm");
  for (const name of publishing) expect(awaitedBy(name), name).toContain("./.github/workflows/all-parts.yml");
});

it("the workflows name only parts that exist", () => {
  const named = steps.flatMap(
    ({ run }) => /^npm run test:full -- (.+)$/.exec(run ?? "")?.[1]?.split(" ") ?? [],
  );
  expect(parts.map(({ name }) => name)).toEqual(expect.arrayContaining(named));
});

it("the kind cluster gets the release that its test upgrades from", () => {
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  const [, commit] = /EARLIER_COMMIT: (\w+)/.exec(read(".github/workflows/all-parts.yml"))!;
  expect(commit).toBe(lastRelease);
});

it.each([
  ["0.5.0-rc.1", "next", ""],
  ["0.10.0", "latest", "v0.9.0 v0.10.0-rc.1 v0.11.0-rc.1"],
  ["0.9.1", "release-0.9", "v0.10.0"],
])("%s is published as %s", (version, channel, others) => {
  using folder = temporaryFolder("ottla-tags-");
  const tags = `git init -q -b main; git commit -q --allow-empty -m first
    for tag in v${version} ${others}; do git tag $tag; done`;
  const context = {
    GITHUB_REF_NAME: `v${version}`,
    GITHUB_REPOSITORY_OWNER: "Example",
    REGISTRY_HOST: "localhost",
  };
  const outputs = outputsOf(`${tags}\n${scriptOf("names")}`, folder.path, context);
  expect(outputs).toEqual({ version, channel, registry: expect.stringMatching(/\/example$/) });
});

it("a second attempt publishes only the file that npm lacks", () => {
  using folder = temporaryFolder("ottla-publish-");
  for (const name of ["ottla", "ottla-client"]) writeFileSync(join(folder.path, `${name}-1.0.0.tgz`), name);
  const fakeNpm = `npm() { case "$1 $2" in
    "view ottla-client@1.0.0") echo sha512-${hash("sha512", "ottla-client", "base64")} ;;
    view*) return 1 ;;
    *) echo "$*" ;;
  esac; }`;
  const variables = { VERSION: "1.0.0", CHANNEL: "latest", NPM_TOKEN: "" };
  expect(bash(`${fakeNpm}\n${scriptOf("publish")}`, folder.path, variables)).toEqual({
    status: 0,
    output: "publish ./ottla-1.0.0.tgz --tag latest --access public --provenance\n",
  });
});
