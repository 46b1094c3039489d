// The commands that do the same as the actions on groups.
import type { OttlaCommand } from "./ottla-command.ts";

export const resetTargets = [
  "earliest",
  "latest",
  "time",
  "duration",
  "offset",
  "shift",
  "current",
  "file",
] as const;

/** The fields of the reset dialog, as typed. */
export interface ResetChoice {
  readonly group: string;
  /** Empty for all topics in which the group has offsets. */
  readonly topic: string;
  /** Such as `0,2`. Empty for all. */
  readonly partitions: string;
  readonly to: (typeof resetTargets)[number];
  /** The offset, shift, time or duration, or the lines of the file. */
  readonly value: string;
}

const valueFlags = {
  time: "--to-time",
  duration: "--by-duration",
  offset: "--to-offset",
  shift: "--shift-by",
};

export function resetCommand({ group, topic, partitions, to, value }: ResetChoice): OttlaCommand {
  const command = { name: ["group", "reset"], operands: [group] };
  if (to === "file") return { ...command, flags: ["--from-file", "/dev/stdin", "--execute"], input: value };
  const scope =
    topic === "" ? ["--all-topics"] : ["--topic", partitions === "" ? topic : `${topic}:${partitions}`];
  const target =
    to === "earliest" || to === "latest" || to === "current" ? [`--to-${to}`] : [valueFlags[to], value];
  return { ...command, flags: [...scope, ...target, "--execute"] };
}

export function deleteGroupCommand(group: string): OttlaCommand {
  return { name: ["group", "delete"], operands: [group] };
}

export function redriveCommand(group: string, isForced: boolean): OttlaCommand {
  return {
    name: ["group", "redrive"],
    operands: [group],
    flags: [...(isForced ? ["--force"] : []), "--execute"],
  };
}
