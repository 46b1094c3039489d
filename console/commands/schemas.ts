// core: the command that prints a version of a schema.
import type { OttlaCommand } from "./ottla-command.ts";

export function showSchema(subject: string, version: number, flags: readonly string[]): OttlaCommand {
  return { name: ["schemas", "show"], operands: [subject, String(version)], flags };
}
