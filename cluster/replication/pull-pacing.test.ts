// test: the credit and batching of pull streams, and the throttle for replicas that catch up.
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { MemoryBudget } from "../../base/memory-budget.ts";
import { CatchUpThrottle, lingerMs, PullFlow } from "./pull-pacing.ts";

const sent = (flow: PullFlow, bytes: number, nowMs = 0, isAll = true): void =>
  flow.sent(bytes, { isAll, nowMs });

describe("a pull stream", () => {
  it("gets credit back as bytes are acknowledged", () => {
    const flow = new PullFlow();
    sent(flow, 1_000);
    expect(flow.credit).toBe(limits.pullCreditBytes - 1_000);
    flow.acknowledged(400);
    expect(flow.credit).toBe(limits.pullCreditBytes - 600);
  });

  it("shares the memory budget with stalled streams, but keeps enough credit to be acknowledged", () => {
    const budget = new MemoryBudget(8 * limits.pullCreditBytes);
    const stalled = new PullFlow(budget);
    const other = new PullFlow(budget);
    sent(stalled, stalled.credit);
    expect([stalled.credit, other.credit]).toEqual([0, limits.pullCreditBytesMin]);
    stalled.memory.close();
    expect(other.credit).toBe(limits.pullCreditBytes);
  });

  it("lingers from the third message on, until the first is acknowledged", () => {
    const flow = new PullFlow();
    flow.addWaiting(100);
    expect(flow.shouldLinger(0)).toBe(false);
    sent(flow, 100);
    flow.addWaiting(100);
    expect(flow.shouldLinger(0)).toBe(false);
    sent(flow, 100);
    flow.addWaiting(100);
    expect(flow.shouldLinger(0)).toBe(true);
    flow.acknowledged(99);
    expect(flow.shouldLinger(0)).toBe(true);
    flow.acknowledged(100);
    expect(flow.shouldLinger(0)).toBe(false);
  });

  it("lingers briefly, and not with many or an unknown number of bytes", () => {
    const flow = new PullFlow();
    for (let count = 0; count < 2; count++) sent(flow, 10, 5);
    flow.addWaiting(10);
    expect(flow.shouldLinger(5 + lingerMs / 2)).toBe(true);
    expect(flow.shouldLinger(5 + lingerMs)).toBe(false);
    flow.addWaiting(64 * 1024);
    expect(flow.shouldLinger(5)).toBe(false);
    sent(flow, 10, 6, false);
    expect(flow.shouldLinger(6)).toBe(false);
  });

  it("does not count messages without records", () => {
    const flow = new PullFlow();
    for (let count = 0; count < 5; count++) sent(flow, 0);
    flow.addWaiting(10);
    expect(flow.shouldLinger(0)).toBe(false);
  });
});

const messageBytes = 256 * 1_024;
const { catchUpBytesPerSecondMin: rateMin, catchUpBytesPerSecondStart: rateStart } = limits;

/** Producers write, and with `copies` a replica catches up as fast as it can. Returns its bytes a second. */
function run(
  throttle: CatchUpThrottle,
  load: {
    fromMs: number;
    forMs: number;
    waitMs: (bytesPerSecond: number) => number;
    copies: boolean;
    writes?: number;
  },
): number {
  let copied = 0;
  for (let nowMs = load.fromMs; nowMs < load.fromMs + load.forMs; nowMs++) {
    throttle.wrote(load.writes ?? 1_000, nowMs);
    throttle.committed(load.waitMs(throttle.bytesPerSecond), nowMs);
    while (load.copies && throttle.delayMs(nowMs) === 0) {
      throttle.sent(messageBytes);
      copied += messageBytes;
    }
  }
  return (copied * 1_000) / load.forMs;
}

describe("the throttle for replicas that catch up", () => {
  it("has no limit without writes", () => {
    const throttle = new CatchUpThrottle();
    for (let count = 0; count < 1_000; count++) {
      expect(throttle.delayMs(count)).toBe(0);
      throttle.sent(messageBytes);
    }
    throttle.wrote(1_000, 1_000);
    let copied = 0;
    for (; throttle.delayMs(1_000) === 0; copied += messageBytes) throttle.sent(messageBytes);
    expect(copied).toBeLessThan(rateStart / 5);
    expect(throttle.delayMs(1_300)).toBe(0);
  });

  it("applies the operator's limit, even without writes, and a new limit at once", () => {
    let rate = 1_000_000;
    const throttle = new CatchUpThrottle(() => rate);
    const copiedFrom = (fromMs: number): number => {
      let copied = 0;
      for (let nowMs = fromMs; nowMs < fromMs + 4_000; nowMs++)
        for (; throttle.delayMs(nowMs) === 0; copied += messageBytes) throttle.sent(messageBytes);
      return copied / 4;
    };
    expect(copiedFrom(0) / rate).toBeCloseTo(1, 0);
    rate = 3_000_000;
    expect(copiedFrom(4_000) / rate).toBeCloseTo(1, 0);
    rate = 2 ** 62;
    expect(throttle.delayMs(8_000)).toBe(0);
  });

  it("applies its rate, and returns how long to wait", () => {
    const throttle = new CatchUpThrottle();
    const rate = run(throttle, { fromMs: 0, forMs: 90, waitMs: () => 5, copies: true });
    expect(rate).toBeGreaterThan(0.8 * rateStart);
    expect(rate).toBeLessThan(1.3 * rateStart);
    expect(throttle.delayMs(90)).toBeLessThan(20);
  });

  it("slows down while producers wait longer than normal, and never stops", () => {
    const throttle = new CatchUpThrottle();
    run(throttle, { fromMs: 0, forMs: 2_000, waitMs: () => 5, copies: false });
    run(throttle, { fromMs: 2_000, forMs: 5_000, waitMs: () => 50, copies: true });
    expect(throttle.bytesPerSecond).toBe(rateMin);
    expect(run(throttle, { fromMs: 7_000, forMs: 1_000, waitMs: () => 50, copies: true })).toBeGreaterThan(
      rateMin / 2,
    );
  });

  it("finds the rate at which producers wait longer", () => {
    const throttle = new CatchUpThrottle();
    const waitMs = (bytesPerSecond: number): number => (bytesPerSecond > 2 * rateStart ? 40 : 5);
    run(throttle, { fromMs: 0, forMs: 2_000, waitMs, copies: false });
    const rate = run(throttle, { fromMs: 2_000, forMs: 10_000, waitMs, copies: true });
    expect(rate).toBeGreaterThan(rateStart);
    expect(rate).toBeLessThan(3 * rateStart);
  });

  it("is faster than the producers", () => {
    const throttle = new CatchUpThrottle();
    const writes = 40_000;
    run(throttle, { fromMs: 0, forMs: 2_000, waitMs: () => 5, copies: false, writes });
    run(throttle, { fromMs: 2_000, forMs: 5_000, waitMs: () => 50, copies: true, writes });
    expect(throttle.bytesPerSecond).toBeGreaterThan(1.5 * writes * 1_000);
  });
});
