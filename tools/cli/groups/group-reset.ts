// `ottla group reset | seek`: changes the committed offsets of a group without members. It only
// prints the plan unless --execute is given.
import type { Command } from "commander";
import { readTextFile } from "../../../base/formats/read-input.ts";
import type { TopicPartition } from "../../../client/index.ts";
import {
  lookUpReset,
  partitionKey,
  type ResetRequest,
  refuseLive,
  shareResetWarning,
} from "../../operations/reset/look-up.ts";
import type { ResetTarget, TopicPartitions } from "../../operations/reset/plan.ts";
import {
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  wholeNumber,
  withAdmin,
  withExecute,
} from "../options/options.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import {
  groupName,
  parseOffsetsFile,
  parsePartition,
  parseTopicPartitions,
  toOffsetsFile,
} from "./group-arguments.ts";
import { resetTarget, type TargetOptions } from "./reset-target.ts";

interface DoneOptions extends ExecuteOptions {
  export?: boolean;
  share?: boolean;
}

interface ResetOptions extends DoneOptions, TargetOptions {
  topic?: TopicPartitions[];
  allTopics?: boolean;
  toDatetime?: string;
}

const offset = wholeNumber(0);
const shareHelp = "create a share group if the group does not exist";

export function addGroupResetCommands(group: Command): void {
  withExecute(group.command("reset").alias("reset-offsets"))
    .argument("<group>", "group id; the group must have no members", groupName)
    .description("reset the offsets of an inactive group, to reprocess or skip records")
    .option(
      "--topic <topic[:p,p]>",
      "reset this topic or these partitions; may be repeated",
      parseTopicPartitions,
    )
    .option("--all-topics", "reset all topics for which the group has offsets")
    .option("--to-earliest", "to the oldest available record")
    .option("--to-latest", "to the end")
    .option("--to-current", "to the committed offset, or to the end if there is none")
    .option("--to-offset <n>", "to this offset", offset)
    .option(
      "--shift-by <n>",
      "move forward by n offsets, or back if n is negative",
      wholeNumber(Number.MIN_SAFE_INTEGER),
    )
    .option("--to-time <time>", "to the first record at or after this time (ISO 8601 or Unix ms)")
    .option("--to-datetime <time>", "alias of --to-time, as in kafka-consumer-groups")
    .option(
      "--by-duration <duration>",
      "to the first record within this duration before now (1h30m, PT1H30M)",
    )
    .option("--from-file <csv>", "to the offsets in a CSV file with lines of topic,partition,offset")
    .option("--export", "print the plan in the format of --from-file")
    .option("--share", shareHelp)
    .action(reset);
  withExecute(group.command("seek"))
    .argument("<group>", "group id; the group must have no members", groupName)
    .argument("<topic:partition>", "one partition", parsePartition)
    .argument("<offset>", "offset of the next record to read", offset)
    .description("set the offset of an inactive group in one partition")
    .option("--share", shareHelp)
    .action(seek);
}

async function reset(group: string, options: ResetOptions): Promise<void> {
  const { toDatetime } = options;
  if (toDatetime !== undefined && options.toTime !== undefined)
    throw new UsageError("--to-time and --to-datetime are aliases; use only one");
  const given = toDatetime === undefined ? options : { ...options, toTime: toDatetime };
  const target = resetTarget(given, Date.now());
  const request = await resetRequest(group, target, options);
  await change(group, request, options);
}

async function seek(
  group: string,
  { topic, partition }: TopicPartition,
  to: number,
  options: DoneOptions,
): Promise<void> {
  const topics = [{ topic, partitions: [partition] }];
  const target: ResetTarget = { kind: "offset", offset: to };
  await change(group, { target, topics, offsets: new Map() }, options);
}

async function resetRequest(
  group: string,
  target: ResetTarget,
  options: ResetOptions,
): Promise<ResetRequest> {
  const { topic: named = [], allTopics = false } = options;
  if (target.kind !== "file") {
    if (named.length > 0 === allTopics)
      throw new UsageError("specify either --topic NAME, --topic NAME:0,1, or --all-topics");
    return { target, topics: allTopics ? null : named, offsets: new Map() };
  }
  if (named.length > 0 || allTopics)
    throw new UsageError("--from-file names the partitions itself; omit --topic and --all-topics");
  const rows = parseOffsetsFile(await readTextFile(target.path, "--from-file"), target.path, group);
  const topics = rows.map(({ topic, partition }) => ({ topic, partitions: [partition] }));
  return { target, topics, offsets: new Map(rows.map((row) => [partitionKey(row), row.offset])) };
}

async function change(group: string, request: ResetRequest, options: DoneOptions): Promise<void> {
  const execute = isExecuted(options);
  await withAdmin(options, async (admin) => {
    const type = await refuseLive(admin, group);
    const isShare = type === null ? options.share === true : type === "share";
    if (options.share && !isShare) throw new UsageError(`${group} is not a share group; omit --share`);
    const kind = isShare ? "a share group" : "a consumer group (--share creates a share group)";
    if (type === null) progress(`there is no group ${group} yet; committing offsets creates it as ${kind}`);
    // Loaded on demand, because `ottla start` should not load the client.
    const { offsetResetWarning } = await import("../../../streams/inspect/application.ts");
    const warning = type === "share" ? shareResetWarning : await offsetResetWarning(admin, group);
    if (warning !== null) progress(warning);
    const rows = await lookUpReset(admin, group, request, isShare);
    const changes = rows.flatMap(({ topic, partition, new: offset }) =>
      offset === null ? [] : [{ topic, partition, offset }],
    );
    if (execute) await admin[isShare ? "alterShareGroupOffsets" : "alterGroupOffsets"](group, changes);
    if (options.export) return print(toOffsetsFile(changes));
    if (options.json) return printJson({ group, executed: execute, partitions: rows });
    const cells = rows.map((row) => [row.topic, row.partition, row.now, row.new, row.difference, row.note]);
    print(table(["topic", "partition", "now", execute ? "reset to" : "new", "difference", ""], cells));
    if (!execute) progress(notExecuted);
  });
}
