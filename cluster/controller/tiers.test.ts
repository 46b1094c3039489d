// test: how the controller combines a leader's changes with the committed pointer.
import { expect, it } from "vitest";
import { emptyPointer, type PointerChange, type TierPointer } from "../metadata/tiers.ts";
import { nextPointer } from "./tiers.ts";

function uploaded(sequence: number, end: number, key = `object ${sequence}`): TierPointer {
  return { ...emptyPointer(0), sequence, end, key, endPosition: 100 * end };
}

function commitOf(pointer: TierPointer): PointerChange {
  return { kind: "pointer", previousSequence: pointer.sequence - 1, pointer, isStoreAhead: false };
}

it("refuses an upload that is late, or that does not continue the committed one", () => {
  const current = uploaded(2, 20);
  for (const other of [uploaded(1, 10), uploaded(2, 15, "rival"), uploaded(4, 40)])
    expect(() => nextPointer(current, commitOf(other))).toThrow("another upload was committed meanwhile");
  expect(nextPointer(current, commitOf(uploaded(3, 30)))).toEqual(uploaded(3, 30));
});

it("changes nothing for a repeated commit", () => {
  const current = { ...uploaded(2, 20), start: 5 };
  expect(nextPointer(current, commitOf(uploaded(2, 20)))).toEqual(current);
});

it("keeps a start that rose during an upload, and never lowers it", () => {
  const raise = (start: number): TierPointer =>
    nextPointer(uploaded(1, 10), { kind: "start", start, startPosition: 0 });
  expect(nextPointer(raise(15), commitOf(uploaded(2, 20)))).toMatchObject({
    start: 15,
    end: 20,
    key: "object 2",
  });
  expect(nextPointer(raise(25), commitOf(uploaded(2, 20)))).toMatchObject({ start: 25, end: 25, key: "" });
  expect(nextPointer(raise(7), { kind: "start", start: 3, startPosition: 0 }).start).toBe(7);
});
