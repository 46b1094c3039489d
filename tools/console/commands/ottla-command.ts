// The `ottla` command that does the same as an action in the console. The files beside this one build
// them, the pages show them, and tests check each against the real command line.
import { typedCommand } from "../../../base/shell-command.ts";
import type { CommandLine } from "../server/options.ts";

export interface OttlaCommand {
  /** Such as `["topic", "delete"]`. */
  readonly name: readonly string[];
  /** Positional arguments. They may start with a dash. */
  readonly operands?: readonly string[];
  readonly flags?: readonly string[];
  /** Whose address and login the command needs. The default is the cluster's. */
  readonly target?: "cluster" | "data" | "connect" | "none";
  /** Text for its standard input. */
  readonly input?: string;
}

/** The arguments after `ottla`. */
export function argumentsOf(command: OttlaCommand, line: CommandLine): string[] {
  const { name, operands = [], flags = [], target = "cluster" } = command;
  const options = [...flags, ...(target === "none" ? [] : line[target])];
  return operands.some((operand) => operand.startsWith("-"))
    ? [...name, ...options, "--", ...operands]
    : [...name, ...operands, ...options];
}

/** For sh, bash and zsh. */
export function commandText(command: OttlaCommand, line: CommandLine): string {
  const text = shellWords([...line.program, ...argumentsOf(command, line)]);
  return command.input === undefined ? text : `printf '%s\\n' ${shellWords([command.input])} | ${text}`;
}

const invisible = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

/** A terminal would act on pasted control characters, so words with those are escaped in the $'...' form. */
function shellWords(words: readonly string[]): string {
  const escaped = (character: string): string =>
    invisible.test(character) || "'\\".includes(character)
      ? Array.from(
          new TextEncoder().encode(character),
          (byte) => `\\${byte.toString(8).padStart(3, "0")}`,
        ).join("")
      : character;
  return words
    .map((word) => (invisible.test(word) ? `$'${Array.from(word, escaped).join("")}'` : typedCommand([word])))
    .join(" ");
}
