// `ottla log`: checks, salvages and prints the files of a stopped node.
import { existsSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import type { Command } from "commander";
import { recordLine } from "../../../base/formats/record-line.ts";
import type { DirectoryReport, LogSelection } from "../../../services/log-tools/check-directory.ts";
import { repeated } from "../options/options.ts";
import { bytesText } from "../output/amounts.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print, printJson, printNext, progress } from "../output/print.ts";
import { jsonText, visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";

interface LogOptions {
  log?: string[];
  restore?: string[];
  json?: boolean;
}

const metadataLog = "__cluster_metadata-0";
const progressEveryMs = 2_000;

export function addLogCommands(program: Command): void {
  const log = program.command("log").description("check, salvage and print the files of a stopped node");
  const onDirectories = (name: string): Command =>
    log
      .command(name)
      .argument("<directories...>", "folders of the node's log.dirs")
      .option("--log <topic-partition>", "only this log; can be repeated", repeated)
      .option("--json", "print the output as JSON");
  onDirectories("check")
    .description("read every record, and list what is damaged or set aside")
    .action(check);
  onDirectories("salvage")
    .description("keep every intact batch of the damaged logs at its offset, and list what is lost")
    .option("--restore <folder>", "put a log that was set aside back in its place; can be repeated", repeated)
    .action(salvage);
  log
    .command("dump")
    .description("print the records of a log, or of a folder that was set aside, as JSON lines")
    .argument("<folder>", "a folder with segments, such as orders-0")
    .action(dump);
}

async function check(paths: string[], options: LogOptions): Promise<void> {
  const tools = await import("../../../services/log-tools/stopped-node.ts");
  const directories = tools.directoriesIn(paths);
  const selection = selectionOf(options);
  const reports: DirectoryReport[] = [];
  for (const path of directories)
    reports.push(await tools.checkStopped(path, { ...selection, ...siblingsOf(path, paths) }));
  show(reports, options, selection);
  const names = reports.flatMap(({ findings }) => findings.map(({ log }) => log));
  if (names.includes(metadataLog)) throw damagedMetadata();
  if (names.length === 0) return;
  throw new ClusterFailure(
    `${names.length === 1 ? "1 log is" : `${names.length} logs are`} ` +
      `damaged. Run \`${ottlaCommand("log salvage")}\` ` +
      "on the same directories. A log that has an intact replica elsewhere is then copied from it",
  );
}

function damagedMetadata(): ClusterFailure {
  return new ClusterFailure(
    "the metadata log is damaged, and cannot be salvaged. If other " +
      "voters are healthy, move its folder away, set " +
      "metadata.log.dir to a new directory and start the node; otherwise restore a backup",
  );
}

async function salvage(paths: string[], options: LogOptions): Promise<void> {
  const tools = await import("../../../services/log-tools/stopped-node.ts");
  const directories = tools.directoriesIn(paths);
  const folders = (options.restore ?? []).map((folder) => {
    const places = [...directories.map((path) => resolve(path, folder)), resolve(folder)];
    return places.find((place) => existsSync(place)) ?? places[0]!;
  });
  const outside = folders.find((folder) => !directories.includes(dirname(folder)));
  if (outside !== undefined)
    throw new UsageError(`--restore ${outside}: name a folder in one of the directories, or move it there`);
  if (options.log?.includes(metadataLog)) throw new UsageError("the metadata log cannot be salvaged");
  const selection = selectionOf(folders.length > 0 ? { log: [], ...options } : options);
  const reports: DirectoryReport[] = [];
  for (const path of directories) {
    const restored = folders.filter((folder) => dirname(folder) === path).map((folder) => basename(folder));
    reports.push(await tools.salvageStopped(path, { ...selection, ...siblingsOf(path, paths), restored }));
  }
  show(reports, options, selection);
  const onlyMetadata = { ...selectionOf({ log: [metadataLog] }), isElsewhere: () => true };
  for (const path of directories)
    if ((await tools.checkStopped(path, onlyMetadata)).findings.length > 0) throw damagedMetadata();
  if (options.json || reports.every(({ findings }) => findings.length === 0)) return;
  print(
    "Start the node. A salvaged log leads again if it is the only replica; otherwise it is copied again.",
  );
}

/** The same directory of the same broker in each of `paths`: an extra broker has one below each. */
function siblingsOf(
  directory: string,
  paths: readonly string[],
): Pick<LogSelection, "isElsewhere"> & { otherPaths: string[] } {
  const roots = paths.map((path) => resolve(path));
  const below = roots.includes(directory) ? "" : relative(dirname(dirname(directory)), directory);
  const others = roots.map((root) => join(root, below)).filter((other) => other !== directory);
  return { isElsewhere: (name) => others.some((other) => existsSync(join(other, name))), otherPaths: others };
}

function selectionOf({
  log,
}: LogOptions): Omit<LogSelection, "isElsewhere"> & { readonly unmet: ReadonlySet<string> } {
  const unmet = new Set(log);
  let shownMs = performance.now();
  return {
    unmet,
    includes: (name) => {
      unmet.delete(name);
      return log?.includes(name) ?? true;
    },
    onLog: (name) => {
      if (performance.now() - shownMs < progressEveryMs) return;
      shownMs = performance.now();
      progress(`reading ${name}`);
    },
  };
}

function show(
  reports: readonly DirectoryReport[],
  { json }: LogOptions,
  { unmet }: { unmet: ReadonlySet<string> },
): void {
  if (json) printJson(reports);
  else for (const report of reports) print(reportLines(report).map(visible).join("\n"));
  if (unmet.size > 0)
    throw new UsageError(`--log ${[...unmet].join(", ")}: there is no such log, as in orders-0`);
}

const onlyInJournal = "may be only in the sync journal, until the node starts or `ottla log salvage` runs";

function reportLines({
  path,
  logs,
  bytes,
  findings,
  setAside,
  journaledLogs = 0,
}: DirectoryReport): string[] {
  const summary = `${path}: read ${logs} ${logs === 1 ? "log" : "logs"}, ${bytesText(bytes)}`;
  return [
    findings.length === 0 ? `${summary}; none is damaged` : summary,
    ...findings.flatMap(({ log, state, details }) => [
      `  ${log} is ${state}`,
      ...details.map((one) => `    ${one}`),
    ]),
    ...(journaledLogs > 0 ? [`  the last records of ${journaledLogs} logs ${onlyInJournal}`] : []),
    ...setAside.flatMap((folder) => [`  set aside: ${basename(folder.path)}`, `    ${folder.reason}`]),
  ];
}

async function dump(path: string): Promise<void> {
  const { readingEnv } = await import("../../../services/log-tools/stopped-node.ts");
  const { dumpFolder, hasSegmentsToDump, isInJournal } = await import(
    "../../../services/log-tools/dump-folder.ts"
  );
  const env = readingEnv();
  const folder = resolve(path);
  const [, topic, partition] = /^(.+)-(\d+)(?:\.[\w-]{22}-\w+)?$/.exec(basename(folder)) ?? [];
  if (await isInJournal(env, dirname(folder), basename(folder)))
    progress(`the last records of ${folder} ${onlyInJournal}`);
  if (!hasSegmentsToDump(env, folder))
    throw new UsageError(`${folder} holds no segments; name a folder like orders-0`);
  if (topic === undefined) throw new UsageError(`${folder} names no partition; rename it like orders-0`);
  const summary = { records: 0, uncommittedRecords: 0, damagedBytes: 0 };
  for (const record of dumpFolder(env, folder, summary))
    await printNext(jsonText(recordLine(topic, Number(partition), record)));
  const { records, uncommittedRecords, damagedBytes } = summary;
  const left = [
    ...(uncommittedRecords > 0
      ? [`${uncommittedRecords} records of aborted or unfinished transactions`]
      : []),
    ...(damagedBytes > 0 ? [`${damagedBytes} damaged bytes`] : []),
  ];
  progress(`printed ${records} records${left.length > 0 ? `; left out ${left.join(" and ")}` : ""}`);
}
