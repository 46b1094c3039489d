// test: the command line accepts the commands of the cluster pages.
import { expect, it } from "vitest";
import { parseCommand } from "../../test/console/parse-command.ts";
import { cancelMovesCommand, electLeadersCommand, moveCommand, removeBrokerCommand } from "./cluster.ts";

it("elects preferred leaders in all topics, never unclean ones", async () => {
  const { flags } = await parseCommand(electLeadersCommand);
  expect([flags.topic, flags.unclean]).toEqual([undefined, undefined]);
});

it.each([1_000, 1_001_000, 20_000_000])("moves replicas at %i bytes per second", async (throttle) => {
  expect((await parseCommand(moveCommand([], throttle))).flags).toMatchObject({ execute: true, throttle });
  expect(await parseCommand(moveCommand([4, 5], throttle))).toMatchObject({
    operands: [[4, 5]],
    flags: { throttle },
  });
});

it("cancels moves, and removes a broker", async () => {
  expect((await parseCommand(cancelMovesCommand)).flags.cancel).toBe(true);
  expect((await parseCommand(removeBrokerCommand(4))).operands).toEqual([4]);
});
