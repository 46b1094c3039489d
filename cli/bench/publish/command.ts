// `npm run bench:publish`: measures Ottla beside Apache Kafka in one run, and writes the tables and charts of
// docs/reference/benchmarks.md. It works only in a clone, and is not part of the package.
import { execFileSync, spawnSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Command, Option } from "commander";
import { version } from "../../../base/version.ts";
import { checksumLibrary } from "../../../bench/checksum.ts";
import { endOnSignals } from "../../../bench/interruption.ts";
import { readAheadKiBOf, thisMachine, touchMemory } from "../../../bench/measure/machine.ts";
import { kafkaLibs } from "../../../bench/systems/apache-kafka.ts";
import { progress } from "../../output/print.ts";
import { benchOf } from "../measure.ts";
import { chosen } from "../options.ts";
import { systemsOf } from "../systems.ts";
import { filesOf, pageName, resultsName } from "./page.ts";
import { objectionTo, type Results, sections, today, without } from "./results.ts";
import { Run, secondsSince } from "./run.ts";
import { measurements } from "./sections.ts";

interface PublishOptions {
  only?: string;
  clients?: boolean;
  quick?: boolean;
  from?: string;
  data: string;
  build: boolean;
}

const root = join(import.meta.dirname, "../../..");
const reference = join(root, "docs/reference");
const readPage = (): string => readFileSync(join(reference, pageName), "utf8");
const readResults = (file: string): Results => JSON.parse(readFileSync(file, "utf8"));

async function emptyResults(data: string): Promise<Results> {
  const [jar = ""] = globSync("kafka-clients-*.jar", { cwd: await kafkaLibs() });
  const java = spawnSync("java", ["-version"], { encoding: "utf8" }).stderr;
  return {
    date: today(),
    isPartial: true,
    machine: thisMachine(),
    readAheadKiB: readAheadKiBOf(data),
    versions: {
      ottla: version,
      kafka: /(\d[\d.]*)\.jar/.exec(jar)?.[1] ?? "?",
      java: /version "(.*?)"/.exec(java)?.[1] ?? "?",
      checksum: checksumLibrary(),
    },
    seconds: {},
    failed: {},
    repeated: [],
    warmUps: [],
    figures: {},
  };
}

/** Saves the results in `draft` after each section. */
async function measure(
  { only, clients = false, quick = false, data, build }: PublishOptions,
  draft: string,
): Promise<Results> {
  const wanted = chosen(clients ? "clients" : only, sections, "--only");
  const beganMs = performance.now();
  const say = (text: string): void => progress(`${(secondsSince(beganMs) / 60).toFixed(1)} min  ${text}`);
  endOnSignals();
  const results = clients
    ? without(readResults(join(reference, resultsName)), "clients")
    : await emptyResults(data);
  // A page without its markers is refused now, and not after the run.
  filesOf(results, readPage());
  if (build) execFileSync(process.execPath, [join(root, "scripts/build.ts")], { stdio: "inherit" });
  // The first access to memory is slow on a new virtual machine, which would count against the first system.
  if (!quick) await touchMemory();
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
  for (const [at, name] of wanted.entries()) {
    say(`== ${name} (${at + 1} of ${wanted.length})`);
    // The single brokers are not needed from here on.
    if (sections.indexOf(name) >= sections.indexOf("produce-3")) await run.stopClusters(1);
    await run.section(name, measurements[name]);
    if (!clients) results.isPartial = quick || at + 1 < sections.length;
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
  .addOption(
    new Option("--clients", "measure only the clients, and keep the other published results").conflicts([
      "only",
      "quick",
      "from",
    ]),
  )
  .option("--data <folder>", "where to keep the temporary data of both systems", tmpdir())
  .option("--no-build", "use the existing build")
  .action(publish);
