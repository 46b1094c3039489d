// `ottla bench`: figures of this machine, for Ottla alone or alternating with Apache Kafka, as
// tables or JSON. Progress goes to stderr.
import type { Command } from "commander";
import { addAllCommand } from "./all.ts";
import { addApplicationCommands } from "./applications.ts";
import { addBrokerCommands, addProduceCommands } from "./brokers.ts";
import { addCoresCommand } from "./cores.ts";
import { addGroupsCommand } from "./groups.ts";
import { addPartitionsCommand, addRunCommand, addSteadyCommand } from "./load.ts";
import { addFailoverCommand, addRestartCommands } from "./own-clusters.ts";
import { addQueuesCommand } from "./queues.ts";
import { checkUnusedFlags, hideRefusedFlags } from "./unused-flags.ts";
import { addWorkCommand } from "./work.ts";

export function addBenchCommand(program: Command): void {
  const bench = program
    .command("bench")
    .description("benchmark Ottla on this machine, alone or compared with Apache Kafka")
    .hook("preAction", (_, command) => checkUnusedFlags(command));
  addRunCommand(bench);
  addSteadyCommand(bench);
  addPartitionsCommand(bench);
  addFailoverCommand(bench);
  bench.commandsGroup("Other benchmarks:");
  addProduceCommands(bench);
  addBrokerCommands(bench);
  addGroupsCommand(bench);
  addRestartCommands(bench);
  addCoresCommand(bench);
  addApplicationCommands(bench);
  addQueuesCommand(bench);
  addWorkCommand(bench);
  addAllCommand(bench);
  hideRefusedFlags(bench);
  for (const command of bench.commands) command.exitOverride();
}
