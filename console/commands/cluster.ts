// core: the commands that the overview and the brokers' pages show.
import type { OttlaCommand } from "./ottla-command.ts";

export const electLeadersCommand: OttlaCommand = { name: ["cluster", "elect-leaders"] };

/** With no moves in progress, it only removes the throttle. */
export const cancelMovesCommand: OttlaCommand = { name: ["cluster", "rebalance"], flags: ["--cancel"] };

/** Drains the brokers, or rebalances if there are none. `throttle` is in bytes per second. */
export function moveCommand(drain: readonly number[], throttle: number | null): OttlaCommand {
  const flags = throttle === null ? [] : ["--throttle", `${throttle / 1_000_000}M`];
  return drain.length === 0
    ? { name: ["cluster", "rebalance"], flags: ["--execute", ...flags] }
    : { name: ["broker", "drain"], operands: drain.map(String), flags };
}

export function removeBrokerCommand(id: number): OttlaCommand {
  return { name: ["broker", "remove"], operands: [String(id)] };
}
