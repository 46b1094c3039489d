// test: stream times and changelog ends survive the metadata of committed offsets.
import { describe, expect, it, vi } from "vitest";
import { decodeChangelogEnd, decodeTimes, encodeMetadata, mergeTimes } from "./commit-metadata.ts";

type Times = Record<string, number>;

const now = 1_800_000_000_000;

function encode(times: Times, ends: Times = {}, onEndsOmitted = (): void => {}): string {
  return encodeMetadata({ time: 7, operators: new Map(Object.entries(times)) }, ends, onEndsOmitted);
}

function restore(...commits: Times[]): ReadonlyMap<string, number> {
  return mergeTimes(commits.map((times) => decodeTimes(encode(times))));
}

function many(count: number, prefix: string, entry: (index: number) => number): Times {
  return Object.fromEntries(Array.from({ length: count }, (_, index) => [`${prefix}${index}`, entry(index)]));
}

describe("the metadata of a commit", () => {
  it("restores an operator that has caught up with its task since another partition was committed", () => {
    expect(restore({ "": 10, window: 5 }, { "": 20, window: 20 }).get("window")).toBe(20);
    expect(restore({ "": 10, window: 10 }, { "": 20, window: 15 }).get("window")).toBe(15);
    expect(restore({ "": 10, window: -1 }).get("window")).toBe(-1);
  });

  it('neither omits nor defaults a time whose name begins with "+"', () => {
    expect(restore({ "": 10, "+window": 10 }).get("+window")).toBe(10);
    expect(restore({ "": 10, "+window": 12 }, { "": 20 }).get("+window")).toBe(12);
  });

  it("keeps all times of a task with many operators and long names", () => {
    const name = "revenue-per-customer-region-and-product-category-";
    const times = { "": now, ...many(75, name, (index) => now - index), ...many(75, `+${name}`, () => now) };
    const text = encode(times, { changelog: 42 });
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(4_096);
    expect(decodeChangelogEnd(text, "changelog")).toBe(42);
    const merged = restore({ "": 5, [`${name}3`]: 2 }, times);
    for (const [key, time] of Object.entries(times)) expect(merged.get(key) ?? merged.get("")).toBe(time);
    expect(merged.get("+other")).toBeUndefined();
  });

  it("reports what does not fit", () => {
    const onEndsOmitted = vi.fn();
    const text = encode(
      { "": 9, window: 3 },
      many(200, "a-topic-id-of-a-changelog", () => 1),
      onEndsOmitted,
    );
    expect(onEndsOmitted).toHaveBeenCalledOnce();
    expect(decodeTimes(text).operators.get("window")).toBe(3);
    expect(() => encode(many(500, "window-", (index) => now + index))).toThrow("500 stream times");
  });

  it.for(["", "null", "7", "a note", '{"t":"x"}', '{"c":null}'])("has no times if it is %j", (text) => {
    expect(decodeTimes(text)).toEqual({ time: -1, operators: new Map() });
    expect(decodeChangelogEnd(text, "changelog")).toBe(0);
  });
});
