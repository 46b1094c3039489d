// test: two commands that the topics and groups pages show, pasted into a shell.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { resetCommand } from "../../tools/console/commands/groups.ts";
import { commandText, type OttlaCommand } from "../../tools/console/commands/ottla-command.ts";
import { deleteTopicCommand } from "../../tools/console/commands/topics.ts";

test("a list of offsets is piped to the reset, and a topic is deleted only with its own id", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const program = [process.execPath, join(import.meta.dirname, "../../bin/ottla.mjs")];
  const line = { program, cluster: ["--bootstrap", cluster.bootstrap], data: [], connect: [] };
  const paste = (command: OttlaCommand) => promisify(execFile)("bash", ["-c", commandText(command, line)]);
  const admin = cluster.admin();
  const { topicId } = await cluster.createTopic("orders", { partitions: 2 });
  await cluster.producer().send({ topic: "orders", partition: 1, value: "v" });

  await paste(
    resetCommand({ group: "-x", topic: "", partitions: "", to: "file", value: "orders,0,0\norders,1,1" }),
  );
  expect(await admin.listGroupOffsets("-x")).toMatchObject([{ offset: 0 }, { offset: 1 }]);
  await expect(paste(deleteTopicCommand("orders", "older"))).rejects.toThrow(
    `has the id ${topicId}, not older`,
  );
  await paste(deleteTopicCommand("orders", topicId));
  await expect.poll(() => admin.listTopics(), { timeout: 20_000 }).toEqual([]);
});
