// test: results of several loads add up to one, and a load that misses its rate is noticed.
import { describe, expect, it } from "vitest";
import { WaitHistogram } from "../measure/histogram.ts";
import { rateShortfall, totalsOf } from "./results.ts";

function result(waitMs: number, serverCpuSeconds: number | null = 1) {
  const waits = new WaitHistogram();
  waits.add(waitMs);
  const costs = { loadCpuSeconds: 0.5, serverCpuSeconds };
  return { seconds: 2, bytes: 1_000, waits: waits.summary(), waitCounts: waits.counts(), ...costs };
}

it("adds times and counts, and merges the latencies", () => {
  const totals = totalsOf([result(5), result(9)]);
  expect(totals).toMatchObject({ seconds: 4, bytes: 2_000, loadCpuSeconds: 1, serverCpuSeconds: 2 });
  expect(totals.waits).toMatchObject({ count: 2, maxMs: 9 });
});

it("does not know the CPU time of servers if a part does not", () => {
  expect(totalsOf([result(1), result(1, null)]).serverCpuSeconds).toBeNull();
});

const seen = { requested: 1_000, seconds: 10, recordsPerBatch: 16 };

describe("a rate", () => {
  it("is kept from 95 % of it on", () => {
    expect(rateShortfall({ ...seen, records: 10_000 })).toBeNull();
    expect(rateShortfall({ ...seen, records: 9_500 })).toBeNull();
    expect(rateShortfall({ ...seen, records: 9_400 })).toContain(
      "reached 940 of the requested 1000 records/s",
    );
  });

  it("is not missed by one batch, where there are few", () => {
    const slow = { requested: 1, seconds: 10, recordsPerBatch: 16 };
    expect(rateShortfall({ ...slow, records: 0 })).toBeNull();
    expect(rateShortfall({ ...slow, seconds: 60, records: 16 })).toContain("reached 0.2667 of");
  });
});
