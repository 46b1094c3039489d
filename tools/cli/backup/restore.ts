// `ottla backup restore`: shows what a checkpoint would bring back, and with --execute does so.
import { type Command, Option } from "commander";
import { messageOf } from "../../../base/message-of.ts";
import { collectForBuffers, limitDeadBuffers } from "../../../base/real/garbage-collection.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { hasBrokerCode } from "../../../client/errors.ts";
import { topicNameProblem } from "../../../proto/topic-name.ts";
import { whyNotCopied } from "../../../services/config/topic-settings.ts";
import { checkpointText, numberOf, offsetsIn } from "../../operations/backup/checkpoint.ts";
import { Restore, type RestoreResult } from "../../operations/backup/restore.ts";
import { planRestore, type RestoreAction, type RestorePlan } from "../../operations/backup/restore-plan.ts";
import { bytesOf } from "../../operations/backup/verify.ts";
import { someOf } from "../../operations/mirror/ends.ts";
import { everything, type Selection, schemasTopic } from "../../operations/mirror/selection.ts";
import { patterns, withTarget } from "../mirror/flags.ts";
import { listText } from "../mirror/output.ts";
import { connectionOf } from "../options/connection.ts";
import {
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  wholeNumber,
  withAdmin,
  withExecute,
} from "../options/options.ts";
import { bytesText, spanText } from "../output/amounts.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { UsageError } from "../usage-error.ts";
import {
  type ChoiceFlags,
  choiceOf,
  env,
  verifyReporter,
  warn,
  withArchive,
  withChoice,
  withUrl,
} from "./flags.ts";

interface RestoreFlags extends ExecuteOptions, ChoiceFlags, Partial<Selection> {
  as?: string;
  skipDamaged?: boolean;
}

const actionTexts: Readonly<Record<RestoreAction, string>> = {
  create: "create",
  adopt: "fill the empty topic",
  resume: "continue",
  restart: "discard the unfinished restore",
  done: "already restored",
  conflict: "conflict",
};

export function addRestoreCommand(backup: Command): void {
  withChoice(withExecute(withUrl(backup.command("restore"))))
    .argument("[topic...]", "names or regular expressions (default: all)", patterns)
    .description("bring back all topics or some, with their offsets, settings, groups and schemas")
    .addOption(new Option("--as <name>", "restore one topic under this name").conflicts("acls"))
    .option("--exclude-topics <patterns>", "topics to leave out", patterns)
    .option("--groups <patterns>", "groups whose offsets are restored (default: all)", patterns)
    .option("--exclude-groups <patterns>", "groups to leave out", patterns)
    .option("--exclude-settings <patterns>", "topic settings to leave out", patterns)
    .option("--acls", "also restore ACLs, including any that were revoked since")
    .option(
      "--replication-factor <n>",
      "replicas of new topics (default: as before, if there are enough brokers)",
      wholeNumber(1, 32_767),
    )
    .option("--skip-damaged", "leave out the records of damaged or missing objects")
    .action(restore);
}

