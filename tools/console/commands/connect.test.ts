// test: the commands that the Connect pages show are ones that `ottla` accepts.
import { expect, it } from "vitest";
import { readConnectorFile } from "../../../connect/config/properties.ts";
import { parseCommand } from "../../../test/console/parse-command.ts";
import { applyCommand, controlCommand } from "./connect.ts";

it.for(["pause", "resume", "stop", "restart", "delete"] as const)("%s", async (control) => {
  expect((await parseCommand(controlCommand(control, "-a b"))).operands).toEqual(["-a b"]);
});

it("applies a configuration from standard input, or from a file if it has secrets", async () => {
  const command = applyCommand([
    { name: "name", value: "a" },
    { name: "topics", value: "b" },
  ]);
  expect((await parseCommand(command)).operands).toEqual([["/dev/stdin"]]);
  expect(readConnectorFile(command.input!, "/dev/stdin").config).toEqual({ name: "a", topics: "b" });
  expect((await parseCommand(applyCommand(null))).operands).toEqual([["connector.json"]]);
  expect(applyCommand(null).input).toBeUndefined();
});
