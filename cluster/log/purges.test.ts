// test: which followers must copy a compacted log from scratch, and how far the cleaner may purge.
import { describe, expect, it } from "vitest";
import { Purges } from "./purges.ts";

function purgesAt(end: number): { purges: Purges; store: { value: number; onDisk: number } } {
  const store = { value: end, onDisk: end };
  const purges = new Purges({
    get: () => store.value,
    stored: () => store.onDisk,
    set: (value) => Object.assign(store, { value }),
  });
  return { purges, store };
}

const follower = { nodeId: 2, brokerEpoch: 7 };

describe("the purged end", () => {
  it("only rises, and counts as stored once it is on disk", () => {
    const { purges, store } = purgesAt(10);
    expect([purges.raiseEnd(5), purges.raiseEnd(20), purges.end]).toEqual([true, false, 20]);
    store.onDisk = 20;
    expect(purges.raiseEnd(20)).toBe(true);
  });

  it("keeps out a follower whose log ends below it", () => {
    const { purges } = purgesAt(10);
    expect([9, 10].map((offset) => purges.wouldMiss(follower, offset))).toEqual([true, false]);
  });

  it("lets a copy from scratch resume, unless something was purged ahead of it since", () => {
    const { purges } = purgesAt(100);
    purges.startCopy(follower);
    expect(purges.wouldMiss(follower, 30)).toBe(false);
    purges.purged(40);
    expect([30, 40].map((offset) => purges.wouldMiss(follower, offset))).toEqual([true, false]);
  });

  it("trusts a copy only within one process of the follower, and one leader epoch", () => {
    const { purges } = purgesAt(100);
    purges.startCopy(follower);
    expect(purges.wouldMiss({ ...follower, brokerEpoch: 8 }, 30)).toBe(true);
    purges.leadershipEnded();
    expect(purges.wouldMiss(follower, 30)).toBe(true);
  });
});

it("limits the cleaner to what all connected followers have read", () => {
  const { purges } = purgesAt(0);
  const slow = { nextOffset: 5 };
  const fast = { nextOffset: 50 };
  purges.hold(slow);
  purges.hold(fast);
  slow.nextOffset = 8;
  expect(purges.limit).toBe(8);
  purges.release(slow);
  expect(purges.limit).toBe(50);
});
