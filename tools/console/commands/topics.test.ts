// test: the commands for topics and settings parse as meant, and changes that delete data are recognized.
import { expect, test } from "vitest";
import { parseCommand } from "../../../test/console/parse-command.ts";
import {
  addPartitionsCommand,
  createTopicCommand,
  deleteRecordsCommand,
  deleteTopicCommand,
  lossOf,
  settingCommand,
} from "./topics.ts";

test.each(["orders", "-x"])("the commands for topic %s", async (name) => {
  const settings = [{ name: "cleanup.policy", value: "compact,delete" }];
  expect(
    await parseCommand(createTopicCommand({ name, partitions: 3, replicationFactor: 2, settings })),
  ).toMatchObject({
    operands: [name],
    flags: { partitions: 3, replication: 2, config: { "cleanup.policy": "compact,delete" } },
  });
  expect(await parseCommand(deleteTopicCommand(name, "-id"))).toMatchObject({
    operands: [[name]],
    flags: { id: "-id" },
  });
  expect(await parseCommand(addPartitionsCommand(name, 4))).toMatchObject({
    operands: [[name]],
    flags: { partitions: 4 },
  });
  expect(await parseCommand(deleteRecordsCommand(name, 0, 7))).toMatchObject({
    operands: [name],
    flags: { partition: 0, before: 7 },
  });
  const entry = { name: "retention.ms", isSensitive: false };
  expect(
    await parseCommand(settingCommand({ type: "topic", name }, entry, "9223372036854775807")),
  ).toMatchObject({
    operands: [["retention.ms=9223372036854775807"]],
    flags: { topic: name },
  });
});

test("a broker's secret stays out of its command", async () => {
  const broker = { type: "broker", name: "2" } as const;
  const entry = { name: "ssl.key.password", isSensitive: true };
  expect(JSON.stringify(settingCommand(broker, entry, "hunter2"))).not.toContain("hunter2");
  const revert = settingCommand(broker, entry, null);
  expect(revert.name).toEqual(["config", "delete"]);
  expect(await parseCommand(revert)).toMatchObject({ operands: [[entry.name]], flags: { broker: 2 } });
});

test.each([
  ["retention.ms", "1000", "999", true],
  ["retention.ms", "1000", "1000", false],
  ["retention.ms", "1000", "-1", false],
  ["retention.ms", "1000", "", false],
  ["retention.ms", "9223372036854775807", "9223372036854775806", true],
  ["retention.ms", "1000", null, true],
  ["retention.bytes", "-1", " 0", true],
  ["log.retention.ms", null, "5", true],
  ["cleanup.policy", "delete", "compact", true],
  ["cleanup.policy", "compact", "compact,delete", true],
  ["cleanup.policy", "compact,delete", "compact", false],
  ["log.cleanup.policy", "compact", null, true],
  ["segment.ms", "1000", "1", false],
])("%s from %s to %s deletes data: %s", (setting, now, next, isLoss) => {
  expect(lossOf(setting, now, next) !== null).toBe(isLoss);
});
