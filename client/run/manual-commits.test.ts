// test: the first uncommitted record of a partition, compared with a plain set of offsets.
import fc from "fast-check";
import { expect, it } from "vitest";
import { ManualCommits } from "./manual-commits.ts";

it("knows the first processed record that no commit covers, in whatever order records end", () => {
  const step = fc.record({ offset: fc.nat(40), count: fc.nat(4) });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const commits = new ManualCommits();
      let uncommitted: number[] = [];
      for (const { offset, count } of steps) {
        if (count === 0) {
          commits.cover(offset);
          uncommitted = uncommitted.filter((one) => one >= offset);
        } else {
          commits.processed(offset, offset + count);
          uncommitted.push(...Array.from({ length: count }, (_, index) => offset + index));
        }
        expect(commits.firstUncommitted).toBe(Math.min(...uncommitted));
      }
    }),
  );
});

it("never passes an uncommitted record when there are too many gaps to remember", () => {
  const commits = new ManualCommits();
  const offsets = Array.from({ length: 3_000 }, (_, index) => index * 2);
  // A step that shares no factor with the count visits every offset once, out of order.
  for (const index of offsets.keys()) {
    const offset = offsets[(index * 7 + 1_500) % offsets.length]!;
    commits.processed(offset, offset + 1);
  }
  for (const offset of offsets) {
    commits.cover(offset);
    expect(commits.firstUncommitted).toBe(offset);
  }
  commits.cover(6_000);
  expect(commits.firstUncommitted).toBe(Number.POSITIVE_INFINITY);
});
