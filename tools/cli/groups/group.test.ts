// test: wrong usage of `ottla group` is refused before the command connects to a cluster.

import { expect, it } from "vitest";
import { parseError } from "../../../test/support/commands/parse-error.ts";
import { unusedServer } from "../../../test/support/commands/unused-server.ts";
import { isUsageError } from "../usage-error.ts";

it("wrong usage is refused, and says what is wrong", async () => {
  await using server = await unusedServer();
  const cases: [string[], string][] = [
    [["describe", ""], "the group id is empty"],
    [["delete", "a", "x".repeat(40_000)], "has 40000 bytes"],
    [["reset", "g", "--topic", "t"], "specify one of"],
    [["reset", "g", "--topic", "t", "--to-earliest", "--shift-by", "-3"], "specify only one of"],
    [["reset", "g", "--to-earliest"], "specify either --topic NAME"],
    [["reset", "g", "--topic", "t", "--all-topics", "--to-latest"], "specify either --topic NAME"],
    [["reset", "g", "--topic", "t:x", "--to-latest"], "is not a partition"],
    [["reset", "g", "--topic", "t", "--to-time", "soon"], "should be an ISO 8601 time"],
    [["reset", "g", "--topic", "t", "--to-time", "1", "--to-datetime", "1"], "use only one"],
    [["reset", "g", "--topic", "t", "--by-duration", "1y"], "should be a duration"],
    [["reset", "g", "--from-file", "/nowhere/f.csv"], "--from-file /nowhere/f.csv: ENOENT"],
    [["reset", "g", "--topic", "t", "--to-latest", "--execute", "--dry-run"], "cannot be combined"],
    [["seek", "g", "t", "5"], "should be a topic and one partition"],
    [["remove-members", "g"], "specify either --instance ID"],
    [["remove-members", "g", "--all", "--member", "m"], "specify either --instance ID"],
    [["delete-offsets", "g"], "specify --topic NAME"],
  ];
  for (const [args, text] of cases) {
    const error = await parseError("group", ...args);
    expect(isUsageError(error), String(error)).toBe(true);
    expect((error as Error).message).toContain(text);
  }
  for (const args of [
    ["list", "--state", "Sleepy"],
    ["reset", "g", "--topic", "t", "--to-offset", "-1"],
    ["lag", "--watch", "0"],
    ["seek", "g", "t:0", "x"],
  ])
    expect(await parseError("group", ...args)).toMatchObject({ code: "commander.invalidArgument" });
  expect(server.connections()).toBe(0);
});
