// `npm run release` sets the version, then builds and tries the release. It publishes, commits and tags
// nothing. docs/internals/releasing.md describes the whole procedure.
import { accessSync, constants, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Command, Option } from "commander";
import { buildArtifacts } from "./release/artifacts.ts";
import { withDate, withSection } from "./release/changelog.ts";
import { checkPreconditions } from "./release/preconditions.ts";
import { interruption, root } from "./release/programs.ts";
import { isVersion, versionEdits } from "./release/version-places.ts";

interface Options {
  readonly out?: string;
  readonly frozen?: boolean;
  readonly begin?: boolean;
}

function checkInput(version: string): void {
  // Without `--`, npm keeps the flags for itself.
  const taken = ["out", "frozen", "begin", "dry_run"].find((name) => process.env[`npm_config_${name}`]);
  if (taken !== undefined)
    throw new Error(`npm took --${taken.replace("_", "-")}; write npm run release -- VERSION [options]`);
  if (!isVersion(version))
    throw new Error(
      `${JSON.stringify(version)} is not a version such as 1.2.3 or 1.2.3-rc.1 (or alpha, beta)`,
    );
}

function plannedEdits(version: string, { begin, frozen }: Options): Map<string, string> {
  const edits = versionEdits(root, version);
  const refuseIfFrozen = (problem: string): void => {
    if (frozen)
      throw new Error(`${problem}; run "npm run release -- ${version}", commit, and tag that commit`);
  };
  if (edits.size > 0) refuseIfFrozen(`the version is not ${version} in ${[...edits.keys()].join(", ")}`);
  const changelog = readFileSync(join(root, "CHANGELOG.md"), "utf8");
  const today = new Date().toISOString().slice(0, 10);
  const edited = begin ? withSection(changelog, version) : withDate(changelog, version, today);
  if (edited === changelog) return edits;
  refuseIfFrozen(`CHANGELOG.md has no date for ${version}`);
  return edits.set("CHANGELOG.md", edited);
}

function apply(edits: ReadonlyMap<string, string>, version: string): void {
  console.log(edits.size === 0 ? `The version is ${version} already` : `Setting version ${version} in`);
  for (const [path, text] of edits) {
    console.log(`  ${path}`);
    writeFileSync(join(root, path), text);
  }
}

function outputFolder(version: string, given: string | undefined): string {
  // npm runs scripts in the root, but a relative path starts where the command was typed.
  const out = resolve(process.env.INIT_CWD ?? ".", given ?? join(root, ".release", version));
  try {
    mkdirSync(out, { recursive: true });
    accessSync(out, constants.W_OK);
    return out;
  } catch (error) {
    throw new Error(`cannot write to ${out}; name another folder with --out\n${error}`);
  }
}

async function release(version: string, options: Options): Promise<void> {
  checkInput(version);
  const edits = plannedEdits(version, options);
  if (options.begin) {
    apply(edits, version);
    console.log("\nNext, commit this, and describe each change in the first section of CHANGELOG.md.");
    return;
  }
  console.log("Checking the tools and the checkout");
  await checkPreconditions(version);
  const out = outputFolder(version, options.out);
  apply(edits, version);
  const files = await buildArtifacts(version, out).catch((error: Error) => {
    throw new Error(
      `${error.message}\n\nThe version stays set. Fix the cause and run the same command again.`,
    );
  });
  console.log(`\n${[`Wrote to ${out}:`, ...files].join("\n  ")}`);
  if (options.frozen) return;
  console.log(`
Nothing has been committed, tagged or published. Review "git diff", then:
  git commit --all --message "Release ${version}"
  git tag --annotate v${version} --message "Ottla ${version}"
  git push --atomic origin HEAD v${version}    # on GitHub, this publishes the release
docs/internals/releasing.md has the steps after that.`);
}

for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => interruption.abort());
try {
  await new Command("npm run release --")
    .description("Sets the version, then builds and tries the packages and the chart. Publishes nothing.")
    .argument("<version>", "such as 1.2.3 or 1.2.3-rc.1")
    .option("--out <folder>", "where to write the files (default: .release/VERSION)")
    .option("--frozen", "fail instead of changing the version or the changelog, as when building a tag")
    .addOption(
      new Option("--begin", "only set the version, and add its section to the changelog").conflicts([
        "out",
        "frozen",
      ]),
    )
    .showHelpAfterError()
    .action(release)
    .parseAsync();
} catch (error) {
  const interrupted = "interrupted; run the same command to start again";
  console.error(`release: ${interruption.signal.aborted ? interrupted : (error as Error).message}`);
  process.exitCode = 1;
}
