// test: checks a command that the console shows against the real command line, without running it.
import type { Command } from "commander";
import { commandTree } from "../../tools/cli/main.ts";
import { argumentsOf, type OttlaCommand } from "../../tools/console/commands/ottla-command.ts";

const line = {
  program: ["ottla"],
  cluster: ["--bootstrap", "127.0.0.1:9092"],
  data: ["--data", "cluster"],
  connect: ["--url", "http://127.0.0.1:8083"],
};

/** Rejects if `ottla` would refuse the command. Returns its parsed operands and flags. */
export async function parseCommand(
  shown: OttlaCommand,
): Promise<{ operands: unknown[]; flags: Record<string, unknown> }> {
  const program = await commandTree(shown.name.slice(0, 1));
  let command: Command = program;
  for (const name of shown.name) {
    const found = command.commands.find((one) => one.name() === name);
    if (found === undefined) throw new Error(`there is no command ottla ${shown.name.join(" ")}`);
    command = found.exitOverride();
  }
  command.action(() => {});
  await program.parseAsync(argumentsOf(shown, line), { from: "user" });
  return { operands: command.processedArgs, flags: command.opts() };
}
