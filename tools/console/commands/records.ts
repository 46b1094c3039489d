// The commands that read and write the same records as the records tab.
import { type Condition, printConditions } from "../../../base/formats/conditions.ts";
import type { Decoders } from "../../../base/formats/decoders.ts";
import type { OttlaCommand } from "./ottla-command.ts";

interface Selection extends Decoders {
  readonly topic: string;
  readonly partitions?: readonly number[] | undefined;
  readonly isByKeyHash?: boolean | undefined;
  readonly conditions?: readonly Condition[] | undefined;
  readonly isCommittedOnly?: boolean | undefined;
}

export function recordCommand(topic: string, partition: number, offset: number): OttlaCommand {
  const range = ["--from-offset", `${offset}`, "--to-offset", `${offset + 1}`];
  return { name: ["consume"], operands: [topic], flags: ["--partition", `${partition}`, ...range, "--json"] };
}

/** Prints the same records as the search, but always the oldest first. */
export function readCommand(
  selection: Selection,
  from: "newest" | "oldest" | "time" | "offset" | "live",
  at: number | undefined,
): OttlaCommand {
  const { topic, partitions, isByKeyHash, conditions = [], isCommittedOnly } = selection;
  const flags: string[] = [];
  if (conditions.length > 0) flags.push("--where", printConditions(conditions));
  for (const part of ["key", "value"] as const) {
    const decoder = selection[`${part}Decoder`] ?? "auto";
    if (decoder !== "auto") flags.push(`--${part}-decoder`, decoder);
  }
  if (isByKeyHash) flags.push("--partition", "key");
  else if (partitions !== undefined) flags.push("--partition", partitions.join(","));
  else if (from === "offset") flags.push("--partition", "all");
  const start = from === "time" && at! < Date.UTC(10_000, 0) ? new Date(at!).toISOString() : `${at}`;
  if (from === "time" || from === "offset") flags.push(`--from-${from}`, start, "--to-end");
  else if (from !== "live") flags.push("--from-beginning", "--to-end");
  if (isCommittedOnly) flags.push("--isolation-level", "read_committed");
  if (isCommittedOnly && from !== "live") flags.push("--stable-only");
  return { name: ["consume"], operands: [topic], flags };
}
