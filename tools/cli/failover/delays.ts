// What an application notices of a failure: how long its records take from `send` to a member of its group.
import { type Delay, distributionOf } from "./report.ts";

export interface Trip {
  readonly sentMs: number;
  /** Of its first delivery; null while it is on its way. */
  receivedMs: number | null;
}

/** A second is calm if the p90 of its records is at most this much above the p90 before the failure. */
const toleranceMs = 50;
/** So many calm seconds in a row end a disturbance. */
const calmSeconds = 5;

/** A record that has not arrived counts with its delay so far. */
function delaysOf(trips: readonly Trip[], nowMs: number): number[] {
  return trips.map(({ sentMs, receivedMs }) => (receivedMs ?? nowMs) - sentMs);
}

/** Neither list may be empty. */
export function delayOf(calm: readonly Trip[], during: readonly Trip[], nowMs: number): Delay {
  const { count, median, worst } = distributionOf(delaysOf(during, nowMs))!;
  return {
    calmMs: distributionOf(delaysOf(calm, nowMs))!.median,
    medianMs: median,
    longestMs: worst,
    records: count,
    undelivered: during.filter(({ receivedMs }) => receivedMs === null).length,
  };
}

/** The time from the first record of `during` until delays stayed calm, in steps of 1 s. Null if not yet. */
export function calmAfterMs(calm: readonly Trip[], during: readonly Trip[], nowMs: number): number | null {
  const limitMs = distributionOf(delaysOf(calm, nowMs))!.p90 + toleranceMs;
  const fromMs = during[0]?.sentMs ?? nowMs;
  const bySecond = Map.groupBy(during, ({ sentMs }) => Math.floor((sentMs - fromMs) / 1_000));
  const isCalm = (second: number): boolean =>
    (distributionOf(delaysOf(bySecond.get(second) ?? [], nowMs))?.p90 ?? Infinity) <= limitMs;
  // Younger records have had no time to be late.
  const seconds = Math.floor((nowMs - limitMs - fromMs) / 1_000);
  let first = seconds;
  while (first > 0 && isCalm(first - 1)) first--;
  return seconds - first >= calmSeconds ? first * 1_000 : null;
}
