// test: the paced clock stops during a pause of the process.
import { describe, expect, it } from "vitest";
import { TurnClock } from "../../../test/support/coordinator/group-fixture.ts";
import { PacedClock, tickMs } from "./paced-clock.ts";

describe("the paced clock", () => {
  it("runs like the clock while it ticks, and never backwards", () => {
    const clock = new TurnClock();
    let ticks = 0;
    const paced = new PacedClock(clock, () => ticks++);
    paced.run();
    let last = paced.nowMs;
    for (let at = 0; at < 100; at++) {
      clock.advance(tickMs / 2);
      expect(paced.nowMs).toBeGreaterThanOrEqual(last);
      last = paced.nowMs;
    }
    expect([last, ticks]).toEqual([50 * tickMs, 50]);
    paced.stop();
  });

  it("advances by at most two ticks during a pause of an hour", () => {
    const clock = new TurnClock();
    const paced = new PacedClock(clock, () => {});
    paced.run();
    clock.now += 3_600_000;
    expect(paced.nowMs).toBe(2 * tickMs);
    clock.advance(0);
    expect(paced.nowMs).toBe(2 * tickMs);
    paced.stop();
  });

  it("does not tick after it was stopped, and continues at the same time", () => {
    const clock = new TurnClock();
    let ticks = 0;
    const paced = new PacedClock(clock, () => ticks++);
    paced.run();
    paced.run();
    clock.advance(tickMs);
    paced.stop();
    for (let at = 0; at < 100; at++) clock.advance(tickMs);
    expect(ticks).toBe(1);
    expect(clock.timers.filter(({ cancelled }) => !cancelled)).toEqual([]);
    const before = paced.nowMs;
    paced.run();
    expect(paced.nowMs).toBe(before);
    clock.advance(tickMs);
    expect([paced.nowMs, ticks]).toEqual([before + tickMs, 2]);
    paced.stop();
  });
});
