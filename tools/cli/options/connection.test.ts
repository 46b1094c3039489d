// test: a connection flag that no command knows by name reaches every connection.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { parseBootstrap } from "../../../client/options/connection-options.ts";
import { probeConnections } from "../../../test/support/fakes/connection-probe.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/index.ts";
import { commandTree } from "../main.ts";
import { findBootstrap } from "./wait-for-cluster.ts";

let cluster: Cluster;
const folder = suiteFolder();
const input = join(folder, "input.txt");

beforeAll(async () => {
  writeFileSync(input, "one\n");
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(() => cluster.stop());

function addProbeFlag(command: Command): void {
  if (command.commands.length === 0) command.option("--probe <value>");
  for (const one of command.commands) addProbeFlag(one);
}

it("reaches every connection that a command opens", async () => {
  const commands = [
    ["topic", "create", "orders"],
    ["produce", "orders", "--input", input],
    ["consume", "orders", "--from-beginning", "--to-end"],
    ["consume", "orders", "--from-beginning", "--group", "g", "--protocol", "consumer", "--max", "1"],
    ["group", "reset", "g", "--to-earliest", "--all-topics"],
    ["config", "describe", "--broker", "1"],
    ["cluster", "status"],
    ["transactions", "list"],
  ];
  using _silence = vi.spyOn(process.stdout, "write").mockImplementation((...args: unknown[]) => {
    (args.find((one) => typeof one === "function") as (() => void) | undefined)?.();
    return true;
  });
  for (const args of commands) {
    using probe = probeConnections();
    const program = await commandTree(args.slice(0, 1));
    addProbeFlag(program);
    await program.parseAsync([...args, "--probe", "set", "--bootstrap", cluster.bootstrap], { from: "user" });
    expect(probe.reached, args.join(" ")).not.toEqual([]);
    expect(probe.missed, args.join(" ")).toEqual([]);
  }
}, 60_000);

it("reaches the search for a default server", async () => {
  using probe = probeConnections();
  const { bootstrap } = cluster;
  await findBootstrap(realClientEnv(), { bootstrap, ...probe.option }, parseBootstrap(bootstrap));
  expect(probe.reached).not.toEqual([]);
  expect(probe.missed).toEqual([]);
});
