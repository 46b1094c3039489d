// core: the commands for the actions of the Failover page.
import type { OttlaCommand } from "./ottla-command.ts";

export type ChaosAction = "kill" | "pause" | "resume" | "start";

export function chaosCommand(action: ChaosAction, id: number): OttlaCommand {
  return { name: ["chaos", action], operands: [String(id)], target: "data" };
}

/** It runs the same canary. */
export const canaryCommand: OttlaCommand = { name: ["watch"] };
