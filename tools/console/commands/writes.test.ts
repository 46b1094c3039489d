// test: the commands of the dialogs that write records are ones that `ottla` accepts.
import { expect, test } from "vitest";
import { parseCommand } from "../../../test/console/parse-command.ts";
import { copyCommands, encodeCommand, writeCommand } from "./writes.ts";

test("a write and a copy", async () => {
  const write = writeCommand({ topic: "-t", partition: 2 }, { value: null });
  expect(write.input).toBe('{"value":null}');
  expect(await parseCommand(write)).toMatchObject({
    operands: ["-t"],
    flags: { records: true, partition: 2 },
  });
  const encode = encodeCommand({ topic: "t", partition: 1 }, '{\n  "a": "b  c"\n}\n', 7, "shop.Order");
  expect(encode.input).toBe('{ "a": "b  c" }');
  expect((await parseCommand(encode)).flags).toMatchObject({ message: "shop.Order", partition: 1 });
  const [from, to] = copyCommands({ topic: "a", partition: 1, offset: 7, bytes: 10_000_000 }, { topic: "b" });
  expect((await parseCommand(from!)).flags).toMatchObject({
    partition: 1,
    fromOffset: 7,
    toOffset: 8,
    json: true,
  });
  expect((await parseCommand(to!)).flags.maxRecordSize).toBeGreaterThan(10_000_000);
});
