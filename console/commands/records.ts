// core: the commands that read and write the same records as the records tab.
import type { OttlaCommand } from "./ottla-command.ts";

interface Selection {
  readonly topic: string;
  readonly partitions?: readonly number[] | undefined;
  readonly conditions?: readonly unknown[] | undefined;
  readonly isCommittedOnly?: boolean | undefined;
}

export function recordCommand(topic: string, partition: number, offset: number): OttlaCommand {
  const range = ["--from-offset", `${offset}`, "--to-offset", `${offset + 1}`];
  return { name: ["consume"], operands: [topic], flags: ["--partition", `${partition}`, ...range, "--json"] };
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
