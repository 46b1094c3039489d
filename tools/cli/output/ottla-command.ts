// Spells an Ottla command so that it works on this machine, for messages that suggest one.
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** `ottla ARGS` if the shell finds `ottla`, else `npx ottla ARGS`, as in a clone or in a project. */
export function ottlaCommand(args: string, environment: NodeJS.ProcessEnv = process.env): string {
  // Package managers add the commands of a project to the PATH, but only for the programs that they start.
  const isOfPackageManager = environment.npm_config_user_agent !== undefined;
  const folders = isOfPackageManager ? [] : (environment.PATH ?? "").split(delimiter);
  const isFound = folders.some((folder) => folder !== "" && existsSync(join(folder, "ottla")));
  return isFound ? `ottla ${args}` : `npx ottla ${args}`;
}
