// test: the commands for groups parse as meant, whatever the group id.
import { expect, test } from "vitest";
import { parseCommand } from "../../../test/console/parse-command.ts";
import { deleteGroupCommand, redriveCommand, resetCommand } from "./groups.ts";

test.each(["billing", "-x", "a/b", "..", "__proto__", "<b>a b</b>"])("group %s", async (group) => {
  expect((await parseCommand(deleteGroupCommand(group))).operands).toEqual([[group]]);
  const forced = { operands: [group], flags: { force: true, execute: true } };
  expect(await parseCommand(redriveCommand(group, true))).toMatchObject(forced);
  expect((await parseCommand(redriveCommand(group, false))).flags).not.toHaveProperty("force");
  const reset = resetCommand({ group, topic: "-t", partitions: "0,2", to: "latest", value: "" });
  expect(await parseCommand(reset)).toMatchObject({
    operands: [group],
    flags: { topic: [{ topic: "-t", partitions: [0, 2] }], toLatest: true, execute: true },
  });
});

test.each([
  ["earliest", "", { toEarliest: true, allTopics: true }],
  ["current", "", { toCurrent: true }],
  ["offset", "7", { toOffset: 7 }],
  ["shift", "-7", { shiftBy: -7 }],
  ["time", "2026-01-31T12:00Z", { toTime: "2026-01-31T12:00Z" }],
  ["duration", "1h30m", { byDuration: "1h30m" }],
  ["file", "orders,0,7", { fromFile: "/dev/stdin" }],
] as const)("a reset to %s", async (to, value, flags) => {
  const command = resetCommand({ group: "g", topic: "", partitions: "", to, value });
  expect((await parseCommand(command)).flags).toMatchObject({ ...flags, execute: true });
  expect(command.input).toBe(to === "file" ? value : undefined);
});
