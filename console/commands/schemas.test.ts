// test: the command that the Schemas page shows is accepted, and names one version.
import { expect, it } from "vitest";
import { parseCommand } from "../../test/console/parse-command.ts";
import { showSchema } from "./schemas.ts";

it.each(["orders-value", "--id"])("shows a version of %s", async (subject) => {
  const { operands, flags } = await parseCommand(showSchema(subject, 2, ["--schema-registry", "http://r"]));
  expect([operands, flags.schemaRegistry, flags.id]).toEqual([[subject, 2], "http://r", undefined]);
});
