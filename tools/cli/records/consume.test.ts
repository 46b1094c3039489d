// test: wrong usage of `ottla consume` is refused before the command connects to a cluster.

import { expect, it } from "vitest";
import { parseError } from "../../../test/support/commands/parse-error.ts";
import { unusedServer } from "../../../test/support/commands/unused-server.ts";
import { UsageError } from "../usage-error.ts";

it("wrong usage is refused, and says what is wrong", async () => {
  await using server = await unusedServer();
  const cases: [string[], string][] = [
    [["a", "b"], "reading several topics requires --group"],
    [["a", "--protocol", "classic"], "--protocol requires --group"],
    [["a", "--group", ""], "the group id is empty"],
    [
      ["a", "--group", "g", "--from-offset", "5", "--partition", "0"],
      "--from-offset cannot be combined with --group",
    ],
    [["a", "--group", "g", "--from-time", "2026-01-01"], "--from-time cannot be combined with --group"],
    [["a", "--group", "g", "--partition", "0"], "--partition cannot be combined with --group"],
    [["a", "--group", "g", "--to-end"], "(change them with ottla group reset)"],
    [["a", "--group", "g", "--in-order"], "--in-order cannot be combined with --group"],
    [["a", "--from-offset", "5"], "--from-offset needs --partition"],
    [["a", "--last", "5", "--from-beginning"], "--from-beginning cannot be combined with --last"],
    [["a", "--from-time", "soon"], "nor an age such as 1h"],
    [["a", "--to-end", "--to-time", "5"], "use only one of --to-end"],
    [["a", "--from-time", "9", "--to-time", "5"], "the range ends before it begins"],
    [["a", "--where", "key = a b"], "needs quotes\n  key = a b\n          ^"],
    [["a", "--where", "key = a or .b..c exists"], "items[*].id.\n  key = a or .b..c exists\n             ^"],
    [["a", "--where", "id = 7"], "expected key, value, header.NAME or a path"],
    [["a", "--where", ".id >= 7"], "expected =, !=, <, >"],
    [["a", "--where", 'key = "a'], "quote to be closed"],
    [["a", "--where", "key matches ("], "regular expression cannot be used"],
    [["a", "--where", "key = a or value = b", "--partition", "key"], "--partition key needs"],
    [["a", "--partition", "0-1", "--to-offset", "5"], "need a single --partition"],
    [["a", "--key-decoder", "int64", "--no-decode"], "cannot be combined"],
    [["a", "--value-decoder", "hex", "--raw"], "--raw prints the stored bytes"],
  ];
  for (const [args, text] of cases) {
    const error = await parseError("consume", ...args);
    expect(error).toBeInstanceOf(UsageError);
    expect((error as Error).message).toContain(text);
  }
  expect(await parseError("consume", "a", "--group", "g", "--protocol", "eager")).toMatchObject({
    code: "commander.invalidArgument",
  });
  expect(await parseError("consume")).toMatchObject({ code: "commander.missingArgument" });
  expect(server.connections()).toBe(0);
});
