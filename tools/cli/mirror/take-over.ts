// `ottla mirror promote | failover | recover`: the subcommands that change who writes to a topic.
import { mkdir, open } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Command } from "commander";
import { recordLine } from "../../../base/formats/record-line.ts";
import { onStopSignal } from "../../../base/real/stop-signals.ts";
import { isRehearsal } from "../../../proto/mirror.ts";
import { someOf } from "../../operations/mirror/ends.ts";
import { failOver, planFailover } from "../../operations/mirror/failover.ts";
import { offsetsOnlyHere } from "../../operations/mirror/own-offsets.ts";
import { Promotion } from "../../operations/mirror/promote.ts";
import {
  findDivergence,
  recoverTopic,
  type SavedRecord,
  type SaveRecords,
} from "../../operations/mirror/recover.ts";
import { beginRecovery } from "../../operations/mirror/recovery-guard.ts";
import { summaryOf } from "../../operations/mirror/summary.ts";
import { duration, type ExecuteOptions, isExecuted, notExecuted, withExecute } from "../options/options.ts";
import { countText } from "../output/amounts.ts";
import { print, printJson, progress } from "../output/print.ts";
import { jsonText, visible } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";
import { patterns, type SourceFlags, withEnds, withSource, withTarget } from "./flags.ts";
import { listText, mirrorTable, shareReporter } from "./output.ts";
import { ownOffsetsWarnings, saveOffsets } from "./saved-offsets.ts";

interface TakeOverFlags extends ExecuteOptions {
  all?: boolean;
}

interface PromoteFlags extends TakeOverFlags, SourceFlags {
  excludeGroups?: string[];
  quietFor?: number;
  timeout?: number;
}

interface RecoverFlags extends TakeOverFlags, SourceFlags {
  saveTo: string;
  force?: boolean;
}

export function addTakeOverCommands(mirror: Command): void {
  const withTopics = (name: string, all: string): Command =>
    withExecute(mirror.command(name))
      .argument("[topic...]", "names or regular expressions", patterns)
      .option("--all", all)
      .hook("preAction", (command) => {
        if (command.args.length > 0 === Boolean(command.opts().all))
          throw new UsageError("either name topics, or add --all");
      });
  withSource(withTopics("promote", "all topics that are mirrored from this source"))
    .description("finish a planned move: copy the rest, and make the topics writable here")
    .option("--exclude-groups <patterns>", "groups whose offsets in these topics are not copied", patterns)
    .option(
      "--quiet-for <duration>",
      "how long Apache Kafka must have taken no records (default: 2s)",
      duration,
    )
    .option(
      "--timeout <duration>",
      "how long to wait for the copy and the source's clients (default: 1m)",
      duration,
    )
    .action(promote);
  withTopics("failover", "all mirrored topics")
    .description("make the topics writable as they are, because the source is gone")
    .option("--rehearsal", "the source stays in use, and `recover --all` may discard what is written here")
    .action(failover);
  withSource(
    withTopics("recover", "all topics that have failed, or that a failover or its rehearsal has left behind"),
  )
    .description("mirror failed or diverged topics again, after saving the records that the source lacks")
    .option("--save-to <folder>", "where to save those records", "diverged-records")
    .option(
      "--force",
      "go on although topics are in use here, or offsets cannot be saved; diverged topics are emptied",
    )
    .action(recover);
}

async function promote(topics: string[], flags: PromoteFlags): Promise<void> {
  const { excludeGroups = [], quietFor: quietMs = 2_000, timeout: timeoutMs = 60_000 } = flags;
  const executes = isExecuted(flags);
  const abort = new AbortController();
  const onMessage = (text: string): void => progress(visible(text));
  await withEnds(flags, async (ends) => {
    const promotion = await Promotion.prepare(ends, {
      topics,
      excludeGroups,
      quietMs,
      timeoutMs,
      signal: abort.signal,
      onMessage,
    });
    const names = promotion.topics.map(({ name }) => name);
    const leftBehind = flags.all ? promotion.leftBehind : [];
    if (leftBehind.length > 0)
      onMessage(`warning: these topics are not mirrored, and stay behind: ${someOf(leftBehind, 20)}`);
    const finish = (text: string, facts: object = {}): void =>
      flags.json ? printJson({ topics: names, leftBehind, executed: executes, ...facts }) : print(text);
    if (names.length === 0) return finish("these topics are writable here already");
    for (const text of await promotion.groupWarnings()) onMessage(`warning: ${text}`);
    if (!executes) {
      const problem = await promotion.consumerProblem();
      const repeats = await promotion.repeats();
      for (const text of [...repeats, ...(await promotion.aclNotes())]) onMessage(`warning: ${text}`);
      finish(`would promote ${someOf(names, 20)}, and make them read-only at the source if that is Ottla`, {
        problem,
        repeats,
      });
      if (problem !== null) onMessage(problem);
      return progress(notExecuted);
    }
    // An interrupted promotion makes the source writable again.
    const release = onStopSignal(() => abort.abort(new Error("interrupted")));
    const result = await promotion.run().finally(release);
    const source = result.isSourceReadOnly
      ? "They are read-only at the source."
      : "The source still accepts records; a running mirror reports any that arrive there.";
    finish(
      `promoted ${someOf(names, 20)}; groups moved: ${result.groups}\n${source}\n${nextSteps(names)}`,
      result,
    );
  });
}

