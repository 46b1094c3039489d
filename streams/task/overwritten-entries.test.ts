// test: a record sees a table as of the last update that is not newer than itself.
import fc from "fast-check";
import { expect, it } from "vitest";
import { Entry } from "../state/entry.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { OverwrittenEntries } from "./overwritten-entries.ts";

function setUp(horizonMs: number) {
  const overwritten = new OverwrittenEntries();
  const entry = new Entry({ name: "table" } as StoreSpec, "k");
  overwritten.horizonMs = horizonMs;
  const update = (stored: string | number, timestamp: number): void => {
    overwritten.note(entry, timestamp);
    entry.stored = stored;
  };
  const read = (timestamp: number) => overwritten.before(timestamp, () => overwritten.visible(entry).stored);
  return { overwritten, update, read };
}

it("hides newer updates, unless an older one follows them", () => {
  const property = fc.property(fc.array(fc.nat(20)), fc.nat(10), fc.nat(10), (times, horizonMs, laterMs) => {
    const { update, read } = setUp(horizonMs);
    for (const [at, timestamp] of times.entries()) update(at, timestamp);
    const last = times.findLastIndex((timestamp) => timestamp <= horizonMs + laterMs);
    expect(read(horizonMs + laterMs)).toBe(last < 0 ? null : last);
  });
  fc.assert(property);
});

it.each([
  ["keeps its values while the stream follows", 1, -1],
  ["gives them up when the stream is too far behind", 0, 16],
])("%s", (_title, pace, lostUntilMs) => {
  const { overwritten, update } = setUp(0);
  const value = "x".repeat(1024 * 1024);
  for (let timestamp = 1; timestamp <= 24; timestamp++) {
    update(value, timestamp);
    overwritten.horizonMs = pace * (timestamp - 2);
  }
  expect(Math.min(overwritten.lostUntilMs, 16)).toBe(lostUntilMs);
});
