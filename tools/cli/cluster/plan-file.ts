// Reassignment plans as files, in the format of kafka-reassign-partitions. Each tool can carry out the
// plans of the other.

import type { PlannedMove } from "../../operations/balance/plan.ts";
import { UsageError } from "../usage-error.ts";

export interface PlanFile {
  /** By "topic-partition". */
  readonly replicas: ReadonlyMap<string, readonly number[]>;
  /** The file names log directories for replicas. */
  readonly namesFolders: boolean;
}

interface PlanRow {
  readonly topic?: unknown;
  readonly partition?: unknown;
  readonly replicas?: unknown;
  readonly log_dirs?: unknown;
}

export function planFileText(moves: readonly Pick<PlannedMove, "topic" | "partition" | "to">[]): string {
  const partitions = moves.map(({ topic, partition, to }) => ({ topic, partition, replicas: to }));
  return `${JSON.stringify({ version: 1, partitions }, null, 2)}\n`;
}

/** Throws UsageError. */
export function parsePlanFile(text: string, file: string): PlanFile {
  const refuse = (what: string): UsageError =>
    new UsageError(`--plan ${file}: ${what}; expected a file written by --save or kafka-reassign-partitions`);
  let content: unknown;
  try {
    content = JSON.parse(proposedIn(text));
  } catch (error) {
    throw refuse(`it is not JSON (${error instanceof Error ? error.message : error})`);
  }
  const rows: unknown = (content as { partitions?: unknown } | null)?.partitions;
  if (!Array.isArray(rows)) throw refuse('it has no list "partitions"');
  const replicas = new Map(
    rows.map((row: PlanRow | null) => {
      const { topic, partition, replicas } = row ?? {};
      const isRow =
        typeof topic === "string" &&
        isIndex(partition) &&
        Array.isArray(replicas) &&
        replicas.length > 0 &&
        replicas.every(isIndex);
      if (!isRow) throw refuse(`${JSON.stringify(row).slice(0, 80)} is not a partition with replicas`);
      return [`${topic}-${partition}`, replicas as number[]];
    }),
  );
  if (replicas.size < rows.length) throw refuse("it names a partition twice");
  return { replicas, namesFolders: rows.some(namesFolder) };
}

/**
 * The output of `kafka-reassign-partitions --generate` contains both the current and the proposed assignment,
 * each under a heading.
 */
function proposedIn(text: string): string {
  const [, proposed] = text.split(/^Proposed partition reassignment configuration\s*$/m);
  return proposed ?? text;
}

/** With "any" the broker chooses the log directory. */
function namesFolder({ log_dirs: folders }: PlanRow): boolean {
  return Array.isArray(folders) && folders.some((folder) => folder !== "any");
}

function isIndex(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0;
}
