// test: each kind of failure affects the broker that its name says, and gaps are measured in full.
import { describe, expect, it } from "vitest";
import { Gaps, placeFor } from "./outage.ts";

describe("placeFor", () => {
  it("chooses the broker that the case names, and puts the leader first", () => {
    const kinds = ["leader", "controller", "follower"] as const;
    const places = kinds.map((kind) => ({ kind, ...placeFor(kind, 2, [1, 2, 3]) }));
    expect(places).toEqual([
      { kind: "leader", victim: 1, replicas: [1, 3, 2] },
      { kind: "controller", victim: 2, replicas: [2, 1, 3] },
      { kind: "follower", victim: 3, replicas: [1, 3, 2] },
    ]);
  });

  it("needs three brokers", () => {
    expect(() => placeFor("leader", 1, [1, 2])).toThrow("too few");
  });
});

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
