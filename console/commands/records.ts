// core: the commands that read and write the same records as the records tab.
import type { OttlaCommand } from "./ottla-command.ts";

interface Selection {
  readonly topic: string;
  readonly partitions?: readonly number[] | undefined;
  readonly conditions?: readonly unknown[] | undefined;
  readonly isCommittedOnly?: boolean | undefined;
}

export interface Target {
  readonly topic: string;
  readonly partition?: number | undefined;
}

/** `ottla produce` refuses more than 1 MiB unless it is told otherwise. */
function produce({ topic, partition }: Target, bytes: number): OttlaCommand {
  const flags = ["--records", ...(partition === undefined ? [] : ["--partition", `${partition}`])];
  if (bytes > 500_000) flags.push("--max-record-size", "100M");
  return { name: ["produce"], operands: [topic], flags };
}

/** `record` has the form of a line of `ottla consume --json`. */
export function writeCommand(to: Target, record: object): OttlaCommand {
  const input = JSON.stringify(record);
  return { ...produce(to, 3 * input.length), input };
}

export function recordCommand(topic: string, partition: number, offset: number): OttlaCommand {
  const range = ["--from-offset", `${offset}`, "--to-offset", `${offset + 1}`];
  return { name: ["consume"], operands: [topic], flags: ["--partition", `${partition}`, ...range, "--json"] };
}

/** The output of the first is piped into the second. */
export function copyCommands(
  from: { topic: string; partition: number; offset: number; bytes: number },
  to: Target,
): OttlaCommand[] {
  return [recordCommand(from.topic, from.partition, from.offset), produce(to, from.bytes)];
}

/** Null if `ottla consume` cannot do it: that has no filters, and reads one partition or all, forwards. */
export function readCommand(
  { topic, partitions, conditions = [], isCommittedOnly }: Selection,
  from: "newest" | "oldest" | "time" | "offset" | "live",
  at: number | undefined,
): OttlaCommand | null {
  if (conditions.length > 0 || from === "newest" || (partitions?.length ?? 0) > 1) return null;
  if (from === "offset" && partitions === undefined) return null;
  const start = from === "oldest" ? ["--from-beginning"] : [`--from-${from}`, `${at}`];
  const flags = [
    ...(partitions === undefined ? [] : ["--partition", `${partitions[0]}`]),
    ...(from === "live" ? [] : [...start, "--to-end"]),
    ...(isCommittedOnly ? ["--isolation-level", "read_committed"] : []),
  ];
  return { name: ["consume"], operands: [topic], flags };
}
