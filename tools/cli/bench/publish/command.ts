// `npm run bench:publish`: measures Ottla beside Apache Kafka in one run, and writes the tables and charts of
// docs/reference/benchmarks.md. It works only in a clone, and is not part of the package.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Command, Option } from "commander";
import { version } from "../../../../base/version.ts";
import type { System } from "../../../bench/both-systems.ts";
import { checksumLibrary } from "../../../bench/checksum.ts";
import { scratchFolder } from "../../../bench/child.ts";
import { endOnSignals } from "../../../bench/interruption.ts";
import { readAheadKiBOf, thisMachine, touchMemory } from "../../../bench/measure/machine.ts";
import { kafkaVersions } from "../../../bench/systems/apache-kafka.ts";
import { progress } from "../../output/print.ts";
import { benchOf } from "../measure.ts";
import { chosen } from "../options.ts";
import { otherTree } from "../source-tree.ts";
import { ottlaFrom, systemsOf } from "../systems.ts";
import { Everyday } from "./everyday.ts";
import { filesOf, pageName, resultsName } from "./page.ts";
import { type Group, groups, objectionTo, type Results, sections, today, without } from "./results.ts";
import { Run, secondsSince } from "./run.ts";
import { measurements } from "./sections.ts";

interface PublishOptions extends Partial<Record<Group, boolean>> {
  only?: string;
  againstCommit?: string;
  quick?: boolean;
  from?: string;
  data: string;
  build: boolean;
}

const root = join(import.meta.dirname, "../../../..");
const reference = join(root, "docs/reference");
const readPage = (): string => readFileSync(join(reference, pageName), "utf8");
const readResults = (file: string): Results => JSON.parse(readFileSync(file, "utf8"));

async function emptyResults(data: string): Promise<Results> {
  return {
    date: today(),
    isPartial: true,
    machine: thisMachine(),
    readAheadKiB: readAheadKiBOf(data),
    versions: {
      ottla: version,
      ...(await kafkaVersions()),
      checksum: checksumLibrary(),
    },
    seconds: {},
    failed: {},
    repeated: [],
    warmUps: [],
    figures: {},
  };
}

function buildTree(tree: string): void {
  execFileSync(process.execPath, [join(tree, "scripts/build.ts")], { cwd: tree, stdio: "inherit" });
}

/** Its label is its version. */
async function earlierRelease(
  name: string,
  scratch: string,
  { build, data }: PublishOptions,
): Promise<System> {
  const { launcher } = await otherTree(name, scratch);
  const tree = dirname(dirname(launcher));
  if (build || !existsSync(join(tree, "dist"))) buildTree(tree);
  const label: string = JSON.parse(readFileSync(join(tree, "package.json"), "utf8")).version;
  return { name: "ottla", label, start: ottlaFrom({ built: true, data }, launcher), warmupMs: 0 };
}

/** Saves the results in `draft` after each section. */
async function measure(options: PublishOptions, draft: string): Promise<Results> {
  const { only, quick = false, data, build, againstCommit } = options;
  const alone = (Object.keys(groups) as Group[]).filter((group) => options[group]);
  const complete = alone.length === 0 ? sections : alone.flatMap((group) => groups[group]);
  const wanted = chosen(only, complete, "--only");
  const beganMs = performance.now();
  const say = (text: string): void => progress(`${(secondsSince(beganMs) / 60).toFixed(1)} min  ${text}`);
  endOnSignals();
  // Each cluster and each temporary folder has an exit handler.
  process.setMaxListeners(30);
  const results =
    alone.length === 0
      ? await emptyResults(data)
      : alone.reduce(without, readResults(join(reference, resultsName)));
  // A page without its markers is refused now, and not after the run.
  filesOf(results, readPage());
  if (build) buildTree(root);
  using scratch = scratchFolder(data, "ottla-earlier-");
  const earlier =
    againstCommit === undefined ? null : await earlierRelease(againstCommit, scratch.path, options);
  // The first access to memory is slow on a new virtual machine, which would count against the first system.
  if (!quick) await touchMemory();
  if (alone.length === 0) results.earlier = earlier?.label;
  const bench = benchOf(
    quick ? { pairs: 1, seconds: 1, warmup: 0.2 } : { pairs: 3, seconds: 2, warmup: 0.7 },
  );
  const systems = systemsOf({ kafka: true, built: true, data });
  const run = new Run(
    results,
    systems,
    { ...bench, progress: say, warming: (text) => say(`  ${text}`) },
    quick,
  );
  run.earlier = earlier;
  await using everyday = new Everyday(run);
  const all = { ...everyday.measurements, ...measurements };
  for (const [at, name] of wanted.entries()) {
    say(`== ${name} (${at + 1} of ${wanted.length})`);
    if (name in measurements) await everyday[Symbol.asyncDispose]();
    // The single brokers are not needed from here on.
    if (sections.indexOf(name) >= sections.indexOf("produce-3")) await run.stopClusters(1);
    await run.section(name, all[name]);
    results.isPartial = quick || at + 1 < complete.length;
    write(draft, { [resultsName]: JSON.stringify(results) });
  }
  for (const brokers of [1, 3]) await run.stopClusters(brokers);
  say(`done; seconds per section: ${JSON.stringify(results.seconds)}`);
  return results;
}

function write(folder: string, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
}

async function publish(options: PublishOptions): Promise<void> {
  const draft = mkdtempSync(join(tmpdir(), "ottla-publish-"));
  progress(`the results are saved in ${join(draft, resultsName)}`);
  const { from } = options;
  const results = from === undefined ? await measure(options, draft) : readResults(from);
  const objection = objectionTo(results);
  const folder = objection === null ? reference : draft;
  const files = filesOf(results, readPage());
  const format = ["format", `--stdin-file-path=${resultsName}`];
  const input = JSON.stringify(results);
  const json = execFileSync(join(root, "node_modules/.bin/biome"), format, { cwd: root, input });
  write(folder, { ...files, [resultsName]: String(json) });
  progress(`wrote ${join(folder, pageName)}${objection === null ? "" : `; not published: ${objection}`}`);
  if (Object.keys(results.failed).length > 0 || (from !== undefined && objection !== null))
    process.exitCode = 1;
}

function groupOption(group: Group, what: string): Option {
  return new Option(`--${group}`, `measure only ${what}, and keep the other published results`).conflicts(
    "from",
  );
}

export const publishCommand: Command = new Command("npm run bench:publish --")
  .description("measure Ottla beside Apache Kafka, and write the tables and charts of the benchmarks page")
  .option("--only <section,...>", `any of ${sections.join(", ")}; the result is not published`)
  .option("--quick", "make one short run without a real warm-up; the result is not published")
  .addOption(
    new Option("--from <file>", "write the page from saved results instead of measuring").conflicts([
      "only",
      "quick",
    ]),
  )
  .addOption(groupOption("everyday", "everyday work"))
  .addOption(groupOption("clients", "the clients"))
  .addOption(groupOption("failover", "the delays during faults"))
  .addOption(
    new Option(
      "--against-commit <commit|folder>",
      "add an earlier release to everyday work and latency",
    ).conflicts("from"),
  )
  .option("--data <folder>", "where to keep the temporary data of both systems", tmpdir())
  .option("--no-build", "use the existing builds")
  .action(publish);
