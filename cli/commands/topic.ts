// adapter: `ottla topic create | list | describe | alter | delete | delete-records`.

import { type Command, InvalidArgumentError } from "commander";
import { createTopicIfMissing } from "../../client/admin/ensure-topic.ts";
import { listPartitions } from "../../client/operations/reset/look-up.ts";
import { print, printJson, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import {
  type ConnectionFlags,
  configSetting,
  wholeNumber,
  withAdmin,
  withCluster,
  withReader,
} from "./options.ts";

interface CreateOptions extends ConnectionFlags {
  partitions?: number;
  replication?: number;
  config?: Record<string, string>;
  ifNotExists?: boolean;
}

interface ListOptions extends ConnectionFlags {
  names?: boolean;
}

export function addTopicCommands(program: Command): void {
  const topic = program.command("topic").description("create, list, describe, change and delete topics");
  withCluster(topic.command("create <name>"))
    .description("create a topic")
    .option("--partitions <n>", "how many partitions (default: the cluster's num.partitions)", wholeNumber(1))
    .option("--replication <n>", "replicas of each (default: 3, or the number of brokers)", wholeNumber(1))
    .option("--config <name=value>", "a topic setting; may be repeated", configSetting)
    .option("--if-not-exists", "leave a topic that is there as it is")
    .action(create);
  withCluster(topic.command("list"))
    .description("list all topics")
    .option("--names", "names only, one a line")
    .action(list);
  withCluster(topic.command("describe <name...>"))
    .description("partitions, leaders and in-sync replicas")
    .action(describe);
  withCluster(topic.command("delete <name...>"))
    .description("delete topics with all their records")
    .action(remove);
  addTopicChangeCommands(topic);
}

async function create(name: string, options: CreateOptions): Promise<void> {
  await withAdmin(options, async (admin) => {
    const wanted = {
      name,
      ...(options.partitions === undefined ? {} : { partitions: options.partitions }),
      ...(options.replication === undefined ? {} : { replicationFactor: options.replication }),
      ...(options.config === undefined ? {} : { configs: options.config }),
    };
    const made = options.ifNotExists
      ? await createTopicIfMissing(admin, wanted)
      : (await admin.createTopics([wanted]))[0];
    await admin.waitForTopic(name);
    if (made === null) return options.json ? printJson({ name }) : print(`${name} is there already`);
    if (options.json) printJson(made);
    else print(`created ${name} with ${made!.partitions} partitions and ${made!.replicationFactor} replicas`);
  });
}

async function list(options: ListOptions): Promise<void> {
  await withReader(options, async (admin) => {
    const topics = await admin.listTopics();
    if (options.json) return printJson(topics);
    if (options.names) return print(topics.map(({ name }) => name).join("\n"));
    const rows = topics.map((topic) => [topic.name, topic.partitions, topic.replicationFactor]);
    print(table(["topic", "partitions", "replicas"], rows));
  });
}

async function describe(names: string[], options: ConnectionFlags): Promise<void> {
  await withReader(options, async (admin) => {
    const topics = await admin.describeTopics(names);
    if (options.json) return printJson(topics);
    for (const topic of topics) {
      print(`${topic.name}  id ${topic.topicId}`);
      const rows = topic.partitions.map((partition) => [
        partition.partition,
        partition.leader < 0 ? "none" : partition.leader,
        partition.leaderEpoch,
        partition.replicas.join(" "),
        partition.isr.join(" "),
        partition.isr.length < partition.replicas.length ? "under-replicated" : "",
      ]);
      print(table(["partition", "leader", "epoch", "replicas", "in sync", ""], rows));
    }
  });
}

async function remove(names: string[], options: ConnectionFlags): Promise<void> {
  await withAdmin(options, async (admin) => {
    await admin.deleteTopics(names);
    if (options.json) printJson(names);
    else print(`deleted ${names.join(", ")}`);
  });
}

interface AlterOptions extends ConnectionFlags {
  partitions?: number;
  validateOnly?: boolean;
}

interface DeleteRecordsOptions extends ConnectionFlags {
  before?: number | "all";
  partition?: number;
}

function addTopicChangeCommands(topic: Command): void {
  withCluster(topic.command("alter <name>"))
    .description("add partitions (settings are changed by `ottla config`)")
    .option("--partitions <n>", "how many there are to be, in all", wholeNumber(1))
    .option("--validate-only", "only say whether the cluster would do it")
    .action(alter);
  withCluster(topic.command("delete-records <name>"))
    .description("delete the records before an offset, for good")
    .option("--before <offset>", 'the first offset that stays, or "all"', offsetOrAll)
    .option("--partition <n>", "of this partition only (needed with an offset)", wholeNumber(0))
    .action(deleteRecords);
}

function offsetOrAll(text: string): number | "all" {
  if (text === "all") return text;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('it should be an offset, or "all".');
}

async function alter(name: string, options: AlterOptions): Promise<void> {
  const { partitions, validateOnly = false } = options;
  if (partitions === undefined) throw new UsageError("say how many partitions: --partitions N");
  await withAdmin(options, async (admin) => {
    await admin.createPartitions([{ topic: name, partitions }], { validateOnly });
    if (!validateOnly) await admin.waitForTopic(name);
    if (options.json) printJson({ name, partitions, validateOnly });
    else print(validateOnly ? "the cluster would do it" : `${name} has ${partitions} partitions now`);
  });
}

async function deleteRecords(name: string, options: DeleteRecordsOptions): Promise<void> {
  const { before, partition } = options;
  if (before === undefined) throw new UsageError("say what goes: --before OFFSET, or --before all");
  if (before !== "all" && partition === undefined)
    throw new UsageError("an offset is one of a partition: add --partition N");
  await withAdmin(options, async (admin) => {
    const partitions = partition === undefined ? null : [partition];
    const found = await listPartitions(admin, [{ topic: name, partitions }]);
    const done = await admin.deleteRecords(found.map((one) => ({ ...one, before })));
    if (options.json) return printJson(done);
    print(
      table(
        ["partition", "starts at"],
        done.map((one) => [one.partition, one.lowWatermark]),
      ),
    );
  });
}
