// test: a stale offset in a source's own topic is noticed.
import { expect, it } from "vitest";
import type { StoredSourceOffset } from "../state/offset-table.ts";
import { offsetsDiffer } from "./own-offsets.ts";

const at = (file: string, position: number) =>
  [{ partition: { file }, offset: { position } }] as unknown as StoredSourceOffset[];

it("offsets differ only if both topics have one for the same source partition", () => {
  expect(offsetsDiffer(at("a", 9), at("a", 1))).toBe(true);
  expect(offsetsDiffer(at("a", 9), at("a", 9))).toBe(false);
  expect(offsetsDiffer(at("a", 9), at("b", 1))).toBe(false);
});
