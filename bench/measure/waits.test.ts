// test: gaps between acknowledgements, and the check that a load sustained its rate.
import { describe, expect, it } from "vitest";
import { Gaps, rateShortfall } from "./waits.ts";

describe("Gaps", () => {
  it("gives the longest time between two acknowledgements", () => {
    const gaps = new Gaps(100);
    for (const nowMs of [101, 103, 110, 112]) gaps.acknowledge(nowMs);
    expect(gaps.longestMs).toBe(7);
    expect(gaps.acknowledged).toBe(4);
  });

  it("counts the whole present gap when a new measurement starts", () => {
    const gaps = new Gaps(0);
    gaps.acknowledge(50);
    gaps.begin();
    expect(gaps.longestMs).toBe(0);
    gaps.acknowledge(58);
    gaps.acknowledge(59);
    expect(gaps.longestMs).toBe(8);
  });
});

const seen = { asked: 1_000, seconds: 10, recordsPerBatch: 16 };

describe("a rate", () => {
  it("is kept from 95 % of it on", () => {
    expect(rateShortfall({ ...seen, records: 10_000 })).toBeNull();
    expect(rateShortfall({ ...seen, records: 9_500 })).toBeNull();
    expect(rateShortfall({ ...seen, records: 9_400 })).toContain(
      "reached 940 of the requested 1000 records/s",
    );
  });

  it("is not missed by one batch, where there are few", () => {
    const slow = { asked: 1, seconds: 10, recordsPerBatch: 16 };
    expect(rateShortfall({ ...slow, records: 0 })).toBeNull();
    expect(rateShortfall({ ...slow, seconds: 60, records: 16 })).toContain("reached 0.2667 of");
  });
});
