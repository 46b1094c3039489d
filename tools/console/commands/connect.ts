// The `ottla connect` commands for the actions on connectors.
import type { OttlaCommand } from "./ottla-command.ts";

export type Control = "pause" | "resume" | "stop" | "restart" | "delete";

export function controlCommand(control: Control, name: string): OttlaCommand {
  return { name: ["connect", control], operands: [name], target: "connect" };
}

export function manageCommand(url: string): OttlaCommand {
  return { name: ["console"], flags: ["--connect", url] };
}

/**
 * `open` is the whole configuration, if the server has found no secret in it. Otherwise the command names a
 * file, because a mask or a placeholder would be stored as the password by whoever pastes it.
 */
export function applyCommand(open: readonly { name: string; value: string }[] | null): OttlaCommand {
  const command = { name: ["connect", "apply"], target: "connect" } as const;
  if (open === null) return { ...command, operands: ["connector.json"] };
  const input = JSON.stringify(Object.fromEntries(open.map(({ name, value }) => [name, value])));
  return { ...command, operands: ["/dev/stdin"], input };
}
