// `ottla mirror`: copies topics from another cluster with their offsets. This file has the subcommands that
// only read; run.ts copies, and take-over.ts ends or repairs a mirror.
import type { Command } from "commander";
import { type Comparison, compareTopic, differenceText } from "../../operations/mirror/compare.ts";
import { type MirrorEnds, onlineTopics, someOf } from "../../operations/mirror/ends.ts";
import { describeMirrors } from "../../operations/mirror/mirror-calls.ts";
import { type MirrorPlan, planMirror } from "../../operations/mirror/plan.ts";
import { named } from "../../operations/mirror/selection.ts";
import { summaryOf } from "../../operations/mirror/summary.ts";
import { surveyTopics } from "../../operations/mirror/survey.ts";
import type { QuickLook } from "../incident/quick-look.ts";
import { reportIfSlow } from "../incident/slow-command.ts";
import { type ConnectionFlags, withCluster } from "../options/options.ts";
import { bytesText, countText } from "../output/amounts.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import {
  patterns,
  type SelectionFlags,
  type SourceFlags,
  selectionOf,
  withEnds,
  withSelection,
  withSource,
  withTarget,
} from "./flags.ts";
import { listText, mirrorTable, shareReporter } from "./output.ts";
import { addRunCommand } from "./run.ts";
import { addTakeOverCommands } from "./take-over.ts";

export function addMirrorCommands(program: Command): void {
  const mirror = program
    .command("mirror")
    .description("copy topics from another cluster, with the same offsets");
  withSelection(withCluster(mirror.command("plan")))
    .description("show what would be copied, what stays behind and what conflicts")
    .action(plan);
  addRunCommand(mirror);
  withCluster(mirror.command("describe"))
    .description("show the state, lag and problems of mirrored topics")
    .action(describe);
  withSource(withCluster(mirror.command("verify")))
    .argument("[topic...]", "names or regular expressions (default: all mirrored topics)", patterns)
    .description("compare every offset of the copy with its source")
    .action(verify);
  addTakeOverCommands(mirror);
}

/** `partial` gets a look at the source. */
function readEnds<T>(
  flags: SourceFlags,
  work: (ends: MirrorEnds) => Promise<T>,
  partial?: (look: QuickLook, ends: MirrorEnds) => Promise<string>,
): Promise<T> {
  return withEnds(flags, async (ends) => {
    using _ofSource = reportIfSlow(ends.source.settings, partial && ((look) => partial(look, ends)));
    using _ofTarget = reportIfSlow(ends.target.settings);
    return await work(ends);
  });
}

async function plan(flags: SelectionFlags): Promise<void> {
  const selection = selectionOf(flags);
  const partial = async (look: QuickLook, ends: MirrorEnds): Promise<string> => {
    const offline = await look.offlineTopics();
    if (offline.length === 0) return "";
    look.missing.push(`the plan for ${someOf(offline)}, if selected`);
    const excludeTopics = [...selection.excludeTopics, ...offline.map((name) => name.replaceAll(".", "\\."))];
    return (await look.inTime(planMirror(ends, { ...selection, excludeTopics }).then(planText))) ?? "";
  };
  const planned = await readEnds(flags, (ends) => planMirror(ends, selection), partial);
  if (flags.json) printJson(planned);
  else print(planText(planned));
  if (planned.conflicts.length > 0) process.exitCode = 1;
}

const actionTexts: Readonly<Record<string, string>> = {
  create: "create",
  adopt: "use the empty topic",
  return: "continue the old topic",
  copy: "continue",
};

