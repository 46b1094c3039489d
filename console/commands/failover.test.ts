// test: the command line accepts the commands that the Failover page shows.
import { expect, it } from "vitest";
import { parseCommand } from "../../test/console/parse-command.ts";
import { canaryCommand, chaosCommand } from "./failover.ts";

it.each(["kill", "pause", "resume", "start"] as const)(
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
