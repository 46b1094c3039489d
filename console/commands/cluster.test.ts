// test: the command line accepts the commands of the cluster pages.
import { expect, it } from "vitest";
import { parseCommand } from "../../test/console/parse-command.ts";
import { electLeadersCommand } from "./cluster.ts";

it("elects preferred leaders in all topics, never unclean ones", async () => {
  const { flags } = await parseCommand(electLeadersCommand);
  expect([flags.topic, flags.unclean]).toEqual([undefined, undefined]);
});
