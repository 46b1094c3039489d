// test: results of several loads add up to one.
import { expect, it } from "vitest";
import { WaitHistogram } from "../measure/histogram.ts";
import { joinedResult } from "./joined-result.ts";
import type { LoadResult } from "./load-spec.ts";

function result(waitMs: number, more: Partial<LoadResult> = {}): LoadResult {
  const waits = new WaitHistogram();
  waits.add(waitMs);
  return {
    seconds: 2,
    requests: 1,
    records: 100,
    bytes: 1_000,
    waits: waits.summary(),
    waitCounts: waits.counts(),
    recordsInAll: 150,
    errors: {},
    retries: {},
    longestSilenceMs: waitMs,
    partitionSilenceMs: 0,
    loadCpuSeconds: 0.5,
    serverCpuSeconds: 1,
    serverMiB: [100, 90],
    ...more,
  };
}

it("adds times and counts, and keeps the longest silence and the most memory", () => {
  const joined = joinedResult([
    result(5, { errors: { TIMED_OUT: 1 } }),
    result(9, { errors: { TIMED_OUT: 2, CLOSED: 1 }, serverMiB: [80, 95] }),
  ]);
  expect(joined).toMatchObject({ seconds: 4, requests: 2, records: 200, bytes: 2_000, recordsInAll: 300 });
  expect(joined).toMatchObject({ loadCpuSeconds: 1, serverCpuSeconds: 2, longestSilenceMs: 9 });
  expect(joined.errors).toEqual({ TIMED_OUT: 3, CLOSED: 1 });
  expect(joined.serverMiB).toEqual([100, 95]);
  expect(joined.waits).toMatchObject({ count: 2, maxMs: 9 });
});

it("does not know the CPU time of servers if a part does not", () => {
  expect(joinedResult([result(1), result(1, { serverCpuSeconds: null })]).serverCpuSeconds).toBeNull();
});
