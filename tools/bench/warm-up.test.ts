// test: what a report says about the warming of a system, whether its rate settled or not.
import { describe, expect, it } from "vitest";
import {
  limitOf,
  nextWindowSeconds,
  type RateWindow,
  secondsOf,
  type WarmedLoad,
  warmUpOf,
  warmUpText,
  warmUpVerdict,
} from "./warm-up.ts";

const load = (ended: WarmedLoad["ended"], seconds: number): WarmedLoad => ({
  name: "16 KiB batches",
  ended,
  windows: [
    { seconds: 10, megabytesPerSecond: 12 },
    { seconds, megabytesPerSecond: 12 },
  ],
});
const kafka = { system: "Apache Kafka", brokers: 3, flush: null, limitSeconds: 45, readAheadKiB: 8_192 };

describe("a warm-up", () => {
  it("is settled once each of its loads was", () => {
    const settled = warmUpOf({ ...kafka, loads: [load("settled", 10), load("settled", 10)] });
    expect(settled).toMatchObject({ seconds: 40, ended: "settled" });
    expect(warmUpText(settled)).toBe(
      "Apache Kafka, 3 brokers: settled after 40 s of load; read-ahead of its disk: 8192 KiB",
    );
    const cut = warmUpOf({ ...kafka, loads: [load("limit", 15), load("settled", 10)] });
    expect(cut).toMatchObject({ seconds: 45, ended: "limit" });
    expect(warmUpText(cut)).toContain("3 brokers: not settled after 45 s of load (the limit is 45 s)");
  });

  it("may be missing, and its disk unknown", () => {
    const ottla = { system: "ottla", brokers: 1, flush: "os", limitSeconds: 0, readAheadKiB: null };
    const none = warmUpOf({ ...ottla, loads: [] });
    expect(none).toMatchObject({ seconds: 0, ended: "none" });
    expect(warmUpText(none)).toBe(
      "ottla, 1 broker, flush os: no load before its first run; read-ahead of its disk: unknown",
    );
    expect(warmUpText({ ...none, brokers: null, flush: null })).toMatch(/^ottla: no load/);
  });
});

const windows = (...rates: number[]): RateWindow[] =>
  rates.map((megabytesPerSecond) => ({ seconds: 10, megabytesPerSecond }));

/** Runs parts with these rates until the verdict; returns it with the number of parts. */
function warmed(rates: readonly number[], limitSeconds: number): [verdict: string, windows: number] {
  const seen: RateWindow[] = [];
  for (;;) {
    const verdict = warmUpVerdict(seen, limitSeconds);
    if (verdict !== "continue") return [verdict, seen.length];
    const seconds = nextWindowSeconds(seen, limitSeconds);
    seen.push({ seconds, megabytesPerSecond: rates[seen.length]! });
  }
}

describe("a system under load", () => {
  it("has settled once its fastest window of the last three is no faster than those before", () => {
    expect(warmUpVerdict([], 300)).toBe("continue");
    expect(warmUpVerdict(windows(20, 20, 20, 20, 20), 300)).toBe("continue");
    expect(warmUpVerdict(windows(20, 20, 20, 20, 20, 20), 300)).toBe("settled");
    expect(warmUpVerdict(windows(20, 15, 14, 18, 20.9, 12), 300)).toBe("settled");
    expect(warmUpVerdict(windows(20, 15, 14, 18, 21.1, 12), 300)).toBe("continue");
  });

  it("has not settled while its rate still grows, even if two windows are equal", () => {
    const growing = [3.7, 4.4, 4.4, 6.1, 7.2, 8.4, 9.9, 11.6, 13.6, 15.9, 18.6, 19.9, 20.1, 20.1, 20.2, 20.1];
    expect(warmed(growing, 300)).toEqual(["settled", 15]);
    expect(warmed(growing, 40)).toEqual(["limit", 4]);
  });

  it("has not settled when nothing is written", () => {
    expect(warmUpVerdict(windows(0, 0, 0, 0, 0, 0), 300)).toBe("continue");
    expect(warmUpVerdict(windows(0, 0), 20)).toBe("limit");
  });

  it("is warmed no longer than the limit, and a window cut short decides nothing", () => {
    expect(warmed([], 0)).toEqual(["limit", 0]);
    expect(warmed([20], 4)).toEqual(["limit", 1]);
    expect(warmed([20, 20, 20, 20, 20, 20], 55)).toEqual(["limit", 6]);
    expect(warmed([20, 20, 20, 20, 20, 20], 60)).toEqual(["settled", 6]);
    expect(nextWindowSeconds(windows(10, 20), 25)).toBe(5);
    expect(secondsOf(windows(10, 20))).toBe(20);
  });
});

describe("the limit of several loads", () => {
  it("leaves enough time for each further load to settle", () => {
    expect(limitOf(300, 1)).toBe(240);
    expect(limitOf(300, 0)).toBe(300);
    expect(limitOf(300, 2)).toBe(180);
  });

  it("is shared equally when it is short", () => {
    expect(limitOf(2, 1)).toBe(1);
    expect(limitOf(30, 2)).toBe(10);
    expect(limitOf(0, 1)).toBe(0);
  });
});
