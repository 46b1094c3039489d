// The commands for actions on brokers, failovers, transactions and sample traffic.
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

export type ChaosAction = "kill" | "pause" | "resume" | "start" | "slow" | "slow-disk" | "restore-speed";

export function chaosCommand(action: ChaosAction, id: number): OttlaCommand {
  return { name: ["chaos", action], operands: [String(id)], target: "data" };
}

/** It runs the same canary. */
export const canaryCommand: OttlaCommand = { name: ["watch"] };

export const trafficCommand: OttlaCommand = { name: ["demo"], operands: ["traffic"] };
export const removeTrafficCommand: OttlaCommand = { ...trafficCommand, flags: ["--remove"] };

export function abortById(transactionalId: string): OttlaCommand {
  return { name: ["transactions", "abort"], operands: [transactionalId], flags: ["--execute"] };
}

export function abortHanging(at: { topic: string; partition: number; startOffset: number }): OttlaCommand {
  const place = ["--topic", `${at.topic}:${at.partition}`, "--start-offset", String(at.startOffset)];
  return { name: ["transactions", "abort"], flags: ["--hanging", ...place, "--execute"] };
}
