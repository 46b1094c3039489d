// test: a task's note never changes what a restore reads from the same metadata.
import fc from "fast-check";
import { expect, it } from "vitest";
import { decodeChangelogEnd, decodeTimes, encodeMetadata } from "./commit-metadata.ts";
import { memberMark, noteOf, withNote } from "./task-note.ts";

it("leaves the times and changelog ends as they are, and stays within the brokers' limit", () => {
  const drop = fc.tuple(fc.constantFrom("a", 'é"}', "x".repeat(180)), fc.constant("late"), fc.nat());
  fc.assert(
    fc.property(fc.integer({ min: 300, max: 3_950 }), fc.array(drop, { maxLength: 12 }), (length, drops) => {
      const changelog = "c".repeat(length);
      const plain = encodeMetadata({ time: 7, operators: new Map([["", 9]]) }, { [changelog]: 42 }, () => {});
      const note = { task: "12_345", member: memberMark("a"), sinceMs: 1_800_000_000_000, drops };
      const text = withNote(plain, note);
      expect(Buffer.byteLength(text)).toBeLessThanOrEqual(Math.min(4_000, plain.length + 1_000));
      expect(withNote(plain, note, 2_000)).toBe(plain);
      expect(decodeTimes(text)).toEqual(decodeTimes(plain));
      expect(decodeChangelogEnd(text, changelog)).toBe(42);
      if (plain.length <= 3_940) expect([note, { ...note, drops: null }]).toContainEqual(noteOf(text));
    }),
  );
});

it.for(["", "null", '{"d":7}', '{"d":["x","m",1,[]]}', '{"d":["0_1","m","now",[]]}'])(
  "is not in %j",
  (text) => {
    expect(noteOf(text)).toBeNull();
  },
);
