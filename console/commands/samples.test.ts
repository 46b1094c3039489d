// test: the commands for sample traffic are accepted by the command line.
import { expect, it } from "vitest";
import { parseCommand } from "../../test/console/parse-command.ts";
import { removeTrafficCommand, trafficCommand } from "./samples.ts";

it("writes and removes sample traffic on the console's cluster", async () => {
  const bootstrap = "127.0.0.1:9092";
  expect(await parseCommand(trafficCommand)).toMatchObject({ operands: ["traffic"], flags: { bootstrap } });
  expect((await parseCommand(removeTrafficCommand)).flags).toMatchObject({ bootstrap, remove: true });
});
