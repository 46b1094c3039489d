// Checks the tools and the checkout, before a release changes anything.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root, run } from "./programs.ts";

const tools = [
  ["git", ["rev-parse", "HEAD"], "a release needs git and a clone of the repository"],
  ["npm", ["sbom", "--help"], "a release needs npm 10.2 or newer"],
  [
    "helm",
    ["version"],
    'a release needs Helm; install it, or: export PATH="$(bash deploy/ci/helm.sh):$PATH"',
  ],
] as const;

export async function checkPreconditions(version: string): Promise<void> {
  for (const [program, args, remedy] of tools)
    await run(program, args).catch((error: Error) => {
      throw new Error(`${remedy}\n${error.message}`);
    });
  const tag = ["tag", "--list", `v${version}`];
  if ((await run("git", tag)) !== (await run("git", [...tag, "--points-at", "HEAD"])))
    throw new Error(`the tag v${version} names another commit; check it out, or choose a higher version`);
  checkInstalled();
}

/** The build bundles whatever is installed, but audits read the lockfile. */
function checkInstalled(): void {
  const read = (path: string) => JSON.parse(readFileSync(join(root, path), "utf8"));
  const locked: Record<string, { version: string; optional?: boolean }> = read("package-lock.json").packages;
  for (const [folder, { version, optional }] of Object.entries(locked)) {
    const manifest = join(folder, "package.json");
    const isRight = existsSync(join(root, manifest)) ? read(manifest).version === version : optional;
    if (folder !== "" && !isRight)
      throw new Error(`${folder} is not at ${version}, the version in package-lock.json; run npm ci`);
  }
}
