// test: the error with which a command rejects its arguments.
import { commandTree } from "../../../tools/cli/main.ts";

/** Null if the command succeeds. Prints nothing. */
export async function parseError(command: string, ...args: string[]): Promise<unknown> {
  const program = await commandTree([command]);
  for (const one of [program, ...program.commands.flatMap((each) => [each, ...each.commands])])
    one.configureOutput({ writeErr: () => {}, writeOut: () => {} });
  try {
    await program.parseAsync([command, ...args], { from: "user" });
    return null;
  } catch (error) {
    return error;
  }
}
