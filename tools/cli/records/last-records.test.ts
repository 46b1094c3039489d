// test: the windows in which `ottla consume --last` loads a partition.
import fc from "fast-check";
import { expect, it } from "vitest";
import type { ConsumerRecord } from "../../../client/index.ts";
import { Window } from "./last-records.ts";

it("a window keeps the newest records within its bound, and begins right where they do", () => {
  const step = fc.record({ gap: fc.nat(3), bytes: fc.nat(3_000) });
  const check = fc.property(fc.array(step, { minLength: 1, size: "large" }), (steps) => {
    const window = new Window(10, 1_000);
    const offsets: number[] = [];
    for (const { gap, bytes } of steps) {
      const offset = (offsets.at(-1) ?? 9) + 1 + gap;
      offsets.push(offset);
      window.add({ offset, timestamp: 0, key: null, value: new Uint8Array(bytes) } as ConsumerRecord);
      if (window.items.length > 1) expect(window.bytes).toBeLessThanOrEqual(2_000);
    }
    const kept = window.items.map(({ record }) => record.offset);
    expect(kept).toEqual(offsets.filter((offset) => offset >= window.start));
    expect(kept.at(-1)).toBe(offsets.at(-1));
  });
  fc.assert(check);
});
