// adapter: `ottla group reset | seek`: changes the committed offsets of a group without members. It only
// prints the plan unless --execute is given.
import type { Command } from "commander";
import { readTextFile } from "../../base/formats/read-input.ts";
import type { TopicPartition } from "../../client/index.ts";
import {
  lookUpReset,
  partitionKey,
  type ResetRequest,
  refuseLive,
} from "../../client/operations/reset/look-up.ts";
import type { ResetTarget, TopicPartitions } from "../../client/operations/reset/plan.ts";
import {
  groupName,
  parseOffsetsFile,
  parsePartition,
  parseTopicPartitions,
  toOffsetsFile,
} from "../groups/group-arguments.ts";
import { resetTarget, type TargetOptions } from "../groups/reset-target.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import {
  type ExecuteOptions,
  isExecuted,
  notExecuted,
  wholeNumber,
  withAdmin,
  withExecute,
} from "./options.ts";

interface DoneOptions extends ExecuteOptions {
  export?: boolean;
}

interface ResetOptions extends DoneOptions, TargetOptions {
  topic?: TopicPartitions[];
  allTopics?: boolean;
  toDatetime?: string;
}

const offset = wholeNumber(0);

export function addGroupResetCommands(group: Command): void {
  withExecute(group.command("reset").alias("reset-offsets"))
    .argument("<group>", "the group; nobody may be in it", groupName)
    .description("read again, or pass over: put a group that has no members somewhere else")
    .option(
      "--topic <topic[:p,p]>",
      "in this topic, or these partitions; may be repeated",
      parseTopicPartitions,
    )
    .option("--all-topics", "in all topics in which it committed")
    .option("--to-earliest", "to the oldest record that is there")
    .option("--to-latest", "to the end")
    .option("--to-current", "to where it is; to the end where nothing is committed")
    .option("--to-offset <n>", "to this offset", offset)
    .option("--shift-by <n>", "so many offsets on, or back", wholeNumber(Number.MIN_SAFE_INTEGER))
    .option("--to-time <time>", "to the first record of this time or later (ISO 8601 or unix ms)")
    .option("--to-datetime <time>", "the same, as Kafka's tool calls it")
    .option("--by-duration <duration>", "to the first record of so long ago or later (1h30m, PT1H30M)")
    .option("--from-file <csv>", "to the offsets in a file of lines topic,partition,offset")
    .option("--export", "print the plan as such a file")
    .action(reset);
  withExecute(group.command("seek"))
    .argument("<group>", "the group; nobody may be in it", groupName)
    .argument("<topic:partition>", "one partition", parsePartition)
    .argument("<offset>", "the next record that the group is to read", offset)
    .description("put a group that has no members at one offset of one partition")
    .action(seek);
}

async function reset(group: string, options: ResetOptions): Promise<void> {
  const { toDatetime } = options;
  if (toDatetime !== undefined && options.toTime !== undefined)
    throw new UsageError("--to-time and --to-datetime are the same; give one");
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
      throw new UsageError("say where: --topic NAME, --topic NAME:0,1, or --all-topics");
    return { target, topics: allTopics ? null : named, offsets: new Map() };
  }
  if (named.length > 0 || allTopics) throw new UsageError("--from-file names the partitions itself");
  const rows = parseOffsetsFile(await readTextFile(target.path, "--from-file"), target.path, group);
  const topics = rows.map(({ topic, partition }) => ({ topic, partitions: [partition] }));
  return { target, topics, offsets: new Map(rows.map((row) => [partitionKey(row), row.offset])) };
}

async function change(group: string, request: ResetRequest, options: DoneOptions): Promise<void> {
  const execute = isExecuted(options);
  await withAdmin(options, async (admin) => {
    const isThere = await refuseLive(admin, group);
    if (!isThere) progress(`there is no group ${group} yet; what is committed makes it`);
    const rows = await lookUpReset(admin, group, request);
    const changes = rows.filter((row) => row.new !== null).map((row) => ({ ...row, offset: row.new! }));
    if (execute)
      await admin.alterGroupOffsets(
        group,
        changes.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
      );
    if (options.export) return print(toOffsetsFile(changes));
    if (options.json) return printJson({ group, executed: execute, partitions: rows });
    const cells = rows.map((row) => [row.topic, row.partition, row.now, row.new, row.difference, row.note]);
    print(table(["topic", "partition", "now", execute ? "reset to" : "new", "difference", ""], cells));
    if (!execute) progress(notExecuted);
  });
}
