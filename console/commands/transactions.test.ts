// test: the commands that the Transactions page shows are accepted, and name one transaction.
import { expect, it } from "vitest";
import { parseCommand } from "../../test/console/parse-command.ts";
import { abortById, abortHanging } from "./transactions.ts";

it.each(["billing-1", "--hanging"])("aborts the id %s", async (id) => {
  const { operands, flags } = await parseCommand(abortById(id));
  expect([operands, flags.execute, flags.hanging]).toEqual([[[id]], true, undefined]);
});

it("aborts one hanging transaction", async () => {
  const { flags } = await parseCommand(abortHanging({ topic: "orders", partition: 2, startOffset: 0 }));
  const topic = [{ topic: "orders", partitions: [2] }];
  expect(flags).toMatchObject({ hanging: true, topic, startOffset: 0, execute: true });
});
