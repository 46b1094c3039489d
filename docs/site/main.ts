// `npm run docs`: builds the manual's site in docs/site/dist.
//
// The pages of docs/, the files that they link to and the API reference are written to a staging folder, from
// which VitePress builds the site. The tools have their own lockfile, so that `npm ci` does not install them.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command, InvalidArgumentError } from "commander";
import { output, root, site } from "./paths.ts";

function parseBase(path: string): string {
  const names = path.split("/").filter((name) => name !== "");
  if (!names.every((name) => /^(?!\.+$)[\w.~-]+$/.test(name)))
    throw new InvalidArgumentError("Expected the path of a URL, such as /ottla/.");
  return ["", ...names, ""].join("/");
}

function run(command: string, cwd: string): void {
  const { status } = spawnSync(command, { cwd, shell: true, stdio: "inherit" });
  if (status !== 0) throw new Error(`"${command}" failed in ${cwd}; see its output above.`);
}

/** Installs only after the lockfile has changed, so later builds work offline. */
function installTools(): void {
  const wanted = readFileSync(join(site, "package-lock.json"), "utf8");
  const installed = join(site, "node_modules/.installed-lock.json");
  if (existsSync(installed) && readFileSync(installed, "utf8") === wanted) return;
  run("npm ci --include=dev --no-audit --no-fund", site);
  writeFileSync(installed, wanted);
}

const { base, serve } = new Command("npm run docs --")
  .description("Builds the manual and the API reference as a static site in docs/site/dist.")
  .option("--base <path>", "the path that the site is published under, such as /ottla/", parseBase, "/")
  .option("--serve", "serve the built site on this machine until Ctrl-C", false)
  .parse()
  .opts<{ base: string; serve: boolean }>();

try {
  installTools();
  console.log("Building the package for its declarations.");
  run("npm run --silent build", root);
  // This module imports the tools, which may not have been installed at startup.
  const { buildSite, serveSite } = await import("./build.ts");
  await buildSite(base);
  console.log(`The site is in ${output}.`);
  console.log(serve ? `Serving it at ${await serveSite(base)}` : "To view it: npm run docs -- --serve");
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
