// test: the command line accepts the commands for brokers, failovers, transactions and sample traffic.
import { expect, it } from "vitest";
import { parseCommand } from "../../../test/console/parse-command.ts";
import {
  abortById,
  abortHanging,
  canaryCommand,
  cancelMovesCommand,
  chaosCommand,
  electLeadersCommand,
  moveCommand,
  removeBrokerCommand,
  removeTrafficCommand,
  trafficCommand,
} from "./cluster.ts";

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

it.each(["kill", "pause", "resume", "start", "slow", "restore-speed"] as const)(
  "chaos %s names a broker and a folder",
  async (action) => {
    expect(await parseCommand(chaosCommand(action, 2))).toEqual({
      operands: [2],
      flags: { data: "cluster" },
    });
  },
);

it("watch runs the canary", async () => {
  expect((await parseCommand(canaryCommand)).flags).toMatchObject({ canary: true });
});

it("writes and removes sample traffic on the console's cluster", async () => {
  const bootstrap = "127.0.0.1:9092";
  expect(await parseCommand(trafficCommand)).toMatchObject({ operands: ["traffic"], flags: { bootstrap } });
  expect((await parseCommand(removeTrafficCommand)).flags).toMatchObject({ bootstrap, remove: true });
});

it.each(["billing-1", "--hanging"])("aborts the id %s", async (id) => {
  const { operands, flags } = await parseCommand(abortById(id));
  expect([operands, flags.execute, flags.hanging]).toEqual([[[id]], true, undefined]);
});

it("aborts one hanging transaction", async () => {
  const { flags } = await parseCommand(abortHanging({ topic: "orders", partition: 2, startOffset: 0 }));
  const topic = [{ topic: "orders", partitions: [2] }];
  expect(flags).toMatchObject({ hanging: true, topic, startOffset: 0, execute: true });
});
