// core: the results of several loads of the same kind as one result.
import { WaitHistogram } from "../measure/histogram.ts";
import type { LoadResult } from "./load-spec.ts";

/** Sums times and counts, and takes the maximum of silences and memory. */
export function joinedResult(results: readonly LoadResult[]): LoadResult {
  const waits = new WaitHistogram();
  for (const { waitCounts } of results) waits.addAll(waitCounts);
  const sum = (of: (result: LoadResult) => number): number =>
    results.reduce((total, result) => total + of(result), 0);
  const longest = (of: (result: LoadResult) => number): number => Math.max(0, ...results.map(of));
  const isKnown = results.every(({ serverCpuSeconds }) => serverCpuSeconds !== null);
  const servers = Math.max(0, ...results.map(({ serverMiB }) => serverMiB.length));
  return {
    seconds: sum(({ seconds }) => seconds),
    requests: sum(({ requests }) => requests),
    records: sum(({ records }) => records),
    bytes: sum(({ bytes }) => bytes),
    waits: waits.summary(),
    waitCounts: waits.counts(),
    recordsInAll: sum(({ recordsInAll }) => recordsInAll),
    errors: countsOf(results.map(({ errors }) => errors)),
    retries: countsOf(results.map(({ retries }) => retries)),
    longestSilenceMs: longest(({ longestSilenceMs }) => longestSilenceMs),
    partitionSilenceMs: longest(({ partitionSilenceMs }) => partitionSilenceMs),
    loadCpuSeconds: sum(({ loadCpuSeconds }) => loadCpuSeconds),
    serverCpuSeconds: isKnown ? sum(({ serverCpuSeconds }) => serverCpuSeconds ?? 0) : null,
    serverMiB: Array.from({ length: servers }, (_, at) => longest(({ serverMiB }) => serverMiB[at] ?? 0)),
  };
}

function countsOf(all: readonly Readonly<Record<string, number>>[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const one of all) {
    for (const [name, times] of Object.entries(one)) counts[name] = (counts[name] ?? 0) + times;
  }
  return counts;
}
