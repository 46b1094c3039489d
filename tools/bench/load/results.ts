// Figures from the results of loads: rates, costs, totals, and whether a load sustained its rate.
import { WaitHistogram } from "../measure/histogram.ts";
import type { LoadResult } from "./load-spec.ts";

export type LoadTotals = Pick<
  LoadResult,
  "seconds" | "bytes" | "waits" | "loadCpuSeconds" | "serverCpuSeconds"
>;

export function totalsOf(results: readonly (LoadTotals & Pick<LoadResult, "waitCounts">)[]): LoadTotals {
  const waits = new WaitHistogram();
  for (const { waitCounts } of results) waits.addAll(waitCounts);
  const sum = (key: Exclude<keyof LoadTotals, "waits">): number =>
    results.reduce((total, result) => total + (result[key] ?? 0), 0);
  const isKnown = results.every(({ serverCpuSeconds }) => serverCpuSeconds !== null);
  return {
    seconds: sum("seconds"),
    bytes: sum("bytes"),
    waits: waits.summary(),
    loadCpuSeconds: sum("loadCpuSeconds"),
    serverCpuSeconds: isKnown ? sum("serverCpuSeconds") : null,
  };
}

export function megabytesPerSecond({ bytes, seconds }: LoadTotals): number {
  return bytes / seconds / 1e6;
}

export function latencies({ waits }: LoadTotals): Record<string, number> {
  return { "p50 ms": waits.p50Ms, "p99 ms": waits.p99Ms, "max ms": waits.maxMs };
}

export function costs(result: LoadResult): Record<string, number> {
  const { seconds, serverMiB, waits, requests } = result;
  return {
    "requests/s": requests / seconds,
    "p50 ms": waits.p50Ms,
    "p99 ms": waits.p99Ms,
    ...cpuCosts(result),
    ...(serverMiB.length === 0 ? {} : { "MiB a broker": Math.max(...serverMiB) }),
  };
}

export function cpuCosts({ bytes, serverCpuSeconds, loadCpuSeconds }: LoadTotals): Record<string, number> {
  return {
    ...(serverCpuSeconds === null ? {} : { "server CPU s/GB": (serverCpuSeconds / bytes) * 1e9 }),
    "load CPU s/GB": (loadCpuSeconds / bytes) * 1e9,
  };
}

const leastShare = 0.95;

interface RateSeen {
  /** Requested records a second. */
  requested: number;
  /** Records in the measured time. */
  records: number;
  seconds: number;
  /** Records arrive in batches of this size, so with few batches one more or less means nothing. */
  recordsPerBatch: number;
}

/** A message with the requested and the actual rate if the load was too slow; null if it kept the rate. */
export function rateShortfall({ requested, records, seconds, recordsPerBatch }: RateSeen): string | null {
  if (records + recordsPerBatch >= requested * seconds * leastShare) return null;
  const [reached, wanted] = [records / seconds, requested].map((rate) => Number(rate.toPrecision(4)));
  return (
    `reached ${reached} of the requested ${wanted} records/s; ` +
    `at least ${leastShare * 100}% is required, so lower the rate`
  );
}
