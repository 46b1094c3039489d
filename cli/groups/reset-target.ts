// core: parses the target of an offset reset, and durations.
import type { ResetTarget } from "../../client/operations/reset/plan.ts";
import { timeOf } from "../../client/options/times.ts";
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
  if (options.toTime !== undefined) targets.push({ kind: "time", timestamp: timeIn(options.toTime) });
  if (options.byDuration !== undefined)
    targets.push({ kind: "time", timestamp: timeBefore(options.byDuration, nowMs) });
  if (options.fromFile !== undefined) targets.push({ kind: "file", path: options.fromFile });
  if (targets.length === 1) return targets[0]!;
  throw new UsageError(`specify ${targets.length === 0 ? "one" : "only one"} of ${names}`);
}

function timeIn(text: string): number {
  const time = timeOf(text);
  if (time !== null) return time;
  const should = "an ISO 8601 time (UTC unless it has a zone) or milliseconds since 1970";
  throw new UsageError(`--to-time ${JSON.stringify(text)} should be ${should}`);
}

function timeBefore(text: string, nowMs: number): number {
  const durationMs = parseDuration(text);
  if (durationMs !== null && durationMs <= nowMs) return nowMs - durationMs;
  const why = durationMs === null ? "should be a duration like 90s, 1h30m, 2d or PT1H30M" : "is before 1970";
  throw new UsageError(`--by-duration ${JSON.stringify(text)} ${why}`);
}

const unitsMs: Readonly<Record<string, number>> = {
  w: 7 * 86_400_000,
  d: 86_400_000,
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
};
/** Units in the order in which they may appear, each once. */
const order = ["w", "d", "h", "m", "s", "ms"];
const iso = /^P(?=.)(?:(\d+)W)?(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d{1,3})?)S)?)?$/i;

/** Parses 90s, 1h30m, 2d or PT1H30M. Returns milliseconds, or null if the text is not a duration. */
export function parseDuration(text: string): number | null {
  const ms = /^p/i.test(text) ? ofIso(text) : ofUnits(text);
  return ms !== null && Number.isSafeInteger(ms) ? ms : null;
}

function ofIso(text: string): number | null {
  const match = iso.exec(text);
  if (match === null) return null;
  const parts = match.slice(1, 6).map((part) => Number(part ?? 0));
  return Math.round(parts.reduce((sum, part, at) => sum + part * unitsMs[order[at]!]!, 0));
}

function ofUnits(text: string): number | null {
  if (!/^(\d+(ms|[wdhms]))+$/i.test(text)) return null;
  let sum = 0;
  let last = -1;
  for (const [, count, unit] of text.toLowerCase().matchAll(/(\d+)(ms|[wdhms])/g)) {
    const at = order.indexOf(unit!);
    if (at <= last) return null;
    last = at;
    sum += Number(count) * unitsMs[unit!]!;
  }
  return sum;
}
