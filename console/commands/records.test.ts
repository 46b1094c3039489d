// test: the commands of the records tab are ones that `ottla` accepts.
import { expect, test } from "vitest";
import { parseCommand } from "../../test/console/parse-command.ts";
import { copyCommands, readCommand, writeCommand } from "./records.ts";

test("a write and a copy", async () => {
  const write = writeCommand({ topic: "-t", partition: 2 }, { value: null });
  expect(write.input).toBe('{"value":null}');
  expect(await parseCommand(write)).toMatchObject({
    operands: ["-t"],
    flags: { records: true, partition: 2 },
  });
  const [from, to] = copyCommands({ topic: "a", partition: 1, offset: 7, bytes: 10_000_000 }, { topic: "b" });
  expect((await parseCommand(from!)).flags).toMatchObject({
    partition: 1,
    fromOffset: 7,
    toOffset: 8,
    json: true,
  });
  expect((await parseCommand(to!)).flags.maxRecordSize).toBeGreaterThan(10_000_000);
});

test("a read has a command only if that does the same", async () => {
  const one = { topic: "t", partitions: [3], isCommittedOnly: true };
  const flagsOf = async (...given: Parameters<typeof readCommand>) =>
    (await parseCommand(readCommand(...given)!)).flags;
  expect(await flagsOf(one, "offset", 5)).toMatchObject({
    partition: 3,
    fromOffset: 5,
    toEnd: true,
    isolationLevel: "read_committed",
  });
  expect(await flagsOf({ topic: "t" }, "time", 9)).toMatchObject({ fromTime: "9", toEnd: true });
  expect(await flagsOf({ topic: "t" }, "oldest", undefined)).toMatchObject({ fromBeginning: true });
  expect(await flagsOf({ topic: "t" }, "live", undefined)).not.toHaveProperty("toEnd");
  expect(readCommand(one, "newest", undefined)).toBeNull();
  expect(
    readCommand({ ...one, conditions: [{ field: "key", operator: "exists" }] }, "live", undefined),
  ).toBeNull();
});