function planText(planned: MirrorPlan): string {
  const { topics, tiered, groups, repeats, differences, acls, freeBytes, leftBehind, conflicts } = planned;
  const sum = (of: "partitions" | "offsets" | "bytes"): number =>
    topics.reduce((all, one) => all + (one[of] ?? 0), 0);
  const size =
    topics.every(({ bytes }) => bytes === null) && topics.length > 0
      ? "unknown without DESCRIBE on the source cluster"
      : `${bytesText(sum("bytes"))} for each replica`;
  const rows = topics.map((one) => [
    one.name,
    one.partitions,
    one.offsets,
    one.bytes === null ? null : bytesText(one.bytes),
    actionTexts[one.action]!,
  ]);
  return [
    table(["TOPIC", "PARTITIONS", "OFFSETS", "SIZE", "ACTION"], rows),
    listText("To copy", [
      `topics: ${topics.length} (partitions: ${sum("partitions")}, offsets: ${countText(sum("offsets"))})`,
      `size: ${size}${freeBytes === null ? "" : `; the target has ${bytesText(freeBytes)} free`}`,
      ...(tiered.length > 0 ? [`tiered, so only their local retention needs disks: ${someOf(tiered)}`] : []),
      `groups: ${someOf(groups, 10) || "none"}`,
      `ACLs: ${acls}`,
    ]),
    listText("After a move", [...differences, ...repeats]),
    listText("Left behind", leftBehind),
    listText("Conflicts", conflicts),
  ]
    .filter(Boolean)
    .join("\n\n");
}

async function describe(flags: ConnectionFlags): Promise<void> {
  const mirrors = await withTarget(flags, async (target) => {
    using _report = reportIfSlow(target.settings);
    return await describeMirrors(target);
  });
  const { topics, nowMs } = mirrors;
  const { problems, notes } = summaryOf(mirrors);
  if (problems.length > 0) process.exitCode = 1;
  if (flags.json)
    return printJson({
      nowMs,
      topics: topics.map(({ mirror, ...topic }) => ({ ...topic, ...mirror })),
      problems,
      notes,
    });
  if (topics.length === 0) progress("no topic is mirrored; start with `ottla mirror plan --from HOST:PORT`");
  print(
    [mirrorTable(mirrors), listText("Problems", problems), listText("Notes", notes)]
      .filter(Boolean)
      .join("\n\n"),
  );
}

async function verify(names: string[], flags: SourceFlags): Promise<void> {
  const partitions: Comparison[] = [];
  const differences: string[] = [];
  let pending: string[] = [];
  const compare = async (ends: MirrorEnds): Promise<void> => {
    const survey = await surveyTopics(ends, () => true);
    const known = survey.topics.filter(({ action }) => ["copy", "failed", "moved"].includes(action));
    const report = shareReporter();
    const topics = named(known, names, `mirrored from cluster ${survey.source.clusterId}`);
    // A topic with an offline partition must not hold up the others.
    const online = await onlineTopics(
      ends.source,
      topics.flatMap(({ source }) => source ?? []),
    );
    const onlineNames = new Set(online.map(({ name }) => name));
    const ordered = topics.toSorted(
      (one, other) => +onlineNames.has(other.name) - +onlineNames.has(one.name),
    );
    for (const [at, topic] of ordered.entries()) {
      pending = ordered.slice(at).map(({ name }) => name);
      if (topic.source === undefined) {
        differences.push(`${topic.name} is no longer at the source`);
        continue;
      }
      const what = `comparing ${topic.name} (topic ${at + 1} of ${topics.length})`;
      const results = await compareTopic(ends, topic, (share) => report(what, share));
      partitions.push(...results);
      differences.push(...results.filter(({ difference }) => difference).map(differenceText));
    }
  };
  await readEnds(flags, compare, async (look) => {
    if ((await look.troubles()).length > 0 && pending.length > 0) look.missing.push(someOf(pending));
    return comparisonTable(partitions);
  });
  if (differences.length > 0) process.exitCode = 1;
  if (flags.json) return printJson({ partitions, differences });
  print(comparisonTable(partitions));
  if (differences.length > 0) print(`\n${listText("Differences", differences)}`);
}

function comparisonTable(partitions: readonly Comparison[]): string {
  const rows = [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, all]) => [
    topic,
    all.reduce((sum, { records }) => sum + records, 0),
    all.reduce((sum, { end, sourceEnd }) => sum + Math.max(0, sourceEnd - end), 0),
    all.some(({ difference }) => difference) ? "differs" : "same",
  ]);
  return table(["TOPIC", "RECORDS", "NOT COPIED YET", "RESULT"], rows);
}
