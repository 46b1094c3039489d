// Packs the npm packages, and installs each as a user would.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root, run } from "./programs.ts";

/** The folder of each package's manifest. */
export const packageFolders = { ottla: ".", "ottla-client": "client/package" } as const;

/** Builds the package in `folder`, and returns the path of its tarball in `destination`. */
export async function pack(folder: string, destination: string): Promise<string> {
  const cwd = join(root, folder);
  // The scripts do the build. If a user's .npmrc turned them off, npm would pack a stale dist/.
  const flags = ["--json", "--ignore-scripts=false", "--foreground-scripts=false"];
  const output = await run("npm", ["pack", ...flags, "--pack-destination", destination], cwd);
  const { filename, files } = Object.values<{ filename: string; files: { path: string }[] }>(
    JSON.parse(output),
  )[0]!;
  const tracked = new Set((await run("git", ["ls-files", "-z"], cwd)).split("\0"));
  const stray = files.find(({ path }) => !tracked.has(path) && !/^(dist\/|LICENSE$)/.test(path));
  if (stray !== undefined)
    throw new Error(`${filename} would contain ${stray.path}, which git does not track; add or remove it`);
  return join(destination, filename);
}

/** Creates `project` with only this package, so that an undeclared dependency is noticed. */
export async function install(tarball: string, project: string): Promise<void> {
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), '{ "name": "trial", "version": "1.0.0" }');
  // No lockfile pins these dependencies, so they get no chance to run install scripts.
  const flags = ["--ignore-scripts", "--package-lock", "--no-audit", "--no-fund"];
  await run("npm", ["install", ...flags, tarball], project);
}
