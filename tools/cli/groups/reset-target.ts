// Parses the target of an offset reset.

import { timeOf } from "../../../base/times.ts";
import { parseDuration } from "../../operations/reset/duration.ts";
import type { ResetTarget } from "../../operations/reset/plan.ts";
import { UsageError } from "../usage-error.ts";

export interface TargetOptions {
  readonly toEarliest?: boolean;
  readonly toLatest?: boolean;
  readonly toCurrent?: boolean;
  readonly toOffset?: number;
  readonly shiftBy?: number;
  readonly toTime?: string;
  readonly byDuration?: string;
  readonly fromFile?: string;
}

const names =
  "--to-earliest, --to-latest, --to-current, --to-offset N, --shift-by N, --to-time T, --by-duration D and " +
  "--from-file F";

/** Throws UsageError unless the options name exactly one target. */
export function resetTarget(options: TargetOptions, nowMs: number): ResetTarget {
  const targets: ResetTarget[] = [];
  if (options.toEarliest) targets.push({ kind: "earliest" });
  if (options.toLatest) targets.push({ kind: "latest" });
  if (options.toCurrent) targets.push({ kind: "current" });
  if (options.toOffset !== undefined) targets.push({ kind: "offset", offset: options.toOffset });
  if (options.shiftBy !== undefined) targets.push({ kind: "shift", by: options.shiftBy });
  if (
    options.toTime !== undefined &&
    timeOf(options.toTime) === null &&
    parseDuration(options.toTime) !== null
  )
    throw new UsageError(`--to-time takes a time; for an age, use --by-duration ${options.toTime}`);
  if (options.toTime !== undefined)
    targets.push({ kind: "time", timestamp: timeIn("--to-time", options.toTime) });
  if (options.byDuration !== undefined)
    targets.push({ kind: "time", timestamp: timeBefore(options.byDuration, nowMs) });
  if (options.fromFile !== undefined) targets.push({ kind: "file", path: options.fromFile });
  if (targets.length === 1) return targets[0]!;
  throw new UsageError(`specify ${targets.length === 0 ? "one" : "only one"} of ${names}`);
}

/** Throws UsageError. */
export function timeIn(flag: string, text: string): number {
  const time = timeOf(text);
  if (time !== null) return time;
  const should = "an ISO 8601 time (UTC unless it has a zone) or milliseconds since 1970";
  throw new UsageError(`${flag} ${JSON.stringify(text)} should be ${should}`);
}

function timeBefore(text: string, nowMs: number): number {
  const durationMs = parseDuration(text);
  if (durationMs !== null && durationMs <= nowMs) return nowMs - durationMs;
  const why = durationMs === null ? "should be a duration like 90s, 1h30m, 2d or PT1H30M" : "is before 1970";
  throw new UsageError(`--by-duration ${JSON.stringify(text)} ${why}`);
}