async function restore(url: string, topics: string[], flags: RestoreFlags): Promise<void> {
  const executes = isExecuted(flags);
  const { as: newName, excludeTopics = [], groups = [], excludeGroups = [], excludeSettings = [] } = flags;
  const { acls = false, replicationFactor = -1 } = flags;
  const problem = newName === undefined ? null : topicNameProblem(newName);
  if (problem !== null || newName === schemasTopic)
    throw new UsageError(`--as: ${problem ?? "that name belongs to the registry"}`);
  const lists = { topics, excludeTopics, groups, excludeGroups, excludeSettings };
  const request = {
    ...choiceOf(flags),
    newName,
    selection: { ...everything, ...lists, acls, replicationFactor },
  };
  collectForBuffers();
  limitDeadBuffers();
  await withArchive(url, (archive) =>
    withTarget(flags, async (target) => {
      const ends = { archive, target, whyNotSetting: whyNotCopied };
      const plan = await planRestore(ends, request);
      const runs = executes && plan.conflicts.length === 0;
      if (!flags.json) print(planText(plan));
      if (plan.conflicts.length > 0) process.exitCode = 1;
      if (!runs) {
        if (flags.json) printJson({ ...planFacts(plan), executed: false });
        return progress(
          plan.conflicts.length > 0 ? "nothing was changed, because of the conflicts" : notExecuted,
        );
      }
      const options = {
        skipsDamage: flags.skipDamaged ?? false,
        onWarning: warn,
        onSearch: verifyReporter(),
      };
      const result = await new Restore(ends, plan, { ...options, onProgress: progressReporter() }).run();
      const skipped = result.skipped.map(({ message }) => message);
      if (!flags.json) print(`\n${resultText(plan, result)}`);
      const adopted = await adoptApplications(plan, flags);
      if (flags.json)
        printJson({ ...planFacts(plan), executed: true, raised: result.raised, skipped, adopted });
    }),
  ).catch((error) => {
    if (!hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED")) throw error;
    throw new Error("a restore needs ALTER on the cluster, which this login lacks; use an administrator's", {
      cause: error,
    });
  });
}

function planFacts({ checkpoint, topics, groups, acls, ...texts }: RestorePlan): object {
  return {
    checkpoint: numberOf(checkpoint.id),
    time: new Date(checkpoint.takenMs).toISOString(),
    clusterId: checkpoint.clusterId,
    topics: topics.map(({ name, action, stored, replicationFactor }) => ({
      name,
      action,
      partitions: stored.partitions.length,
      replicationFactor,
      bytes: bytesOf([stored]),
    })),
    groups: groups.map(({ id }) => id),
    acls: acls.length,
    ...texts,
  };
}

function planText({ checkpoint, topics, groups, acls, problems, notes, conflicts }: RestorePlan): string {
  const rows = topics.map(({ name, action, stored, replicationFactor }) => [
    name === stored.name ? name : `${stored.name} as ${name}`,
    stored.partitions.length,
    action === "create" || action === "restart" ? replicationFactor : null,
    offsetsIn(stored),
    bytesText(bytesOf([stored])),
    actionTexts[action],
  ]);
  const age = spanText(Math.max(0, Date.now() - checkpoint.takenMs));
  return [
    `${checkpointText(checkpoint.id)} of cluster ${visible(checkpoint.clusterId)}, taken ${age} ago`,
    table(["TOPIC", "PARTITIONS", "REPLICAS", "OFFSETS", "SIZE", "ACTION"], rows),
    listText("Also restored", [
      ...(groups.length > 0
        ? [
            `groups: ${someOf(
              groups.map(({ id }) => id),
              10,
            )}`,
          ]
        : []),
      ...(acls.length > 0 ? [`ACLs: ${acls.length}`] : []),
    ]),
    listText("Problems of this checkpoint", problems),
    listText("Notes", notes),
    listText("Conflicts", conflicts),
  ]
    .filter(Boolean)
    .join("\n\n");
}

function progressReporter(): (progress: { bytes: number; totalBytes: number }) => void {
  let first: { bytes: number; atMs: number } | null = null;
  return ({ bytes, totalBytes }) => {
    first ??= { bytes, atMs: performance.now() };
    const leftMs = ((totalBytes - bytes) * (performance.now() - first.atMs)) / (bytes - first.bytes);
    const left = Number.isFinite(leftMs) ? `; about ${spanText(Math.max(1_000, leftMs))} left` : "";
    progress(`${bytesText(bytes)} of ${bytesText(totalBytes)} restored${left}`);
  };
}

function resultText({ groups }: RestorePlan, { topics, raised, skipped }: RestoreResult): string {
  const resets = raised.map(({ topic, name, from }) => `ottla config set --topic ${topic} ${name}=${from}`);
  return [
    topics.length === 0
      ? "no topic was left to restore"
      : `restored ${someOf(topics, 20)}; groups: ${groups.length}`,
    listText(
      "Left out, and transactions that were open there are aborted",
      skipped.map(({ message }) => message),
    ),
    listText("Retention was raised to keep old records. Once they may be deleted, run", resets),
  ]
    .filter(Boolean)
    .join("\n\n");
}

/** Streams applications know their topics by id, and the restored ones have new ids. */
async function adoptApplications({ topics }: RestorePlan, flags: RestoreFlags): Promise<string[]> {
  const applications = topics.flatMap(({ name, stored }) =>
    name === stored.name ? (/^(.+)-ottla-manifest$/.exec(name)?.[1] ?? []) : [],
  );
  if (applications.length === 0) return [];
  const { adoptTopics, planAdoption } = await import("../../../streams/inspect/adopt.ts");
  const adopted: string[] = [];
  await withAdmin(flags, async (admin) => {
    const access = { env, admin, connection: connectionOf(flags) };
    for (const application of applications)
      try {
        const plan = await planAdoption(access, application);
        await adoptTopics(access, plan);
        for (const text of plan.warnings) warn(text);
        adopted.push(application);
      } catch (error) {
        process.exitCode = 1;
        const command = typedCommand(["ottla", "streams", "adopt", application, "--execute"]);
        warn(`${application} cannot start until \`${command}\` succeeds: ${messageOf(error)}`);
      }
  });
  if (adopted.length > 0 && !flags.json)
    print(`Streams applications that are ready to start: ${someOf(adopted, 20)}`);
  return adopted;
}
