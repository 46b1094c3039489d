// test: estimating the difference between two clocks, and recognizing events that several nodes saw.
import { describe, expect, it } from "vitest";
import { ClockShift, DistinctEvents } from "./events.ts";

describe("the shift of a node's clock", () => {
  it("is the middle of what an exchange allows, and narrows with quick ones", () => {
    const shift = new ClockShift();
    expect(shift.ms).toBe(0);
    shift.addSample({ sentMs: 90_000, nowMs: 50, receivedMs: 90_100 });
    expect(shift.ms).toBe(90_000);
    shift.addSample({ sentMs: 91_000, nowMs: 1_008, receivedMs: 91_010 });
    expect(shift.ms).toBe(89_997);
    // A slow answer gives no better estimate.
    shift.addSample({ sentMs: 92_000, nowMs: 2_900, receivedMs: 93_000 });
    expect(shift.ms).toBe(89_997);
  });

  it("is none where both may be one clock", () => {
    const shift = new ClockShift();
    shift.addSample({ sentMs: 1_000, nowMs: 1_030, receivedMs: 1_031 });
    shift.addSample({ sentMs: 2_000, nowMs: 2_000, receivedMs: 2_000 });
    expect(shift.ms).toBe(0);
  });

  it("is another one when a clock is set", () => {
    const shift = new ClockShift();
    shift.addSample({ sentMs: 1_000, nowMs: 1_000, receivedMs: 1_001 });
    shift.addSample({ sentMs: 2_000, nowMs: 7_000, receivedMs: 2_000 });
    expect(shift.ms).toBe(-5_000);
  });
});

const event = (node: number, wallMs: number, broker = 2, kind = "fenced") => ({
  node,
  wallMs,
  sequence: 0,
  monotonicMs: 0,
  kind,
  detail: { broker },
});

describe("an event", () => {
  it("is reported once if several nodes saw it within a moment", () => {
    const distinct = new DistinctEvents();
    expect([event(1, 1_000), event(3, 1_040), event(1, 1_000, 3)].map((one) => distinct.isNew(one))).toEqual([
      true,
      false,
      true,
    ]);
  });

  it("is reported again when it happens again", () => {
    const distinct = new DistinctEvents();
    const news = [event(1, 1_000), event(1, 20_000), event(3, 20_100)].map((one) => distinct.isNew(one));
    expect(news).toEqual([true, true, false]);
  });

  it("is reported again when another controller saw the next failure of that broker", () => {
    const distinct = new DistinctEvents();
    const kinds = ["unfenced", "session-expired", "fenced"];
    const seen = [1, 3].flatMap((node) => kinds.map((kind, n) => event(node, node * 1_000 + n, 2, kind)));
    expect(seen.filter((one) => distinct.isNew(one))).toEqual(seen);
  });

  it("is reported again at once when the same node sees it again", () => {
    const distinct = new DistinctEvents();
    const seen = [event(1, 1_000), event(3, 1_010), event(1, 3_000), event(3, 3_010), event(3, 4_000)];
    expect(seen.map((one) => distinct.isNew(one))).toEqual([true, false, true, false, true]);
  });
});
