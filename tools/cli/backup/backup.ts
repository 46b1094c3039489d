// `ottla backup`: backs a cluster up to a bucket or a folder. This file has the subcommands that need no
// cluster; run.ts writes checkpoints, and restore.ts brings them back.
import type { Command } from "commander";
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { Damage } from "../../operations/backup/archive.ts";
import { checkpointText, numberOf, timeOf } from "../../operations/backup/checkpoint.ts";
import {
  chosenId,
  type DeletedTopic,
  deletedText,
  deletedTopics,
  requireCheckpoint,
} from "../../operations/backup/choose-checkpoint.ts";
import { prune } from "../../operations/backup/prune.ts";
import { problemsOf } from "../../operations/backup/restore-plan.ts";
import { bytesOf, Verifier } from "../../operations/backup/verify.ts";
import { listText } from "../mirror/output.ts";
import { type ExecuteOptions, isExecuted, notExecuted, wholeNumber } from "../options/options.ts";
import { bytesText, countText } from "../output/amounts.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import {
  type ChoiceFlags,
  choiceOf,
  longDuration,
  verifyReporter,
  warn,
  withArchive,
  withChoice,
  withUrl,
} from "./flags.ts";
import { addRestoreCommand } from "./restore.ts";
import { addRunCommand, prunedText } from "./run.ts";

interface JsonFlag {
  json?: boolean;
}

interface Listed {
  readonly number: number;
  readonly time: string;
  /** Null if the checkpoint is damaged. */
  readonly contents: { readonly topics: number; readonly groups: number; readonly bytes: number } | null;
  readonly problems: readonly string[];
}

const checkpointsAtOnce = 4;

export function addBackupCommands(program: Command): void {
  const backup = program
    .command("backup")
    .description("back a cluster up to a bucket or a folder, and restore it");
  const offline = (name: string): Command =>
    withUrl(backup.command(name)).option("--json", "print the output as JSON");
  addRunCommand(backup);
  offline("list")
    .description("show the checkpoints, and the deleted topics that they still have")
    .option("--last <n>", "how many of the newest to show", wholeNumber(1), 20)
    .action(list);
  withChoice(offline("verify"))
    .description("read every object of a checkpoint, and report damage")
    .action(verify);
  offline("prune")
    .description("delete old checkpoints, and the objects that only they need")
    .requiredOption(
      "--keep <duration>",
      "how far back a restore must be able to go, such as 7d",
      longDuration,
    )
    .option("--execute", "delete them (default: only show how much)")
    .option("--dry-run", "show how much would be deleted (the default)")
    .action(pruneOld);
  addRestoreCommand(backup);
}

async function list(url: string, flags: JsonFlag & { last: number }): Promise<void> {
  await withArchive(url, async (archive) => {
    const ids = await archive.lineage();
    const shown = ids.slice(-flags.last);
    const rows: Listed[] = [];
    let deleted: DeletedTopic[] = [];
    await forEachAtOnce([...shown.entries()], checkpointsAtOnce, async ([at, id]) => {
      const found = await archive.checkpoint(id);
      const common = { number: numberOf(id), time: new Date(timeOf(id)).toISOString().replace(".000", "") };
      if (found instanceof Damage)
        return void (rows[at] = { ...common, contents: null, problems: [found.message] });
      const { topics, groups, problems } = found;
      rows[at] = {
        ...common,
        contents: { topics: topics.length, groups: groups.length, bytes: bytesOf(topics) },
        problems,
      };
      if (id === ids.at(-1)) deleted = deletedTopics(found, ids);
    });
    const former = deleted.map(({ name, number, offsets }) => ({ name, lastCheckpoint: number, offsets }));
    if (flags.json) return printJson({ total: ids.length, checkpoints: rows, deletedTopics: former });
    const cells = rows.map(({ number, time, contents, problems }) => [
      number,
      time,
      contents?.topics ?? null,
      contents?.groups ?? null,
      contents && bytesText(contents.bytes),
      problems.length,
    ]);
    const flawed = rows.findLast(({ problems }) => problems.length > 0);
    const sections = [
      table(["CHECKPOINT", "TAKEN", "TOPICS", "GROUPS", "SIZE", "PROBLEMS"], cells),
      listText(`Problems of checkpoint ${flawed?.number}`, flawed?.problems ?? []),
      listText("Deleted topics", deleted.map(deletedText)),
    ];
    print(sections.filter(Boolean).join("\n\n"));
    if (shown.length < ids.length)
      progress(`the oldest is ${checkpointText(ids[0]!)}; --last ${ids.length} shows all`);
  });
}

async function verify(url: string, flags: JsonFlag & ChoiceFlags): Promise<void> {
  const choice = choiceOf(flags);
  await withArchive(url, async (archive) => {
    const ids = await archive.lineage();
    const checkpoint = await requireCheckpoint(archive, chosenId(ids, choice));
    const { id, topics } = checkpoint;
    const verifier = new Verifier(archive, verifyReporter());
    const damage = await verifier.damageIn(checkpoint);
    const { objects } = verifier;
    const problems = problemsOf(checkpoint, ids);
    const messages = damage.map(({ message }) => message);
    if (damage.length + problems.length > 0) process.exitCode = 1;
    if (flags.json)
      printJson({ checkpoint: numberOf(id), objects, bytes: bytesOf(topics), damage: messages, problems });
    else {
      const state = damage.length === 0 ? "is whole" : "is damaged";
      const size = `objects: ${countText(objects)}, size: ${bytesText(bytesOf(topics))}`;
      const sections = [
        `${checkpointText(id)} ${state}; ${size}`,
        listText("Damage", messages),
        listText("Problems", problems),
      ];
      print(sections.filter(Boolean).join("\n\n"));
    }
    if (damage.length === 0) return;
    const names = [...new Set(damage.map(({ held }) => held!.topic))].join();
    throw new Error(
      `${await verifier.newestWholeText(id, damage)}. New checkpoints need the same objects, until you ` +
        `stop the backup and run it once with its usual flags and --recopy ${names}`,
    );
  });
}

async function pruneOld(url: string, flags: Partial<ExecuteOptions> & { keep: number }): Promise<void> {
  const executes = isExecuted(flags);
  let shownMs = Date.now();
  const onProgress = ({ objects }: { objects: number }): void => {
    if (Date.now() - shownMs < 3_000) return;
    shownMs = Date.now();
    progress(`objects so far: ${countText(objects)}`);
  };
  const result = await withArchive(url, (archive) =>
    prune(archive, { keepMs: flags.keep, executes, onProgress }),
  );
  for (const text of result.problems) warn(text);
  if (result.problems.length > 0) process.exitCode = 1;
  if (flags.json) return printJson({ ...result, oldest: numberOf(result.oldest), executed: executes });
  print(`${executes ? "pruned" : "would prune"} ${prunedText(result)}`);
  if (result.lostTopics.length > 0) print(listText("Deleted topics that expire", result.lostTopics));
  if (!executes) progress(notExecuted);
}
