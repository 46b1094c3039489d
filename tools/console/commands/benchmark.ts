// The benchmark that the console can run: its limits, and its command. The server runs this command.
import type { OttlaCommand } from "./ottla-command.ts";

export interface BenchmarkPlan {
  readonly partitions: readonly number[];
  readonly seconds: number;
  readonly warmupSeconds: number;
  readonly recordBytes: number;
  readonly acks: "all" | "1";
}

/** Least and most. They keep a run within what a laptop's disk and open files allow. */
export const planLimits = {
  partitions: [1, 2_000],
  seconds: [1, 30],
  warmupSeconds: [0, 60],
  recordBytes: [10, 500_000],
} as const;

export const pointsMax = 12;

export function benchmarkCommand(plan: BenchmarkPlan): OttlaCommand {
  const flags = {
    "--list": plan.partitions.join(","),
    "--seconds": plan.seconds,
    "--record-size": plan.recordBytes,
    "--acks": plan.acks,
    "--ottla-warmup": plan.warmupSeconds,
    "--warmup": 1,
    "--pairs": 1,
  };
  return { name: ["bench", "partitions"], flags: Object.entries(flags).flat().map(String) };
}

/** The plan that the form's fields describe, or the name of the first field that is wrong. */
export function planOf(
  fields: Readonly<Record<keyof BenchmarkPlan, string>>,
): BenchmarkPlan | keyof typeof planLimits {
  const counts = fields.partitions.split(/[\s,]+/).filter((word) => word !== "");
  for (const name of Object.keys(planLimits) as (keyof typeof planLimits)[]) {
    const [least, most] = planLimits[name];
    const words = name === "partitions" ? counts : [fields[name].trim()];
    const isValid = (word: string): boolean => /^\d+$/.test(word) && +word >= least && +word <= most;
    if (words.length === 0 || words.length > pointsMax || !words.every(isValid)) return name;
  }
  return {
    partitions: [...new Set(counts.map(Number))].sort((a, b) => a - b),
    seconds: +fields.seconds,
    warmupSeconds: +fields.warmupSeconds,
    recordBytes: +fields.recordBytes,
    acks: fields.acks === "1" ? "1" : "all",
  };
}
