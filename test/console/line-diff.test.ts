// test: the differences between two versions of a schema.
import fc from "fast-check";
import { expect, it } from "vitest";
import { lineDiff } from "../../tools/console/pages/schemas/line-diff.ts";

const lines = fc.array(fc.constantFrom("a", "b", "c"), { maxLength: 7 });

function commonLength([first, ...before]: string[], after: string[]): number {
  if (first === undefined) return 0;
  const at = after.indexOf(first);
  return Math.max(commonLength(before, after), at < 0 ? 0 : 1 + commonLength(before, after.slice(at + 1)));
}

it("restores both texts, and marks as few lines as possible", () => {
  fc.assert(
    fc.property(lines, lines, (before, after) => {
      const diff = lineDiff(before, after);
      const without = (kind: string): string[] =>
        diff.filter((one) => one.kind !== kind).map((one) => one.text);
      expect([without("added"), without("removed")]).toEqual([before, after]);
      expect(diff.filter(({ kind }) => kind === "same")).toHaveLength(commonLength(before, after));
    }),
  );
});

it("replaces the middle of very long texts whole", () => {
  const numbered = (prefix: string): string[] => [
    "{",
    ...Array.from({ length: 3_000 }, (_, n) => prefix + n),
    "}",
  ];
  const kinds = lineDiff(numbered("a"), numbered("b")).map(({ kind }) => kind);
  expect([kinds.length, kinds[0], kinds[1], kinds[3_001], kinds.at(-1)]).toEqual([
    6_002,
    "same",
    "removed",
    "added",
    "same",
  ]);
});
