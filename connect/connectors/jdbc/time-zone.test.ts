// test: wall-clock times around changes of daylight saving time.
import { describe, expect, it } from "vitest";
import { TimeZone } from "./time-zone.ts";

const at = (time: string): bigint => BigInt(Date.parse(`${time}Z`)) * 1_000n;
const prague = new TimeZone("Europe/Prague");

describe("a time zone", () => {
  it("converts ordinary, repeated and skipped times as Java does", () => {
    expect(prague.toInstant(at("2024-07-01T12:00") + 1n)).toBe(at("2024-07-01T10:00") + 1n);
    expect(prague.toInstant(at("2024-10-27T02:30"))).toBe(at("2024-10-27T00:30"));
    expect(prague.toInstant(at("2024-10-27T03:00"))).toBe(at("2024-10-27T02:00"));
    expect(prague.toInstant(at("2024-03-31T02:30"))).toBe(at("2024-03-31T01:30"));
    expect(prague.toWallClock(at("1800-01-01T00:00"))).toBe(at("1800-01-01T00:57:44"));
    expect(new TimeZone("GMT-3:30").toWallClock(at("2024-01-01T12:00"))).toBe(at("2024-01-01T08:30"));
  });

  it("never promises a time that its clocks will fall back behind", () => {
    const minutes = Array.from(
      { length: 30 },
      (_, step) => at("2024-10-26T22:30") + BigInt(step) * 600_000_000n,
    );
    for (const [index, instant] of minutes.entries()) {
      const promised = prague.earliestWallClockFrom(instant);
      expect(minutes.slice(index).filter((later) => prague.toWallClock(later) < promised)).toEqual([]);
    }
    expect(prague.earliestWallClockFrom(at("2024-10-26T23:59"))).toBe(at("2024-10-27T01:59"));
    expect(prague.earliestWallClockFrom(at("2024-10-27T01:00"))).toBe(at("2024-10-27T02:00"));
  });
});
