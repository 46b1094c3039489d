// test: numbers of bytes as text.
import { expect, it } from "vitest";
import { bytesText, parseBytes } from "./amounts.ts";

it("says bytes in the unit that fits", () => {
  expect([0, 999, 1_000, 1_500_000, 25_000_000_000].map(bytesText)).toEqual([
    ...["0 B", "999 B", "1.0 kB", "1.5 MB", "25 GB"],
  ]);
});

it("reads them with and without a unit", () => {
  expect(["500", "20M", "1.5 GB", "2kb"].map(parseBytes)).toEqual([500, 20_000_000, 1_500_000_000, 2_000]);
  expect(["", "-1", "0", "20X", "M", "1e5"].map(parseBytes)).toEqual([null, null, null, null, null, null]);
});