function nextSteps(topics: readonly string[], rehearses = false): string {
  const applications = topics.flatMap((name) => /^(.+)-ottla-manifest$/.exec(name)?.[1] ?? []);
  const adoptions = applications.map(
    (name) => `\nBefore you start ${name}, run: ottla streams adopt ${name} --execute`,
  );
  const start = rehearses
    ? "Start only test clients here: `ottla mirror recover --all` will discard their records."
    : "Start the clients with this cluster's address.";
  return `${start}${adoptions.join("")}`;
}

async function failover(topics: string[], flags: TakeOverFlags & { rehearsal?: boolean }): Promise<void> {
  const executes = isExecuted(flags);
  await withTarget(flags, async (target) => {
    const plan = await planFailover(target, topics);
    const names = plan.topics.map(({ name }) => name);
    if (!flags.json)
      print(names.length === 0 ? "no such topic is a mirror any more" : `${mirrorTable(plan)}\n`);
    // The last report counts even if the mirror process has gone down with the source.
    const { problems, notes } = summaryOf({
      ...plan,
      topics: plan.topics.filter(({ mirror }) => !isRehearsal(mirror)),
      nowMs: Math.max(0, ...plan.topics.map(({ mirror }) => mirror.reportedMs)),
    });
    const warnings = names.length === 0 ? [] : [...problems, ...notes];
    if (warnings.length > 0) progress(listText("The mirror last reported", warnings));
    const rehearsed = plan.topics.filter(({ mirror }) => isRehearsal(mirror)).map(({ name }) => name);
    if (rehearsed.length > 0 && !flags.rehearsal)
      progress(
        `warning: these lack all records since their rehearsal, and keep its own: ${someOf(rehearsed)}`,
      );
    if (executes) await failOver(target, plan, flags.rehearsal);
    if (flags.json) return printJson({ topics: plan.topics, executed: executes });
    if (names.length === 0) return;
    print(
      `These topics ${executes ? "are" : "would be"} writable, without the records that were not copied.`,
    );
    if (!executes) print("Retention then applies: in an old backup, raise retention.ms first.");
    if (executes) print(nextSteps(names, flags.rehearsal));
    else progress(notExecuted);
  });
}

async function recover(topics: string[], flags: RecoverFlags): Promise<void> {
  const executes = isExecuted(flags);
  const results: object[] = [];
  const intact: string[] = [];
  const onMessage = (text: string): void => progress(visible(text));
  const inUse = await withEnds(flags, async (ends) => {
    const options = { topics, executes, force: flags.force ?? false, onMessage };
    const { survey, inUse, isIncomplete } = await beginRecovery(ends, options);
    if (isIncomplete && (executes || survey.topics.length === 0)) process.exitCode = 1;
    const report = shareReporter();
    const present = survey.topics.filter(({ action }) => action !== "deleted");
    const ownOffsets = await offsetsOnlyHere(ends, new Set(present.map(({ name }) => name)), {
      mayBeIncomplete: options.force || !executes,
      onMessage,
    });
    for (const topic of survey.topics) {
      const onProgress = (share: number): void => report(`comparing ${topic.name}`, share);
      // The id keeps the file of an earlier recovery from being overwritten.
      const file = join(flags.saveTo, `${topic.name.slice(0, 200)}.${topic.target?.topicId}.jsonl`);
      let saved = 0;
      const own = ownOffsets.filter((one) => one.topic === topic.name);
      const offsetsFile = own.length === 0 ? null : file.replace(/jsonl$/, "offsets.csv");
      const save: SaveRecords = async (batches) => {
        saved = await saveRecords(file, batches);
      };
      const onCompared = async (sameEnds: readonly number[]): Promise<void> => {
        if (offsetsFile) await saveOffsets(offsetsFile, own, sameEnds);
      };
      const ranges = await (executes
        ? recoverTopic(ends, topic, survey, { save, onProgress, onCompared })
        : findDivergence(ends, topic, survey, { onProgress }));
      if (offsetsFile) ownOffsetsWarnings(own, offsetsFile, executes ? flags : null).forEach(onMessage);
      results.push({
        topic: topic.name,
        isInPlace: ranges === null,
        ranges,
        saved,
        file: executes && ranges ? file : null,
        ...(executes && offsetsFile && { offsetsFile }),
      });
      if (flags.json) continue;
      const offsets = countText(ranges?.reduce((sum, { from, end }) => sum + end - from, 0) ?? 0);
      if (ranges === null) intact.push(topic.name);
      else if (executes) print(`${topic.name}: emptied; records saved to ${file}: ${countText(saved)}`);
      else print(`${topic.name}: would be emptied; offsets to save to ${file}: ${offsets}`);
    }
    return inUse;
  });
  if (flags.json) return printJson({ topics: results, inUse, executed: executes });
  if (results.length === 0) return;
  if (intact.length > 0) print(`nothing to save or delete: ${someOf(intact)}`);
  progress(executes ? "`ottla mirror run` now copies these topics" : notExecuted);
}

/** Writes the lines that `ottla produce --records` reads. Returns their number. */
async function saveRecords(path: string, batches: AsyncIterable<SavedRecord[]>): Promise<number> {
  await mkdir(dirname(path), { recursive: true });
  await using file = await open(path, "w", 0o600);
  let count = 0;
  for await (const records of batches) {
    const lines = records.map((one) => ({
      ...recordLine(one.topic, one.partition, one),
      ...(one.isUndecided && { transaction: "open" }),
    }));
    await file.appendFile(lines.map((line) => `${jsonText(line)}\n`).join(""));
    count += records.length;
  }
  await file.sync();
  return count;
}
